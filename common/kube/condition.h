/* Reads and writes status.conditions of an object, for the controllers and the scheduler. Pure. */
#ifndef COMMON_KUBE_CONDITION_H
#define COMMON_KUBE_CONDITION_H

#include "common/base.h"
#include "common/encoding/json.h"

struct object;

/* The condition of that type in `status`, or NULL. */
struct json *condition_find(const struct json *status, const char *type);
/* Sets one condition and returns it; its lastTransitionTime moves only when its status does. */
struct json *condition_set(struct json_doc *d, struct json *status, const char *type, const char *is,
                           const char *reason, const char *message, int64_t wall_us);
/* Sets observedGeneration in a condition or a status of `o`. Older API servers give pods no generation. */
void condition_observe(struct json_doc *d, struct json *condition, const struct object *o);

#endif
