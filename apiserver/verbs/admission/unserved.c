/* One table. What begins to work loses its row. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/unserved.h"
#include "common/mem.h"

/* --- conditions on a value --- */

static bool is_true(const struct json *v) { return json_bool(v, false); }

/* --- the table --- */

struct row {
    const struct kind *kind; /* NULL: the spec of every pod, and of every template that pods are made from */
    const char *path;        /* "volumes[].emptyDir"; "": the object itself */
    bool (*when)(const struct json *value); /* NULL: whenever it is there and not empty */
    const char *text;                       /* behind the path, or the kind's name */
};

static const struct row rows[] = {
    {&kind_csidriver, "spec.storageCapacity", is_true, "pods are placed without regard to the driver's capacity yet"},
    {&kind_csidriver, "spec.seLinuxMount", is_true, "volumes are mounted without an SELinux context"},
    {&kind_runtimeclass, "", NULL, "nodes have one runtime: a pod that names a runtime class does not start"},

    {NULL, "runtimeClassName", NULL, "nodes have one runtime: the pod does not start"},
};

/* Where a kind has the spec of its pods. Kinds without a controller make none: their own row says enough. */
static const struct {
    const struct kind *kind;
    const char *path;
} pod_specs[] = {
    {&kind_pod, "spec"},
    {&kind_deployment, "spec.template.spec"},
    {&kind_replicaset, "spec.template.spec"},
    {&kind_replicationcontroller, "spec.template.spec"},
    {&kind_daemonset, "spec.template.spec"},
    {&kind_statefulset, "spec.template.spec"},
    {&kind_job, "spec.template.spec"},
    {&kind_cronjob, "spec.jobTemplate.spec.template.spec"},
    {&kind_podtemplate, "template.spec"},
};

static bool is_something(const struct json *v)
{
    enum json_type type = json_type(v);
    return type == JSON_STRING ? json_string(v).size > 0 : type == JSON_BOOL || type == JSON_NUMBER || json_size(v) > 0;
}

static struct json *at(const struct json *v, struct slice path)
{
    char *text = mem_slice_dup(path);
    struct json *found = path.size == 0 ? (struct json *)(uintptr_t)v : json_at(v, text);
    mem_free(text);
    return found;
}

/* What stands at a path and meets the row's condition, as text; behind a list all of its elements. */
static void collect(const struct row *row, const struct json *v, struct slice path, struct buf *out)
{
    struct buf text = {0};
    size_t list = slice_find(path, '[');
    const struct json *found = at(v, slice_of(path.data, list));
    if (list < path.size) {
        struct slice rest = slice_from(path, list + strlen("[]"));
        struct json_iterator i = json_iterate(found);
        while (json_next(&i))
            collect(row, i.value, rest.size > 0 ? slice_from(rest, 1) : rest, out);
        return;
    }
    if (is_something(found) && (row->when == NULL || row->when(found))) {
        value_text(found, &text);
        buf_append_slice(out, buf_slice(&text));
    }
    buf_release(&text);
}

static void judge(const struct row *row, const char *prefix, const struct json *object, const struct json *old,
                  struct strict *notes)
{
    struct buf now = {0}, was = {0};
    collect(row, at(object, slice_str(prefix)), slice_str(row->path), &now);
    if (now.size > 0 && old != NULL)
        collect(row, at(old, slice_str(prefix)), slice_str(row->path), &was);
    if (now.size > 0 && !slice_equal(buf_slice(&now), buf_slice(&was)))
        strict_note(notes, mem_printf("%s%s%s: %s", prefix, *prefix == '\0' ? "" : ".", row->path, row->text));
    buf_release(&now);
    buf_release(&was);
}

const char *unserved_pod_spec(const struct kind *k)
{
    for (size_t i = 0; i < ARRAY_LEN(pod_specs); i++)
        if (pod_specs[i].kind == k)
            return pod_specs[i].path;
    return NULL;
}

void unserved_note(const struct kind *k, const struct json *object, const struct json *old, struct strict *notes)
{
    const char *spec = unserved_pod_spec(k);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *row = &rows[i];
        if (row->kind == k && *row->path == '\0' && old == NULL)
            strict_note(notes, mem_printf("%s: %s", k->name, row->text));
        else if (row->kind == k && *row->path != '\0')
            judge(row, "", object, old, notes);
        else if (row->kind == NULL && spec != NULL)
            judge(row, spec, object, old, notes);
    }
}
