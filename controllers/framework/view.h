/* What a reconcile sees: the caches of all resources, and the time. */
#ifndef CONTROLLERS_FRAMEWORK_VIEW_H
#define CONTROLLERS_FRAMEWORK_VIEW_H

#include "common/base.h"
#include "common/kube/client/cache.h"

struct address_pool;
struct pod_networks;
struct resources;
struct signer;

struct view {
    struct cache *(*cache)(const struct view *v, const char *resource); /* NULL: no controller sees that resource */
    /* Every change of the resource up to this resourceVersion is seen; NULL: all there are. */
    uint64_t (*version)(const struct view *v, const char *resource);
    int64_t wall_us;
    struct slice failures; /* of the last plan for this key: why, one a line; empty: it went well, or there was none */
    struct slice root_ca;  /* PEM of the authority behind the apiservers; empty: not told */
    const struct signer *signer;             /* NULL: nobody signs certificates */
    const struct address_pool *pool;         /* of load balancers; NULL: they get no address here */
    const struct pod_networks *pod_networks; /* of which nodes get their pods' addresses; NULL: they bring their own */
    int64_t finished_pods;                   /* how many stay; 0: 12 500, as in Kubernetes */
    const struct resources *resources;       /* NULL: those of the table */
    void *impl;
};

/* As in cache.h; nothing of what nobody sees. Objects are borrowed for the reconcile. */
struct object *view_get(const struct view *v, const char *resource, struct slice key);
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
