/* The real network seam: TCP and UDP over libuv, TLS by memory sessions (tls.h). */
#ifndef COMMON_UV_NET_H
#define COMMON_UV_NET_H

#include "common/base.h"
#include "common/env/clock.h"
#include "common/env/log.h"
#include "common/env/loop.h"
#include "common/env/net.h"
#include "common/env/workers.h"

#include <sys/socket.h>
#include <uv.h>

struct uv_net;
struct uv_resolver;

/* While `workers` has threads, the TLS handshakes of accepted connections run on them. */
struct uv_net *uv_net_new(uv_loop_t *uv, struct loop *loop, const struct workers *workers, struct clock *clock, struct log *log, struct net *ret);
/* A connection that somebody else has accepted, as a server's: `tls` asks for a certificate and takes any (TLS_SERVER_ASKS), and the
 * peer may leave bytes untaken for as long as it likes. The descriptor is the connection's, also after an error. */
int uv_net_adopt(struct uv_net *n, int fd, struct tls *tls, struct net_conn *c, struct err *reterr);
/* Makes an open, plain connection a TLS client. on_open is called again after the handshake, which has no time limit. `tls` is
 * borrowed until on_close. */
void uv_net_start_tls(struct net_conn *c, struct tls *tls, const char *server_name);
/* From now on, each outgoing connection asks `find` for the address of a gateway (http_gateway.h), which NULL declines. If the
 * gateway fails before it has tried the destination, the connection is made directly. */
struct uv_net_gateways {
    const struct http_gateway_ops *ops;
    struct tls *tls; /* borrowed for good */
    const char *(*find)(void *arg, const char *address);
    void *arg;
};
void uv_net_use_gateways(struct uv_net *n, const struct uv_net_gateways *g);
/* From now on, only these addresses and Unix sockets can be connected to, and no name is looked up. The addresses are
 * borrowed for good. */
void uv_net_isolate(struct uv_net *n, const char *const *addresses, size_t count);
struct uv_resolver *uv_net_resolver(struct uv_net *n); /* see uv_lookup.h */

/* Whether the connection keeps uv_env_run from returning, as a new one does. */
void uv_net_keep_loop(struct net_conn *c, bool keeps);
/* Numeric "host:port", the host in brackets where it has colons. ERR_BAD_REQUEST. */
int uv_net_address(const char *text, struct sockaddr_storage *ret, struct err *reterr);
int uv_net_port(const struct sockaddr_storage *address);
/* tls_session_client, for an open connection of uv_net_adopt. ERR_NOT_FOUND also for a plain one. */
int uv_net_client(struct net_conn *c, const struct tls *cas, struct net_peer *ret);
/* Renews the connections' shares of the loop. Returns when this iteration first read an open one, by uv_hrtime; 0: it did not. */
uint64_t uv_net_end_iteration(struct uv_net *n);
void uv_net_free(struct uv_net *n); /* after every connection and listener has closed */

#endif
