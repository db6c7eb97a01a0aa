/* Proxies one local port to backends, for netproxy. It carries TCP connections, with half-close, or UDP flows while
 * they are active. The owner chooses a backend for each new client. */
#ifndef COMMON_UV_UV_PORT_PROXY_H
#define COMMON_UV_UV_PORT_PROXY_H

#include "common/base.h"
#include "common/err.h"

struct uv_env;
struct uv_port_proxy;

#define PORT_PROXY_CONNECT_MS 1000 /* then another backend is chosen */

/* IPv4, in host order. */
struct port_proxy_address {
    uint32_t address;
    uint16_t port;
};

struct port_proxy_options {
    bool udp;
    /* `failed` counts the backends that did not respond for this client. Return false if there is no backend; a TCP
     * connection is then reset. */
    bool (*choose)(void *arg, struct port_proxy_address client, unsigned failed, struct port_proxy_address *ret);
    void *arg;
};

/* Listens on all addresses, on a free port. ERR_IO. */
int uv_port_proxy_new(struct uv_env *uv, const struct port_proxy_options *o, struct uv_port_proxy **ret,
                      uint16_t *ret_port, struct err *reterr);
/* The backend is gone, so its UDP clients choose again. TCP connections end by themselves. */
void uv_port_proxy_forget(struct uv_port_proxy *c, struct port_proxy_address gone);
/* Returns the number of TCP connections to a backend, and with `resets` resets them. */
size_t uv_port_proxy_connections(struct uv_port_proxy *c, struct port_proxy_address backend, bool resets);
/* Aborts all connections at once. `choose` is not called afterwards. */
void uv_port_proxy_free(struct uv_port_proxy *c);

#endif
