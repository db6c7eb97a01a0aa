/* The clusterrole-aggregation controller sets the `rules` of a ClusterRole with an aggregationRule to those of the
 * roles that it selects. Authorization does not wait for it, but computes the same rules itself. All roles share one
 * key, because any role may be part of any other. */
#include "common/base.h"

#include "common/kube/aggregation.h"
#include "common/mem.h"
#include "controllers/framework/shared.h"

#include <stdlib.h>

#define ROLES "clusterroles.rbac.authorization.k8s.io"

static void role_keys(const struct view *v, struct object *role, controller_add_fn *add, void *arg)
{
    (void)v;
    (void)role;
    add(arg, SLICE("clusterroles"));
}

static const struct controller_watch aggregation_watches[] = {{.resource = ROLES, .keys = role_keys}, {0}};

struct roles {
    struct object **list;
    size_t count, capacity;
};

static void collect(void *arg, struct object *o)
{
    struct roles *r = arg;
    ARRAY_GROW(r->list, r->count, r->capacity, 64);
    r->list[r->count++] = o;
}

static int by_name(const void *a, const void *b)
{
    const struct object *const *x = a, *const *y = b;
    return strcmp((*x)->key, (*y)->key);
}

static void write_rules(struct plan *plan, const struct object *o, const struct json *role, struct json *rules)
{
    const struct json *shown = json_get(role, "rules");
    if (json_size(shown) == 0 ? json_size(rules) == 0 : json_equal(shown, rules))
        return;
    struct json *body = json_new_object(plan->doc);
    json_set_str(plan->doc, json_ensure_object(plan->doc, body, "metadata"), "resourceVersion", o->resource_version);
    json_set(plan->doc, body, "rules", rules);
    plan_patch(plan, ROLES, o->namespace, o->name, body);
    plan_always(plan);
}

static void aggregation_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct roles r = {0};
    (void)key;
    view_each(v, ROLES, collect, &r);
    if (r.count > 0)
        qsort(r.list, r.count, sizeof r.list[0], by_name);
    const struct json **trees = arena_alloc(&plan->arena, (r.count + 1) * sizeof trees[0]);
    for (size_t i = 0; i < r.count; i++)
        trees[i] = object_tree(r.list[i], plan->doc);
    for (size_t i = 0; i < r.count; i++)
        if (json_get(trees[i], "aggregationRule") != NULL && !r.list[i]->deleting)
            write_rules(plan, r.list[i], trees[i], aggregation_rules(plan->doc, trees, r.count, i));
    mem_free(r.list);
}

const struct controller controller_clusterrole_aggregation = {
    .name = "clusterrole-aggregation",
    .watches = aggregation_watches,
    .reconcile = aggregation_reconcile,
};
