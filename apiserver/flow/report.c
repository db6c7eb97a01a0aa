/* Prints the flow-control metrics under Kubernetes' names, and its three debug tables, for discovery.c. */
#include "common/base.h"

#include "apiserver/flow/flow_parts.h"
#include "common/env/clock.h"

#include <inttypes.h>

#define PREFIX "apiserver_flowcontrol_"

static const char *const reasons[FLOW_REASONS] = {[FLOW_REASON_NO_SEAT] = "concurrency-limit",
                                                  [FLOW_REASON_FULL] = "queue-full",
                                                  [FLOW_REASON_TIMEOUT] = "time-out",
                                                  [FLOW_REASON_GONE] = "cancelled"};

static void head(const char *name, const char *type, const char *help, struct buf *out)
{
    buf_printf(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", name, help, name, type);
}

static void of_levels(const struct flow *f, const char *name, const char *help,
                      uint64_t (*value)(const struct flow *f, const struct flow_level *l), struct buf *out)
{
    head(name, "gauge", help, out);
    for (size_t i = 0; i < f->levels.count; i++)
        buf_printf(out, PREFIX "%s{priority_level=\"%s\"} %" PRIu64 "\n", name, f->levels.list[i]->name,
                   value(f, f->levels.list[i]));
}

static void of_schemas(const struct flow *f, const char *name, const char *type, const char *help,
                       uint64_t (*value)(const struct flow_count *c), struct buf *out)
{
    head(name, type, help, out);
    for (size_t i = 0; i < f->schema_count; i++)
        buf_printf(out, PREFIX "%s{flow_schema=\"%s\",priority_level=\"%s\"} %" PRIu64 "\n", name, f->counts[i]->schema,
                   f->counts[i]->level->name, value(f->counts[i]));
}

static void times(const char *name, const struct flow_count *c, const struct flow_times *t, const char *label,
                  struct buf *out)
{
    uint64_t sum = 0;
    SCOPED(buf_release) struct buf labels = {0};
    buf_printf(&labels, "%sflow_schema=\"%s\",priority_level=\"%s\"", label, c->schema, c->level->name);
    for (size_t i = 0; i < FLOW_BUCKETS; i++) {
        sum += t->buckets[i];
        buf_printf(out, PREFIX "%s_bucket{%s,le=\"%g\"} %" PRIu64 "\n", name, labels.data, flow_bounds_ms[i] / 1000.0,
                   sum);
    }
    sum += t->buckets[FLOW_BUCKETS];
    buf_printf(out,
               PREFIX "%s_bucket{%s,le=\"+Inf\"} %" PRIu64 "\n" PREFIX "%s_sum{%s} %g\n" PREFIX "%s_count{%s} %" PRIu64
                      "\n",
               name, labels.data, sum, name, labels.data, (double)t->sum_ms / 1000.0, name, labels.data, sum);
}

static uint64_t nominal(const struct flow *f, const struct flow_level *l) { return (void)f, l->nominal; }
static uint64_t lower(const struct flow *f, const struct flow_level *l) { return (void)f, l->nominal - l->lendable; }
static uint64_t upper(const struct flow *f, const struct flow_level *l)
{
    return MIN((uint64_t)l->nominal + l->borrowing, (uint64_t)MAX(f->levels.seats, l->nominal));
}
static uint64_t current(const struct flow *f, const struct flow_level *l)
{
    return flow_level_used(l) + flow_levels_free(&f->levels, l);
}

static uint64_t dispatched(const struct flow_count *c) { return c->dispatched; }
static uint64_t waiting(const struct flow_count *c) { return c->waiting; }
static uint64_t working(const struct flow_count *c) { return c->working; }
static uint64_t seats(const struct flow_count *c) { return c->seats; }

void flow_metrics(const struct flow *f, struct buf *out)
{
    if (f->options.unfair)
        return;
    (void)flow_seats_read(f->board, &f->levels, clock_monotonic_ms(&f->api->env->clock));
    of_levels(f, "nominal_limit_seats", "Nominal seats of each priority level, by its shares.", nominal, out);
    of_levels(f, "lower_limit_seats", "Seats that each priority level never lends.", lower, out);
    of_levels(f, "upper_limit_seats", "Maximum seats of each priority level.", upper, out);
    of_levels(f, "current_limit_seats", "Current seat limit of each priority level.", current, out);
    of_schemas(f, "dispatched_requests_total", "counter", "Requests that were dispatched.", dispatched, out);
    of_schemas(f, "current_inqueue_requests", "gauge", "Requests that are waiting in queues.", waiting, out);
    of_schemas(f, "current_executing_requests", "gauge", "Requests that are executing.", working, out);
    of_schemas(f, "current_executing_seats", "gauge", "Seats that executing requests occupy.", seats, out);
    head("rejected_requests_total", "counter", "Requests that were rejected, by reason.", out);
    for (size_t i = 0; i < f->schema_count; i++)
        for (size_t k = 0; k < FLOW_REASONS; k++)
            if (f->counts[i]->refused[k] > 0)
                buf_printf(out,
                           PREFIX
                           "rejected_requests_total{flow_schema=\"%s\",priority_level=\"%s\",reason=\"%s\"} %" PRIu64
                           "\n",
                           f->counts[i]->schema, f->counts[i]->level->name, reasons[k], f->counts[i]->refused[k]);
    head("request_wait_duration_seconds", "histogram",
         "Time that requests waited in queues, whether dispatched or rejected.", out);
    for (size_t i = 0; i < f->schema_count; i++) {
        times("request_wait_duration_seconds", f->counts[i], &f->counts[i]->waited, "execute=\"true\",", out);
        times("request_wait_duration_seconds", f->counts[i], &f->counts[i]->waited_in_vain, "execute=\"false\",", out);
    }
    head("request_execution_seconds", "histogram", "Execution time of requests.", out);
    for (size_t i = 0; i < f->schema_count; i++)
        times("request_execution_seconds", f->counts[i], &f->counts[i]->worked, "", out);
}

/* --- tables --- */

static void dump_levels(const struct flow *f, struct buf *out)
{
    buf_append_str(
        out,
        "PriorityLevelName, ActiveQueues, IsIdle, IsQuiescing, WaitingRequests, ExecutingRequests, DispatchedRequests, "
        "RejectedRequests, TimedoutRequests, CancelledRequests\n");
    for (size_t i = 0; i < f->levels.count; i++) {
        const struct flow_level *l = f->levels.list[i];
        uint64_t gone = 0, refused[FLOW_REASONS] = {0};
        unsigned active = 0;
        for (size_t k = 0; k < f->schema_count; k++) {
            gone += f->counts[k]->level == l ? f->counts[k]->dispatched : 0;
            for (size_t why = 0; why < FLOW_REASONS; why++)
                refused[why] += f->counts[k]->level == l ? f->counts[k]->refused[why] : 0;
        }
        for (unsigned k = 0; k < l->queues.count; k++)
            active += l->queues.all[k].length > 0;
        buf_printf(out, "%s, %u, %s, %s, %u, %u, %" PRIu64 ", %" PRIu64 ", %" PRIu64 ", %" PRIu64 "\n", l->name, active,
                   l->queues.waiting_count + l->queues.working_count == 0 ? "true" : "false",
                   l->quiescing ? "true" : "false", l->queues.waiting_count, l->queues.working_count, gone,
                   refused[FLOW_REASON_NO_SEAT] + refused[FLOW_REASON_FULL], refused[FLOW_REASON_TIMEOUT],
                   refused[FLOW_REASON_GONE]);
    }
}

static void dump_queues(const struct flow *f, struct buf *out)
{
    buf_append_str(out, "PriorityLevelName, Index, PendingRequests, ExecutingRequests, SeatsInUse, NextDispatchR\n");
    for (size_t i = 0; i < f->levels.count; i++) {
        const struct flow_queues *q = &f->levels.list[i]->queues;
        for (unsigned k = 0; k < q->limits.queues; k++) {
            unsigned pending = 0;
            LIST_FOR_EACH(node, &q->all[k].waiting)
            pending += container_of(node, struct flow_place, in_queue)->seats;
            buf_printf(out, "%s, %u, %u, %u, %u, %.3fss\n", f->levels.list[i]->name, k, q->all[k].length,
                       q->all[k].busy, q->all[k].seats - pending, (double)q->all[k].had / 1000.0);
        }
    }
}

static void dump_request(const struct flow *f, const struct flow_ticket *t, unsigned index, bool details,
                         struct buf *out)
{
    const struct api_request *r = t->request;
    const struct route *route = &r->route;
    char arrived[TIME_TEXT_MAX];
    struct slice reported = SLICE("");
    for (size_t i = 0; i < f->schema_count; i++)
        if (f->counts[i] == t->count)
            reported = flow_distinguisher(&f->schemas[i], &r->user, route);
    time_format(
        (clock_wall_ms(&f->api->env->clock) - (int64_t)(clock_monotonic_ms(&f->api->env->clock) - t->place.since_ms)) *
            1000,
        6, arrived);
    buf_printf(out, "%s, %s, %u, %u, %.*s, %s, %u, 0, 0s", t->count->level->name, t->count->schema, t->place.queue,
               index, SLICE_ARGS(reported), arrived, t->place.seats);
    if (details)
        buf_printf(out, ", %.*s, %s, %.*s, %.*s, %.*s, %.*s%s%.*s, %.*s, %.*s", SLICE_ARGS(r->user.name),
                   route_verb_name(route), SLICE_ARGS(r->x->request.path), SLICE_ARGS(route->namespace),
                   SLICE_ARGS(route->name), SLICE_ARGS(route->group), route->group.size > 0 ? "/" : "",
                   SLICE_ARGS(route->version), SLICE_ARGS(route->resource), SLICE_ARGS(route->subresource));
    buf_append_char(out, '\n');
}

static void dump_requests(const struct flow *f, bool details, struct buf *out)
{
    buf_printf(out, /* Kubernetes has this misspelling */
               "PriorityLevelName, FlowSchemaName, QueueIndex, RequestIndexInQueue, FlowDistingsher, ArriveTime, "
               "InitialSeats, FinalSeats, "
               "AdditionalLatency%s\n",
               details ? ", UserName, Verb, APIPath, Namespace, Name, APIVersion, Resource, SubResource" : "");
    for (size_t i = 0; i < f->levels.count; i++) {
        const struct flow_queues *q = &f->levels.list[i]->queues;
        for (unsigned k = 0; k < q->count; k++) {
            unsigned index = 0;
            LIST_FOR_EACH(node, &q->all[k].waiting)
            dump_request(f, container_of(node, struct flow_ticket, place.in_queue), index++, details, out);
        }
    }
}

bool flow_dump(const struct flow *f, struct slice what, bool details, struct buf *out)
{
    if (f->options.unfair)
        return false;
    if (slice_is(what, "dump_priority_levels"))
        dump_levels(f, out);
    else if (slice_is(what, "dump_queues"))
        dump_queues(f, out);
    else if (slice_is(what, "dump_requests"))
        dump_requests(f, details, out);
    else
        return false;
    return true;
}
