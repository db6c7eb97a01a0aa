/* The members of a StatefulSet, for statefulset.c. Each has an ordinal, a name derived from it, and its own claims. */
#ifndef CONTROLLERS_APPS_STATEFULSET_H
#define CONTROLLERS_APPS_STATEFULSET_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/view.h"

#define STATEFULSET_REVISION_LABEL "controller-revision-hash"
#define STATEFULSET_NAME_LABEL "statefulset.kubernetes.io/pod-name"
#define STATEFULSET_INDEX_LABEL "apps.kubernetes.io/pod-index"

/* The ordinal in a pod's name; -1 if the pod is not named after the set. */
int64_t statefulset_ordinal(const struct json *set, const struct object *pod);

/* Builds member `ordinal` from the template of the named revision. */
struct json *statefulset_pod(struct json_doc *d, const struct json *set, const struct json *template,
                             struct slice revision, int64_t ordinal);

/* Plans the member's missing claims. `pod` is NULL if the member is still to be created. False if a claim of the same
 * name is being deleted or is about to be, so the member cannot start. */
bool statefulset_claims(const struct view *v, struct plan *p, const struct json *set, int64_t ordinal,
                        const struct object *pod);

struct retention {
    int64_t ordinal;
    const struct object *pod; /* NULL: it is about to be created */
    bool leaving;             /* a scale-down removes the pod */
    bool waits; /* it is not the member's turn, so its claims may lose an owner or return to the set, no more */
};

/* Sets the owners of the member's claims according to persistentVolumeClaimRetentionPolicy; a claim is deleted with
 * its owner. False if a change was planned. */
bool statefulset_retain(const struct view *v, struct plan *p, const struct json *set, const struct retention *r);

#endif
