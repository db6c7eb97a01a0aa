/* The node's processes, connections and HTTP calls. None of them leaves this process. */
#include "common/base.h"

#include "tests/samples/node.h"

#include "common/mem.h"

/* An operation that completes in a later iteration of the loop. */
struct pending {
    struct deferred turn;
    void *operation;
    bool canceled;
};

static struct pending *complete_later(struct sample_node_env *e, void *operation, void (*complete)(struct deferred *d))
{
    struct pending *p = NEW(struct pending);
    p->operation = operation;
    deferred_init(&p->turn, complete);
    loop_defer(&e->env.loop, &p->turn);
    return p;
}

static struct pending take(struct deferred *d)
{
    struct pending *p = container_of(d, struct pending, turn), copy = *p;
    mem_free(p);
    return copy;
}

/* --- processes --- */

static void exited(struct deferred *d)
{
    struct proc_run *run = take(d).operation;
    run->done(run, 0, &(struct proc_exit){0});
}

static void run_program(void *impl, struct proc_run *run)
{
    (void)complete_later(impl, run, exited); /* cannot be canceled */
}

/* --- connections --- */

static void refused(struct deferred *d)
{
    struct net_conn *c = take(d).operation;
    struct err why;
    (void)err_set(&why, ERR_CONNECT, "connection refused"); /* it is passed on */
    c->callbacks->on_close(c, &why);
}

static void connect_to(void *impl, struct net_conn *c, UNUSED const struct net_connect_options *o)
{
    c->impl = complete_later(impl, c, refused);
}

static void close_connection(UNUSED struct net_conn *c, UNUSED bool flush) {} /* the refusal follows */

/* --- HTTP --- */

static bool is_for_apiserver(const struct http_call *c)
{
    const struct slice url = slice_str(c->url);
    return slice_has_prefix(url, SLICE(SAMPLE_NODE_AGENT "/")) || slice_has_prefix(url, SLICE(SAMPLE_NODE_PROXY "/"));
}

static void responded(struct deferred *d)
{
    const struct pending p = take(d);
    struct http_call *c = p.operation;
    struct err why = {0};
    c->impl = NULL;
    c->done(c, p.canceled ? err_set(&why, ERR_CANCELED, "canceled") : 0, &why);
}

static void start_call(void *impl, struct http_call *c)
{
    struct sample_node_env *e = impl;
    if (is_for_apiserver(c)) {
        http_call_start(&e->cluster->http, c);
        return;
    }
    c->http_status = random_below(&e->env.random, 4) == 0 ? 500 : 200;
    c->impl = complete_later(e, c, responded);
}

static void cancel_call(void *impl, struct http_call *c)
{
    if (c->impl == NULL)
        return;
    if (is_for_apiserver(c))
        http_call_cancel(&((struct sample_node_env *)impl)->cluster->http, c);
    else
        ((struct pending *)c->impl)->canceled = true;
}

/* The sockets for device plugins, which never connect here. */
static int listen_at(void *impl, struct net_listener *l, const struct net_listen_options *o, struct err *reterr)
{
    (void)impl;
    (void)l;
    return err_set(reterr, ERR_UNAVAILABLE, "a simulated node does not listen on %s", o->address);
}

void sample_node_env_init(struct sample_node_env *e, struct env *cluster)
{
    static const struct proc_ops proc = {.run = run_program};
    static const struct net_ops net = {.listen = listen_at, .connect = connect_to, .close = close_connection};
    static const struct http_client_ops http = {start_call, cancel_call};
    *e = (struct sample_node_env){*cluster, cluster};
    e->env.proc = (struct proc){&proc, e};
    e->env.net = (struct net){&net, e};
    e->env.http = (struct http_client){&http, e};
}
