/* What an aggregated ClusterRole allows. One answer for who writes it down and for who judges requests by it. */
#ifndef COMMON_KUBE_AGGREGATION_H
#define COMMON_KUBE_AGGREGATION_H

#include "common/base.h"
#include "common/encoding/json.h"

#define AGGREGATION_DEPTH_MAX 32 /* what is picked by more roles one after the other is not followed */

/* The rules, each once, of the roles that the selectors of `roles[which]` pick, in the order of `roles`, which are all
 * ClusterRoles by name. Of a picked role that is aggregated itself, those it picks in turn count, never the `rules`
 * that are written in it: they may be old. A list in `d`. */
struct json *aggregation_rules(struct json_doc *d, const struct json *const *roles, size_t count, size_t which);

#endif
