/* Reduces claims, volumes and classes; see digest.h. */
#include "common/base.h"

#include "common/kube/client/digest.h"
#include "scheduler/loop/digest.h"

static const char *const annotations[] = {"volume.kubernetes.io/selected-node",
                                          "volume.beta.kubernetes.io/storage-class", NULL};
static const struct digest_field storage_fields[] = {
    DIGEST_IDENTITY,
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
    {.path = "status.phase"},
};
static const struct digest storage_table = {DIGEST_FIELDS(storage_fields)};

void scheduler_digest_storage(struct slice json, struct buf *out) { digest_write(&storage_table, json, out); }
