/* Copies the bytes of an HTTP/1.1 connection between its client and the HTTP server, for front.c. A slow reader
 * pauses the other side. */
#include "common/base.h"
#include "common/mem.h"
#include "raftstore/etcd/parts.h"

#define UNSENT_MAX (256 * 1024)

struct etcd_passthrough {
    struct net *net;
    struct net_conn *client; /* NULL: closed */
    struct net_conn server;
    bool server_closed;
};

static void apply_backpressure(struct etcd_passthrough *p)
{
    if (p->client == NULL || p->server_closed)
        return;
    net_read_pause(p->net, p->client, p->server.write_bytes_pending > UNSENT_MAX);
    net_read_pause(p->net, &p->server, p->client->write_bytes_pending > UNSENT_MAX);
}

static void on_open(struct net_conn *c) { (void)c; }

static void on_read(struct net_conn *c, struct slice bytes)
{
    struct etcd_passthrough *p = c->data;
    if (p->client != NULL)
        net_write(p->net, p->client, &bytes, 1);
    apply_backpressure(p);
}

static void on_drain(struct net_conn *c) { apply_backpressure(c->data); }

static void on_close(struct net_conn *c, const struct err *why)
{
    struct etcd_passthrough *p = c->data;
    (void)why; /* the server has sent everything */
    p->server_closed = true;
    if (p->client != NULL)
        frames_guest_close(p->client);
    else
        mem_free(p);
}

struct etcd_passthrough *etcd_passthrough_begin(struct etcd_front *f, struct net_conn *client)
{
    static const struct net_conn_callbacks callbacks = {
        .on_open = on_open, .on_read = on_read, .on_drain = on_drain, .on_close = on_close};
    struct etcd_passthrough *p = NEW(struct etcd_passthrough);
    struct err why = {0};
    *p = (struct etcd_passthrough){
        .net = &f->env->net, .client = client, .server = {.callbacks = &callbacks, .data = p}};
    if (f->http.join != NULL && f->http.join(f->http.arg, &client->peer, &p->server, &why) == 0)
        return p;
    log_warn(f->env->log, "cannot serve HTTP/1.1", "address=%s why=\"%s\"", client->peer.address, why.message);
    mem_free(p);
    return NULL;
}

void etcd_passthrough_read(struct etcd_passthrough *p, struct slice bytes)
{
    if (!p->server_closed)
        net_write(p->net, &p->server, &bytes, 1);
    apply_backpressure(p);
}

void etcd_passthrough_drained(struct etcd_passthrough *p) { apply_backpressure(p); }

void etcd_passthrough_end(struct etcd_passthrough *p)
{
    if (p == NULL)
        return;
    p->client = NULL;
    if (p->server_closed)
        mem_free(p);
    else
        net_close(p->net, &p->server, false);
}
