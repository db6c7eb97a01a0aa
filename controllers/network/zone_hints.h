/* Assigns each endpoint of a Service with `service.kubernetes.io/topology-mode: Auto` to a zone, for the
 * endpointslice controller. Zones get endpoints in proportion to their nodes' CPUs. As few as possible serve a zone
 * other than their own. */
#ifndef CONTROLLERS_NETWORK_ZONE_HINTS_H
#define CONTROLLERS_NETWORK_ZONE_HINTS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "controllers/framework/view.h"

struct zone_hint {
    struct slice zone; /* where the endpoint is */
    struct slice hint; /* the zone that it serves; borrowed from nodes */
};

bool zone_hints_wanted(const struct json *service);
/* Returns NULL and sets every hint. Otherwise returns the reason and sets none, so traffic goes to all endpoints. */
const char *zone_hints_share(const struct view *v, struct zone_hint *endpoints, size_t count);

#endif
