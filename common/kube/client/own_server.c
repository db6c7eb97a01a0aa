/* The monitor of a host's own API server; see own_server.h. */
#include "common/base.h"
#include "common/kube/client/own_server.h"

#include "common/closing.h"
#include "common/env/beat.h"
#include "common/kube/readyz.h"
#include "common/mem.h"

#define PERIOD_MS 1500 /* that of a Lease's renewal, with which it shares a wakeup */
#define FAILING_PERIOD_MS 500
#define FAILURES_MIN 3 /* an API server that has just started also fails the check */

struct own_server {
    struct kube_client *client, *direct;
    struct kube_call call;
    struct timer next;
    unsigned failures; /* in a row */
    struct closing close;
};

/* A server that is down or frozen tells nothing about the link. */
static void probed(struct kube_call *call, int status, struct slice body, const struct err *why UNUSED)
{
    struct own_server *s = call->data;
    struct env *env = kube_client_env(s->client);
    if (s->close.begun)
        return;

    const bool has_lost = status != 0 && readyz_has_lost_store(body);
    s->failures = has_lost ? MIN(s->failures + 1, (unsigned)FAILURES_MIN) : 0;
    if (s->failures == FAILURES_MIN && !kube_client_is_cut_off(s->client))
        log_warn(env->log, "this host's API server has lost the store: leaving the lead to others", "probes=%u",
                 s->failures);
    kube_client_set_cut_off(s->client, s->failures == FAILURES_MIN);
    loop_timer_start(&env->loop, &s->next, has_lost ? FAILING_PERIOD_MS : beat_delay_ms(&env->clock, PERIOD_MS, 0));
}

static void probe(struct timer *t)
{
    struct own_server *s = container_of(t, struct own_server, next);
    s->call = (struct kube_call){.done = probed, .data = s, .timeout_ms = PERIOD_MS, .attempts_max = 1};
    kube_get(s->direct, &s->call, "/readyz");
}

struct own_server *own_server_new(struct kube_client *client, const struct kube_client_options *o)
{
    ASSERT(o->endpoint_count == 1);
    struct env *env = kube_client_env(client);
    struct own_server *s = NEW(struct own_server);
    s->client = client;
    s->direct = kube_client_new(env, o);
    timer_init(&s->next, probe);
    loop_timer_start(&env->loop, &s->next, 0);
    return s;
}

static void direct_closed(void *arg)
{
    struct own_server *s = arg;
    closing_free(s->close, s);
}

void own_server_close(struct own_server *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    loop_timer_stop(&kube_client_env(s->client)->loop, &s->next);
    kube_client_close(s->direct, direct_closed, s);
}
