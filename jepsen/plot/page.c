/* The report of a run: one HTML file without scripts or external resources. From the top: the verdict, the figures,
 * the picture, a row for each fault, the errors that clients saw, and the checker's output. */
#include "common/base.h"

#include "jepsen/plot/plot.h"

#include "common/map.h"
#include "common/mem.h"

#include <math.h>
#include <stdlib.h>

#define ERRORS_SHOWN 10
#define MESSAGE_MAX 160

static const char style[] =
    "body{font:15px/1.45 system-ui,sans-serif;color:#1c2430;background:#fff;max-width:1100px;margin:20px auto;"
    "padding:0 16px}h1{margin:0;font-size:26px}h2{font-size:18px;margin:26px 0 6px}p{margin:4px 0}"
    "header{padding:14px 18px;border-radius:8px;color:#fff}.valid{background:#23753a}.invalid{background:#b3202a}"
    ".unknown{background:#8a5a00}header pre{background:none;padding:0;margin:6px 0}"
    "small,.note{color:#5b6573;font-size:13px}header small{color:#fff}"
    ".figures{display:flex;flex-wrap:wrap;gap:12px;margin:14px 0}"
    ".figures div{flex:1 1 170px;border:1px solid #d5dae1;border-radius:8px;padding:8px 14px}"
    ".figures b{display:block;font-size:24px}svg{max-width:100%;height:auto}"
    "table{border-collapse:collapse;width:100%}th,td{text-align:left;padding:5px 10px;border-bottom:1px solid #e1e5ea}"
    "th{font-size:13px;color:#5b6573}.n{text-align:right;white-space:nowrap}.bad{color:#b3202a;font-weight:bold}"
    "pre{background:#f4f6f8;padding:10px;font-size:13px;white-space:pre-wrap;overflow-wrap:anywhere}";

static const struct {
    const char *name, *title, *meaning;
} verdicts[] = {
    {"valid", "Passed", "No acknowledged write was lost, and the checker found no inconsistent result."},
    {"invalid", "Failed", "The cluster broke a guarantee. The checker's output at the end has examples."},
    {"unknown", "Undecided", "This is not a pass: the run could not reach a verdict."},
};

int plot_verdict_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(verdicts); i++)
        if (strcmp(verdicts[i].name, name) == 0)
            return (int)i;
    return -1;
}

static void put_header(const struct page *page, struct buf *out)
{
    static const char *const findings[] = {"anomaly ", "unknown: ", "UNKNOWN: ", "hashes: DIFFERENT", "crash: "};
    buf_printf(out, "<header class=\"%s\"><h1>%s</h1><p>%s</p>", verdicts[page->verdict].name,
               verdicts[page->verdict].title, verdicts[page->verdict].meaning);
    for (struct slice rest = page->checked; rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        for (size_t i = 0; i < ARRAY_LEN(findings); i++)
            if (slice_has_prefix(line, slice_str(findings[i]))) {
                buf_append_str(out, "<pre>");
                plot_escape(out, line);
                buf_append_str(out, "</pre>");
            }
    }
    buf_append_str(out, "<small>");
    plot_escape(out, page->title);
    buf_append_str(out, "</small></header>\n");
}

/* The number of the last fault that overlaps the time, including its recovery; 0: none. */
static size_t fault_during(const struct plot *p, double from, double to)
{
    size_t found = 0;
    for (size_t i = 0, number = 0; i < p->fault_count; i++) {
        number += window_was_run(&p->faults[i]);
        if (window_was_run(&p->faults[i]) && p->faults[i].from <= to && from <= plot_aftermath_end_s(p, i))
            found = number;
    }
    return found;
}

static size_t count_skipped(const struct run_events *e)
{
    size_t count = 0;
    for (size_t i = 0; i < e->count; i++)
        count += e->list[i].kind == EVENT_SKIPPED;
    return count;
}

static void put_outage(const struct plot *p, const char *title, struct outage o, struct buf *out)
{
    const size_t during = fault_during(p, o.from, o.from + o.seconds);
    static const char *const lacks[] = {[PROBE_OF_HOSTS] = "no write succeeded through ",
                                        [PROBE_OF_LEADERS] = "no Lease was renewed by the ",
                                        [PROBE_OF_PODS] = "a connection was stuck in the "};
    buf_printf(out, "<div>%s<b>%.2f s</b><small>", title, o.seconds);
    if (o.probe == NULL) {
        buf_append_str(out, "no write succeeded");
    } else {
        buf_append_str(out, lacks[write_probe_kind(o.probe)]);
        plot_escape(out, o.probe->name);
    }

    buf_printf(out, " from %.1f s on, ", o.from);
    if (during != 0)
        buf_printf(out, "in fault %zu", during);
    else
        buf_append_str(out, "outside any fault");
    buf_append_str(out, "</small></div>");
}

static void put_worst(const struct plot *p, const char *title, enum probe_kind kind, struct buf *out)
{
    const struct outage worst = plot_worst_outage(p, kind, 0, INFINITY);
    if (worst.probe != NULL)
        put_outage(p, title, worst, out);
}

static void put_figures(const struct plot *p, struct buf *out)
{
    const struct latency l = plot_latency(p);
    const size_t skipped = count_skipped(&p->events);
    size_t run = 0, errors = 0;
    for (size_t i = 0; i < p->fault_count; i++)
        run += window_was_run(&p->faults[i]);
    for (size_t i = 0; i < p->count; i++)
        errors += plot_result(&p->attempts[i]) >= RESULT_FAILED;
    buf_append_str(out, "<div class=\"figures\">");
    put_worst(p, "Worst healthy client", PROBE_OF_HOSTS, out);
    put_worst(p, "Clients in pods", PROBE_OF_PODS, out);
    put_worst(p, "Controllers and scheduler", PROBE_OF_LEADERS, out);
    put_outage(p, "Longest outage", plot_outage(p, 0, plot_writes_end_s(p)), out);
    buf_printf(out, "<div>Faults<b>%zu run%s</b><small>%zu not run; changes of leader: %zu</small></div>", run,
               skipped > 0 ? ", <span class=\"bad\">not all</span>" : "", skipped, events_leader_changes(&p->events));
    buf_printf(out, "<div>Errors<b>%.1f %%</b><small>%zu of %zu operations</small></div>",
               100.0 * (double)errors / (double)MAX(p->count, (size_t)1), errors, p->count);
    buf_printf(
        out, "<div>Median latency<b>%.1f ms</b><small>99 %% within %.0f ms, slowest %.1f&nbsp;s</small></div></div>\n",
        l.p50_ms, l.p99_ms, l.max_ms / 1000);
}

/* --- faults --- */

static void put_diagram(const struct run_events *e, const struct fault_effect *f, struct buf *out)
{
    double x[EVENTS_HOSTS_MAX], y[EVENTS_HOSTS_MAX];
    buf_append_str(out, "<svg width=\"270\" height=\"104\" style=\"max-width:none\" font-size=\"11\">");
    for (size_t i = 0; i < e->host_count; i++) {
        x[i] = 135 + 44 * sin(2 * M_PI * (double)i / (double)e->host_count);
        y[i] = 56 - 36 * cos(2 * M_PI * (double)i / (double)e->host_count);
        for (size_t j = 0; j < i; j++)
            buf_printf(out, "<path d=\"M%.0f %.0fL%.0f %.0f\" %s/>", x[i], y[i], x[j], y[j],
                       f->cut[i][j] || f->cut[j][i] ? "stroke=\"#e03131\" stroke-width=\"1.5\" stroke-dasharray=\"3 3\""
                                                    : "stroke=\"#2f9e44\" stroke-width=\"2\"");
    }
    for (size_t i = 0; i < e->host_count; i++) {
        const int side = fabs(x[i] - 135) < 1 ? 0 : x[i] < 135 ? -1 : 1;
        buf_printf(out, "<circle cx=\"%.0f\" cy=\"%.0f\" r=\"5\" fill=\"%s\"/>", x[i], y[i],
                   events_cut_off(e, f, i) ? "#e03131" : "#1c2430");
        buf_printf(out, "<text x=\"%.0f\" y=\"%.0f\" text-anchor=\"%s\">", x[i] + 9 * side,
                   y[i] + (side != 0 ? 4
                           : i == 0  ? -9
                                     : 12),
                   side == 0  ? "middle"
                   : side < 0 ? "end"
                              : "start");
        plot_escape(out, e->hosts[i].name);
        buf_append_str(out, "</text>");
    }
    buf_append_str(out, "</svg>");
}

static void put_links(const struct run_events *e, const struct fault_effect *f, struct buf *out)
{
    const char *before = "cut: ";
    for (size_t i = 0; i < e->host_count; i++)
        for (size_t j = 0; j < e->host_count; j++) {
            if (!f->cut[i][j] || (f->cut[j][i] && j < i))
                continue;
            buf_append_str(out, before);
            plot_escape(out, e->hosts[i].name);
            buf_append_str(out, f->cut[j][i] ? "&nbsp;↔&nbsp;" : "&nbsp;→&nbsp;");
            plot_escape(out, e->hosts[j].name);
            before = ", ";
        }
}

static void put_leader(const struct run_events *e, double at, struct buf *out)
{
    const int leader = events_leader_at(e, at);
    plot_escape(out, leader < 0 ? SLICE("none") : e->hosts[leader].name);
}

static void put_fault(const struct plot *p, size_t index, size_t number, struct buf *out)
{
    const struct window *w = &p->faults[index];
    const struct run_events *e = &p->events;
    const struct outage o = plot_outage(p, w->from, fmin(plot_aftermath_end_s(p, index), plot_writes_end_s(p)));
    struct fault_effect f;
    events_effect(e, w->from, &f);
    buf_printf(out, "<tr><td class=\"n\">%zu<td class=\"n\">%.0f to %.0f s<td>", number, w->from, w->healed);
    plot_escape(out, f.what.size > 0 ? f.what : w->name);
    buf_append_str(out, "<br><small>");
    if (f.cuts)
        put_links(e, &f, out);
    else
        plot_escape(out, f.detail);
    buf_append_str(out, "</small><td>");
    if (f.cuts)
        put_diagram(e, &f, out);
    buf_append_str(out, "<td>");
    put_leader(e, w->from, out);
    buf_append_str(out, "<td>");
    put_leader(e, w->to, out);
    buf_printf(out, "<td class=\"n%s\">%.2f s", o.seconds >= 2 ? " bad" : "", o.seconds);

    const struct outage worst = plot_worst_outage(p, PROBE_OF_HOSTS, w->from, plot_aftermath_end_s(p, index));
    if (worst.probe == NULL) {
        buf_append_str(out, "<td class=\"n\">not measured\n");
        return;
    }
    buf_printf(out, "<td class=\"n%s\">%.2f s<br><small>", worst.seconds >= 2 ? " bad" : "", worst.seconds);
    plot_escape(out, worst.probe->name);
    buf_append_str(out, "</small>\n");
}

static void put_faults(const struct plot *p, struct buf *out)
{
    buf_append_str(out, "<h2>Faults</h2><p class=\"note\">In the diagrams, a dashed red link was cut and a green one "
                        "worked. A red host could not reach a quorum. Without a quorum, an outage is expected.</p>"
                        "<table><tr><th><th class=\"n\">time<th>fault<th>links<th>leader before<th>leader during"
                        "<th class=\"n\">longest outage<th class=\"n\">worst healthy client\n");
    for (size_t i = 0, number = 0; i < p->fault_count; i++)
        if (window_was_run(&p->faults[i]))
            put_fault(p, i, ++number, out);
    for (const struct run_event *v = p->events.list; v < p->events.list + p->events.count; v++) {
        if (v->kind != EVENT_SKIPPED)
            continue;
        buf_printf(out, "<tr><td class=\"n bad\">not run<td class=\"n\">%.0f s<td colspan=\"6\">", v->at);
        plot_escape(out, v->what);
        buf_append_str(out, "<br><small>");
        plot_escape(out, v->detail);
        buf_append_str(out, "</small>\n");
    }
    buf_append_str(out, "</table>\n");
}

/* --- errors --- */

struct error {
    struct slice example;
    size_t count, outside; /* outside: of any fault */
    enum result result;
};

static int most_first(const void *a, const void *b)
{
    const struct error *x = a, *y = b;
    return x->count != y->count ? (x->count < y->count) - (x->count > y->count) : slice_compare(x->example, y->example);
}

/* Messages that differ only in their numbers count as one. The caller frees the list. */
static struct error *errors_of(const struct plot *p, size_t *ret_count)
{
    struct error *list = mem_alloc((p->count + 1) * sizeof list[0]);
    struct map by_text = {0};
    struct buf key = {0};
    size_t count = 0;
    for (const struct attempt *a = p->attempts; a < p->attempts + p->count; a++) {
        if (a->done == NULL || plot_result(a) < RESULT_FAILED)
            continue;
        const struct slice text = slice_of(a->done->error.data, MIN(a->done->error.size, (size_t)MESSAGE_MAX));
        buf_reset(&key);
        buf_append_int(&key, plot_result(a));
        for (size_t i = 0; i < text.size; i++)
            if (text.data[i] < '0' || text.data[i] > '9')
                buf_append_char(&key, text.data[i]);
        struct error *e = map_get(&by_text, buf_slice(&key));
        if (e == NULL) {
            e = &list[count++];
            *e = (struct error){.example = text, .result = plot_result(a)};
            map_put(&by_text, buf_slice(&key), e);
        }
        e->count++;
        e->outside += fault_during(p, (double)a->invoke->time_ns / 1e9, (double)a->done->time_ns / 1e9) == 0;
    }
    map_release(&by_text);
    buf_release(&key);
    qsort(list, count, sizeof list[0], most_first);
    *ret_count = count;
    return list;
}

static void put_errors(const struct plot *p, struct buf *out)
{
    size_t count;
    struct error *list = errors_of(p, &count);
    buf_append_str(out, "<h2>Errors that clients saw</h2>");
    buf_append_str(out, count == 0 ? "<p>None.</p>"
                                   : "<p class=\"note\">Errors during a fault are expected: some clients stay with one "
                                     "host on purpose, even while it is cut off or down.</p>"
                                     "<table><tr><th>example<th>effect<th class=\"n\">during a fault or its recovery"
                                     "<th class=\"n\">at other times\n");
    for (const struct error *e = list; e < list + MIN(count, (size_t)ERRORS_SHOWN); e++) {
        buf_append_str(out, "<tr><td>");
        plot_escape(out, e->example);
        buf_printf(out, "<td>%s<td class=\"n\">%zu<td class=\"n%s\">%zu\n",
                   e->result == RESULT_FAILED ? "none" : "unknown", e->count - e->outside, e->outside > 0 ? " bad" : "",
                   e->outside);
    }
    if (count > ERRORS_SHOWN)
        buf_printf(out, "<tr><td colspan=\"4\">%zu rarer errors are in history.edn\n", count - ERRORS_SHOWN);
    buf_append_str(out, count == 0 ? "\n" : "</table>\n");
    mem_free(list);
}

void plot_page(const struct plot *p, const struct page *page, struct buf *out)
{
    ASSERT(page->verdict >= 0 && (size_t)page->verdict < ARRAY_LEN(verdicts));
    buf_printf(out,
               "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\">"
               "<meta name=\"viewport\" content=\"width=device-width\"><title>%s: keelson chaos</title>"
               "<style>%s</style>\n",
               verdicts[page->verdict].title, style);
    put_header(page, out);
    put_figures(p, out);
    plot_svg(p, out);
    put_faults(p, out);
    put_errors(p, out);
    buf_append_str(out, "<h2>Output of the checker</h2><pre>");
    plot_escape(out, page->checked);
    buf_append_str(out, "</pre></html>\n");
}
