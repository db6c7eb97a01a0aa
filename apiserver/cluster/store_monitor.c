/* Probes the store with a linearizable read, which needs both directions of the connection, a leader and a quorum. A
 * member without a leader refuses it, and the store's client then moves to the next member with all its watches.
 *
 *   present ──no probe or write has succeeded for LOST_MS──▶ lost ──a probe succeeds──▶ present
 *
 * Behind a link that loses packets, a probe still succeeds now and then. So after a slow probe, a server that uses only
 * its own host's member also asks for its status. The store is lost while that member is lossy, unless no other API
 * server could take the clients.
 *
 * A store that responds slowly to every probe gets twice the time. It gets no more, because it alone may be slow, and
 * load balancers keep their clients here meanwhile. The client's `on_leader` would be too late, because it waits for
 * the timeouts of all silent endpoints. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/store_monitor.h"
#include "apiserver/request/request.h"
#include "common/env/beat.h"
#include "common/kube/client/adaptive_timeout.h"

#define PROBE_MS 1000 /* shares its wakeup with the client's ping */
#define PAUSE_MS 1000
#define LOST_MS 4400 /* leaves time to end all watches within five seconds */
#define SLOW_MS 200  /* TCP's shortest timeout for a retransmission */
#define SUSPICION_MS 10000

struct store_monitor {
    struct apiserver *api;
    bool (*on_lost)(struct apiserver *a);
    struct timer tick;
    struct deferred notify;
    struct store_call probe, status;
    bool probing, awaits_status, is_lossy;
    uint64_t asked_ms; /* the start of the last probe */
    uint64_t suspected_until_ms;
    struct adaptive_timeout silence;
};

static void notify(struct deferred *d)
{
    struct store_monitor *m = container_of(d, struct store_monitor, notify);
    if (m->api->store_lost && !m->on_lost(m->api))
        loop_defer(&m->api->env->loop, d);
}

static void lose(struct store_monitor *m)
{
    m->api->store_lost = true;
    loop_defer(&m->api->env->loop, &m->notify);
}

static void on_status(struct store_call *call, int status, const struct err *why UNUSED)
{
    struct store_monitor *m = container_of(call, struct store_monitor, status);
    m->awaits_status = false;
    m->is_lossy = status == 0 && call->status.is_lossy && !m->api->closing && masters_have_another(m->api);
    if (m->is_lossy && !m->api->store_lost) {
        log_warn(m->api->env->log, "the store is lost; ending all watches", "why=\"%s\"", STORE_LOSSY_TEXT);
        lose(m);
    }
    api_op_end(m->api);
}

static void ask_about_loss(struct store_monitor *m, uint64_t now_ms)
{
    const bool is_suspected = m->is_lossy || now_ms < m->suspected_until_ms;
    if (!is_suspected || m->awaits_status || !store_client_is_local(m->api->store))
        return;

    m->status = (struct store_call){.done = on_status};
    m->awaits_status = true;
    m->api->ops_open++;
    store_status(m->api->store, &m->status, LOST_MS);
}

static void suspect_loss(struct store_monitor *m, uint64_t now_ms)
{
    if (now_ms - m->asked_ms >= SLOW_MS)
        m->suspected_until_ms = now_ms + SUSPICION_MS;
}

static void on_probed(struct store_call *call, int status, const struct err *why)
{
    struct store_monitor *m = container_of(call, struct store_monitor, probe);
    struct apiserver *a = m->api;
    (void)why; /* only the time without a success counts */
    m->probing = false;
    api_op_end(a);
    suspect_loss(m, clock_monotonic_ms(&a->env->clock));
    if (status != 0 || m->is_lossy)
        return;
    if (a->store_lost)
        log_info(a->env->log, "the store responds again", "revision=%lld", (long long)call->header.revision);
    a->store_lost = false;
    a->store_seen_ms = clock_monotonic_ms(&a->env->clock);
    a->store_revision = call->header.revision;

    /* The next probe may wait behind a write as well. */
    const uint64_t took_ms = a->store_seen_ms - m->asked_ms;
    adaptive_timeout_responded(&m->silence, 2 * adaptive_timeout_lasting_ms(&m->silence, took_ms));
}

static void probe(struct store_monitor *m)
{
    const struct kv_range range = {.span = {.key = SLICE("/registry/")}, .count_only = true};
    m->probe = (struct store_call){.done = on_probed};
    m->probing = true;
    m->asked_ms = clock_monotonic_ms(&m->api->env->clock);
    m->api->ops_open++;
    store_range(m->api->store, &m->probe, &range, STORE_TIMEOUT_MS);
}

static void on_tick(struct timer *t)
{
    struct store_monitor *m = container_of(t, struct store_monitor, tick);
    struct apiserver *a = m->api;
    const uint64_t now_ms = clock_monotonic_ms(&a->env->clock);
    /* A pause of this process says nothing about the store. The short delays of a busy one count, or they would add up. */
    const uint64_t until_ms = now_ms > t->deadline_ms + PAUSE_MS ? t->deadline_ms : now_ms;
    const uint64_t silent_ms = until_ms - MIN(a->store_seen_ms, until_ms);
    const uint64_t lost_ms = adaptive_timeout_ms(&m->silence);
    a->store_seen_ms = now_ms - silent_ms;
    if (!a->store_lost && silent_ms >= lost_ms) {
        log_warn(a->env->log, "the store is lost; ending all watches", "silent_ms=%u", (unsigned)silent_ms);
        lose(m);
    }
    const uint64_t delay_ms = beat_delay_ms(&a->env->clock, PROBE_MS, 0);
    loop_timer_start(&a->env->loop, t, a->store_lost ? delay_ms : MIN(delay_ms, lost_ms - silent_ms));
    if (m->probing)
        suspect_loss(m, now_ms);
    else
        probe(m);
    ask_about_loss(m, now_ms);
}

void store_monitor_start(struct apiserver *a, bool (*on_lost)(struct apiserver *a))
{
    struct store_monitor *m = a->store_monitor = NEW(struct store_monitor);
    m->api = a;
    m->on_lost = on_lost;
    m->silence = (struct adaptive_timeout){.base_ms = LOST_MS, .factor_max = 2};
    a->store_seen_ms = clock_monotonic_ms(&a->env->clock);
    deferred_init(&m->notify, notify);
    timer_init(&m->tick, on_tick);
    loop_timer_start(&a->env->loop, &m->tick, 0);
}

void store_monitor_stop(struct apiserver *a)
{
    struct store_monitor *m = a->store_monitor;
    loop_timer_stop(&a->env->loop, &m->tick);
    loop_undefer(&a->env->loop, &m->notify);
    if (m->probing)
        store_cancel(a->store, &m->probe);
    if (m->awaits_status)
        store_cancel(a->store, &m->status);
}

void store_monitor_free(struct store_monitor *m) { mem_free(m); }
