/* A plain connection as the carrier of a tunnel, usually one side of a splice (splice.h). */
#ifndef COMMON_HTTP_NET_TUNNEL_H
#define COMMON_HTTP_NET_TUNNEL_H

#include "common/base.h"
#include "common/env/http.h"
#include "common/env/net.h"

struct net_tunnel {
    struct net_conn conn; /* the owner connects or accepts it */
    struct net *net;
    struct http_tunnel *tunnel;
};

/* The `callbacks` of `conn` are the three functions below, or the owner's, which call them. */
void net_tunnel_init(struct net_tunnel *n, struct net *net, struct http_tunnel *tunnel,
                     const struct net_conn_callbacks *callbacks);
void net_tunnel_on_read(struct net_conn *c, struct slice bytes);
void net_tunnel_on_drain(struct net_conn *c);
void net_tunnel_on_close(struct net_conn *c, const struct err *why);

#endif
