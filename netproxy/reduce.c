/* Reduces watched objects to the fields that netproxy reads; see reduce.h. */
#include "common/base.h"

#include "common/kube/client/reduce.h"
#include "netproxy/reduce.h"

static const struct reduce_field own_node_fields[] = {
    REDUCE_IDENTITY,
    {.path = "metadata.labels"},
    {.path = "status.addresses"},
};
static const struct reduction own_node_table = {REDUCE_FIELDS(own_node_fields)};

void reduce_own_node(struct slice json, struct buf *out) { reduce_write(&own_node_table, json, out); }

static const char *const annotations[] = {"keelson.io/load-balancer-node", NULL};
static const struct reduce_field service_fields[] = {
    REDUCE_IDENTITY,  {.path = "metadata.labels"}, {.path = "metadata.annotations", .keys = annotations},
    {.path = "spec"}, {.path = "status"},
};
static const struct reduction service_table = {REDUCE_FIELDS(service_fields)};

void reduce_service(struct slice json, struct buf *out) { reduce_write(&service_table, json, out); }

static const struct reduce_field endpoint_fields[] = {
    {.path = "addresses"}, {.path = "conditions"}, {.path = "hostname"}, {.path = "nodeName"}, {.path = "hints"},
};
static const struct reduction endpoint_table = {REDUCE_FIELDS(endpoint_fields)};

static const struct reduce_field slice_fields[] = {
    REDUCE_IDENTITY,
    {.path = "metadata.labels"},
    {.path = "addressType"},
    {.path = "ports"},
    {.path = "endpoints", .of = &endpoint_table},
};
static const struct reduction slice_table = {REDUCE_FIELDS(slice_fields)};

void reduce_endpoint_slice(struct slice json, struct buf *out) { reduce_write(&slice_table, json, out); }
