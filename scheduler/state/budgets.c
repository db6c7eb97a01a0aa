/* Disruption budgets; see budgets.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/state/budgets.h"

static void budget_free(struct budget *b)
{
    if (b == NULL)
        return;
    selector_release(&b->pods);
    map_release(&b->disrupted);
    mem_free(b);
}

void budgets_remove(struct map *all, const struct object *budget)
{
    budget_free(map_remove(all, slice_str(budget->key)));
}

void budgets_set(struct map *all, const struct object *budget)
{
    struct budget *b = NEW(struct budget);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *tree = object_tree(budget, d);
    b->nobody = !selector_from_json_or_all(json_at(tree, "spec.selector"), &b->pods);
    b->allowed = json_int_at(tree, "status.disruptionsAllowed", 0);
    for (struct json_iterator i = json_iterate(json_at(tree, "status.disruptedPods")); json_next(&i);)
        map_put(&b->disrupted, i.key, b);
    budget_free(map_put(all, slice_str(budget->key), b));
}

void budgets_release(struct map *all) { MAP_RELEASE_WITH(all, budget_free); }

void budgets_begin(const struct map *all)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(all, &at)) != NULL;)
        ((struct budget *)e->value)->left = ((struct budget *)e->value)->allowed;
}

bool budgets_take(const struct map *all, struct slice pod_key, const struct json *labels)
{
    struct slice name = pod_key, namespace = slice_cut(&name, '/');
    struct map_entry *e;
    bool exceeded = false;
    for (size_t at = 0; (e = map_next(all, &at)) != NULL;) {
        struct budget *b = e->value;
        struct slice rest = map_key(e), own = slice_cut(&rest, '/');
        if (!b->nobody && slice_equal(own, namespace) && selector_matches_json(&b->pods, labels) &&
            map_get(&b->disrupted, name) == NULL)
            exceeded |= --b->left < 0;
    }
    return exceeded;
}
