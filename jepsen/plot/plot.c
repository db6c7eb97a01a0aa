#include "common/base.h"

#include "jepsen/plot/plot.h"

#include "common/mem.h"

#include <math.h>
#include <stdlib.h>

#define AFTER_S 5.0 /* how long after a fault was healed a gap still counts as its doing, when no other one has begun */

static double seconds(int64_t ns) { return (double)ns / 1e9; }

/* Reads, and what is long by its nature, say nothing about writing; they are left out of gaps, the latter of latencies too. */
static bool is_long(const struct attempt *a) { return attempt_is(a, "watch") || attempt_is(a, "campaign") || attempt_is(a, "settle"); }
bool plot_has_latency(const struct attempt *a) { return a->done != NULL && !is_long(a); }
static bool is_write(const struct attempt *a)
{
    static const char *const reads[] = {"read", "observe", "get", "peek", "look", "ask", "roles", "pods", "converge", "delete-pod",
                                        "list", "probe", "recheck"};
    for (size_t i = 0; i < ARRAY_LEN(reads); i++)
        if (attempt_is(a, reads[i]))
            return false;
    return !is_long(a);
}

double plot_end_s(const struct plot *p)
{
    double end = 1;
    for (size_t i = 0; i < p->count; i++)
        if (p->attempts[i].done != NULL)
            end = fmax(end, seconds(p->attempts[i].done->time_ns));
    return end;
}

double plot_writes_end_s(const struct plot *p)
{
    double end = 0;
    for (size_t i = 0; i < p->count; i++)
        if (is_write(&p->attempts[i]))
            end = fmax(end, seconds((attempt_ok(&p->attempts[i]) ? p->attempts[i].done : p->attempts[i].invoke)->time_ns));
    return end;
}

double plot_aftermath_end_s(const struct plot *p, size_t fault)
{
    const double healed = p->faults[fault].healed;
    return fault + 1 < p->fault_count ? fmax(healed, fmin(healed + AFTER_S, p->faults[fault + 1].from)) : healed + AFTER_S;
}

static int by_value(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

/* Times of acknowledged writes, sorted. */
double *plot_writes(const struct plot *p, size_t *ret_count)
{
    double *at = mem_alloc((p->count + 1) * sizeof at[0]);
    size_t n = 0;
    for (size_t i = 0; i < p->count; i++)
        if (is_write(&p->attempts[i]) && attempt_ok(&p->attempts[i]))
            at[n++] = seconds(p->attempts[i].done->time_ns);
    qsort(at, n, sizeof at[0], by_value);
    *ret_count = n;
    return at;
}

double plot_longest_gap(const double *at, size_t n, double from, double to, double *ret_when)
{
    double longest = 0, before = from;
    *ret_when = from;
    for (size_t i = 0; i <= n; i++) {
        double next = i == n ? to : fmin(at[i], to);
        if (next < from)
            continue;
        if (next - before > longest) {
            longest = next - before;
            *ret_when = before;
        }
        before = next;
        if (i < n && at[i] > to)
            break;
    }
    return longest;
}

struct outage plot_outage(const struct plot *p, double from, double to)
{
    size_t count;
    double *writes = plot_writes(p, &count);
    struct outage o = {0};
    o.seconds = plot_longest_gap(writes, count, from, to, &o.from);
    mem_free(writes);
    return o;
}

/* From `from` to the end of the first acknowledged write that began after it; negative: there was none. */
static double first_success(const struct plot *p, double from)
{
    double first = INFINITY;
    for (size_t i = 0; i < p->count; i++) {
        const struct attempt *a = &p->attempts[i];
        if (is_write(a) && attempt_ok(a) && seconds(a->invoke->time_ns) >= from)
            first = fmin(first, seconds(a->done->time_ns));
    }
    return isinf(first) ? -1 : first - from;
}

static void print_delay(struct buf *out, double s)
{
    if (s < 0)
        buf_append_str(out, " never |");
    else
        buf_printf(out, " %.3f |", s);
}

static void fault_figures(const struct plot *p, struct buf *out)
{
    buf_append_str(out, "| fault | from s | to s | longest time without an acknowledged write s | first acknowledged write after healing began s |"
                        " worst outage of a healthy master or shared address s |\n|---|---|---|---|---|---|\n");
    for (size_t i = 0; i < p->fault_count; i++) {
        const struct window *f = &p->faults[i];
        double to = fmin(plot_aftermath_end_s(p, i), plot_writes_end_s(p));
        buf_printf(out, "| %.*s | %.1f | %.1f | %.3f |", SLICE_ARGS(f->name), f->from, f->to,
                   plot_outage(p, f->from, to).seconds);
        print_delay(out, first_success(p, f->to));
        const struct outage worst = plot_worst_outage(p, PROBE_OF_HOSTS, f->from, plot_aftermath_end_s(p, i));
        if (worst.probe == NULL)
            buf_append_str(out, " not measured |\n");
        else
            buf_printf(out, " %.3f (%.*s) |\n", worst.seconds, SLICE_ARGS(worst.probe->name));
    }
}

struct latency plot_latency(const struct plot *p)
{
    size_t n = 0;
    double *ms = mem_alloc((p->count + 1) * sizeof ms[0]);
    for (size_t i = 0; i < p->count; i++)
        if (attempt_ok(&p->attempts[i]) && !is_long(&p->attempts[i]))
            ms[n++] = seconds(p->attempts[i].done->time_ns - p->attempts[i].invoke->time_ns) * 1000;
    qsort(ms, n, sizeof ms[0], by_value);
    const struct latency l = n == 0 ? (struct latency){0} : (struct latency){ms[n / 2], ms[n - 1 - n / 100], ms[n - 1], n};
    mem_free(ms);
    return l;
}

void plot_figures(const struct plot *p, struct buf *out)
{
    const struct latency l = plot_latency(p);
    const struct outage o = plot_outage(p, 0, plot_writes_end_s(p));
    if (l.count > 0)
        buf_printf(out, "latency of what was acknowledged: p50 %.2f ms, p99 %.2f ms, max %.1f ms; %zu in %.1f s\n\n", l.p50_ms, l.p99_ms,
                   l.max_ms, l.count, plot_end_s(p));
    buf_printf(out, "availability: longest time without an acknowledged write %.3f s, from %.1f s on\n\n", o.seconds, o.from);
    plot_probe_figures(p, out);
    if (p->fault_count != 0)
        fault_figures(p, out);
}

enum result plot_result(const struct attempt *a)
{
    if (attempt_outcome(a) != OPERATION_FAIL)
        return attempt_ok(a) ? RESULT_OK : RESULT_UNKNOWN;
    const bool intended = slice_has_prefix(a->done->error, SLICE(HISTORY_CONFLICT)) || slice_has_prefix(a->done->error, SLICE("denied"));
    return intended ? RESULT_CONFLICT : RESULT_FAILED;
}

void plot_escape(struct buf *out, struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const unsigned char c = (unsigned char)text.data[i];
        if (c == '<' || c == '>' || c == '&' || c == '"')
            buf_printf(out, "&#%d;", c);
        else
            buf_append_char(out, c < ' ' && c != '\n' ? ' ' : text.data[i]);
    }
}
