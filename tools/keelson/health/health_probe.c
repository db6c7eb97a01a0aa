/* Asks the stores and the API for what verdict.c judges. */
#include "common/base.h"
#include "tools/keelson/health/verdict.h"

#include <stdio.h>
#include <time.h>

#include "common/crypto/tls.h"
#include "common/env/clock.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/health/duplicates.h"
#include "tools/keelson/health/encryption.h"
#include "tools/keelson/health/master_checks.h"
#include "tools/keelson/health/pod_starts.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/health/slow_responses.h"
#include "tools/keelson/pki/rotation.h"
#include "tools/keelson/process/clock.h"

#define REQUEST_MS 8000   /* only members that have just responded are asked, so a late one is slow */
#define SETTLE_MS 5000    /* longer than an election, or than a restarted member needs to find its leader */
#define HANDOVER_MS 10000 /* longer than another master needs to take the virtual address */
#define POLL_MS 100

/* Each member reports only its own alarms, through etcd's API. A member that refuses the request has none here. */
static struct member_alarms alarms_of(const struct member_state *m, struct tls *tls, struct json_doc *d)
{
    SCOPED_API struct api *a =
        api_open(&(struct api_options){.address = m->address, .tls = tls, .timeout_ms = REQUEST_MS});
    struct member_alarms found = {0};
    struct json *response = NULL;
    struct err why;
    (void)api_request(a, "POST", "/v3/maintenance/alarm", json_new_object(d), d, &response, &why);
    struct json_iterator i = json_iterate(json_get(response, "alarms"));
    while (json_next(&i)) {
        found.no_space |= slice_is(json_string_at(i.value, "alarm"), "NOSPACE");
        found.corrupt |= slice_is(json_string_at(i.value, "alarm"), "CORRUPT");
    }
    return found;
}

/* The store refuses a put in either branch of a transaction, so the branch that is never taken tests it without
 * changing a key. */
static void probe_write(const struct cluster *c, struct err *ret)
{
    const struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = SLICE("keelson/probe")}};
    const struct kv_op never = {.kind = KV_OP_TXN, .txn = {.failure = &put, .failure_count = 1}};
    struct err why;
    if (members_do(c, &never, NULL, &why) != 0 &&
        why.code != ERR_PERMISSION) /* with etcd's users, it may lack rights */
        *ret = why;
}

static bool may_be_settling(const struct members_state *s)
{
    size_t responding = 0;
    bool waits = false;
    for (const struct member_state *m = s->list; m < s->list + s->count; m++) {
        responding += m->responds;
        waits |= m->is_leaderless || m->is_stuck;
    }
    return waits && responding > s->count / 2;
}

/* Healthy members lack a leader for a moment after each start and election. Only a lasting state is a problem. */
static int fetch_settled_members(const struct cluster *c, struct members_state *ret, struct err *reterr)
{
    const uint64_t end_ms = monotonic_ms() + SETTLE_MS;
    int rv;
    while ((rv = members_fetch(c, ret, reterr)) == 0 && may_be_settling(ret) && monotonic_ms() < end_ms)
        sleep_ms(POLL_MS);
    return rv;
}

static void collect_store(const struct cluster *c, struct health_probe *f)
{
    struct err why;
    bool led = false;
    const uint64_t began_ms = monotonic_ms();
    if (fetch_settled_members(c, &f->masters, &why) != 0) {
        f->store = why;
        return;
    }
    f->masters_timing = (struct timing){began_ms, monotonic_ms()};
    struct tls *tls = cluster_identity(c, "store-ca", c->host.witness ? "store-witness" : "store-client", NULL);
    for (size_t i = 0; i < f->masters.count; i++) {
        const struct member_state *m = &f->masters.list[i];
        led |= m->responds && !m->is_leaderless; /* the leader may be out of reach only for this command */
        if (tls == NULL || !m->responds)
            continue;
        f->alarms[i] = alarms_of(m, tls, f->d);
        f->delays[i] = store_delays_fetch(&f->masters, m->address, tls, REQUEST_MS);
    }
    tls_unref(tls);
    if (!led)
        (void)err_set(&f->write, ERR_UNAVAILABLE, "it has no leader");
    else if (c->installed && !c->host.witness && f->masters.needed == 0)
        probe_write(c, &f->write);
}

static const struct json *get(struct api *a, const char *path, struct health_probe *f)
{
    struct json *response;
    struct err why;
    if (f->api.code != 0)
        return NULL;
    const int status = api_request(a, "GET", path, NULL, f->d, &response, &why);
    if (status != 200 && status != 404 && status != 403) /* a node's own certificate may not list Nodes */
        f->api = why;
    return status == 200 ? response : NULL;
}

static void wait_longer(void *api, const char *remedy UNUSED, const char *problem UNUSED)
{
    api_lengthen_timeout(api, SLOW_LINK_REQUEST_MS);
}

size_t health_probe_api_servers(const struct cluster *c, const struct health_probe *f,
                                struct api_server ret[STORE_MEMBERS_MAX])
{
    _Static_assert(KEELSON_MASTERS_MAX <= STORE_MEMBERS_MAX, "each master has a member");
    size_t count = 0;
    for (; !c->installed && count < c->masters; count++) {
        ret[count].master = c->members[count].name;
        plan_api_address(&c->members[count], ret[count].address, sizeof ret->address);
    }

    for (const struct member_state *m = f->masters.list; c->installed && m < f->masters.list + f->masters.count; m++) {
        const char *port = strrchr(m->address, ':');
        const size_t at = (size_t)(m - f->masters.list);
        if (!m->responds || m->witness || port == NULL || f->checks[at].api.code != 0)
            continue;
        ret[count].member = at;
        ret[count].master = m->name;
        (void)snprintf(ret[count++].address, sizeof ret->address, "%.*s:6443", (int)(port - m->address), m->address);
    }
    return count;
}

void health_probe_collect(const struct cluster *c, struct api *a, struct health_probe *ret)
{
    int64_t created_us;
    *ret = (struct health_probe){.host = c->installed ? c->host.name : "this machine",
                                 .is_local = !c->installed,
                                 .backup_s = c->installed && cluster_has_master(c) ? c->backup_s : 0,
                                 .disk_is_full = report_disk_is_full(c),
                                 .link_is_slow = slow_responses_here(c),
                                 .d = json_doc_new()};
    if (cluster_has_store(c))
        collect_store(c, ret);
    if (a == NULL && !c->host.witness)
        (void)err_set(&ret->api, ERR_TLS, "cannot read the certificates in %s/pki", c->directory);
    if (a != NULL) {
        if (ret->link_is_slow)
            api_lengthen_timeout(a, SLOW_LINK_REQUEST_MS);
        verdict_on_delays(ret, &(struct verdict){wait_longer, a});
        ret->nodes = json_get(get(a, "/api/v1/nodes?limit=5000", ret), "items");
    }
    if (a != NULL && c->installed && cluster_has_master(c)) {
        const struct json *namespace = get(a, "/api/v1/namespaces/kube-system", ret);
        if (time_parse(json_string_at(namespace, "metadata.creationTimestamp"), &created_us) == 0)
            ret->created_s = created_us / 1000000;
        ret->reports = json_get(get(a, REPORTS_PATH, ret), "data");
        ret->backups = json_get(get(a, BACKUPS_PATH, ret), "data");
        ret->rotation = json_get(get(a, ROTATION_MAPS "/" ROTATION_NAME, ret), "data");
        if (ret->rotation == NULL && get(a, ROTATION_SECRETS "/" ROTATION_NAME, ret) != NULL)
            ret->rotation = json_new_object(ret->d); /* it was interrupted between its two objects */
    }
    ret->now_s = time(NULL);
    /* The load balancer may have chosen a sick master. */
    if (c->installed && cluster_has_master(c) && (ret->api.code == 0 || ret->api.code == ERR_TIMEOUT))
        master_checks_collect(c, ret);
    const bool may_hold_address =
        c->installed && cluster_has_master(c) && !c->host.trial && c->virtual_address[0] != '\0';
    if (may_hold_address && ret->store.code == 0 && verdict_has_quorum(&ret->masters))
        (void)wait_virtual_address(c, HANDOVER_MS, &ret->address);
    if (cluster_has_master(c) && ret->store.code == 0)
        encryption_collect(c, ret);
    if (cluster_has_master(c) && ret->api.code == 0 && json_size(ret->nodes) > 0)
        pod_starts_collect(a, ret);
    if (c->installed && cluster_has_master(c) && ret->api.code == 0)
        duplicates_collect(a, ret);
}

void health_probe_release(struct health_probe *f) { json_doc_free(f->d); }
