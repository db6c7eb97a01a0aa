/* The masters' turns; see turn.h. */
#include "common/base.h"
#include "tools/keelson/upgrade/turn.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/env/clock.h"
#include "common/mem.h"
#include "tools/keelson/process/clock.h"
#include "tools/keelson/process/procedure.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/store/members.h"

#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
#define LEASE "keelson-upgrade"
#define LEASE_S 180                    /* how long a master that dies during its upgrade blocks the others */
#define SEEN_FILE "pids/upgrade-lease" /* "MONOTONIC-MS VERSION" */
#define RELEASE_TRIES 3
#define LAG_MAX 1000

int turn_open(struct turn *t, const struct cluster *c, struct err *reterr)
{
    *t = (struct turn){.c = c};
    if (cluster_has_master(c))
        t->api = cluster_admin(c, reterr);
    return cluster_has_master(c) && t->api == NULL ? ERR_TLS : 0;
}

void turn_close(struct turn *t) { api_close(t->api); }

static struct json *new_lease(struct json_doc *d, const char *holder, struct slice version)
{
    char now[TIME_TEXT_MAX];
    struct json *lease = json_new_object(d), *metadata = json_ensure_object(d, lease, "metadata"),
                *spec = json_ensure_object(d, lease, "spec");
    time_format((int64_t)time(NULL) * 1000000, 6, now);
    json_set_str(d, metadata, "name", LEASE);
    if (version.size > 0)
        json_set_string(d, metadata, "resourceVersion", version);
    json_set_str(d, spec, "holderIdentity", holder);
    json_set_int(d, spec, "leaseDurationSeconds", LEASE_S);
    json_set_str(d, spec, "renewTime", now);
    return lease;
}

/* The holder's clock may be wrong, so this host measures how long it has seen the same version. The measurement is in
 * a file, because a supervisor waits in several runs. */
static bool has_expired(const struct cluster *c, struct slice version)
{
    SCOPED(buf_release) struct buf seen = {0};
    char *rest = NULL, *text = mem_printf("%llu %.*s", (unsigned long long)monotonic_ms(), SLICE_ARGS(version));
    const uint64_t since_ms = state_read(c, SEEN_FILE, &seen) ? strtoull(seen.data, &rest, 10) : 0;
    const bool is_same = rest != NULL && *rest == ' ' && slice_is(version, rest + 1) && since_ms <= monotonic_ms();
    if (!is_same)
        (void)state_write(c, SEEN_FILE, slice_str(text), NULL); /* otherwise the wait times out */
    mem_free(text);
    return is_same && monotonic_ms() - since_ms > LEASE_S * 1000ULL;
}

static bool is_free(const struct json *lease, const struct cluster *c)
{
    const struct slice holder = json_string_at(lease, "spec.holderIdentity");
    return holder.size == 0 || slice_is(holder, c->host.name) ||
           has_expired(c, json_string_at(lease, "metadata.resourceVersion"));
}

static int wait_for(struct turn *t, struct slice holder, struct err *reterr)
{
    if (holder.size > 0 && !slice_is(holder, t->awaited)) {
        (void)snprintf(t->awaited, sizeof t->awaited, "%.*s", SLICE_ARGS(holder));
        (void)printf("waiting for %s to finish its upgrade or its change of settings\n", t->awaited);
    }
    (void)err_set(reterr, ERR_TIMEOUT, "%s has held the upgrade lease for too long: check that host", t->awaited);
    return STEP_WAITS;
}

int turn_take(struct turn *t, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *lease, *response;
    int status = api_request(t->api, "GET", LEASES "/" LEASE, NULL, d, &lease, reterr);
    struct json *own = new_lease(d, t->c->host.name, json_string_at(lease, "metadata.resourceVersion"));

    if (status == 404)
        status = api_request(t->api, "POST", LEASES, own, d, &response, reterr);
    else if (status == 200)
        status = is_free(lease, t->c) ? api_request(t->api, "PUT", LEASES "/" LEASE, own, d, &response, reterr) : 409;

    const int rv =
        status == 409 ? wait_for(t, json_string_at(lease, "spec.holderIdentity"), reterr) : api_result(status, reterr);
    t->is_held = rv == 0;
    t->has_failed = rv != 0;
    return rv;
}

/* Retries, because the API server has just restarted, and a Lease that stays held blocks the other masters. */
void turn_release(struct turn *t)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *lease, *response;
    struct err why;
    int status = 0;
    for (unsigned i = 0; i < RELEASE_TRIES && status != 200 && status != 404 && status != ERR_CANCELED; i++) {
        sleep_ms(i == 0 ? 0 : 500);
        status = api_request(t->api, "GET", LEASES "/" LEASE, NULL, d, &lease, &why);
        if (status == 200 && slice_is(json_string_at(lease, "spec.holderIdentity"), t->c->host.name))
            status =
                api_request(t->api, "PUT", LEASES "/" LEASE,
                            new_lease(d, "", json_string_at(lease, "metadata.resourceVersion")), d, &response, &why);
    }
    if (status != 200 && status != 404)
        (void)fprintf(stderr, "keelson: warning: other masters may wait %d minutes for the upgrade lease: %s\n",
                      LEASE_S / 60, why.message);
    t->is_held = false;
}

static const char *trouble_of(const struct member_state *m)
{
    if (!m->responds)
        return "does not respond";
    return m->is_lossy ? "loses packets" : "has not caught up";
}

int masters_check_health(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    int rv = members_fetch(c, &s, reterr);
    for (size_t i = 0; rv == 0 && i < s.count; i++)
        if (!s.list[i].responds || s.list[i].is_learner || s.list[i].is_stuck || s.list[i].lag > LAG_MAX)
            rv = err_set(reterr, ERR_UNAVAILABLE, "the master %s %s: nothing is restarted until it is healthy",
                         s.list[i].name, trouble_of(&s.list[i]));
    return rv;
}
