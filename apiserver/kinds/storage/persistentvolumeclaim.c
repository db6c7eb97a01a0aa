/* PersistentVolumeClaim, core/v1. Its type is in shared/claim_types.c. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/storage/storage.h"
#include "common/kube/quantity.h"

static bool same(const struct json *a, const struct json *b)
{
    return a == NULL || b == NULL ? a == b : json_equal(a, b);
}

/* Both without what may change: the volume of a claim that had none, the class of one that had none, and of a bound
 * claim its size and attributes. */
static bool spec_kept(const struct json *now, const struct json *was, bool bound)
{
    struct json_doc *d = json_doc_new();
    struct json *a = json_copy(d, now), *b = json_copy(d, was);
    static const char *const once[] = {"volumeName", "storageClassName"};
    for (size_t i = 0; i < ARRAY_LEN(once); i++) {
        if (json_get(b, once[i]) == NULL)
            (void)json_remove(a, once[i]); /* absent is as good */
    }
    if (bound) {
        struct json *pair[] = {a, b};
        for (size_t i = 0; i < ARRAY_LEN(pair); i++) {
            (void)json_remove(json_at(pair[i], "resources.requests"), "storage"); /* absent is as good */
            (void)json_remove(pair[i], "volumeAttributesClassName");
        }
    }
    bool kept = same(a, b);
    json_doc_free(d);
    return kept;
}

/* A claim may shrink again as long as it stays larger than the volume is (growing may have failed). */
static void check_size(struct check *c, const struct json *now, const struct json *was, const struct json *old)
{
    struct quantity wanted, before, have = {.nano = 0};
    struct slice capacity = json_string_at(old, "status.capacity.storage");
    if (quantity_parse(json_string_at(now, "resources.requests.storage"), &wanted, NULL) != 0 ||
        quantity_parse(json_string_at(was, "resources.requests.storage"), &before, NULL) != 0 ||
        (capacity.size > 0 && quantity_parse(capacity, &have, NULL) != 0))
        return;
    if (quantity_compare(wanted, before) < 0 && quantity_compare(wanted, have) <= 0)
        check_fail_at(c, "spec.resources.requests.storage", CHECK_FORBIDDEN, NULL,
                      "field can not be less than status.capacity");
}

#define CLASS_ANNOTATION "volume.beta.kubernetes.io/storage-class"

/* The annotation was the first form of the class. It may go when the field takes its value. False: the field gets another. */
static bool check_class(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_get(json_at(object, "metadata.annotations"), CLASS_ANNOTATION);
    const struct json *was = json_get(json_at(old, "metadata.annotations"), CLASS_ANNOTATION);
    const struct json *field = json_at(old, "spec.storageClassName") == NULL ? json_at(object, "spec.storageClassName") : NULL;
    const bool moves = was != NULL && field != NULL;
    if (!slice_equal(json_string(now), json_string(was)) && !(moves && now == NULL))
        check_fail_text_at(c, "metadata.annotations." CLASS_ANNOTATION, CHECK_INVALID, json_string(now), "field is immutable");
    return !moves || json_equal(field, was);
}

static void check_amounts(struct check *c, const struct json *v)
{
    struct quantity q;
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const size_t mark = check_enter_key(c, i.key);
        if (quantity_parse(json_string(i.value), &q, NULL) == 0 && q.nano < 0)
            check_fail(c, CHECK_INVALID, i.value, "must be a valid resource quantity");
        check_leave(c, mark);
    }
}

/* A resource is `storage`, or has a foreign prefix. */
static void check_resource_names(struct check *c, const struct json *v)
{
    static const char *const storage[] = {"storage", NULL};
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        check_qualified_name(c, i.key, i.key);
        if ((!text_has(i.key, "/") || text_has(i.key, "kubernetes.io/")) && !is_one_of(i.key, storage))
            check_fail_one_of_text(c, i.key, storage);
    }
}

static void check_status(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *resizes = json_at(object, "status.allocatedResourceStatuses");
    (void)old;
    check_member(c, object, "status.capacity", check_amounts);
    check_member(c, object, "status.allocatedResources", check_resource_names);
    check_member(c, object, "status.allocatedResources", check_amounts);
    const size_t mark = check_enter(c, "status.allocatedResourceStatuses"); /* Kubernetes' path */
    check_resource_names(c, resizes);
    for (struct json_iterator i = json_iterate(resizes); json_next(&i);)
        if (!is_one_of(json_string(i.value), resize_states))
            check_fail_one_of(c, i.value, resize_states);
    check_leave(c, mark);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_get(object, "spec"), *was = json_get(old, "spec");
    bool bound = slice_is(json_string_at(object, "status.phase"), "Bound");
    if (!spec_kept(now, was, bound) || !check_class(c, object, old))
        check_fail_at(c, "spec", CHECK_FORBIDDEN, NULL,
                      "spec is immutable after creation except resources.requests and volumeAttributesClassName for "
                      "bound claims");
    check_size(c, now, was, old);
    const struct json *attributes = json_get(now, "volumeAttributesClassName");
    if (json_at(old, "status.currentVolumeAttributesClassName") != NULL && json_string(attributes).size == 0 &&
        !same(attributes, json_get(was, "volumeAttributesClassName")))
        check_fail_at(c, "spec.volumeAttributesClassName", CHECK_FORBIDDEN, NULL,
                      "update to %s is forbidden when status.currentVolumeAttributesClassName is not nil",
                      attributes == NULL ? "nil" : "empty string");
}

/* dataSource supports only PVCs and VolumeSnapshots. Any other value there has no effect. */
static bool is_old_source(const struct json *source)
{
    struct slice group = json_string_at(source, "apiGroup"), kind = json_string_at(source, "kind");
    return (group.size == 0 && slice_is(kind, "PersistentVolumeClaim")) ||
           (slice_is(group, "snapshot.storage.k8s.io") && slice_is(kind, "VolumeSnapshot"));
}

/* dataSource and dataSourceRef default to each other, unless dataSourceRef names a namespace. Kubernetes drops such a
 * reference without an alpha gate. It stays here, because the claim would silently start empty. */
static void complete(struct json_doc *d, struct json *v, UNUSED const struct json *old, UNUSED int64_t now_us)
{
    struct json *spec = json_get(v, "spec");
    const struct json *ref = json_get(spec, "dataSourceRef");
    if (ref == NULL && json_get(spec, "dataSource") != NULL && !is_old_source(json_get(spec, "dataSource")))
        (void)json_remove(spec, "dataSource"); /* it exists */
    const struct json *source = json_get(spec, "dataSource");
    if (source != NULL && ref == NULL)
        json_set(d, spec, "dataSourceRef", json_copy(d, source));
    else if (source == NULL && ref != NULL && json_get(ref, "namespace") == NULL)
        json_set(d, spec, "dataSource", json_copy(d, ref));
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Status", .type = "string", .doc = "Its phase."},
    {.name = "Volume", .type = "string", .doc = "The bound volume."},
    {.name = "Capacity", .type = "string", .doc = "Capacity of the volume."},
    {.name = "Access Modes", .type = "string", .doc = "Supported access modes."},
    {.name = "StorageClass", .type = "string", .doc = "Name of the StorageClass."},
    {.name = "VolumeAttributesClass", .type = "string", .doc = "VolumeAttributesClass of the volume."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "VolumeMode", .type = "string", .doc = "Filesystem or Block.", .priority = 1},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    bool has = json_string_at(o, "spec.volumeName").size > 0;
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_at(o, "metadata.deletionTimestamp") != NULL ? SLICE("Terminating")
                                                                    : json_string_at(o, "status.phase"));
    cells_add(out, json_string_at(o, "spec.volumeName"));
    cells_or(out, has ? json_string_at(o, "status.capacity.storage") : SLICE(""), has ? "0" : "");
    access_modes_cell(has ? json_at(o, "status.accessModes") : NULL, out);
    storage_class_cell(o, out);
    cells_or(out, json_string_at(o, "spec.volumeAttributesClassName"), "<unset>");
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    cells_or(out, json_string_at(o, "spec.volumeMode"), "<unset>");
}

static const char *const short_names[] = {"pvc", NULL};
static const struct subresource subresources[] = {
    {"status", "", "v1", "PersistentVolumeClaim", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_persistentvolumeclaim = {
    .group = "",
    .version = "v1",
    .name = "PersistentVolumeClaim",
    .plural = "persistentvolumeclaims",
    .singular = "persistentvolumeclaim",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "persistentvolumeclaims",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_persistent_volume_claim,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .complete = complete,
    .check_update = check_update,
    .no_generation = true,
    .delete_answers_object = true,
    .update_uses_quota = is_object_itself,
    .update_needs_classes = true,
    .check_status = check_status,
};
