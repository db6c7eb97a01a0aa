/* Which discovered resources have objects that an owner owns. There may be thousands of such resources, and the
 * garbage collector asks at every deletion. runtime.c keeps it. Pure. */
#ifndef CONTROLLERS_ENGINE_DEPENDENTS_H
#define CONTROLLERS_ENGINE_DEPENDENTS_H

#include "common/kube/object.h"
#include "common/map.h"
#include "controllers/framework/resource.h"

/* Zero-initialised. */
struct dependents {
    struct map by_owner; /* uid → struct owned * */
};

/* `o` NULL does nothing. The resource is borrowed until all its objects are removed. */
void dependents_add(struct dependents *d, const struct resource *r, const struct object *o);
void dependents_remove(struct dependents *d, const struct resource *r, const struct object *o);
void dependents_each(const struct dependents *d, struct slice owner_uid,
                     void (*each)(void *arg, const struct resource *r), void *arg);
void dependents_release(struct dependents *d);

#endif
