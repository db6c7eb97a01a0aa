/* Collects what verdict.c judges of each master's host; see master_checks.h. */
#include "common/base.h"
#include "tools/keelson/health/master_checks.h"

#include <stdio.h>
#include <time.h>

#include "common/crypto/tls.h"
#include "common/env/clock.h"
#include "common/kube/fields.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/membership/clocks.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/process/clock.h"
#include "tools/keelson/state/files.h"

#define REQUEST_MS 5000
#define START_MS 3000
#define PINGS 20
#define LATE_PINGS 4
#define PAUSE_MS 500
#define BURST_MS 250
#define TIMINGS_MAX 4 /* per store: two, and one more for each late store of a minority */
#define DNS_METRICS "/api/v1/namespaces/kube-system/services/kube-dns:metrics/proxy/metrics"
#define LATE_MS 200 /* TCP's shortest wait before it repeats a packet */

static unsigned allowance_ms(const struct health_probe *f, size_t at)
{
    unsigned ms = 0;
    for (size_t i = 0; i < f->masters.count; i++)
        ms = MAX(ms, store_delays_allowance_ms(f->delays[i].round_trip_ms[at]));
    return ms;
}

static bool is_unsteady(struct api *a)
{
    struct err why;
    unsigned late = 0;

    for (unsigned i = 0; i < PINGS && late < LATE_PINGS; i++) {
        const uint64_t began_ms = clock_monotonic_ms(api_clock(a));
        if (api_text(a, "/livez", NULL, &why) == ERR_TIMEOUT)
            return true;
        late += clock_monotonic_ms(api_clock(a)) - began_ms >= LATE_MS;
    }
    return late == LATE_PINGS;
}

/* A store that runs in bursts may respond at once by chance, and it keeps no record of its pauses. So it is steady only
 * after two responses that are too far apart for one burst, and too close for a pause between them. Its status is the
 * first of them, so the other checks use up the time between the two. */
enum store_pace { PACE_STEADY, PACE_LATE, PACE_UNKNOWN };

static unsigned pause_before_next_ms(struct timing last, uint64_t now_ms)
{
    return BURST_MS - (unsigned)MIN(now_ms - last.ended_ms, (uint64_t)BURST_MS);
}

static enum store_pace pace_of(struct timing last, struct timing next)
{
    if (next.ended_ms - next.began_ms >= PAUSE_MS)
        return PACE_LATE;
    return next.ended_ms - last.began_ms < BURST_MS + PAUSE_MS ? PACE_STEADY : PACE_UNKNOWN;
}

static enum store_pace time_store(struct api *a, struct timing *last)
{
    const struct timing before = *last;
    sleep_ms(pause_before_next_ms(before, monotonic_ms()));

    const uint64_t began_ms = monotonic_ms();
    (void)api_text(a, "/metrics?component=store", NULL, &(struct err){0}); /* only its duration counts */
    *last = (struct timing){began_ms, monotonic_ms()};
    return pace_of(before, *last);
}

static void time_stores(struct api *const *apis, struct health_probe *f)
{
    enum store_pace paces[STORE_MEMBERS_MAX];
    struct timing last[STORE_MEMBERS_MAX];
    for (size_t at = 0; at < f->masters.count; at++) {
        const struct master_check *check = &f->checks[at];
        const bool is_timed =
            apis[at] != NULL && check->api.code == 0 && !check->is_unsteady && allowance_ms(f, at) == 0;
        paces[at] = is_timed ? PACE_UNKNOWN : PACE_STEADY;
        last[at] = f->masters_timing;
    }

    for (unsigned round = 0; round < TIMINGS_MAX; round++)
        for (size_t at = 0; at < f->masters.count; at++) {
            if (paces[at] == PACE_UNKNOWN)
                paces[at] = time_store(apis[at], &last[at]);
            f->checks[at].is_unsteady |= paces[at] == PACE_LATE;
        }
}

/* The API server relays their metrics. */
static void ask_processes(struct api *a, struct master_check *ret)
{
    static const char *const names[] = {"controllers", "scheduler", "balance", "keeper"};
    char path[64];
    struct err why;

    for (size_t i = 0; i < ARRAY_LEN(names) && ret->hung == NULL; i++) {
        (void)snprintf(path, sizeof path, "/metrics?component=%s", names[i]);
        const int status = api_text(a, path, NULL, &why);
        if (status == ERR_TIMEOUT)
            ret->hung = names[i];
        else if (status >= 500 && ret->absent == NULL)
            ret->absent = names[i];
    }
}

/* Returns false, and the first check that fails. Other facts show a store or a KMS plugin that fails. */
static bool seems_ready(struct api *a, struct err *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    const int status = api_text(a, "/readyz?exclude=kms-providers", &text, &(struct err){0});
    const bool is_own_fault = status == 500 && text.size > 0 && strstr(text.data, "[-]etcd ") == NULL;
    const char *failed = is_own_fault ? strstr(text.data, "[-]") : NULL;

    *ret = (struct err){0};
    if (failed != NULL)
        (void)err_set(ret, ERR_UNAVAILABLE, "%.*s", (int)strcspn(failed + 3, "\n"), failed + 3);
    return ret->code == 0;
}

/* An API server that has just started needs a moment. */
static void ask_readiness(struct api *a, struct err *ret)
{
    for (const uint64_t end_ms = monotonic_ms() + START_MS; !seems_ready(a, ret) && monotonic_ms() < end_ms;)
        sleep_ms(BURST_MS);
}

static void ask(struct api *a, struct health_probe *f, size_t at)
{
    struct master_check *ret = &f->checks[at];
    const bool is_near = allowance_ms(f, at) == 0; /* a slow link has its own warning */
    struct err why;
    int64_t theirs_s;
    if (api_text(a, "/livez", NULL, &why) != 200) {
        ret->api = why;
        return;
    }

    ret->is_unsteady = is_near && is_unsteady(a);
    if (ret->is_unsteady) /* a timeout would blame the wrong process */
        return;

    if (clocks_read(a, &theirs_s))
        ret->ahead_s = theirs_s - time(NULL);
    ask_readiness(a, &ret->ready);
    ask_processes(a, ret);
}

static bool is_ready_node(const struct json *nodes, const struct member_state *m)
{
    const struct slice host = membership_host(slice_str(m->address));
    for (struct json_iterator i = json_iterate(nodes); json_next(&i);)
        if (node_is_ready(i.value) && json_find(json_at(i.value, "status.addresses"), "address", host) != NULL)
            return true;
    return false;
}

/* A master that is no Node may still have routes. kubeadm's CoreDNS is a pod that shows it. */
static bool misses_pods(struct api *a, const struct health_probe *f, size_t at)
{
    if (f->checks[at].api.code != 0 || !kubelets_exist(f->nodes) || is_ready_node(f->nodes, &f->masters.list[at]))
        return false;

    struct err why;
    const int status = api_text(a, DNS_METRICS, NULL, &why);
    return status == ERR_TIMEOUT || (status >= 500 && strstr(why.message, "no endpoints") == NULL);
}

void master_checks_collect(const struct cluster *c, struct health_probe *f)
{
    ASSERT(c->installed);
    struct tls *tls = cluster_identity(c, "ca", "admin", NULL);
    struct api_server servers[STORE_MEMBERS_MAX];
    struct api *apis[STORE_MEMBERS_MAX] = {0};
    const size_t count = tls == NULL ? 0 : health_probe_api_servers(c, f, servers);

    for (const struct api_server *s = servers; s < servers + count; s++) {
        const unsigned more_ms = allowance_ms(f, s->member);
        apis[s->member] =
            api_open(&(struct api_options){.address = s->address, .tls = tls, .timeout_ms = REQUEST_MS + more_ms});
        ask(apis[s->member], f, s->member);
        f->checks[s->member].misses_pods =
            c->disable_dns && !c->host.trial && misses_pods(apis[s->member], f, s->member);
    }

    time_stores(apis, f);
    for (size_t at = 0; at < ARRAY_LEN(apis); at++)
        api_close(apis[at]);
    tls_unref(tls);
}
