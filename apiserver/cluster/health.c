/* The table of health checks. /livez never depends on the store, because a restart does not repair that. /healthz fails
 * only until the bootstrap is complete, and while a KMS plugin fails. */
#include "common/base.h"

#include "apiserver/cluster/health.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/request/damaged.h"
#include "apiserver/request/request.h"

static bool store_responds(const struct apiserver *a) { return a->store_revision > 0 && !a->store_lost; }

/* A paused cache concerns only its own kind, and usually all API servers alike. */
static bool is_missing(const struct watch_cache *c)
{
    return c != NULL && !watch_cache_on_demand(c) && !watch_cache_synced(c) && watch_cache_paused(c) == NULL;
}

static bool caches_synced(const struct apiserver *a)
{
    for (size_t i = 0; i < KINDS_MAX; i++)
        if (is_missing(a->caches[i]))
            return false;
    return node_graph_complete(a->authorizer->nodes->graph);
}

static bool is_synced(const struct apiserver *a, const struct kind *k)
{
    return watch_cache_synced(a->caches[kinds_index(k)]);
}
static bool definitions_synced(const struct apiserver *a) { return is_synced(a, &kind_customresourcedefinition); }
static bool extensions_synced(const struct apiserver *a) { return is_synced(a, &kind_apiservice); }

static bool flow_synced(const struct apiserver *a)
{
    return is_synced(a, &kind_flowschema) && is_synced(a, &kind_prioritylevelconfiguration);
}

static bool has_namespaces(const struct apiserver *a) { return bootstrap_has(a, "Namespace"); }
static bool has_authentication_map(const struct apiserver *a) { return bootstrap_has(a, "ConfigMap"); }
static bool has_roles(const struct apiserver *a) { return bootstrap_has(a, "RoleBinding"); } /* they come last */
static bool has_priority_classes(const struct apiserver *a) { return bootstrap_has(a, "PriorityClass"); }
static bool has_flow_schemas(const struct apiserver *a) { return bootstrap_has(a, "FlowSchema"); }
static bool has_api_services(const struct apiserver *a) { return bootstrap_has(a, "APIService"); }
static bool repairs_allocations(const struct apiserver *a) { return a->repair != NULL; }
static bool bootstrapped(const struct apiserver *a) { return a->bootstrapped; }
static bool kms_responds(const struct apiserver *a) { return vault_healthy(a->vault); }
static bool stays(const struct apiserver *a) { return !a->closing && !a->leaving; }

enum endpoint { LIVEZ, HEALTHZ, READYZ }; /* each has the checks of those before it */
static const char *const endpoints[] = {"livez", "healthz", "readyz"};

#define HOOK "poststarthook/"

static const struct health_check {
    const char *name;
    enum endpoint from;
    bool (*passes)(const struct apiserver *a); /* NULL: the response itself is the proof */
    const char *failure;
} checks[] = {
    {"ping", LIVEZ, NULL, NULL},
    {"etcd", READYZ, store_responds, "the store does not respond"},
    {"kms-providers", HEALTHZ, kms_responds, "a KMS plugin is not healthy; see the log"},
    {"informer-sync", READYZ, caches_synced, "the watch caches are not synced"},
    {HOOK "crd-informer-synced", READYZ, definitions_synced, "the CRDs are not loaded"},
    {HOOK "start-kube-aggregator-informers", READYZ, extensions_synced, "the APIServices are not loaded"},
    {HOOK "priority-and-fairness-config-consumer", READYZ, flow_synced,
     "the FlowSchemas and priority levels are not loaded"},
    {HOOK "start-system-namespaces-controller", HEALTHZ, has_namespaces, "the system namespaces are incomplete"},
    {HOOK "start-cluster-authentication-info-controller", HEALTHZ, has_authentication_map,
     "the ConfigMap extension-apiserver-authentication is not written"},
    {HOOK "rbac/bootstrap-roles", HEALTHZ, has_roles, "the built-in roles and bindings are incomplete"},
    {HOOK "scheduling/bootstrap-system-priority-classes", HEALTHZ, has_priority_classes,
     "the system PriorityClasses are incomplete"},
    {HOOK "priority-and-fairness-config-producer", HEALTHZ, has_flow_schemas,
     "the built-in FlowSchemas are incomplete"},
    {"autoregister-completion", HEALTHZ, has_api_services, "the APIServices of the built-in groups are incomplete"},
    {HOOK "start-service-ip-repair-controllers", HEALTHZ, repairs_allocations,
     "the repair of Service allocations has not started"},
    {HOOK "bootstrap-controller", HEALTHZ, bootstrapped, "the bootstrap objects are incomplete"},
    {"shutdown", READYZ, stays, "the apiserver is shutting down"},
};

/* The other checks of kube-apiserver. A load balancer may probe one of them, so its path reports the whole endpoint. */
static const char *const foreign_checks[] = {
    "log",
    "etcd-readiness",
    HOOK "start-apiserver-admission-initializer",
    HOOK "generic-apiserver-start-informers",
    HOOK "max-in-flight-filter",
    HOOK "priority-and-fairness-filter",
    HOOK "storage-object-count-tracker-hook",
    HOOK "start-apiextensions-informers",
    HOOK "start-apiextensions-controllers",
    HOOK "start-kube-apiserver-identity-lease-controller",
    HOOK "start-kube-apiserver-identity-lease-garbage-collector",
    HOOK "start-legacy-token-tracking-controller",
    HOOK "aggregator-reload-proxy-client-cert",
    HOOK "apiservice-status-local-available-controller",
    HOOK "apiservice-status-remote-available-controller",
    HOOK "apiservice-registration-controller",
    HOOK "apiservice-discovery-controller",
    HOOK "kube-apiserver-autoregistration",
    HOOK "apiservice-openapi-controller",
    HOOK "apiservice-openapiv3-controller",
};

static const struct health_check *check_named(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (slice_is(name, checks[i].name))
            return &checks[i];
    return NULL;
}

static bool is_known(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(foreign_checks); i++)
        if (slice_is(name, foreign_checks[i]))
            return true;
    return check_named(name) != NULL;
}

static bool passes(const struct apiserver *a, const struct health_check *c)
{
    return c->passes == NULL || c->passes(a);
}

static bool is_listed(const struct apiserver *a, const struct health_check *c)
{
    return c->passes != kms_responds || vault_has_kms(a->vault);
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
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice value;
    bool excluded = false;
    while (query.size > 0 && !excluded)
        excluded = http_query_get(slice_cut(&query, '&'), "exclude", &scratch, &value) && slice_is(value, name);
    return excluded;
}

static void warn_of_unmatched(struct slice query, enum endpoint endpoint, struct buf *out)
{
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice value;
    size_t count = 0;
    while (query.size > 0) {
        if (!http_query_get(slice_cut(&query, '&'), "exclude", &scratch, &value))
            continue;
        const struct health_check *c = check_named(value);
        if (c != NULL && c->from <= endpoint)
            continue;
        buf_append_str(out, count++ == 0 ? "warn: some health checks cannot be excluded: no matches for " : ",");
        json_print_string(value, out);
    }
    buf_append_str(out, count > 0 ? "\n" : "");
}

static void list_unsynced(const struct apiserver *a, struct buf *out)
{
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        const struct watch_cache *c = a->caches[kinds_index(*k)];
        if (is_missing(c))
            buf_printf(out, "[-]cache-%s not synced\n", (*k)->plural);
    }
}

/* One line for `single`, or if that is NULL, for each check of the endpoint. */
static bool report(const struct api_request *r, enum endpoint endpoint, const struct health_check *single,
                   struct buf *out)
{
    bool good = true;
    for (const struct health_check *c = checks; c < checks + ARRAY_LEN(checks); c++) {
        if (single != NULL ? c != single : c->from > endpoint || !is_listed(r->api, c))
            continue;
        if (single == NULL && is_excluded(r->x->request.query, c->name)) {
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
    warn_of_unmatched(r->x->request.query, endpoint, out);
    buf_printf(out, "%s check %s\n", endpoints[endpoint], good ? "passed" : "failed");
    return good;
}

static void answer_slis(struct api_request *r)
{
    SCOPED(buf_release) struct buf out = {0};
    buf_append_str(&out, "# HELP kubernetes_healthcheck 1 if the health check passes, and 0 if it fails.\n"
                         "# TYPE kubernetes_healthcheck gauge\n");
    for (const struct health_check *c = checks; c < checks + ARRAY_LEN(checks); c++)
        for (size_t endpoint = c->from; endpoint < ARRAY_LEN(endpoints) && is_listed(r->api, c); endpoint++)
            buf_printf(&out, "kubernetes_healthcheck{name=\"%s\",type=\"%s\"} %d\n", c->name, endpoints[endpoint],
                       passes(r->api, c));
    request_answer(r, 200, "text/plain; version=0.0.4; charset=utf-8", buf_slice(&out));
}

bool health_answer(struct api_request *r, struct slice path)
{
    if (slice_is(path, "/debug/damaged-objects")) {
        damaged_respond(r, vault_digest(r->api->vault));
        return true;
    }
    if (slice_is(path, "/metrics/slis")) {
        answer_slis(r);
        return true;
    }
    (void)slice_cut(&path, '/'); /* the leading one */
    const struct slice first = slice_cut(&path, '/');
    size_t endpoint = 0;
    while (endpoint < ARRAY_LEN(endpoints) && !slice_is(first, endpoints[endpoint]))
        endpoint++;
    if (endpoint == ARRAY_LEN(endpoints))
        return false;
    if (path.size > 0 && !is_known(path)) {
        request_answer(r, 404, "text/plain; charset=utf-8", SLICE("404 page not found\n"));
        return true;
    }
    SCOPED(buf_release) struct buf out = {0}, scratch = {0};
    const bool good = report(r, (enum endpoint)endpoint, check_named(path), &out);
    if (request_query(r, "store-id", &scratch)) { /* load balancers must not mix a recovered cluster with its origin */
        buf_reset(&out);
        store_client_print_cluster(r->api->store, &out);
    } else if (good && !request_query(r, "verbose", &scratch)) {
        buf_reset(&out);
        buf_append_str(&out, "ok");
    }
    request_answer(r, good ? 200 : 500, "text/plain; charset=utf-8", buf_slice(&out));
    return true;
}
