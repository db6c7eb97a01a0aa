/* Prints the reduced form of a pod. */
#include "common/base.h"

#include "apiserver/fields/print/pod_network.h"

#include "common/kube/client/reduce.h"

static const struct reduce_field container_fields[] = {
    {.path = "name"},
    {.path = "ports"},
    {.path = "restartPolicy"},
};
static const struct reduction container_table = {REDUCE_FIELDS(container_fields)};

static const struct reduce_field pod_fields[] = {
    REDUCE_IDENTITY,
    {.path = "metadata.labels"},
    {.path = "spec.nodeName"},
    {.path = "spec.hostNetwork"},
    {.path = "spec.containers", .of = &container_table},
    {.path = "spec.initContainers", .of = &container_table},
    {.path = "status.phase"},
    {.path = "status.podIP"},
    {.path = "status.podIPs"},
};
static const struct reduction pod_table = {REDUCE_FIELDS(pod_fields), .kind = "Pod"};

void pod_network_print(struct slice json, struct buf *out)
{
    const bool reduced = reduce_write(&pod_table, json, out);
    ASSERT(reduced); /* the cache has parsed these bytes */
}
