/* Which zone each endpoint of a Service serves, where its annotation `service.kubernetes.io/topology-mode: Auto` asks
 * for it: as many for a zone as it has of the nodes' processors. Most serve their own; the fewest needed serve another.
 */
#ifndef CONTROLLERS_NETWORK_ZONE_HINTS_H
#define CONTROLLERS_NETWORK_ZONE_HINTS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "controllers/framework/view.h"

struct zone_hint {
    struct slice zone; /* that the endpoint is in */
    struct slice hint; /* that it serves; borrowed from nodes */
};

bool zone_hints_wanted(const struct json *service);
/* NULL: every hint is set. Else none is, and this is why: traffic goes to all endpoints then. */
const char *zone_hints_share(const struct view *v, struct zone_hint *endpoints, size_t count);

#endif
