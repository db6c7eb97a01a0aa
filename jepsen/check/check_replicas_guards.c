/* Checks that a change of a guard applies to every request that is sent after its acknowledgement.
 *
 *   wrong-admission   a probe was admitted although its guard refuses it
 *   wrong-refusal     a probe was refused although its guard admits it
 *   refused-change    a step of a script was refused although everything that it needs was acknowledged
 *
 * A probe is not checked if an opposite change may have taken effect between the start of the last acknowledged change
 * and the probe's response. A change with an unknown outcome may take effect at any later time. */
#include "common/base.h"

#include "jepsen/check/replicas.h"

struct changes {
    const struct attempt **list; /* the changes of one guard, in the order of their invocations */
    size_t count, capacity;
};

/* The index is whether the guard admits. */
struct tally {
    size_t checked[2], wrong[2];
};

static bool admits(const struct operation *o) { return o->value.items[3].number != 0; }

static const struct attempt *deciding_change(const struct changes *c, const struct attempt *probe)
{
    const struct attempt *last = NULL;
    for (size_t i = 0; i < c->count; i++)
        if (attempt_end(c->list[i]) < probe->invoke->index)
            last = c->list[i];
    for (size_t i = 0; last != NULL && i < c->count; i++) {
        const struct attempt *other = c->list[i];
        if (admits(other->invoke) != admits(last->invoke) && attempt_end(other) > last->invoke->index &&
            other->invoke->index < probe->done->index)
            return NULL;
    }
    return last;
}

static void check_probe(const struct changes *c, const struct attempt *probe, struct tally *t, struct report *r)
{
    const struct attempt *change = deciding_change(c, probe);
    if (change == NULL)
        return;
    const bool expected = admits(change->invoke);
    t->checked[expected]++;
    if (admits(probe->done) == expected)
        return;
    t->wrong[expected]++;
    replicas_anomaly(r, expected ? "wrong-refusal" : "wrong-admission",
                     "the change was acknowledged before the request was sent", change, probe);
}

static void check_probes(const struct attempt *attempts, size_t count, const struct changes *guards, const char *f,
                         struct report *r)
{
    struct tally tallies[GUARD_KIND_COUNT] = {0};
    for (const struct attempt *a = attempts; a < attempts + count; a++) {
        const struct edn *v = a->invoke->value.items;
        if (attempt_is(a, f) && attempt_ok(a))
            check_probe(&guards[v[1].number], a,
                        &tallies[replicas_name_index(v[0], guard_kind_names, GUARD_KIND_COUNT)], r);
    }
    for (size_t i = 0; i < GUARD_KIND_COUNT; i++) {
        const struct tally *t = &tallies[i];
        report_note(r, "%s %s: %zu of %zu wrongly admitted, %zu of %zu wrongly refused", f, guard_kind_names[i],
                    t->wrong[false], t->checked[false], t->wrong[true], t->checked[true]);
        if (MIN(t->checked[false], t->checked[true]) < REPLICAS_PROBES_MIN)
            report_unknown(r, "%s %s: fewer than %d were checked in one direction", f, guard_kind_names[i],
                           REPLICAS_PROBES_MIN);
    }
}

void replicas_check_guards(const struct attempt *attempts, size_t count, struct report *r)
{
    struct changes *guards = mem_zalloc((count + 1) * sizeof guards[0]);
    for (const struct attempt *a = attempts; a < attempts + count; a++) {
        if ((attempt_is(a, "change") || attempt_is(a, "prepare")) && attempt_outcome(a) == OPERATION_FAIL) {
            replicas_anomaly(r, "refused-change", "all earlier steps of this deciding object were acknowledged", NULL,
                             a);
        } else if (attempt_is(a, "change")) {
            struct changes *c = &guards[a->invoke->value.items[1].number];
            ARRAY_GROW(c->list, c->count, c->capacity, 4);
            c->list[c->count++] = a;
        }
    }
    check_probes(attempts, count, guards, "probe", r);
    check_probes(attempts, count, guards, "recheck", r);
    for (size_t i = 0; i < count; i++)
        mem_free(guards[i].list);
    mem_free(guards);
}
