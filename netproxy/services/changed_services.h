/* Maps EndpointSlices to their Services, and tracks which Services have changed since they were last processed. A
 * change of a slice counts as a change of its Service. netproxy.c calls this. */
#ifndef NETPROXY_SERVICES_CHANGED_SERVICES_H
#define NETPROXY_SERVICES_CHANGED_SERVICES_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

/* The objects are borrowed from the informers. */
struct changed_service {
    struct object *service; /* NULL: only slices exist */
    struct object **slices;
    size_t slice_count, slice_capacity;
};

/* A zeroed struct is empty. */
struct changed_services {
    struct map services; /* "namespace/name" → struct changed_service * */
    struct map changed;  /* the same keys */
    struct map round;    /* those being processed, from `at` on */
    size_t at;
};

/* These take an informer's arguments. Either object may be NULL. */
void changed_services_put_service(struct changed_services *w, struct object *old, struct object *new);
void changed_services_put_slice(struct changed_services *w, struct object *old, struct object *new);

/* Returns each changed Service once; false: none is left. An empty `*ret` means that it was deleted. `*ret_key` is
 * valid until the next call. */
bool changed_services_next(struct changed_services *w, struct slice *ret_key, struct changed_service *ret);
bool changed_services_any(const struct changed_services *w);
void changed_services_mark(struct changed_services *w, struct slice key);
void changed_services_all(struct changed_services *w); /* marks all as changed, after a change of this node */
void changed_services_release(struct changed_services *w);

#endif
