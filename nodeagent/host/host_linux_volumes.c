/* `nodeagent volumes` (host_volumes.h) lists and renames the directories of local-path volumes, as
 * volume/deleted_volumes.h describes. It deletes nothing. */
#include "common/base.h"
#include "nodeagent/host/host_volumes.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/decimal.h"
#include "common/encoding/json.h"
#include "common/kube/archive_api.h"
#include "common/text_file.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#define REQUEST_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* The response must fit in PROC_OUTPUT_MAX. Names begin with the expiry, so the oldest entries come first. */
#define ENTRIES_MAX 8000

struct serving {
    const char *directory;
    const struct json *request;
    struct json_doc *doc;
    struct json *response, *entries;
    struct arena arena;
};

static const char *volume_path(struct serving *s, const char *name)
{
    return arena_printf(&s->arena, "%s/%s", s->directory, name);
}

static const char *entry_path(struct serving *s, const char *entry)
{
    return arena_printf(&s->arena, "%s/" DELETED_VOLUMES "/%s", s->directory, entry);
}

static struct json *member(struct serving *s, const char *name)
{
    return json_ensure_object(s->doc, s->response, name);
}

static int keep(struct serving *s, const char *name, const char *entry, struct err *reterr)
{
    struct host_stat st;
    if (host_stat(s->directory, &st) != 0)
        return err_set(reterr, ERR_NOT_FOUND, "%s is missing: is its disk mounted?", s->directory);
    if (host_stat(volume_path(s, name), &st) == ERR_NOT_FOUND)
        return 0;

    const int rv = host_mkdirs(volume_path(s, DELETED_VOLUMES), 0700, reterr);
    return rv < 0 ? rv : host_rename(volume_path(s, name), entry_path(s, entry), reterr);
}

/* ERR_EXISTS: the volume has other data in its own place, which wins. */
static int bring_back(struct serving *s, const char *entry)
{
    const char *name = strchr(entry, '-') + 1, *to = volume_path(s, name);
    struct host_stat st;
    struct err why;
    int rv = host_stat(to, &st);
    if (rv == 0)
        return ERR_EXISTS;

    rv = rv == ERR_NOT_FOUND ? host_rename(entry_path(s, entry), to, &why)
                             : err_set(&why, rv, "%s: %s", to, err_text(rv));
    if (rv == 0)
        json_set_bool(s->doc, member(s, "returned"), name, true);
    else
        json_set_str(s->doc, member(s, "errors"), name, why.message);
    return rv;
}

static int doom(struct serving *s, const char *entry, const char *doomed, struct err *reterr)
{
    if (!json_bool_at(s->request, "wanted", false) || bring_back(s, entry) == ERR_EXISTS)
        return host_rename(entry_path(s, entry), entry_path(s, doomed), reterr);
    json_set_bool(s->doc, s->response, "needed", true);
    return 0;
}

static void see_entry(void *arg, const char *entry)
{
    struct serving *s = arg;
    struct slice name = slice_str(entry);
    const int64_t expiry_s = decimal_parse(slice_cut(&name, '-'), INT64_MAX / 2);
    if (expiry_s < 0 || !slice_has_prefix(name, SLICE("pvc-")) || !json_utf8(name))
        return;

    const bool is_wanted = expiry_s > 0 && json_get(json_get(s->request, "survey"), name.data) != NULL;
    if ((is_wanted && bring_back(s, entry) != ERR_EXISTS) || json_size(s->entries) == ENTRIES_MAX)
        return;

    struct host_stat st = {0};
    (void)host_stat(entry_path(s, entry), &st); /* otherwise it is older than every jump of the clock */
    struct json *listed = json_new_object(s->doc);
    json_set_str(s->doc, listed, "name", entry);
    json_set_int(s->doc, listed, "ms", st.changed_ns / 1000000);
    json_append(s->entries, listed);
}

static int survey(struct serving *s, struct err *reterr)
{
    s->entries = json_new_array(s->doc);
    json_set(s->doc, s->response, "entries", s->entries);
    const int rv = host_list(entry_path(s, ""), see_entry, s, reterr);
    if (rv != 0 && rv != ERR_NOT_FOUND) /* most nodes have none */
        return rv;

    struct host_stat st;
    for (struct json_iterator at = json_iterate(json_get(s->request, "survey")); json_next(&at);)
        if (json_bool_at(at.value, "seek", false) && host_stat(volume_path(s, at.key.data), &st) != 0)
            json_set_bool(s->doc, member(s, "absent"), at.key.data, true);

    struct host_usage u = {0};
    (void)host_usage(s->directory, &u, NULL); /* a disk without a size is not short of space */
    json_set_int(s->doc, s->response, "bytes", (int64_t)u.disk_total_bytes);
    json_set_int(s->doc, s->response, "freeBytes", (int64_t)u.disk_free_bytes);
    json_set_int(s->doc, s->response, "inodes", (int64_t)u.inodes_total);
    json_set_int(s->doc, s->response, "freeInodes", (int64_t)u.inodes_free);
    return 0;
}

int host_volumes_protect(const char *directory, struct err *reterr)
{
    struct stat st;
    if (stat(directory, &st) != 0 || ((st.st_mode & 077) != 0 && chmod(directory, st.st_mode & 07700) != 0))
        return err_set_errno(reterr, errno, "give %s the mode 0700", directory);
    return 0;
}

static int create(const char *directory, struct err *reterr)
{
    const int rv = host_mkdirs(directory, 0700, reterr);
    return rv < 0 ? rv : host_volumes_protect(directory, reterr);
}

static int serve(struct serving *s, struct err *reterr)
{
    const char *kept = json_string_at(s->request, "keep").data, *doomed = json_string_at(s->request, "doom").data;
    const char *as = json_string_at(s->request, "as").data;
    if (kept != NULL && as != NULL)
        return keep(s, kept, as, reterr);
    if (doomed != NULL && as != NULL)
        return doom(s, doomed, as, reterr);
    if (json_bool_at(s->request, "create", false))
        return create(s->directory, reterr);
    return survey(s, reterr);
}

int host_volumes_serve(const char *directory, const struct json *request, struct json_doc *d, struct json **ret,
                       struct err *reterr)
{
    struct serving s = {.directory = directory, .request = request, .doc = d, .response = json_new_object(d)};
    const int rv = serve(&s, reterr);
    arena_clear(&s.arena);
    *ret = s.response;
    return rv;
}

int host_volumes_main(int argc, char **argv)
{
    struct buf input = {0}, output = {0};
    struct json *request = NULL, *response = NULL;
    struct err err;
    if (argc != 2)
        return 2;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    (void)fd_read_all(STDIN_FILENO, REQUEST_BYTES_MAX, &input); /* a part is not JSON */
    int rv = json_parse(d, buf_slice(&input), &request, &err);
    if (rv == 0)
        rv = host_volumes_serve(argv[1], request, d, &response, &err);
    if (rv == 0)
        json_print(response, &output);
    (void)fprintf(rv == 0 ? stdout : stderr, "%s\n", rv == 0 ? output.data : err.message);

    buf_release(&input);
    buf_release(&output);
    return rv < 0;
}
