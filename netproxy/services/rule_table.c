/* The active rules of all Services; see rule_table.h. */
#include "common/base.h"

#include "common/mem.h"
#include "netproxy/services/rule_table.h"

#include <stdio.h>
#include <stdlib.h>

struct claim_key {
    char text[80];
};

static struct slice claim_key(const struct rule *r, struct claim_key *k)
{
    int n = snprintf(k->text, sizeof k->text, "%d %s %u", (int)r->protocol, r->address, r->port);
    return slice_of(k->text, (size_t)n);
}

static struct rule *in_force(const struct rule_table *b, const struct rule *r)
{
    struct claim_key k;
    return map_get(&b->claims, claim_key(r, &k));
}

static void set_first(struct rule_table *b, const struct rule *like, struct rule *first)
{
    struct claim_key k;
    if (first != NULL)
        (void)map_put(&b->claims, claim_key(like, &k), first); /* the replaced rule is in its list */
    else
        (void)map_remove(&b->claims, claim_key(like, &k));
}

static void claim(struct rule_table *b, struct rule *r)
{
    struct rule *first = in_force(b, r), *before = NULL;
    for (struct rule *at = first; at != NULL && strcmp(at->comment, r->comment) < 0; at = at->next_claim)
        before = at;
    r->next_claim = before == NULL ? first : before->next_claim;
    if (before == NULL)
        set_first(b, r, r);
    else
        before->next_claim = r;
}

static void unclaim(struct rule_table *b, struct rule *r)
{
    struct rule *at = in_force(b, r);
    if (at == r) {
        set_first(b, r, r->next_claim);
        return;
    }
    while (at != NULL && at->next_claim != r)
        at = at->next_claim;
    ASSERT(at != NULL);
    at->next_claim = r->next_claim;
}

/* --- slots of endpoints --- */

/* Endpoints that remain keep their slots, and new ones take the free slots. The backend's elements are keyed by
 * slot, so removing an endpoint moves only the last one. */
static void keep_places(struct arena *arena, const struct rule *before, struct rule *r)
{
    size_t n = r->endpoint_count, free_at = 0;
    if (n == 0 || before->endpoint_count == 0)
        return;
    struct rule_endpoint *placed = arena_alloc(arena, n * sizeof *placed);
    bool *taken = mem_zalloc(n * sizeof *taken); /* by place */
    bool *moved = mem_zalloc(n * sizeof *moved); /* by index in `r` */
    for (size_t i = 0; i < MIN(n, before->endpoint_count); i++) {
        const struct rule_endpoint *same =
            bsearch(&before->endpoints[i], r->endpoints, n, sizeof *r->endpoints, model_endpoint_order);
        if (same == NULL)
            continue;
        placed[i] = *same;
        taken[i] = moved[same - r->endpoints] = true;
    }
    for (size_t i = 0; i < n; i++) {
        if (moved[i])
            continue;
        while (taken[free_at])
            free_at++;
        placed[free_at++] = r->endpoints[i];
    }
    mem_free(taken);
    mem_free(moved);
    r->endpoints = placed; /* the old list may be shared with the Service's other rules */
}

/* --- the table --- */

static bool same_endpoints(const struct rule *a, const struct rule *b)
{
    if (a->endpoint_count != b->endpoint_count)
        return false;
    for (size_t i = 0; i < a->endpoint_count; i++)
        if (model_endpoint_order(&a->endpoints[i], &b->endpoints[i]) != 0 ||
            a->endpoints[i].local != b->endpoints[i].local ||
            a->endpoints[i].only_local != b->endpoints[i].only_local ||
            a->endpoints[i].nodeless != b->endpoints[i].nodeless)
            return false;
    return true;
}

static bool same_bypassed(const struct rule *a, const struct rule *b)
{
    if (a->bypassed_count != b->bypassed_count)
        return false;
    for (size_t i = 0; i < a->bypassed_count; i++)
        if (model_endpoint_order(&a->bypassed[i], &b->bypassed[i]) != 0)
            return false;
    return true;
}

static bool same_clients(const struct rule *a, const struct rule *b)
{
    return a->restricted == b->restricted && a->client_count == b->client_count &&
           (a->client_count == 0 || memcmp(a->clients, b->clients, a->client_count * sizeof *a->clients) == 0);
}

static bool same(const struct rule *a, const struct rule *b)
{
    return same_clients(a, b) && a->verdict == b->verdict && a->external == b->external &&
           a->external_local == b->external_local && a->internal_local == b->internal_local &&
           a->on_node == b->on_node && a->affinity_seconds == b->affinity_seconds && same_endpoints(a, b) &&
           same_bypassed(a, b);
}

static void report_changes(const struct rule *before, const struct rule *after, rule_table_changed_fn *changed,
                           void *arg)
{
    if (before != after && (before == NULL || after == NULL || !same(before, after)))
        changed(arg, before, after);
}

void rule_table_put(struct rule_table *b, struct slice key, struct rules *r, rule_table_changed_fn *changed, void *arg)
{
    struct rules *old = map_get(&b->services, key);
    size_t old_count = old == NULL ? 0 : old->count;
    struct rule **before = mem_alloc((old_count + r->count + 1) *
                                     sizeof *before); /* the active rule of each affected protocol, address and port */
    for (size_t i = 0; i < old_count; i++)
        before[i] = in_force(b, &old->rules[i]);
    for (size_t i = 0; i < r->count; i++) {
        before[old_count + i] = in_force(b, &r->rules[i]);
        if (before[old_count + i] != NULL)
            keep_places(&r->arena, before[old_count + i], &r->rules[i]);
    }
    for (size_t i = 0; i < old_count; i++)
        unclaim(b, &old->rules[i]);
    for (size_t i = 0; i < r->count; i++)
        claim(b, &r->rules[i]);
    for (size_t i = 0; i < r->count; i++)
        report_changes(before[old_count + i], in_force(b, &r->rules[i]), changed, arg);
    for (size_t i = 0; i < old_count; i++) {
        bool reported =
            r->count > 0 && bsearch(&old->rules[i], r->rules, r->count, sizeof *r->rules, model_triple_order) != NULL;
        if (!reported)
            report_changes(before[i], in_force(b, &old->rules[i]), changed, arg);
    }
    mem_free(before);
    if (r->count > 0) {
        map_put(&b->services, key, mem_dup(r, sizeof *r));
    } else {
        (void)map_remove(&b->services, key); /* returns `old` */
        rules_release(r);
    }
    *r = (struct rules){0};
    rules_release(old);
    mem_free(old);
}

void rule_table_each(const struct rule_table *b, rule_table_changed_fn *changed, void *arg)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;)
        changed(arg, NULL, e->value);
}

void rule_table_release(struct rule_table *b)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b->services, &at)) != NULL;) {
        rules_release(e->value);
        mem_free(e->value);
    }
    map_release(&b->services);
    map_release(&b->claims);
}
