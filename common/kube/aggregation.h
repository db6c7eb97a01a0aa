/* Computes the rules of an aggregated ClusterRole. The controller that writes them and the authorizer that enforces
 * them both call it. Pure. */
#ifndef COMMON_KUBE_AGGREGATION_H
#define COMMON_KUBE_AGGREGATION_H

#include "common/base.h"
#include "common/encoding/json.h"

#define AGGREGATION_DEPTH_MAX 32 /* longer chains of aggregation are not followed */

/* Returns a list in `d` of the distinct rules of the roles that `roles[which]` selects. `roles` has all
 * ClusterRoles, sorted by name, and gives the order. A selected role that is itself aggregated contributes the roles
 * that it selects, never its own `rules`, which may be stale. */
struct json *aggregation_rules(struct json_doc *d, const struct json *const *roles, size_t count, size_t which);

/* A role that a rule comes through, as an index into `roles`. */
struct aggregation_source {
    size_t role;
    const struct aggregation_source *selected_by; /* NULL: it is `which` */
};
/* The same, with the source of each rule, all in `d`. */
struct json *aggregation_trace(struct json_doc *d, const struct json *const *roles, size_t count, size_t which,
                               const struct aggregation_source **ret_sources);

#endif
