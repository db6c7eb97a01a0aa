/* A missing directory is skipped: in a container on cgroup v1, the mount's root is the process's own group. */
#include "common/base.h"

#include "common/cgroup_limits.h"
#include "common/decimal.h"
#include "common/mem.h"
#include "common/text_file.h"

/* The number at `index` among the file's words. Negative: it is absent, "max" or -1. */
static int64_t read_number(struct slice directory, const char *name, size_t index)
{
    SCOPED_TEXT char *path = mem_printf("%.*s/%s", SLICE_ARGS(directory), name);
    SCOPED(buf_release) struct buf text = {0};
    (void)text_file_read(path, &text, NULL); /* an unreadable file sets no limit */
    struct slice rest = slice_trim(buf_slice(&text)), line = slice_cut(&rest, '\n');
    for (; index > 0; index--)
        (void)slice_cut(&line, ' ');
    return decimal_parse(slice_cut(&line, ' '), INT64_MAX / 1000);
}

static void lower_to_group(struct cgroup_limits *l, struct slice directory, bool is_v2)
{
    const int64_t quota = read_number(directory, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", 0),
                  period = read_number(directory, is_v2 ? "cpu.max" : "cpu.cfs_period_us", is_v2 ? 1 : 0),
                  memory = read_number(directory, is_v2 ? "memory.max" : "memory.limit_in_bytes", 0);
    if (quota > 0 && period > 0)
        l->cpu_milli = MIN(l->cpu_milli, (uint64_t)(quota * 1000 / period));
    if (memory > 0)
        l->memory_bytes = MIN(l->memory_bytes, (uint64_t)memory);
}

/* `controller` is empty on cgroup v2. */
static void lower_to_path(struct cgroup_limits *l, const char *mount, struct slice controller, struct slice path)
{
    SCOPED(buf_release) struct buf directory = {0};
    buf_printf(&directory, "%s/%.*s", mount, SLICE_ARGS(controller));
    (void)slice_cut(&path, '/'); /* it is absolute */
    lower_to_group(l, buf_slice(&directory), controller.size == 0);
    while (path.size > 0) {
        buf_append_char(&directory, '/');
        buf_append_slice(&directory, slice_cut(&path, '/'));
        lower_to_group(l, buf_slice(&directory), controller.size == 0);
    }
}

struct cgroup_limits cgroup_limits_read(const char *membership_file, const char *mount)
{
    struct cgroup_limits l = {UINT64_MAX, UINT64_MAX};
    SCOPED(buf_release) struct buf text = {0};
    (void)text_file_read(membership_file, &text, NULL); /* as above */
    for (struct slice rest = buf_slice(&text); rest.size > 0;) {
        struct slice path = slice_cut(&rest, '\n'); /* "ID:CONTROLLER,…:PATH" */
        (void)slice_cut(&path, ':');
        struct slice controllers = slice_cut(&path, ':');
        if (controllers.size == 0)
            lower_to_path(&l, mount, SLICE(""), path);
        while (controllers.size > 0) {
            const struct slice controller = slice_cut(&controllers, ',');
            if (slice_is(controller, "cpu") || slice_is(controller, "memory"))
                lower_to_path(&l, mount, controller, path);
        }
    }
    return l;
}
