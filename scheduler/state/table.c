/* Node capacity in columns; see table.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/state/table.h"

#define SLOTS_FIRST 64

static const char *const first_names[RESOURCE_OTHERS] = {"cpu", "memory", "ephemeral-storage", "pods"};
static const char *const first_lacks[RESOURCE_OTHERS] = {"Insufficient cpu", "Insufficient memory",
                                                         "Insufficient ephemeral-storage", "Too many pods"};
#define BEYOND "too many distinct resource names"

void table_release(struct table *t)
{
    for (uint32_t k = 0; k < RESOURCES_MAX; k++) {
        mem_free(t->room[k]);
        mem_free(t->taken[k]);
        mem_free(t->names[k]);
        mem_free(t->lacks[k]);
    }
    mem_free(t->felt[0]);
    mem_free(t->felt[1]);
    mem_free(t->there);
    mem_free(t->vacant);
}

static void *widen(void *column, size_t size, uint32_t from, uint32_t to)
{
    char *wider = mem_realloc(column, to * size);
    memset(wider + from * size, 0, (to - from) * size);
    return wider;
}

static void grow(struct table *t)
{
    uint32_t from = t->capacity, to = MAX(from * 2, (uint32_t)SLOTS_FIRST);
    for (uint32_t k = 0; k < RESOURCES_MAX; k++) {
        if (t->room[k] != NULL)
            t->room[k] = widen(t->room[k], sizeof *t->room[k], from, to);
        if (t->taken[k] != NULL)
            t->taken[k] = widen(t->taken[k], sizeof *t->taken[k], from, to);
    }
    t->felt[0] = widen(t->felt[0], sizeof *t->felt[0], from, to);
    t->felt[1] = widen(t->felt[1], sizeof *t->felt[1], from, to);
    t->there = mem_realloc(t->there, to);
    memset(t->there + from, 0, to - from);
    t->vacant = mem_realloc(t->vacant, to * sizeof t->vacant[0]);
    t->capacity = to;
}

uint32_t table_add(struct table *t)
{
    if (t->vacant_count > 0)
        return t->vacant[--t->vacant_count];
    if (t->used == t->capacity)
        grow(t);
    return t->used++;
}

void table_drop(struct table *t, uint32_t slot)
{
    t->there[slot] = 0;
    for (uint32_t k = 0; k < RESOURCES_MAX; k++) {
        ASSERT(t->taken[k] == NULL || t->taken[k][slot] == 0);
        if (t->room[k] != NULL)
            t->room[k][slot] = 0;
    }
    ASSERT(t->felt[0][slot] == 0 && t->felt[1][slot] == 0);
    t->vacant[t->vacant_count++] = slot;
}

const char *table_name(const struct table *t, uint32_t kind)
{
    if (kind < RESOURCE_OTHERS)
        return first_names[kind];
    return t->names[kind] != NULL ? t->names[kind] : BEYOND;
}

const char *table_lacks(const struct table *t, uint32_t kind)
{
    if (kind < RESOURCE_OTHERS)
        return first_lacks[kind];
    return t->lacks[kind] != NULL ? t->lacks[kind] : "Insufficient " BEYOND;
}

static uint32_t kind_of(struct table *t, struct slice name, bool of_node)
{
    t->kinds = MAX(t->kinds, (uint32_t)RESOURCE_OTHERS);
    for (uint32_t k = 0; k < t->kinds; k++)
        if (slice_is(name, table_name(t, k)))
            return k;
    if (t->kinds >= (of_node ? RESOURCES_MAX - 1 : RESOURCES_MAX / 2))
        return RESOURCES_MAX - 1;
    t->names[t->kinds] = mem_slice_dup(name);
    t->lacks[t->kinds] = mem_printf("Insufficient %.*s", SLICE_ARGS(name));
    return t->kinds++;
}

int64_t needs_of(const struct needs *n, uint32_t kind)
{
    for (size_t i = 0; i < n->count; i++)
        if (n->all[i].kind == kind)
            return n->all[i].value;
    return 0;
}

static int64_t value_of(const struct amount *a)
{
    const int64_t value = slice_is(a->name, first_names[RESOURCE_CPU]) ? quantity_milli(a->is) : quantity_value(a->is);
    return MIN(MAX(value, (int64_t)0), AMOUNT_MAX);
}

void needs_read(struct table *t, const struct amounts *all, struct needs *ret)
{
    for (ret->count = 0; ret->count < MIN(all->count, (size_t)NEEDS_MAX); ret->count++) {
        const struct amount *a = &all->list[ret->count];
        ret->all[ret->count] = (struct need){kind_of(t, a->name, false), value_of(a)};
    }
    if (all->count > NEEDS_MAX)
        ret->all[NEEDS_MAX - 1].kind = RESOURCES_MAX - 1;
}

static int64_t *free_column(struct table *t, uint32_t kind)
{
    if (t->room[kind] == NULL)
        t->room[kind] = widen(NULL, sizeof *t->room[kind], 0, t->capacity);
    return t->room[kind];
}

static __int128 *taken_column(struct table *t, uint32_t kind)
{
    if (t->taken[kind] == NULL)
        t->taken[kind] = widen(NULL, sizeof *t->taken[kind], 0, t->capacity);
    return t->taken[kind];
}

bool table_set_room(struct table *t, uint32_t slot, const struct amounts *allocatable)
{
    /* A Node keeps the resource of a removed device plugin, with the amount 0. That takes no column. */
    for (size_t i = 0; i < allocatable->count && t->kinds < RESOURCES_MAX - 1; i++)
        if (value_of(&allocatable->list[i]) > 0)
            (void)kind_of(t, allocatable->list[i].name, true);

    bool more = false;
    for (uint32_t k = 0; k < t->kinds; k++) {
        const struct slice name = slice_str(table_name(t, k));
        const struct quantity *amount = amounts_get(allocatable, name);
        const int64_t before = table_room(t, slot, k);
        const int64_t now = amount == NULL ? 0 : value_of(&(struct amount){name, *amount});
        more |= now > before;
        if (now != before)
            free_column(t, k)[slot] = now;
    }
    return more;
}

void table_take(struct table *t, uint32_t slot, const struct need *all, size_t count, int sign)
{
    for (size_t i = 0; i < count; i++)
        taken_column(t, all[i].kind)[slot] += sign * all[i].value;
}
