/* What a load balancer in front of the nodes asks, at spec.healthCheckNodePort of a Service with externalTrafficPolicy
 * Local: is there a pod behind it on this node? 200 if so, else 503. */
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
    bool (*healthy)(void *arg); /* the rules in the kernel are those of the Services */
    void *arg;
    bool ipv6; /* they are asked by both families, not by IPv4 alone */
};

struct health_ports *health_ports_new(const struct health_ports_options *o);
/* What the Service `key` is now; NULL: it is gone. */
void health_ports_put(struct health_ports *h, struct slice key, const struct json *service,
                      const struct json *const *slices, size_t slice_count);
void health_ports_close(struct health_ports *h, void (*closed)(void *arg), void *arg);

/* Pure: ready endpoints on the node, each address once. */
size_t health_ports_count(const struct json *const *slices, size_t slice_count, const char *node_name);

#endif
