/* Loads the priority levels and FlowSchemas from the caches for flow.c, again after each change. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/flow/flow_parts.h"
#include "common/mem.h"
#include "common/siblings.h"

#include <stdlib.h>

/* The mandatory objects cannot be changed. These copies apply until they are stored, or after a manual deletion from
 * the store. */
static const char mandatory_levels[] =
    "[{\"metadata\":{\"name\":\"exempt\"},\"spec\":{\"type\":\"Exempt\"}},"
    "{\"metadata\":{\"name\":\"catch-all\"},\"spec\":{\"type\":\"Limited\",\"limited\":{\"nominalConcurrencyShares\":5,"
    "\"limitResponse\":{\"type\":\"Reject\"}}}}]";
#define EVERYTHING                                                                                                     \
    "\"resourceRules\":[{\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"*\"],\"clusterScope\":true,"         \
    "\"namespaces\":["                                                                                                 \
    "\"*\"]}],\"nonResourceRules\":[{\"verbs\":[\"*\"],\"nonResourceURLs\":[\"*\"]}]"
static const char mandatory_schemas[] =
    "[{\"metadata\":{\"name\":\"exempt\"},\"spec\":{\"priorityLevelConfiguration\":{\"name\":\"exempt\"},"
    "\"matchingPrecedence\":1,"
    "\"rules\":[{\"subjects\":[{\"kind\":\"Group\",\"group\":{\"name\":\"system:masters\"}}]," EVERYTHING "}]}},"
    "{\"metadata\":{\"name\":\"catch-all\"},\"spec\":{\"priorityLevelConfiguration\":{\"name\":\"catch-all\"},"
    "\"matchingPrecedence\":"
    "10000,\"distinguisherMethod\":{\"type\":\"ByUser\"},\"rules\":[{\"subjects\":[{\"kind\":\"Group\",\"group\":{"
    "\"name\":\"*\"}}]," EVERYTHING "}]}}]";

void flow_count_unref(struct flow_count *c)
{
    if (c == NULL || --c->references > 0)
        return;
    flow_level_unref(c->level);
    mem_free(c->schema);
    mem_free(c->uid);
    mem_free(c);
}

static struct flow_level *level_find(const struct flow_levels *all, struct slice name)
{
    for (size_t i = 0; i < all->count; i++)
        if (slice_is(name, all->list[i]->name))
            return all->list[i];
    return NULL;
}

static void take_level(struct flow *f, const struct json *object)
{
    struct flow_levels *all = &f->levels;
    struct slice name = json_string_at(object, "metadata.name");
    struct flow_level *l = level_find(all, name);
    if (l == NULL) {
        all->list = mem_realloc(all->list, (all->count + 1) * sizeof all->list[0]);
        l = all->list[all->count++] = flow_level_new(name);
        l->queues.lengths = siblings_board(f->api->siblings, "queues");
    }
    l->quiescing = false;
    flow_level_read(object, l);
}

/* A deleted level stays until its requests have completed. */
static void drop_levels(struct flow_levels *all)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct flow_level *l = all->list[i];
        if (l->quiescing && l->references == 1)
            flow_level_unref(l);
        else
            all->list[kept++] = l;
    }
    all->count = kept;
}

static struct flow_count *count_of(struct flow_count *const *old, size_t n, const struct flow_schema *s,
                                   struct flow_level *level)
{
    struct flow_count *c = NULL;
    for (size_t i = 0; c == NULL && i < n; i++)
        if (old[i]->level == level && slice_is(s->name, old[i]->schema))
            c = old[i];
    if (c == NULL) {
        c = NEW(struct flow_count);
        c->schema = mem_slice_dup(s->name);
        c->level = flow_level_ref(level);
    }
    mem_free(c->uid);
    c->uid = mem_slice_dup(s->uid);
    c->references++;
    return c;
}

/* All objects of a kind, plus the missing mandatory ones. `fixed`: stored objects cannot override the mandatory
 * specs. */
static struct json *all_of(struct flow *f, const struct watch_cache *stored_objects, const char *mandatory, bool fixed)
{
    struct selection everything = {.namespace = {NULL, 0}};
    struct json *all = json_new_array(f->doc), *must = NULL;
    struct cache_page page;
    const bool known = watch_cache_select(stored_objects, &everything, SLICE(""), 0, &page);
    for (size_t i = 0; known && i < page.count; i++) /* until they are, the mandatory ones decide who gets a 429 */
        json_append(all, cached_parse(page.objects[i], f->doc));
    cache_page_release(&page);
    int code = json_parse(f->doc, slice_str(mandatory), &must, NULL);
    ASSERT(code == 0);
    struct json_iterator i = json_iterate(must);
    while (json_next(&i)) {
        struct json *stored = json_find(all, "metadata.name", json_string_at(i.value, "metadata.name"));
        if (stored == NULL)
            json_append(all, json_copy(f->doc, i.value));
        else if (fixed)
            json_set(f->doc, stored, "spec", json_copy(f->doc, json_get(i.value, "spec")));
    }
    return all;
}

/* A schema whose level is missing is ignored. Its condition is Dangling. */
static void read_schemas(struct flow *f, const struct json *objects)
{
    struct flow_count **old = f->counts;
    size_t old_count = f->schema_count;
    f->schemas = mem_realloc(f->schemas, (json_size(objects) + 1) * sizeof f->schemas[0]);
    f->schema_count = 0;
    struct json_iterator i = json_iterate(objects);
    while (json_next(&i)) {
        struct flow_schema *s = &f->schemas[f->schema_count];
        flow_schema_read(i.value, &f->arena, s);
        struct flow_level *l = level_find(&f->levels, s->level);
        f->schema_count += l != NULL && !l->quiescing;
    }
    qsort(f->schemas, f->schema_count, sizeof f->schemas[0], flow_schema_compare);
    f->counts = mem_alloc((f->schema_count + 1) * sizeof(struct flow_count *));
    for (size_t k = 0; k < f->schema_count; k++) {
        f->catch_all = slice_is(f->schemas[k].name, "catch-all") ? k : f->catch_all;
        f->counts[k] = count_of(old, old_count, &f->schemas[k], level_find(&f->levels, f->schemas[k].level));
    }
    ASSERT(f->schema_count > f->catch_all);
    for (size_t k = 0; k < old_count; k++)
        flow_count_unref(old[k]);
    mem_free(old);
}

void flow_refresh(struct flow *f)
{
    const uint64_t changes = watch_cache_changes(f->stored_schemas) + watch_cache_changes(f->stored_levels);
    if (f->seen == changes)
        return;
    f->seen = changes;
    arena_clear(&f->arena);
    SCOPED_DOC struct json_doc *old = f->doc;
    f->doc = json_doc_new();
    for (size_t i = 0; i < f->levels.count; i++)
        f->levels.list[i]->quiescing = true;
    struct json_iterator i = json_iterate(all_of(f, f->stored_levels, mandatory_levels, false));
    while (json_next(&i))
        take_level(f, i.value);
    read_schemas(f, all_of(f, f->stored_schemas, mandatory_schemas, true));
    drop_levels(&f->levels);
    flow_levels_divide(&f->levels);
    flow_dispatch_soon(f); /* waiting requests may now have seats */
}
