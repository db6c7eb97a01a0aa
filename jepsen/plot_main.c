/* jepsen-plot: availability figures of a history as text, and an SVG of latency and throughput over time with the times of the
 * faults shaded; with --report also an HTML page around that picture.
 *   jepsen-plot --history history.edn --faults faults --began 1700000000.123 --plot plot.svg
 * A line of `faults`: see windows.h. Exit codes: 0, 2. */
#include "common/base.h"

#include "jepsen/history/files.h"
#include "jepsen/plot/plot.h"

#include "common/process/flags.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct settings {
    const char *history, *faults, *events, *probes, *began, *svg, *report, *verdict, *result, *title;
};

static int write_file(const char *name, struct buf *text, struct err *reterr) /* releases the text */
{
    FILE *f = fopen(name, "we");
    bool good = f != NULL && fwrite(text->data, 1, text->size, f) == text->size;
    good = (f == NULL || fclose(f) == 0) && good;
    buf_release(text);
    return good ? 0 : err_set_errno(reterr, errno, "%s", name);
}

static int write_report(const struct plot *p, const struct settings *s, struct err *reterr)
{
    struct buf checked = {0}, html = {0};
    if (s->verdict == NULL || plot_verdict_find(s->result) < 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--report needs --verdict FILE, and --result valid, invalid or unknown");
    int rv = file_read(s->verdict, &checked, reterr);
    if (rv == 0) {
        plot_page(p, &(struct page){plot_verdict_find(s->result), slice_str(s->title), buf_slice(&checked)}, &html);
        rv = write_file(s->report, &html, reterr);
    }
    buf_release(&checked);
    return rv;
}

static int run(const struct settings *s, struct err *reterr)
{
    struct buf text = {0}, fault_text = {0}, event_text = {0}, probe_text = {0}, out = {0}, svg = {0};
    struct history h = {0};
    struct plot p = {0};
    const double began_s = strtod(s->began, NULL);
    int rv = s->history == NULL ? 0 : file_read(s->history, &text, reterr);
    if (rv == 0)
        rv = history_read(&h, buf_slice(&text), reterr);
    if (rv == 0)
        rv = history_attempts(&h, &p.attempts, &p.count, reterr);
    if (rv == 0 && s->faults != NULL)
        rv = file_read(s->faults, &fault_text, reterr);
    if (rv == 0)
        rv = windows_read(buf_slice(&fault_text), began_s, &p.faults, &p.fault_count, reterr);
    if (rv == 0 && s->events != NULL)
        rv = file_read(s->events, &event_text, reterr);
    if (rv == 0)
        rv = events_read(buf_slice(&event_text), began_s, &p.events, reterr);
    if (rv == 0 && s->probes != NULL)
        rv = file_read(s->probes, &probe_text, reterr);
    if (rv == 0)
        rv = write_probes_read(&p.probes, buf_slice(&probe_text), began_s, reterr);
    if (rv == 0 && s->history == NULL)
        plot_probe_figures(&p, &out);
    else if (rv == 0)
        plot_figures(&p, &out);
    if (out.size > 0)
        fwrite(out.data, 1, out.size, stdout);
    if (rv == 0 && s->svg != NULL) {
        plot_svg(&p, &svg);
        rv = write_file(s->svg, &svg, reterr);
    }
    if (rv == 0 && s->report != NULL)
        rv = write_report(&p, s, reterr);
    mem_free(p.attempts);
    mem_free(p.faults);
    mem_free(p.events.list);
    write_probes_release(&p.probes);
    buf_release(&probe_text);
    history_release(&h);
    buf_release(&text);
    buf_release(&fault_text);
    buf_release(&event_text);
    buf_release(&out);
    return rv;
}

int main(int argc, char **argv)
{
    struct settings s = {.began = "0", .result = "unknown"};
    const struct flag flags[] = {
        {"history", FLAG_TEXT, &s.history, "history.edn", 0, NULL},
        {"faults", FLAG_TEXT, &s.faults, "file with the times of the faults", 0, NULL},
        {"began", FLAG_TEXT, &s.began, "time 0 of the history, in seconds since 1970", 0, NULL},
        {"plot", FLAG_TEXT, &s.svg, "SVG file to write", 0, NULL},
        {"events", FLAG_TEXT, &s.events, "file with the hosts, their roles over time, and the links that were cut", 0, NULL},
        {"probes", FLAG_TEXT, &s.probes, "output of jepsen-probe; without --history, only its outages are printed", 0, NULL},
        {"report", FLAG_TEXT, &s.report, "HTML file to write", 0, NULL},
        {"verdict", FLAG_TEXT, &s.verdict, "report: file with the checker's output", 0, NULL},
        {"result", FLAG_TEXT, &s.result, "report: valid, invalid or unknown", 0, NULL},
        {"title", FLAG_TEXT, &s.title, "report: a line that describes the run", 0, NULL},
        {0},
    };
    struct flags_result parsed;
    struct err err;
    if (flags_parse(flags, argc, argv, getenv, &parsed, &err) != 0) {
        fprintf(stderr, "jepsen-plot: %s\n", err.message);
        return 2;
    }
    int code = 0;
    if (parsed.help || (s.history == NULL && s.probes == NULL)) {
        struct buf text = {0};
        flags_help(flags, "Usage: jepsen-plot --history FILE [flags]", &text);
        fwrite(text.data, 1, text.size, parsed.help ? stdout : stderr);
        buf_release(&text);
        code = parsed.help ? 0 : 2;
    } else if (run(&s, &err) != 0) {
        fprintf(stderr, "jepsen-plot: %s\n", err.message);
        code = 2;
    }
    flags_release(&parsed);
    return code;
}
