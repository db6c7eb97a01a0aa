/* VolumeAttachment, storage.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/storage/storage.h"

static void check_attachment_source(struct check *c, const struct json *v);
static void check_attachment_spec(struct check *c, const struct json *v);

static const struct field fields_volume_attachment_source[] = {
    {.name = "persistentVolumeName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .check = check_dns_subdomain,
     .doc = "Name of the PersistentVolume."},
    {.name = "inlineVolumeSpec",
     .type = FIELD_OBJECT,
     .object = &type_inline_volume_spec,
     .proto = 2,
     .doc = "Specification of a volume that has no PersistentVolume."},
    {.name = NULL},
};
static const struct type type_volume_attachment_source = {
    .name = "VolumeAttachmentSource",
    .doc = "The volume.",
    .fields = fields_volume_attachment_source,
    .check = check_attachment_source,
};

static const struct field fields_volume_attachment_spec[] = {
    {.name = "attacher",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Driver that attaches it."},
    {.name = "source",
     .type = FIELD_OBJECT,
     .object = &type_volume_attachment_source,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_ALWAYS,
     .doc = "The volume."},
    {.name = "nodeName",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Name of the node."},
    {.name = NULL},
};
static const struct type type_volume_attachment_spec = {
    .name = "VolumeAttachmentSpec",
    .doc = "The volume and the node to attach it to.",
    .fields = fields_volume_attachment_spec,
    .check = check_attachment_spec,
};

#define ERROR_BYTES_MAX 1024
#define METADATA_BYTES_MAX (256 * 1024)

static void check_message_size(struct check *c, const struct json *v)
{
    if (json_string(v).size > ERROR_BYTES_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", ERROR_BYTES_MAX);
}

static void check_status(struct check *c, const struct json *object, const struct json *old)
{
    size_t bytes = 0;
    (void)old;
    for (struct json_iterator i = json_iterate(json_at(object, "status.attachmentMetadata")); json_next(&i);)
        bytes += i.key.size + json_string(i.value).size;
    if (bytes > METADATA_BYTES_MAX)
        check_fail_at(c, "status.attachmentMetadata", CHECK_TOO_LONG, NULL, "may not be more than %d bytes", METADATA_BYTES_MAX);
    check_member(c, object, "status.attachError.message", check_message_size);
    check_member(c, object, "status.detachError.message", check_message_size);
}

static void check_error_code(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0)
        check_fail(c, CHECK_INVALID, v, "must be between 0 and %d, inclusive", INT32_MAX);
}

static const struct field fields_volume_error[] = {
    {.name = "time", .type = FIELD_TIME, .proto = 1, .flags = FIELD_ALWAYS, .doc = "When the error occurred."},
    {.name = "message", .type = FIELD_STRING, .proto = 2, .doc = "Error message, without secrets."},
    {.name = "errorCode",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .since = 35,
     .check = check_error_code,
     .doc = "gRPC code of the error."},
    {.name = NULL},
};
static const struct type type_volume_error = {
    .name = "VolumeError",
    .doc = "A failure of a driver.",
    .fields = fields_volume_error,
};

static const struct field fields_volume_attachment_status[] = {
    {.name = "attached",
     .type = FIELD_BOOL,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .fallback = "false",
     .doc = "Whether it is attached."},
    {.name = "attachmentMetadata",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 2,
     .doc = "Driver data for the later mount calls."},
    {.name = "attachError",
     .type = FIELD_OBJECT,
     .object = &type_volume_error,
     .proto = 3,
     .doc = "Last error while attaching."},
    {.name = "detachError",
     .type = FIELD_OBJECT,
     .object = &type_volume_error,
     .proto = 4,
     .doc = "Last error while detaching."},
    {.name = NULL},
};
static const struct type type_volume_attachment_status = {
    .name = "VolumeAttachmentStatus",
    .doc = "Whether the volume is attached.",
    .fields = fields_volume_attachment_status,
};

static const struct field fields_volume_attachment[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_volume_attachment_spec, FIELD_REQUIRED | FIELD_ALWAYS),
    STATUS_ROW(type_volume_attachment_status, 3),
    {.name = NULL},
};
static const struct type type_volume_attachment = {
    .name = "VolumeAttachment",
    .doc = "Requests that a volume be attached to a node.",
    .fields = fields_volume_attachment,
};

static void check_attachment_source(struct check *c, const struct json *v)
{
    const struct json *name = json_get(v, "persistentVolumeName");
    bool inlined = json_get(v, "inlineVolumeSpec") != NULL;
    if (name != NULL)
        check_supersede(c, "inlineVolumeSpec");
    if (name == NULL && !inlined)
        check_fail(c, CHECK_REQUIRED, NULL, "must specify exactly one of inlineVolumeSpec and persistentVolumeName");
    else if (name != NULL && inlined)
        check_fail(c, CHECK_FORBIDDEN, NULL, "must specify exactly one of inlineVolumeSpec and persistentVolumeName");
    else if (name != NULL && json_string(name).size == 0)
        check_fail_at(c, "persistentVolumeName", CHECK_REQUIRED, NULL, "must specify non empty persistentVolumeName");
}

static void check_attachment_spec(struct check *c, const struct json *v)
{
    struct err why;
    struct slice node = json_string_at(v, "nodeName");
    check_driver_name(c, "attacher", json_get(v, "attacher"));
    if (name_check_subdomain(node, &why) != 0)
        check_fail_text_at(c, "nodeName", CHECK_INVALID, node, "%s", why.message);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *spec = json_get(object, "spec");
    if (!json_equal(spec, json_get(old, "spec")))
        check_fail_struct(c, "spec", CHECK_INVALID, &type_volume_attachment_spec, spec, "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Attacher", .type = "string", .doc = "Driver that attaches the volume."},
    {.name = "PV", .type = "string", .doc = "The volume."},
    {.name = "Node", .type = "string", .doc = "Node it is attached to."},
    {.name = "Attached", .type = "boolean", .doc = "Whether it is attached."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "spec.attacher"));
    cells_add(out, json_string_at(o, "spec.source.persistentVolumeName"));
    cells_add(out, json_string_at(o, "spec.nodeName"));
    cells_bool(out, json_bool_at(o, "status.attached", false));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct subresource subresources[] = {
    {"status", "storage.k8s.io", "v1", "VolumeAttachment", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_volumeattachment = {
    .group = "storage.k8s.io",
    .version = "v1",
    .name = "VolumeAttachment",
    .plural = "volumeattachments",
    .singular = "volumeattachment",
    .storage_prefix = "volumeattachments",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_volume_attachment,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .update_needs_version = true,
    .no_generation = true,
    .delete_answers_object = true,
    .check_status = check_status,
    .status_keeps = KEPT_ALL,
};
