/* Which EndpointSlices are whose, and which Services changed since they were last looked at: a Service counts as
 * changed when it or one of its slices does. */
#ifndef NETPROXY_SERVICES_WATCHED_H
#define NETPROXY_SERVICES_WATCHED_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

/* Objects are borrowed while their caches have them. */
struct watched_service {
    struct object *service; /* NULL: only slices are there */
    struct object **slices;
    size_t slice_count, slice_capacity;
};

/* Zero-initialised is empty. */
struct watched {
    struct map services; /* "namespace/name" → struct watched_service * */
    struct map changed;  /* the same keys */
    struct map round;    /* those being looked at, from `at` on */
    size_t at;
};

/* As informers tell it: either may be NULL. */
void watched_service(struct watched *w, struct object *old, struct object *new);
void watched_slice(struct watched *w, struct object *old, struct object *new);

/* The next Service that changed, each once; false: there is none. `*ret` without content: it is gone. `*ret_key` is
 * good until the next call. */
bool watched_next(struct watched *w, struct slice *ret_key, struct watched_service *ret);
bool watched_any(const struct watched *w);
void watched_all(struct watched *w); /* all have changed: the node itself has */
void watched_release(struct watched *w);

#endif
