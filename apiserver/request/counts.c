/* Records and prints request metrics. */
#include "common/base.h"

#include "apiserver/request/counts.h"
#include "apiserver/request/request.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define KEY_MAX 512
#define NAMED_MAX (METRICS_MAX / 4) /* label sets that name a resource; each takes three series */

struct counted {
    struct metric *requests, *by_verb, *seconds, *sli_seconds, *terminated;
};

/* The buckets of kube-apiserver, in seconds: up to a year. */
static const int64_t certificate_bounds[COUNTS_CERTIFICATE_BUCKETS] = {
    0, 1800, 3600, 7200, 21600, 43200, 86400, 172800, 345600, 604800, 2592000, 7776000, 15552000, 31104000};

/* The metric labels of a request. */
struct labels {
    const char *group, *version, *resource, *subresource, *verb, *scope;
};

static const char *verb_label(const struct route *r)
{
    static const char *const labels[] = {
        [ROUTE_UNKNOWN] = "OTHER", [ROUTE_GET] = "GET",       [ROUTE_LIST] = "LIST",
        [ROUTE_WATCH] = "WATCH",   [ROUTE_CREATE] = "POST",   [ROUTE_UPDATE] = "PUT",
        [ROUTE_PATCH] = "PATCH",   [ROUTE_DELETE] = "DELETE", [ROUTE_DELETECOLLECTION] = "DELETECOLLECTION",
        [ROUTE_POST] = "POST",     [ROUTE_PUT] = "PUT",       [ROUTE_OPTIONS] = "OPTIONS",
    };
    return r->sub != NULL && r->sub->connects != CONNECTS_NOT ? "CONNECT" : labels[r->verb];
}

/* Uses only known values, because arbitrary paths would create unlimited series. */
static struct labels labels_of(const struct route *r)
{
    struct labels l = {
        .group = "", .version = "", .resource = "", .subresource = "", .verb = verb_label(r), .scope = ""};
    if (r->kind == NULL)
        return l;
    l.group = r->kind->group;
    l.version = r->kind->version;
    l.resource = r->kind->plural;
    l.subresource = r->sub == NULL ? "" : r->sub->name;
    l.scope = r->name.size > 0 || r->verb == ROUTE_CREATE ? "resource"
              : r->namespace.size > 0                     ? "namespace"
                                                          : "cluster";
    return l;
}

static size_t put(char key[KEY_MAX], size_t at, const char *text)
{
    const size_t n = MIN(strlen(text) + 1, KEY_MAX - at);
    memcpy(key + at, text, n);
    return at + n;
}

static void print_labels(const struct labels *l, struct buf *out)
{
    buf_printf(out,
               "component=\"apiserver\",group=\"%s\",resource=\"%s\",scope=\"%s\",subresource=\"%s\",verb=\"%s\","
               "version=\"%s\"",
               l->group, l->resource, l->scope, l->subresource, l->verb, l->version);
}

static struct counted *count_new(struct metrics *m, const struct route *route, const struct labels *l, int status)
{
    static const uint32_t bounds_ms[] = {5,    25,   50,   100,  200,  400,   600,   800,   1000,  1250,  1500, 2000,
                                         3000, 4000, 5000, 6000, 8000, 10000, 15000, 20000, 30000, 45000, 60000};
    struct counted *c = NEW(struct counted);
    SCOPED(buf_release) struct buf labels = {0}, name = {0};
    print_labels(l, &labels);
    buf_printf(&name, "apiserver_requests_total{verb=\"%s\",code=\"%d\"}", route_verb_name(route), status);
    c->by_verb = metrics_counter(m, name.data, "Completed requests.");
    buf_reset(&name);
    buf_printf(&name, "apiserver_request_total{code=\"%d\",%s}", status, labels.data);
    c->requests = metrics_counter(m, name.data, "Completed requests, by verb, resource and status code.");
    buf_reset(&name);
    buf_printf(&name, "apiserver_request_duration_seconds{%s}", labels.data);
    c->seconds =
        metrics_histogram_of(m, name.data, "Request duration, excluding watches.", bounds_ms, ARRAY_LEN(bounds_ms));
    buf_reset(&name);
    buf_printf(&name, "apiserver_request_sli_duration_seconds{%s}", labels.data);
    c->sli_seconds =
        metrics_histogram_of(m, name.data, "Request duration without time in priority queues and admission webhooks.",
                             bounds_ms + 2, ARRAY_LEN(bounds_ms) - 2); /* from 50 ms, as in Kubernetes */
    if (status == 429) {
        buf_reset(&name);
        buf_printf(&name, "apiserver_request_terminations_total{code=\"429\",%s}", labels.data);
        c->terminated = metrics_counter(m, name.data, "Requests that were rejected because of overload.");
    }
    return c;
}

static void count_certificate(struct api_request *r)
{
    struct request_counts *c = &r->api->request_counts;
    const struct net_peer *peer = r->x == NULL ? NULL : r->x->request.peer;
    size_t i = 0;
    if (peer == NULL || peer->expires_s == 0)
        return;
    const int64_t left_s = peer->expires_s - clock_wall_ms(&r->api->env->clock) / 1000;
    while (i < COUNTS_CERTIFICATE_BUCKETS && left_s > certificate_bounds[i])
        i++;
    c->certificates[i]++;
    c->certificate_seconds += (double)left_s;
}

static void print_certificates(const struct request_counts *c, struct buf *out)
{
    static const char name[] = "apiserver_client_certificate_expiration_seconds";
    uint64_t count = 0;
    buf_printf(out, "# HELP %s Remaining lifetime of the client certificates of requests.\n# TYPE %s histogram\n", name,
               name);
    for (size_t i = 0; i < COUNTS_CERTIFICATE_BUCKETS; i++) {
        count += c->certificates[i];
        buf_printf(out, "%s_bucket{le=\"%" PRId64 "\"} %" PRIu64 "\n", name, certificate_bounds[i], count);
    }
    count += c->certificates[COUNTS_CERTIFICATE_BUCKETS];
    buf_printf(out, "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n%s_sum %.0f\n%s_count %" PRIu64 "\n", name, count, name,
               c->certificate_seconds, name, count);
}

/* NULL: the labels are new, and `may_add` is false. */
static struct counted *counted_of(struct api_request *r, const struct labels *l, int status, bool may_add)
{
    struct map *found = &r->api->request_counts.found;
    const char *const texts[] = {
        l->group, l->version, l->resource, l->subresource, l->scope, route_verb_name(&r->route), l->verb};
    char key[KEY_MAX];
    size_t size = sizeof status;
    memcpy(key, &status, sizeof status);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        size = put(key, size, texts[i]);

    struct counted *c = map_get(found, slice_of(key, size));
    if (c == NULL && may_add) {
        c = count_new(r->api->metrics, &r->route, l, status);
        map_put(found, slice_of(key, size), c);
    }
    return c;
}

void counts_responded(struct api_request *r, int status)
{
    struct apiserver *a = r->api;
    struct labels l = labels_of(&r->route);
    struct counted *c = counted_of(r, &l, status, a->request_counts.found.size < NAMED_MAX);
    if (c == NULL) { /* sums by verb and code, on which alerts rest, stay complete */
        l.group = l.version = l.subresource = "";
        l.resource = "other";
        c = counted_of(r, &l, status, true);
    }

    metric_add(c->requests, 1);
    metric_add(c->by_verb, 1);
    metric_add(c->terminated, r->failure.limit != LIMIT_NONE); /* not the 429 of a disruption budget */
    count_certificate(r);
    if (r->watch == NULL && r->metadata == NULL) {
        const uint64_t ms = clock_monotonic_ms(&a->env->clock) - r->began_ms;
        metric_observe_ms(a->count.seconds, ms);
        metric_observe_ms(c->seconds, ms);
        metric_observe_ms(c->sli_seconds, ms - MIN(ms, r->excused_ms));
    }
}

void counts_release(struct request_counts *c)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&c->found, &i)) != NULL;)
        mem_free(e->value);
    map_release(&c->found);
}

static bool lasts(const struct api_request *r)
{
    return r->watch != NULL || r->metadata != NULL || r->log != NULL || r->connection != NULL || r->proxy != NULL;
}

static void print_objects(const struct apiserver *a, struct buf *out)
{
    buf_append_str(
        out, "# HELP apiserver_storage_objects Objects stored, by kind.\n# TYPE apiserver_storage_objects gauge\n");
    LIST_FOR_EACH(node, registry_entries(a->registry))
    {
        const struct registry_entry *e = container_of(node, struct registry_entry, link);
        if (e->cache != NULL && !e->cache_closing && e->kind->stored_as == NULL)
            buf_printf(out, "apiserver_storage_objects{resource=\"%s%s%s\"} %zu\n", e->kind->plural,
                       *e->kind->group == '\0' ? "" : ".", e->kind->group, watch_cache_stored(e->cache));
    }
}

void counts_print_open(const struct apiserver *a, struct buf *out)
{
    SCOPED(map_release) struct map lasting = {0}; /* counts by labels */
    struct map_entry *e;
    SCOPED(buf_release) struct buf text = {0};
    size_t reads = 0, writes = 0;
    LIST_FOR_EACH(node, &a->requests)
    {
        const struct api_request *r = container_of(node, struct api_request, link);
        const struct labels l = labels_of(&r->route);
        if (!lasts(r)) {
            const bool is_read =
                route_reads(&r->route) || r->route.verb == ROUTE_OPTIONS || r->route.verb == ROUTE_UNKNOWN;
            *(is_read ? &reads : &writes) += 1;
            continue;
        }
        buf_reset(&text);
        print_labels(&l, &text);
        const uintptr_t count = (uintptr_t)map_get(&lasting, buf_slice(&text));
        map_put(&lasting, buf_slice(&text), (void *)(count + 1));
    }
    buf_printf(
        out,
        "# HELP apiserver_current_inflight_requests Requests in flight, excluding long-running ones.\n# TYPE "
        "apiserver_current_inflight_requests gauge\napiserver_current_inflight_requests{request_kind=\"mutating\"} "
        "%zu\napiserver_current_inflight_requests{request_kind=\"readOnly\"} %zu\n",
        writes, reads);
    buf_append_str(out, "# HELP apiserver_longrunning_requests Watches, logs and connections that are open.\n"
                        "# TYPE apiserver_longrunning_requests gauge\n");
    for (size_t i = 0; (e = map_next(&lasting, &i)) != NULL;)
        buf_printf(out, "apiserver_longrunning_requests{%s} %zu\n", e->key, (size_t)(uintptr_t)e->value);
    print_objects(a, out);
    print_certificates(&a->request_counts, out);
}
