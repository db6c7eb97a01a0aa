/* Which finalizers are known here: who takes each away, and what he waits for. Of others the object itself tells who
 * set them. Pure. */
#ifndef APISERVER_FINALIZERS_H
#define APISERVER_FINALIZERS_H

#include "common/base.h"
#include "common/encoding/json.h"

enum finalizer_waits {
    WAITS_A_MOMENT,       /* it goes by itself */
    WAITS_FOR_PODS,       /* that use the claim */
    WAITS_FOR_CLAIM,      /* that the volume is bound to */
    WAITS_FOR_DEPENDENTS, /* that block the deletion of their owner */
    WAITS_FOR_OBJECTS,    /* of the kind that is defined */
};

struct finalizer {
    const char *name;    /* one that ends with '/' stands for all that begin so */
    const char *remover; /* "the garbage collector" */
    const char *when;    /* "the claim is used by no pod" */
    enum finalizer_waits waits;
};

const struct finalizer *finalizer_find(struct slice name); /* NULL: it is somebody else's */

/* Who set it, by managedFields; false: they do not say. */
struct finalizer_setter {
    struct slice manager, time;
};
bool finalizer_setter(const struct json *managed_fields, struct slice name, struct finalizer_setter *ret);

#endif
