/* Serves spec.healthCheckNodePort of Services with externalTrafficPolicy Local, for external load balancers. The
 * response is 200 if this node has a ready endpoint, and 503 otherwise. netproxy.c owns it. */
#ifndef NETPROXY_SERVICES_HEALTH_PORTS_H
#define NETPROXY_SERVICES_HEALTH_PORTS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"

struct health_ports;
struct uv_env;

struct health_ports_options {
    struct env *env;
    struct uv_env *uv;
    const char *node_name;      /* outlives it */
    bool (*healthy)(void *arg); /* the kernel's rules are up to date */
    void *arg;
    bool ipv6; /* listen on IPv6 as well as IPv4 */
};

struct health_ports *health_ports_new(const struct health_ports_options *o);
/* Updates the Service `key`; NULL: it was deleted. */
void health_ports_put(struct health_ports *h, struct slice key, const struct json *service,
                      const struct json *const *slices, size_t slice_count);
void health_ports_close(struct health_ports *h, void (*closed)(void *arg), void *arg);

/* Pure. Counts the distinct ready endpoints on the node. */
size_t health_ports_count(const struct json *const *slices, size_t slice_count, const char *node_name);

#endif
