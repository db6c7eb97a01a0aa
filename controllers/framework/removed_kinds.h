/* The custom kinds that have left discovery recently. A CRD disappears as soon as its last object has, and from then on
 * the garbage collector cannot look up such an owner. It looks up the CRD instead. runtime.c keeps them. Pure. */
#ifndef CONTROLLERS_FRAMEWORK_REMOVED_KINDS_H
#define CONTROLLERS_FRAMEWORK_REMOVED_KINDS_H

#include "common/kube/object.h"
#include "common/map.h"
#include "controllers/framework/resource.h"

/* Zero-initialised is empty. */
struct removed_kinds {
    struct map by_kind;
};

void removed_kinds_add(struct removed_kinds *k, const struct resource *r, int64_t wall_us);
void removed_kinds_forget(struct removed_kinds *k, const struct resource *r);
void removed_kinds_expire(struct removed_kinds *k, int64_t before_us);
void removed_kinds_release(struct removed_kinds *k);

/* The name of the CRD that held this owner, borrowed until the next change. NULL: its kind is not here, or the
 * dependent was created after the removal, so that it may wait for the CRD's return. `k` may be NULL. */
const char *removed_kinds_definition(const struct removed_kinds *k, const struct object *dependent,
                                     const struct object_owner *owner);

#endif
