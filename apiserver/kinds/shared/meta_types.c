/* Types that every kind shares: object metadata, label selectors, references. */
#include "common/base.h"

#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const struct field fields_owner_reference[] = {
    {.name = "kind",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Kind of the owner."},
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Name of the owner."},
    {.name = "uid",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "UID of the owner."},
    {.name = "apiVersion",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Group and version of the owner."},
    {.name = "controller",
     .type = FIELD_BOOL,
     .proto = 6,
     .flags = FIELD_POINTER,
     .doc = "Whether the owner manages this object; at most one does."},
    {.name = "blockOwnerDeletion",
     .type = FIELD_BOOL,
     .proto = 7,
     .flags = FIELD_POINTER,
     .doc = "Whether a foreground deletion of the owner waits for this object."},
    {.name = NULL},
};
static const struct type type_owner_reference = {
    .name = "OwnerReference",
    .definition = META_V1 "OwnerReference",
    .doc = "An object that this one belongs to.",
    .fields = fields_owner_reference,
    .atomic = true,
};

static const struct field fields_managed_fields_entry[] = {
    {.name = "manager", .type = FIELD_STRING, .proto = 1, .doc = "Name of the field manager."},
    {.name = "operation", .type = FIELD_STRING, .proto = 2, .doc = "Apply or Update."},
    {.name = "apiVersion", .type = FIELD_STRING, .proto = 3, .doc = "Version that the fields are named in."},
    {.name = "time", .type = FIELD_TIME, .proto = 4, .doc = "When they were last written."},
    {.name = "fieldsType", .type = FIELD_STRING, .proto = 6, .doc = "Form of the set: FieldsV1."},
    {.name = "fieldsV1", .type = FIELD_RAW, .proto = 7, .flags = FIELD_UNEDITED, .doc = "The set of fields."},
    {.name = "subresource", .type = FIELD_STRING, .proto = 8, .doc = "Subresource that they were written through."},
    {.name = NULL},
};
static const struct type type_managed_fields_entry = {
    .name = "ManagedFieldsEntry",
    .definition = META_V1 "ManagedFieldsEntry",
    .doc = "Fields owned by one field manager.",
    .fields = fields_managed_fields_entry,
};

static const struct field fields_object_meta[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .doc = "Name of the object, unique in its namespace. Immutable."},
    {.name = "generateName", .type = FIELD_STRING, .proto = 2, .doc = "Prefix from which the server generates a name."},
    {.name = "namespace", .type = FIELD_STRING, .proto = 3, .doc = "Namespace of the object. Immutable."},
    {.name = "selfLink", .type = FIELD_STRING, .proto = 4, .doc = "No longer used."},
    {.name = "uid", .type = FIELD_STRING, .proto = 5, .doc = "UID, set by the server."},
    {.name = "resourceVersion",
     .type = FIELD_STRING,
     .proto = 6,
     .doc = "Opaque version of the object, for comparison only."},
    {.name = "generation", .type = FIELD_INT64, .proto = 7, .doc = "Increases with each change of the desired state."},
    {.name = "creationTimestamp",
     .type = FIELD_TIME,
     .proto = 8,
     .flags = FIELD_KEEPS_NULL,
     .doc = "CreationTimestamp is a timestamp that the server sets when it first stores the object."},
    {.name = "deletionTimestamp",
     .type = FIELD_TIME,
     .proto = 9,
     .doc = "When the object will be deleted; set once deletion is requested."},
    {.name = "deletionGracePeriodSeconds",
     .type = FIELD_INT64,
     .proto = 10,
     .flags = FIELD_POINTER,
     .doc = "Grace period of the deletion, in seconds."},
    {.name = "labels",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 11,
     .check = check_labels,
     .doc = "Key-value pairs by which objects are selected."},
    {.name = "annotations",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 12,
     .check = check_annotations,
     .doc = "Key-value pairs for users and tools; not selectable."},
    {.name = "ownerReferences",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_owner_reference,
     .proto = 13,
     .list = LIST_MAP,
     .list_keys = "uid",
     .patch = PATCH_MERGE,
     .merge_key = "uid",
     .doc = "Owners of the object. It is deleted when all of them are gone."},
    {.name = "finalizers",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 14,
     .check = check_finalizers,
     .list = LIST_SET,
     .patch = PATCH_MERGE,
     .doc = "Cleanup required before deletion; each entry is removed when done."},
    {.name = "managedFields",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_managed_fields_entry,
     .proto = 17,
     .flags = FIELD_UNEDITED,
     .doc = "Which field manager owns which fields."},
    {.name = NULL},
};
const struct type type_object_meta = {.name = "ObjectMeta",
                                      .definition = META_V1 "ObjectMeta",
                                      .doc = "Metadata common to all objects.",
                                      .fields = fields_object_meta,
                                      .check = check_object_meta};

static const struct field fields_label_selector_requirement[] = {
    {.name = "key", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_JUDGED, .check = check_qualified, .doc = "Key of the label."},
    {.name = "operator",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "In, NotIn, Exists or DoesNotExist."},
    {.name = "values", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 3, .each = check_label_value, .doc = "Values, with In and NotIn."},
    {.name = NULL},
};
static const struct type type_label_selector_requirement = {
    .name = "LabelSelectorRequirement",
    .definition = META_V1 "LabelSelectorRequirement",
    .doc = "One term of a label selector.",
    .fields = fields_label_selector_requirement,
    .check = check_selector_requirement,
};

static const struct field fields_label_selector_requirement_plain[] = {
    {.name = "key", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO, .doc = "Key of the label."},
    {.name = "operator", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "In, NotIn, Exists or DoesNotExist."},
    {.name = "values", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 3, .doc = "Values, with In and NotIn."},
    {.name = NULL},
};

static const struct field fields_label_selector[] = {
    {.name = "matchLabels",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 1,
     .check = check_labels,
     .doc = "Labels with their values."},
    {.name = "matchExpressions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_label_selector_requirement,
     .proto = 2,
     .doc = "Label requirements."},
    {.name = NULL},
};
const struct type type_label_selector = {.name = "LabelSelector",
                                         .definition = META_V1 "LabelSelector",
                                         .doc = "Selects objects by label; all requirements must match.",
                                         .fields = fields_label_selector,
                                         .atomic = true};

/* Labels of something that is no object: nobody looks at them before they are passed on. */
const struct type type_foreign_requirement = {.name = "LabelSelectorRequirement",
                                              .doc = "One term of a label selector.",
                                              .fields = fields_label_selector_requirement_plain,
                                              .shown_as = &type_label_selector_requirement};
static const struct field fields_foreign_selector[] = {
    {.name = "matchLabels", .type = FIELD_STRING, .shape = FIELD_MAP, .proto = 1, .doc = "Labels with their values."},
    {.name = "matchExpressions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_foreign_requirement,
     .proto = 2,
     .doc = "Label requirements."},
    {.name = NULL},
};
const struct type type_foreign_selector = {.name = "LabelSelector",
                                           .doc = "Selects objects by label; all requirements must match.",
                                           .fields = fields_foreign_selector,
                                           .shown_as = &type_label_selector,
                                           .atomic = true};

static const struct field fields_object_reference[] = {
    {.name = "kind", .type = FIELD_STRING, .proto = 1, .doc = "Kind of the object."},
    {.name = "namespace", .type = FIELD_STRING, .proto = 2, .doc = "Namespace of the object."},
    {.name = "name", .type = FIELD_STRING, .proto = 3, .doc = "Name of the object."},
    {.name = "uid", .type = FIELD_STRING, .proto = 4, .doc = "UID of the object."},
    {.name = "apiVersion", .type = FIELD_STRING, .proto = 5, .doc = "Group and version of the object."},
    {.name = "resourceVersion", .type = FIELD_STRING, .proto = 6, .doc = "Version of the referenced object."},
    {.name = "fieldPath", .type = FIELD_STRING, .proto = 7, .doc = "Part of the object, as a path."},
    {.name = NULL},
};
const struct type type_object_reference = {.name = "ObjectReference",
                                           .doc = "Refers to an object, or a part of one.",
                                           .fields = fields_object_reference,
                                           .atomic = true};

static const struct field fields_local_object_reference[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .doc = "Name of the object."},
    {.name = NULL},
};
const struct type type_local_object_reference = {
    .name = "LocalObjectReference",
    .doc = "Refers to an object in the same namespace.",
    .fields = fields_local_object_reference,
    .atomic = true,
};

/* The same, where more is asked of the name. They are inlined, so that their own name is never seen. */
static const struct field fields_needed_reference[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL,
     .doc = "Name of the object."},
    {.name = NULL},
};
const struct type type_needed_reference = {
    .name = "LocalObjectReference", .doc = "Refers to an object in the same namespace.", .fields = fields_needed_reference};

static const struct field fields_needed_object_reference[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL,
     .check = check_dns_subdomain,
     .doc = "Name of the object."},
    {.name = NULL},
};
const struct type type_needed_object_reference = {.name = "LocalObjectReference",
                                                  .doc = "Refers to an object in the same namespace.",
                                                  .fields = fields_needed_object_reference};

static const struct field fields_judged_reference[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_JUDGED,
     .check = check_reference_name,
     .doc = "Name of the object."},
    {.name = NULL},
};
const struct type type_judged_reference = {
    .name = "LocalObjectReference", .doc = "Refers to an object in the same namespace.", .fields = fields_judged_reference};

static const struct field fields_typed_local_object_reference[] = {
    {.name = "apiGroup",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "API group of the object. Default: the core group."},
    {.name = "kind", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED, .doc = "Kind of the object."},
    {.name = "name", .type = FIELD_STRING, .proto = 3, .flags = FIELD_REQUIRED, .doc = "Name of the object."},
    {.name = NULL},
};
const struct type type_typed_local_object_reference = {
    .name = "TypedLocalObjectReference",
    .doc = "Refers to an object of a kind in the same namespace.",
    .fields = fields_typed_local_object_reference,
    .atomic = true,
};

static const struct field fields_typed_object_reference[] = {
    {.name = "apiGroup",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "API group of the object. Default: the core group."},
    {.name = "kind", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED, .doc = "Kind of the object."},
    {.name = "name", .type = FIELD_STRING, .proto = 3, .flags = FIELD_REQUIRED, .doc = "Name of the object."},
    {.name = "namespace",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "Namespace of the object. Default: the same."},
    {.name = NULL},
};
const struct type type_typed_object_reference = {
    .name = "TypedObjectReference",
    .doc = "Refers to an object of a kind, in this or another namespace.",
    .fields = fields_typed_object_reference,
};

static const struct field fields_condition[] = {
    CONDITION_STATE_ROWS(FIELD_REQUIRED),
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 3,
     .doc = "Generation of the object that was observed."},
    {.name = "lastTransitionTime",
     .type = FIELD_TIME,
     .proto = 4,
     .flags = FIELD_ALWAYS | FIELD_ZERO,
     .doc = "When the status last changed."},
    {.name = "reason",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_REQUIRED,
     .doc = "Machine-readable reason, in one word."},
    {.name = "message",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_ZERO,
     .doc = "Human-readable details."},
    {.name = NULL},
};
const struct type type_condition = {.name = "Condition",
                                    .definition = META_V1 "Condition",
                                    .doc = "A condition of an object.",
                                    .fields = fields_condition};
