/* The input of a reconcile: the caches of all resources, and the time. */
#ifndef CONTROLLERS_FRAMEWORK_VIEW_H
#define CONTROLLERS_FRAMEWORK_VIEW_H

#include "common/base.h"
#include "common/kube/client/cache.h"
#include "controllers/framework/timeline.h"

struct address_pool;
struct pod_networks;
struct removed_kinds;
struct resource;
struct resources;
struct signer;

typedef void view_resource_fn(void *arg, const struct resource *r);

struct view {
    struct cache *(*cache)(const struct view *v, const char *resource); /* NULL: the resource is not cached */
    /* The resourceVersion up to which the cache has every change. NULL: the caches are always current. */
    uint64_t (*version)(const struct view *v, const char *resource);
    /* The same when a built-in resource's cache became usable in this term. NULL: it was empty then. */
    uint64_t (*first_version)(const struct view *v, const char *resource);
    /* Calls `each` with the discovered resources that have objects of this owner. */
    void (*owning)(const struct view *v, struct slice owner_uid, view_resource_fn *each, void *arg);
    /* For an owner that is deleted with the policy Orphan: a resource whose cache may lack a dependent from before the
     * deletion, or NULL. `ret_version` gets the deletion's version. The function is NULL if the caches are current. */
    const char *(*lags_behind)(const struct view *v, const struct object *owner, uint64_t *ret_version);
    enum { RESOURCES_CURRENT, RESOURCES_OUTDATED, RESOURCES_UNKNOWN } resources_state; /* outdated: discovery is due */
    bool discovering;    /* `owning` is incomplete, because discovered resources are still loading */
    bool is_early_round; /* the polls were begun for new and changed autoscalers, and not by the clock */
    int64_t wall_us;     /* by the timeline's clock */
    struct timeline *timeline;
    struct slice failures;                         /* errors of the last plan for this key, one a line; empty: none */
    struct slice root_ca;                          /* PEM of the API servers' CA; empty: not given */
    const struct signer *signer;                   /* NULL: signing is disabled */
    const struct address_pool *pool;               /* for load balancers; NULL: no addresses are assigned */
    const struct pod_networks *pod_networks;       /* for nodes' pod CIDRs; NULL: they are not allocated */
    int64_t finished_pods;                         /* terminated pods to keep; 0: 12 500, as in Kubernetes */
    unsigned node_grace_ms, node_startup_grace_ms; /* until a silent node is Unknown; 0: Kubernetes' defaults */
    const struct resources *resources;             /* NULL: only the built-in table */
    const struct removed_kinds *removed;           /* NULL: none */
    void *impl;
};

/* False until the resource's first list is complete, as while the API servers do not have it. */
static inline bool view_is_filled(const struct view *v, const char *resource)
{
    return v->version == NULL || v->version(v, resource) > 0;
}

/* As in cache.h. A resource that is not cached appears empty. Objects are borrowed for the reconcile. */
struct object *view_get(const struct view *v, const char *resource, struct slice key);
struct object *view_named(const struct view *v, const char *resource, struct slice namespace, struct slice name);
void view_each(const struct view *v, const char *resource, cache_each_fn *each, void *arg);
void view_owned(const struct view *v, const char *resource, struct slice owner_uid, cache_each_fn *each, void *arg);
void view_in(const struct view *v, const char *resource, struct slice namespace, cache_each_fn *each, void *arg);
void view_matching(const struct view *v, const char *resource, struct slice namespace, const struct selector *s,
                   cache_each_fn *each, void *arg);
void view_selecting(const struct view *v, const char *resource, const struct object *labelled, cache_each_fn *each,
                    void *arg);
void view_claiming(const struct view *v, const char *resource, struct slice namespace, struct slice claim,
                   cache_each_fn *each, void *arg);
void view_pods_on(const struct view *v, struct slice node, cache_each_fn *each, void *arg);

#endif
