/* Aggregation of ClusterRoles; see aggregation.h. */
#include "common/base.h"

#include "common/kube/aggregation.h"
#include "common/kube/selector.h"
#include "common/map.h"
#include "common/mem.h"

struct gathering {
    struct json_doc *doc;
    const struct json *const *roles;
    size_t count;
    bool *taken;      /* by index: roles may select each other, or be selected twice */
    struct map known; /* the rules that are in `rules`, as text */
    struct json *rules;
    struct buf sources; /* a struct aggregation_source for each rule */
};

static void add_rules(struct gathering *g, const struct json *rules, const struct aggregation_source *source)
{
    struct json_iterator i = json_iterate(rules);
    SCOPED(buf_release) struct buf text = {0};
    while (json_next(&i)) {
        buf_reset(&text);
        json_print(i.value, &text); /* stored objects are canonical: equal rules have equal text */
        if (map_put(&g->known, buf_slice(&text), g) != NULL)
            continue;
        json_append(g->rules, json_copy(g->doc, i.value));
        buf_append(&g->sources, source, sizeof *source);
    }
}

static void take(struct gathering *g, size_t which, const struct aggregation_source *selected_by, unsigned depth)
{
    struct aggregation_source *source = json_doc_alloc(g->doc, sizeof *source);
    *source = (struct aggregation_source){which, selected_by};
    const struct json *aggregation = json_get(g->roles[which], "aggregationRule");
    g->taken[which] = true;
    if (aggregation == NULL) {
        add_rules(g, json_get(g->roles[which], "rules"), source);
        return;
    }
    struct json_iterator i = json_iterate(json_get(aggregation, "clusterRoleSelectors"));
    while (depth < AGGREGATION_DEPTH_MAX && json_next(&i)) {
        struct selector s = {0};
        bool usable = selector_from_json(i.value, &s, NULL) == 0;
        for (size_t k = 0; usable && k < g->count; k++)
            if (!g->taken[k] && selector_matches_json(&s, json_at(g->roles[k], "metadata.labels")))
                take(g, k, source, depth + 1);
        selector_release(&s);
    }
}

struct json *aggregation_rules(struct json_doc *d, const struct json *const *roles, size_t count, size_t which)
{
    const struct aggregation_source *sources;
    return aggregation_trace(d, roles, count, which, &sources);
}

struct json *aggregation_trace(struct json_doc *d, const struct json *const *roles, size_t count, size_t which,
                               const struct aggregation_source **ret_sources)
{
    ASSERT(which < count);
    struct gathering g = {.doc = d, .roles = roles, .count = count, .rules = json_new_array(d)};
    g.taken = mem_zalloc(count * sizeof g.taken[0]);
    take(&g, which, NULL, 0);
    *ret_sources =
        g.sources.size == 0 ? NULL : memcpy(json_doc_alloc(d, g.sources.size), g.sources.data, g.sources.size);
    buf_release(&g.sources);
    map_release(&g.known);
    mem_free(g.taken);
    return g.rules;
}
