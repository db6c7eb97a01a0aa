/* Checks that several API servers behave like one. This file validates the operations (history/replicas.h).
 * check_replicas_guards.c and check_replicas_objects.c describe the anomalies. */
#include "common/base.h"

#include "jepsen/check/replicas.h"

#define NUMBER_MAX ((int64_t)1 << 50) /* sums of times cannot overflow */

size_t replicas_name_index(struct edn keyword, const char *const *names, size_t count)
{
    size_t i = 0;
    while (i < count && !edn_is_keyword(keyword, names[i]))
        i++;
    return i;
}

void replicas_anomaly(struct report *r, const char *name, const char *what, const struct attempt *cause,
                      const struct attempt *a)
{
    const bool print = report_wants(r, name);
    report_anomaly(r, name, "%s", what);
    if (print && cause != NULL)
        report_operation(r, "", cause->done != NULL ? cause->done : cause->invoke);
    if (print) {
        report_operation(r, "", a->invoke);
        report_operation(r, "", a->done);
    }
}

static bool has_shape(struct edn v, const char *shape, size_t count);

static bool all_have_shape(struct edn v, const char *shape, size_t count)
{
    for (uint32_t i = 0; v.kind == EDN_VECTOR && i < v.count; i++)
        if (!has_shape(v.items[i], shape, count))
            return false;
    return v.kind == EDN_VECTOR;
}

static bool in_range(struct edn v, int64_t from, int64_t to)
{
    return v.kind == EDN_INT && v.number >= from && v.number < to;
}

static bool has_type(struct edn v, char type, size_t count)
{
    switch (type) {
    case 'k': return replicas_name_index(v, guard_kind_names, GUARD_KIND_COUNT) < GUARD_KIND_COUNT;
    case 'm': return replicas_name_index(v, list_mode_names, LIST_MODE_COUNT) < LIST_MODE_COUNT;
    case '#': /* guards and objects are numbered from 0, and each has an operation */
        return in_range(v, 0, (int64_t)count);
    case 's': return in_range(v, 0, STEP_COUNT);
    case 'n': return in_range(v, 0, NUMBER_MAX);
    case '@': return in_range(v, REPLICAS_BALANCER, NUMBER_MAX);
    case 'b': return v.kind == EDN_BOOL;
    case 'I': return all_have_shape(v, "nsn", count);
    case 'E': return all_have_shape(v, "nsnn", count);
    default: return v.kind == EDN_NIL;
    }
}

/* `shape` has a letter of has_type for each field. */
static bool has_shape(struct edn v, const char *shape, size_t count)
{
    if (v.kind != EDN_VECTOR || v.count != strlen(shape))
        return false;
    for (uint32_t i = 0; i < v.count; i++)
        if (!has_type(v.items[i], shape[i], count))
            return false;
    return true;
}

static bool is_well_formed(const struct attempt *a, size_t count)
{
    static const struct {
        const char *f, *invoke, *ok;
    } shapes[] = {
        {"prepare", "k#@-", "k#@-"}, {"change", "k#@b", "k#@b"}, {"probe", "k#@-", "k#@b"}, {"recheck", "k#@-", "k#@b"},
        {"write", "#s@-", "#s@n"},   {"list", "m@--", "m@nI"},   {"watch", "@n--", "@nnE"},
    };
    for (size_t i = 0; i < ARRAY_LEN(shapes); i++)
        if (attempt_is(a, shapes[i].f))
            return has_shape(a->invoke->value, shapes[i].invoke, count) &&
                   (!attempt_ok(a) || has_shape(a->done->value, shapes[i].ok, count));
    return false;
}

static void run(const struct attempt *attempts, size_t count, const struct check_options *o, struct report *r)
{
    for (size_t i = 0; i < count; i++) {
        if (!is_well_formed(&attempts[i], count)) {
            report_unknown(r, "operation %lld does not belong to this workload", (long long)attempts[i].invoke->index);
            return;
        }
    }
    replicas_check_guards(attempts, count, r);
    replicas_check_objects(attempts, count, o->history, r);
}

const struct check checker_replicas = {
    "replicas", "an acknowledged deciding object applies on every API server; lists are exact; no watch stays silent",
    run};
