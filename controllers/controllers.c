#include "common/base.h"

#include "common/closing.h"
#include "common/env/beat.h"
#include "common/kube/client/leader.h"
#include "controllers/controllers.h"
#include "controllers/engine/runtime.h"

struct controllers {
    struct env *env;
    struct kube_client *client;
    struct leader *leader;
    struct controller_runtime *runtime; /* while it leads or stands by */
    struct buf root_ca;
    struct signer signer;
    struct address_pool pool;
    struct pod_networks pod_networks;
    int64_t finished_pods;
    unsigned node_grace_ms, node_startup_grace_ms;
    bool signs, balances, gives_networks;
    struct steady_clock clock; /* a standby must notice a jump too, since it may lead next */
    struct timer tick;
    struct closing close;
};

static void tick(struct timer *t)
{
    struct controllers *c = container_of(t, struct controllers, tick);
    (void)steady_clock_ms(&c->clock, &c->env->clock); /* for its state */
    loop_timer_start(&c->env->loop, t, beat_delay_ms(&c->env->clock, CONTROLLER_TICK_MS, 0));
}

static void *new_runtime(struct controllers *c, bool stands_by)
{
    c->runtime = controller_runtime_new(c->env, &(struct controller_runtime_options){
        .client = c->client, .stands_by = stands_by, .clock = c->clock, .root_ca = buf_slice(&c->root_ca), .signer = c->signs ? &c->signer : NULL,
        .pool = c->balances ? &c->pool : NULL, .pod_networks = c->gives_networks ? &c->pod_networks : NULL, .finished_pods = c->finished_pods,
        .node_grace_ms = c->node_grace_ms, .node_startup_grace_ms = c->node_startup_grace_ms});
    return c;
}

static void *start(void *arg) { return new_runtime(arg, false); }
static void *stand_by(void *arg) { return new_runtime(arg, true); }
static void promote(void *session, uint64_t version) { controller_runtime_promote(((struct controllers *)session)->runtime, version); }
static void pause_runtime(void *session, bool is_paused) { controller_runtime_pause(((struct controllers *)session)->runtime, is_paused); }

static void close_runtime(void *session, void (*closed)(void *arg), void *arg)
{
    struct controllers *c = session;
    struct controller_runtime *runtime = c->runtime;
    c->runtime = NULL;
    controller_runtime_close(runtime, closed, arg);
}

struct controllers *controllers_new(struct env *env, const struct controllers_options *o)
{
    struct controllers *c = NEW(struct controllers);
    c->env = env;
    c->client = o->client;
    buf_append_slice(&c->root_ca, o->root_ca);
    c->signs = o->signer != NULL;
    if (c->signs)
        c->signer = *o->signer;
    c->balances = o->pool != NULL;
    if (c->balances)
        c->pool = *o->pool;
    c->finished_pods = o->finished_pods;
    c->node_grace_ms = o->node_grace_ms;
    c->node_startup_grace_ms = o->node_startup_grace_ms;
    c->gives_networks = o->pod_networks != NULL;
    if (c->gives_networks)
        c->pod_networks = *o->pod_networks;
    struct leader_options lease = {
        .lease = "kube-controller-manager",
        .identity = o->identity,
        .lease_ms = o->lease_ms,
        .renew_ms = o->renew_ms,
        .retry_ms = o->retry_ms,
        .start = start,
        .stand_by = stand_by,
        .promote = promote,
        .pause = pause_runtime,
        .close = close_runtime,
        .arg = c,
    };
    timer_init(&c->tick, tick);
    tick(&c->tick);
    c->leader = leader_new(c->client, &lease);
    return c;
}

void controllers_trust(struct controllers *c, struct slice root_ca)
{
    if (slice_equal(buf_slice(&c->root_ca), root_ca))
        return;
    buf_reset(&c->root_ca);
    buf_append_slice(&c->root_ca, root_ca);
    if (c->runtime != NULL)
        controller_runtime_trust(c->runtime, buf_slice(&c->root_ca));
}

bool controllers_leads(const struct controllers *c) { return leader_leads(c->leader); }

void controllers_metrics(const struct controllers *c, struct buf *out)
{
    leader_metrics(c->leader, out);
    if (controllers_leads(c))
        controller_runtime_metrics(c->runtime, out);
}

void controllers_audit(struct controllers *c, struct buf *out)
{
    if (controllers_leads(c))
        controller_runtime_audit(c->runtime, out);
}

static void leader_closed(void *arg)
{
    struct controllers *c = arg;
    buf_release(&c->root_ca);
    closing_free(c->close, c);
}

void controllers_close(struct controllers *c, void (*closed)(void *arg), void *arg)
{
    closing_begin(&c->close, closed, arg);
    loop_timer_stop(&c->env->loop, &c->tick);
    leader_close(c->leader, leader_closed, c);
}
