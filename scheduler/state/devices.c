/* Devices, pools and allocations; see devices.h.
 *
 * Invariants:
 * - A device_use exists while a slice or an allocation names its device, because the two arrive in any order. A pool
 *   exists while it has a slice or a use.
 * - A claim has at most one holding: the allocation in the cache, or one that this scheduler has promised.
 * - A device draws on its pool's counters once while it is in use, however many claims share it.
 * - A pool's state, counters and rules' taints are valid only after devices_settle.
 * - `clock` only grows. Changes of slices, classes and holdings record it in a host, which expires cached verdicts. */
#include "common/base.h"

#include "scheduler/state/devices.h"

#include "common/encoding/json_scan.h"
#include "common/kube/quantity.h"
#include "common/kube/resource_claim.h"
#include "common/kube/taint.h"
#include "common/mem.h"
#include "common/table_hash.h"

#include <inttypes.h>
#include <stdlib.h>

#define IMPLICIT_RESOURCE "deviceclass.resource.kubernetes.io/"

static __int128 nano_of(const struct json *quantity)
{
    struct quantity q;
    return quantity_parse(json_string(quantity), &q, NULL) == 0 ? q.nano : 0;
}

/* --- pools and uses --- */

static struct device_pool *pool_of(struct devices *d, struct slice driver, struct slice name)
{
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(driver), SLICE_ARGS(name));
    struct device_pool *p = map_get(&d->pools, slice_str(key));
    if (p != NULL) {
        mem_free(key);
        return p;
    }
    p = NEW(struct device_pool);
    p->key = key;
    p->name = slice_str(key);
    p->driver = slice_cut(&p->name, '/');
    p->memory.first = 256;
    (void)map_put(&d->pools, slice_str(key), p); /* it was not there */
    return p;
}

static void pool_drop_if_unused(struct devices *d, struct device_pool *p)
{
    if (p->slices.size + p->uses.size > 0)
        return;
    (void)map_remove(&d->pools, slice_str(p->key));
    (void)map_remove(&d->unsettled, slice_str(p->key));
    map_release(&p->slices);
    map_release(&p->uses);
    arena_clear(&p->memory);
    mem_free(p->key);
    mem_free(p);
}

static struct device_use *use_ref(struct device_pool *p, struct slice name)
{
    struct device_use *u = map_get(&p->uses, slice_str(name.data));
    if (u == NULL) {
        u = mem_zalloc(sizeof *u + name.size + 1);
        u->pool = p;
        if (name.size > 0)
            memcpy(u->name, name.data, name.size);
        (void)map_put(&p->uses, slice_str(u->name), u); /* it was not there */
    }
    u->references++;
    return u;
}

static void use_unref(struct device_use *u)
{
    if (--u->references > 0)
        return;
    (void)map_remove(&u->pool->uses, slice_str(u->name));
    MAP_RELEASE_WITH(&u->consumed, mem_free);
    mem_free(u);
}

static void draw(const struct device *device, int sign)
{
    for (uint32_t i = 0; i < device->draw_count; i++)
        *device->draws[i].left -= sign * device->draws[i].amount;
}

void device_use_count(struct device_use *u, bool share, int sign)
{
    const bool was_used = u->holders + u->shares > 0;
    *(share ? &u->shares : &u->holders) += (uint32_t)sign;
    if (u->device != NULL && was_used != (u->holders + u->shares > 0))
        draw(u->device, sign);
}

__int128 *device_use_consumed(struct device_use *u, struct slice capacity)
{
    __int128 *sum = map_get(&u->consumed, capacity);
    if (sum == NULL) {
        sum = NEW(__int128);
        (void)map_put(&u->consumed, capacity, sum); /* it was not there */
    }
    return sum;
}

/* --- slices --- */

static void unsettle(struct devices *d, struct device_pool *p)
{
    p->host = NULL; /* it may be freed before the pool is settled */
    (void)map_put(&d->unsettled, slice_str(p->key), p);
}

static struct device_host *host_of(struct devices *d, struct slice node)
{
    struct device_host *h = node.size == 0 ? &d->roaming : map_get(&d->hosts, node);
    if (h == NULL) {
        h = NEW(struct device_host);
        h->name = mem_slice_dup(node);
        (void)map_put(&d->hosts, slice_str(h->name), h); /* it was not there */
    }
    return h;
}

static void host_leave(struct devices *d, struct device_slice *s)
{
    struct device_host *h = s->host;
    size_t at = 0;
    while (h->slices[at] != s)
        at++;
    h->slices[at] = h->slices[--h->count];
    h->sorted = false;
    h->changed_at = ++d->clock;
    if (h->count > 0 || h == &d->roaming)
        return;
    d->roaming.changed_at = d->clock; /* the node has no other record of this change */
    (void)map_remove(&d->hosts, slice_str(h->name));
    mem_free(h->slices);
    mem_free(h->name);
    mem_free(h);
}

static struct device_reach reach_of(const struct json *v)
{
    return (struct device_reach){slice_str(json_string_at(v, "nodeName").data), json_get(v, "nodeSelector")};
}

static void read_device(struct devices *d, struct device_slice *s, const struct json *json)
{
    s->devices[s->count++] = (struct device){
        .use = use_ref(s->pool, json_string_at(json, "name")),
        .json = json,
        .taints = json_get(json, "taints"),
        .slice = s,
        .reach = s->per_device ? reach_of(json) : s->reach,
        .number = d->vacant_count > 0 ? d->vacant[--d->vacant_count] : d->numbers++,
        .shareable = json_bool_at(json, "allowMultipleAllocations", false),
    };
}

static void slice_add(struct devices *d, const struct object *o)
{
    struct json_doc *doc = json_doc_new();
    const struct json *tree = object_tree(o, doc), *spec = json_get(tree, "spec"), *list = json_get(spec, "devices");
    struct device_slice *s = mem_zalloc(sizeof *s + json_size(list) * sizeof s->devices[0]);
    s->doc = doc;
    s->spec = spec;
    s->name = json_string_at(tree, "metadata.name");
    s->pool = pool_of(d, json_string_at(spec, "driver"), json_string_at(spec, "pool.name"));
    s->generation = json_int_at(spec, "pool.generation", 0);
    s->per_device = json_bool_at(spec, "perDeviceNodeSelection", false);
    s->reach = reach_of(spec);
    s->host = host_of(d, s->reach.node);
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        read_device(d, s, i.value);
    ARRAY_GROW(s->host->slices, s->host->count, s->host->capacity, 2);
    s->host->slices[s->host->count++] = s;
    (void)map_put(&s->pool->slices, s->name, s); /* its predecessor was removed */
    (void)map_put(&d->slices, o->name, s);
    unsettle(d, s->pool);
}

static void slice_remove(struct devices *d, struct device_slice *s)
{
    for (struct device *one = s->devices; one < s->devices + s->count; one++) {
        if (one->use->device == one)
            one->use->device = NULL;
        use_unref(one->use);
        device_filters_forget(&d->filters, one->number);
        ARRAY_GROW(d->vacant, d->vacant_count, d->vacant_capacity, 16);
        d->vacant[d->vacant_count++] = one->number;
    }
    host_leave(d, s);
    (void)map_remove(&s->pool->slices, s->name);
    unsettle(d, s->pool);
    pool_drop_if_unused(d, s->pool);
    json_doc_free(s->doc);
    mem_free(s);
}

void devices_slice_changed(struct devices *d, const struct object *old, const struct object *new)
{
    struct device_slice *before = map_remove(&d->slices, (new != NULL ? new : old)->name);
    if (new != NULL && before != NULL) {
        /* A placeholder keeps the host, whose removal would discard the verdicts of all nodes. */
        struct device_slice placeholder = {.host = before->host};
        ARRAY_GROW(before->host->slices, before->host->count, before->host->capacity, 2);
        before->host->slices[before->host->count++] = &placeholder;
        slice_remove(d, before);
        slice_add(d, new);
        host_leave(d, &placeholder);
    } else if (new != NULL) {
        slice_add(d, new);
    } else if (before != NULL) {
        slice_remove(d, before);
    }
}

/* Pools with binding conditions come last, as in Kubernetes, because their devices delay the binding. */
int device_slice_order(const struct device_slice *a, const struct device_slice *b)
{
    int order = a->pool->has_conditions - b->pool->has_conditions;
    order = order != 0 ? order : slice_compare(a->pool->driver, b->pool->driver);
    order = order != 0 ? order : slice_compare(a->pool->name, b->pool->name);
    return order != 0 ? order : slice_compare(a->name, b->name);
}

static int by_order(const void *a, const void *b)
{
    return device_slice_order(*(struct device_slice *const *)a, *(struct device_slice *const *)b);
}

void device_host_sort(struct device_host *h)
{
    if (!h->sorted && h->count > 1)
        qsort(h->slices, h->count, sizeof(struct device_slice *), by_order);
    h->sorted = true;
}

/* --- the state of a pool --- */

/* Keeps the first flaw. */
static void invalidate(struct device_pool *p, const char *format, struct slice name)
{
    if (p->state != POOL_USABLE)
        return;
    p->state = POOL_INVALID;
    p->flaw = arena_printf(&p->memory, "%s %.*s", format, SLICE_ARGS(name));
}

static struct slice counter_key(struct buf *key, struct slice set, struct slice counter)
{
    buf_reset(key);
    buf_printf(key, "%.*s/%.*s", SLICE_ARGS(set), SLICE_ARGS(counter));
    return buf_slice(key);
}

/* `counters`: "set/counter" → what is left of it; also "set" → any pointer. */
static void read_counters(struct device_pool *p, const struct device_slice *s, struct map *counters)
{
    SCOPED(buf_release) struct buf key = {0};
    for (struct json_iterator set = json_iterate(json_get(s->spec, "sharedCounters")); json_next(&set);) {
        const struct slice name = json_string_at(set.value, "name");
        if (map_put(counters, name, p) != NULL)
            invalidate(p, "duplicate counter set name", name);
        for (struct json_iterator i = json_iterate(json_get(set.value, "counters")); json_next(&i);) {
            const __int128 value = nano_of(json_get(i.value, "value"));
            (void)map_put(counters, counter_key(&key, name, i.key), arena_dup(&p->memory, &value, sizeof value));
        }
    }
}

static void read_draws(struct device_pool *p, struct device *device, const struct map *counters)
{
    SCOPED(buf_release) struct buf key = {0};
    uint32_t capacity = 0;
    for (struct json_iterator set = json_iterate(json_get(device->json, "consumesCounters")); json_next(&set);)
        for (struct json_iterator i = json_iterate(json_get(set.value, "counters")); json_next(&i);) {
            __int128 *left = map_get(counters, counter_key(&key, json_string_at(set.value, "counterSet"), i.key));
            if (left == NULL) {
                invalidate(p, "unknown counter", buf_slice(&key));
                continue;
            }
            ARENA_GROW(&p->memory, device->draws, device->draw_count, capacity, 2u);
            device->draws[device->draw_count++] = (struct device_draw){left, nano_of(json_get(i.value, "value"))};
        }
}

static void enter_devices(struct device_pool *p, struct device_slice *s, const struct map *counters)
{
    for (struct device *one = s->devices; one < s->devices + s->count; one++) {
        if (one->use->device != NULL)
            invalidate(p, "duplicate device name", slice_str(one->use->name));
        one->use->device = one;
        p->has_conditions |= json_size(json_get(one->json, "bindingConditions")) > 0;
        read_draws(p, one, counters);
        if (one->use->holders + one->use->shares > 0)
            draw(one, 1);
    }
}

/* Forgets what was derived from the slices, and finds their generation and host. */
static void pool_reset(struct devices *d, struct device_pool *p)
{
    struct map_entry *e;
    bool first = true;
    arena_clear(&p->memory);
    p->memory.first = 256;
    p->state = POOL_USABLE;
    p->has_conditions = false;
    d->clock++;
    for (size_t at = 0; (e = map_next(&p->slices, &at)) != NULL; first = false) {
        struct device_slice *s = e->value;
        p->generation = first ? s->generation : MAX(p->generation, s->generation);
        p->host = first || p->host == s->host ? s->host : NULL;
        s->host->sorted = false;
        s->host->changed_at = d->clock;
        for (struct device *one = s->devices; one < s->devices + s->count; one++) {
            one->use->device = NULL;
            one->draws = NULL;
            one->draw_count = one->rule_taint_count = one->rule_taint_capacity = 0;
            one->rule_taints = NULL;
        }
    }
}

static void apply_rule(struct device_pool *p, const struct json *spec)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->uses, &at)) != NULL;) {
        struct device *one = ((struct device_use *)e->value)->device;
        if (one == NULL || !device_rule_selects_name(spec, map_key(e)))
            continue;
        ARENA_GROW(&p->memory, one->rule_taints, one->rule_taint_count, one->rule_taint_capacity, 1u);
        one->rule_taints[one->rule_taint_count++] = json_get(spec, "taint");
    }
}

/* A driver cannot replace several slices atomically. So the API counts only the highest generation, and
 * resourceSliceCount shows whether it is complete. */
static void pool_settle(struct devices *d, struct device_pool *p)
{
    SCOPED(map_release) struct map counters = {0};
    struct map_entry *e;
    int64_t present = 0, announced = 0;
    pool_reset(d, p);
    for (size_t at = 0; (e = map_next(&p->slices, &at)) != NULL;) {
        const struct device_slice *s = e->value;
        if (s->generation != p->generation)
            continue;
        present++;
        announced = MAX(announced, json_int_at(s->spec, "pool.resourceSliceCount", 0));
        read_counters(p, s, &counters);
    }
    if (present != announced) {
        p->state = POOL_INCOMPLETE;
        p->flaw = arena_printf(&p->memory, "%" PRId64 " of its %" PRId64 " ResourceSlices exist", present, announced);
    }
    for (size_t at = 0; (e = map_next(&p->slices, &at)) != NULL;)
        if (((struct device_slice *)e->value)->generation == p->generation)
            enter_devices(p, e->value, &counters);
    for (size_t at = 0; (e = map_next(&d->rules, &at)) != NULL;)
        if (device_rule_selects_pool(((struct device_rule *)e->value)->spec, p->driver, p->name))
            apply_rule(p, ((struct device_rule *)e->value)->spec);
}

void devices_settle(struct devices *d)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&d->unsettled, &at)) != NULL;)
        pool_settle(d, e->value);
    map_release(&d->unsettled);
    device_filters_trim(&d->filters);
}

/* --- rules --- */

static void rule_free(struct device_rule *r)
{
    if (r != NULL)
        json_doc_free(r->doc);
    mem_free(r);
}

/* NULL if the rule is gone or hinders no allocation. */
static struct device_rule *rule_new(const struct object *o)
{
    if (o == NULL)
        return NULL;

    struct device_rule *r = NEW(struct device_rule);
    r->doc = json_doc_new();
    r->spec = json_get(object_tree(o, r->doc), "spec");
    const struct json *taint = json_get(r->spec, "taint");
    if (taint_has_effect(taint, "NoSchedule") || taint_has_effect(taint, "NoExecute"))
        return r;
    rule_free(r);
    return NULL;
}

static void unsettle_selected(struct devices *d, const struct device_rule *r)
{
    struct map_entry *e;
    for (size_t at = 0; r != NULL && (e = map_next(&d->pools, &at)) != NULL;) {
        struct device_pool *p = e->value;
        if (device_rule_selects_pool(r->spec, p->driver, p->name))
            unsettle(d, p);
    }
}

bool devices_rule_changed(struct devices *d, const struct object *old, const struct object *new)
{
    const struct slice name = (new != NULL ? new : old)->name;
    struct device_rule *before = map_get(&d->rules, name), *now = rule_new(new);
    if (before == now || (before != NULL && now != NULL && json_equal(before->spec, now->spec))) {
        rule_free(now);
        return false;
    }

    unsettle_selected(d, before);
    unsettle_selected(d, now);
    rule_free(now != NULL ? map_put(&d->rules, name, now) : map_remove(&d->rules, name));
    return true;
}

/* --- classes --- */

static void class_free(struct device_class *c)
{
    if (c != NULL)
        json_doc_free(c->doc);
    mem_free(c);
}

void devices_class_changed(struct devices *d, const struct object *old, const struct object *new)
{
    class_free(map_remove(&d->classes, (new != NULL ? new : old)->name));
    map_release(&d->extended);
    d->extended_known = false;
    d->roaming.changed_at = ++d->clock;
    if (new == NULL)
        return;
    struct device_class *c = NEW(struct device_class);
    c->doc = json_doc_new();
    const struct json *tree = object_tree(new, c->doc);
    c->spec = json_get(tree, "spec");
    c->name = json_string_at(tree, "metadata.name");
    c->created_us = new->created_us;
    (void)map_put(&d->classes, new->name, c); /* it was removed above */
}

/* Among several classes with one name, the API prescribes the newest, and then the first by name. */
static void index_extended(struct devices *d)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&d->classes, &at)) != NULL;) {
        struct device_class *c = e->value;
        const struct slice name = json_string_at(c->spec, "extendedResourceName");
        const struct device_class *rival = map_get(&d->extended, name);
        if (name.size > 0 && (rival == NULL || c->created_us > rival->created_us ||
                              (c->created_us == rival->created_us && slice_compare(c->name, rival->name) < 0)))
            (void)map_put(&d->extended, name, c); /* the rival is owned by `classes` */
    }
    d->extended_known = true;
}

/* Kubernetes gives every class an implicit extended resource, beside the one that the class may name. */
const struct device_class *devices_class_of_resource(struct devices *d, struct slice resource)
{
    if (slice_has_prefix(resource, SLICE(IMPLICIT_RESOURCE)))
        return map_get(&d->classes, slice_from(resource, strlen(IMPLICIT_RESOURCE)));
    if (!d->extended_known)
        index_extended(d);
    return map_get(&d->extended, resource);
}

/* --- allocations --- */

static void count_result(struct devices *d, const struct json *result, int sign)
{
    struct device_pool *p = pool_of(d, json_string_at(result, "driver"), json_string_at(result, "pool"));
    struct device_use *u = use_ref(p, json_string_at(result, "device"));
    const bool share = json_get(result, "shareID") != NULL;
    device_use_count(u, share, sign);
    for (struct json_iterator i = json_iterate(json_get(result, "consumedCapacity")); share && json_next(&i);)
        *device_use_consumed(u, i.key) += sign * nano_of(i.value);
    (p->host != NULL ? p->host : &d->roaming)->changed_at = ++d->clock;
    if (sign > 0)
        return;
    u->references--; /* that of the allocation */
    use_unref(u);
    pool_drop_if_unused(d, p);
}

/* Administrative access is for monitoring, so it leaves a device available to other claims. */
static void count_holding(struct devices *d, const struct device_holding *h, int sign)
{
    for (struct json_iterator i = json_iterate(json_at(h->allocation, "devices.results")); json_next(&i);)
        if (!json_bool_at(i.value, "adminAccess", false))
            count_result(d, i.value, sign);
}

static void holding_free(struct devices *d, struct device_holding *h)
{
    if (h == NULL)
        return;
    count_holding(d, h, -1);
    json_doc_free(h->doc);
    mem_free(h);
}

static void hold(struct devices *d, const char *key, const struct device_holding *h)
{
    count_holding(d, h, 1);
    holding_free(d, map_put(&d->holdings, slice_str(key), mem_dup(h, sizeof *h)));
}

const struct object *devices_claim(const struct devices *d, const char *key)
{
    return d->claims == NULL ? NULL : map_get(d->claims, slice_str(key));
}

/* A conditional write has either succeeded before any other version of the claim, or never will. */
static bool may_be_written(const struct device_holding *h, const struct object *claim)
{
    return claim != NULL && h->sent_on == strtoull(claim->resource_version, NULL, 10);
}

bool devices_claim_changed(struct devices *d, const struct object *old, const struct object *new)
{
    static const char *const path[] = {"status.allocation"};
    const char *key = (new != NULL ? new : old)->key;
    const struct device_holding *before = map_get(&d->holdings, slice_str(key));
    struct slice text = {0};
    struct json *allocation = NULL;
    if (new != NULL)
        (void)json_pick(bytes_slice(new->json), path, 1, &text, NULL); /* the cache has checked it */
    if (text.size == 0 || text.data[0] != '{') {
        if (before == NULL ||
            (new != NULL && before->promise != 0 && (!before->abandoned || may_be_written(before, new))))
            return false;
        holding_free(d, map_remove(&d->holdings, slice_str(key)));
        return true;
    }
    struct device_holding now = {.hash = table_hash(text)};
    if (before != NULL && before->promise == 0 && before->hash == now.hash)
        return false;
    now.doc = json_doc_new();
    (void)json_parse(now.doc, text, &allocation, NULL); /* as above */
    now.allocation = allocation;
    const bool frees = before != NULL && !json_equal(json_at(before->allocation, "devices.results"),
                                                     json_at(allocation, "devices.results"));
    hold(d, key, &now);
    return frees;
}

uint64_t devices_promise(struct devices *d, const char *key, struct json_doc *doc, const struct json *allocation)
{
    const struct device_holding h = {.doc = doc, .allocation = allocation, .promise = ++d->clock};
    ASSERT(map_get(&d->holdings, slice_str(key)) == NULL);
    hold(d, key, &h);
    return h.promise;
}

struct device_holding *devices_promised(const struct devices *d, const char *key, uint64_t promise)
{
    struct device_holding *h = map_get(&d->holdings, slice_str(key));
    return h != NULL && promise != 0 && h->promise == promise ? h : NULL;
}

void devices_abandon(struct devices *d, const char *key, uint64_t promise)
{
    struct device_holding *h = devices_promised(d, key, promise);
    if (h != NULL && may_be_written(h, devices_claim(d, key)))
        h->abandoned = true;
    else if (h != NULL)
        holding_free(d, map_remove(&d->holdings, slice_str(key)));
}

/* --- verdicts --- */

struct device_memo *devices_memo(struct devices *d, uint64_t hash, uint32_t slots)
{
    struct device_memo *m = d->memos;
    for (struct device_memo *one = d->memos; one < d->memos + DEVICE_MEMOS && m->hash != hash; one++)
        if (one->hash == hash || one->last_use < m->last_use)
            m = one;
    const uint32_t kept = m->hash == hash ? m->slots : 0;
    if (slots > m->slots) {
        m->nodes = mem_realloc(m->nodes, slots * sizeof m->nodes[0]);
        m->slots = slots;
    }
    if (kept < m->slots)
        memset(m->nodes + kept, 0, (m->slots - kept) * sizeof m->nodes[0]);
    m->hash = hash;
    m->last_use = ++d->clock;
    return m;
}

void devices_release(struct devices *d)
{
    struct map_entry *e;
    device_filters_release(&d->filters);
    for (size_t at = 0; (e = map_next(&d->holdings, &at)) != NULL;)
        holding_free(d, e->value);
    for (size_t at = 0; (e = map_next(&d->slices, &at)) != NULL;)
        slice_remove(d, e->value);
    ASSERT(d->pools.size + d->hosts.size == 0);
    for (size_t i = 0; i < DEVICE_MEMOS; i++)
        mem_free(d->memos[i].nodes);
    MAP_RELEASE_WITH(&d->classes, class_free);
    MAP_RELEASE_WITH(&d->rules, rule_free);
    map_release(&d->holdings);
    map_release(&d->slices);
    map_release(&d->pools);
    map_release(&d->hosts);
    map_release(&d->unsettled);
    map_release(&d->extended);
    mem_free(d->roaming.slices);
    mem_free(d->vacant);
}
