/* Serves kube-proxy's two status ports for programs on the node: its health, and its metrics with /proxyMode. A port
 * that is in use is tried again, and does not stop netproxy. main.c owns it. */
#ifndef NETPROXY_STATUS_PORTS_H
#define NETPROXY_STATUS_PORTS_H

#include "common/base.h"
#include "common/env/env.h"

struct netproxy;
struct status_ports;
struct uv_env;

/* All of it outlives the ports. */
struct status_ports_options {
    struct env *env;
    struct uv_env *uv;
    struct netproxy *proxy;
    const char *mode;
    const char *health_address, *metrics_address; /* "": no such port */
};

/* ERR_BAD_REQUEST: an address is invalid. */
int status_ports_new(const struct status_ports_options *o, struct status_ports **ret, struct err *reterr);
void status_ports_close(struct status_ports *s, void (*closed)(void *arg), void *arg); /* frees it; NULL is fine */

#endif
