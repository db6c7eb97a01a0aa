/* PersistentVolume, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/shared/volume_rows.h"
#include "apiserver/kinds/storage/storage.h"
#include "common/encoding/json_scan.h"
#include "common/env/clock.h"
#include "common/kube/quantity.h"

static const char *const reclaim_policies[] = {"Delete", "Recycle", "Retain", NULL};

/* Storage, and nothing else, more than none of it. */
static void check_capacity(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    if (json_get(v, "storage") == NULL || json_size(v) > 1)
        check_fail(c, CHECK_NOT_SUPPORTED, v, "supported values: \"storage\"");
    while (json_next(&i)) {
        struct quantity q;
        size_t mark = check_enter_key(c, i.key);
        if (quantity_parse(json_string(i.value), &q, NULL) == 0 && q.nano <= 0)
            check_fail(c, CHECK_INVALID, i.value, "must be greater than zero");
        check_leave(c, mark);
    }
}

/* The one member that says where the volume is; NULL: none does. */
static const char *source_of(const struct json *v, const struct field *fields)
{
    for (const struct field *f = fields; f->name != NULL; f++) {
        if (json_get(v, f->name) != NULL)
            return f->name;
    }
    return NULL;
}

/* Of several the first counts, a folder of the node before all others; what is in those that are too many is not looked at. */
static void check_sources(struct check *c, const struct json *v, const struct field *fields)
{
    const char *first = json_get(v, "hostPath") != NULL ? "hostPath" : source_of(v, fields);
    if (first == NULL) {
        check_fail(c, CHECK_REQUIRED, NULL, "must specify a volume type");
        return;
    }
    for (const struct field *f = fields; f->name != NULL; f++) {
        if (json_get(v, f->name) == NULL || strcmp(f->name, first) == 0)
            continue;
        check_move(c, f->name, NULL);
        check_fail_at(c, f->name, CHECK_FORBIDDEN, NULL, "may not specify more than 1 volume type");
    }
}

static void check_spec(struct check *c, const struct json *v);

static void check_azure_file(struct check *c, const struct json *v)
{
    if (json_get(v, "secretNamespace") != NULL)
        check_required(c, v, "secretNamespace");
}

static void check_secret_reference(struct check *c, const struct json *v)
{
    check_required(c, v, "name");
    check_member(c, v, "name", check_dns_subdomain);
    check_required(c, v, "namespace");
    check_member(c, v, "namespace", check_dns_label);
}

/* Kubernetes does not validate nodeStageSecretRef. */
static void check_csi(struct check *c, const struct json *v)
{
    static const char *const secrets[] = {"controllerPublishSecretRef", "controllerExpandSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef"};
    if (json_get(v, "driver") != NULL) /* a missing one is reported by itself */
        check_driver_name(c, "driver", json_get(v, "driver"));
    for (size_t i = 0; i < ARRAY_LEN(secrets); i++)
        check_member(c, v, secrets[i], check_secret_reference);
}

static const struct field fields_azure_file_persistent_volume_source[] = {
    AZURE_FILE_ROWS,
    {.name = "secretNamespace",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .doc = "Namespace of the Secret. Default: that of the PVC."},
    {.name = NULL},
};
static const struct type type_azure_file_persistent_volume_source = {.name = "AzureFilePersistentVolumeSource",
                                                                     .doc = "An Azure file share.",
                                                                     .fields =
                                                                         fields_azure_file_persistent_volume_source, .check = check_azure_file};

static const struct field fields_secret_reference[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .doc = "Name of the Secret."},
    {.name = "namespace", .type = FIELD_STRING, .proto = 2, .doc = "Namespace of the Secret."},
    {.name = NULL},
};
static const struct type type_secret_reference = {
    .name = "SecretReference", .doc = "A Secret in any namespace.", .fields = fields_secret_reference, .atomic = true};

static const struct field fields_ceph_fs_persistent_volume_source[] = {
    CEPH_FS_ROWS(type_secret_reference),
    {.name = NULL},
};
static const struct type type_ceph_fs_persistent_volume_source = {.name = "CephFSPersistentVolumeSource",
                                                                  .doc = "A Ceph file system.",
                                                                  .fields = fields_ceph_fs_persistent_volume_source};

static const struct field fields_cinder_persistent_volume_source[] = {
    CINDER_ROWS(type_secret_reference),
    {.name = NULL},
};
static const struct type type_cinder_persistent_volume_source = {.name = "CinderPersistentVolumeSource",
                                                                 .doc = "An OpenStack Cinder volume.",
                                                                 .fields = fields_cinder_persistent_volume_source, .check = check_cinder};

static const struct field fields_csi_persistent_volume_source[] = {
    {.name = "driver", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the driver."},
    {.name = "volumeHandle",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .doc = "The driver's ID of the volume."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 3, .doc = "Whether it is mounted read-only."},
    {.name = "fsType",
     .type = FIELD_STRING,
     .proto = 4,
     .doc = "File system type. The default depends on the driver."},
    {.name = "volumeAttributes",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 5,
     .doc = "Attributes passed to the driver unchanged."},
    {.name = "controllerPublishSecretRef",
     .type = FIELD_OBJECT,
     .object = &type_secret_reference,
     .proto = 6,
     .doc = "Credentials for attaching and detaching."},
    {.name = "nodeStageSecretRef",
     .type = FIELD_OBJECT,
     .object = &type_secret_reference,
     .proto = 7,
     .doc = "Credentials for staging the volume on a node."},
    {.name = "nodePublishSecretRef",
     .type = FIELD_OBJECT,
     .object = &type_secret_reference,
     .proto = 8,
     .doc = "Credentials for mounting it into a pod."},
    {.name = "controllerExpandSecretRef",
     .type = FIELD_OBJECT,
     .object = &type_secret_reference,
     .proto = 9,
     .doc = "Credentials for expanding the volume."},
    {.name = "nodeExpandSecretRef",
     .type = FIELD_OBJECT,
     .object = &type_secret_reference,
     .proto = 10,
     .doc = "Credentials for expanding its file system on a node."},
    {.name = NULL},
};
static const struct type type_csi_persistent_volume_source = {.name = "CSIPersistentVolumeSource",
                                                              .doc = "A volume of a CSI driver.",
                                                              .fields = fields_csi_persistent_volume_source, .check = check_csi};

static const struct field fields_flex_persistent_volume_source[] = {
    FLEX_ROWS(type_secret_reference),
    {.name = NULL},
};
static const struct type type_flex_persistent_volume_source = {.name = "FlexPersistentVolumeSource",
                                                               .doc = "A volume of a FlexVolume driver executable.",
                                                               .fields = fields_flex_persistent_volume_source, .check = check_flex_options};

static const struct field fields_glusterfs_persistent_volume_source[] = {
    GLUSTERFS_ROWS,
    {.name = "endpointsNamespace",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .check = check_dns_label, .doc = "Namespace of the Endpoints. Default: that of the PVC."},
    {.name = NULL},
};
static const struct type type_glusterfs_persistent_volume_source = {.name = "GlusterfsPersistentVolumeSource",
                                                                    .doc = "A Gluster volume.",
                                                                    .fields =
                                                                        fields_glusterfs_persistent_volume_source};

static const struct field fields_iscsi_persistent_volume_source[] = {
    ISCSI_ROWS(type_secret_reference),
    {.name = NULL},
};
static const struct type type_iscsi_persistent_volume_source = {.name = "ISCSIPersistentVolumeSource",
                                                                .doc = "A disk over iSCSI.",
                                                                .fields = fields_iscsi_persistent_volume_source, .check = check_iscsi};

static const struct field fields_local_volume_source[] = {
    {.name = "path", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .check = check_no_way_up, .doc = "Path on the node."},
    {.name = "fsType",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "File system type. The default depends on the driver."},
    {.name = NULL},
};
static const struct type type_local_volume_source = {
    .name = "LocalVolumeSource", .doc = "A directory or disk of one node.", .fields = fields_local_volume_source};

static const struct field fields_volume_node_affinity[] = {
    {.name = "required",
     .type = FIELD_OBJECT,
     .object = &type_node_selector,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL,
     .required = "must specify required node constraints",
     .doc = "Constraints that a node must meet."},
    {.name = NULL},
};
static const struct type type_volume_node_affinity = {
    .name = "VolumeNodeAffinity", .doc = "Nodes that can access the volume.", .fields = fields_volume_node_affinity};

static const struct field fields_rbd_persistent_volume_source[] = {
    RBD_ROWS(type_secret_reference),
    {.name = NULL},
};
static const struct type type_rbd_persistent_volume_source = {
    .name = "RBDPersistentVolumeSource", .doc = "A Ceph block device.", .fields = fields_rbd_persistent_volume_source};

static const struct field fields_scale_io_persistent_volume_source[] = {
    SCALE_IO_ROWS(type_secret_reference),
    {.name = NULL},
};
static const struct type type_scale_io_persistent_volume_source = {.name = "ScaleIOPersistentVolumeSource",
                                                                   .doc = "A ScaleIO volume.",
                                                                   .fields = fields_scale_io_persistent_volume_source, .check = check_scale_io};

static const struct field fields_storage_os_persistent_volume_source[] = {
    STORAGE_OS_ROWS(type_object_reference),
    {.name = NULL},
};
static const struct type type_storage_os_persistent_volume_source = {.name = "StorageOSPersistentVolumeSource",
                                                                     .doc = "A StorageOS volume.",
                                                                     .fields =
                                                                         fields_storage_os_persistent_volume_source, .check = check_storage_os};

static const struct field fields_persistent_volume_source[] = {
    {.name = "gcePersistentDisk",
     .type = FIELD_OBJECT,
     .object = &type_gce_persistent_disk_volume_source,
     .proto = 1,
     .doc = "A Google Compute Engine disk."},
    {.name = "awsElasticBlockStore",
     .type = FIELD_OBJECT,
     .object = &type_aws_elastic_block_store_volume_source,
     .proto = 2,
     .doc = "An Amazon EBS volume."},
    {.name = "hostPath",
     .type = FIELD_OBJECT,
     .object = &type_host_path_volume_source,
     .proto = 3,
     .doc = "A directory of the node; for a single node only."},
    {.name = "glusterfs",
     .type = FIELD_OBJECT,
     .object = &type_glusterfs_persistent_volume_source,
     .proto = 4,
     .doc = "A Gluster volume."},
    {.name = "nfs", .type = FIELD_OBJECT, .object = &type_nfs_volume_source, .proto = 5, .doc = "An NFS export."},
    {.name = "rbd",
     .type = FIELD_OBJECT,
     .object = &type_rbd_persistent_volume_source,
     .proto = 6,
     .doc = "A Ceph block device."},
    {.name = "iscsi",
     .type = FIELD_OBJECT,
     .object = &type_iscsi_persistent_volume_source,
     .proto = 7,
     .doc = "A disk over iSCSI."},
    {.name = "cinder",
     .type = FIELD_OBJECT,
     .object = &type_cinder_persistent_volume_source,
     .proto = 8,
     .doc = "An OpenStack Cinder volume."},
    {.name = "cephfs",
     .type = FIELD_OBJECT,
     .object = &type_ceph_fs_persistent_volume_source,
     .proto = 9,
     .doc = "A Ceph file system."},
    {.name = "fc",
     .type = FIELD_OBJECT,
     .object = &type_fc_volume_source,
     .proto = 10,
     .doc = "A disk over Fibre Channel."},
    {.name = "flocker",
     .type = FIELD_OBJECT,
     .object = &type_flocker_volume_source,
     .proto = 11,
     .doc = "A Flocker dataset."},
    {.name = "flexVolume",
     .type = FIELD_OBJECT,
     .object = &type_flex_persistent_volume_source,
     .proto = 12,
     .doc = "A volume of a FlexVolume driver executable."},
    {.name = "azureFile",
     .type = FIELD_OBJECT,
     .object = &type_azure_file_persistent_volume_source,
     .proto = 13,
     .doc = "An Azure file share."},
    {.name = "vsphereVolume",
     .type = FIELD_OBJECT,
     .object = &type_vsphere_virtual_disk_volume_source,
     .proto = 14,
     .doc = "A vSphere disk."},
    {.name = "quobyte",
     .type = FIELD_OBJECT,
     .object = &type_quobyte_volume_source,
     .proto = 15,
     .doc = "A Quobyte volume."},
    {.name = "azureDisk",
     .type = FIELD_OBJECT,
     .object = &type_azure_disk_volume_source,
     .proto = 16,
     .doc = "An Azure disk."},
    {.name = "photonPersistentDisk",
     .type = FIELD_OBJECT,
     .object = &type_photon_persistent_disk_volume_source,
     .proto = 17,
     .doc = "A Photon disk."},
    {.name = "portworxVolume",
     .type = FIELD_OBJECT,
     .object = &type_portworx_volume_source,
     .proto = 18,
     .doc = "A Portworx volume."},
    {.name = "scaleIO",
     .type = FIELD_OBJECT,
     .object = &type_scale_io_persistent_volume_source,
     .proto = 19,
     .doc = "A ScaleIO volume."},
    {.name = "local",
     .type = FIELD_OBJECT,
     .object = &type_local_volume_source,
     .proto = 20,
     .doc = "A directory or disk of one node."},
    {.name = "storageos",
     .type = FIELD_OBJECT,
     .object = &type_storage_os_persistent_volume_source,
     .proto = 21,
     .doc = "A StorageOS volume."},
    {.name = "csi",
     .type = FIELD_OBJECT,
     .object = &type_csi_persistent_volume_source,
     .proto = 22,
     .doc = "A volume of a CSI driver."},
    {.name = NULL},
};
static const struct type type_persistent_volume_source = {.name = "PersistentVolumeSource",
                                                          .doc = "Source of a PersistentVolume, with one member per type.",
                                                          .fields = fields_persistent_volume_source};

static const struct field fields_persistent_volume_spec[] = {
    {.name = "capacity",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 1,
     .check = check_capacity,
     .doc = "Capacity of the volume."},
    {.name = "", .type = FIELD_OBJECT, .object = &type_persistent_volume_source, .proto = 2, .flags = FIELD_INLINE},
    {.name = "accessModes",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL,
     .check = check_access_modes,
     .published = access_modes,
     .doc = "Supported access modes."},
    {.name = "claimRef",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .flags = FIELD_GRANULAR,
     .proto = 4,
     .doc = "PVC that it is bound to."},
    {.name = "persistentVolumeReclaimPolicy",
     .type = FIELD_STRING,
     .proto = 5,
     .one_of = reclaim_policies,
     .doc = "Action when its PVC is deleted: Retain, Delete or Recycle."},
    {.name = "storageClassName",
     .type = FIELD_STRING,
     .proto = 6,
     .check = check_dns_subdomain,
     .doc = "Its StorageClass; empty for no class."},
    {.name = "mountOptions", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 7, .doc = "Mount options."},
    {.name = "volumeMode",
     .type = FIELD_STRING,
     .proto = 8,
     .flags = FIELD_POINTER,
     .one_of = volume_modes,
     .doc = "Filesystem or Block."},
    {.name = "nodeAffinity",
     .type = FIELD_OBJECT,
     .object = &type_volume_node_affinity,
     .proto = 9,
     .doc = "Nodes that can access the volume."},
    {.name = "volumeAttributesClassName",
     .type = FIELD_STRING,
     .proto = 10,
     .flags = FIELD_POINTER,
     .doc = "VolumeAttributesClass of the volume."},
    {.name = NULL},
};

/* The inline volume of a VolumeAttachment has the same fields, but no defaults. */
static void fill_spec(struct json_doc *d, struct json *v)
{
    if (json_string_at(v, "persistentVolumeReclaimPolicy").size == 0)
        json_set_str(d, v, "persistentVolumeReclaimPolicy", "Retain");
    if (json_get(v, "volumeMode") == NULL)
        json_set_str(d, v, "volumeMode", "Filesystem");
}

static const struct type type_persistent_volume_spec = {.name = "PersistentVolumeSpec",
                                                 .doc = "Source, capacity and binding of a volume.",
                                                 .fields = fields_persistent_volume_spec,
                                                 .fill = fill_spec,
                                                 .check = check_spec};

/* In a VolumeAttachment, it describes a CSI volume that no PersistentVolume stands for. */
static void check_inline_spec(struct check *c, const struct json *v)
{
    static const char *const absent[] = {"claimRef", "capacity", "nodeAffinity", "storageClassName"};
    const struct slice policy = json_string_at(v, "persistentVolumeReclaimPolicy");
    for (size_t i = 0; i < ARRAY_LEN(absent); i++)
        if (json_get(v, absent[i]) != NULL)
            check_fail_at(c, absent[i], CHECK_FORBIDDEN, NULL, "may not be specified in the context of inline volumes");
    if (json_get(v, "csi") == NULL)
        check_fail_at(c, "csi", CHECK_REQUIRED, NULL, "has to be specified in the context of inline volumes");
    if (policy.size > 0 && !slice_is(policy, "Retain"))
        check_fail_at(c, "persistentVolumeReclaimPolicy", CHECK_FORBIDDEN, NULL, "may only be Retain in the context of inline volumes");
    if (json_get(v, "volumeMode") != NULL && !slice_is(json_string_at(v, "volumeMode"), "Filesystem"))
        check_fail_at(c, "volumeMode", CHECK_FORBIDDEN, NULL, "may not specify volumeMode other than Filesystem in the context of inline volumes");
    check_sources(c, v, type_persistent_volume_source.fields);
}

const struct type type_inline_volume_spec = {.name = "PersistentVolumeSpec", .fields = fields_persistent_volume_spec,
                                             .shown_as = &type_persistent_volume_spec, .check = check_inline_spec};

static const struct field fields_persistent_volume_status[] = {
    {.name = "phase",
     .type = FIELD_STRING,
     .proto = 1,
     .fallback = "\"Pending\"",
     .published = WORDS("Available", "Bound", "Failed", "Pending", "Released"),
     .doc = "Pending, Available, Bound, Released or Failed."},
    {.name = "message", .type = FIELD_STRING, .proto = 2, .doc = "Human-readable details."},
    {.name = "reason", .type = FIELD_STRING, .proto = 3, .doc = "Machine-readable reason, in one word."},
    {.name = "lastPhaseTransitionTime", .type = FIELD_TIME, .proto = 4, .doc = "When the phase last changed."},
    {.name = NULL},
};
static const struct type type_persistent_volume_status = {
    .name = "PersistentVolumeStatus", .doc = "State of a volume.", .fields = fields_persistent_volume_status};

static const struct field fields_persistent_volume[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_persistent_volume_spec, FIELD_ALWAYS),
    STATUS_ROW(type_persistent_volume_status, 3),
    {.name = NULL},
};
static const struct type type_persistent_volume = {.name = "PersistentVolume",
                                                   .doc = "Storage in the cluster that a PVC can bind to.",
                                                   .fields = fields_persistent_volume};

static bool is_root(struct slice path)
{
    bool root = slice_has_prefix(path, SLICE("/"));
    while (root && path.data != NULL) {
        const struct slice part = slice_cut(&path, '/');
        root = part.size == 0 || slice_is(part, ".");
    }
    return root;
}

static void check_spec(struct check *c, const struct json *v)
{
    if (json_get(v, "capacity") == NULL) {
        check_fail_at(c, "capacity", CHECK_REQUIRED, NULL, "%s", "");
        check_fail_shown(c, "capacity", CHECK_NOT_SUPPORTED, "null", "supported values: \"storage\"");
    }
    check_sources(c, v, type_persistent_volume_source.fields);
    if (is_root(json_string_at(v, "hostPath.path")) &&
        slice_is(json_string_at(v, "persistentVolumeReclaimPolicy"), "Recycle"))
        check_fail_at(c, "persistentVolumeReclaimPolicy", CHECK_FORBIDDEN, NULL,
                      "may not be 'recycle' for a hostPath mount of '/'");
    if (json_get(v, "local") != NULL && json_get(v, "hostPath") == NULL && json_get(v, "nodeAffinity") == NULL)
        check_fail_at(c, "nodeAffinity", CHECK_REQUIRED, NULL, "Local volume requires node affinity");
    const struct json *class = json_get(v, "volumeAttributesClassName");
    if (class != NULL && json_string(class).size == 0)
        check_fail_at(c, "volumeAttributesClassName", CHECK_REQUIRED, NULL, "an empty string is disallowed");
    check_member(c, v, "volumeAttributesClassName", check_attributes_class);
    if (class != NULL && json_get(v, "csi") == NULL)
        check_fail_at(c, "csi", CHECK_REQUIRED, NULL, "has to be specified when using volumeAttributesClassName");
}

/* Renames the deprecated labels in `was` that have their successor at the same place in `now`. */
static void follow_labels(struct json_doc *d, const struct json *now, struct json *was)
{
    const struct json *key = json_get(now, "key");
    const char *successor = node_label_successor(json_string_at(was, "key"));
    if (successor != NULL && slice_is(json_string(key), successor))
        json_set_str(d, was, "key", successor);
    struct json_iterator i = json_iterate(now), old = json_iterate(was);
    while (json_next(&i) && json_next(&old))
        follow_labels(d, i.value, old.value);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    struct json_doc *d = json_doc_new();
    struct json *now = json_copy(d, json_get(object, "spec")), *was = json_copy(d, json_get(old, "spec"));
    bool moved = false;
    if (json_get(now, "csi") != NULL && json_at(was, "csi.controllerExpandSecretRef") == NULL)
        (void)json_remove(json_get(now, "csi"), "controllerExpandSecretRef"); /* it may be set once */
    for (const struct field *f = fields_persistent_volume_source; f->name != NULL; f++) {
        const struct json *a = json_get(now, f->name), *b = json_get(was, f->name);
        moved |= (a == NULL) != (b == NULL) || (a != NULL && !json_equal(a, b));
    }
    if (moved)
        check_fail_at(c, "spec.persistentvolumesource", CHECK_FORBIDDEN, NULL,
                      "spec.persistentvolumesource is immutable after creation");
    if (json_get(was, "volumeMode") != NULL && !json_equal(json_get(now, "volumeMode"), json_get(was, "volumeMode")))
        check_fail_at(c, "volumeMode", CHECK_INVALID, json_get(now, "volumeMode"), "field is immutable");
    struct json *here = json_get(now, "nodeAffinity"), *there = json_get(was, "nodeAffinity");
    follow_labels(d, here, there);
    if (there != NULL && (here == NULL || !json_equal(here, there)))
        check_fail_struct(c, "nodeAffinity", CHECK_INVALID, &type_volume_node_affinity, json_at(object, "spec.nodeAffinity"),
                         "field is immutable, except for updating from beta label to GA");
    if (json_get(was, "volumeAttributesClassName") != NULL && json_get(now, "volumeAttributesClassName") == NULL)
        check_fail_at(c, "spec.volumeAttributesClassName", CHECK_FORBIDDEN, NULL,
                      "update from non-nil value to nil is forbidden");
    json_doc_free(d);
}

/* A client may set the time of a new phase itself. */
static void complete(struct json_doc *d, struct json *o, const struct json *old, int64_t now_us)
{
    static const char name[] = "lastPhaseTransitionTime";
    struct json *status = json_ensure_object(d, o, "status");
    const struct json *was = json_get(old, "status");
    const bool same_phase = json_same(json_get(status, "phase"), json_get(was, "phase")), unset = json_string_at(status, name).size == 0;
    char now[TIME_TEXT_MAX];
    time_format(now_us, 0, now);
    if (same_phase && unset)
        member_keep(d, status, was, name);
    else if (!same_phase && (unset || json_same(json_get(status, name), json_get(was, name))))
        json_set_str(d, status, name, now);
}

/* "RWO,ROX": in this order, each once. */
void access_modes_cell(const struct json *list, struct cells *out)
{
    static const struct {
        const char *mode, *text;
    } modes[] = {
        {"ReadWriteOnce", "RWO"}, {"ReadOnlyMany", "ROX"}, {"ReadWriteMany", "RWX"}, {"ReadWriteOncePod", "RWOP"}};
    struct buf text = {0};
    for (size_t m = 0; m < ARRAY_LEN(modes); m++) {
        bool has = false;
        struct json_iterator i = json_iterate(list);
        while (json_next(&i))
            has |= slice_is(json_string(i.value), modes[m].mode);
        if (has)
            buf_printf(&text, "%s%s", text.size == 0 ? "" : ",", modes[m].text);
    }
    cells_add(out, buf_slice(&text));
    buf_release(&text);
}

/* The class as an annotation was its first form, and still counts. */
void storage_class_cell(const struct json *o, struct cells *out)
{
    struct slice old = json_string(
        json_get_slice(json_at(o, "metadata.annotations"), SLICE("volume.beta.kubernetes.io/storage-class")));
    cells_add(out, old.size > 0 ? old : json_string_at(o, "spec.storageClassName"));
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the volume."},
    {.name = "Capacity", .type = "string", .doc = "Capacity of the volume."},
    {.name = "Access Modes", .type = "string", .doc = "Supported access modes."},
    {.name = "Reclaim Policy", .type = "string", .doc = "Action on a volume when its PVC is deleted."},
    {.name = "Status", .type = "string", .doc = "Its phase."},
    {.name = "Claim", .type = "string", .doc = "PVC that it is bound to."},
    {.name = "StorageClass", .type = "string", .doc = "Name of the StorageClass."},
    {.name = "VolumeAttributesClass", .type = "string", .doc = "VolumeAttributesClass of the volume."},
    {.name = "Reason", .type = "string", .doc = "Why it is in that phase."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "VolumeMode", .type = "string", .doc = "Filesystem or Block.", .priority = 1},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    struct slice claim = json_string_at(o, "spec.claimRef.name");
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "spec.capacity.storage"));
    access_modes_cell(json_at(o, "spec.accessModes"), out);
    cells_add(out, json_string_at(o, "spec.persistentVolumeReclaimPolicy"));
    cells_add(out, json_at(o, "metadata.deletionTimestamp") != NULL ? SLICE("Terminating")
                                                                    : json_string_at(o, "status.phase"));
    if (json_at(o, "spec.claimRef") == NULL)
        cells_str(out, "");
    else
        cells_printf(out, "%.*s/%.*s", SLICE_ARGS(json_string_at(o, "spec.claimRef.namespace")), SLICE_ARGS(claim));
    storage_class_cell(o, out);
    cells_or(out, json_string_at(o, "spec.volumeAttributesClassName"), "<unset>");
    cells_add(out, json_string_at(o, "status.reason"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    cells_or(out, json_string_at(o, "spec.volumeMode"), "<unset>");
}

static const char *const short_names[] = {"pv", NULL};
static const struct subresource subresources[] = {
    {"status", "", "v1", "PersistentVolume", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

/* The first element of a list, or the member `name` of an object: as it stands there. */
static struct slice first_of(struct slice list)
{
    struct slice value;
    size_t at = 0;
    return json_pick_element(list, &at, &value) ? value : (struct slice){NULL, 0};
}

static struct slice member_of(struct slice object, const char *name)
{
    struct slice value = {NULL, 0};
    return json_pick(object, &name, 1, &value, NULL) == 0 ? value : (struct slice){NULL, 0};
}

static bool holds(struct slice list, const char *quoted)
{
    struct slice value;
    for (size_t at = 0; json_pick_element(list, &at, &value);)
        if (slice_is(value, quoted))
            return true;
    return false;
}

/* Whose folder it is, as long as that node's agent has to remove it: its finalizer says so. Kubernetes has no such label; by it an
 * agent hears of its own volumes, and of no others. */
static struct slice folder_node(struct slice object)
{
    static const char *const paths[] = {"metadata.finalizers", "spec.nodeAffinity.required.nodeSelectorTerms"};
    struct slice found[ARRAY_LEN(paths)], expression;
    if (json_pick(object, paths, ARRAY_LEN(paths), found, NULL) != 0 || !holds(found[0], "\"keelson.io/local-path\""))
        return (struct slice){NULL, 0};
    struct slice expressions = member_of(first_of(found[1]), "matchExpressions");
    for (size_t at = 0; json_pick_element(expressions, &at, &expression);)
        if (slice_is(member_of(expression, "key"), "\"kubernetes.io/hostname\""))
            return first_of(member_of(expression, "values"));
    return (struct slice){NULL, 0};
}

static const struct selectable selectable[] = {{.label = "spec.nodeName", .find = folder_node}, {.label = NULL}};

const struct kind kind_persistentvolume = {
    .group = "",
    .version = "v1",
    .name = "PersistentVolume",
    .plural = "persistentvolumes",
    .singular = "persistentvolume",
    .short_names = short_names,
    .namespaced = false,
    .storage_prefix = "persistentvolumes",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_persistent_volume,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .check_update = check_update,
    .no_generation = true,
    .delete_answers_object = true,
    .complete = complete,
};
