/* The places of faults in a workload. */
#include "common/base.h"
#include "tools/keelson/scenario/schedule.h"

#include <stdlib.h>

#include "common/env/random.h"
#include "common/map.h"

#define DELAY_MAX_MS 2000

struct ranked_place {
    struct scenario_fault fault;
    size_t rank, position;
};

struct place_search {
    const struct scenario *scenario;
    struct ranked_place *found;
    size_t count, capacity;
    struct map sorts; /* how many places of each there are so far */
};

static const struct scenario_fault *fault_of_kind(const struct scenario *s, enum scenario_fault_kind kind)
{
    for (size_t i = 0; i < s->faults.count; i++)
        if (s->faults.of[i].kind == kind)
            return &s->faults.of[i];
    return NULL;
}

/* Places of one sort probably find the same bugs. */
static void add_place(struct place_search *search, struct scenario_fault f, const char *sort)
{
    const struct scenario_fault *named = fault_of_kind(search->scenario, f.kind);
    if (named == NULL || f.step + f.steps > search->scenario->workload.count + 1)
        return;

    SCOPED_TEXT char *key = mem_printf("%d %u %s %s", f.kind, f.steps, f.resource != NULL ? f.resource : "", sort);
    f.name = named->name;
    f.line = named->line;
    ARRAY_GROW(search->found, search->count, search->capacity, 64);
    search->found[search->count] = (struct ranked_place){f, map_counted(&search->sorts, slice_str(key)), search->count};
    search->count++;
    map_count(&search->sorts, slice_str(key), true);
}

/* A crash matters for the gap between two writes. Whether a create can be repeated depends on its name, which is unknown. */
static void add_write(struct place_search *search, const struct json *watched, struct scenario_fault f,
                      const struct json *writes)
{
    const struct slice write = json_string(json_element(writes, f.write - 1));
    SCOPED_TEXT char *gap = mem_printf("%s %.*s", write.data, SLICE_ARGS(json_string(json_element(writes, f.write))));
    SCOPED_TEXT char *own = mem_printf("%u %s", f.step, write.data);
    struct slice resource = write;
    (void)slice_cut(&resource, ' ');
    const bool is_watched = json_get_slice(watched, slice_cut(&resource, '/')) != NULL;

    static const struct {
        enum scenario_fault_kind kind;
        unsigned steps;
        bool needs_watch;
    } rows[] = {
        {SCENARIO_CRASH, 1, false},       {SCENARIO_LOST_RESPONSE, 1, false}, {SCENARIO_STALE, 1, true},
        {SCENARIO_MISSED_STATE, 1, true}, {SCENARIO_CRASH, 2, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        f.kind = rows[i].kind;
        f.steps = rows[i].steps;
        const char *sort = write.data;
        if (f.kind == SCENARIO_CRASH && f.steps == 1)
            sort = gap;
        if (f.kind == SCENARIO_LOST_RESPONSE || f.kind == SCENARIO_STALE)
            sort = slice_has_prefix(write, SLICE("create ")) ? own : sort;
        if (is_watched || !rows[i].needs_watch)
            add_place(search, f, sort);
    }
}

static void add_step(struct place_search *search, const struct json *survey, unsigned step, unsigned write_count)
{
    const struct json *watched = json_get(survey, "watched"),
                      *changed = json_element(json_get(survey, "changed"), step);
    const struct scenario *s = search->scenario;
    SCOPED_TEXT char *own = mem_printf("%u", step);
    add_place(search, (struct scenario_fault){.kind = SCENARIO_CRASH, .step = step, .steps = 1}, own);
    if (s->elects_leader && s->replicas > 1 && write_count > 0)
        add_place(search, (struct scenario_fault){.kind = SCENARIO_LOST_LEASE, .step = step, .steps = 1}, "");
    for (unsigned steps = 1; steps <= 2 && json_size(watched) > 0; steps++)
        add_place(search, (struct scenario_fault){.kind = SCENARIO_MISSED_STATE, .step = step, .steps = steps}, own);

    for (struct json_iterator i = json_iterate(watched); json_next(&i);) {
        if (scenario_resource_of(s, i.key) == NULL)
            continue;

        const bool changes = json_get_slice(changed, i.key) != NULL;
        struct scenario_fault f = {.kind = SCENARIO_STALE, .resource = i.key.data, .step = step, .steps = 2};
        if (changes)
            add_place(search, f, own);

        f.kind = SCENARIO_STALE_RESTART;
        f.steps = 1;
        f.write = write_count;
        if (json_bool(i.value, false))
            add_place(search, f, changes ? own : "");
    }
}

static int by_rank(const void *left, const void *right)
{
    const struct ranked_place *a = left, *b = right;
    if (a->rank != b->rank)
        return a->rank < b->rank ? -1 : 1;
    return a->position < b->position ? -1 : 1;
}

struct schedule_places schedule_explore(const struct scenario *s, const struct json *survey)
{
    struct place_search search = {.scenario = s};
    const struct json *watched = json_get(survey, "watched");
    for (struct json_iterator writes = json_iterate(json_get(survey, "writes")); json_next(&writes);) {
        const unsigned step = (unsigned)writes.position - 1;
        for (struct json_iterator i = json_iterate(writes.value); json_next(&i);)
            add_write(&search, watched, (struct scenario_fault){.step = step, .write = (unsigned)i.position},
                      writes.value);
        if (step > 0)
            add_step(&search, survey, step, (unsigned)json_size(writes.value));
    }

    if (search.count > 0)
        qsort(search.found, search.count, sizeof *search.found, by_rank);
    const struct schedule_places places = {mem_alloc(search.count * sizeof *places.of), search.count};
    for (size_t i = 0; i < search.count; i++)
        places.of[i] = search.found[i].fault;

    mem_free(search.found);
    map_release(&search.sorts);
    return places;
}

static const struct scenario_fault *pick_place(struct schedule_places places, enum scenario_fault_kind kind,
                                               struct random *r)
{
    const struct scenario_fault *picked = NULL;
    size_t seen = 0;
    for (size_t i = 0; i < places.count; i++)
        if (places.of[i].kind == kind && random_below(r, ++seen) == 0)
            picked = &places.of[i];
    return picked;
}

static struct scenario_fault place_in_cluster(struct scenario_fault f, size_t step_count, struct random *r)
{
    f.step = step_count == 0 ? 0 : 1 + (unsigned)random_below(r, step_count);
    f.steps = f.step < step_count ? 1 + (unsigned)random_below(r, 2) : 1;
    f.after_ms = random_below(r, 2) == 0 ? 0 : (unsigned)random_below(r, DELAY_MAX_MS);
    f.seed = (unsigned)random_below(r, 1000000);
    return f;
}

struct scenario_faults schedule_random(const struct scenario *s, struct schedule_places places, uint64_t seed)
{
    struct prng prng;
    prng_seed(&prng, seed);
    struct random r = prng_random(&prng);

    struct scenario_faults chosen = {};
    for (size_t i = 0; i < s->faults.count; i++) {
        const struct scenario_fault *named = &s->faults.of[i], *place = pick_place(places, named->kind, &r);
        if (named->kind == SCENARIO_CLUSTER)
            chosen.of[chosen.count++] = place_in_cluster(*named, s->workload.count, &r);
        else if (place != NULL)
            chosen.of[chosen.count++] = *place;
    }
    return chosen;
}

struct scenario_faults schedule_without(const struct scenario_faults *faults, size_t index)
{
    struct scenario_faults rest = {};
    for (size_t i = 0; i < faults->count; i++)
        if (i != index)
            rest.of[rest.count++] = faults->of[i];
    return rest;
}
