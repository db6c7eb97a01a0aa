/* Draws a script. Each seed uses only some operations, faults and applications, so that those meet often. */
#include "common/base.h"

#include "tests/sim/cluster/script.h"

#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/users.h"

#define ROWS_MAX 32
#define SUBJECTS_MAX 3
#define FAULTS_MAX 5 /* rows that one seed uses */

struct draw {
    struct script *script;
    struct prng prng;
    uint64_t at_us;
    unsigned operations[ROWS_MAX]; /* this seed's weight of each row */
    const struct fault *faults[FAULTS_MAX];
    unsigned fault_count;
    unsigned subjects[SUBJECTS_MAX], subject_count;
};

static unsigned any(struct draw *d) { return (unsigned)(prng_next(&d->prng) >> 33); }
static unsigned below(struct draw *d, size_t limit) { return any(d) % (unsigned)limit; }

static size_t weighted(struct draw *d, const unsigned weights[ROWS_MAX])
{
    size_t chosen = 0, sum = 0;
    for (size_t i = 0; i < ROWS_MAX; i++) {
        sum += weights[i];
        if (weights[i] > 0 && below(d, sum) < weights[i])
            chosen = i;
    }
    return chosen;
}

static void draw_shape(struct draw *d)
{
    struct shape *s = &d->script->shape;
    s->masters = ONE_OF(any(d), 3, 3, 3, 3, MASTERS_MAX);
    s->nodes = ONE_OF(any(d), 2, 2, 3, NODES_MAX);
    s->has_balancers = below(d, 3) > 0;
    s->has_virtual_address = s->has_balancers && s->nodes == 2; /* more could exceed SIM_PROCESSES_MAX */

    s->page_objects = ONE_OF(any(d), 0, 3, 20);
    s->requests_max = ONE_OF(any(d), 0, 0, 50);
    s->compaction_ms = ONE_OF(any(d), 300000, 30000);
    s->finished_pods = ONE_OF(any(d), 0, 3);
    s->snapshot_log_bytes = ONE_OF(any(d), 0, 1024 * 1024);
    s->scheduler_calls = ONE_OF(any(d), 0, 4, 4);
}

static void draw_mix(struct draw *d)
{
    ASSERT(operation_count <= ROWS_MAX);
    ASSERT(fault_count <= ROWS_MAX);

    for (size_t i = 0; i < operation_count; i++)
        d->operations[i] = i == 0 || below(d, 2) == 0 ? operations[i].weight : 0;

    /* An outage excuses lost Leases, so it would hide what the milder faults do to them. */
    const bool is_mild = below(d, 2) == 0;
    unsigned weights[ROWS_MAX] = {0};
    for (size_t i = 0; i < fault_count; i++)
        weights[i] = (!is_mild || faults[i].upsets == 0) ? faults[i].weight : 0;

    d->fault_count = 2 + below(d, FAULTS_MAX - 1);
    for (size_t i = 0; i < d->fault_count; i++) {
        const size_t row = weighted(d, weights);
        d->faults[i] = &faults[row];
        weights[row] = 0;
    }

    d->subject_count = 1 + below(d, SUBJECTS_MAX);
    for (size_t i = 0; i < d->subject_count; i++)
        d->subjects[i] = below(d, USERS_MAX);
}

/* Steps come in bursts. */
static struct step *add_step(struct draw *d, unsigned subject)
{
    const unsigned pause_ms_max = ONE_OF(any(d), 10, 300, 3000, 15000);
    d->at_us += below(d, pause_ms_max) * MS;

    ASSERT(d->script->step_count < STEPS_MAX);
    struct step *s = &d->script->steps[d->script->step_count++];
    *s = (struct step){.at_us = d->at_us, .subject = subject, .variant = any(d)};
    return s;
}

static void add_operation(struct draw *d, unsigned subject, const struct operation *o)
{
    add_step(d, subject)->operation = o;
}

static void add_fault(struct draw *d, const struct fault *f)
{
    struct step *s = add_step(d, any(d));
    s->fault = f;

    const unsigned duration_ms = s->fault->course == FAULT_LONG ? 100000 : ONE_OF(any(d), 500, 5000, 20000, 70000);
    const bool stays = s->fault->course == FAULT_SLOW && below(d, 4) > 0;
    if (s->fault->course != FAULT_INSTANT && !stays)
        s->duration_us = (duration_ms + below(d, duration_ms / 2)) * MS;
}

/* Most slow things are slow before the applications start. */
static void add_beginning(struct draw *d)
{
    for (size_t i = 0; i < d->fault_count; i++) {
        if (d->faults[i]->needs != NULL)
            add_operation(d, d->subjects[0], d->faults[i]->needs);
        if (d->faults[i]->course == FAULT_SLOW && below(d, 3) > 0)
            add_fault(d, d->faults[i]);
    }

    for (size_t i = 0; i < d->subject_count; i++) {
        add_operation(d, d->subjects[i], &operations[0]);
        for (const struct operation *o = operations; o < operations + operation_count; o++)
            if (o->is_initial && below(d, 2) == 0)
                add_operation(d, d->subjects[i], o);
    }
}

void script_draw(struct script *s, uint64_t seed)
{
    struct draw d = {.script = s};
    *s = (struct script){.seed = seed};
    prng_seed(&d.prng, ~seed);
    draw_shape(&d);
    draw_mix(&d);
    add_beginning(&d);

    unsigned subject = d.subjects[0];
    for (unsigned left = 12 + below(&d, 20); left > 0; left--) {
        if (below(&d, 3) == 0)
            subject = d.subjects[below(&d, d.subject_count)];

        if (below(&d, 3) == 0)
            add_fault(&d, d.faults[below(&d, d.fault_count)]);
        else
            add_operation(&d, subject, &operations[weighted(&d, d.operations)]);
    }
}
