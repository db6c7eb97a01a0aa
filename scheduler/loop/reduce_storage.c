/* Reduces claims, volumes, classes and attachments; see reduce.h. */
#include "common/base.h"

#include "common/kube/client/reduce.h"
#include "scheduler/loop/reduce.h"

static const char *const annotations[] = {"volume.kubernetes.io/selected-node",
                                          "volume.beta.kubernetes.io/storage-class", NULL};
static const struct reduce_field storage_fields[] = {
    REDUCE_IDENTITY,
    {.path = "metadata.labels"},
    {.path = "metadata.ownerReferences"},
    {.path = "metadata.deletionTimestamp"},
    {.path = "metadata.annotations", .keys = annotations},
    {.path = "provisioner"},
    {.path = "volumeBindingMode"},
    {.path = "allowedTopologies"},
    {.path = "spec.accessModes"},
    {.path = "spec.capacity"},
    {.path = "spec.claimRef"},
    {.path = "spec.nodeAffinity"},
    {.path = "spec.resources"},
    {.path = "spec.selector"},
    {.path = "spec.volumeMode"},
    {.path = "spec.storageClassName"},
    {.path = "spec.volumeName"},
    {.path = "spec.volumeAttributesClassName"},
    {.path = "spec.csi.driver"},
    {.path = "spec.csi.volumeHandle"},
    {.path = "spec.nodeName"},
    {.path = "spec.source.persistentVolumeName"},
    {.path = "status.phase"},
};
static const struct reduction storage_table = {REDUCE_FIELDS(storage_fields)};

void scheduler_reduce_storage(struct slice json, struct buf *out) { reduce_write(&storage_table, json, out); }
