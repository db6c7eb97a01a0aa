/* Passes a tunnel's calls to a connection, and the connection's events to the tunnel; see net_tunnel.h. */
#include "common/base.h"
#include "common/http/net_tunnel.h"

static void tunnel_write(struct http_tunnel *t, struct slice bytes)
{
    struct net_tunnel *n = t->impl;
    net_write(n->net, &n->conn, &bytes, 1);
    t->pending_bytes = n->conn.write_bytes_pending;
}

static void tunnel_pause(struct http_tunnel *t, bool paused)
{
    struct net_tunnel *n = t->impl;
    net_read_pause(n->net, &n->conn, paused);
}

static void tunnel_close(struct http_tunnel *t, bool flush)
{
    struct net_tunnel *n = t->impl;
    net_close(n->net, &n->conn, flush);
}

void net_tunnel_init(struct net_tunnel *n, struct net *net, struct http_tunnel *tunnel,
                     const struct net_conn_callbacks *callbacks)
{
    static const struct http_tunnel_ops ops = {tunnel_write, tunnel_pause, tunnel_close};
    *n = (struct net_tunnel){.conn = {.callbacks = callbacks, .close_gently = true}, .net = net, .tunnel = tunnel};
    tunnel->ops = &ops;
    tunnel->impl = n;
}

static struct http_tunnel *tunnel_of(struct net_conn *c) { return container_of(c, struct net_tunnel, conn)->tunnel; }

void net_tunnel_on_read(struct net_conn *c, struct slice bytes)
{
    struct http_tunnel *t = tunnel_of(c);
    t->callbacks->on_read(t, bytes);
}

void net_tunnel_on_drain(struct net_conn *c)
{
    struct http_tunnel *t = tunnel_of(c);
    t->pending_bytes = 0;
    if (t->callbacks->on_drain != NULL)
        t->callbacks->on_drain(t);
}

void net_tunnel_on_close(struct net_conn *c, const struct err *why)
{
    struct http_tunnel *t = tunnel_of(c);
    (void)why; /* a tunnel's end has no cause */
    t->callbacks->on_close(t);
}
