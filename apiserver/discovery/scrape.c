/* Prints this process's metrics, and gathers those of its siblings. One round serves all requests that arrived before it.
 *
 *   idle ──request──▶ waiting ──all have reported, or time is up──▶ merging, one process in each iteration ──▶ idle
 *
 * Every figure comes from a published report, also this process's own. A later round in any process therefore has the
 * same or a newer report of each, and no counter goes down while a process is stuck or after it has exited. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/discovery/scrape.h"
#include "apiserver/flow/flow.h"
#include "apiserver/proxy/component_metrics.h"
#include "apiserver/proxy/proxy.h"
#include "apiserver/request/request.h"
#include "common/kube/version.h"
#include "common/mem.h"
#include "common/metrics_merge.h"
#include "common/process/health.h"
#include "common/siblings.h"
#include "common/transition.h"

#include <stdio.h>

#define CONTENT_TYPE "text/plain; version=0.0.4"
#define LOOK_MS 5
#define REREADS_MAX 64 /* in one round; each takes a report that was replaced while it was copied */

struct scrape {
    struct list link;
    struct api_request *request;
};

struct scrapes {
    struct apiserver *api;
    enum { SCRAPES_IDLE, SCRAPES_WAITING, SCRAPES_MERGING } state;
    struct list served, queued; /* struct scrape: by this round, and for the next */
    uint64_t request, deadline_ms;
    size_t serving; /* processes when the round began */
    size_t merged, unresponsive, rereads;
    struct metrics_merge merge;
    struct timer next;
};

/* Ends of the names of families in which each process reports the same thing. All others add up. */
static const char *const repeated[] = {
    "apiserver_cache_objects",
    "apiserver_storage_objects",
    "apiserver_served_minor_version",
    "_build_info",
    "aggregator_unavailable_apiservice",
    "aggregator_unavailable_apiservice_total",
    "_limit_seats",
    "_automatic_reloads_total",
    "_timestamp_seconds",
    "_longest_turn_milliseconds",
    "_longest_turn_cpu_milliseconds",
};

static bool is_repeated(struct slice family)
{
    for (size_t i = 0; i < ARRAY_LEN(repeated); i++)
        if (slice_has_suffix(family, slice_str(repeated[i])))
            return true;
    return false;
}

static void print_own(struct apiserver *a, struct buf *out)
{
    LIST_FOR_EACH(node, registry_entries(a->registry))
    {
        const struct registry_entry *e = container_of(node, struct registry_entry, link);
        char name[400];
        if (e->cache == NULL || e->cache_closing)
            continue;
        (void)snprintf(name, sizeof name, "apiserver_cache_objects{resource=\"%s%s%s\"}", e->kind->plural,
                       e->custom == NULL ? "" : ".", e->custom == NULL ? "" : e->kind->group); /* names are shorter */
        metric_set(metrics_gauge(a->metrics, name, "Objects held in the watch cache."),
                   (int64_t)watch_cache_count(e->cache));
    }
    metric_set(metrics_gauge(a->metrics, "apiserver_requests_open", "Requests in flight, including watches."),
               (int64_t)a->request_count);
    metrics_print(a->metrics, out);
    counts_print_open(a, out);
    flow_metrics(a->flow, out);
    extensions_print_metrics(a, out);
    buf_append_str(out, KUBE_BUILD_INFO_METRIC);
    health_process_metrics(out);
    health_loop_metrics("apiserver", &a->env->loop, out);
}

static void print_processes(size_t count, size_t unresponsive, struct buf *out)
{
    buf_printf(out,
               "# HELP apiserver_processes Processes of this API server.\n# TYPE apiserver_processes gauge\n"
               "apiserver_processes %zu\n"
               "# HELP apiserver_unresponsive_processes Processes that are stuck or have exited. Gauges omit them.\n"
               "# TYPE apiserver_unresponsive_processes gauge\napiserver_unresponsive_processes %zu\n",
               count, unresponsive);
}

void scrape_report(struct apiserver *a)
{
    const uint64_t request = siblings_report_due(a->siblings);
    struct buf text = {0};
    if (request == 0)
        return;
    print_own(a, &text);
    if (text.size > SIBLINGS_REPORT_BYTES_MAX)
        log_warn(a->env->log, "the metrics of this process are truncated", "bytes=%zu limit=%zu", text.size,
                 SIBLINGS_REPORT_BYTES_MAX);
    siblings_publish(a->siblings, request, buf_slice(&text));
    buf_release(&text);
}

static void begin_round(struct scrapes *s)
{
    TRANSITION(s->state, FROM(SCRAPES_IDLE), SCRAPES_WAITING);
    list_splice(&s->served, &s->queued);
    s->serving = siblings_serving(s->api->siblings);
    s->request = siblings_request_reports(s->api->siblings);
    s->deadline_ms = clock_monotonic_ms(&s->api->env->clock) + SCRAPE_WAIT_MS;
    s->merged = s->unresponsive = s->rereads = 0;
    loop_timer_start(&s->api->env->loop, &s->next, 0);
}

/* Without a text the requests fail. */
static void end_round(struct scrapes *s, struct slice text)
{
    LIST_FOR_EACH(node, &s->served)
    {
        struct scrape *one = container_of(node, struct scrape, link);
        if (one->request->x != NULL && text.size > 0)
            request_answer(one->request, 200, CONTENT_TYPE, text);
        else if (one->request->x != NULL)
            request_fail_with(one->request, ERR_UNAVAILABLE, "cannot gather the metrics of all processes; try again");
        request_let_go(one->request);
        list_remove(node);
        mem_free(one);
    }
    metrics_merge_release(&s->merge);
    TRANSITION(s->state, FROM(SCRAPES_WAITING, SCRAPES_MERGING), SCRAPES_IDLE);
    if (!list_empty(&s->queued))
        begin_round(s);
}

static void look_for_reports(struct scrapes *s)
{
    const struct siblings *all = s->api->siblings;
    bool is_complete = true;
    scrape_report(s->api);
    for (size_t i = 0; i < s->serving; i++)
        is_complete = is_complete && (siblings_has_reported(all, i, s->request) || siblings_has_exited(all, i));
    if (is_complete || clock_monotonic_ms(&s->api->env->clock) >= s->deadline_ms)
        s->state = SCRAPES_MERGING;
    loop_timer_start(&s->api->env->loop, &s->next, s->state == SCRAPES_MERGING ? 0 : LOOK_MS);
}

static void merge_next(struct scrapes *s)
{
    const struct siblings *all = s->api->siblings;
    const bool is_current = siblings_has_reported(all, s->merged, s->request);
    SCOPED(buf_release) struct buf text = {0};
    if (siblings_read_report(all, s->merged, &text)) {
        metrics_merge_add(&s->merge, buf_slice(&text), is_current);
        s->unresponsive += !is_current;
        s->merged++;
    } else {
        s->rereads++;
    }
    loop_timer_start(&s->api->env->loop, &s->next, 0);
}

static void respond(struct scrapes *s)
{
    SCOPED(buf_release) struct buf text = {0};
    metrics_merge_print(&s->merge, &text);
    print_processes(s->merged, s->unresponsive, &text);
    end_round(s, buf_slice(&text));
}

static void advance(struct timer *t)
{
    struct scrapes *s = container_of(t, struct scrapes, next);
    if (s->api->closing || s->rereads > REREADS_MAX)
        end_round(s, SLICE(""));
    else if (s->state == SCRAPES_WAITING)
        look_for_reports(s);
    else if (s->merged < s->serving)
        merge_next(s);
    else
        respond(s);
}

static void respond_alone(struct api_request *r)
{
    SCOPED(buf_release) struct buf text = {0};
    print_own(r->api, &text);
    print_processes(1, 0, &text);
    request_answer(r, 200, CONTENT_TYPE, buf_slice(&text));
}

void scrape_begin(struct api_request *r)
{
    struct scrapes *s = r->api->scrapes;
    if (component_metrics_respond(r))
        return;
    if (s == NULL) {
        respond_alone(r);
        return;
    }
    struct scrape *one = NEW(struct scrape);
    one->request = r;
    r->ops++;
    list_push_back(&s->queued, &one->link);
    if (s->state == SCRAPES_IDLE)
        begin_round(s);
}

struct scrapes *scrapes_new(struct apiserver *a)
{
    if (a->siblings == NULL)
        return NULL;
    struct scrapes *s = NEW(struct scrapes);
    s->api = a;
    s->merge.is_repeated = is_repeated;
    list_init(&s->served);
    list_init(&s->queued);
    timer_init(&s->next, advance);
    return s;
}

void scrapes_free(struct scrapes *s)
{
    ASSERT(s == NULL || s->state == SCRAPES_IDLE);
    mem_free(s);
}
