/* Taints and tolerations (core/v1), for whoever places or evicts pods. */
#ifndef COMMON_KUBE_TAINT_H
#define COMMON_KUBE_TAINT_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

#define TAINT_NOT_READY "node.kubernetes.io/not-ready"
#define TAINT_UNREACHABLE "node.kubernetes.io/unreachable"

/* The first of a list of tolerations that tolerates the taint, or NULL. */
const struct json *taint_tolerated_by(const struct json *taint, const struct json *tolerations);

/* The same for each of a node's taints. The work grows with the sum of both lists, not with their product. */
struct tolerations {
    const struct json *list;
    struct map index; /* empty if one of the lists is short */
    struct indexed_toleration *all;
};
void tolerations_init(struct tolerations *t, const struct json *list, const struct json *taints); /* borrows `list` */
const struct json *tolerations_find(const struct tolerations *t, const struct json *taint);
void tolerations_release(struct tolerations *t);

/* Is every taint with that effect tolerated? */
bool taints_tolerated(const struct json *taints, const struct json *tolerations, const char *effect);

bool taint_has_effect(const struct json *taint, const char *effect);

#endif
