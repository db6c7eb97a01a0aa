/* The kinds that a replica serves: one entry for each built-in kind and each version of a CRD. Entries are
 * reference-counted. A request holds the entry of its kind, so the CRD may change or be deleted meanwhile. */
#ifndef APISERVER_REGISTRY_H
#define APISERVER_REGISTRY_H

#include "apiserver/cache/watch_cache.h"
#include "apiserver/kinds/custom_kinds.h"
#include "apiserver/kinds/kinds.h"
#include "common/list.h"

struct api_request;
struct registry;

struct registry_entry {
    struct list link; /* entry in the registry, until it is freed */
    struct registry *registry;
    void *registry_arg; /* passed to the hooks */
    unsigned references;
    const struct kind *kind;
    struct custom_kinds *custom;   /* the owner of `kind`; NULL: it is built in */
    struct cached *definition;     /* its CRD as last seen; NULL: it is built in */
    bool is_replaced;              /* its CRD has changed or is gone */
    struct registry_entry *stored; /* the entry of the storage version, usually this one */
    struct watch_cache *cache;     /* NULL: not requested yet, or the kind is not stored */
    bool cache_closing;
    void (*begin)(struct api_request *r); /* the handler of its requests; NULL: the usual ones */
    bool hidden;                          /* not served, except to the API server itself */
    bool ending;                          /* its CRD is being deleted, so creates are refused */
};

struct registry_hooks {
    void (*unused)(void *arg,
                   struct registry_entry
                       *e); /* it has a cache but no references: call registry_free_entry once the cache is closed */
    void *arg;
};

struct registry *registry_new(const struct registry_hooks *hooks); /* with all built-in kinds; `hooks` may be NULL */
void registry_free(struct registry *r); /* all caches must be closed and all entries released */

struct registry_entry *registry_find(const struct registry *r, struct slice group, struct slice version,
                                     struct slice plural);                          /* borrowed; NULL: none */
struct registry_entry *registry_of(const struct registry *r, const struct kind *k); /* for a built-in kind; borrowed */
struct registry_entry *registry_ref(struct registry_entry *e);
void registry_unref(struct registry_entry *e); /* accepts NULL */
void registry_free_entry(struct registry_entry *e);

/* Replaces the kinds of the named CRD. Takes `kinds`; NULL removes them. Watchers of the old kinds must list again. */
void registry_define(struct registry *r, struct slice definition, struct custom_kinds *kinds);
void registry_set_definition(struct registry *r, struct cached *crd); /* after each change of a CRD */

/* Hides the built-in kinds that came after this minor version of Kubernetes. */
void registry_serve_up_to(struct registry *r, unsigned minor);

/* Calls `each` for every CRD that has a served version, with the entry of its storage version. */
void registry_definitions(const struct registry *r,
                          void (*each)(void *arg, struct slice definition, struct registry_entry *stored), void *arg);

/* The served kinds, NULL-terminated: built-in ones first, then the others by group, the preferred version first.
 * Borrowed until the next registry_define. */
const struct kind *const *registry_kinds(struct registry *r);
uint64_t registry_changes(const struct registry *r); /* increases when the served kinds change */
struct list *registry_entries(struct registry *r);

/* Is any kind of that group and version served? */
bool registry_serves(struct registry *r, struct slice group, struct slice version);

#endif
