/* Resource lists and the totals of a pod; see amounts.h. */
#include "common/base.h"

#include "common/kube/amounts.h"
#include "common/kube/fields.h"
#include "common/map.h"
#include "common/table_hash.h"

#include <stdlib.h>

#define UNINDEXED_MAX 16

/* The slot that has the name, or the free one where it would go. */
static uint32_t *slot_of(const struct amounts *a, struct slice name)
{
    const size_t mask = 2 * a->capacity - 1;
    size_t at = (size_t)table_hash(name) & mask;
    while (a->slots[at] != 0 && !slice_equal(a->list[a->slots[at] - 1].name, name))
        at = (at + 1) & mask;
    return &a->slots[at];
}

struct quantity *amounts_get(const struct amounts *a, struct slice name)
{
    if (a->slots != NULL) {
        const uint32_t slot = *slot_of(a, name);
        return slot == 0 ? NULL : &a->list[slot - 1].is;
    }
    for (size_t i = 0; i < a->count; i++)
        if (slice_equal(a->list[i].name, name))
            return &a->list[i].is;
    return NULL;
}

static void grow(struct amounts *a)
{
    a->capacity = MAX((size_t)8, a->capacity * 2);
    struct amount *list = arena_alloc(a->memory, a->capacity * sizeof *list);
    if (a->count > 0)
        memcpy(list, a->list, a->count * sizeof *list);
    a->list = list;
    if (a->capacity <= UNINDEXED_MAX)
        return;
    a->slots = arena_alloc(a->memory, 2 * a->capacity * sizeof *a->slots);
    for (size_t i = 0; i < a->count; i++)
        *slot_of(a, a->list[i].name) = (uint32_t)i + 1;
}

static void append(struct amounts *a, struct slice name, struct quantity q)
{
    if (a->count == a->capacity)
        grow(a);
    a->list[a->count++] = (struct amount){name, q};
    if (a->slots != NULL)
        *slot_of(a, name) = (uint32_t)a->count;
}

void amounts_set(struct amounts *a, struct slice name, struct quantity q)
{
    struct quantity *own = amounts_get(a, name);
    if (own == NULL)
        append(a, name, q);
    else
        *own = q;
}

/* As in Kubernetes, zero takes the format of the other operand: 0 plus 1Gi is 1Gi. */
static void change(struct amounts *a, struct slice name, struct quantity q, int sign)
{
    struct quantity *own = amounts_get(a, name);
    if (own == NULL) {
        append(a, name, (struct quantity){sign * q.nano, q.format});
        return;
    }
    if (own->nano == 0)
        own->format = q.format;
    own->nano += sign * q.nano;
}

void amounts_add(struct amounts *a, struct slice name, struct quantity q) { change(a, name, q, 1); }

void amounts_add_all(struct amounts *a, const struct amounts *more)
{
    for (size_t i = 0; i < more->count; i++)
        change(a, more->list[i].name, more->list[i].is, 1);
}

void amounts_subtract_all(struct amounts *a, const struct amounts *less)
{
    for (size_t i = 0; i < less->count; i++)
        change(a, less->list[i].name, less->list[i].is, -1);
}

void amounts_raise(struct amounts *a, const struct amounts *least)
{
    for (size_t i = 0; i < least->count; i++) {
        const struct quantity *own = amounts_get(a, least->list[i].name);
        if (own == NULL || quantity_compare(*own, least->list[i].is) < 0)
            amounts_set(a, least->list[i].name, least->list[i].is);
    }
}

struct amounts amounts_from_json(struct arena *memory, const struct json *map)
{
    struct amounts a = {.memory = memory};
    struct json_iterator i = json_iterate(map);
    while (json_next(&i)) {
        struct quantity q;
        if (quantity_parse(json_string(i.value), &q, NULL) == 0)
            append(&a, i.key, q); /* stored names are unique */
    }
    return a;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct amount *)a)->name, ((const struct amount *)b)->name);
}

/* A copy in the order of names. */
static struct amount *sorted(const struct amounts *a)
{
    struct amount *list = mem_dup(a->list, a->count * sizeof *list);
    if (a->count > 0)
        qsort(list, a->count, sizeof *list, by_name);
    return list;
}

struct json *amounts_to_json(const struct amounts *a, struct json_doc *d)
{
    struct json *map = json_new_object(d);
    struct amount *list = sorted(a);
    SCOPED(buf_release) struct buf text = {0};
    for (size_t i = 0; i < a->count; i++) {
        buf_reset(&text);
        quantity_print(list[i].is, &text);
        json_set_slice(d, map, list[i].name, json_new_string(d, buf_slice(&text)));
    }
    mem_free(list);
    return map;
}

void amounts_print(const struct amounts *a, struct buf *out)
{
    struct amount *list = sorted(a);
    for (size_t i = 0; i < a->count; i++) {
        buf_printf(out, "%s%.*s=", i == 0 ? "" : ",", SLICE_ARGS(list[i].name));
        quantity_print(list[i].is, out);
    }
    mem_free(list);
}

/* The state of a pod that may be being resized; NULL for any other pod. */
struct resizing {
    struct map statuses; /* container name → its status */
    const struct json *status;
    bool infeasible;
};

/* Until the node has applied a resize, a pod has three sizes. */
enum stage { STAGE_WANTED, STAGE_ALLOCATED, STAGE_APPLIED };

/* What the status of a container or a pod reports; NULL: nothing. Limits are not allocated. */
static const struct json *reported(const struct json *status, const char *member, enum stage stage)
{
    const struct json *applied = stage == STAGE_APPLIED ? json_get(json_get(status, "resources"), member) : NULL;
    if (applied != NULL)
        return applied;
    return strcmp(member, "requests") == 0 ? json_get(status, "allocatedResources") : NULL;
}

/* The largest of `wanted` and the sizes in the pod's own status. */
static struct amounts effective(struct amounts wanted, const struct json *status, const char *member, bool infeasible)
{
    const struct json *applied = reported(status, member, STAGE_APPLIED);
    if (applied == NULL)
        return wanted;

    struct amounts given = amounts_from_json(wanted.memory, reported(status, member, STAGE_ALLOCATED));
    const struct amounts in_force = amounts_from_json(wanted.memory, applied);
    amounts_raise(&given, &in_force);
    if (!infeasible)
        amounts_raise(&given, &wanted);
    return given;
}

static struct amounts of_container(struct arena *memory, const struct json *container, const char *member,
                                   const struct resizing *r, enum stage stage)
{
    const struct json *map = json_get(json_get(container, "resources"), member);
    if (stage != STAGE_WANTED) {
        const struct json *told = reported(map_get(&r->statuses, json_string_at(container, "name")), member, stage);
        if (told != NULL || r->infeasible)
            map = told;
    }
    return amounts_from_json(memory, map);
}

static struct amounts of_containers(struct arena *memory, const struct json *spec, const char *member,
                                    const struct resizing *r, enum stage stage)
{
    struct amounts all = {.memory = memory}, beside = {.memory = memory}, before = {.memory = memory};
    struct json_iterator i = json_iterate(json_get(spec, "containers"));
    while (json_next(&i)) {
        struct amounts one = of_container(memory, i.value, member, r, stage);
        amounts_add_all(&all, &one);
    }
    /* A sidecar keeps running beside the later containers. Other init containers run one at a time. A resource that
     * only sidecars name is already in `all`. */
    i = json_iterate(json_get(spec, "initContainers"));
    while (json_next(&i)) {
        struct amounts one = of_container(memory, i.value, member, r, stage);
        if (slice_is(json_string_at(i.value, "restartPolicy"), "Always")) {
            amounts_add_all(&all, &one);
            amounts_add_all(&beside, &one);
        } else {
            for (size_t k = 0; k < one.count; k++) {
                const struct quantity *more = amounts_get(&beside, one.list[k].name);
                if (more != NULL)
                    amounts_add(&one, one.list[k].name, *more);
            }
            amounts_raise(&before, &one);
        }
    }
    amounts_raise(&all, &before);
    return all;
}

struct amounts container_amounts(struct arena *memory, const struct json *spec, const char *member)
{
    return of_containers(memory, spec, member, NULL, STAGE_WANTED);
}

/* Compares whole sums, because a resize that moves an amount between containers needs no more. */
static struct amounts largest_sum(struct arena *memory, const struct json *spec, const char *member,
                                  const struct resizing *r)
{
    struct amounts all = {.memory = memory};
    for (enum stage stage = r->infeasible ? STAGE_ALLOCATED : STAGE_WANTED; stage <= STAGE_APPLIED; stage++) {
        const struct amounts sum = of_containers(memory, spec, member, r, stage);
        amounts_raise(&all, &sum);
    }
    return all;
}

bool resource_is_pod_level(struct slice name)
{
    return slice_is(name, "cpu") || slice_is(name, "memory") || slice_has_prefix(name, SLICE("hugepages-"));
}

bool pod_has_own_resources(const struct json *spec)
{
    const struct json *own = json_get(spec, "resources");
    return json_size(json_get(own, "requests")) + json_size(json_get(own, "limits")) > 0;
}

/* Takes those amounts of `own` that the pod's `map` of requests or limits names. */
static void take_pod_level(struct amounts *all, const struct json *map, struct amounts own)
{
    for (size_t k = 0; k < own.count; k++)
        if (resource_is_pod_level(own.list[k].name) && json_get_slice(map, own.list[k].name) != NULL)
            amounts_set(all, own.list[k].name, own.list[k].is);
}

static struct amounts sum_of(struct arena *memory, const struct json *spec, const char *member, bool overhead,
                             const struct resizing *r)
{
    struct amounts all = r == NULL ? container_amounts(memory, spec, member) : largest_sum(memory, spec, member, r);
    const struct json *own = json_get(json_get(spec, "resources"), member);
    if (own != NULL) {
        const struct amounts wanted = amounts_from_json(memory, own);
        take_pod_level(&all, own, r == NULL ? wanted : effective(wanted, r->status, member, r->infeasible));
    }
    struct amounts more = amounts_from_json(memory, overhead ? json_get(spec, "overhead") : NULL);
    for (size_t k = 0; k < more.count; k++) /* overhead does not create a limit */
        if (strcmp(member, "limits") != 0 || amounts_get(&all, more.list[k].name) != NULL)
            amounts_add(&all, more.list[k].name, more.list[k].is);
    return all;
}

struct amounts pod_amounts(struct arena *memory, const struct json *spec, const char *member, bool overhead)
{
    return sum_of(memory, spec, member, overhead, NULL);
}

/* False for a pod that has never changed, as most have not: its statuses need not be read. Otherwise the caller
 * releases ret->statuses. */
static bool read_resizing(const struct json *pod, struct resizing *ret)
{
    static const char *const lists[] = {"containerStatuses", "initContainerStatuses"};
    const struct json *status = json_get(pod, "status");
    const struct json *pending = json_find(json_get(status, "conditions"), "type", SLICE("PodResizePending"));
    const struct slice resize = json_string(json_get(status, "resize")); /* older nodes report only this */
    if (resize.size == 0 && pending == NULL && json_int_at(pod, "metadata.generation", 0) <= 1)
        return false;

    *ret = (struct resizing){.status = status};
    ret->infeasible = slice_is(resize, "Infeasible") || slice_is(json_string_at(pending, "reason"), "Infeasible");
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (struct json_iterator i = json_iterate(json_get(status, lists[l])); json_next(&i);)
            (void)map_put(&ret->statuses, json_string_at(i.value, "name"), i.value); /* a name has one status */
    return true;
}

struct amounts pod_takes(struct arena *memory, const struct json *pod)
{
    struct resizing r;
    if (!read_resizing(pod, &r))
        return pod_amounts(memory, json_get(pod, "spec"), "requests", true);

    const struct amounts all = sum_of(memory, json_get(pod, "spec"), "requests", true, &r);
    map_release(&r.statuses);
    return all;
}

struct amounts pod_may_take(struct arena *memory, const struct json *pod, const char *member)
{
    const struct json *spec = json_get(pod, "spec"), *own = json_get(json_get(spec, "resources"), member);
    struct resizing r;
    if (!read_resizing(pod, &r))
        return pod_amounts(memory, spec, member, true);

    struct amounts all = sum_of(memory, spec, member, true, &(struct resizing){.statuses = r.statuses});
    map_release(&r.statuses);

    /* The pod's own status includes the overhead, so it is compared with the total. */
    struct amounts held = {.memory = memory};
    take_pod_level(&held, own, effective((struct amounts){.memory = memory}, r.status, member, false));
    amounts_raise(&all, &held);
    return all;
}
