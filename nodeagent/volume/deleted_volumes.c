/* Renames the directories of deleted volumes; see deleted_volumes.h. */
#include "common/base.h"
#include "nodeagent/volume/deleted_volumes.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/decimal.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"

/* --- one volume --- */

int deleted_volume_keep(struct deleted_volumes *v, const char *name, int64_t keep_s, struct err *reterr)
{
    /* While the two clocks differ, either may be the right one. */
    const int64_t steady_ms = steady_clock_ms(&v->steady, v->clock), wall_ms = clock_wall_ms(v->clock);
    const int64_t expiry_s = MAX(steady_ms, wall_ms) / 1000 + keep_s;
    const char *volumes = v->volumes;
    struct arena a = {0};
    struct host_stat st;
    const char *from = arena_printf(&a, "%s/%s", volumes, name),
               *kept = arena_printf(&a, "%s/" DELETED_VOLUMES, volumes);
    int rv = host_stat(volumes, &st) == 0
                 ? 0
                 : err_set(reterr, ERR_NOT_FOUND, "%s is missing: is its disk mounted?", volumes);
    if (rv == 0 && host_stat(from, &st) != ERR_NOT_FOUND) {
        rv = host_mkdirs(kept, 0700, reterr);
        if (rv == 0)
            rv = host_rename(from, arena_printf(&a, "%s/%lld-%s", kept, (long long)expiry_s, name), reterr);
    }
    arena_clear(&a);
    return rv;
}

static const char *entry_path(const struct deleted_volumes *v, const char *entry, struct arena *a)
{
    return arena_printf(a, "%s/" DELETED_VOLUMES "/%s", v->volumes, entry);
}

/* ERR_EXISTS: the volume has other data in its own place, which wins. */
static int bring_back(const struct deleted_volumes *v, const char *entry, struct arena *a)
{
    const char *name = deleted_volume_name(entry), *to = arena_printf(a, "%s/%s", v->volumes, name);
    struct host_stat st;
    struct err why;
    int rv = host_stat(to, &st);
    if (rv == 0)
        return ERR_EXISTS;

    rv = rv == ERR_NOT_FOUND ? host_rename(entry_path(v, entry, a), to, &why)
                             : err_set(&why, rv, "%s: %s", to, err_text(rv));
    if (rv == 0)
        log_info(v->log, "a deleted volume has its data again", "volume=%s", name);
    else
        log_warn(v->log, "cannot give a deleted volume its data back; retrying later", "volume=%s why=\"%s\"", name,
                 why.message);
    return rv;
}

int deleted_volume_doom(struct deleted_volumes *v, const char *entry, bool is_wanted, struct err *reterr)
{
    struct arena a = {0};
    const char *doomed = arena_printf(&a, "0-%s", deleted_volume_name(entry));
    const int rv = is_wanted && bring_back(v, entry, &a) != ERR_EXISTS
                       ? err_set(reterr, ERR_CONFLICT, "its PersistentVolume exists again")
                       : host_rename(entry_path(v, entry, &a), entry_path(v, doomed, &a), reterr);
    mem_free(map_remove(&v->sizes, slice_str(entry)));
    arena_clear(&a);
    return rv;
}

/* --- the listing --- */

struct candidate {
    const char *entry;
    int64_t expiry_s;
};

struct sweep {
    struct deleted_volumes *v;
    struct arena memory;
    struct candidate *list;
    size_t count, capacity;
    bool needs_retry;
};

/* The time that the clock has skipped since the directory was renamed is not a part of its age. */
static int64_t skipped_s(struct sweep *s, const char *entry)
{
    struct host_stat st = {0};
    if (s->v->steady.gap_count > 0)
        (void)host_stat(entry_path(s->v, entry, &s->memory), &st); /* otherwise it is older than every jump */
    return steady_clock_skipped_ms(&s->v->steady, st.changed_ns / 1000000) / 1000;
}

static void see_entry(void *arg, const char *entry)
{
    struct sweep *s = arg;
    struct slice name = slice_str(entry);
    const int64_t expiry_s = decimal_parse(slice_cut(&name, '-'), INT64_MAX / 2);
    if (expiry_s < 0 || !slice_has_prefix(name, SLICE("pvc-")))
        return;

    const bool is_wanted = expiry_s > 0 && s->v->is_wanted(s->v->arg, name.data);
    if ((is_wanted && bring_back(s->v, entry, &s->memory) != ERR_EXISTS) || s->v->has_failed(s->v->arg, entry)) {
        s->needs_retry = true;
        return;
    }

    ARRAY_GROW(s->list, s->count, s->capacity, 16);
    s->list[s->count++] = (struct candidate){arena_strdup(&s->memory, slice_str(entry)),
                                             expiry_s == 0 ? 0 : expiry_s + skipped_s(s, entry)};
}

static int by_expiry(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return (a->expiry_s > b->expiry_s) - (a->expiry_s < b->expiry_s);
}

static void list_candidates(struct sweep *s)
{
    struct err why;
    const int rv = host_list(entry_path(s->v, "", &s->memory), see_entry, s, &why);
    if (rv != 0 && rv != ERR_NOT_FOUND) { /* most nodes have none */
        log_warn(s->v->log, "cannot list the deleted volumes; retrying later", "why=\"%s\"", why.message);
        s->needs_retry = true;
    }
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

static struct deleted_size missing_space(const char *volumes)
{
    struct host_usage u;
    if (host_usage(volumes, &u, NULL) != 0)
        return (struct deleted_size){0};
    return (struct deleted_size){missing_of(u.disk_free_bytes, u.disk_total_bytes),
                                 missing_of(u.inodes_free, u.inodes_total)};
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

    const struct deleted_size missing = missing_space(v->volumes);
    const bool is_short = missing.bytes > 0 || missing.inodes > 0;
    const bool has_lasted = shortage_has_lasted(&v->shortage, is_short, clock_monotonic_ms(v->clock));
    if (is_short)
        return choose_for_space(s, missing, has_lasted);

    deleted_volumes_release(v);
    return (struct deleted_step){.action = DELETED_KEEP};
}

struct deleted_step deleted_volumes_sweep(struct deleted_volumes *v)
{
    const int64_t now_s = steady_clock_ms(&v->steady, v->clock) / 1000;
    struct sweep s = {.v = v};
    list_candidates(&s);

    const struct deleted_step step = choose(&s, now_s);
    mem_free(s.list);
    arena_clear(&s.memory);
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
