/* The election for the virtual address; see holder.h. */
#include "common/base.h"
#include "tools/keelson/balancer/holder.h"

#include <stdio.h>

#include "common/kube/client/leader.h"
#include "common/mem.h"

#define LEASE "keelson-virtual-address"
#define ASK_AGAIN_MS 5000 /* while this master holds the address */
#define LOOK_MS 1000
#define PROBE_MS 900
#define PAUSE_MS 1500   /* a look that is so late may find the address expired */
#define FAILURES_MAX 2  /* consecutive failed probes until this master leaves the election */
#define ANNOUNCEMENTS 3 /* because one may be lost */
/* A master that cannot renew the Lease for RENEW_MS releases the address. If this process dies, the kernel
 * removes the address after LIFE_S, and at most OVERTIME_MS after that deadline. */
#define LEASE_MS 6000
#define RENEW_MS 4500
#define OVERTIME_MS 1000
#define RETRY_MS 800
#define LIFE_S 3
#define RESIGN_MS 3000
#define RESIGN_ATTEMPTS 8
#define RESIGN_COPIES 4 /* at once, each on a connection of its own: behind a lossy link, most of them stall */
#define HEAD_START_MS (2 * RETRY_MS) /* the other masters get it after a resignation */
_Static_assert(RENEW_MS + OVERTIME_MS < LEASE_MS, "two masters could hold the address at the same time");

struct holder {
    struct holder_options o;
    struct env *env;
    struct kube_client *client, *balanced; /* to this master's API server; to any ready one */
    struct kube_call resignations[RESIGN_COPIES];
    unsigned copies_open;
    unsigned resignations_left; /* not 0: the Lease may name this master */
    struct leader *leader;      /* NULL: this master cannot serve the address */
    bool leaving;               /* leaving the election, temporarily or permanently */
    bool has_lost; /* a term has ended, so this master leaves the election before it takes the address again */
    struct http_call probe;
    char api_url[128], health_url[64], listener_url[128];
    struct timer look;
    unsigned failures, announcements;
    struct timer ask; /* runs while this master has the Lease */
    bool asks, has, ends, is_contested, is_unchecked;
};

/* --- the address --- */

static void renew(struct holder *h)
{
    struct err why;
    const uint64_t now_ms = clock_monotonic_ms(&h->env->clock), deadline_ms = leader_deadline_ms(h->leader);
    if (now_ms >= deadline_ms)
        return;

    const int lifetime_s = MIN(LIFE_S, (int)((deadline_ms - now_ms + OVERTIME_MS) / 1000));
    if (h->o.ops->assign(h->o.arg, (unsigned)lifetime_s, &why) != 0)
        log_error(h->env->log, "cannot assign the virtual address", "reason=\"%s\"", why.message);
    else if (h->announcements > 0 && h->o.ops->announce(h->o.arg, &why) != 0)
        log_warn(h->env->log, "cannot announce the virtual address", "reason=\"%s\"", why.message);
    h->announcements -= h->announcements > 0;
}

static void assign(struct holder *h)
{
    h->has = true;
    h->announcements = ANNOUNCEMENTS;
    log_info(h->env->log, "this master holds the virtual address", "address=%s", h->o.address);
    renew(h);
}

static void release(struct holder *h)
{
    h->o.ops->remove(h->o.arg);
    h->has = false;
    log_info(h->env->log, "this master released the virtual address", "address=%s", h->o.address);
}

/* `mac` is the other holder's; NULL: there is none. */
static void set_contested(struct holder *h, const char *mac)
{
    if (mac != NULL && !h->is_contested)
        log_error(h->env->log, "another machine has the virtual address", "mac=%s", mac);
    if (mac == NULL || !h->is_contested)
        h->o.ops->report(h->o.arg, mac);
    h->is_contested = mac != NULL;
}

/* If the check fails, the master still takes the address, because the API would otherwise be unreachable. But a failed
 * check is no evidence that a known holder has gone. */
static void ask(struct timer *t)
{
    struct holder *h = container_of(t, struct holder, ask);
    char mac[DUPLICATE_MAC_TEXT];
    struct err why;
    h->asks = !h->asks;
    if (h->asks) {
        h->o.ops->ask(h->o.arg);
        loop_timer_start(&h->env->loop, t, HOLDER_RESPONSE_MS);
        return;
    }
    const int result = h->o.ops->found(h->o.arg, mac, &why);
    if (result < 0 && !h->is_unchecked)
        log_warn(h->env->log, HOLDER_UNCHECKED, "reason=\"%s\"", why.message);
    h->is_unchecked = result < 0;
    if (h->is_unchecked && h->is_contested) {
        loop_timer_start(&h->env->loop, t, LOOK_MS);
        return;
    }
    const bool found = result > 0;
    if (!found && (!h->has || h->is_contested)) /* neighbors may have learned the other holder */
        assign(h);
    set_contested(h, found ? mac : NULL);
    loop_timer_start(&h->env->loop, t, found ? LOOK_MS : ASK_AGAIN_MS);
}

/* --- the Lease --- */

/* A master that was too slow to keep the Lease can win it back with a longer duration. */
static void *take(void *arg)
{
    struct holder *h = arg;
    h->resignations_left = RESIGN_ATTEMPTS;
    if (!h->has_lost)
        ask(&h->ask);
    return h;
}

/* The address is removed before the Lease is released. */
static void give_up(void *session, void (*closed)(void *arg), void *arg)
{
    struct holder *h = session;
    char unused[DUPLICATE_MAC_TEXT];
    if (h->has)
        release(h);
    if (h->asks)
        (void)h->o.ops->found(h->o.arg, unused, NULL);
    h->asks = false;
    h->has_lost = true;
    loop_timer_stop(&h->env->loop, &h->ask);
    set_contested(h, NULL);
    closed(arg);
}

static void stand(struct holder *h)
{
    h->has_lost = false;
    h->leader = leader_new(h->client, &(struct leader_options){.lease = LEASE,
                                                               .identity = h->o.identity,
                                                               .lease_ms = LEASE_MS,
                                                               .renew_ms = RENEW_MS,
                                                               .retry_ms = RETRY_MS,
                                                               .start = take,
                                                               .close = give_up,
                                                               .arg = h});
}

static void left(void *arg)
{
    struct holder *h = arg;
    h->leader = NULL;
    h->leaving = false;
    if (h->ends)
        h->o.ops->ended(h->o.arg);
}

static bool is_candidate(const struct holder *h) { return h->leader != NULL && !h->leaving; }

static void leave(struct holder *h)
{
    if (is_candidate(h)) {
        h->leaving = true;
        leader_close(h->leader, left, h);
    }
}

static void resigned(struct kube_call *call, int status, struct slice body UNUSED, const struct err *why UNUSED)
{
    struct holder *h = call->data;
    if (status == 0 || status == ERR_INVALID) /* another copy, or the election, may have released the Lease first */
        h->resignations_left = 0;
    if (--h->copies_open == 0)
        loop_timer_start(&h->env->loop, &h->look, h->resignations_left == 0 ? HEAD_START_MS : HOLDER_RESPONSE_MS);
}

/* Slow writes of a sick master have lengthened its Lease, and its own API server cannot release that. No look runs
 * meanwhile, so this master does not stand again. */
static void resign(struct holder *h)
{
    ASSERT(!is_candidate(h) && !h->has);
    SCOPED(buf_release) struct buf patch = {0};
    buf_append_str(&patch, "[{\"op\":\"test\",\"path\":\"/spec/holderIdentity\",\"value\":");
    json_print_string(slice_str(h->o.identity), &patch);
    buf_append_str(&patch, "},{\"op\":\"replace\",\"path\":\"/spec/holderIdentity\",\"value\":\"\"}]");

    h->resignations_left--;
    h->copies_open = RESIGN_COPIES;
    for (struct kube_call *call = h->resignations; call < h->resignations + RESIGN_COPIES; call++) {
        *call = (struct kube_call){
            .done = resigned, .data = h, .timeout_ms = RESIGN_MS, .gives_up = true, .is_urgent = true};
        kube_patch(h->balanced, call, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" LEASE,
                   KUBE_PATCH_JSON, buf_slice(&patch));
    }
}

/* --- readiness --- */

static void conclude(struct holder *h, bool ready)
{
    h->failures = ready ? 0 : h->failures + 1;
    if (h->ends)
        return;
    if (h->has_lost || h->failures >= FAILURES_MAX)
        leave(h);
    if (!is_candidate(h) && h->resignations_left > 0) {
        resign(h);
        return;
    }

    if (ready && h->leader == NULL)
        stand(h);
    loop_timer_start(&h->env->loop, &h->look, LOOK_MS);
}

static void probe(struct holder *h, const char *url, struct tls *tls,
                  void (*done)(struct http_call *, int, const struct err *))
{
    buf_release(&h->probe.response);
    buf_release(&h->probe.content_type);
    h->probe =
        (struct http_call){.method = "GET", .url = url, .tls = tls, .timeout_ms = PROBE_MS, .done = done, .data = h};
    http_call_start(&h->env->http, &h->probe);
}

/* A request through the balancer may wait for another master, so only a refusal counts. */
static void listener_probed(struct http_call *call, int status, const struct err *why UNUSED)
{
    conclude(call->data, status != ERR_CONNECT);
}

/* A refusal of this port does not show that the balancer has exited: during an upgrade it serves without it. */
static void balancer_probed(struct http_call *call, int status, const struct err *why UNUSED)
{
    struct holder *h = call->data;
    if (status == ERR_CONNECT)
        probe(h, h->listener_url, h->o.tls, listener_probed);
    else
        conclude(h, status != ERR_TIMEOUT);
}

static void api_probed(struct http_call *call, int status, const struct err *why UNUSED)
{
    struct holder *h = call->data;
    if (status == 0 && call->http_status == 200)
        probe(h, h->health_url, NULL, balancer_probed);
    else
        conclude(h, false);
}

static void look(struct timer *t)
{
    struct holder *h = container_of(t, struct holder, look);
    const bool has_paused = clock_monotonic_ms(&h->env->clock) >= t->deadline_ms + PAUSE_MS;
    if (h->has)
        renew(h);
    if (h->o.ops->is_changed(h->o.arg)) {
        h->ends = true;
        leave(h);
        if (h->leader == NULL)
            h->o.ops->ended(h->o.arg);
        return;
    }

    /* A host that runs only in bursts can keep the Lease, but cannot serve the address. */
    if (has_paused)
        conclude(h, false);
    else
        probe(h, h->api_url, h->o.tls, api_probed);
}

/* --- startup --- */

static struct kube_client *client_of(const struct holder *h, const char *address)
{
    SCOPED_TEXT char *url = mem_printf("https://%s", address);
    const char *const endpoints[] = {url};
    return kube_client_new(
        h->env, &(struct kube_client_options){
                    .endpoints = endpoints, .endpoint_count = 1, .tls = h->o.tls, .user_agent = "keelson-keeper"});
}

struct holder *holder_start(struct env *env, const struct holder_options *o)
{
    struct holder *h = NEW(struct holder);
    *h = (struct holder){.o = *o, .env = env};
    h->client = client_of(h, o->api);
    h->balanced = client_of(h, o->balancer);

    /* All masters share a KMS, and serve most requests without it. */
    (void)snprintf(h->api_url, sizeof h->api_url, "https://%s/readyz?exclude=kms-providers", o->api);
    (void)snprintf(h->health_url, sizeof h->health_url, "http://%s/livez", o->balancer_health);
    (void)snprintf(h->listener_url, sizeof h->listener_url, "https://%s/livez", o->balancer);

    timer_init(&h->ask, ask);
    timer_init(&h->look, look);
    loop_timer_start(&env->loop, &h->look, 0);
    return h;
}
