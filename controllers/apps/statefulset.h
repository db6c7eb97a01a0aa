/* The members of a StatefulSet: each has a number, a name made of it, and claims of its own. */
#ifndef CONTROLLERS_APPS_STATEFULSET_H
#define CONTROLLERS_APPS_STATEFULSET_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/view.h"

#define STATEFULSET_REVISION_LABEL "controller-revision-hash"
#define STATEFULSET_NAME_LABEL "statefulset.kubernetes.io/pod-name"

/* The number in a pod's name; -1: it is not named after the set. */
int64_t statefulset_ordinal(const struct json *set, const struct object *pod);

/* Member `ordinal` of the template, as of the revision named. */
struct json *statefulset_pod(struct json_doc *d, const struct json *set, const struct json *template,
                             struct slice revision, int64_t ordinal);

/* Plans the claims that the member lacks. False: one of its name is still going away, so it cannot start yet. */
bool statefulset_claims(const struct view *v, struct plan *p, const struct json *set, int64_t ordinal);

/* Keeps the owners of the member's claims as persistentVolumeClaimRetentionPolicy has them: who owns a claim takes it
 * along when it goes. `leaving`: the pod goes because the set became smaller. False: something was planned for that. */
bool statefulset_retain(const struct view *v, struct plan *p, const struct json *set, const struct object *pod,
                        int64_t ordinal, bool leaving);

#endif
