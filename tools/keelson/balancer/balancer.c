/* The API load balancer, a TCP proxy in front of the masters. It checks each API server's /readyz
 * and assigns new connections round-robin to the ready ones. It closes the connections of a dead server
 * (liveness.h), so that clients reconnect to a live one at once. It also closes those of a server that has lost the store,
 * if another is ready. It never uses a server whose epoch is older than the newest that it has seen (membership/epoch.h).
 *
 * It checks every 200 ms while clients connect, send often or wait for a response. Otherwise it checks a ready server
 * only once a second.
 *
 * With `one_master`, as on a node, new connections go to one chosen server instead, and the others are spares. A spare
 * is checked once a minute, on a connection that closes, because each master would otherwise hold one for every node.
 * An idle chosen server is checked about every five seconds: the probes of all nodes are most of an idle master's work.
 * Each host ranks the servers at random, which spreads the nodes evenly, also those of a failed master. */
#include "common/base.h"
#include "tools/keelson/membership/epoch.h"

#include <stdio.h>
#include <unistd.h>

#include "common/backoff.h"
#include "common/env/beat.h"
#include "common/env/clock.h"
#include "common/encoding/json.h"
#include "common/kube/readyz.h"
#include "common/kube/slowness.h"
#include "common/list.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/process/tls_watch.h"
#include "common/rate_limit.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_notify.h"
#include "common/process/version.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/process/health_port.h"
#include "tools/keelson/balancer/balancer.h"
#include "tools/keelson/balancer/liveness.h"

#define TARGETS_MAX 24   /* with former masters; a pair has one bit for each */
#define LISTENERS_MAX 34 /* loopback, the virtual address of the masters, and listenAddresses */
#define PROBE_MS 200
#define IDLE_PROBE_MS 1000
#define CHOSEN_PROBE_MS 6500 /* at most; the intervals are random, so that nodes do not probe in step */
#define SPARE_PROBE_MS 60000 /* the same */
#define CHOSEN_MS                                                                                                      \
    (10 * 60 * 1000) /* shorter than a connection's life, so that nodes return to a master that was down */
#define SHUNNED_MS 60000
#define SLOW_AGAIN_S 60
#define SLOW_LINK_METRIC "keelson_balance_slow_probe_timestamp_seconds"
#define IDLE_SENDS_MAX 4 /* between two probes of an idle target: controllers and schedulers poll their Leases */
#define BUSY_MS 3000     /* after a new connection: all targets are probed every PROBE_MS */
#define LEARN_MIN_MS 1000
#define DRAIN_MS 3000 /* time for requests in flight to finish after a signal */
#define LEARN_MAX_MS 60000
#define LEARN_STORE_MS 5000 /* unlike a probe, discovery waits for the store */
#define SETTLE_MS 3000      /* after an outage of the whole store, the servers become ready at different times */
#define CONNECTIONS_MAX 4096
#define QUIET_MS 100      /* after a response: no request is in flight */
#define ROUND_TRIPS_MIN 3 /* marks a persistent connection: the first two are the handshake and one request */
#define PENDING_BYTES_MAX (256 * 1024)
#define HELLO_BYTES_MAX (16 * 1024)

/* A late target was ready. Its probes time out, but no other target does better. */
enum target_state { TARGET_UNKNOWN, TARGET_READY, TARGET_LATE, TARGET_UNREADY, TARGET_DEAD, TARGET_OBSOLETE };

struct balance;

struct target {
    struct balance *balance;
    char address[64], url[112];
    enum target_state state;
    struct liveness liveness;
    uint64_t probed_ms, idle_until_ms; /* when its last probe ended, and when the next one was due then */
    uint64_t changed_ms;               /* when it entered its state */
    unsigned sends;                    /* writes by clients since that probe */
    uint32_t rank;                     /* with `one_master`, the highest is preferred */
    uint64_t shunned_until_ms;         /* it has left a handshake unanswered, as at its limit of connections */
    struct timer timer;
    struct http_call call;
    bool calling;
    struct list pairs;
};

struct pair {
    struct balance *balance;
    struct net_conn client, server;
    bool client_open, server_open, server_connected; /* not yet closed; connected */
    struct target *target;
    uint64_t responded_ms; /* when the server last sent data; 0: the client has sent data since */
    bool has_responded;
    bool is_bound;        /* to its target; before that, `held` can go to another one */
    unsigned round_trips; /* how often the client has sent data after a response */
    unsigned tried;       /* bit set of targets */
    struct buf held;      /* the client's data, until it is bound */
    struct list link;
};

struct balance {
    const char *resting; /* file that names the target to drain; NULL: none is ever drained */
    const char *learned; /* file that caches the masters from the API; NULL: the targets are fixed */
    uint64_t epoch;      /* the newest that any target has had */
    struct timer learn, drain;
    unsigned learn_ms; /* interval of discovery, which grows while nothing changes */
    struct http_call learn_call;
    char learn_url[160];
    bool learning;
    struct uv_env *uv;
    struct env *env;
    struct net_listener listeners[LISTENERS_MAX];
    size_t listening; /* how many of them are open */
    struct tls *tls;
    struct tls_watch credentials;
    struct target targets[TARGETS_MAX];
    size_t target_count, connections;
    struct rate_limit refusal_warnings;
    unsigned next_target;
    bool one_master;
    struct target *chosen; /* NULL: none yet, or `one_master` is not set */
    uint64_t chosen_until_ms;
    uint64_t busy_until_ms;
    int64_t slow_s; /* the wall-clock time at which a target in use was last slow; 0: never */
    struct health_port health;
    bool closing;
};

/* --- forwarding --- */

static void pair_connect(struct pair *p);
static void close_check(struct balance *b);

static uint64_t now_ms_of(const struct target *t) { return clock_monotonic_ms(&t->balance->env->clock); }

static void probe_within(struct target *t, uint64_t delay_ms)
{
    if (timer_armed(&t->timer) && t->timer.deadline_ms > now_ms_of(t) + delay_ms)
        loop_timer_start(&t->balance->env->loop, &t->timer, delay_ms);
}

/* Ends the longer pause of an idle target. */
static void probe_soon(struct target *t)
{
    probe_within(t, PROBE_MS - MIN(now_ms_of(t) - t->probed_ms, (uint64_t)PROBE_MS));
}

static bool is_idle(const struct target *t)
{
    return t->state == TARGET_READY && t->liveness.failures == 0 && t->sends <= IDLE_SENDS_MAX &&
           now_ms_of(t) >= t->balance->busy_until_ms;
}

static bool chosen_is_ready(const struct balance *b) { return b->chosen != NULL && b->chosen->state == TARGET_READY; }

static bool is_spare(const struct target *t)
{
    return chosen_is_ready(t->balance) && t != t->balance->chosen && list_empty(&t->pairs);
}

static void choose(struct target *t)
{
    log_info(t->balance->env->log, "chose the API server for new connections", "address=%s", t->address);
    t->balance->chosen = t;
    t->balance->chosen_until_ms = now_ms_of(t) + CHOSEN_MS;
}

/* A response shows that an idle target is alive, so the probe that its request has brought forward can wait. */
static void probe_later(struct target *t)
{
    if (t->sends > 0 && timer_armed(&t->timer) && is_idle(t) && t->idle_until_ms > t->timer.deadline_ms)
        loop_timer_start(&t->balance->env->loop, &t->timer, t->idle_until_ms - MIN(t->idle_until_ms, now_ms_of(t)));
}

static void shun_if_silent(const struct pair *p)
{
    if (p->target != NULL && p->round_trips > 0 && !p->has_responded)
        p->target->shunned_until_ms = now_ms_of(p->target) + SHUNNED_MS;
}

static void pair_check(struct pair *p)
{
    if (p->client_open || p->server_open)
        return;
    struct balance *b = p->balance;
    shun_if_silent(p);
    b->connections--;
    list_remove(&p->link);
    buf_release(&p->held);
    mem_free(p);
    close_check(b);
}

static void other_close(struct pair *p, bool flush)
{
    struct net *net = &p->balance->env->net;
    p->client.close_gently = !p->server_open && !p->balance->closing; /* a slow client gets the server's last bytes */
    if (p->client_open)
        net_close(net, &p->client, flush);
    if (p->server_open)
        net_close(net, &p->server, flush);
}

static void forward(struct pair *p, struct net_conn *from, struct net_conn *to, struct slice bytes)
{
    struct net *net = &p->balance->env->net;
    net_write(net, to, &bytes, 1);
    if (to->write_bytes_pending > PENDING_BYTES_MAX)
        net_read_pause(net, from, true);
}

/* If on_accept has found no target, it could not yet close the connection. */
static void on_client_open(struct net_conn *c)
{
    struct pair *p = c->data;
    if (!p->server_open)
        other_close(p, false);
}

/* Until the server responds, a TLS client has sent no request. So no request is ever repeated. */
static void pair_bind(struct pair *p)
{
    p->is_bound = true;
    buf_release(&p->held);
}

static void on_client_read(struct net_conn *c, struct slice bytes)
{
    struct pair *p = c->data;
    p->round_trips += p->round_trips == 0 || p->responded_ms != 0;
    p->responded_ms = 0;
    if (!p->is_bound)
        buf_append_slice(&p->held, bytes);

    if (p->server_connected) {
        if (p->held.size > HELLO_BYTES_MAX)
            pair_bind(p);
        p->target->sends++;
        probe_within(p->target, PROBE_MS);
        forward(p, &p->client, &p->server, bytes);
        return;
    }
    if (p->held.size > PENDING_BYTES_MAX)
        net_read_pause(&p->balance->env->net, c, true);
}

static void on_client_close(struct net_conn *c, const struct err *why)
{
    (void)why;
    struct pair *p = c->data;
    p->client_open = false;
    other_close(p, true);
    pair_check(p);
}

static void on_client_drain(struct net_conn *c)
{
    struct pair *p = c->data;
    if (p->server_open && p->server_connected)
        net_read_pause(&p->balance->env->net, &p->server, false);
}

static void on_server_open(struct net_conn *c)
{
    struct pair *p = c->data;
    p->server_connected = true;
    if (p->held.size > 0) {
        struct slice held = buf_slice(&p->held);
        net_write(&p->balance->env->net, c, &held, 1);
    }
    if (p->client_open)
        net_read_pause(&p->balance->env->net, &p->client, false);
}

static void on_server_read(struct net_conn *c, struct slice bytes)
{
    struct pair *p = c->data;
    p->responded_ms = clock_monotonic_ms(&p->balance->env->clock);
    p->has_responded = true;
    pair_bind(p);
    p->target->liveness.received_ms = p->responded_ms;
    probe_later(p->target);
    if (p->client_open)
        forward(p, &p->server, &p->client, bytes);
}

static void on_server_drain(struct net_conn *c)
{
    struct pair *p = c->data;
    if (p->client_open)
        net_read_pause(&p->balance->env->net, &p->client, false);
}

static void on_server_close(struct net_conn *c, const struct err *why)
{
    (void)why;
    struct pair *p = c->data;
    if (p->server_connected)
        shun_if_silent(p);
    p->server_open = p->server_connected = false;
    p->target->idle_until_ms = 0;
    probe_soon(p->target);
    if (!p->is_bound && p->client_open && !p->balance->closing) {
        pair_connect(p);
        return;
    }
    other_close(p, true);
    pair_check(p);
}

static const struct net_conn_callbacks client_callbacks = {
    .on_open = on_client_open, .on_read = on_client_read, .on_close = on_client_close, .on_drain = on_client_drain};
static const struct net_conn_callbacks server_callbacks = {
    .on_open = on_server_open, .on_read = on_server_read, .on_close = on_server_close, .on_drain = on_server_drain};

/* With `one_master`: the chosen target first, and the shunned ones last. */
static int64_t preference(const struct target *t)
{
    const uint64_t now_ms = now_ms_of(t);
    if (now_ms < t->shunned_until_ms)
        return -(int64_t)t->shunned_until_ms;
    return t == t->balance->chosen && now_ms < t->balance->chosen_until_ms ? INT64_MAX : t->rank;
}

/* Chooses among the ready targets, then among those not known to be dead, then among the dead. After a recovery, a
 * target that has not responded may be an old master that has just booted. */
static struct target *target_choose(struct balance *b, unsigned tried)
{
    static const enum target_state order[] = {TARGET_READY, TARGET_LATE, TARGET_UNKNOWN, TARGET_UNREADY, TARGET_DEAD};
    unsigned next_target = b->next_target++;
    struct target *best = b->chosen;
    if (best == NULL || best->state != TARGET_UNKNOWN || tried != 0) /* clients stay together until its first probe */
        best = NULL;
    for (size_t o = 0; o < ARRAY_LEN(order) && best == NULL; o++)
        for (size_t i = 0; i < b->target_count; i++) {
            if (b->epoch > 0 && (order[o] == TARGET_UNKNOWN || order[o] == TARGET_DEAD))
                break;
            const size_t at = (next_target + i) % b->target_count;
            struct target *t = &b->targets[at];
            if (t->state == order[o] && (tried >> at & 1) == 0 &&
                (best == NULL || (b->one_master && preference(t) > preference(best))))
                best = t;
        }
    return best;
}

/* The last target that may work gets all the time that a slow link needs. */
static unsigned connect_timeout_ms(const struct pair *p)
{
    const struct balance *b = p->balance;
    for (size_t i = 0; i < b->target_count; i++)
        if ((p->tried >> i & 1) == 0 && b->targets[i].state != TARGET_OBSOLETE && b->targets[i].liveness.failures == 0)
            return liveness_timeout_ms(&p->target->liveness);
    return LIVENESS_TIMEOUT_MAX_MS;
}

static void pair_connect(struct pair *p)
{
    struct balance *b = p->balance;
    struct target *t = target_choose(b, p->tried);
    if (t == NULL) {
        other_close(p, false);
        pair_check(p);
        return;
    }
    p->tried |= 1U << (t - b->targets);
    p->target = t;
    if (b->one_master && t != b->chosen)
        choose(t);
    probe_soon(t);
    list_remove(&p->link);
    list_push_back(&t->pairs, &p->link);
    p->server = (struct net_conn){.callbacks = &server_callbacks, .data = p};
    p->server_open = true;
    struct net_connect_options o = {.address = t->address, .timeout_ms = connect_timeout_ms(p), .patient = true};
    net_connect(&b->env->net, &p->server, &o);
}

static struct net_conn *on_accept(struct net_listener *l)
{
    struct balance *b = l->data;
    const bool is_full = b->connections >= CONNECTIONS_MAX;
    if (is_full && rate_limit_take(&b->refusal_warnings, clock_monotonic_ms(&b->env->clock), 60000, 1))
        log_warn(b->env->log, "too many connections: new ones are refused", "limit=%d", CONNECTIONS_MAX);
    if (is_full || b->closing)
        return NULL;
    struct pair *p = NEW(struct pair);
    b->connections++;
    b->busy_until_ms = clock_monotonic_ms(&b->env->clock) + BUSY_MS;
    for (size_t i = 0; i < b->target_count; i++)
        if (!is_spare(&b->targets[i]))
            probe_soon(&b->targets[i]);
    p->balance = b;
    list_init(&p->link);
    p->client = (struct net_conn){.callbacks = &client_callbacks, .data = p};
    p->client_open = true;
    pair_connect(p);
    return &p->client;
}

/* --- probing --- */

static void cut(struct target *t, bool flush)
{
    LIST_FOR_EACH(at, &t->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (p->server_connected && p->is_bound)
            other_close(p, flush);
        else if (p->server_connected)
            net_close(&t->balance->env->net, &p->server, false);
    }
}

/* Connections that still wait for `t` go to `better`, even if they have tried it before. */
static void divert(struct target *t, const struct target *better)
{
    LIST_FOR_EACH(at, &t->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (!p->server_open || p->server_connected)
            continue;
        p->tried &= ~(1U << (better - t->balance->targets));
        net_close(&t->balance->env->net, &p->server, false);
    }
}

/* An upgrade names a master in this file before it stops it. The master then gets no new connections. */
static bool draining(const struct target *t)
{
    SCOPED(buf_release) struct buf text = {0};
    const char *file = t->balance->resting;
    return file != NULL && access(file, R_OK) == 0 && text_file_read(file, &text, NULL) == 0 &&
           slice_is(buf_slice(&text), t->address);
}

/* For API servers of the first release, which speak only HTTP/1.1 and stop without finishing their requests. Later ones
 * move their clients themselves. An HTTP/2 connection can look idle while a request is in flight. */
static void close_idle(struct target *t)
{
    const uint64_t now_ms = clock_monotonic_ms(&t->balance->env->clock);
    LIST_FOR_EACH(at, &t->pairs)
    {
        struct pair *p = container_of(at, struct pair, link);
        if (p->server_connected && p->round_trips >= ROUND_TRIPS_MIN && p->responded_ms != 0 &&
            now_ms - p->responded_ms >= QUIET_MS)
            other_close(p, true);
    }
}

static void state_set(struct target *t, enum target_state state)
{
    static const char *const texts[] = {"unknown", "ready", "late", "not ready", "dead", "obsolete"};
    if (t->state == state)
        return;
    t->state = state;
    t->changed_ms = now_ms_of(t);
    log_info(t->balance->env->log, "apiserver", "address=%s state=%s", t->address, texts[state]);
    if (state == TARGET_DEAD || state == TARGET_OBSOLETE)
        cut(t, false);
    if (t->balance->one_master && t->balance->chosen == NULL && state == TARGET_READY)
        choose(t);
    const bool needs_others = state == TARGET_UNREADY || (t == t->balance->chosen && state != TARGET_READY);
    for (size_t i = 0; needs_others && i < t->balance->target_count; i++)
        probe_soon(&t->balance->targets[i]); /* for has_alternative, and because a spare's state may be old */
    if (t->balance->learned != NULL && !t->balance->learning) {
        t->balance->learn_ms = LEARN_MIN_MS;
        loop_timer_start(&t->balance->env->loop, &t->balance->learn, PROBE_MS);
    }
}

static void close_check(struct balance *b)
{
    bool calling = false;
    for (size_t i = 0; i < b->target_count; i++)
        calling |= b->targets[i].calling;
    if (b->closing && !calling && b->connections == 0 && b->listening == 0)
        uv_env_stop(b->uv);
}

/* A newer epoch makes all other targets obsolete at once, not only at their next probe. */
static void epoch_take(struct target *t, uint64_t epoch)
{
    struct balance *b = t->balance;
    struct err err;
    if (epoch <= b->epoch)
        return;
    b->epoch = epoch;
    if (b->learned != NULL && epoch_save(b->learned, b->epoch, &err) != 0)
        log_warn(b->env->log, "cannot save the cluster's epoch", "why=\"%s\"", err.message);
    for (size_t i = 0; i < b->target_count; i++)
        if (&b->targets[i] != t && b->targets[i].state != TARGET_DEAD)
            state_set(&b->targets[i], TARGET_OBSOLETE);
}

static unsigned up_to(struct env *env, unsigned ms) { return ms / 2 + (unsigned)random_below(&env->random, ms / 2); }

/* After the first timeout the next probe follows at once, which makes up for an idle target's longer pause. */
static void probe_again(struct target *t, int status)
{
    struct env *env = t->balance->env;
    const bool has_closed = t->call.header_count > 0;
    unsigned delay_ms = t->state == TARGET_READY && status == ERR_TIMEOUT ? 0 : PROBE_MS;
    if (is_spare(t) && has_closed)
        delay_ms = up_to(env, SPARE_PROBE_MS);
    else if (is_idle(t))
        delay_ms = t->balance->one_master ? up_to(env, CHOSEN_PROBE_MS) : beat_delay_ms(&env->clock, IDLE_PROBE_MS, 0);
    t->sends = 0;
    t->probed_ms = now_ms_of(t);
    t->idle_until_ms = t->probed_ms + delay_ms;
    loop_timer_start(&env->loop, &t->timer, delay_ms);
}

static struct http_call call_to(const struct target *t, const char *url,
                                void (*done)(struct http_call *, int, const struct err *), void *data)
{
    static const struct http_header closes = {SLICE("Connection"), SLICE("close")};
    return (struct http_call){.method = "GET",
                              .url = url,
                              .headers = &closes,
                              .header_count = is_spare(t) ? 1 : 0,
                              .tls = t->balance->tls,
                              .timeout_ms = liveness_timeout_ms(&t->liveness),
                              .shares = true,
                              .done = done,
                              .data = data};
}

static void target_get(struct target *t, const char *path, void (*done)(struct http_call *, int, const struct err *))
{
    (void)snprintf(t->url, sizeof t->url, "https://%s%s", t->address, path); /* fits */
    t->calling = true;
    t->call = call_to(t, t->url, done, t);
    http_call_start(&t->balance->env->http, &t->call);
}

/* False: the load balancer is stopping. */
static bool target_end_call(struct target *t)
{
    t->calling = false;
    buf_release(&t->call.response);
    buf_release(&t->call.content_type);
    close_check(t->balance);
    return !t->balance->closing;
}

/* Has another target been seen ready since `t` failed? If not, a move would only interrupt exec sessions. */
static bool has_alternative(const struct target *t)
{
    const struct balance *b = t->balance;
    for (const struct target *other = b->targets; other < b->targets + b->target_count; other++)
        if (other->state == TARGET_READY && other->liveness.failures == 0 && other->probed_ms > t->changed_ms &&
            now_ms_of(t) - other->changed_ms >= SETTLE_MS)
            return true;
    return false;
}

/* A server that fails only other checks, as during its shutdown, keeps its connections. */
static void on_checks(struct http_call *call, int status, const struct err *why)
{
    (void)why; /* the next probe counts a failure */
    struct target *t = call->data;
    const bool lost = status == 0 && readyz_has_lost_store(buf_slice(&call->response));
    if (!target_end_call(t))
        return;
    if (lost && has_alternative(t))
        cut(t, true);
    probe_again(t, status);
}

static void leave_if_outdone(struct target *t)
{
    const struct balance *b = t->balance;
    for (const struct target *other = b->targets; other < b->targets + b->target_count; other++) {
        if (other->state != TARGET_READY || !liveness_is_outdone(&t->liveness, &other->liveness))
            continue;
        liveness_limit(&t->liveness, &other->liveness);
        state_set(t, TARGET_DEAD);
        divert(t, other);
        return;
    }
}

/* The file names the server. It also wakes the supervisor, which then publishes the host's report. */
static void note_slowness(const struct target *t)
{
    struct balance *b = t->balance;
    const int64_t now_s = (int64_t)clock_wall_ms(&b->env->clock) / 1000;
    const bool is_noted = now_s / SLOW_AGAIN_S == b->slow_s / SLOW_AGAIN_S;
    b->slow_s = now_s;
    if (b->learned == NULL || is_noted)
        return;

    struct err err;
    SCOPED_TEXT char *path = mem_printf("%s" SLOW_LINK_SUFFIX, b->learned);
    if (file_write(path, slice_str(t->address), 0644, &err) != 0)
        log_warn(b->env->log, "cannot record the slow link", "why=\"%s\"", err.message);
}

static size_t count_ready(const struct balance *b)
{
    size_t ready = 0;
    for (size_t i = 0; i < b->target_count; i++)
        ready += b->targets[i].state == TARGET_READY;
    return ready;
}

static void note_response(struct target *t, uint64_t epoch, bool is_ready)
{
    struct balance *b = t->balance;
    const bool was_slow = t->liveness.took_ms >= SLOW_RESPONSE_MS; /* one such probe may have met a restart */
    liveness_respond(&t->liveness, now_ms_of(t));
    if (was_slow && t->liveness.took_ms >= SLOW_RESPONSE_MS && !is_spare(t))
        note_slowness(t);

    if (epoch < b->epoch)
        state_set(t, TARGET_OBSOLETE);
    else if (t->state != TARGET_DEAD || t->liveness.probation == 0 || count_ready(b) == 0)
        state_set(t, is_ready ? TARGET_READY : TARGET_UNREADY);

    for (size_t i = 0; i < b->target_count; i++)
        leave_if_outdone(&b->targets[i]);
}

static void note_timeout(struct target *t)
{
    struct balance *b = t->balance;
    liveness_time_out(&t->liveness, now_ms_of(t));
    leave_if_outdone(t);
    if (liveness_is_silent(&t->liveness))
        state_set(t, TARGET_DEAD);
    else if (t->state == TARGET_READY && liveness_is_failing(&t->liveness))
        state_set(t, TARGET_LATE);

    const bool needs_comparison = t->state != TARGET_DEAD && t->liveness.failures > 0 && !is_spare(t);
    for (size_t i = 0; needs_comparison && i < b->target_count; i++)
        probe_soon(&b->targets[i]);
}

static void note_error(struct target *t, int status)
{
    liveness_fail(&t->liveness, now_ms_of(t));
    if (status == ERR_CONNECT || liveness_is_failing(&t->liveness))
        state_set(t, TARGET_DEAD);
}

static void on_probed(struct http_call *call, int status, const struct err *why)
{
    (void)why;
    struct target *t = call->data;
    const uint64_t epoch = status == 0 ? epoch_of(buf_slice(&call->response)) : 0;
    /* Probes keep to HTTP/1.1 for a minute after an upgrade, but then the response has the store's ID. */
    const bool is_first_release =
        status == 0 && !call->used_http2 && slice_has_prefix(buf_slice(&call->response), SLICE("ok"));
    if (!target_end_call(t))
        return;
    epoch_take(t, epoch);
    const bool resting = draining(t);
    if (resting && is_first_release)
        close_idle(t);
    if (status == 0)
        note_response(t, epoch, call->http_status == 200 && !resting);
    else if (status == ERR_TIMEOUT)
        note_timeout(t);
    else
        note_error(t, status);
    const bool can_move = !list_empty(&t->pairs) && has_alternative(t);
    if (can_move && t->state == TARGET_DEAD) /* it got these connections while no target was ready */
        cut(t, false);
    if (can_move && status == 0 && call->http_status != 200)
        target_get(t, "/readyz?verbose", on_checks); /* the store's ID has replaced the checks in this response */
    else
        probe_again(t, status);
}

static void on_probe(struct timer *timer)
{
    struct target *t = container_of(timer, struct target, timer);
    t->liveness.asked_ms = now_ms_of(t);
    target_get(t, "/readyz?store-id", on_probed);
}

/* --- discovery of masters --- */

/* A new slot, or once all are used, that of a former master. NULL: there is none. */
static struct target *target_slot(struct balance *b)
{
    if (b->target_count < TARGETS_MAX) {
        struct target *t = &b->targets[b->target_count++];
        t->balance = b;
        list_init(&t->pairs);
        timer_init(&t->timer, on_probe);
        return t;
    }
    for (struct target *t = b->targets; t < b->targets + TARGETS_MAX; t++)
        if ((t->state == TARGET_DEAD || t->state == TARGET_OBSOLETE) && !t->calling)
            return t;
    return NULL;
}

static int target_add(struct balance *b, struct slice address, struct err *reterr)
{
    struct target *t = address.size > 0 && address.size < sizeof b->targets[0].address ? target_slot(b) : NULL;
    if (t == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "--targets must list 1 to %d addresses as HOST:PORT", TARGETS_MAX);
    t->state = TARGET_UNKNOWN;
    t->liveness = liveness_new();
    t->rank = (uint32_t)random_u64(&b->env->random);
    (void)snprintf(t->address, sizeof t->address, "%.*s", SLICE_ARGS(address));
    loop_timer_start(&b->env->loop, &t->timer, 0);
    return 0;
}

static bool target_known(const struct balance *b, struct slice address)
{
    for (size_t i = 0; i < b->target_count; i++)
        if (slice_is(address, b->targets[i].address))
            return true;
    return false;
}

/* A master that has left stays a dead target until this process restarts, because its address may come back. */
static void learn(struct balance *b, struct slice response)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *endpoints = NULL;
    SCOPED(buf_release) struct buf all = {0}, before = {0};
    (void)json_parse(d, response, &endpoints, NULL); /* invalid JSON lists no masters */
    struct json_iterator i = json_iterate(json_get(json_element(json_get(endpoints, "subsets"), 0), "addresses"));
    while (json_next(&i)) {
        char address[80];
        ip_host_port(json_string_at(i.value, "ip"), 6443, address, sizeof address);
        buf_printf(&all, "%s%s", all.size > 0 ? "," : "", address);
        if (!target_known(b, slice_str(address)) && target_add(b, slice_str(address), NULL) == 0)
            b->learn_ms = LEARN_MIN_MS;
    }
    (void)text_file_read(b->learned, &before, NULL); /* absent at first */
    if (all.size > 0 && !slice_equal(buf_slice(&all), buf_slice(&before)))
        (void)file_write(b->learned, buf_slice(&all), 0644, NULL); /* the next discovery writes it again */
}

/* A host that knows fewer than three ready masters could lose them all while the cluster keeps its quorum. */
static bool knows_few(const struct balance *b) { return count_ready(b) < 3; }

static void on_learned(struct http_call *call, int status, const struct err *why)
{
    struct balance *b = call->data;
    (void)why; /* no master is available; retried below */
    b->learning = false;
    if (status == 0 && call->http_status == 200 && !b->closing)
        learn(b, buf_slice(&call->response));
    buf_release(&call->response);
    buf_release(&call->content_type);
    if (!b->closing)
        loop_timer_start(&b->env->loop, &b->learn, knows_few(b) ? LEARN_MIN_MS : b->learn_ms);
    b->learn_ms = backoff_next_ms(b->learn_ms, 0, LEARN_MAX_MS);
}

static void on_learn(struct timer *timer)
{
    struct balance *b = container_of(timer, struct balance, learn);
    const struct target *t = chosen_is_ready(b) ? b->chosen : target_choose(b, 0);
    if (t == NULL || t->state != TARGET_READY) {
        loop_timer_start(&b->env->loop, timer, PROBE_MS);
        return;
    }
    (void)snprintf(b->learn_url, sizeof b->learn_url, "https://%s/api/v1/namespaces/default/endpoints/kubernetes",
                   t->address);
    b->learning = true;
    b->learn_call = call_to(t, b->learn_url, on_learned, b);
    b->learn_call.timeout_ms += LEARN_STORE_MS;
    http_call_start(&b->env->http, &b->learn_call);
}

/* --- startup and shutdown --- */

static void on_listener_closed(struct net_listener *l)
{
    struct balance *b = l->data;
    b->listening--;
    close_check(b);
}

static void on_signal(void *arg)
{
    struct balance *b = arg;
    if (b->closing)
        return;
    b->closing = true;
    loop_timer_start(&b->env->loop, &b->drain, DRAIN_MS);
    for (size_t i = b->listening; i > 0; i--)
        net_listener_close(&b->env->net, &b->listeners[i - 1]);
    loop_timer_stop(&b->env->loop, &b->learn);
    if (b->learning)
        http_call_cancel(&b->env->http, &b->learn_call);
    for (size_t i = 0; i < b->target_count; i++) {
        loop_timer_stop(&b->env->loop, &b->targets[i].timer);
        if (b->targets[i].calling)
            http_call_cancel(&b->env->http, &b->targets[i].call);
    }
    close_check(b);
}

/* Connections that outlast a request, such as watches, close when the process exits. */
static void drained(struct timer *timer) { uv_env_stop(container_of(timer, struct balance, drain)->uv); }

static int targets_add(struct balance *b, const char *list, struct err *reterr)
{
    struct slice rest = slice_str(list);
    while (rest.size > 0) {
        struct slice one = slice_cut(&rest, ',');
        int rv = target_known(b, one) ? 0 : target_add(b, one, reterr);
        if (rv != 0)
            return rv;
    }
    return b->target_count > 0 ? 0 : err_set(reterr, ERR_BAD_REQUEST, "--targets is required: see keelson --help");
}

/* Addresses after the first may currently belong to another machine. */
static int listen_all(struct balance *b, const char *addresses, struct err *reterr)
{
    int rv = 0;
    for (struct slice rest = slice_str(addresses); rv == 0 && rest.size > 0;) {
        struct slice one = slice_cut(&rest, ',');
        if (b->listening == LISTENERS_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "--listen takes at most %d addresses as HOST:PORT", LISTENERS_MAX);
        struct net_listener *l = &b->listeners[b->listening];
        SCOPED_TEXT char *address = mem_slice_dup(one);
        *l = (struct net_listener){.on_accept = on_accept, .on_close = on_listener_closed, .data = b};
        rv = net_listen(&b->env->net, l,
                        &(struct net_listen_options){
                            .address = address, .patient = true, .shared = true, .absent = b->listening > 0},
                        reterr);
        b->listening += rv == 0;
    }
    return rv;
}

static bool is_listening(void *arg) { return ((struct balance *)arg)->listening > 0; }

static bool is_ready(void *arg) { return is_listening(arg) && count_ready(arg) > 0; }

static void print_wait(void *arg, struct buf *out)
{
    buf_append_str(out, ((struct balance *)arg)->closing ? "it is stopping" : "no API server is ready");
}

static void print_metrics(void *arg, struct buf *out)
{
    const struct balance *b = arg;
    buf_printf(out, "# TYPE keelson_balance_connections gauge\nkeelson_balance_connections %zu\n", b->connections);
    buf_printf(out, "# TYPE " SLOW_LINK_METRIC " gauge\n" SLOW_LINK_METRIC " %lld\n", (long long)b->slow_s);
    buf_append_str(out, "# TYPE keelson_balance_target_ready gauge\n");
    for (const struct target *t = b->targets; t < b->targets + b->target_count; t++)
        buf_printf(out, "keelson_balance_target_ready{address=\"%s\"} %d\n", t->address, t->state == TARGET_READY);
}

static int start(struct balance *b, const struct balancer_options *o, struct err *reterr)
{
    b->resting = o->resting;
    b->one_master = o->one_master;

    const int rv = listen_all(b, o->listen, reterr);
    return rv == 0 ? targets_add(b, o->targets, reterr) : rv;
}

int balancer_start(struct env *env, struct tls *tls, const struct balancer_options *o, struct err *reterr)
{
    struct balance *b = NEW(struct balance);
    b->env = env;
    b->tls = tls;
    return start(b, o, reterr);
}

int balancer_run(const struct balancer_options *o, struct err *reterr)
{
    struct balance *b = NEW(struct balance);
    struct tls_options files = {.certificate_file = o->cert, .key_file = o->key, .ca_file = o->ca};
    int rv = tls_new(&files, &b->tls, reterr);
    if (rv < 0)
        goto out;
    b->uv = uv_env_new("balance", LOG_INFO);
    version_log(uv_env_env(b->uv)->log);
    uv_env_add_http(b->uv);
    b->env = uv_env_env(b->uv);
    timer_init(&b->drain, drained);
    tls_watch_start(&b->credentials, b->env);
    tls_watch_add(&b->credentials, b->tls);
    rv = start(b, o, reterr);
    if (rv == 0 && o->learned != NULL) {
        struct buf known = {0};
        if (text_file_read(o->learned, &known, NULL) == 0)
            rv = targets_add(b, known.data, reterr);
        buf_release(&known);
        b->learned = o->learned;
        b->epoch = epoch_load(o->learned);
        b->learn_ms = LEARN_MIN_MS;
        timer_init(&b->learn, on_learn);
        loop_timer_start(&b->env->loop, &b->learn, PROBE_MS);
    }
    if (rv == 0) {
        health_port_open(
            &b->health, b->uv,
            &(struct health_options){
                .address = o->listen_http, .ready = is_ready, .waits = print_wait, .metrics = print_metrics, .arg = b});
        uv_notify_start(b->uv, is_listening, b);
        uv_env_run(b->uv, on_signal, b);
    }
out:
    tls_watch_stop(&b->credentials);
    tls_unref(b->tls);
    return rv; /* the exit frees memory and connections */
}
