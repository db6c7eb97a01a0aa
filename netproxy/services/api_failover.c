/* Probes the masters for the clients of the Service `kubernetes`; see api_failover.h.
 *
 * A connection is reset in two steps. Its entry in conntrack is deleted, and its client is made to send a packet. The
 * rules take that packet to another master, which does not know the connection and responds with RST. */
#include "common/base.h"
#include "netproxy/services/api_failover.h"

#include <stdio.h>

#include "common/closing.h"
#include "common/kube/readyz.h"
#include "common/mem.h"
#include "common/nft/conntrack.h"
#include "common/uv/uv_tcp_challenge.h"
#include "netproxy/services/api_masters.h"
#include "netproxy/services/relays.h"

#define ROUND_MS 1500
#define SURVEY_ROUNDS 3 /* the kernel walks its whole table for a survey */
#define WATCH_MS 250    /* while a master is silent */
#define PAUSE_MS 1000
#define PROBE_TIMEOUT_MS 8000
#define ADDRESS_MAX (IP_TEXT_MAX + 8)

struct probe {
    struct http_call call; /* its `data` is set while it is in flight */
    char url[ADDRESS_MAX + 24];
    bool is_avoided, is_abandoned; /* as the rules have it, or are about to */
};

/* A change of the verdicts passes these in order. No connection is reset while it could return to the same master. */
enum rules_state { RULES_OUTDATED, RULES_MADE, RULES_APPLIED };

struct api_failover {
    struct api_failover_options options;
    struct ip service; /* size 0: unknown */
    uint16_t port;
    struct api_masters masters;
    struct probe probes[API_MASTERS_MAX];
    struct map abandoned;
    struct conntrack_connections connections; /* the last survey found these */
    enum rules_state rules;
    struct timer round, watch;
    uint64_t surveyed_ms, watch_due_ms;
    size_t in_flight;
    bool survey_fails, is_closing;
    struct closing close;
};

static uint64_t now_ms_of(const struct api_failover *f) { return clock_monotonic_ms(&f->options.env->clock) + 1; }

static const char *address_text(const struct ip *address, uint16_t port, char text[ADDRESS_MAX])
{
    char host[IP_TEXT_MAX];
    ip_print(address, host);
    ip_host_port(slice_str(host), port, text, ADDRESS_MAX);
    return text;
}

/* --- connections --- */

static bool is_relayed(const struct api_failover *f)
{
    return f->options.relays != NULL && ip_family(&f->service) == IP_V4;
}

static bool leads_to(const struct conntrack_connection *c, const struct api_master *m)
{
    return c->reply.source_port == m->port && ip_order(&c->reply.source, &m->address) == 0;
}

static bool has_connections(const struct api_failover *f, const struct api_master *m)
{
    if (is_relayed(f))
        return relays_have_connections(f->options.relays, &f->service, f->port, &m->address, m->port);

    for (size_t i = 0; i < f->connections.count; i++)
        if (leads_to(&f->connections.list[i], m))
            return true;
    return false;
}

/* If the kernel does not tell, all masters count as used. */
static void survey(struct api_failover *f)
{
    struct err why;
    const bool fails = !is_relayed(f) && conntrack_list(&f->service, f->port, &f->connections, &why) != 0;
    if (fails && !f->survey_fails)
        log_warn(f->options.env->log, "cannot list the connections to the API", "reason=\"%s\"", why.message);
    f->survey_fails = fails;
    f->surveyed_ms = now_ms_of(f);

    for (size_t i = 0; i < API_MASTERS_MAX; i++) {
        struct api_master *m = &f->masters.list[i];
        m->is_used = m->address.size > 0 && (fails ? m->is_listed : has_connections(f, m));
        if (!m->is_listed && !m->is_used && f->probes[i].call.data == NULL)
            *m = (struct api_master){0};
    }
}

static int connection_reset(const struct conntrack_connection *c, struct err *reterr)
{
    const struct conntrack_tuple *t = &c->original;
    const int rv = conntrack_delete(t, reterr);
    if (rv != 0 || !c->is_established) /* the client repeats its SYN by itself */
        return rv;
    return tcp_challenge(&t->destination, t->destination_port, &t->source, t->source_port, reterr);
}

static void master_leave(struct api_failover *f, const struct api_master *m)
{
    char text[ADDRESS_MAX];
    struct err why;
    size_t count = is_relayed(f) ? relays_reset(f->options.relays, &f->service, f->port, &m->address, m->port) : 0;
    for (size_t i = 0; i < f->connections.count; i++) {
        if (!leads_to(&f->connections.list[i], m))
            continue;
        if (connection_reset(&f->connections.list[i], &why) == 0)
            count++;
        else
            log_warn(f->options.env->log, "cannot reset a connection to a failed master", "reason=\"%s\"", why.message);
    }

    if (count > 0)
        log_warn(f->options.env->log, "reset the connections to a failed master", "address=%s connections=%zu",
                 address_text(&m->address, m->port, text), count);
}

/* It uses the last survey, because IPVS deletes the entries with their real server. */
static void abandoned_leave(struct api_failover *f)
{
    if (f->rules != RULES_APPLIED)
        return;
    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        if (f->probes[i].is_abandoned)
            master_leave(f, &f->masters.list[i]);
    f->connections.count = 0;
}

/* --- verdicts --- */

/* False: nothing has changed. */
static bool verdicts_take(struct api_failover *f)
{
    static const char *const states[] = {"serving", "not ready", "without the store", "lost"};
    char service[ADDRESS_MAX], master[ADDRESS_MAX];
    bool has_changed = false;
    map_release(&f->abandoned);

    for (size_t i = 0; i < API_MASTERS_MAX; i++) {
        const struct api_master *m = &f->masters.list[i];
        struct probe *p = &f->probes[i];
        const bool avoids = api_master_is_avoided(&f->masters, m), abandons = api_master_is_abandoned(&f->masters, m);
        const bool differs = avoids != p->is_avoided || abandons != p->is_abandoned;
        p->is_avoided = avoids;
        p->is_abandoned = abandons;
        has_changed |= differs;

        if (differs && m->address.size > 0)
            log_info(f->options.env->log, "an endpoint of the Service kubernetes has changed",
                     "address=%s state=\"%s\" avoided=%d", address_text(&m->address, m->port, master), states[m->state],
                     avoids);
        if (abandons) {
            SCOPED_TEXT char *key = mem_printf("%s %s", address_text(&f->service, f->port, service),
                                               address_text(&m->address, m->port, master));
            map_put(&f->abandoned, slice_str(key), f);
        }
    }
    return has_changed;
}

static void verdicts_follow(struct api_failover *f)
{
    if (!verdicts_take(f))
        return;
    if (f->abandoned.size > 0)
        survey(f);
    f->rules = RULES_OUTDATED;
    f->options.changed(f->options.arg);
}

/* --- probes --- */

static void end_if_closed(struct api_failover *f)
{
    if (f->in_flight > 0)
        return;
    const struct closing closing = f->close;
    map_release(&f->abandoned);
    mem_free(f->connections.list);
    mem_free(f);
    closing_end(closing);
}

static enum api_master_state state_of(const struct http_call *call)
{
    if (call->http_status == 200)
        return API_MASTER_SERVING;
    return readyz_has_lost_store(buf_slice(&call->response)) ? API_MASTER_STORELESS : API_MASTER_UNREADY;
}

static bool awaits_verdict(const struct api_failover *f)
{
    for (const struct api_master *m = f->masters.list; m < f->masters.list + API_MASTERS_MAX; m++)
        if (m->silent_ms != 0 && m->state != API_MASTER_LOST)
            return true;
    return false;
}

static void on_probed(struct http_call *call, int status, UNUSED const struct err *why)
{
    struct api_failover *f = call->data;
    struct api_master *m = &f->masters.list[container_of(call, struct probe, call) - f->probes];
    if (status == 0)
        api_master_respond(&f->masters, m, state_of(call), now_ms_of(f));
    else
        api_master_fail(m, status, now_ms_of(f));

    buf_release(&call->response);
    buf_release(&call->content_type);
    call->data = NULL;
    f->in_flight--;
    if (f->is_closing) {
        end_if_closed(f);
        return;
    }

    if (!awaits_verdict(f))
        loop_timer_stop(&f->options.env->loop, &f->watch);
    verdicts_follow(f);
}

static void watch_in(struct api_failover *f, unsigned delay_ms)
{
    if (timer_armed(&f->watch) || !awaits_verdict(f))
        return;
    f->watch_due_ms = now_ms_of(f) + delay_ms;
    loop_timer_start(&f->options.env->loop, &f->watch, delay_ms);
}

static void probe_start(struct api_failover *f, size_t index)
{
    struct api_master *m = &f->masters.list[index];
    struct probe *p = &f->probes[index];
    char text[ADDRESS_MAX];
    if (p->call.data != NULL)
        return;

    (void)snprintf(p->url, sizeof p->url, "https://%s/readyz", address_text(&m->address, m->port, text));
    p->call = (struct http_call){.method = "GET",
                                 .url = p->url,
                                 .tls = f->options.tls,
                                 .timeout_ms = PROBE_TIMEOUT_MS,
                                 .shares = true,
                                 .done = on_probed,
                                 .data = f};
    api_master_ask(m, now_ms_of(f));
    f->in_flight++;
    http_call_start(&f->options.env->http, &p->call);
}

static void on_watch(struct timer *t)
{
    struct api_failover *f = container_of(t, struct api_failover, watch);
    const uint64_t now_ms = now_ms_of(f);
    api_masters_judge(&f->masters, now_ms > f->watch_due_ms + PAUSE_MS, now_ms);
    verdicts_follow(f);

    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        if (api_master_needs_comparison(&f->masters, &f->masters.list[i], now_ms))
            probe_start(f, i);
    watch_in(f, WATCH_MS);
}

static size_t count_masters(const struct api_failover *f)
{
    size_t count = 0;
    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        count += f->masters.list[i].address.size > 0;
    return count;
}

/* With one master, there is nowhere to go. */
static void on_round(struct timer *t)
{
    struct api_failover *f = container_of(t, struct api_failover, round);
    if (now_ms_of(f) + WATCH_MS >= f->surveyed_ms + SURVEY_ROUNDS * ROUND_MS && f->rules == RULES_APPLIED) {
        survey(f);
        verdicts_follow(f);
        abandoned_leave(f);
    }
    if (count_masters(f) < 2)
        return;

    bool is_needed[API_MASTERS_MAX], needs_any = false; /* decided first, because a probe in flight counts as silence */
    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        needs_any |= is_needed[i] = api_master_needs_probe(&f->masters, &f->masters.list[i]);
    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        if (is_needed[i])
            probe_start(f, i);

    watch_in(f, API_MASTER_SUSPECT_MS);
    loop_timer_start(&f->options.env->loop, t, needs_any ? ROUND_MS : SURVEY_ROUNDS * ROUND_MS);
}

/* --- rules --- */

/* Returns its index, or API_MASTERS_MAX if there is no room. */
static size_t master_list(struct api_failover *f, const struct rule_endpoint *e)
{
    struct ip address = {0};
    size_t at = API_MASTERS_MAX;
    (void)ip_read(slice_str(e->address), &address); /* the model has validated it */
    for (size_t i = 0; i < API_MASTERS_MAX; i++) {
        const struct api_master *m = &f->masters.list[i];
        if (m->address.size == 0 ? at == API_MASTERS_MAX : m->port == e->port && ip_order(&m->address, &address) == 0)
            at = i;
    }
    if (at == API_MASTERS_MAX)
        return at;

    f->masters.list[at].address = address;
    f->masters.list[at].port = e->port;
    f->masters.list[at].is_listed = true;
    return at;
}

static struct rule *cluster_rule(struct rules *rules)
{
    for (size_t i = 0; i < rules->count; i++)
        if (!rules->rules[i].external && rules->rules[i].protocol == RULE_TCP)
            return &rules->rules[i];
    return NULL;
}

void api_failover_filter(struct api_failover *f, enum ip_family family, struct rules *rules)
{
    struct rule *r = cluster_rule(rules);
    if (r == NULL && (f->service.size == 0 || ip_family(&f->service) != family))
        return;

    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        f->masters.list[i].is_listed = false;
    for (size_t i = 0; r != NULL && i < r->endpoint_count; i++)
        (void)master_list(f, &r->endpoints[i]); /* one beyond the limit is not watched */
    if (r != NULL && ip_read(slice_str(r->address), &f->service))
        f->port = r->port;

    (void)verdicts_take(f); /* these rules follow them */
    f->rules = RULES_MADE;
    if (!timer_armed(&f->round))
        loop_timer_start(&f->options.env->loop, &f->round, random_below(&f->options.env->random, ROUND_MS));
    if (r == NULL || r->endpoint_count == 0)
        return;

    struct rule_endpoint *kept = arena_alloc(&rules->arena, r->endpoint_count * sizeof *kept);
    size_t count = 0;
    for (size_t i = 0; i < r->endpoint_count; i++) {
        const size_t at = master_list(f, &r->endpoints[i]);
        if (at == API_MASTERS_MAX || !f->probes[at].is_avoided)
            kept[count++] = r->endpoints[i];
    }
    r->endpoints = kept;
    r->endpoint_count = count;
}

const struct map *api_failover_abandoned(const struct api_failover *f) { return &f->abandoned; }

void api_failover_applied(struct api_failover *f)
{
    if (f->rules != RULES_MADE)
        return;
    f->rules = RULES_APPLIED;
    abandoned_leave(f);
}

/* --- life cycle --- */

struct api_failover *api_failover_new(const struct api_failover_options *o)
{
    struct api_failover *f = NEW(struct api_failover);
    f->options = *o;
    timer_init(&f->round, on_round);
    timer_init(&f->watch, on_watch);
    return f;
}

static void on_closing(struct timer *t)
{
    struct api_failover *f = container_of(t, struct api_failover, round);
    f->in_flight--;
    end_if_closed(f);
}

void api_failover_close(struct api_failover *f, void (*closed)(void *arg), void *arg)
{
    struct env *env = f->options.env;
    closing_begin(&f->close, closed, arg);
    f->is_closing = true;
    loop_timer_stop(&env->loop, &f->watch);
    loop_timer_stop(&env->loop, &f->round);
    for (size_t i = 0; i < API_MASTERS_MAX; i++)
        if (f->probes[i].call.data != NULL)
            http_call_cancel(&env->http, &f->probes[i].call);

    f->in_flight++; /* `closed` must not run within this call */
    timer_init(&f->round, on_closing);
    loop_timer_start(&env->loop, &f->round, 0);
}
