/* The volumes of a pod: one member of VolumeSource per volume type. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/certificate_rules.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "apiserver/kinds/shared/volume_rows.h"

static const char *const host_path_types[] = {"",     "BlockDevice",  "CharDevice", "Directory", "DirectoryOrCreate",
                                              "File", "FileOrCreate", "Socket",     NULL};

static const struct field fields_host_path_volume_source[] = {
    {.name = "path", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .check = check_no_way_up, .doc = "Its path."},
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "\"\"",
     .one_of = host_path_types, .doc = "Required type, such as Directory or FileOrCreate; empty for no check."},
    {.name = NULL},
};
const struct type type_host_path_volume_source = {
    .name = "HostPathVolumeSource",
    .doc = "A file or directory of the node.",
    .fields = fields_host_path_volume_source,
};

static const struct field fields_empty_dir_volume_source[] = {
    {.name = "medium", .type = FIELD_STRING, .proto = 1, .doc = "Storage medium: empty for disk, or Memory."},
    {.name = "sizeLimit", .type = FIELD_QUANTITY, .proto = 2, .check = check_size_limit, .doc = "Maximum size."},
    {.name = "mode",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Permission bits of the directory. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_empty_dir_volume_source = {
    .name = "EmptyDirVolumeSource",
    .doc = "An initially empty directory that is deleted with the pod.",
    .fields = fields_empty_dir_volume_source,
};

static const struct field fields_gce_persistent_disk_volume_source[] = {
    {.name = "pdName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the disk."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 2, .doc = "File system."},
    {.name = "partition", .type = FIELD_INT32, .proto = 3, .check = check_disk_partition, .doc = "Number of the partition; 0 for the whole disk."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 4, .doc = "Whether it is read-only."},
    {.name = NULL},
};
const struct type type_gce_persistent_disk_volume_source = {
    .name = "GCEPersistentDiskVolumeSource",
    .doc = "A Google Compute Engine disk.",
    .fields = fields_gce_persistent_disk_volume_source,
};

static const struct field fields_aws_elastic_block_store_volume_source[] = {
    {.name = "volumeID", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "ID of the disk."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 2, .doc = "File system."},
    {.name = "partition", .type = FIELD_INT32, .proto = 3, .check = check_disk_partition, .doc = "Number of the partition; 0 for the whole disk."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 4, .doc = "Whether it is read-only."},
    {.name = NULL},
};
const struct type type_aws_elastic_block_store_volume_source = {
    .name = "AWSElasticBlockStoreVolumeSource",
    .doc = "An Amazon EBS volume.",
    .fields = fields_aws_elastic_block_store_volume_source,
};

static const struct field fields_git_repo_volume_source[] = {
    {.name = "repository", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "URL of the repository."},
    {.name = "revision", .type = FIELD_STRING, .proto = 2, .doc = "Commit that is checked out."},
    {.name = "directory", .type = FIELD_STRING, .proto = 3, .check = check_inner_path, .doc = "Target directory."},
    {.name = NULL},
};
static const struct type type_git_repo_volume_source = {
    .name = "GitRepoVolumeSource",
    .doc = "No longer used: a copy of a git repository.",
    .fields = fields_git_repo_volume_source,
};

static const struct field fields_key_to_path[] = {
    {.name = "key", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "The key."},
    {.name = "path",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_file_path, .doc = "Path of the file in the volume."},
    {.name = "mode",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_file_mode,
     .doc = "Mode of the file. Default: defaultMode."},
    {.name = "user",
     .type = FIELD_INT64,
     .proto = 4,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Owner of the file. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_key_to_path = {
    .name = "KeyToPath", .doc = "A key as a file.", .fields = fields_key_to_path};

static const struct field fields_secret_volume_source[] = {
    {.name = "secretName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED | FIELD_OPTIONAL, .doc = "Name of the Secret."},
    {.name = "items",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_key_to_path,
     .proto = 2,
     .doc = "Keys and their paths. Default: all keys."},
    {.name = "defaultMode",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .fallback = "420",
     .check = check_file_mode,
     .doc = "Mode of the files."},
    {.name = "optional", .type = FIELD_BOOL, .proto = 4, .flags = FIELD_POINTER, .doc = "Whether it may be missing."},
    {.name = "defaultUser",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Default owner of the files. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_secret_volume_source = {
    .name = "SecretVolumeSource",
    .doc = "Keys of a Secret as files.",
    .fields = fields_secret_volume_source,
};

static const struct field fields_nfs_volume_source[] = {
    {.name = "server",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .doc = "Name or address of the server."},
    {.name = "path", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED | FIELD_JUDGED, .check = check_absolute_path, .doc = "Exported path."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 3, .doc = "Whether it is read-only."},
    {.name = NULL},
};
const struct type type_nfs_volume_source = {
    .name = "NFSVolumeSource", .doc = "A directory of an NFS server.", .fields = fields_nfs_volume_source};

static const struct field fields_iscsi_volume_source[] = {
    ISCSI_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_iscsi_volume_source = {
    .name = "ISCSIVolumeSource",
    .doc = "An iSCSI disk.",
    .fields = fields_iscsi_volume_source,
    .check = check_iscsi,
};

static const struct field fields_glusterfs_volume_source[] = {
    GLUSTERFS_ROWS,
    {.name = NULL},
};
static const struct type type_glusterfs_volume_source = {
    .name = "GlusterfsVolumeSource",
    .doc = "A Gluster volume.",
    .fields = fields_glusterfs_volume_source,
};

static const struct field fields_persistent_volume_claim_volume_source[] = {
    {.name = "claimName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the claim."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 2, .doc = "Whether it is read-only."},
    {.name = NULL},
};
static const struct type type_persistent_volume_claim_volume_source = {
    .name = "PersistentVolumeClaimVolumeSource",
    .doc = "The volume of a claim.",
    .fields = fields_persistent_volume_claim_volume_source,
};

static const struct field fields_rbd_volume_source[] = {
    RBD_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_rbd_volume_source = {
    .name = "RBDVolumeSource", .doc = "A Ceph block device.", .fields = fields_rbd_volume_source};

static const struct field fields_flex_volume_source[] = {
    FLEX_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_flex_volume_source = {.name = "FlexVolumeSource",
                                                    .doc = "A volume of a FlexVolume driver executable.",
                                                    .fields = fields_flex_volume_source, .check = check_flex_options};

static const struct field fields_cinder_volume_source[] = {
    CINDER_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_cinder_volume_source = {
    .name = "CinderVolumeSource",
    .doc = "An OpenStack Cinder volume.",
    .fields = fields_cinder_volume_source,
    .check = check_cinder,
};

static const struct field fields_ceph_fs_volume_source[] = {
    CEPH_FS_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_ceph_fs_volume_source = {
    .name = "CephFSVolumeSource",
    .doc = "A directory of a Ceph file system.",
    .fields = fields_ceph_fs_volume_source,
};

static const struct field fields_flocker_volume_source[] = {
    {.name = "datasetName", .type = FIELD_STRING, .proto = 1, .doc = "Name of the dataset."},
    {.name = "datasetUUID", .type = FIELD_STRING, .proto = 2, .doc = "ID of the dataset."},
    {.name = NULL},
};
const struct type type_flocker_volume_source = {
    .name = "FlockerVolumeSource",
    .doc = "A Flocker dataset.",
    .fields = fields_flocker_volume_source,
    .check = check_flocker,
};

static const struct field fields_downward_api_volume_file[] = {
    {.name = "path",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_file_path, .doc = "Path of the file in the volume."},
    {.name = "fieldRef",
     .type = FIELD_OBJECT,
     .object = &type_object_field_selector,
     .proto = 2,
     .check = check_file_field, .doc = "A field of the pod."},
    {.name = "resourceFieldRef",
     .type = FIELD_OBJECT,
     .object = &type_resource_field_selector,
     .proto = 3,
     .check = check_file_resource, .doc = "A request or limit of a container."},
    {.name = "mode",
     .type = FIELD_INT32,
     .proto = 4,
     .flags = FIELD_POINTER,
     .check = check_file_mode,
     .doc = "Mode of the file. Default: defaultMode."},
    {.name = "user",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Owner of the file. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_downward_api_volume_file = {
    .name = "DownwardAPIVolumeFile",
    .doc = "A pod field as a file.",
    .fields = fields_downward_api_volume_file, .check = check_downward_file,
};

static const struct field fields_downward_api_volume_source[] = {
    {.name = "items",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_downward_api_volume_file,
     .proto = 1,
     .doc = "The files."},
    {.name = "defaultMode",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "420",
     .check = check_file_mode,
     .doc = "Mode of the files."},
    {.name = "defaultUser",
     .type = FIELD_INT64,
     .proto = 3,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Default owner of the files. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_downward_api_volume_source = {
    .name = "DownwardAPIVolumeSource",
    .doc = "Pod fields as files.",
    .fields = fields_downward_api_volume_source,
};

static const struct field fields_fc_volume_source[] = {
    {.name = "targetWWNs", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 1, .doc = "WWNs of the targets."},
    {.name = "lun", .type = FIELD_INT32, .proto = 2, .flags = FIELD_POINTER, .doc = "LUN of the disk."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 3, .doc = "File system."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 4, .doc = "Whether it is read-only."},
    {.name = "wwids", .type = FIELD_STRING, .shape = FIELD_LIST, .proto = 5, .doc = "World wide IDs of the disk."},
    {.name = NULL},
};
const struct type type_fc_volume_source = {
    .name = "FCVolumeSource", .doc = "A Fibre Channel disk.", .fields = fields_fc_volume_source, .check = check_fc};

static const struct field fields_azure_file_volume_source[] = {
    AZURE_FILE_ROWS,
    {.name = NULL},
};
static const struct type type_azure_file_volume_source = {
    .name = "AzureFileVolumeSource",
    .doc = "An Azure file share.",
    .fields = fields_azure_file_volume_source,
};

static const struct field fields_config_map_volume_source[] = {
    {.name = "", .type = FIELD_OBJECT, .object = &type_needed_reference, .proto = 1, .flags = FIELD_INLINE},
    {.name = "items",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_key_to_path,
     .proto = 2,
     .doc = "Keys and their paths. Default: all keys."},
    {.name = "defaultMode",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .fallback = "420",
     .check = check_file_mode,
     .doc = "Mode of the files."},
    {.name = "optional", .type = FIELD_BOOL, .proto = 4, .flags = FIELD_POINTER, .doc = "Whether it may be missing."},
    {.name = "defaultUser",
     .type = FIELD_INT64,
     .proto = 5,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Default owner of the files. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_config_map_volume_source = {
    .name = "ConfigMapVolumeSource",
    .doc = "Keys of a ConfigMap as files.",
    .fields = fields_config_map_volume_source,
};

static const struct field fields_vsphere_virtual_disk_volume_source[] = {
    {.name = "volumePath", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Path of the disk."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 2, .doc = "File system."},
    {.name = "storagePolicyName", .type = FIELD_STRING, .proto = 3, .doc = "Name of the storage policy."},
    {.name = "storagePolicyID", .type = FIELD_STRING, .proto = 4, .doc = "ID of the storage policy."},
    {.name = NULL},
};
const struct type type_vsphere_virtual_disk_volume_source = {
    .name = "VsphereVirtualDiskVolumeSource",
    .doc = "A vSphere disk.",
    .fields = fields_vsphere_virtual_disk_volume_source,
};

static const struct field fields_quobyte_volume_source[] = {
    {.name = "registry",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .required = "must be a host:port pair or multiple pairs separated by commas",
     .doc = "Addresses of the registry."},
    {.name = "volume", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED, .doc = "Name of the volume."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 3, .doc = "Whether it is read-only."},
    {.name = "user", .type = FIELD_STRING, .proto = 4, .doc = "User to access the volume as."},
    {.name = "group", .type = FIELD_STRING, .proto = 5, .doc = "Group to access the volume as."},
    {.name = "tenant", .type = FIELD_STRING, .proto = 6, .doc = "Tenant that owns it."},
    {.name = NULL},
};
const struct type type_quobyte_volume_source = {
    .name = "QuobyteVolumeSource",
    .doc = "A Quobyte volume.",
    .fields = fields_quobyte_volume_source,
    .check = check_quobyte,
};

static const struct field fields_azure_disk_volume_source[] = {
    {.name = "diskName", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the disk."},
    {.name = "diskURI", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED, .doc = "URI of the disk."},
    {.name = "cachingMode",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .fallback = "\"ReadWrite\"",
     .published = azure_caching_modes,
     .doc = "None, ReadOnly or ReadWrite."},
    {.name = "fsType",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .fallback = "\"ext4\"",
     .doc = "File system."},
    {.name = "readOnly",
     .type = FIELD_BOOL,
     .proto = 5,
     .flags = FIELD_POINTER,
     .fallback = "false",
     .doc = "Whether it is read-only."},
    {.name = "kind",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_POINTER,
     .fallback = "\"Shared\"",
     .published = azure_disk_kinds,
     .doc = "Shared, Dedicated or Managed."},
    {.name = NULL},
};
const struct type type_azure_disk_volume_source = {
    .name = "AzureDiskVolumeSource",
    .doc = "An Azure disk.",
    .fields = fields_azure_disk_volume_source,
    .check = check_azure_disk,
};

static const struct field fields_photon_persistent_disk_volume_source[] = {
    {.name = "pdID", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "ID of the disk."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 2, .doc = "File system."},
    {.name = NULL},
};
const struct type type_photon_persistent_disk_volume_source = {
    .name = "PhotonPersistentDiskVolumeSource",
    .doc = "A Photon disk.",
    .fields = fields_photon_persistent_disk_volume_source,
};

static const struct field fields_portworx_volume_source[] = {
    {.name = "volumeID", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "ID of the volume."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 2, .doc = "File system."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 3, .doc = "Whether it is read-only."},
    {.name = NULL},
};
const struct type type_portworx_volume_source = {
    .name = "PortworxVolumeSource",
    .doc = "A Portworx volume.",
    .fields = fields_portworx_volume_source,
};

static const struct field fields_scale_io_volume_source[] = {
    SCALE_IO_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_scale_io_volume_source = {
    .name = "ScaleIOVolumeSource",
    .doc = "A ScaleIO volume.",
    .fields = fields_scale_io_volume_source,
    .check = check_scale_io,
};

static const struct field fields_key_projection[] = {
    {.name = "", .type = FIELD_OBJECT, .object = &type_needed_reference, .proto = 1, .flags = FIELD_INLINE},
    {.name = "items",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_key_to_path,
     .proto = 2,
     .doc = "Keys and their paths. Default: all keys."},
    {.name = "optional", .type = FIELD_BOOL, .proto = 4, .flags = FIELD_POINTER, .doc = "Whether it may be missing."},
    {.name = NULL},
};
static const struct type type_secret_projection = {.name = "SecretProjection",
                                                   .doc = "Keys of a Secret as files of a projected volume.",
                                                   .fields = fields_key_projection};

static const struct field fields_downward_api_projection[] = {
    {.name = "items",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_downward_api_volume_file,
     .proto = 1,
     .doc = "The files."},
    {.name = NULL},
};
static const struct type type_downward_api_projection = {
    .name = "DownwardAPIProjection",
    .doc = "Pod fields as files of a projected volume.",
    .fields = fields_downward_api_projection,
};

static const struct type type_config_map_projection = {
    .name = "ConfigMapProjection",
    .doc = "Keys of a ConfigMap as files of a projected volume.",
    .fields = fields_key_projection,
};

static const struct field fields_service_account_token_projection[] = {
    {.name = "audience", .type = FIELD_STRING, .proto = 1, .doc = "Audience of the token. Default: the API server."},
    {.name = "expirationSeconds",
     .type = FIELD_INT64,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "3600",
     .check = check_token_seconds, .doc = "Validity in seconds; the token is renewed before it expires."},
    {.name = "path",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .check = check_file_path, .doc = "Path of the file in the volume."},
    {.name = "user",
     .type = FIELD_INT64,
     .proto = 4,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Owner of the file. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_service_account_token_projection = {
    .name = "ServiceAccountTokenProjection",
    .doc = "A token of the pod's ServiceAccount as a file.",
    .fields = fields_service_account_token_projection,
};

static const struct field fields_cluster_trust_bundle_projection[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Name of the bundle. Excludes signerName."},
    {.name = "signerName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Signer whose bundles are combined."},
    {.name = "labelSelector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 3,
     .doc = "Labels of those bundles."},
    {.name = "path",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED,
     .check = check_file_path, .doc = "Path of the file in the volume."},
    {.name = "optional", .type = FIELD_BOOL, .proto = 5, .flags = FIELD_POINTER, .doc = "Whether it may be missing."},
    {.name = "user",
     .type = FIELD_INT64,
     .proto = 6,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Owner of the file. The feature is disabled."},
    {.name = NULL},
};
const struct type type_cluster_trust_bundle_projection = {
    .name = "ClusterTrustBundleProjection",
    .doc = "Trusted certificates as a file.",
    .fields = fields_cluster_trust_bundle_projection,
    .check = check_trust_bundle_projection,
};

static const struct field fields_pod_certificate_projection[] = {
    {.name = "signerName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_JUDGED,
     .check = check_signer_name,
     .doc = "Signer of the certificate."},
    {.name = "keyType",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_JUDGED,
     .check = check_key_type,
     .doc = "Type of the key: RSA3072, RSA4096, ECDSAP256, ECDSAP384, ECDSAP521 or ED25519."},
    {.name = "maxExpirationSeconds",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Longest lifetime of the certificate."},
    {.name = "credentialBundlePath", .type = FIELD_STRING, .proto = 4, .check = check_file_path, .doc = "File for the key and the chain."},
    {.name = "keyPath", .type = FIELD_STRING, .proto = 5, .check = check_file_path, .doc = "File for the key."},
    {.name = "certificateChainPath", .type = FIELD_STRING, .proto = 6, .check = check_file_path, .doc = "File for the chain."},
    {.name = "userAnnotations",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 7,
     .check = check_signer_annotations,
     .doc = "Annotations for the signer."},
    {.name = "user",
     .type = FIELD_INT64,
     .proto = 8,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Owner of the file. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_pod_certificate_projection = {
    .name = "PodCertificateProjection",
    .doc = "A key and a certificate that the node requests for a pod.",
    .fields = fields_pod_certificate_projection,
    .check = check_certificate_projection,
};

static const struct field fields_volume_projection[] = {
    {.name = "secret", .type = FIELD_OBJECT, .object = &type_secret_projection, .proto = 1, .doc = "Keys of a Secret."},
    {.name = "downwardAPI",
     .type = FIELD_OBJECT,
     .object = &type_downward_api_projection,
     .proto = 2,
     .doc = "Pod fields."},
    {.name = "configMap",
     .type = FIELD_OBJECT,
     .object = &type_config_map_projection,
     .proto = 3,
     .doc = "Keys of a ConfigMap."},
    {.name = "serviceAccountToken",
     .type = FIELD_OBJECT,
     .object = &type_service_account_token_projection,
     .proto = 4,
     .doc = "A token of the pod's ServiceAccount."},
    {.name = "clusterTrustBundle",
     .type = FIELD_OBJECT,
     .object = &type_cluster_trust_bundle_projection,
     .proto = 5,
     .since = 37,
     .doc = "Trusted certificates."},
    {.name = "podCertificate",
     .type = FIELD_OBJECT,
     .object = &type_pod_certificate_projection,
     .proto = 6,
     .since = 37,
     .doc = "A key and a certificate for the pod."},
    {.name = NULL},
};
static const struct type type_volume_projection = {.name = "VolumeProjection",
                                                   .doc = "One source of a projected volume; one member is set.",
                                                   .fields = fields_volume_projection, .check = check_projection};

static const struct field fields_projected_volume_source[] = {
    {.name = "sources",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_volume_projection,
     .proto = 1,
     .doc = "The sources."},
    {.name = "defaultMode",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "420",
     .check = check_file_mode,
     .doc = "Mode of the files."},
    {.name = "defaultUser",
     .type = FIELD_INT64,
     .proto = 3,
     .flags = FIELD_POINTER,
     .since = SINCE_DISABLED,
     .doc = "Default owner of the files. The feature is disabled."},
    {.name = NULL},
};
static const struct type type_projected_volume_source = {
    .name = "ProjectedVolumeSource",
    .doc = "Several sources as files of one volume.",
    .fields = fields_projected_volume_source,
    .check = check_projected_paths,
};

static const struct field fields_storage_os_volume_source[] = {
    STORAGE_OS_ROWS(type_local_object_reference),
    {.name = NULL},
};
static const struct type type_storage_os_volume_source = {
    .name = "StorageOSVolumeSource",
    .doc = "A StorageOS volume.",
    .fields = fields_storage_os_volume_source,
    .check = check_storage_os,
};

static const struct field fields_csi_volume_source[] = {
    {.name = "driver", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the driver."},
    {.name = "readOnly", .type = FIELD_BOOL, .proto = 2, .flags = FIELD_POINTER, .doc = "Whether it is read-only."},
    {.name = "fsType", .type = FIELD_STRING, .proto = 3, .flags = FIELD_POINTER, .doc = "File system."},
    {.name = "volumeAttributes",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 4,
     .doc = "Settings for the driver."},
    {.name = "nodePublishSecretRef",
     .type = FIELD_OBJECT,
     .object = &type_local_object_reference,
     .proto = 5,
     .doc = "Secret for the driver."},
    {.name = NULL},
};
static const struct type type_csi_volume_source = {.name = "CSIVolumeSource",
                                                   .doc = "An inline ephemeral volume of a CSI driver.",
                                                   .fields = fields_csi_volume_source, .check = check_inline_csi};

static const struct field fields_volume_resource_requirements[] = {
    {.name = "limits", .type = FIELD_QUANTITY, .shape = FIELD_MAP, .proto = 1, .doc = "Maximum size of the volume."},
    {.name = "requests", .type = FIELD_QUANTITY, .shape = FIELD_MAP, .proto = 2, .doc = "Minimum size of the volume."},
    {.name = NULL},
};
static const struct type type_volume_resource_requirements = {
    .name = "VolumeResourceRequirements",
    .doc = "Storage requests and limits.",
    .fields = fields_volume_resource_requirements,
};

static const struct field fields_persistent_volume_claim_spec[] = {
    {.name = "accessModes",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .published = access_modes,
     .doc = "Access modes, such as ReadWriteOnce."},
    {.name = "resources",
     .type = FIELD_OBJECT,
     .object = &type_volume_resource_requirements,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "Size of the volume."},
    {.name = "volumeName", .type = FIELD_STRING, .proto = 3, .doc = "The volume that it is bound to."},
    {.name = "selector",
     .type = FIELD_OBJECT,
     .object = &type_label_selector,
     .proto = 4,
     .doc = "Labels of the eligible volumes."},
    {.name = "storageClassName",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_POINTER,
     .doc = "StorageClass of the volume; empty for no class, unset for the default class."},
    {.name = "volumeMode",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_POINTER,
     .fallback = "\"Filesystem\"",
     .published = volume_modes,
     .doc = "Filesystem or Block."},
    {.name = "dataSource",
     .type = FIELD_OBJECT,
     .object = &type_typed_local_object_reference,
     .proto = 7,
     .doc = "Source of the initial data."},
    {.name = "dataSourceRef",
     .type = FIELD_OBJECT,
     .object = &type_typed_object_reference,
     .proto = 8,
     .doc = "Source of the initial data, of any kind."},
    {.name = "volumeAttributesClassName",
     .type = FIELD_STRING,
     .proto = 9,
     .flags = FIELD_POINTER,
     .check = check_attributes_class,
     .doc = "VolumeAttributesClass of the volume."},
    {.name = NULL},
};
const struct type type_persistent_volume_claim_spec = {
    .name = "PersistentVolumeClaimSpec",
    .doc = "The requested storage.",
    .fields = fields_persistent_volume_claim_spec,
};

static const struct field fields_persistent_volume_claim_template[] = {
    {.name = "metadata",
     .type = FIELD_OBJECT,
     .object = &type_object_meta,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .check = check_template_metadata, .doc = "Object metadata: name, namespace, labels and annotations."},
    SPEC_ROW(type_persistent_volume_claim_spec, FIELD_ALWAYS | FIELD_ZERO),
    {.name = NULL},
};

static const struct type type_persistent_volume_claim_template = {
    .name = "PersistentVolumeClaimTemplate",
    .doc = "Template of a PVC created for the pod.",
    .fields = fields_persistent_volume_claim_template,
    .check = check_claim_template,
};

static const struct field fields_ephemeral_volume_source[] = {
    {.name = "volumeClaimTemplate",
     .type = FIELD_OBJECT,
     .object = &type_persistent_volume_claim_template,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OPTIONAL, .doc = "The claim."},
    {.name = NULL},
};
static const struct type type_ephemeral_volume_source = {
    .name = "EphemeralVolumeSource",
    .doc = "A volume whose PVC is deleted with the pod.",
    .fields = fields_ephemeral_volume_source,
};

static const char *const pull_policies[] = {"Always", "IfNotPresent", "Never", NULL};

static const struct field fields_image_volume_source[] = {
    {.name = "reference", .type = FIELD_STRING, .proto = 1, .doc = "Name of the image."},
    {.name = "pullPolicy",
     .type = FIELD_STRING,
     .proto = 2,
     .one_of = pull_policies,
     .doc = "Always, IfNotPresent or Never."},
    {.name = NULL},
};
static const struct type type_image_volume_source = {
    .name = "ImageVolumeSource",
    .doc = "Files of an image.",
    .fields = fields_image_volume_source,
    .fill = fill_image_volume,
    .check = check_image_volume,
};

static const struct field fields_volume_source[] = {
    {.name = "hostPath",
     .type = FIELD_OBJECT,
     .object = &type_host_path_volume_source,
     .proto = 1,
     .doc = "A file or directory of the node."},
    {.name = "emptyDir",
     .type = FIELD_OBJECT,
     .object = &type_empty_dir_volume_source,
     .proto = 2,
     .doc = "An initially empty directory that is deleted with the pod."},
    {.name = "gcePersistentDisk",
     .type = FIELD_OBJECT,
     .object = &type_gce_persistent_disk_volume_source,
     .proto = 3,
     .doc = "A Google Compute Engine disk."},
    {.name = "awsElasticBlockStore",
     .type = FIELD_OBJECT,
     .object = &type_aws_elastic_block_store_volume_source,
     .proto = 4,
     .doc = "An Amazon EBS volume."},
    {.name = "gitRepo",
     .type = FIELD_OBJECT,
     .object = &type_git_repo_volume_source,
     .proto = 5,
     .doc = "No longer used."},
    {.name = "secret",
     .type = FIELD_OBJECT,
     .object = &type_secret_volume_source,
     .proto = 6,
     .doc = "Keys of a Secret."},
    {.name = "nfs",
     .type = FIELD_OBJECT,
     .object = &type_nfs_volume_source,
     .proto = 7,
     .doc = "A directory of an NFS server."},
    {.name = "iscsi", .type = FIELD_OBJECT, .object = &type_iscsi_volume_source, .proto = 8, .doc = "An iSCSI disk."},
    {.name = "glusterfs",
     .type = FIELD_OBJECT,
     .object = &type_glusterfs_volume_source,
     .proto = 9,
     .doc = "A Gluster volume."},
    {.name = "persistentVolumeClaim",
     .type = FIELD_OBJECT,
     .object = &type_persistent_volume_claim_volume_source,
     .proto = 10,
     .doc = "The volume of a claim."},
    {.name = "rbd",
     .type = FIELD_OBJECT,
     .object = &type_rbd_volume_source,
     .proto = 11,
     .doc = "A Ceph block device."},
    {.name = "flexVolume",
     .type = FIELD_OBJECT,
     .object = &type_flex_volume_source,
     .proto = 12,
     .doc = "A volume of a FlexVolume driver executable."},
    {.name = "cinder",
     .type = FIELD_OBJECT,
     .object = &type_cinder_volume_source,
     .proto = 13,
     .doc = "An OpenStack Cinder volume."},
    {.name = "cephfs",
     .type = FIELD_OBJECT,
     .object = &type_ceph_fs_volume_source,
     .proto = 14,
     .doc = "A directory of a Ceph file system."},
    {.name = "flocker",
     .type = FIELD_OBJECT,
     .object = &type_flocker_volume_source,
     .proto = 15,
     .doc = "A Flocker dataset."},
    {.name = "downwardAPI",
     .type = FIELD_OBJECT,
     .object = &type_downward_api_volume_source,
     .proto = 16,
     .doc = "Pod fields."},
    {.name = "fc", .type = FIELD_OBJECT, .object = &type_fc_volume_source, .proto = 17, .doc = "A Fibre Channel disk."},
    {.name = "azureFile",
     .type = FIELD_OBJECT,
     .object = &type_azure_file_volume_source,
     .proto = 18,
     .doc = "An Azure file share."},
    {.name = "configMap",
     .type = FIELD_OBJECT,
     .object = &type_config_map_volume_source,
     .proto = 19,
     .doc = "Keys of a ConfigMap."},
    {.name = "vsphereVolume",
     .type = FIELD_OBJECT,
     .object = &type_vsphere_virtual_disk_volume_source,
     .proto = 20,
     .doc = "A vSphere disk."},
    {.name = "quobyte",
     .type = FIELD_OBJECT,
     .object = &type_quobyte_volume_source,
     .proto = 21,
     .doc = "A Quobyte volume."},
    {.name = "azureDisk",
     .type = FIELD_OBJECT,
     .object = &type_azure_disk_volume_source,
     .proto = 22,
     .doc = "An Azure disk."},
    {.name = "photonPersistentDisk",
     .type = FIELD_OBJECT,
     .object = &type_photon_persistent_disk_volume_source,
     .proto = 23,
     .doc = "A Photon disk."},
    {.name = "portworxVolume",
     .type = FIELD_OBJECT,
     .object = &type_portworx_volume_source,
     .proto = 24,
     .doc = "A Portworx volume."},
    {.name = "scaleIO",
     .type = FIELD_OBJECT,
     .object = &type_scale_io_volume_source,
     .proto = 25,
     .doc = "A ScaleIO volume."},
    {.name = "projected",
     .type = FIELD_OBJECT,
     .object = &type_projected_volume_source,
     .proto = 26,
     .doc = "Several sources in one volume."},
    {.name = "storageos",
     .type = FIELD_OBJECT,
     .object = &type_storage_os_volume_source,
     .proto = 27,
     .doc = "A StorageOS volume."},
    {.name = "csi",
     .type = FIELD_OBJECT,
     .object = &type_csi_volume_source,
     .proto = 28,
     .doc = "An inline ephemeral volume of a CSI driver."},
    {.name = "ephemeral",
     .type = FIELD_OBJECT,
     .object = &type_ephemeral_volume_source,
     .proto = 29,
     .doc = "A volume whose PVC is deleted with the pod."},
    {.name = "image",
     .type = FIELD_OBJECT,
     .object = &type_image_volume_source,
     .proto = 30,
     .doc = "Files of an image."},
    {.name = NULL},
};
const struct type type_volume_source = {
    .name = "VolumeSource",
    .doc = "Source of a volume; one member is set.",
    .fields = fields_volume_source,
    .check = check_volume_source,
};

static const struct field fields_volume[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_dns_label,
     .doc = "Name of the volume, unique in the pod."},
    {.name = "", .type = FIELD_OBJECT, .object = &type_volume_source, .proto = 2, .flags = FIELD_INLINE},
    {.name = NULL},
};
const struct type type_volume = {
    .name = "Volume", .doc = "A volume that containers of the pod may mount.", .fields = fields_volume, .fill = fill_volume};
