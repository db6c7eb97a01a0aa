/* Decides about the directories of deleted volumes; see deleted_volumes.h. */
#include "common/base.h"
#include "nodeagent/volume/deleted_volumes.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/mem.h"

/* --- one volume --- */

static struct json *rename_request(const char *name, int64_t expiry_s, struct json_doc *d)
{
    struct json *request = json_new_object(d);
    SCOPED_TEXT char *entry = mem_printf("%lld-%s", (long long)expiry_s, name);
    json_set_str(d, request, "as", entry);
    return request;
}

struct json *deleted_volume_keep(struct deleted_volumes *v, const char *name, int64_t keep_s, struct json_doc *d)
{
    /* While the two clocks differ, either may be the right one. */
    const int64_t steady_ms = steady_clock_ms(&v->steady, v->clock), wall_ms = clock_wall_ms(v->clock);
    struct json *request = rename_request(name, MAX(steady_ms, wall_ms) / 1000 + keep_s, d);
    json_set_str(d, request, "keep", name);
    return request;
}

struct json *deleted_volume_doom(struct deleted_volumes *v, const char *entry, bool is_wanted, struct json_doc *d)
{
    struct json *request = rename_request(deleted_volume_name(entry), 0, d);
    json_set_str(d, request, "doom", entry);
    json_set_bool(d, request, "wanted", is_wanted);
    mem_free(map_remove(&v->sizes, slice_str(entry)));
    return request;
}

/* --- the listing --- */

struct candidate {
    const char *entry;
    int64_t expiry_s;
};

struct sweep {
    struct deleted_volumes *v;
    const struct json *survey;
    struct candidate *list;
    size_t count, capacity;
    bool needs_retry;
};

/* The time that the clock has skipped since the directory was renamed is not a part of its age. */
static void see_entry(struct sweep *s, const char *entry, int64_t renamed_ms)
{
    if (s->v->has_failed(s->v->arg, entry)) {
        s->needs_retry = true;
        return;
    }

    const int64_t expiry_s = strtoll(entry, NULL, 10);
    const int64_t skipped_s = steady_clock_skipped_ms(&s->v->steady, renamed_ms) / 1000;
    ARRAY_GROW(s->list, s->count, s->capacity, 16);
    s->list[s->count++] = (struct candidate){entry, expiry_s == 0 ? 0 : expiry_s + skipped_s};
}

static int by_expiry(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return (a->expiry_s > b->expiry_s) - (a->expiry_s < b->expiry_s);
}

static void list_candidates(struct sweep *s)
{
    for (struct json_iterator at = json_iterate(json_get(s->survey, "entries")); json_next(&at);)
        see_entry(s, json_string_at(at.value, "name").data, json_int_at(at.value, "ms", 0));
    if (s->count > 1)
        qsort(s->list, s->count, sizeof s->list[0], by_expiry);
}

/* --- the choice --- */

/* The distance to the next threshold above `available`. */
static uint64_t missing_of(uint64_t available, uint64_t total)
{
    const uint64_t low = total / 100 * DELETED_VOLUMES_EVICTION_PERCENT,
                   high = total / 100 * DELETED_VOLUMES_FREE_PERCENT;
    if (available < low)
        return low - available;
    return available < high ? high - available : 0;
}

static uint64_t amount(const struct json *survey, const char *name) { return (uint64_t)json_int_at(survey, name, 0); }

static struct deleted_size missing_space(const struct json *survey)
{
    return (struct deleted_size){missing_of(amount(survey, "freeBytes"), amount(survey, "bytes")),
                                 missing_of(amount(survey, "freeInodes"), amount(survey, "inodes"))};
}

static struct deleted_step step_for(struct deleted_step step, const struct candidate *c)
{
    (void)snprintf(step.entry, sizeof step.entry, "%s", c->entry);
    return step;
}

/* Finds the oldest volumes that suffice together, and chooses the last of them. Only that one is certainly needed. */
static struct deleted_step choose_for_space(const struct sweep *s, struct deleted_size missing, bool has_lasted)
{
    struct deleted_size sum = {0};
    for (size_t i = 0; i < s->count; i++) {
        const struct deleted_size *size = map_get(&s->v->sizes, slice_str(s->list[i].entry));
        if (size == NULL)
            return step_for((struct deleted_step){.action = DELETED_MEASURE}, &s->list[i]);

        sum.bytes += size->bytes;
        sum.inodes += size->inodes;
        if ((missing.bytes > 0 && sum.bytes >= missing.bytes) || (missing.inodes > 0 && sum.inodes >= missing.inodes))
            return step_for((struct deleted_step){.action = has_lasted ? DELETED_EARLY : DELETED_WAIT}, &s->list[i]);
    }
    return (struct deleted_step){.action = DELETED_KEEP};
}

static struct deleted_step choose(const struct sweep *s, int64_t now_s)
{
    struct deleted_volumes *v = s->v;
    if (s->count == 0)
        return (struct deleted_step){.action = s->needs_retry ? DELETED_KEEP : DELETED_NONE};
    if (s->list[0].expiry_s == 0)
        return step_for((struct deleted_step){.action = DELETED_DOOMED}, &s->list[0]);
    if (s->list[0].expiry_s <= now_s)
        return step_for((struct deleted_step){.action = DELETED_EXPIRED}, &s->list[0]);

    const struct deleted_size missing = missing_space(s->survey);
    const bool is_short = missing.bytes > 0 || missing.inodes > 0;
    const bool has_lasted = shortage_has_lasted(&v->shortage, is_short, clock_monotonic_ms(v->clock));
    if (is_short)
        return choose_for_space(s, missing, has_lasted);

    deleted_volumes_release(v);
    return (struct deleted_step){.action = DELETED_KEEP};
}

struct deleted_step deleted_volumes_sweep(struct deleted_volumes *v, const struct json *survey)
{
    const int64_t now_s = steady_clock_ms(&v->steady, v->clock) / 1000;
    struct sweep s = {.v = v, .survey = survey, .needs_retry = json_get(survey, "errors") != NULL};
    list_candidates(&s);

    const struct deleted_step step = choose(&s, now_s);
    mem_free(s.list);
    return step;
}

void deleted_volumes_measured(struct deleted_volumes *v, const char *entry, struct deleted_size size)
{
    struct deleted_size *copy = NEW(struct deleted_size);
    *copy = size;
    mem_free(map_put(&v->sizes, slice_str(entry), copy));
}

void deleted_volumes_release(struct deleted_volumes *v)
{
    MAP_RELEASE_WITH(&v->sizes, mem_free);
    v->sizes = (struct map){0};
}
