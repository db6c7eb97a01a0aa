/* The selectors of Services, by which pods without spread constraints are spread. session.c feeds it. */
#ifndef SCHEDULER_STATE_SERVICES_H
#define SCHEDULER_STATE_SERVICES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "common/map.h"
#include "common/work_budget.h"

/* Zero-initialised is empty. */
struct service_selectors {
    struct map by_label; /* "namespace/key=value" of a selector's first label → a map of Service names to selectors */
};

/* `old` or `new` may be NULL, as in an informer's callback. */
void service_selectors_changed(struct service_selectors *s, const struct object *old, const struct object *new);
/* A LabelSelector in `d` that combines those of all Services of such a pod. NULL: no Service selects it. */
const struct json *service_selectors_of_pod(const struct service_selectors *s, struct slice namespace,
                                            const struct json *labels, struct work_budget *budget, struct json_doc *d);
void service_selectors_release(struct service_selectors *s);

#endif
