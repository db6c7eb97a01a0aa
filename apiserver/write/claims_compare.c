/* Compares the allocation keys in the store with the Services, in steps, for claims.c. Pure. */
#include "common/base.h"

#include "apiserver/write/claims.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

void claim_owner(struct slice object, struct buf *out)
{
    buf_append_str(out, "{\"owner\":");
    json_print_string(object, out);
    buf_append_char(out, '}');
}

/* An allocation key that is stored or should be. */
struct holding {
    size_t owner; /* index of the object; SIZE_MAX: it does not exist */
    int64_t revision;
    bool used; /* its owner claims it */
};

struct claims_comparison {
    const struct kind *kind;
    const struct service_networks *networks;
    const struct claim_key *keys;
    size_t key_count;
    struct map *leaks;    /* from the previous comparison */
    struct map leaks_now; /* "key@revision" → comparisons in a row that found it */
    struct map owners;    /* value of an object's keys → its index + 1 */
    size_t object_count;
    struct claim *claims; /* the allocations of all objects, in their order */
    size_t claim_count, claim_capacity;
    size_t *first; /* index of each object's first claim, plus an end index */
    size_t first_capacity;
    struct map holdings; /* key → struct holding */
    struct holding *all; /* allocated after all objects are added */
    size_t all_count;
    size_t stage, next; /* next: key or object of the stage */
    struct claims some; /* the allocations of the object that is added */
    struct claim_finding *found;
    size_t found_count, found_max;
};

struct claims_comparison *claims_comparison_new(const struct kind *k, const struct service_networks *networks,
                                                const struct claim_key *keys, size_t key_count, struct map *leaks,
                                                size_t findings_max)
{
    struct claims_comparison *c = NEW(struct claims_comparison);
    c->kind = k;
    c->networks = networks;
    c->keys = keys;
    c->key_count = key_count;
    c->leaks = leaks;
    c->found_max = findings_max;
    c->found = mem_alloc(findings_max * sizeof *c->found);
    c->first_capacity = 64;
    c->first = mem_zalloc(c->first_capacity * sizeof *c->first);
    return c;
}

void claims_comparison_free(struct claims_comparison *c)
{
    if (c == NULL)
        return;
    map_release(&c->leaks_now);
    map_release(&c->owners);
    map_release(&c->holdings);
    mem_free(c->claims);
    mem_free(c->first);
    mem_free(c->all);
    mem_free(c->found);
    mem_free(c);
}

void claims_comparison_add(struct claims_comparison *c, struct slice key, const struct json *tree)
{
    ASSERT(c->all == NULL);
    struct buf value = {0};
    claim_owner(key, &value);
    (void)map_put(&c->owners, buf_slice(&value), (void *)(uintptr_t)(c->object_count + 1)); /* names are distinct */
    buf_release(&value);

    c->some.count = 0;
    c->kind->claim(c->networks, tree, &c->some);
    if (c->claim_count + c->some.count > c->claim_capacity) {
        c->claim_capacity = 2 * (c->claim_count + c->some.count);
        c->claims = mem_realloc(c->claims, c->claim_capacity * sizeof *c->claims);
    }
    if (c->some.count > 0)
        memcpy(c->claims + c->claim_count, c->some.list, c->some.count * sizeof *c->claims);
    c->claim_count += c->some.count;
    if (++c->object_count == c->first_capacity) {
        c->first_capacity *= 2;
        c->first = mem_realloc(c->first, c->first_capacity * sizeof *c->first);
    }
    c->first[c->object_count] = c->claim_count;
}

static struct holding *holding_add(struct claims_comparison *c, struct slice key, size_t owner, int64_t revision)
{
    struct holding *h = &c->all[c->all_count++];
    *h = (struct holding){.owner = owner, .revision = revision};
    (void)map_put(&c->holdings, key, h); /* keys are distinct */
    return h;
}

static void find(struct claims_comparison *c, struct claim_finding finding)
{
    if (c->found_count < c->found_max)
        c->found[c->found_count++] = finding;
}

static void read_key(struct claims_comparison *c, size_t i)
{
    uintptr_t owner = (uintptr_t)map_get(&c->owners, c->keys[i].value);
    (void)holding_add(c, c->keys[i].key, owner == 0 ? SIZE_MAX : owner - 1, c->keys[i].revision); /* in the map */
}

/* Marks the keys that their owner claims. */
static void mark_used(struct claims_comparison *c, size_t object)
{
    for (size_t n = c->first[object]; n < c->first[object + 1]; n++) {
        struct holding *h = map_get(&c->holdings, slice_str(c->claims[n].key));
        if (h != NULL && h->owner == object && c->claims[n].state == CLAIM_GOOD)
            h->used = true;
    }
}

static void compare_claim(struct claims_comparison *c, size_t object, const struct claim *claim)
{
    struct claim_finding finding = {.claim = *claim, .object = object, .fault = CLAIM_UNHELD};
    struct holding *h = map_get(&c->holdings, slice_str(claim->key));
    if (claim->state != CLAIM_GOOD) {
        finding.fault = CLAIM_UNUSABLE;
    } else if (h != NULL && h->used && h->owner == object) {
        return;
    } else if (h != NULL && h->used) {
        finding.fault = CLAIM_TWICE;
    } else {
        if (h == NULL)
            h = holding_add(c, slice_str(claim->key), object, 0);
        finding.key_revision = h->revision;
        h->owner = object;
        h->used = true;
    }
    find(c, finding);
}

static void compare_object(struct claims_comparison *c, size_t object)
{
    for (size_t n = c->first[object]; n < c->first[object + 1]; n++)
        compare_claim(c, object, &c->claims[n]);
}

static void compare_key(struct claims_comparison *c, size_t i)
{
    const struct claim_key *key = &c->keys[i];
    const struct holding *h = map_get(&c->holdings, key->key);
    if (h->used)
        return;
    struct buf name = {0};
    buf_printf(&name, "%.*s@%" PRId64, SLICE_ARGS(key->key), key->revision);
    uintptr_t rounds = (uintptr_t)map_get(c->leaks, buf_slice(&name)) + 1;
    (void)map_put(&c->leaks_now, buf_slice(&name), (void *)rounds); /* keys are distinct */
    buf_release(&name);
    struct claim_finding finding = {
        .fault = CLAIM_LEAKED, .key_revision = h->revision, .object = h->owner, .rounds = rounds};
    (void)snprintf(finding.claim.key, sizeof finding.claim.key, "%.*s", SLICE_ARGS(key->key)); /* checked below */
    if (key->key.size < sizeof finding.claim.key)
        find(c, finding);
}

/* Each stage handles one key or object per step, and needs the full result of the previous stage. */
static const struct stage {
    void (*look)(struct claims_comparison *c, size_t i);
    bool of_keys;
} stages[] = {{read_key, true}, {mark_used, false}, {compare_object, false}, {compare_key, true}};

bool claims_comparison_go_on(struct claims_comparison *c)
{
    if (c->all == NULL)
        c->all = mem_alloc((c->key_count + c->claim_count + 1) * sizeof *c->all);
    while (c->stage < ARRAY_LEN(stages) && c->next == (stages[c->stage].of_keys ? c->key_count : c->object_count)) {
        c->next = 0;
        if (++c->stage == ARRAY_LEN(stages)) {
            map_release(c->leaks);
            *c->leaks = c->leaks_now;
            c->leaks_now = (struct map){.entries = NULL};
        }
    }
    if (c->stage == ARRAY_LEN(stages))
        return false;
    stages[c->stage].look(c, c->next++);
    return true;
}

const struct claim_finding *claims_comparison_findings(const struct claims_comparison *c, size_t *ret_count)
{
    *ret_count = c->found_count;
    return c->found;
}
