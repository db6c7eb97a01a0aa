/* Prints the reduced form of a pod. */
#include "common/base.h"

#include "apiserver/fields/print/pod_network.h"

#include "common/kube/client/digest.h"

static const struct digest_field container_fields[] = {
    {.path = "name"},
    {.path = "ports"},
    {.path = "restartPolicy"},
};
static const struct digest container_table = {DIGEST_FIELDS(container_fields)};

static const struct digest_field pod_fields[] = {
    DIGEST_IDENTITY,
    {.path = "metadata.labels"},
    {.path = "spec.nodeName"},
    {.path = "spec.hostNetwork"},
    {.path = "spec.containers", .of = &container_table},
    {.path = "spec.initContainers", .of = &container_table},
    {.path = "status.phase"},
    {.path = "status.podIP"},
    {.path = "status.podIPs"},
};
static const struct digest pod_table = {DIGEST_FIELDS(pod_fields), .kind = "Pod"};

void pod_network_print(struct slice json, struct buf *out)
{
    const bool reduced = digest_write(&pod_table, json, out);
    ASSERT(reduced); /* the cache has parsed these bytes */
}
