/* Stores which devices each pod holds; see device_records.h. Files are replaced atomically but not synced: after a
 * power loss no container runs, and each pod is prepared again. */
#include "common/base.h"
#include "nodeagent/device/device_records.h"

#include "nodeagent/host/host.h"

#define FILE_BYTES_MAX (64 * 1024 * 1024)

struct record {
    struct json_doc *doc;
    struct json *tree;
};

static struct record *record_new(void)
{
    struct record *one = NEW(struct record);
    one->doc = json_doc_new();
    return one;
}

static void record_free(struct record *one)
{
    if (one != NULL)
        json_doc_free(one->doc);
    mem_free(one);
}

static void on_file(void *arg, const char *name)
{
    struct device_records *r = arg;
    struct err err = {.message = "it is not an object"};
    if (name[0] == '.') /* left by an interrupted write */
        return;
    struct record *one = record_new();
    SCOPED_TEXT char *path = mem_printf("%s/%s", r->directory, name);
    if (host_json_read(path, FILE_BYTES_MAX, one->doc, &one->tree, &err) < 0 || json_type(one->tree) != JSON_OBJECT) {
        log_error(r->log, "cannot read the record of a pod's devices; repair the file, and restart the node agent",
                  "file=%s why=%s", path, err.message);
        one->tree = json_new_object(one->doc); /* so that the file goes with its pod */
    }
    (void)map_put(&r->all, slice_str(name), one);
}

void device_records_init(struct device_records *r, const char *root, struct log *log)
{
    *r = (struct device_records){.directory = mem_printf("%s/devices/pods", root), .log = log};
    (void)host_list(r->directory, on_file, r, NULL); /* missing until a pod has had devices */
}

void device_records_release(struct device_records *r)
{
    MAP_RELEASE_WITH(&r->all, record_free);
    mem_free(r->directory);
}

const struct json *device_records_get(const struct device_records *r, const char *uid)
{
    const struct record *one = map_get(&r->all, slice_str(uid));
    return one == NULL ? NULL : one->tree;
}

const struct json *device_records_next(const struct device_records *r, size_t *index, const char **ret_uid)
{
    const struct map_entry *e = map_next(&r->all, index);
    if (e == NULL)
        return NULL;
    *ret_uid = e->key;
    return ((const struct record *)e->value)->tree;
}

int device_records_set(struct device_records *r, const char *uid, const char *member, const struct json *list,
                       struct err *reterr)
{
    const struct json *old = device_records_get(r, uid);
    struct record *one = record_new();
    SCOPED_TEXT char *path = mem_printf("%s/%s", r->directory, uid);
    one->tree = old == NULL ? json_new_object(one->doc) : json_copy(one->doc, old);
    if (json_size(list) > 0)
        json_set(one->doc, one->tree, member, json_copy(one->doc, list));
    else
        (void)json_remove(one->tree, member);
    const bool is_empty = json_size(one->tree) == 0;
    int rv = is_empty ? host_remove_empty(path, reterr) : host_mkdirs(r->directory, 0700, reterr);
    if (rv == 0 && !is_empty)
        rv = host_json_replace(path, one->tree, 0600, FILE_WRITE_SOON, reterr);
    if (rv == 0)
        record_free(is_empty ? map_remove(&r->all, slice_str(uid)) : map_put(&r->all, slice_str(uid), one));
    if (rv < 0 || is_empty)
        record_free(one);
    return rv;
}

struct json *device_names_read(const char *root, const char *file, struct json_doc *d)
{
    struct json *names = NULL;
    SCOPED_TEXT char *path = mem_printf("%s/devices/%s", root, file);
    (void)host_json_read(path, FILE_BYTES_MAX, d, &names, NULL); /* missing on a node without devices */
    return names;
}

void device_names_write(const char *root, const char *file, const struct json *names, struct log *log)
{
    struct err err;
    SCOPED_TEXT char *directory = mem_printf("%s/devices", root), *path = mem_printf("%s/%s", directory, file);
    if (host_mkdirs(directory, 0700, &err) < 0 || host_json_replace(path, names, 0600, FILE_WRITE_SOON, &err) < 0)
        log_warn(log, "cannot record the plugins of this node for the next start of the agent", "why=%s", err.message);
}
