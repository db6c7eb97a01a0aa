/* RuntimeClass, node.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/names.h"

static const struct field fields_overhead[] = {
    {.name = "podFixed",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 1,
     .check = check_overhead, .told_at = "overhead",
     .doc = "Fixed overhead of each pod."},
    {.name = NULL},
};
static const struct type type_overhead = {
    .name = "Overhead",
    .doc = "Resources a pod uses in addition to its containers.",
    .fields = fields_overhead,
};

/* tolerationSeconds makes no difference. */
static void check_tolerations_once(struct check *c, const struct json *v)
{
    struct json_doc *d = json_doc_new();
    struct seen seen = {0};
    for (struct json_iterator i = json_iterate(json_copy(d, v)); json_next(&i);) {
        const size_t mark = check_enter_index(c, i.position - 1);
        (void)json_remove(i.value, "tolerationSeconds"); /* it may be absent */
        if (seen_before(&seen, i.value))
            check_fail(c, CHECK_DUPLICATE, i.value, "%s", "");
        check_leave(c, mark);
    }
    seen_release(&seen);
    json_doc_free(d);
}

static const struct field fields_scheduling[] = {
    {.name = "nodeSelector",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 1,
     .flags = FIELD_ATOMIC,
     .check = check_labels,
     .doc = "Node labels, merged into the pod's nodeSelector."},
    {.name = "tolerations",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_toleration,
     .proto = 2,
     .check = check_tolerations_once, .doc = "Taints that pods of the class tolerate."},
    {.name = NULL},
};
static const struct type type_scheduling = {
    .name = "Scheduling",
    .doc = "Scheduling constraints of a class.",
    .fields = fields_scheduling,
};

static void check_handler_name(struct check *c, const struct json *v)
{
    struct err why;
    if (name_check_label(json_string(v), &why) != 0)
        check_fail_text_at(c, "", CHECK_INVALID, json_string(v), "%s", why.message);
}

static const struct field fields_runtime_class[] = {
    OBJECT_ROWS,
    {.name = "handler",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_handler_name,
     .doc = "Name of the runtime's configuration on nodes. Immutable."},
    {.name = "overhead",
     .type = FIELD_OBJECT,
     .object = &type_overhead,
     .proto = 3,
     .doc = "Resources a pod uses in addition to its containers."},
    {.name = "scheduling",
     .type = FIELD_OBJECT,
     .object = &type_scheduling,
     .proto = 4,
     .doc = "Nodes that support the runtime."},
    {.name = NULL},
};
static const struct type type_runtime_class = {
    .name = "RuntimeClass",
    .doc = "A container runtime configuration that pods select by name.",
    .fields = fields_runtime_class,
};

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_get(object, "handler");
    if (!json_equal(now, json_get(old, "handler")))
        check_fail_text_at(c, "handler", CHECK_INVALID, json_string(now), "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Handler", .type = "string", .doc = "Name of the runtime handler on nodes."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "handler"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_runtimeclass = {
    .group = "node.k8s.io",
    .version = "v1",
    .name = "RuntimeClass",
    .plural = "runtimeclasses",
    .singular = "runtimeclass",
    .storage_prefix = "runtimeclasses",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_runtime_class,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .update_needs_version = true,
    .update_creates = true,
    .no_generation = true,
};
