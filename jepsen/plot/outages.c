/* The outage of each probed client, for the figures, the picture and the report.
 *
 * A master is healthy while it is the target of no fault, and has links in both directions to a majority of the
 * members that are no targets either. A shared address must work while the clients' machine reaches a healthy master,
 * and so must the controllers and the scheduler. Clients in pods must while their node does.
 * All other time is excused. */
#include "common/base.h"

#include "jepsen/plot/plot.h"

#include "common/mem.h"

#include <math.h>

static void add_effect(const struct plot *p, const struct window *w, struct fault_effect *sum)
{
    struct fault_effect f;
    events_effect(&p->events, w->from, &f);

    for (size_t i = 0; i < p->events.host_count; i++) {
        sum->target[i] |= f.target[i] || !window_was_run(w); /* a fault that failed halfway may have hit any host */
        for (size_t j = 0; j < p->events.host_count; j++)
            sum->cut[i][j] |= f.cut[i][j] || f.cut[j][i];
    }
}

static bool is_healthy(const struct run_events *e, const struct fault_effect *f, size_t host)
{
    size_t members = 0, reached = 0;
    for (size_t i = 0; i < e->host_count; i++) {
        members += events_is_member(e, i);
        reached += events_is_member(e, i) && !f->target[i] && !f->cut[host][i];
    }
    return slice_has_prefix(e->hosts[host].role, SLICE("master")) && !f->target[host] && 2 * reached > members;
}

static bool must_write(const struct run_events *e, const struct fault_effect *f, const struct write_probe *probe)
{
    const bool is_of_pods = write_probe_kind(probe) == PROBE_OF_PODS;
    const size_t host = events_host(e, probe->name);
    const size_t observer = events_host(e, is_of_pods ? slice_from(probe->name, strlen(PROBE_PODS)) : e->observer);
    if (host < e->host_count)
        return is_healthy(e, f, host);

    for (size_t i = 0; i < e->host_count; i++)
        if (is_healthy(e, f, i) && (observer == e->host_count || !f->cut[observer][i]))
            return true;
    return e->host_count == 0;
}

/* Adds up the faults that are active at that time, and returns when the next one begins or ends. */
static double faults_at(const struct plot *p, double at, struct fault_effect *ret)
{
    double until = INFINITY;
    *ret = (struct fault_effect){0};

    for (const struct window *w = p->faults; w < p->faults + p->fault_count; w++) {
        if (w->from > at) {
            until = fmin(until, w->from);
        } else if (w->healed > at) {
            until = fmin(until, w->healed);
            add_effect(p, w, ret);
        }
    }
    return until;
}

bool plot_next_healthy(const struct plot *p, const struct write_probe *probe, double end, struct period *period)
{
    period->from = period->to = fmax(period->to, p->probes.from);
    end = fmin(end, p->probes.to);

    while (period->to < end) {
        struct fault_effect f;
        const double until = fmin(faults_at(p, period->to, &f), end);
        if (!must_write(&p->events, &f, probe)) {
            if (period->from < period->to)
                break;
            period->from = until;
        }
        period->to = until;
    }
    return period->from < period->to;
}

struct outage plot_probe_outage(const struct plot *p, const struct write_probe *probe, double from, double to)
{
    struct outage worst = {0};
    for (struct period healthy = {.to = from}; plot_next_healthy(p, probe, to, &healthy);) {
        struct outage o = {.probe = probe};
        o.seconds = plot_longest_gap(probe->writes, probe->count, healthy.from, healthy.to, &o.from);
        if (o.seconds > worst.seconds)
            worst = o;
    }
    return worst;
}

struct outage plot_worst_outage(const struct plot *p, enum probe_kind kind, double from, double to)
{
    struct outage worst = {0};
    for (size_t i = 0; i < p->probes.count; i++) {
        const struct outage o = plot_probe_outage(p, &p->probes.list[i], from, to);
        if (write_probe_kind(&p->probes.list[i]) == kind && o.seconds > worst.seconds)
            worst = o;
    }
    return worst;
}

/* The fault that covers most of the outage, with its aftermath. NULL: none covers any of it. */
static const struct window *fault_of(const struct plot *p, struct outage o)
{
    const struct window *found = NULL;
    double most = 0;
    for (size_t i = 0; i < p->fault_count; i++) {
        const double covered = fmin(plot_aftermath_end_s(p, i), o.from + o.seconds) - fmax(p->faults[i].from, o.from);
        if (covered > most) {
            found = &p->faults[i];
            most = covered;
        }
    }
    return found;
}

static void print_worst(const struct plot *p, struct outage worst, struct buf *out)
{
    const struct window *fault = fault_of(p, worst);
    buf_printf(out, "worst outage of a healthy master or shared address: %.3f s, from %.1f s on (%.*s)", worst.seconds,
               worst.from, SLICE_ARGS(worst.probe->name));
    if (fault != NULL)
        buf_printf(out, "; fault: %.*s", SLICE_ARGS(fault->name));
    buf_append_str(out, "\n\n");
}

void plot_probe_figures(const struct plot *p, struct buf *out)
{
    const struct outage worst = plot_worst_outage(p, PROBE_OF_HOSTS, 0, INFINITY);
    if (worst.probe != NULL)
        print_worst(p, worst, out);

    for (size_t i = 0; i < p->probes.count; i++) {
        const struct outage o = plot_probe_outage(p, &p->probes.list[i], 0, INFINITY);
        buf_printf(out, "outage of %.*s: ", SLICE_ARGS(p->probes.list[i].name));
        if (o.probe == NULL)
            buf_append_str(out, "not measured, because it was never healthy\n\n");
        else
            buf_printf(out, "%.3f s, from %.1f s on\n\n", o.seconds, o.from);
    }
}
