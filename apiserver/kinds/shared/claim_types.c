/* The type of a PersistentVolumeClaim and its validation. Pods and StatefulSets use them for claim templates. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/disabled_types.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/quantity.h"

const char *const volume_modes[] = {"Block", "Filesystem", NULL};

const char *const resize_states[] = {"ControllerResizeInProgress", "ControllerResizeInfeasible", "NodeResizeInProgress",
                                     "NodeResizeInfeasible",       "NodeResizePending",          NULL};

const char *const access_modes[] = {"ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod", NULL};

void check_access_modes(struct check *c, const struct json *v)
{
    bool alone = false;
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        bool known = false;
        for (size_t m = 0; access_modes[m] != NULL; m++)
            known |= slice_is(json_string(i.value), access_modes[m]);
        if (!known)
            check_fail_one_of(c, i.value, access_modes);
        alone |= slice_is(json_string(i.value), "ReadWriteOncePod");
    }
    if (alone && json_size(v) > 1)
        check_fail(c, CHECK_FORBIDDEN, NULL, "may not use ReadWriteOncePod with other access modes");
}

static void check_storage(struct check *c, const struct json *v)
{
    struct quantity q;
    const struct json *amount = json_get(json_at(v, "resources.requests"), "storage");
    size_t mark = check_enter(c, "resources");
    (void)check_enter_key(c, SLICE("storage"));
    if (amount == NULL)
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    else if (quantity_parse(json_string(amount), &q, NULL) == 0 && q.nano <= 0)
        check_fail(c, CHECK_INVALID, amount, "must be greater than zero");
    check_leave(c, mark);
}

/* dataSource and dataSourceRef must agree if both are set. */
static void check_source(struct check *c, const struct json *v)
{
    const struct json *source = json_get(v, "dataSource"), *ref = json_get(v, "dataSourceRef");
    static const char *const parts[] = {"dataSource", "dataSourceRef"};
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        const struct json *part = json_get(v, parts[i]);
        size_t mark = check_enter(c, parts[i]);
        if (part != NULL && json_string_at(part, "name").size == 0)
            check_fail_at(c, "name", CHECK_REQUIRED, NULL, "%s", "");
        if (part != NULL && json_string_at(part, "kind").size == 0)
            check_fail_at(c, "kind", CHECK_REQUIRED, NULL, "%s", "");
        if (part != NULL && json_string_at(part, "apiGroup").size == 0 &&
            !slice_is(json_string_at(part, "kind"), "PersistentVolumeClaim"))
            check_fail_text_at(c, "", CHECK_INVALID, json_string_at(part, "kind"),
                               "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
        if (json_string_at(part, "apiGroup").size > 0)
            check_member(c, part, "apiGroup", check_dns_subdomain);
        check_leave(c, mark);
    }
    if (source != NULL && ref != NULL && json_get(ref, "namespace") == NULL && !json_equal(source, ref))
        check_fail_at(c, "", CHECK_INVALID, json_get(source, "name"), "must match dataSourceRef");
}

static void check_claim_spec(struct check *c, const struct json *v)
{
    if (json_size(json_get(v, "accessModes")) == 0)
        check_fail_at(c, "accessModes", CHECK_REQUIRED, NULL, "at least 1 access mode is required");
    check_storage(c, v);
    size_t mark = check_enter(c, "accessModes");
    check_access_modes(c, json_get(v, "accessModes"));
    check_leave(c, mark);
    mark = check_enter(c, "storageClassName");
    if (json_string_at(v, "storageClassName").size > 0) /* "" means no class */
        check_dns_subdomain(c, json_get(v, "storageClassName"));
    check_leave(c, mark);
    const struct json *mode = json_get(v, "volumeMode");
    mark = check_enter(c, "volumeMode");
    if (mode != NULL && !slice_is(json_string(mode), volume_modes[0]) && !slice_is(json_string(mode), volume_modes[1]))
        check_fail_one_of(c, mode, volume_modes);
    check_leave(c, mark);
    check_source(c, v);
}

void check_claim_template(struct check *c, const struct json *v)
{
    size_t mark = check_enter(c, "spec");
    check_claim_spec(c, json_get(v, "spec"));
    check_leave(c, mark);
}

static const struct field fields_persistent_volume_claim_condition[] = {
    CONDITION_STATE_ROWS(FIELD_ZERO),
    {.name = "lastProbeTime",
     .type = FIELD_TIME,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "When the condition was last checked."},
    CONDITION_CHANGE_ROWS(4, 5, 6),
    {.name = NULL},
};
static const struct type type_persistent_volume_claim_condition = {
    .name = "PersistentVolumeClaimCondition",
    .doc = "A condition of a PVC.",
    .definition = "io.k8s.api.core.v1.PersistentVolumeClaimCondition",
    .fields = fields_persistent_volume_claim_condition};

static const struct field fields_modify_volume_status[] = {
    {.name = "targetVolumeAttributesClassName",
     .type = FIELD_STRING,
     .proto = 1,
     .doc = "Class the volume is being changed to."},
    {.name = "status",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO,
     .published = WORDS("InProgress", "Infeasible", "Pending"),
     .doc = "Pending, InProgress or Infeasible."},
    {.name = NULL},
};
static const struct type type_modify_volume_status = {.name = "ModifyVolumeStatus",
                                                      .doc = "A change of volume attributes in progress.",
                                                      .definition = "io.k8s.api.core.v1.ModifyVolumeStatus",
                                                      .fields = fields_modify_volume_status};

static const struct field fields_persistent_volume_claim_status[] = {
    {.name = "phase",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"Pending\"",
     .published = WORDS("Bound", "Lost", "Pending"),
     .doc = "Pending, Bound or Lost."},
    {.name = "accessModes",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 2,
     .published = access_modes,
     .doc = "Access modes of the bound volume."},
    {.name = "capacity", .type = FIELD_QUANTITY, .shape = FIELD_MAP, .proto = 3, .doc = "Capacity of the volume."},
    CONDITIONS_ROW(type_persistent_volume_claim_condition, 4),
    {.name = "allocatedResources",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 5,
     .doc = "Target size of an expansion, by resource."},
    {.name = "allocatedResourceStatuses",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 7,
     .flags = FIELD_GRANULAR,
     .published = resize_states,
     .doc = "Progress of an expansion, by resource."},
    {.name = "currentVolumeAttributesClassName",
     .type = FIELD_STRING,
     .proto = 8,
     .flags = FIELD_POINTER,
     .doc = "Current VolumeAttributesClass of the volume."},
    {.name = "modifyVolumeStatus",
     .type = FIELD_OBJECT,
     .object = &type_modify_volume_status,
     .proto = 9,
     .doc = "A change of volume attributes in progress."},
    {.name = "healthStatus",
     .type = FIELD_OBJECT,
     .object = &type_volume_health_status,
     .proto = 10,
     .since = SINCE_DISABLED,
     .doc = "Health of the volume. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_persistent_volume_claim_status = {.name = "PersistentVolumeClaimStatus",
                                                                .doc = "State of a claim.",
                                                                .definition =
                                                                    "io.k8s.api.core.v1.PersistentVolumeClaimStatus",
                                                                .fields = fields_persistent_volume_claim_status};

static const struct field fields_persistent_volume_claim[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_persistent_volume_claim_spec, FIELD_ALWAYS),
    STATUS_ROW(type_persistent_volume_claim_status, 3),
    {.name = NULL},
};
const struct type type_persistent_volume_claim = {.name = "PersistentVolumeClaim",
                                                  .doc = "A request for storage, which is bound to a volume.",
                                                  .definition = "io.k8s.api.core.v1.PersistentVolumeClaim",
                                                  .fields = fields_persistent_volume_claim,
                                                  .check = check_claim_template};

static void fill_template(struct json_doc *d, struct json *v)
{
    json_set_str(d, v, "kind", "PersistentVolumeClaim");
    json_set_str(d, v, "apiVersion", "v1");
}

const struct type type_claim_template = {
    .name = "PersistentVolumeClaim",
    .doc = "A PVC to create for each pod.",
    .shown_as = &type_persistent_volume_claim,
    .fields = fields_persistent_volume_claim,
    .fill = fill_template,
};
