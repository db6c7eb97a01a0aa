/* `nodeagent cdi NAME…` prints the merged edits of CDI devices as JSON. It is a process of its own, because the spec
 * files are written by drivers and may be many and large. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <stdio.h>
#include <sys/stat.h>

#include "nodeagent/host/cdi.h"

#define SPEC_BYTES_MAX (16 * 1024 * 1024)

static const char *const directories[] = {"/etc/cdi", "/var/run/cdi"}; /* a later one has precedence */

struct scan {
    struct cdi_search search;
    int priority; /* index in `directories` */
};

/* A file that cannot be read is ignored: its driver may just have removed it. */
static void on_file(void *arg, const char *name)
{
    struct scan *s = arg;
    SCOPED(buf_release) struct buf text = {0};
    struct stat st;
    SCOPED_TEXT char *path = mem_printf("%s/%s", directories[s->priority], name);
    const bool is_spec =
        slice_has_suffix(slice_str(name), SLICE(".json")) || slice_has_suffix(slice_str(name), SLICE(".yaml"));
    if (is_spec && stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size <= SPEC_BYTES_MAX &&
        host_read_file(path, 0, SPEC_BYTES_MAX, &text, NULL) == 0)
        cdi_search_add(&s->search, path, buf_slice(&text), s->priority);
}

int host_cdi_main(int argc, char **argv)
{
    struct scan s = {0};
    struct json *edits = NULL;
    struct buf text = {0};
    struct err err;
    if (argc < 2)
        return 2;
    for (int i = 1; i < argc; i++)
        cdi_search_want(&s.search, argv[i]);
    for (; s.priority < (int)ARRAY_LEN(directories); s.priority++)
        (void)host_list(directories[s.priority], on_file, &s, NULL); /* it may be missing */
    const int rv = cdi_search_result(&s.search, &edits, &err);
    if (rv == 0)
        json_print(edits, &text);
    (void)fputs(rv == 0 ? text.data : err.message, rv == 0 ? stdout : stderr);
    buf_release(&text);
    cdi_search_release(&s.search);
    return rv == 0 ? 0 : 1;
}
