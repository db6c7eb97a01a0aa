/* CSIDriver, storage.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/storage/storage.h"

static const char *const group_policies[] = {"File", "None", "ReadWriteOnceWithFSType", NULL};
static const char *const lifecycle_modes[] = {"Persistent", "Ephemeral", NULL};

static void check_modes(struct check *c, const struct json *v);
static void check_token_seconds(struct check *c, const struct json *v);
static void check_token_requests(struct check *c, const struct json *v);
static void check_driver(struct check *c, const struct json *v);

static const struct field fields_token_request[] = {
    {.name = "audience",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .fallback = "\"\"",
     .doc = "Audience of the token. Default: the API server."},
    {.name = "expirationSeconds",
     .type = FIELD_INT64,
     .proto = 2,
     .flags = FIELD_POINTER,
     .check = check_token_seconds,
     .doc = "Validity in seconds."},
    {.name = NULL},
};
static const struct type type_token_request = {
    .name = "TokenRequest",
    .doc = "A token passed to a CSI driver.",
    .fields = fields_token_request,
};

static const struct field fields_csi_driver_spec[] = {
    {.name = "attachRequired",
     .type = FIELD_BOOL,
     .proto = 1,
     .flags = FIELD_POINTER,
     .fallback = "true",
     .doc = "Whether volumes must be attached to a node before they are mounted."},
    {.name = "podInfoOnMount",
     .type = FIELD_BOOL,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .doc = "Whether pod information is passed to the driver on mount."},
    {.name = "volumeLifecycleModes",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .list = LIST_SET,
     .fallback = "[\"Persistent\"]",
     .check = check_modes,
     .doc = "Kinds of volumes it serves: Persistent, Ephemeral or both."},
    {.name = "storageCapacity",
     .type = FIELD_BOOL,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .doc = "Whether the scheduler considers the capacity that the driver reports."},
    {.name = "fsGroupPolicy",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .fallback = "\"ReadWriteOnceWithFSType\"",
     .one_of = group_policies,
     .doc = "Whether a pod's fsGroup is applied to its volumes: ReadWriteOnceWithFSType, File or None."},
    {.name = "tokenRequests",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_token_request,
     .proto = 6,
     .check = check_token_requests,
     .doc = "ServiceAccount tokens that the driver is given when it mounts."},
    {.name = "requiresRepublish",
     .type = FIELD_BOOL,
     .proto = 7,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .doc = "Whether volumes are republished periodically to refresh their contents."},
    {.name = "seLinuxMount",
     .type = FIELD_BOOL,
     .proto = 8,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .doc = "Whether volumes can be mounted with an SELinux context."},
    {.name = "nodeAllocatableUpdatePeriodSeconds",
     .type = FIELD_INT64,
     .proto = 9,
     .flags = FIELD_POINTER,
     .since = 35,
     .doc = "How often a node asks the driver for its volume limit; at least 10."},
    {.name = "serviceAccountTokenInSecrets",
     .type = FIELD_BOOL,
     .proto = 10,
     .flags = FIELD_POINTER,
     .since = 35,
     .doc = "Whether the driver gets tokens as secrets instead of in the volume context."},
    {.name = "preventPodSchedulingIfMissing",
     .type = FIELD_BOOL,
     .proto = 11,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .since = 37,
     .doc = "Whether pods avoid nodes without the driver."},
    {.name = NULL},
};

#define UPDATE_PERIOD_SECONDS_MIN 10

static void check_spec(struct check *c, const struct json *v)
{
    const struct json *period = json_get(v, "nodeAllocatableUpdatePeriodSeconds"),
                      *in_secrets = json_get(v, "serviceAccountTokenInSecrets");
    if (json_int_or(period, UPDATE_PERIOD_SECONDS_MIN) < UPDATE_PERIOD_SECONDS_MIN)
        check_fail_at(c, "nodeAllocatableUpdatePeriodSeconds", CHECK_INVALID, period,
                      "must be greater than or equal to %d seconds", UPDATE_PERIOD_SECONDS_MIN);
    if (in_secrets != NULL && json_size(json_get(v, "tokenRequests")) == 0)
        check_fail_at(c, "serviceAccountTokenInSecrets", CHECK_INVALID, in_secrets,
                      "serviceAccountTokenInSecrets is set but no tokenRequests are specified");
}

static const struct type type_csi_driver_spec = {
    .name = "CSIDriverSpec",
    .doc = "Capabilities and requirements of a CSI driver.",
    .fields = fields_csi_driver_spec,
    .check = check_spec,
};

static const struct field fields_csi_driver[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_csi_driver_spec, FIELD_REQUIRED | FIELD_ALWAYS),
    {.name = NULL},
};
static const struct type type_csi_driver = {
    .name = "CSIDriver",
    .doc = "Describes a CSI driver in the cluster.",
    .fields = fields_csi_driver,
    .check = check_driver,
};

static void check_driver(struct check *c, const struct json *v)
{
    if (json_string_at(v, "metadata.name").size > 0) /* a missing one is told by itself */
        check_driver_name(c, "metadata.name", json_at(v, "metadata.name"));
}

static void check_modes(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i))
        if (!slice_is(json_string(i.value), lifecycle_modes[0]) && !slice_is(json_string(i.value), lifecycle_modes[1]))
            check_fail_one_of(c, i.value, lifecycle_modes);
}

#define TOKEN_SECONDS_MIN 600
#define TOKEN_SECONDS_MAX ((int64_t)1 << 32)

static void check_token_seconds(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < TOKEN_SECONDS_MIN)
        check_fail(c, CHECK_INVALID, v, "may not specify a duration less than 10 minutes");
    if (json_int_or(v, 0) > TOKEN_SECONDS_MAX)
        check_fail(c, CHECK_INVALID, v, "may not specify a duration larger than 2^32 seconds");
}

static void check_token_requests(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    struct seen seen = {0};
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        struct slice audience = json_string_at(i.value, "audience");
        if (seen_text_before(&seen, audience))
            check_fail_text_at(c, "audience", CHECK_DUPLICATE, audience, "%s", "");
        check_leave(c, mark);
    }
    seen_release(&seen);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    /* Kubernetes spells the first path so. */
    static const struct {
        const char *field, *told;
    } fixed[] = {{"spec.attachRequired", "spec.attachedRequired"},
                 {"spec.volumeLifecycleModes", "spec.volumeLifecycleModes"}};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++) {
        const struct json *now = json_at(object, fixed[i].field);
        if (!json_equal(now, json_at(old, fixed[i].field)))
            check_fail_at(c, fixed[i].told, CHECK_INVALID, now, "field is immutable");
    }
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the driver."},
    {.name = "AttachRequired",
     .type = "boolean",
     .doc = "Whether volumes are attached to a node before they are mounted."},
    {.name = "PodInfoOnMount", .type = "boolean", .doc = "Whether pod information is passed to the driver on mount."},
    {.name = "StorageCapacity",
     .type = "boolean",
     .doc = "Whether the scheduler considers the capacity that the driver reports."},
    {.name = "TokenRequests", .type = "string", .doc = "Audiences of the tokens the driver gets."},
    {.name = "RequiresRepublish", .type = "boolean", .doc = "Whether volumes are republished periodically."},
    {.name = "Modes", .type = "string", .doc = "Kinds of volumes it serves."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

/* The elements, or their member `field`, joined by commas. */
static void list_cell(const struct json *list, const char *field, const char *none, struct cells *out)
{
    struct buf text = {0};
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        struct slice word = field == NULL ? json_string(i.value) : json_string_at(i.value, field);
        buf_printf(&text, "%s%.*s", i.position > 1 ? "," : "", SLICE_ARGS(word));
    }
    if (json_size(list) == 0)
        cells_str(out, none);
    else
        cells_add(out, buf_slice(&text));
    buf_release(&text);
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_bool(out, json_bool_at(o, "spec.attachRequired", true));
    cells_bool(out, json_bool_at(o, "spec.podInfoOnMount", false));
    cells_bool(out, json_bool_at(o, "spec.storageCapacity", false));
    list_cell(json_at(o, "spec.tokenRequests"), "audience", "<unset>", out);
    cells_bool(out, json_bool_at(o, "spec.requiresRepublish", false));
    list_cell(json_at(o, "spec.volumeLifecycleModes"), NULL, "<none>", out);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_csidriver = {
    .group = "storage.k8s.io",
    .version = "v1",
    .name = "CSIDriver",
    .plural = "csidrivers",
    .singular = "csidriver",
    .storage_prefix = "csidrivers",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_csi_driver,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .update_needs_version = true,
    .no_generation = true,
    .delete_answers_object = true,
};
