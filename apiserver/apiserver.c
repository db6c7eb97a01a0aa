/*   new ──caches whole──▶ bootstrap (system namespaces) ──▶ ready ──close──▶ draining ──nothing open──▶ closed */
#include "common/base.h"

#include "apiserver/apiserver.h"
#include "apiserver/audit/audit.h"
#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/auth/servers.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/health.h"
#include "apiserver/cluster/store_monitor.h"
#include "apiserver/core.h"
#include "apiserver/discovery/discovery.h"
#include "apiserver/discovery/scrape.h"
#include "apiserver/encryption/vault.h"
#include "apiserver/flow/flow.h"
#include "apiserver/proxy/proxy.h"
#include "apiserver/proxy/reverse/tunnels.h"
#include "apiserver/read/read.h"
#include "apiserver/request/request.h"
#include "apiserver/verbs/admission/admission.h"
#include "apiserver/write/admission_config.h"
#include "apiserver/write/snapshot.h"
#include "apiserver/write/write.h"
#include "common/mem.h"
#include "common/siblings.h"
#include "apiserver/cluster/migration.h"
#include "apiserver/cluster/release.h"
#include "common/crypto/tls.h"

bool apiserver_ready(const struct apiserver *a) { return health_ready(a); }

void apiserver_trust(struct apiserver *a, const char *client_ca, const char *proxy_ca)
{
    a->client_ca = client_ca;
    a->proxy_ca = proxy_ca;
    if (!a->closing && release_is_known(a))
        bootstrap_start(a);
}

void apiserver_wake(struct apiserver *a)
{
    if (!a->closing)
        scrape_report(a);
}

void apiserver_leave(struct apiserver *a) { a->leaving = true; }

static void finish_close(struct deferred *d)
{
    struct apiserver *a = container_of(d, struct apiserver, finish);
    if (a->caches_open > 0 || a->ops_open > 0 || a->request_count > 0 || auth_open(a))
        return;
    bootstrap_free(a->bootstrap);
    store_monitor_free(a->store_monitor);
    usages_forget_speeds(a);
    masters_free(a->masters);
    reverse_tunnels_free(a->reverse_tunnels);
    release_free(a->release_record);
    migration_free(a->migration);
    service_cidrs_free(a->service_cidrs);
    service_networks_extend(&a->service_networks, NULL);
    ip_addresses_free(a->ip_addresses);
    identity_free(a->identity);
    crd_services_free(a->crd_services);
    flow_status_free(a->flow_status);
    policy_status_free(a->policy_status);
    flow_free(a->flow);
    scrapes_free(a->scrapes);
    claims_free(a->repair);
    unsupported_events_free(a->unsupported_events);
    expiry_free(a);
    old_events_free(a->old_events);
    compaction_free(a->compaction);
    auth_free(a);
    rbac_free(a->authorizer->rbac);
    node_graph_free(a->authorizer->nodes->graph);
    mem_free(a->authorizer->nodes);
    mem_free(a->authorizer);
    openapi_cache_free(a->openapi);
    audit_metrics(a->audit, NULL);
    vault_metrics(a->vault, NULL);
    snapshot_unref(a->snapshot);
    definitions_free(a->definitions);
    extensions_free(a->extensions);
    registry_free(a->registry);
    counts_release(&a->request_counts);
    metrics_free(a->metrics);
    watch_frames_free(a);
    ASSERT(a->kept_items.bytes == 0);
    tls_unref(a->any_tls);
    mem_pool_release(&a->blocks);
    closing_free(a->close, a);
}

static void cache_closed(void *arg)
{
    struct registry_entry *e = arg;
    struct apiserver *a = e->registry_arg;
    e->cache = NULL;
    a->caches_open--;
    if (e->references == 0)
        registry_free_entry(e);
    if (a->closing)
        loop_defer(&a->env->loop, &a->finish);
}

static void close_cache(void *arg, struct registry_entry *e)
{
    e->registry_arg = arg;
    if (e->cache == NULL || e->cache_closing)
        return;
    e->cache_closing = true;
    watch_cache_close(e->cache, cache_closed, e);
}

void api_front_limit(struct apiserver *a, enum http_server_limit which)
{
    static const enum limit limits[HTTP_LIMIT_HTTP2] = {
        [HTTP_LIMIT_BODY_BYTES] = LIMIT_BODY_BYTES, [HTTP_LIMIT_HEADER_BYTES] = LIMIT_HEADER_BYTES,
        [HTTP_LIMIT_HEADERS] = LIMIT_HEADERS,       [HTTP_LIMIT_CONNECTIONS] = LIMIT_CONNECTIONS,
        [HTTP_LIMIT_TUNNELS] = LIMIT_TUNNELS,       [HTTP_LIMIT_SLOW_HEAD] = LIMIT_SLOW_HEAD,
        [HTTP_LIMIT_SLOW_BODY] = LIMIT_SLOW_BODY,   [HTTP_LIMIT_SLOW_READER] = LIMIT_SLOW_READER,
        [HTTP_LIMIT_BODY_SHARE] = LIMIT_BODY_SHARE, [HTTP_LIMIT_CONNECTION_SHARE] = LIMIT_CONNECTION_SHARE,
    };
    if (which < HTTP_LIMIT_HTTP2)
        limit_hit(&a->count.limits, limits[which]);
    else
        limit_hit_http2(&a->count.limits, (enum http2_limit)(which - HTTP_LIMIT_HTTP2));
}

static void metrics_make(struct apiserver *a)
{
    struct metrics *m = a->metrics = metrics_new();
    a->count = (struct api_metrics){
        .seconds = metrics_histogram(m, "apiserver_request_seconds", "Request duration, excluding watches."),
        .store_seconds = metrics_histogram(m, "apiserver_store_seconds", "Duration of calls to the store."),
        .watches = metrics_gauge(m, "apiserver_watches", "Open watches."),
        .watch_events = metrics_counter(m, "apiserver_watch_events_total", "Events written to watchers."),
        .watch_cuts = metrics_counter(m, "apiserver_watch_cuts_total", "Watches that were closed because they fell behind."),
        .conflicts = metrics_counter(m, "apiserver_write_conflicts_total",
                                     "Transactions that were retried after a conflict."),
        .webhooks = metrics_counter(m, "apiserver_webhook_calls_total", "Calls to admission webhooks."),
        .restarts = metrics_counter(m, "apiserver_stale_decisions_total",
                                    "Requests that were decided again, because a cached object had changed."),
    };
    limits_register(&a->count.limits, m);
}

static void authorizer_make(struct apiserver *a)
{
    struct rbac_caches rbac = {
        .roles = a->caches[kinds_index(&kind_role)],
        .cluster_roles = a->caches[kinds_index(&kind_clusterrole)],
        .role_bindings = a->caches[kinds_index(&kind_rolebinding)],
        .cluster_role_bindings = a->caches[kinds_index(&kind_clusterrolebinding)],
    };
    struct node_authz *nodes = NEW(struct node_authz);
    *nodes = (struct node_authz){
        .graph = node_graph_new(a->env, a->caches[kinds_index(&kind_pod)]),
        .pods = a->caches[kinds_index(&kind_pod)],
        .claims = a->caches[kinds_index(&kind_persistentvolumeclaim)],
        .volumes = a->caches[kinds_index(&kind_persistentvolume)],
        .attachments = a->caches[kinds_index(&kind_volumeattachment)],
        .slices = a->caches[kinds_index(&kind_resourceslice)],
        .certificate_requests = a->caches[kinds_index(&kind_podcertificaterequest)],
    };
    a->authorizer = NEW(struct authorizer);
    *a->authorizer = (struct authorizer){.rbac = rbac_new(&rbac, migration_is_obsolete_binding), .nodes = nodes};
}

static void start_conversion(void *impl, struct conversion *c) { conversion_start(impl, c); }

int apiserver_new(struct env *env, const struct apiserver_options *o, struct apiserver **ret, struct err *reterr)
{
    uint64_t plugins = 0;
    struct service_networks networks;
    int code = kinds_check(reterr);
    if (code == 0)
        code = admission_plugins_parse(o->enabled_plugins, o->disabled_plugins, &plugins, reterr);
    if (code == 0)
        code = service_networks_parse(o->service_networks == NULL ? SERVICE_NETWORKS : o->service_networks, &networks, reterr);
    if (code == 0 && o->node_ports != NULL)
        code = service_networks_set_ports(&networks, o->node_ports, reterr);
    if (code != 0)
        return code;
    struct tls *any_tls;
    code = tls_new(&(struct tls_options){.verify = TLS_VERIFY_NONE}, &any_tls, reterr);
    if (code != 0)
        return code;
    struct apiserver *a = NEW(struct apiserver);
    a->env = env;
    a->calls = o->calls;
    a->hooks = &core_hooks;
    a->siblings = o->siblings;
    a->events_room = o->events_bytes_max == 0 ? INT64_MAX : (int64_t)o->events_bytes_max;
    a->scrapes = scrapes_new(a);
    a->plugins = plugins;
    a->admission = o->admission;
    admission_config_warn(a->admission, plugins, env->log);
    a->any_tls = any_tls;
    a->store = o->store;
    a->store_tls = o->store_tls;
    a->kubelet_tls = o->kubelet_tls;
    a->unverified_kubelet_tls = o->unverified_kubelet_tls;
    a->pod_routes = o->pod_routes;
    a->advertise = o->advertise;
    a->component_metrics = o->component_metrics;
    a->archive_directory = o->archive_directory;
    a->archive_key_file = o->archive_key_file;
    a->service_networks = networks;
    a->client_ca = o->client_ca;
    a->proxy_ca = o->proxy_ca;
    a->proxy_certificate_file = o->proxy_certificate_file;
    a->proxy_key_file = o->proxy_key_file;
    a->token_key = o->token_key;
    a->issuer = o->issuer == NULL ? ISSUER_DEFAULT : o->issuer;
    a->audiences = o->audiences == NULL ? a->issuer : o->audiences;
    a->jwks_uri = o->jwks_uri;
    a->extends_tokens = !o->exact_token_lifetime;
    a->tolerations = o->tolerations;
    a->bookmark_ms = o->bookmark_ms == 0 ? BOOKMARK_MS : o->bookmark_ms;
    a->request_shares.capacity = o->requests_max == 0 ? REQUESTS_MAX : o->requests_max;
    a->term_shares.capacity = WATCHED_TERMS_MAX;
    a->node_stream_shares.capacity = MIN(a->request_shares.capacity, (size_t)NODE_STREAMS_MAX);
    a->request_shares.board = siblings_board(a->siblings, "requests");
    a->term_shares.board = siblings_board(a->siblings, "terms");
    a->node_stream_shares.board = siblings_board(a->siblings, "node streams");
    a->delete_collection_max = o->delete_collection_max == 0 ? DELETE_COLLECTION_MAX : o->delete_collection_max;
    a->event_ttl_ms = o->event_ttl_ms == 0 ? EVENT_TTL_MS : o->event_ttl_ms;
    a->repair_ms = o->repair_ms == 0 ? REPAIR_MS : o->repair_ms;
    list_init(&a->requests);
    list_init(&a->usage_readers);
    list_init(&a->ops);
    list_init(&a->quota_queues);
    list_init(&a->hook_calls);
    list_init(&a->conversions);
    list_init(&a->metadata_streams);
    a->converter = (struct converter){start_conversion, a};
    deferred_init(&a->finish, finish_close);
    metrics_make(a);
    a->audit = o->audit;
    a->vault = o->vault;
    audit_metrics(a->audit, a->metrics);
    vault_metrics(a->vault, a->metrics);
    watch_frames_make(a);
    expiry_start(a);
    unsupported_events_start(a);
    a->registry = registry_new(&(struct registry_hooks){.unused = close_cache, .arg = a});
    a->migration = migration_new(a, o->strict_data);
    release_start(a, o->emulated_minor); /* before the lists of the caches */
    api_set_begins(a->registry);
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
        if (!(*k)->never_stored && (*k)->stored_as == NULL) /* other versions begin when somebody asks for them */
            a->caches[kinds_index(*k)] = api_cache(a, registry_of(a->registry, *k));
    authorizer_make(a);
    a->flow = flow_new(a, &(struct flow_options){.unfair = o->unfair,
                                                 .job_weight_min = o->job_weight_min == 0 ? JOB_WEIGHT_MIN : o->job_weight_min,
                                                 .reads_max = o->reads_max == 0 ? READS_MAX : o->reads_max,
                                                 .mutations_max = o->mutations_max == 0 ? MUTATIONS_MAX : o->mutations_max});
    auth_make(a, o->auth);
    admission_config_follow(a->admission, env, a->metrics);
    a->openapi = openapi_cache_new();
    store_monitor_start(a, watches_end_lost);
    definitions_start(a);
    extensions_start(a);
    reverse_tunnels_start(a);
    compaction_start(a, o->compaction_ms, o->history_versions);
    if (a->advertise != NULL)
        masters_start(a);
    *ret = a;
    return 0;
}

void apiserver_close(struct apiserver *a, void (*closed)(void *arg), void *arg)
{
    ASSERT(!a->closing);
    a->closing = true;
    closing_begin(&a->close, closed, arg);
    store_monitor_stop(a);
    bootstrap_stop(a);
    masters_stop(a);
    reverse_tunnels_stop(a);
    release_stop(a);
    migration_stop(a->migration);
    service_cidrs_stop(a);
    ip_addresses_stop(a);
    identity_stop(a);
    crd_services_stop(a);
    flow_status_stop(a);
    policy_status_stop(a);
    flow_stop(a->flow);
    definitions_stop(a);
    extensions_stop(a);
    claims_stop(a);
    old_events_stop(a);
    compaction_stop(a);
    node_graph_stop(a->authorizer->nodes->graph);
    LIST_FOR_EACH(node, &a->requests)
    request_abort(container_of(node, struct api_request, link));
    auth_close(a);
    admission_config_stop(a->admission);
    LIST_FOR_EACH(node, &a->ops)
    store_cancel(a->store, &container_of(node, struct store_op, link)->call);
    webhooks_cancel(a);
    conversions_cancel(a);
    LIST_FOR_EACH(node, registry_entries(a->registry))
    close_cache(a, container_of(node, struct registry_entry, link));
    loop_defer(&a->env->loop, &a->finish);
}
