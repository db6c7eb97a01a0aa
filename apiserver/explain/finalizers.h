/* The known finalizers, for blockers.c: which component removes each, and what it waits for. For other finalizers,
 * managedFields show who set them. Pure. */
#ifndef APISERVER_FINALIZERS_H
#define APISERVER_FINALIZERS_H

#include "common/base.h"
#include "common/encoding/json.h"

enum finalizer_waits {
    WAITS_A_MOMENT,       /* it clears by itself */
    WAITS_FOR_PODS,       /* that use the claim */
    WAITS_FOR_CLAIM,      /* that the volume is bound to */
    WAITS_FOR_DEPENDENTS, /* that block the deletion of their owner */
    WAITS_FOR_OBJECTS,    /* the custom resources of the CRD */
};

struct finalizer {
    const char *name;    /* a prefix, if it ends with '/' */
    const char *remover; /* "the garbage collector" */
    const char *when;    /* "the claim is used by no pod" */
    enum finalizer_waits waits;
};

const struct finalizer *finalizer_find(struct slice name); /* NULL: a third-party finalizer */

/* The manager that set a finalizer. The function returns false if managedFields do not show one. */
struct finalizer_setter {
    struct slice manager, time;
};
bool finalizer_setter(const struct json *managed_fields, struct slice name, struct finalizer_setter *ret);

#endif
