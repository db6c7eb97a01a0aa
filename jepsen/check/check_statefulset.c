/* A StatefulSet behind a Service. An instance is one run of a pod's container; an ordinal is the pod's identity.
 *   :add element                → [ordinal instance]
 *   :settle [ordinal node]      → [ordinal instance [element…] [instance…]], or nil if that pod never responded there
 *   :delete-pod ordinal         is not judged
 * Anomalies:
 *   two-pods     two instances of an ordinal each responded both before and after the other, or took turns on the volume
 *   lost         a volume lacks an element that its pod had acknowledged before the read
 *   unexpected   a volume has an element that no client added, or whose add had failed
 *   duplicated   a volume has an element twice
 *   reordered    an element follows one that was sent after it had been acknowledged
 *   unreachable  after healing, a pod did not respond through the Service
 * Two instances that never share a volume, and of which only one receives requests, are not detected. */
#include "common/base.h"

#include "jepsen/check/check.h"

#include "common/map.h"

#define ORDINALS_MAX 64

/* It was certainly alive from the end of its first operation to the start of its last. */
struct instance {
    int64_t number, first_end, last_start;
    const struct operation *first, *last;
    struct instance *next; /* the next with the same ordinal */
};

struct pods {
    const struct attempt *attempts;
    size_t count;
    struct report *report;
    struct instance *instances[ORDINALS_MAX];
    struct edn read[ORDINALS_MAX]; /* the latest result; nil: none */
    struct map adds;               /* element → its attempt */
    struct arena arena;
    size_t instance_count;
};

static struct slice key_of(const int64_t *number) { return slice_of(number, sizeof *number); }

static bool is_vector(struct edn e, uint32_t count) { return e.kind == EDN_VECTOR && e.count == count; }

static bool are_numbers(struct edn list)
{
    for (uint32_t i = 0; list.kind == EDN_VECTOR && i < list.count; i++)
        if (list.items[i].kind != EDN_INT)
            return false;
    return list.kind == EDN_VECTOR;
}

static bool is_ordinal(struct edn e) { return e.kind == EDN_INT && e.number >= 0 && e.number < ORDINALS_MAX; }

static bool is_valid(const struct attempt *a)
{
    const struct edn asked = a->invoke->value, result = attempt_ok(a) ? a->done->value : (struct edn){0};
    if (attempt_is(a, "add"))
        return asked.kind == EDN_INT &&
               (!attempt_ok(a) || (is_vector(result, 2) && are_numbers(result) && is_ordinal(result.items[0])));
    if (!attempt_is(a, "settle"))
        return attempt_is(a, "delete-pod");
    if (!is_vector(asked, 2) || !is_ordinal(asked.items[0]))
        return false;
    return result.kind == EDN_NIL ||
           (is_vector(result, 4) && edn_equal(result.items[0], asked.items[0]) && result.items[1].kind == EDN_INT &&
            are_numbers(result.items[2]) && are_numbers(result.items[3]));
}

/* Attempts come in the order of their starts. */
static void note_instance(struct pods *p, const struct attempt *a)
{
    const int64_t ordinal = a->done->value.items[0].number, number = a->done->value.items[1].number;
    struct instance *i = p->instances[ordinal];
    while (i != NULL && i->number != number)
        i = i->next;
    if (i == NULL) {
        i = arena_alloc(&p->arena, sizeof *i);
        *i = (struct instance){.number = number, .first_end = INT64_MAX, .next = p->instances[ordinal]};
        p->instances[ordinal] = i;
        p->instance_count++;
    }
    if (a->done->index < i->first_end) {
        i->first_end = a->done->index;
        i->first = a->done;
    }
    i->last_start = a->invoke->index;
    i->last = a->invoke;
}

static void check_overlaps(struct pods *p, size_t ordinal)
{
    for (const struct instance *a = p->instances[ordinal]; a != NULL; a = a->next)
        for (const struct instance *b = a->next; b != NULL; b = b->next) {
            if (a->first_end > b->last_start || b->first_end > a->last_start)
                continue;
            const bool prints = report_wants(p->report, "two-pods");
            report_anomaly(p->report, "two-pods", "pod %zu: the instances %lld and %lld served at the same time",
                           ordinal, (long long)b->number, (long long)a->number);
            if (prints) {
                report_operation(p->report, "one had responded:", a->first);
                report_operation(p->report, "the other then served:", b->last);
            }
        }
}

static void check_turns(struct pods *p, int64_t ordinal, struct edn turns)
{
    struct map seen = {0};
    for (uint32_t i = 0; i < turns.count; i++) {
        const int64_t *number = &turns.items[i].number;
        if (map_put(&seen, key_of(number), p) == NULL || *number == turns.items[i - 1].number)
            continue;
        report_anomaly(p->report, "two-pods", "pod %lld: the instances %lld and %lld used the volume at the same time",
                       (long long)ordinal, (long long)*number, (long long)turns.items[i - 1].number);
        break;
    }
    map_release(&seen);
}

static void check_elements(struct pods *p, const struct attempt *read)
{
    const int64_t ordinal = read->done->value.items[0].number;
    const struct edn elements = read->done->value.items[2];
    struct map there = {0};
    int64_t latest_start = -1;
    for (uint32_t i = 0; i < elements.count; i++) {
        const struct attempt *add = map_get(&p->adds, key_of(&elements.items[i].number));
        if (map_put(&there, key_of(&elements.items[i].number), p) != NULL)
            report_anomaly(p->report, "duplicated", "pod %lld: its volume has the element %lld twice",
                           (long long)ordinal, (long long)elements.items[i].number);
        else if (add != NULL && attempt_ok(add) && add->done->index < latest_start)
            report_anomaly(p->report, "reordered", "pod %lld: its volume has the element %lld after a later one",
                           (long long)ordinal, (long long)elements.items[i].number);
        if (add != NULL)
            latest_start = MAX(latest_start, add->invoke->index);
        if (add == NULL || attempt_outcome(add) == OPERATION_FAIL)
            report_anomaly(p->report, "unexpected", "pod %lld: its volume has the element %lld, which was not added",
                           (long long)ordinal, (long long)elements.items[i].number);
    }
    for (const struct attempt *a = p->attempts; a < p->attempts + p->count; a++)
        if (attempt_is(a, "add") && attempt_end(a) < read->invoke->index && attempt_ok(a) &&
            a->done->value.items[0].number == ordinal && map_get(&there, key_of(&a->invoke->value.number)) == NULL)
            report_anomaly(p->report, "lost",
                           "pod %lld acknowledged the element %lld at %.1f s, and its volume lacks it",
                           (long long)ordinal, (long long)a->invoke->value.number, (double)a->done->time_ns / 1e9);
    map_release(&there);
}

static void check_read(struct pods *p, const struct attempt *a)
{
    const int64_t ordinal = a->invoke->value.items[0].number;
    if (a->done->value.kind == EDN_NIL) {
        const bool prints = report_wants(p->report, "unreachable");
        report_anomaly(p->report, "unreachable", "pod %lld did not respond through the Service after healing",
                       (long long)ordinal);
        if (prints)
            report_operation(p->report, "", a->invoke);
    } else if (!edn_equal(p->read[ordinal], a->done->value)) { /* an equal read would repeat each finding */
        p->read[ordinal] = a->done->value;
        check_turns(p, ordinal, a->done->value.items[3]);
        check_elements(p, a);
    }
}

static void run(const struct attempt *attempts, size_t count, const struct check_options *o, struct report *r)
{
    struct pods p = {.attempts = attempts, .count = count, .report = r};
    size_t acknowledged = 0;
    (void)o;
    for (size_t i = 0; i < count; i++)
        if (!is_valid(&attempts[i])) {
            report_unknown(r, "operation %lld is not one of this workload", (long long)attempts[i].invoke->index);
            return;
        }
    for (const struct attempt *a = attempts; a < attempts + count; a++) {
        if (attempt_is(a, "add")) {
            map_put(&p.adds, key_of(&a->invoke->value.number), (void *)a);
            acknowledged += attempt_ok(a);
        }
        if (attempt_ok(a) && a->done->value.kind == EDN_VECTOR && !attempt_is(a, "delete-pod"))
            note_instance(&p, a);
    }
    for (const struct attempt *a = attempts; a < attempts + count; a++)
        if (attempt_is(a, "settle") && attempt_ok(a))
            check_read(&p, a);
    for (size_t ordinal = 0; ordinal < ORDINALS_MAX; ordinal++) {
        check_overlaps(&p, ordinal);
        if (p.instances[ordinal] != NULL && p.read[ordinal].kind == EDN_NIL)
            report_unknown(r, "the volume of pod %zu was not read at the end", ordinal);
    }
    if (acknowledged == 0)
        report_unknown(r, "no write was acknowledged");
    report_note(r, "%zu acknowledged writes to volumes, %zu instances of pods", acknowledged, p.instance_count);
    map_release(&p.adds);
    arena_clear(&p.arena);
}

const struct check checker_statefulset = {
    "statefulset", "one pod of each identity at a time, no write to a volume lost, the Service recovers", run};
