/* Which apiservers are alive, and with them the endpoints of the Service `kubernetes`, and the Service when it is
 * deleted.
 *
 *   idle ──timer──▶ beating (own key put, all keys read) ──▶ service ──▶ endpoints ──▶ slice ──▶ idle
 *
 * Each replica puts /registry/masterleases/ADDRESS every MASTER_BEAT_MS. One whose key has not changed for
 * MASTER_SILENCE_MS of this replica's own clock counts as gone, so no two clocks are compared. Its key is then deleted:
 * a replica that starts later would take it for a live one. Of several processes only the first writes. */
#include "common/base.h"

#include "apiserver/cluster/bootstrap_objects.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/release.h"
#include "apiserver/cluster/roll_call.h"
#include "apiserver/cluster/self.h"
#include "apiserver/encryption/kms.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/request/request.h"
#include "common/env/beat.h"
#include "common/kube/encryption_digest.h"
#include "common/mem.h"
#include "common/siblings.h"
#include "common/transition.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MASTERS_MAX 32
#define MASTER_BEAT_MS 3000
#define MASTER_SILENCE_MS 10000
#define KEYS_KNOWN_MS 10000 /* for a master's reload, its beat, and the beat that reads it */
#define WRITES_PER_BEAT 3   /* its key, the endpoints and the slice; a slow store prolongs the silence by so many writes */
#define MASTER_ADDRESS_MAX 48

struct master {
    char address[MASTER_ADDRESS_MAX];
    int64_t revision; /* of its key when it last changed */
    uint64_t changed_ms;
    bool alive; /* one that fell silent is remembered: its old key must not look like news */
    bool stored; /* its key was in the last response */
};

/* A call of the store; outlives masters when the apiserver closes meanwhile. */
struct beat {
    struct store_call call;
    struct apiserver *api;
    uint64_t began_ms;
    struct deferred over;
};

enum masters_step {
    MASTERS_IDLE,
    MASTERS_BEATING,
    MASTERS_SERVICE,
    MASTERS_ENDPOINTS,
    MASTERS_SLICE,
    MASTERS_SLICE_CREATE
};

struct masters {
    struct apiserver *api;
    enum masters_step step;
    struct timer timer;
    struct self_call call;
    struct roll_calls roll_calls;
    struct beat *beat; /* under way, or NULL */
    struct master seen[MASTERS_MAX];
    size_t seen_count;
    uint64_t beats;
    /* The digest of the encryption keys that all masters stated at the last beat. Empty: they differ, or are unknown. */
    char keys[ENCRYPTION_DIGEST_TEXT];
    char address[MASTER_ADDRESS_MAX];
    int port;
    enum ip_family family;
};

static void again(struct masters *m)
{
    TRANSITION(m->step, FROM(MASTERS_BEATING, MASTERS_SERVICE, MASTERS_ENDPOINTS, MASTERS_SLICE, MASTERS_SLICE_CREATE), MASTERS_IDLE);
    loop_timer_start(&m->api->env->loop, &m->timer, beat_delay_ms(&m->api->env->clock, MASTER_BEAT_MS, 0));
}

void masters_wake(struct apiserver *a)
{
    if (a->masters != NULL && a->masters->step == MASTERS_IDLE)
        loop_timer_start(&a->env->loop, &a->masters->timer, 0);
}

void masters_stop(struct apiserver *a)
{
    if (a->masters == NULL)
        return;
    loop_timer_stop(&a->env->loop, &a->masters->timer);
    if (a->masters->beat != NULL)
        store_cancel(a->store, &a->masters->beat->call);
}

void masters_free(struct masters *m)
{
    if (m == NULL)
        return;
    self_release(&m->call);
    roll_calls_release(&m->roll_calls);
    mem_free(m);
}

struct roll_calls *masters_roll_calls(const struct apiserver *a) { return a->masters == NULL ? NULL : &a->masters->roll_calls; }

bool masters_have_another(const struct apiserver *a)
{
    const struct masters *m = a->masters;
    for (size_t i = 0; m != NULL && i < m->seen_count; i++)
        if (m->seen[i].alive && strcmp(m->seen[i].address, m->address) != 0)
            return true;
    return false;
}

static int by_address(const void *a, const void *b)
{
    return strcmp(((const struct master *)a)->address, ((const struct master *)b)->address);
}

static void note(struct masters *m, struct slice address, int64_t revision, uint64_t now)
{
    for (size_t i = 0; i < m->seen_count; i++) {
        struct master *seen = &m->seen[i];
        if (!slice_is(address, seen->address))
            continue;
        if (seen->revision != revision)
            seen->changed_ms = now;
        seen->revision = revision;
        seen->stored = true;
        return;
    }
    if (m->seen_count == MASTERS_MAX || address.size >= MASTER_ADDRESS_MAX)
        return; /* more than the bound: the others are endpoints already */
    struct master *made = &m->seen[m->seen_count++];
    *made = (struct master){.revision = revision, .changed_ms = now, .stored = true};
    memcpy(made->address, address.data, address.size);
}

/* Without its key, a master that returns is news again. */
static void forget_departed(struct masters *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->seen_count; i++)
        if (m->seen[i].stored || m->seen[i].alive)
            m->seen[kept++] = m->seen[i];
    m->seen_count = kept;
}

static void judge_silence(struct masters *m, uint64_t now, uint64_t write_ms)
{
    for (size_t i = 0; i < m->seen_count; i++) {
        struct master *seen = &m->seen[i];
        const bool was_alive = seen->alive;
        const uint64_t limit_ms = MASTER_SILENCE_MS + (was_alive ? WRITES_PER_BEAT * write_ms : 0);
        seen->alive = now - seen->changed_ms < limit_ms || strcmp(seen->address, m->address) == 0;
        for (size_t n = 0; was_alive && !seen->alive && n < ROLL_CALL_LEASES; n++)
            roll_call_start(&m->roll_calls.of_standby[n]); /* a standby may have run on its host */
    }
    qsort(m->seen, m->seen_count, sizeof m->seen[0], by_address);
}

static const struct json *current(struct masters *m, const struct kind *k, struct json_doc *d)
{
    struct json *tree = NULL;
    const struct watch_cache *c = m->api->caches[kinds_index(k)];
    struct cached *o;
    /* If it is unknown, the caller writes it, which changes nothing if it is right. */
    if (watch_cache_get(c, SLICE("default/kubernetes"), &o) != CACHE_FOUND || json_parse(d, bytes_slice(o->json), &tree, NULL) != 0)
        return NULL;
    return tree;
}

/* True when the cached object lacks nothing of what `field` should be. */
static bool agrees(struct masters *m, const struct kind *k, const char *field, struct slice wanted)
{
    struct json_doc *d = json_doc_new();
    const struct json *tree = current(m, k, d);
    struct json *want = NULL;
    int code = json_parse(d, wanted, &want, NULL);
    ASSERT(code == 0); /* written here */
    bool same = tree != NULL && json_equal(json_get(tree, field), want);
    json_doc_free(d);
    return same;
}

static void subsets_text(const struct masters *m, struct buf *out)
{
    const char *comma = "";
    buf_append_str(out, "[{\"addresses\":[");
    for (size_t i = 0; i < m->seen_count; i++) {
        if (!m->seen[i].alive)
            continue;
        buf_printf(out, "%s{\"ip\":\"%s\"}", comma, m->seen[i].address);
        comma = ",";
    }
    buf_printf(out, "],\"ports\":[{\"name\":\"https\",\"port\":%d,\"protocol\":\"TCP\"}]}]", m->port);
}

static void endpoints_list(const struct masters *m, struct buf *out)
{
    const char *comma = "";
    buf_append_char(out, '[');
    for (size_t i = 0; i < m->seen_count; i++) {
        if (!m->seen[i].alive)
            continue;
        buf_printf(out, "%s{\"addresses\":[\"%s\"],\"conditions\":{\"ready\":true}}", comma, m->seen[i].address);
        comma = ",";
    }
    buf_append_char(out, ']');
}

static void write_slice(struct masters *m, bool create)
{
    struct buf list = {0};
    endpoints_list(m, &list);
    bool there = !create && agrees(m, &kind_endpoint_slice, "endpoints", buf_slice(&list));
    if (there) {
        again(m);
    } else {
        TRANSITION(m->step, FROM(MASTERS_BEATING, MASTERS_SERVICE, MASTERS_ENDPOINTS, MASTERS_SLICE), create ? MASTERS_SLICE_CREATE : MASTERS_SLICE);
        buf_reset(&m->call.path);
        buf_printf(&m->call.path, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices%s",
                   create ? "" : "/kubernetes");
        buf_reset(&m->call.body);
        buf_printf(&m->call.body,
                   "{\"metadata\":{\"name\":\"kubernetes\",\"labels\":{\"kubernetes.io/service-name\":\"kubernetes\"}},"
                   "\"addressType\":\"%s\",\"endpoints\":%s,\"ports\":[{\"name\":\"https\",\"port\":%d,\"protocol\":"
                   "\"TCP\"}]}",
                   ip_family_name(m->family), list.data, m->port);
        self_send(&m->call, create ? "POST" : "PUT");
    }
    buf_release(&list);
}

/* Validation refuses such an address as an endpoint. */
static bool is_on_loopback(const struct masters *m)
{
    return slice_has_prefix(slice_str(m->address), SLICE("127.")) || strcmp(m->address, "::1") == 0;
}

static void write_endpoints(struct masters *m)
{
    if (is_on_loopback(m)) {
        again(m);
        return;
    }

    struct buf subsets = {0};
    subsets_text(m, &subsets);
    if (agrees(m, &kind_endpoints, "subsets", buf_slice(&subsets))) {
        write_slice(m, false);
    } else {
        TRANSITION(m->step, FROM(MASTERS_BEATING, MASTERS_SERVICE), MASTERS_ENDPOINTS);
        buf_reset(&m->call.path);
        buf_append_str(&m->call.path, "/api/v1/namespaces/default/endpoints/kubernetes");
        buf_reset(&m->call.body);
        buf_printf(&m->call.body,
                   "{\"metadata\":{\"name\":\"kubernetes\",\"labels\":{\"endpointslice.kubernetes.io/skip-mirror\":"
                   "\"true\"}},\"subsets\":%s}",
                   subsets.data);
        self_send(&m->call, "PUT");
    }
    buf_release(&subsets);
}

static void write_service(struct masters *m)
{
    const struct watch_cache *c = m->api->caches[kinds_index(&kind_service)];
    struct cached *service;
    if (watch_cache_get(c, SLICE("default/kubernetes"), &service) != CACHE_ABSENT) {
        write_endpoints(m);
        return;
    }
    TRANSITION(m->step, FROM(MASTERS_BEATING), MASTERS_SERVICE);
    buf_reset(&m->call.path);
    buf_append_str(&m->call.path, "/api/v1/namespaces/default/services");
    buf_reset(&m->call.body);
    char address[IP_TEXT_MAX];
    masters_service_address(m->api, address);
    bootstrap_service_print(address, (unsigned)m->port, &m->call.body);
    self_send(&m->call, "POST");
}

static void masters_answered(struct self_call *c, int status, struct slice body)
{
    struct masters *m = container_of(c, struct masters, call);
    bool good = status == 200 || status == 201;
    if (m->step == MASTERS_SERVICE && (good || status == 409)) {
        write_endpoints(m);
    } else if (good && m->step == MASTERS_ENDPOINTS) {
        write_slice(m, false);
    } else if (status == 404 && m->step == MASTERS_SLICE) {
        write_slice(m, true);
    } else {
        if (!good && status != 409) /* 409: another replica wrote the same */
            log_warn(m->api->env->log, "cannot write the Service kubernetes or its endpoints", "status=%d why=\"%.*s\"",
                     status, (int)MIN(body.size, (size_t)200), body.data);
        again(m);
    }
}

static void note_keys(struct masters *m, const struct kv_range_result *leases)
{
    SCOPED_TEXT char *own = vault_identify_keys(m->api->vault);
    SCOPED_TEXT char *member = mem_printf("\"keys\":\"%s\"", own);
    bool same = true;
    for (const struct kv *kv = leases->kvs; kv < leases->kvs + leases->kv_count; kv++)
        same = same && memmem(kv->value.data, kv->value.size, member, strlen(member)) != NULL;
    (void)snprintf(m->keys, sizeof m->keys, "%s", same ? own : ""); /* fits */
}

const char *masters_doubt_keys(const struct apiserver *a, int64_t age_ms)
{
    SCOPED_TEXT char *own = vault_identify_keys(a->vault);
    if (!vault_is_current(a->vault))
        return "a master has not loaded its changed encryption configuration";
    if (!vault_healthy(a->vault))
        return "a KMS plugin is not healthy";
    if (vault_has_kms(a->vault) && age_ms < KMS_POLL_MS + KEYS_KNOWN_MS)
        return "the masters may not have asked their KMS plugins for the newest key yet";
    if (a->masters != NULL && strcmp(a->masters->keys, own) != 0)
        return "the masters' encryption configurations differ, or their KMS plugins name different keys";
    if (masters_have_another(a) && age_ms < KEYS_KNOWN_MS)
        return "the other masters may not have stated their newest keys yet";
    return NULL;
}

static void beat_over(struct deferred *d)
{
    struct beat *b = container_of(d, struct beat, over);
    api_op_end(b->api);
    mem_free(b);
}

static void beat_done(struct store_call *call, int status, const struct err *why)
{
    struct beat *b = container_of(call, struct beat, call);
    struct apiserver *a = b->api;
    struct masters *m = a->masters;
    uint64_t now = clock_monotonic_ms(&a->env->clock);
    loop_defer(&a->env->loop, &b->over);
    m->beat = NULL;
    if (a->closing)
        return;
    if (status != 0) {
        log_warn(a->env->log, "cannot renew this apiserver's registration in the store", "why=\"%s\"",
                 why == NULL ? err_text(status) : why->message);
        again(m);
        return;
    }
    const struct kv_range_result *all = &call->txn.results[siblings_is_first(a->siblings) ? 1 : 0].range;
    for (size_t i = 0; i < m->seen_count; i++)
        m->seen[i].stored = false;
    for (size_t i = 0; i < all->kv_count; i++)
        note(m, slice_from(all->kvs[i].key, strlen(LEASE_PREFIX)), all->kvs[i].mod_revision, now);
    judge_silence(m, now, now - b->began_ms);
    forget_departed(m);
    note_keys(m, all);
    release_observe(a, all, &call->txn.results[siblings_is_first(a->siblings) ? 2 : 1].range);
    if (a->bootstrapped && siblings_is_first(a->siblings))
        write_service(m);
    else
        again(m);
}

static void masters_beat(struct timer *t)
{
    struct masters *m = container_of(t, struct masters, timer);
    struct apiserver *a = m->api;
    struct beat *b = m->beat = NEW(struct beat);
    struct buf key = {0}, value = {0};
    SCOPED_TEXT char *keys = vault_identify_keys(a->vault);
    b->api = a;
    b->began_ms = clock_monotonic_ms(&a->env->clock);
    b->call.done = beat_done;
    b->call.purpose = STORE_FOR_UPKEEP;
    deferred_init(&b->over, beat_over);
    a->ops_open++;
    TRANSITION(m->step, FROM(MASTERS_IDLE), MASTERS_BEATING);
    buf_printf(&key, LEASE_PREFIX "%s", m->address);
    buf_printf(&value, "{\"address\":\"%s\",\"port\":%d,\"minor\":%u,\"keys\":\"%s\",\"beat\":%" PRIu64 "}", m->address, m->port,
               release_own_minor(a), keys, ++m->beats);
    char silent[sizeof LEASE_PREFIX + MASTER_ADDRESS_MAX] = "";
    for (size_t i = 0; i < m->seen_count; i++) /* one in each beat */
        if (m->seen[i].stored && !m->seen[i].alive)
            (void)snprintf(silent, sizeof silent, LEASE_PREFIX "%s", m->seen[i].address);
    struct kv_op ops[4] = {
        {.kind = KV_OP_PUT, .put = {.key = buf_slice(&key), .value = buf_slice(&value)}},
        {.kind = KV_OP_RANGE,
         .range = {.span = {SLICE(LEASE_PREFIX), SLICE("/registry/masterleases0")}, .limit = 128}},
        {.kind = KV_OP_RANGE, .range = {.span = {.key = SLICE(RELEASE_KEY)}}},
        {.kind = KV_OP_DELETE, .delete = {.span = {.key = slice_str(silent)}}},
    };
    struct kv_txn txn = {.success = ops, .success_count = silent[0] == '\0' ? 3 : 4};
    if (!siblings_is_first(a->siblings))
        txn = (struct kv_txn){.success = ops + 1, .success_count = 2};
    store_txn(a->store, &b->call, &txn, STORE_TIMEOUT_MS);
    buf_release(&key);
    buf_release(&value);
}

/* "10.0.0.11:6443" or "[fd00::11]:6443" */
static bool read_advertised(const char *text, struct ip *ret)
{
    const char *colon = text == NULL ? NULL : strrchr(text, ':');
    struct slice host = slice_of(text, colon == NULL ? 0 : (size_t)(colon - text));
    const bool brackets = host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
    if (brackets)
        host = slice_of(host.data + 1, host.size - 2);
    return ip_read(host, ret) && brackets == (ip_family(ret) == IP_V6);
}

/* Of the family that the apiservers have, if Services have it: only then its endpoints are behind it. */
void masters_service_address(const struct apiserver *a, char ret[IP_TEXT_MAX])
{
    const struct service_networks *n = &a->service_networks;
    const struct service_network *same = NULL;
    struct ip own;
    if (read_advertised(a->advertise, &own))
        same = service_network_of(n, ip_family(&own));
    service_network_address(same == NULL ? &n->list[0] : same, 0, ret);
}

void masters_start(struct apiserver *a)
{
    struct ip own;
    if (!read_advertised(a->advertise, &own)) {
        log_warn(a->env->log, "the Service kubernetes gets no endpoints: --advertise is not a numeric HOST:PORT",
                 "advertise=%s", a->advertise);
        return;
    }
    if (service_network_of(&a->service_networks, ip_family(&own)) == NULL)
        log_warn(a->env->log, "pods cannot reach the apiservers through the Service kubernetes: its cluster IP and --advertise are in different IP families",
                 "advertise=%s network=%s", a->advertise, a->service_networks.list[0].text);
    struct masters *m = NEW(struct masters);
    m->api = a;
    m->family = ip_family(&own);
    ip_print(&own, m->address);
    if (is_on_loopback(m))
        log_warn(a->env->log, "the Service kubernetes gets no endpoints: --advertise is a loopback address",
                 "advertise=%s", a->advertise);
    m->port = (int)strtol(strrchr(a->advertise, ':') + 1, NULL, 10);
    self_init(&m->call, a, masters_answered);
    roll_calls_init(&m->roll_calls, a);
    timer_init(&m->timer, masters_beat);
    a->masters = m;
    loop_timer_start(&a->env->loop, &m->timer, 0);
}
