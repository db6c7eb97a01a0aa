/* JUnit's XML, and a page with the picture of one run. */
#include "common/base.h"
#include "tools/keelson/scenario/report.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/env/http.h"
#include "jepsen/plot/plot.h"

#define PICTURE_WIDTH 1000
#define LABEL_WIDTH 80
#define LANE_HEIGHT 28
#define AXIS_HEIGHT 24
#define TICKS_MAX 12

void scenario_report_cause(const struct json *summary, const struct json *cause, struct buf *out)
{
    if (json_get(cause, "line") != NULL)
        buf_printf(out, "%.*s, line %" PRId64 ": ", SLICE_ARGS(json_string_at(summary, "scenario")),
                   json_int_at(cause, "line", 0));
    buf_append_slice(out, json_string_at(cause, "message"));
}

static void escape_cause(const struct json *summary, const struct json *cause, struct buf *out)
{
    SCOPED(buf_release) struct buf text = {};
    scenario_report_cause(summary, cause, &text);
    plot_escape(out, buf_slice(&text));
}

static double seconds_at(const struct json *v, const char *path) { return (double)json_int_at(v, path, 0) / 1000; }

/* --- JUnit --- */

static const char *junit_element(const struct json *run)
{
    static const char *const rows[][2] = {{"failed", "failure"}, {"undecided", "error"}, {"skipped", "skipped"}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (slice_is(json_string_at(run, "result"), rows[i][0]))
            return rows[i][1];
    return NULL;
}

static void junit_case(const struct json *summary, const struct json *run, struct slice name, struct buf *out)
{
    buf_append_str(out, "    <testcase classname=\"");
    plot_escape(out, json_string_at(summary, "scenario"));
    buf_append_str(out, "\" name=\"");
    plot_escape(out, name);
    buf_printf(out, "\" time=\"%.3f\">", run == summary ? 0 : seconds_at(run, "duration"));

    const char *element = junit_element(run);
    if (element != NULL) {
        buf_printf(out, "<%s message=\"", element);
        escape_cause(summary, json_get(run, "cause"), out);
        buf_append_str(out, "\">");
        escape_cause(summary, json_get(run, "cause"), out);
        buf_printf(out, "</%s>", element);
    }
    buf_append_str(out, "</testcase>\n");
}

static size_t count_results(const struct json *summary, const char *result)
{
    size_t count = slice_is(json_string_at(summary, "result"), result);
    for (struct json_iterator i = json_iterate(json_get(summary, "runs")); json_next(&i);)
        count += slice_is(json_string_at(i.value, "result"), result);
    return count;
}

/* The verdict is a case too, because no single run shows that a fault never ran. */
void scenario_report_junit(const struct json *summary, struct buf *out)
{
    buf_append_str(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite name=\"");
    plot_escape(out, json_string_at(summary, "scenario"));
    buf_printf(out, "\" tests=\"%zu\" failures=\"%zu\" errors=\"%zu\" skipped=\"%zu\" time=\"%.3f\">\n",
               json_size(json_get(summary, "runs")) + 1, count_results(summary, "failed"),
               count_results(summary, "undecided"), count_results(summary, "skipped"), seconds_at(summary, "duration"));

    junit_case(summary, summary, SLICE("verdict"), out);
    for (struct json_iterator i = json_iterate(json_get(summary, "runs")); json_next(&i);)
        junit_case(summary, i.value, json_string_at(i.value, "name"), out);
    buf_append_str(out, "  </testsuite>\n</testsuites>\n");
}

/* --- the page --- */

static const struct {
    const char *name, *color;
} lanes[] = {
    {"steps", "#57606a"}, {"faults", "#d4a72c"}, {"program", "#0969da"}, {"writes", "#1a7f37"}, {"outages", "#bc4c00"}};

static double x_of(const struct json *run, double seconds)
{
    return LABEL_WIDTH + seconds / MAX(seconds_at(run, "duration"), 0.001) * (PICTURE_WIDTH - LABEL_WIDTH - 20);
}

static void draw_lane(const struct json *run, size_t lane, struct buf *out)
{
    const size_t y = (lane + 1) * LANE_HEIGHT;
    buf_printf(out, "<text x=\"0\" y=\"%zu\">%s</text>\n", y + 14, lanes[lane].name);

    for (struct json_iterator i = json_iterate(json_get(run, "timeline")); json_next(&i);) {
        if (!slice_is(json_string_at(i.value, "lane"), lanes[lane].name))
            continue;

        const double from = x_of(run, seconds_at(i.value, "from")), to = x_of(run, seconds_at(i.value, "to"));
        buf_printf(out, "<rect x=\"%.1f\" y=\"%zu\" width=\"%.1f\" height=\"20\" fill=\"%s\" opacity=\".7\"><title>",
                   from, y, MAX(to - from, 2.0), lanes[lane].color);
        plot_escape(out, json_string_at(i.value, "text"));
        buf_append_str(out, "</title></rect>\n");
    }
}

static void draw_picture(const struct json *run, struct buf *out)
{
    const size_t bottom = (ARRAY_LEN(lanes) + 1) * LANE_HEIGHT;
    buf_printf(out, "<svg viewBox=\"0 0 %d %zu\" font-size=\"13\" role=\"img\" aria-label=\"the run over time\">\n",
               PICTURE_WIDTH, bottom + AXIS_HEIGHT);

    const int64_t seconds = json_int_at(run, "duration", 0) / 1000;
    for (int64_t s = 0; s <= seconds; s += seconds / TICKS_MAX + 1)
        buf_printf(out, "<path d=\"M%.1f %dV%zu\" stroke=\"#ddd\"/><text x=\"%.1f\" y=\"%zu\">%" PRId64 " s</text>\n",
                   x_of(run, (double)s), LANE_HEIGHT, bottom, x_of(run, (double)s), bottom + 16, s);
    for (size_t lane = 0; lane < ARRAY_LEN(lanes); lane++)
        draw_lane(run, lane, out);

    if (slice_is(json_string_at(run, "result"), "failed")) {
        const double x = x_of(run, seconds_at(run, "cause.at"));
        buf_printf(out,
                   "<path id=\"failure\" d=\"M%.1f 4V%zu\" stroke=\"#cf222e\" stroke-width=\"2\"/><text x=\"%.1f\" "
                   "y=\"16\" text-anchor=\"end\" fill=\"#cf222e\">failure</text>\n",
                   x, bottom, x - 5);
    }
    buf_append_str(out, "</svg>\n");
}

static void print_logs(const struct json *run, struct buf *out)
{
    buf_append_str(out, "<h2>Logs</h2>\n<ul>\n");
    for (struct json_iterator i = json_iterate(json_get(run, "logs")); json_next(&i);) {
        buf_append_str(out, "<li><a href=\".");
        for (struct slice rest = json_string(i.value); rest.size > 0;) {
            buf_append_char(out, '/');
            http_percent_encode(slice_cut(&rest, '/'), out);
        }

        buf_append_str(out, "\">");
        plot_escape(out, json_string(i.value));
        buf_append_str(out, "</a></li>\n");
    }
    buf_append_str(out, "</ul>\n");
}

struct timeline_row {
    const struct json *event;
    size_t position;
};

static int by_beginning(const void *left, const void *right)
{
    const struct timeline_row *a = left, *b = right;
    const int64_t difference = json_int_at(a->event, "from", 0) - json_int_at(b->event, "from", 0);
    if (difference != 0)
        return difference < 0 ? -1 : 1;
    return a->position < b->position ? -1 : 1;
}

static void print_timeline(const struct json *run, struct buf *out)
{
    const struct json *timeline = json_get(run, "timeline");
    struct timeline_row *rows = mem_alloc((json_size(timeline) + 1) * sizeof *rows);
    for (struct json_iterator i = json_iterate(timeline); json_next(&i);)
        rows[i.position - 1] = (struct timeline_row){i.value, i.position};
    qsort(rows, json_size(timeline), sizeof *rows, by_beginning);

    SCOPED_TEXT char *culprit = mem_printf("revision %" PRId64 ":", json_int_at(run, "cause.revision", 0));
    buf_append_str(out, "<h2>Events</h2>\n<table>\n<tr><th>from</th><th>for</th><th></th><th></th></tr>\n");
    for (size_t i = 0; i < json_size(timeline); i++) {
        const struct json *event = rows[i].event;
        const double length = seconds_at(event, "to") - seconds_at(event, "from");
        const bool is_culprit =
            json_at(run, "cause.write") != NULL && slice_has_prefix(json_string_at(event, "text"), slice_str(culprit));
        buf_printf(out, "<tr class=\"%s\"><td>%.3f s</td><td>%.3f s</td><td>%s</td><td>",
                   is_culprit ? "failed" : json_string_at(event, "lane").data, seconds_at(event, "from"), length,
                   json_string_at(event, "lane").data);
        plot_escape(out, json_string_at(event, "text"));
        buf_append_str(out, "</td></tr>\n");
    }
    buf_append_str(out, "</table>\n");
    mem_free(rows);
}

void scenario_report_page(const struct json *summary, const struct json *run, struct buf *out)
{
    const char *result = json_string_at(summary, "result").data;
    buf_printf(out,
               "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><title>Scenario %s</title>\n<style>"
               "body{font:15px system-ui;max-width:70em;margin:2em auto;padding:0 1em}pre{white-space:pre-wrap}"
               "td,th{padding:0 .6em;text-align:left;vertical-align:top}td:nth-child(-n+2){white-space:nowrap}"
               ".failed{color:#cf222e;font-weight:bold}.passed{color:#1a7f37}.faults{background:#fff8c5}"
               ".steps{background:#eee}</style>\n<h1 class=\"%s\">",
               result, result);
    plot_escape(out, json_string_at(summary, "scenario"));
    buf_printf(out, ": %s</h1>\n<pre>", result);
    escape_cause(summary, json_get(summary, "cause"), out);
    buf_append_str(out, "</pre>\n");
    if (json_get(run, "timeline") == NULL)
        return;

    buf_printf(out, "<p>Runs: %zu. This one is shown: ", json_size(json_get(summary, "runs")));
    plot_escape(out, json_string_at(run, "name"));
    buf_append_str(out, "</p>\n");
    draw_picture(run, out);
    print_logs(run, out);
    print_timeline(run, out);
}
