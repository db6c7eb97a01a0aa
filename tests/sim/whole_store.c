#include "common/base.h"
#include "common/mem.h"
#include "tests/sim/whole_store.h"

#include <stdio.h>

#define PEER_ADDRESS "peer:1"
#define WAITS_MAX 1000 /* of WAIT_MS each */
#define WAIT_MS 10
#define ANSWER_WAITS_MAX 20

struct sim *whole_sim_new(void)
{
    struct sim *s = NEW(struct sim);
    sim_init(s, &(struct sim_options){.seed = 1, .members = 1});
    s->nodes[0].up = true;
    return s;
}

/* What was called from outside an event may have deferred something. */
void whole_sim_run(struct sim *s, uint64_t ms)
{
    for (size_t i = 0; i < s->host_count; i++)
        sim_node_drain(&s->hosts[i]);
    sim_node_drain(&s->nodes[0]);
    sim_run_until(s, s->now_us + ms * MS);
}

void whole_sim_free(struct sim *s)
{
    whole_sim_run(s, WAIT_MS);
    s->nodes[0].up = false;
    for (size_t i = 0; i < s->host_count; i++) {
        fake_disk_release(&s->hosts[i].disk);
        heap_release(&s->hosts[i].loop.timers);
    }
    sim_release(s);
    mem_free(s);
}

/* A node has one listener: that for other members goes to a host of its own. */
static int listen_apart(void *impl, struct net_listener *l, const struct net_listen_options *o, struct err *reterr)
{
    struct sim_node *n = impl;
    struct sim_node *host = strcmp(o->address, PEER_ADDRESS) == 0 ? sim_host_add(n->sim) : n;
    return net_listen(&host->env.net, l, o, reterr);
}

static void failed(void *arg, const struct err *why)
{
    (void)arg;
    PANIC("the store has failed: %s", why->message);
}

void whole_store_start(struct whole_store *w, struct sim *s, bool plain_etcd_clients)
{
    struct raftstore_options o = {.peer_address = PEER_ADDRESS,
                                  .client_address = WHOLE_ADDRESS,
                                  .segment_bytes = 65536,
                                  .plain_etcd_clients = plain_etcd_clients,
                                  .failed = failed};
    struct err err;
    *w = (struct whole_store){.sim = s, .env = s->nodes[0].env, .net_ops = *s->nodes[0].env.net.ops};
    w->net_ops.listen = listen_apart;
    w->env.net.ops = &w->net_ops;
    if (raftstore_parse_ids(&o, "00000000000000a1", "000000000000000000000000000000c1", &err) != 0 ||
        raftstore_parse_members(&o, "00000000000000a1=" PEER_ADDRESS, "00000000000000a1=" WHOLE_ADDRESS, NULL, &err) !=
            0 ||
        raftstore_new(&w->env, &o, &w->store, &err) != 0)
        failed(NULL, &err);
    for (int i = 0; i < WAITS_MAX && !raftstore_ready(w->store); i++)
        whole_sim_run(s, WAIT_MS);
    ASSERT(raftstore_ready(w->store));
}

static void stopped(void *arg) { ((struct whole_store *)arg)->store = NULL; }

void whole_store_stop(struct whole_store *w)
{
    raftstore_close(w->store, stopped, w);
    for (int i = 0; i < WAITS_MAX && w->store != NULL; i++)
        whole_sim_run(w->sim, WAIT_MS);
    ASSERT(w->store == NULL);
}

/* --- HTTP without a connection --- */

struct asked {
    struct http_exchange x;
    struct buf *answer;
    int status;
    bool over;
};

static struct asked *asked_of(struct http_exchange *x) { return container_of(x, struct asked, x); }

static void on_begin(struct http_exchange *x, int status, const struct http_header *headers, size_t n)
{
    (void)headers;
    (void)n;
    asked_of(x)->status = status;
}

static void on_write(struct http_exchange *x, struct bytes *chunk)
{
    buf_append_slice(asked_of(x)->answer, bytes_slice(chunk));
}

static void on_end(struct http_exchange *x, bool clean)
{
    (void)clean;
    ASSERT(!asked_of(x)->over);
    asked_of(x)->over = true;
}

static void on_respond(struct http_exchange *x, int status, const struct http_header *headers, size_t n,
                       struct slice body, struct bytes *shared)
{
    on_begin(x, status, headers, n);
    buf_append_slice(asked_of(x)->answer, shared != NULL ? bytes_slice(shared) : body);
    on_end(x, true);
}

int whole_store_ask(struct whole_store *w, const char *from, struct slice path, struct slice body, struct buf *answer)
{
    static const struct http_exchange_ops ops = {
        .respond = on_respond, .begin = on_begin, .write = on_write, .end = on_end};
    struct net_peer peer = {.organization_count = 0};
    (void)snprintf(peer.address, sizeof peer.address, "%s", from);
    struct asked a = {.x = {.ops = &ops,
                            .request = {.method = slice_str(body.size > 0 ? "POST" : "GET"),
                                        .path = path,
                                        .body = body,
                                        .peer = &peer,
                                        .remote_address = from}},
                      .answer = answer};
    buf_reset(answer);
    raftstore_client_http(w->store, &a.x);
    for (int i = 0; i < ANSWER_WAITS_MAX && !a.over; i++)
        whole_sim_run(w->sim, WAIT_MS);
    if (!a.over && a.x.gone != NULL)
        a.x.gone(&a.x);
    return a.status;
}
