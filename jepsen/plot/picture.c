/* The picture of a run, as SVG. All rows share one time axis, and the faults are shaded across them:
 *
 *   faults        numbered as in the report's table
 *   one per host  the role of its store, hatched while it is cut off
 *   writes        whether any write was acknowledged
 *   one per probe the same for the clients of one master or shared address, while no fault excuses it
 *   latency       a point for each operation
 *   throughput    operations per second, stacked by result
 *
 * Each row has its own legend, so that plot.svg explains itself without the report. */
#include "common/base.h"

#include "jepsen/plot/plot.h"

#include "common/mem.h"

#include <math.h>
#include <stdio.h>

#define WIDTH 1100.0
#define LEFT 150.0
#define PLOT_WIDTH (WIDTH - LEFT - 20)
#define FAULTS_HEIGHT 24.0
#define HEADING 30.0
#define LANE 22.0
#define LATENCY_HEIGHT 150.0
#define RATE_HEIGHT 80.0
#define DECADES 5 /* the latency axis, from 0.1 ms */
#define CELL 3    /* pixels of a point, which stands for all operations that fall into it */
#define COLUMNS ((size_t)(PLOT_WIDTH / CELL) + 1)
#define ROWS ((size_t)(LATENCY_HEIGHT / CELL) + 1)
#define BARS_MAX 200
#define OUTAGE_S 0.5  /* shorter gaps between writes are not drawn, except for the longest */
#define OUTAGE_GAPS 8 /* nor, at a low rate, those below this multiple of the average */
#define CHARACTER 6.3
#define NAME_MAX_SHOWN 15

struct swatch {
    const char *fill, *label;
};

static const struct swatch results[RESULT_COUNT] = {
    [RESULT_OK] = {"#2b6cb0", "succeeded"},
    [RESULT_CONFLICT] = {"#a9bfd8", "refused as intended (another client came first)"},
    [RESULT_FAILED] = {"#e08a12", "error, no effect"},
    [RESULT_UNKNOWN] = {"#c2255c", "error, effect unknown"},
};
static const struct swatch roles[] = {
    [HOST_LEADER] = {"#1d4e89", "leader"},       [HOST_FOLLOWER] = {"#c9dcf0", "follower"},
    [HOST_CANDIDATE] = {"#f2c94c", "candidate"}, [HOST_SILENT] = {"#666", "no response"},
    {"url(#cut)", "cut off from the quorum"},
};
static const struct swatch availability[] = {{"#a8d5b0", "acknowledged"},
                                             {"#c92a2a", "outage"},
                                             {"#e6e6e6", "no writes sent"},
                                             {"#f0d9a8", "excused outage: target of the fault, or without a majority"}};

struct canvas {
    const struct plot *plot;
    struct buf *out;
    double end, y; /* y: the top of the next row */
};

static double x_of(const struct canvas *c, double s) { return LEFT + fmin(fmax(s / c->end, 0), 1) * PLOT_WIDTH; }

static void text_at(const struct canvas *c, double x, double y, const char *attributes, struct slice text)
{
    buf_printf(c->out, "<text x=\"%.1f\" y=\"%.1f\" %s>", x, y, attributes);
    plot_escape(c->out, text);
    buf_append_str(c->out, "</text>\n");
}

static void label(const struct canvas *c, double y, const char *text)
{
    text_at(c, LEFT - 8, y + 4, "text-anchor=\"end\"", slice_str(text));
}

static void box(const struct canvas *c, double x, double y, double width, double height, const char *fill)
{
    buf_printf(c->out, "<rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%.1f\" fill=\"%s\"/>\n", x, y, width,
               height, fill);
}

static void span(const struct canvas *c, double from, double to, const char *fill) /* in the current lane */
{
    box(c, x_of(c, from), c->y + 2, fmax(x_of(c, to) - x_of(c, from), 1), LANE - 4, fill);
}

static void heading(struct canvas *c, const char *title, const struct swatch *legend, size_t count)
{
    double x = LEFT;
    c->y += HEADING;
    text_at(c, LEFT - 8, c->y - 8, "text-anchor=\"end\" font-weight=\"bold\"", slice_str(title));
    for (size_t i = 0; i < count; i++) {
        box(c, x, c->y - 18, 11, 11, legend[i].fill);
        text_at(c, x + 15, c->y - 8, "", slice_str(legend[i].label));
        x += 36 + CHARACTER * (double)strlen(legend[i].label);
    }
}

static void draw_faults(struct canvas *c, double bottom)
{
    text_at(c, LEFT - 8, 16, "text-anchor=\"end\" font-weight=\"bold\"", SLICE("Faults"));
    for (size_t i = 0, number = 0; i < c->plot->fault_count; i++) {
        const struct window *f = &c->plot->faults[i];
        struct fault_effect effect;
        char text[160];
        if (!window_was_run(f))
            continue;
        events_effect(&c->plot->events, f->from, &effect);
        const struct slice what = effect.what.size > 0 ? effect.what : f->name;
        const double x = x_of(c, f->from), width = fmax(x_of(c, f->healed) - x, 1);
        const int digits = snprintf(text, sizeof text, "%zu", ++number);
        (void)snprintf(text, sizeof text, "%zu: %.*s", number, SLICE_ARGS(what));
        const size_t fits = (size_t)(fmax(width - 6, 0) / CHARACTER);
        buf_append_str(c->out, "<g><title>");
        plot_escape(c->out, slice_str(text));
        buf_append_str(c->out, "</title>");
        box(c, x, 2, width, bottom - 2, "#fdeeee");
        box(c, x, 2, width, FAULTS_HEIGHT - 4, "#f3c0c0");
        /* All of the text, or the number and the first word, or the number. */
        const size_t brief = (size_t)digits + 2 + strcspn(text + digits + 2, " ");
        const size_t shown = strlen(text) <= fits ? strlen(text) : brief <= fits ? brief : (size_t)digits;
        if (width >= CHARACTER * digits)
            text_at(c, x + width / 2, 16, "text-anchor=\"middle\"", slice_of(text, shown));
        buf_append_str(c->out, "</g>\n");
    }
    c->y = FAULTS_HEIGHT;
}

static void draw_role(const struct canvas *c, const struct run_event *v, double to)
{
    if (v == NULL || to <= 0)
        return;
    span(c, v->at, to, roles[v->state].fill);
    if (v->state == HOST_LEADER && x_of(c, to) - x_of(c, v->at) > 48)
        text_at(c, x_of(c, v->at) + 5, c->y + 15, "fill=\"white\"", SLICE("leader"));
}

static void draw_host(struct canvas *c, size_t host)
{
    const struct run_events *e = &c->plot->events;
    const struct slice name = e->hosts[host].name, role = e->hosts[host].role;
    const struct run_event *last = NULL;
    const bool plain = slice_has_prefix(role, SLICE("master"));
    char text[64];
    (void)snprintf(text, sizeof text, "%.*s%s%s%.*s%s", (int)MIN(name.size, (size_t)NAME_MAX_SHOWN), name.data,
                   name.size > NAME_MAX_SHOWN ? "…" : "", plain ? "" : " (", plain ? 0 : (int)role.size, role.data,
                   plain ? "" : ")");
    label(c, c->y + LANE / 2, text);
    if (!events_is_member(e, host))
        span(c, 0, c->end, "#e6e6e6");
    for (const struct run_event *v = e->list; v < e->list + e->count; v++)
        if (v->kind == EVENT_STATE && v->host == host && (last == NULL || v->state != last->state)) {
            draw_role(c, last, v->at);
            last = v;
        }
    if (last != NULL && last->at < c->end)
        draw_role(c, last, c->end);
    for (size_t i = 0; i < c->plot->fault_count; i++) {
        struct fault_effect effect;
        events_effect(e, c->plot->faults[i].from, &effect);
        if (events_cut_off(e, &effect, host))
            span(c, effect.cut_since, c->plot->faults[i].healed, "url(#cut)");
    }
    c->y += LANE;
}

static void draw_gaps(const struct canvas *c, const double *at, size_t count, struct period within, double gap_min_s,
                      const char *fill)
{
    double before = within.from;
    for (size_t i = 0; i <= count && before < within.to; i++) {
        const double next = i == count ? within.to : fmin(at[i], within.to);
        if (next - before >= gap_min_s)
            span(c, before, next, fill);
        before = fmax(before, next);
    }
}

static void label_longest(const struct canvas *c, struct outage o)
{
    const double left = x_of(c, o.from), right = x_of(c, o.from + o.seconds);
    char text[48];
    (void)snprintf(text, sizeof text, "longest: %.2f s", o.seconds);

    if (right - left > 140)
        text_at(c, left + 5, c->y + 15, "font-weight=\"bold\" fill=\"white\"", slice_str(text));
    else if (right < WIDTH - 140)
        text_at(c, right + 5, c->y + 15, "font-weight=\"bold\"", slice_str(text));
    else
        text_at(c, left - 5, c->y + 15, "font-weight=\"bold\" text-anchor=\"end\"", slice_str(text));
}

static void draw_writes(struct canvas *c)
{
    size_t count;
    double *at = plot_writes(c->plot, &count);
    const double until = plot_writes_end_s(c->plot);
    const double gap_min_s = fmax(OUTAGE_S, OUTAGE_GAPS * until / (double)MAX(count, (size_t)OUTAGE_GAPS));
    const struct outage longest = plot_outage(c->plot, 0, until);

    heading(c, "Availability", availability, ARRAY_LEN(availability));
    label(c, c->y + LANE / 2, "writes of any client");
    span(c, 0, until, availability[0].fill);
    span(c, until, c->end, availability[2].fill);
    draw_gaps(c, at, count, (struct period){0, until}, gap_min_s, availability[1].fill);
    span(c, longest.from, longest.from + longest.seconds, availability[1].fill);
    label_longest(c, longest);
    c->y += LANE;
    mem_free(at);
}

static void draw_probe(struct canvas *c, const struct write_probe *probe)
{
    const struct period all = {fmax(c->plot->probes.from, 0), c->plot->probes.to};
    const struct outage longest = plot_probe_outage(c->plot, probe, 0, INFINITY);
    static const double gaps_s[] = {[PROBE_OF_HOSTS] = OUTAGE_S, [PROBE_OF_LEADERS] = 3, [PROBE_OF_PODS] = 1};
    const enum probe_kind kind = write_probe_kind(probe);
    char text[64];
    (void)snprintf(text, sizeof text, "%s%.*s%s", kind == PROBE_OF_HOSTS ? "via " : "",
                   (int)MIN(probe->name.size, (size_t)NAME_MAX_SHOWN), probe->name.data,
                   probe->name.size > NAME_MAX_SHOWN ? "…" : "");

    label(c, c->y + LANE / 2, text);
    span(c, 0, c->end, availability[2].fill);
    span(c, all.from, all.to, availability[0].fill);
    draw_gaps(c, probe->writes, probe->count, all, gaps_s[kind], availability[3].fill);
    for (struct period healthy = {0}; plot_next_healthy(c->plot, probe, INFINITY, &healthy);)
        draw_gaps(c, probe->writes, probe->count, healthy, gaps_s[kind], availability[1].fill);
    if (longest.probe != NULL)
        label_longest(c, longest);
    c->y += LANE;
}

static void rule(const struct canvas *c, double y, const char *text)
{
    box(c, LEFT, y, PLOT_WIDTH, 0.6, "#ccc");
    label(c, y, text);
}

static void draw_points(const struct canvas *c, enum result result)
{
    bool *taken = mem_zalloc(COLUMNS * ROWS);
    buf_printf(c->out, "<path stroke=\"%s\" stroke-width=\"%d\" d=\"", results[result].fill, CELL);
    for (const struct attempt *a = c->plot->attempts; a < c->plot->attempts + c->plot->count; a++) {
        if (!plot_has_latency(a) || plot_result(a) != result)
            continue;
        const double ms = (double)(a->done->time_ns - a->invoke->time_ns) / 1e6;
        const double part = fmin((log10(fmax(ms, 0.1)) + 1) / DECADES, 1);
        const size_t column = (size_t)((x_of(c, (double)a->invoke->time_ns / 1e9) - LEFT) / CELL),
                     row = (size_t)((1 - part) * LATENCY_HEIGHT / CELL);
        if (!taken[row * COLUMNS + column])
            buf_printf(c->out, "M%.0f %.0fh%d", LEFT + (double)(column * CELL), c->y + (double)(row * CELL), CELL);
        taken[row * COLUMNS + column] = true;
    }
    buf_append_str(c->out, "\"/>\n");
    mem_free(taken);
}

static void draw_latency(struct canvas *c)
{
    static const char *const labels[DECADES + 1] = {"10 s", "1 s", "100 ms", "10 ms", "1 ms", "0.1 ms"};
    static const enum result bottom_first[] = {RESULT_CONFLICT, RESULT_OK, RESULT_FAILED, RESULT_UNKNOWN};
    heading(c, "Latency", results, RESULT_COUNT);
    c->y += 8;
    for (size_t i = 0; i <= DECADES; i++)
        rule(c, c->y + LATENCY_HEIGHT * (double)i / DECADES, labels[i]);
    for (size_t i = 0; i < ARRAY_LEN(bottom_first); i++)
        draw_points(c, bottom_first[i]);
    c->y += LATENCY_HEIGHT;
}

/* Errors have a row and a scale of their own, because clients that wait for a timeout produce few. */
static void draw_rates(struct canvas *c, const char *title, enum result first, double height)
{
    const double step = ceil(2 * c->end / BARS_MAX) / 2;
    double rates[BARS_MAX + 1][2] = {{0}}, most = 1;
    char text[32];
    for (const struct attempt *a = c->plot->attempts; a < c->plot->attempts + c->plot->count; a++) {
        const enum result result = plot_result(a);
        if (a->done == NULL || a->done->time_ns < 0 || result < first || result > first + 1)
            continue;
        double *bar = rates[MIN((size_t)((double)a->done->time_ns / 1e9 / step), (size_t)BARS_MAX)];
        bar[result - first] += 1 / step;
        most = fmax(most, bar[0] + bar[1]);
    }
    heading(c, title, results + first, 2);
    c->y += 8;
    (void)snprintf(text, sizeof text, "%.0f", most);
    rule(c, c->y, text);
    c->y += height;
    rule(c, c->y, "0");
    for (size_t i = 0; i <= BARS_MAX; i++) {
        const double x = x_of(c, (double)i * step), width = x_of(c, (double)(i + 1) * step) - x;
        double top = c->y;
        for (size_t j = 0; j < 2; j++) {
            top -= height * rates[i][j] / most;
            if (rates[i][j] > 0)
                box(c, x, top, fmax(width - 0.5, 0.5), height * rates[i][j] / most, results[first + j].fill);
        }
    }
}

static void draw_time(const struct canvas *c)
{
    static const double steps[] = {1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800};
    double step = ceil(c->end / 12 / 3600) * 3600;
    char text[32];
    for (size_t i = ARRAY_LEN(steps); i > 0 && c->end / steps[i - 1] <= 12; i--)
        step = steps[i - 1];
    for (int i = 0; i * step <= c->end; i++) {
        (void)snprintf(text, sizeof text, "%.0f s", i * step);
        box(c, x_of(c, i * step), c->y, 0.8, 5, "#666");
        text_at(c, x_of(c, i * step), c->y + 18, "text-anchor=\"middle\"", slice_str(text));
    }
}

void plot_svg(const struct plot *p, struct buf *out)
{
    struct canvas c = {.plot = p, .out = out, .end = plot_end_s(p)};
    const double lanes = p->events.host_count == 0 ? 0 : HEADING + LANE * (double)p->events.host_count;
    const double bottom = FAULTS_HEIGHT + lanes + HEADING + LANE * (double)(1 + p->probes.count) + 3 * (HEADING + 8) +
                          LATENCY_HEIGHT + 1.5 * RATE_HEIGHT;
    buf_printf(out,
               "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%.0f\" height=\"%.0f\" viewBox=\"0 0 %.0f %.0f\" "
               "font-family=\"sans-serif\" font-size=\"12\">\n"
               "<pattern id=\"cut\" width=\"7\" height=\"7\" patternUnits=\"userSpaceOnUse\" "
               "patternTransform=\"rotate(45)\"><rect width=\"3\" height=\"7\" fill=\"#e03131\"/></pattern>\n"
               "<rect width=\"100%%\" height=\"100%%\" fill=\"white\"/>\n",
               WIDTH, bottom + 26, WIDTH, bottom + 26);
    draw_faults(&c, bottom);
    if (p->events.host_count > 0)
        heading(&c, "Who led", roles, ARRAY_LEN(roles));
    for (size_t i = 0; i < p->events.host_count; i++)
        draw_host(&c, i);
    draw_writes(&c);
    for (size_t i = 0; i < p->probes.count; i++)
        draw_probe(&c, &p->probes.list[i]);
    draw_latency(&c);
    draw_rates(&c, "Responses / s", RESULT_OK, RATE_HEIGHT);
    draw_rates(&c, "Errors / s", RESULT_FAILED, RATE_HEIGHT / 2);
    draw_time(&c);
    buf_append_str(out, "</svg>\n");
}
