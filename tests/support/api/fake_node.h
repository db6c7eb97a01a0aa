/* A node agent on a fake network. It takes one connection at a time, and sends what the test tells it to. */
#ifndef TESTS_SUPPORT_API_FAKE_NODE_H
#define TESTS_SUPPORT_API_FAKE_NODE_H

#include "tests/support/api/api_fixture.h"

struct fake_node {
    struct fixture *fixture;
    struct net_conn *conn; /* NULL: none is open */
    struct deferred opened, closed;
    char address[NET_ADDRESS_MAX], head[1024];
    bool is_paused;
};

static void fake_node_opened(struct deferred *d)
{
    struct net_conn *c = container_of(d, struct fake_node, opened)->conn;
    c->callbacks->on_open(c);
}

static void fake_node_closed(struct deferred *d)
{
    struct fake_node *n = container_of(d, struct fake_node, closed);
    struct net_conn *c = n->conn;
    n->conn = NULL;
    c->callbacks->on_close(c, &(struct err){.code = ERR_EOF});
}

static void fake_node_connect(void *impl, struct net_conn *c, const struct net_connect_options *o)
{
    struct fake_node *n = c->impl = impl;
    assert_null(n->conn);
    n->conn = c;
    (void)snprintf(n->address, sizeof n->address, "%s", o->address); /* fits */
    loop_defer(&n->fixture->d.env.loop, &n->opened);
}

static void fake_node_write(struct net_conn *c, const struct slice *parts, UNUSED size_t count)
{
    struct fake_node *n = c->impl;
    (void)snprintf(n->head, sizeof n->head, "%.*s", SLICE_ARGS(parts[0])); /* only its beginning is compared */
}

static void fake_node_pause(struct net_conn *c, bool paused) { ((struct fake_node *)c->impl)->is_paused = paused; }

static void fake_node_close(struct net_conn *c, UNUSED bool flush)
{
    struct fake_node *n = c->impl;
    loop_defer(&n->fixture->d.env.loop, &n->closed);
}

static void fake_node_init(struct fake_node *n, struct fixture *f)
{
    static const struct net_ops ops = {.connect = fake_node_connect,
                                       .write = fake_node_write,
                                       .read_pause = fake_node_pause,
                                       .close = fake_node_close};
    *n = (struct fake_node){.fixture = f};
    deferred_init(&n->opened, fake_node_opened);
    deferred_init(&n->closed, fake_node_closed);
    f->d.env.net = (struct net){&ops, n};
}

static void fake_node_send(struct fake_node *n, const char *bytes)
{
    assert_non_null(n->conn);
    n->conn->callbacks->on_read(n->conn, slice_str(bytes));
    direct_run_ms(&n->fixture->d, 10);
}

#define FAKE_NODE_CHUNKED "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

#endif
