/* The node-ttl controller annotates each Node with the time for which a kubelet may cache Secrets and ConfigMaps. The time
 * grows with the cluster. Keys are those of nodes, and ALL_NODES. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "controllers/framework/shared.h"
#include "controllers/node/node.h"

#define ANNOTATION "node.alpha.kubernetes.io/ttl"
#define ALL_NODES "*"

/* The ranges overlap, so that a cluster that grows and shrinks by a few nodes does not rewrite all of them. */
static const struct step {
    size_t least, most; /* nodes */
    const char *seconds;
} steps[] = {{0, 100, "0"}, {90, 500, "15"}, {450, 1000, "30"}, {900, 2000, "60"}, {1800, SIZE_MAX - 1, "300"}};

static size_t node_count(const struct view *v) { return v->cache(v, "nodes")->objects.size; }

static struct slice ttl_of(const struct object *node)
{
    static const char *const paths[] = {"metadata.annotations"};
    struct slice annotations = {0}, name, value;
    (void)json_pick(bytes_slice(node->json), paths, 1, &annotations, NULL); /* the cache has checked it */
    for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);)
        if (slice_is(json_unquoted(name), ANNOTATION))
            return json_unquoted(value);
    return (struct slice){0};
}

static void node_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    add(arg, node->name);
    for (const struct step *s = steps; s < steps + ARRAY_LEN(steps); s++)
        if (node_count(v) == s->most + 1 || node_count(v) + 1 == s->least)
            add(arg, SLICE(ALL_NODES));
}

static bool ttl_differs(const struct object *old, const struct object *new)
{
    return !slice_equal(ttl_of(old), ttl_of(new));
}

static const struct controller_watch ttl_watches[] = {
    {.resource = "nodes", .keys = node_keys, .matters = ttl_differs},
    {0},
};

struct annotating {
    struct plan *plan;
    size_t nodes;
};

static void annotate(void *arg, struct object *node)
{
    const struct annotating *a = arg;
    const struct slice has = ttl_of(node);
    const char *wanted = NULL;
    for (const struct step *s = steps; s < steps + ARRAY_LEN(steps); s++) {
        if (a->nodes < s->least || a->nodes > s->most)
            continue;
        if (slice_is(has, s->seconds))
            return;
        wanted = wanted != NULL ? wanted : s->seconds;
    }
    struct json *patch = json_new_object(a->plan->doc);
    json_set_str(a->plan->doc, json_ensure_object(a->plan->doc, patch, "metadata.annotations"), ANNOTATION, wanted);
    plan_patch(a->plan, "nodes", node->namespace, node->name, patch);
    plan_always(a->plan);
}

static void ttl_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct annotating a = {plan, node_count(v)};
    struct object *node = view_get(v, "nodes", key);
    if (slice_is(key, ALL_NODES))
        view_each(v, "nodes", annotate, &a);
    else if (node != NULL)
        annotate(&a, node);
}

const struct controller controller_node_ttl = {.name = "node-ttl", .watches = ttl_watches, .reconcile = ttl_reconcile};
