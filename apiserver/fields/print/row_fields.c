/* Pods are most of all rows, so a table lists their fields. Other kinds lose only their managedFields.
 * encodings_test.c compares the rows with those of whole objects. */
#include "common/base.h"

#include "apiserver/fields/print/row_fields.h"

#include "common/encoding/json_member.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/reduce.h"
#include "common/kube/object.h"

/* Keeps only the length of a list. */
static void write_zeros(const struct reduce_source *s, struct slice list, struct buf *out)
{
    struct slice element;
    (void)s;
    buf_append_char(out, '[');
    for (size_t at = 0, count = 0; json_pick_element(list, &at, &element); count++)
        buf_append_str(out, count == 0 ? "0" : ",0");
    buf_append_char(out, ']');
}

static const struct reduce_field init_container_fields[] = {{.path = "name"}, {.path = "restartPolicy"}};
static const struct reduction init_container = {REDUCE_FIELDS(init_container_fields)};

static const struct reduce_field pod_fields[] = {
    {.path = "metadata", .when = REDUCE_NEVER}, /* first, for row_fields_parse */
    {.path = "metadata.name"},
    {.path = "metadata.creationTimestamp"},
    {.path = "metadata.deletionTimestamp"},
    {.path = "spec.containers", .write = write_zeros},
    {.path = "spec.initContainers", .of = &init_container},
    {.path = "spec.nodeName"},
    {.path = "spec.readinessGates"},
    {.path = "status"},
};
static const struct reduction pod = {REDUCE_FIELDS(pod_fields)};

static bool may_reach_managers(const char *path)
{
    static const char *const elsewhere[] = {".spec", ".status", ".metadata.name", ".metadata.creationTimestamp"};
    for (size_t i = 0; i < ARRAY_LEN(elsewhere); i++)
        if (slice_has_prefix(slice_str(path), slice_str(elsewhere[i])))
            return false;
    return true;
}

static bool may_show_managers(const struct kind *k)
{
    for (const struct column *c = k->columns; c != NULL && c->name != NULL; c++)
        if (c->path != NULL && may_reach_managers(c->path))
            return true;
    return false;
}

const struct json *row_fields_parse(const struct kind *k, struct slice json, struct json_doc *d,
                                    struct slice *ret_metadata)
{
    struct slice picked[ARRAY_LEN(pod_fields)] = {0};
    SCOPED(buf_release) struct buf reduced = {0};
    buf_reserve(&reduced, json.size);
    if (*k->group == '\0' && strcmp(k->name, "Pod") == 0)
        (void)reduce_write_picking(&pod, json, picked, &reduced); /* it is an object */
    else if (may_show_managers(k))
        buf_append_slice(&reduced, json);
    else
        object_without_managers(json, &reduced);

    *ret_metadata = picked[0].size > 0 ? picked[0] : json_member(json, "metadata");

    struct json *tree = NULL;
    const int code = json_parse(d, buf_slice(&reduced), &tree, NULL);
    ASSERT(code == 0);
    return tree;
}
