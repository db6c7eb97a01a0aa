/* The informers of the Gateway API; see gateway_caches.h. */
#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/reduce.h"
#include "common/kube/client/informer.h"
#include "common/mem.h"
#include "netproxy/ingress/gateway_caches.h"

#define GROUP "/apis/gateway.networking.k8s.io/v1/"
#define PATIENCE_MS 5000 /* how long Ingresses wait for these lists */

struct gateway_caches {
    struct env *env;
    struct kube_client *client;
    struct informer *definition, *namespaces, *caches[GATEWAY_KINDS];
    unsigned unsynced, open;
    bool known, impatient; /* known: the CRD has been listed */
    struct timer patience;
    void (*changed)(void *arg);
    void *arg;
    struct closing close;
};

bool gateway_caches_settled(const struct gateway_caches *g)
{
    return (g->known && (g->caches[0] == NULL || (g->unsynced == 0 && informer_synced(g->namespaces)))) || g->impatient;
}

bool gateway_caches_there(const struct gateway_caches *g) { return g->caches[0] != NULL && g->unsynced == 0; }

const struct map *gateway_caches_of(const struct gateway_caches *g, enum gateway_kind kind)
{
    return informer_objects(g->caches[kind]);
}

const struct map *gateway_caches_namespaces(const struct gateway_caches *g) { return informer_objects(g->namespaces); }

static void cache_changed(void *arg, struct object *old, struct object *new)
{
    const struct gateway_caches *g = arg;
    (void)old, (void)new;
    if (g->unsynced == 0)
        g->changed(g->arg);
}

static void namespaces_synced(void *arg) { cache_changed(arg, NULL, NULL); }

static void cache_synced(void *arg)
{
    struct gateway_caches *g = arg;
    if (--g->unsynced == 0)
        g->changed(g->arg);
}

static void waited(struct timer *t)
{
    struct gateway_caches *g = container_of(t, struct gateway_caches, patience);
    g->impatient = true;
    g->changed(g->arg);
}

/* Drops the schema, which is most of a CRD. */
static const struct reduce_field definition_fields[] = {
    REDUCE_IDENTITY,
    {.path = "status.conditions"},
};
static const struct reduction definition_table = {REDUCE_FIELDS(definition_fields)};

static void keep_conditions(struct slice json, struct buf *out) { reduce_write(&definition_table, json, out); }

/* An established CRD is served. */
static bool is_established(const struct object *definition)
{
    struct json_doc *d = json_doc_new();
    struct json_iterator i = json_iterate(json_at(object_tree(definition, d), "status.conditions"));
    bool is = false;
    while (json_next(&i))
        is |= slice_is(json_string_at(i.value, "type"), "Established") &&
              slice_is(json_string_at(i.value, "status"), "True");
    json_doc_free(d);
    return is;
}

/* The three CRDs are installed together, so only one is watched. */
static void definition_changed(void *arg, struct object *old, struct object *new)
{
    static const char *const paths[GATEWAY_KINDS] = {GROUP "gatewayclasses", GROUP "gateways", GROUP "httproutes"};
    struct gateway_caches *g = arg;
    (void)old;
    if (new == NULL || g->caches[0] != NULL || !is_established(new))
        return;
    g->unsynced = GATEWAY_KINDS;
    g->open += GATEWAY_KINDS + 1;
    g->namespaces = informer_new(
        g->client, &(struct informer_options){
                       .path = "/api/v1/namespaces", .changed = cache_changed, .synced = namespaces_synced, .arg = g});
    for (size_t i = 0; i < GATEWAY_KINDS; i++)
        g->caches[i] = informer_new(
            g->client,
            &(struct informer_options){.path = paths[i], .changed = cache_changed, .synced = cache_synced, .arg = g});
}

static void definition_synced(void *arg)
{
    struct gateway_caches *g = arg;
    g->known = true;
    if (gateway_caches_settled(g))
        g->changed(g->arg);
}

struct gateway_caches *gateway_caches_new(struct env *env, struct kube_client *client, void (*changed)(void *arg),
                                          void *arg)
{
    struct gateway_caches *g = NEW(struct gateway_caches);
    *g = (struct gateway_caches){.env = env, .client = client, .open = 1, .changed = changed, .arg = arg};
    timer_init(&g->patience, waited);
    loop_timer_start(&env->loop, &g->patience, PATIENCE_MS);
    g->definition = informer_new(
        client, &(struct informer_options){.path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                                           .field_selector = "metadata.name=httproutes.gateway.networking.k8s.io",
                                           .reduce = keep_conditions,
                                           .changed = definition_changed,
                                           .synced = definition_synced,
                                           .arg = g});
    return g;
}

static void part_closed(void *arg)
{
    struct gateway_caches *g = arg;
    if (--g->open > 0)
        return;
    closing_free(g->close, g);
}

void gateway_caches_close(struct gateway_caches *g, void (*closed)(void *arg), void *arg)
{
    closing_begin(&g->close, closed, arg);
    loop_timer_stop(&g->env->loop, &g->patience);
    for (size_t i = 0; i < GATEWAY_KINDS && g->caches[i] != NULL; i++)
        informer_close(g->caches[i], part_closed, g);
    if (g->namespaces != NULL)
        informer_close(g->namespaces, part_closed, g);
    informer_close(g->definition, part_closed, g);
}
