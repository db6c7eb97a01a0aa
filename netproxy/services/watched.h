/* Maps EndpointSlices to their Services, and tracks which Services have changed since they were last processed. A
 * change of a slice counts as a change of its Service. netproxy.c calls this. */
#ifndef NETPROXY_SERVICES_WATCHED_H
#define NETPROXY_SERVICES_WATCHED_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

/* The objects are borrowed from the informers. */
struct watched_service {
    struct object *service; /* NULL: only slices exist */
    struct object **slices;
    size_t slice_count, slice_capacity;
};

/* A zeroed struct is empty. */
struct watched {
    struct map services; /* "namespace/name" → struct watched_service * */
    struct map changed;  /* the same keys */
    struct map round;    /* those being processed, from `at` on */
    size_t at;
};

/* These take an informer's arguments. Either object may be NULL. */
void watched_service(struct watched *w, struct object *old, struct object *new);
void watched_slice(struct watched *w, struct object *old, struct object *new);

/* Returns each changed Service once; false: none is left. An empty `*ret` means that it was deleted. `*ret_key` is
 * valid until the next call. */
bool watched_next(struct watched *w, struct slice *ret_key, struct watched_service *ret);
bool watched_any(const struct watched *w);
void watched_all(struct watched *w); /* marks all as changed, after a change of this node */
void watched_release(struct watched *w);

#endif
