/* The health listener (common/process/health.h) of the API load balancer and of the supervisor. A host needs both
 * processes more than their listeners, and during an upgrade two load balancers run. So a port that is in use is
 * logged once, and tried again until it is free. */
#ifndef TOOLS_KEELSON_PROCESS_HEALTH_PORT_H
#define TOOLS_KEELSON_PROCESS_HEALTH_PORT_H

#include "common/base.h"
#include "common/env/loop.h"
#include "common/process/health.h"

struct health_port {
    struct uv_env *uv;
    struct health_options options;
    struct health *health; /* NULL: it does not listen yet */
    struct timer retry;
    bool has_warned;
};

/* Does nothing if the address is empty. The address is borrowed. The listener ends with the process. */
void health_port_open(struct health_port *p, struct uv_env *uv, const struct health_options *o);

#endif
