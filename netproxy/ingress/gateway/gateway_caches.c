/* The informers of the Gateway API; see gateway_caches.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/kube/client/informer.h"
#include "common/kube/client/reduce.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "netproxy/ingress/gateway/gateway_caches.h"

#define PATIENCE_MS 5000 /* how long Ingresses wait for these lists */

struct kind_cache {
    struct gateway_caches *all;
    enum gateway_kind kind;
    char *selector, *path;
    struct informer *definition, *objects; /* objects NULL: there is no such CRD */
};

struct gateway_caches {
    struct env *env;
    struct kube_client *client;
    struct kind_cache of[GATEWAY_KINDS];
    unsigned open;
    bool impatient;
    struct timer patience;
    void (*changed)(void *arg);
    void *arg;
    struct closing close;
};

static bool is_settled(const struct informer *i) { return i == NULL || informer_synced(i) || informer_is_absent(i); }

bool gateway_caches_settled(const struct gateway_caches *g)
{
    bool is = true;
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        is &= is_settled(g->of[k].definition) && is_settled(g->of[k].objects);
    return is || g->impatient;
}

const struct map *gateway_caches_of(const struct gateway_caches *g, enum gateway_kind kind)
{
    const struct informer *i = g->of[kind].objects;
    return i == NULL || !informer_synced(i) ? NULL : informer_objects(i);
}

bool gateway_caches_complete(const struct gateway_caches *g)
{
    for (const struct kind_cache *c = g->of; c < g->of + GATEWAY_KINDS; c++)
        if (!informer_synced(c->objects != NULL ? c->objects : c->definition))
            return false;
    return true;
}

static void cache_synced(void *arg)
{
    const struct kind_cache *c = arg;
    c->all->changed(c->all->arg);
}

static void cache_changed(void *arg, UNUSED struct object *old, UNUSED struct object *new) { cache_synced(arg); }

static void waited(struct timer *t)
{
    struct gateway_caches *g = container_of(t, struct gateway_caches, patience);
    g->impatient = true;
    g->changed(g->arg);
}

static const struct reduce_field version_fields[] = {{.path = "name"}, {.path = "served"}};
static const struct reduction version_table = {REDUCE_FIELDS(version_fields)};

/* Drops the schema, which is most of a CRD. */
static const struct reduce_field definition_fields[] = {
    REDUCE_IDENTITY,
    {.path = "spec.versions", .of = &version_table},
    {.path = "status.conditions"},
};
static const struct reduction definition_table = {REDUCE_FIELDS(definition_fields)};

static void keep_conditions(struct slice json, struct buf *out) { reduce_write(&definition_table, json, out); }

static struct informer *watch(struct kind_cache *c, const char *path)
{
    c->all->open++;
    return informer_new(
        c->all->client,
        &(struct informer_options){
            .path = path, .changed = cache_changed, .synced = cache_synced, .absent = cache_synced, .arg = c});
}

static void part_closed(void *arg)
{
    struct gateway_caches *g = arg;
    if (--g->open > 0)
        return;
    for (size_t k = 0; k < GATEWAY_KINDS; k++) {
        mem_free(g->of[k].selector);
        mem_free(g->of[k].path);
    }
    closing_free(g->close, g);
}

static void stop_watching(struct kind_cache *c)
{
    if (c->objects != NULL)
        informer_close(c->objects, part_closed, c->all);
    mem_free(c->path);
    c->objects = NULL;
    c->path = NULL;
}

/* Routes must not vanish while their kind is listed again in another version, so passes wait for that too. */
static void definition_changed(void *arg, UNUSED struct object *old, struct object *new)
{
    struct kind_cache *c = arg;
    struct gateway_caches *g = c->all;
    if (new == NULL) { /* the cache could never catch up, and the record of claims would wait for it */
        stop_watching(c);
        g->changed(g->arg);
        return;
    }

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct slice version = gateway_served_version(object_tree(new, d));
    SCOPED_TEXT char *path =
        kube_path("/apis/" GATEWAY_GROUP "/%.*s/%s", SLICE_ARGS(version), gateway_names[c->kind].resource);
    if (version.size > 0 && (c->path == NULL || strcmp(path, c->path) != 0)) {
        stop_watching(c);
        c->path = mem_strdup(path);
        c->objects = watch(c, c->path);
        g->impatient = false;
        loop_timer_start(&g->env->loop, &g->patience, PATIENCE_MS);
    }
}

struct gateway_caches *gateway_caches_new(struct env *env, struct kube_client *client, void (*changed)(void *arg),
                                          void *arg)
{
    struct gateway_caches *g = NEW(struct gateway_caches);
    *g = (struct gateway_caches){.env = env, .client = client, .open = GATEWAY_KINDS, .changed = changed, .arg = arg};
    timer_init(&g->patience, waited);
    loop_timer_start(&env->loop, &g->patience, PATIENCE_MS);
    for (unsigned k = 0; k < GATEWAY_KINDS; k++) {
        struct kind_cache *c = &g->of[k];
        *c = (struct kind_cache){g, k,
                                 .selector = mem_printf("metadata.name=%s." GATEWAY_GROUP, gateway_names[k].resource)};
        c->definition = informer_new(
            client, &(struct informer_options){.path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                                               .field_selector = c->selector,
                                               .reduce = keep_conditions,
                                               .changed = definition_changed,
                                               .synced = cache_synced,
                                               .arg = c});
    }
    return g;
}

void gateway_caches_close(struct gateway_caches *g, void (*closed)(void *arg), void *arg)
{
    closing_begin(&g->close, closed, arg);
    loop_timer_stop(&g->env->loop, &g->patience);
    for (size_t k = 0; k < GATEWAY_KINDS; k++) {
        if (g->of[k].objects != NULL)
            informer_close(g->of[k].objects, part_closed, g);
        informer_close(g->of[k].definition, part_closed, g);
    }
}
