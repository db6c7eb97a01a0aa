#include "common/base.h"

#include "common/loop_only.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/metrics.h"

#include <inttypes.h>

static const uint32_t doubling[] = {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16384, 32768};

enum metric_kind { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };

struct metric {
    enum metric_kind kind;
    char *name, *help;
    int64_t value;
    struct metric *next, *last; /* of the same name, in the order they were made; `last` is the first one's */
    const uint32_t *bounds_ms;
    size_t bound_count;
    uint64_t count, sum_ns;
    uint64_t buckets[]; /* each for itself; what is above the last is in `count` alone */
};

struct metrics {
    struct map by_name;
    struct map families; /* the first metric of each name without labels: the text format wants them together */
};

struct metrics *metrics_new(void) { return NEW(struct metrics); }

void metrics_free(struct metrics *m)
{
    struct map_entry *e;
    if (m == NULL)
        return;
    for (size_t i = 0; (e = map_next(&m->by_name, &i)) != NULL;) {
        struct metric *one = e->value;
        mem_free(one->name);
        mem_free(one->help);
        mem_free(one);
    }
    map_release(&m->by_name);
    map_release(&m->families);
    mem_free(m);
}

static void join_family(struct metrics *m, struct metric *one)
{
    struct slice rest = slice_str(one->name), base = slice_cut(&rest, '{');
    struct metric *first = map_get(&m->families, base);
    one->last = one;
    if (first == NULL) {
        map_put(&m->families, base, one);
        return;
    }
    first->last->next = one;
    first->last = one;
}

static struct metric *metric_of(struct metrics *m, enum metric_kind kind, const char *name, const char *help, size_t buckets)
{
    struct metric *one = map_get(&m->by_name, slice_str(name));
    if (one != NULL || m->by_name.size == METRICS_MAX)
        return one;
    one = mem_zalloc(sizeof *one + buckets * sizeof one->buckets[0]);
    one->kind = kind;
    one->name = mem_strdup(name);
    one->help = mem_strdup(help);
    map_put(&m->by_name, slice_str(name), one);
    join_family(m, one);
    return one;
}

struct metric *metrics_counter(struct metrics *m, const char *name, const char *help)
{
    return metric_of(m, METRIC_COUNTER, name, help, 0);
}
struct metric *metrics_gauge(struct metrics *m, const char *name, const char *help)
{
    return metric_of(m, METRIC_GAUGE, name, help, 0);
}
struct metric *metrics_histogram(struct metrics *m, const char *name, const char *help)
{
    return metrics_histogram_of(m, name, help, doubling, ARRAY_LEN(doubling));
}
struct metric *metrics_histogram_of(struct metrics *m, const char *name, const char *help, const uint32_t *bounds_ms, size_t count)
{
    struct metric *one = metric_of(m, METRIC_HISTOGRAM, name, help, count);
    if (one != NULL && one->bounds_ms == NULL) {
        one->bounds_ms = bounds_ms;
        one->bound_count = count;
    }
    return one;
}

void metric_add(struct metric *m, int64_t n)
{
    ASSERT_ON_LOOP();
    if (m != NULL)
        m->value += n;
}

void metric_set(struct metric *m, int64_t v)
{
    ASSERT_ON_LOOP();
    if (m != NULL)
        m->value = v;
}

void metric_observe_ns(struct metric *m, uint64_t ns)
{
    ASSERT_ON_LOOP();
    size_t i = 0;
    if (m == NULL)
        return;
    m->count++;
    m->sum_ns += ns;
    while (i < m->bound_count && ns > m->bounds_ms[i] * (uint64_t)1000000)
        i++;
    if (i < m->bound_count)
        m->buckets[i]++;
}

void metric_observe_ms(struct metric *m, uint64_t ms) { metric_observe_ns(m, ms * 1000000); }

/* "name" and "label="x"" of `name{label="x"}`. */
static void split(const char *name, struct slice *ret_base, struct slice *ret_labels)
{
    struct slice rest = slice_str(name);
    *ret_base = slice_cut(&rest, '{');
    *ret_labels = rest.size == 0 ? SLICE("") : slice_of(rest.data, rest.size - 1);
}

static void print_histogram(const struct metric *m, struct slice base, struct slice labels, struct buf *out)
{
    const char *comma = labels.size == 0 ? "" : ",";
    uint64_t below = 0;
    for (size_t i = 0; i < m->bound_count; i++) {
        below += m->buckets[i];
        buf_printf(out, "%.*s_bucket{%.*s%sle=\"%g\"} %" PRIu64 "\n", SLICE_ARGS(base), SLICE_ARGS(labels), comma,
                   (double)m->bounds_ms[i] / 1000.0, below);
    }
    buf_printf(out, "%.*s_bucket{%.*s%sle=\"+Inf\"} %" PRIu64 "\n", SLICE_ARGS(base), SLICE_ARGS(labels), comma,
               m->count);
    buf_printf(out, "%.*s_sum{%.*s} %.9g\n%.*s_count{%.*s} %" PRIu64 "\n", SLICE_ARGS(base), SLICE_ARGS(labels),
               (double)m->sum_ns / 1e9, SLICE_ARGS(base), SLICE_ARGS(labels), m->count);
}

void metrics_print(const struct metrics *m, struct buf *out)
{
    static const char *const words[] = {"counter", "gauge", "histogram"};
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&m->families, &i)) != NULL;) {
        const struct metric *first = e->value;
        buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", e->key, first->help, e->key, words[first->kind]);
        for (const struct metric *one = first; one != NULL; one = one->next) {
            struct slice base, labels;
            split(one->name, &base, &labels);
            if (one->kind == METRIC_HISTOGRAM)
                print_histogram(one, base, labels, out);
            else
                buf_printf(out, "%s %" PRId64 "\n", one->name, one->value);
        }
    }
}
