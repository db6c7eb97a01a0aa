/* Maps the names of files that were set aside; see set_aside.h. */
#include "common/base.h"

#include "raftstore/log/set_aside.h"

#include "raftstore/log/identity.h"

#include <stdio.h>

#define NAME_BYTES_MAX 256

static const char *stored_name(const struct set_aside *view, const char *name, char prefixed[NAME_BYTES_MAX])
{
    uint64_t size;
    struct err why;
    (void)snprintf(prefixed, NAME_BYTES_MAX, "%s%s", view->prefix, name);
    return view->unfinished && disk_size(view->disk, prefixed, &size, &why) == ERR_NOT_FOUND ? name : prefixed;
}

static int view_read(void *impl, const char *name, uint64_t offset, void *bytes, size_t size, size_t *ret_size,
                     struct err *reterr)
{
    const struct set_aside *view = impl;
    char prefixed[NAME_BYTES_MAX];
    return disk_read(view->disk, stored_name(view, name, prefixed), offset, bytes, size, ret_size, reterr);
}

static int view_size(void *impl, const char *name, uint64_t *ret_size, struct err *reterr)
{
    const struct set_aside *view = impl;
    char prefixed[NAME_BYTES_MAX];
    return disk_size(view->disk, stored_name(view, name, prefixed), ret_size, reterr);
}

struct listing {
    const struct set_aside *view;
    void (*each)(void *arg, const char *name);
    void *arg;
};

static void list_file(void *arg, const char *name)
{
    const struct listing *l = arg;
    if (slice_has_prefix(slice_str(name), slice_str(l->view->prefix)))
        l->each(l->arg, name + strlen(l->view->prefix));
    else if (l->view->unfinished)
        l->each(l->arg, name);
}

static int view_list(void *impl, void (*each)(void *arg, const char *name), void *arg, struct err *reterr)
{
    struct listing l = {impl, each, arg};
    return disk_list(l.view->disk, list_file, &l, reterr);
}

struct disk set_aside_view(struct set_aside *view, struct disk *disk, unsigned number, bool unfinished)
{
    static const struct disk_ops ops = {.read = view_read, .size = view_size, .list = view_list};
    *view = (struct set_aside){.disk = disk, .unfinished = unfinished};
    (void)snprintf(view->prefix, sizeof view->prefix, DAMAGED_PREFIX "%u-", number);
    return (struct disk){&ops, view};
}
