/* Reduces watched objects to the fields that netproxy reads; see digest.h. */
#include "common/base.h"

#include "common/kube/client/digest.h"
#include "netproxy/digest.h"

static const struct digest_field zone_fields[] = {
    DIGEST_IDENTITY,
    {.path = "metadata.labels"},
};
static const struct digest zone_table = {DIGEST_FIELDS(zone_fields)};

void digest_zone(struct slice json, struct buf *out) { digest_write(&zone_table, json, out); }

static const char *const annotations[] = {"keelson.io/load-balancer-node", NULL};
static const struct digest_field service_fields[] = {
    DIGEST_IDENTITY,  {.path = "metadata.labels"}, {.path = "metadata.annotations", .keys = annotations},
    {.path = "spec"}, {.path = "status"},
};
static const struct digest service_table = {DIGEST_FIELDS(service_fields)};

void digest_service(struct slice json, struct buf *out) { digest_write(&service_table, json, out); }

static const struct digest_field endpoint_fields[] = {
    {.path = "addresses"}, {.path = "conditions"}, {.path = "hostname"}, {.path = "nodeName"}, {.path = "hints"},
};
static const struct digest endpoint_table = {DIGEST_FIELDS(endpoint_fields)};

static const struct digest_field slice_fields[] = {
    DIGEST_IDENTITY,
    {.path = "metadata.labels"},
    {.path = "addressType"},
    {.path = "ports"},
    {.path = "endpoints", .of = &endpoint_table},
};
static const struct digest slice_table = {DIGEST_FIELDS(slice_fields)};

void digest_endpoint_slice(struct slice json, struct buf *out) { digest_write(&slice_table, json, out); }
