/* The table of health checks. /livez never depends on the store, because a restart does not repair that. /healthz fails
 * only until the bootstrap is complete. */
#include "common/base.h"

#include "apiserver/cluster/health.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/request/request.h"

#define STORE_SILENCE_MS 10000

static bool store_responds(const struct apiserver *a)
{
    return clock_monotonic_ms(&a->env->clock) - a->store_seen_ms < STORE_SILENCE_MS;
}

static bool caches_synced(const struct apiserver *a)
{
    for (size_t i = 0; i < KINDS_MAX; i++)
        if (a->caches[i] != NULL && !watch_cache_synced(a->caches[i]))
            return false;
    return node_graph_complete(a->authorizer->nodes->graph);
}

static bool definitions_synced(const struct apiserver *a)
{
    return watch_cache_synced(a->caches[kinds_index(&kind_customresourcedefinition)]);
}

static bool bootstrapped(const struct apiserver *a) { return a->bootstrapped; }
static bool stays(const struct apiserver *a) { return !a->closing && !a->leaving; }

enum endpoint { LIVEZ, HEALTHZ, READYZ }; /* each has the checks of those before it */
static const char *const endpoints[] = {"livez", "healthz", "readyz"};

static const struct health_check {
    const char *name;
    enum endpoint from;
    bool (*passes)(const struct apiserver *a); /* NULL: the response itself is the proof */
    const char *failure;
} checks[] = {
    {"ping", LIVEZ, NULL, NULL},
    {"etcd", READYZ, store_responds, "the store does not respond"},
    {"informer-sync", READYZ, caches_synced, "the watch caches are not synced"},
    {"poststarthook/crd-informer-synced", READYZ, definitions_synced, "the CRDs are not loaded"},
    {"poststarthook/bootstrap-controller", HEALTHZ, bootstrapped, "the bootstrap objects are incomplete"},
    {"shutdown", READYZ, stays, "the apiserver is shutting down"},
};

static bool passes(const struct apiserver *a, const struct health_check *c)
{
    return c->passes == NULL || c->passes(a);
}

bool health_ready(const struct apiserver *a)
{
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (!passes(a, &checks[i]))
            return false;
    return true;
}

/* The parameter `exclude` may be repeated. */
static bool is_excluded(struct slice query, const char *name)
{
    struct buf scratch = {0};
    struct slice value;
    bool excluded = false;
    while (query.size > 0 && !excluded)
        excluded = http_query_get(slice_cut(&query, '&'), "exclude", &scratch, &value) && slice_is(value, name);
    buf_release(&scratch);
    return excluded;
}

static void list_unsynced(const struct apiserver *a, struct buf *out)
{
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        const struct watch_cache *c = a->caches[kinds_index(*k)];
        if (c != NULL && !watch_cache_synced(c))
            buf_printf(out, "[-]cache-%s not synced\n", (*k)->plural);
    }
}

/* One line for each check. A `name` that is no check's stands for the whole endpoint. */
static bool report(const struct api_request *r, enum endpoint endpoint, struct slice name, struct buf *out)
{
    bool single = false, good = true;
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        single |= slice_is(name, checks[i].name);
    for (const struct health_check *c = checks; c < checks + ARRAY_LEN(checks); c++) {
        if (single ? !slice_is(name, c->name) : c->from > endpoint)
            continue;
        if (is_excluded(r->x->request.query, c->name)) {
            buf_printf(out, "[+]%s excluded: ok\n", c->name);
        } else if (passes(r->api, c)) {
            buf_printf(out, "[+]%s ok\n", c->name);
        } else {
            buf_printf(out, "[-]%s failed: %s\n", c->name, c->failure);
            if (c->passes == caches_synced)
                list_unsynced(r->api, out);
            good = false;
        }
    }
    buf_printf(out, "%s check %s\n", endpoints[endpoint], good ? "passed" : "failed");
    return good;
}

bool health_answer(struct api_request *r, struct slice path)
{
    (void)slice_cut(&path, '/'); /* the leading one */
    const struct slice first = slice_cut(&path, '/');
    size_t endpoint = 0;
    while (endpoint < ARRAY_LEN(endpoints) && !slice_is(first, endpoints[endpoint]))
        endpoint++;
    if (endpoint == ARRAY_LEN(endpoints))
        return false;
    struct buf out = {0}, scratch = {0};
    const bool good = report(r, (enum endpoint)endpoint, path, &out);
    if (request_query(r, "store-id", &scratch)) { /* load balancers must not mix a recovered cluster with its origin */
        buf_reset(&out);
        store_client_print_cluster(r->api->store, &out);
    } else if (good && !request_query(r, "verbose", &scratch)) {
        buf_reset(&out);
        buf_append_str(&out, "ok");
    }
    request_answer(r, good ? 200 : 500, "text/plain; charset=utf-8", buf_slice(&out));
    buf_release(&out);
    buf_release(&scratch);
    return true;
}
