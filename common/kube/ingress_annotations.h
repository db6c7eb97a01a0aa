/* Judges the annotations that other controllers define for Ingresses. keelson implements those of ingress_nginx.h.
 * Pure. The ingress controller, the API server's warnings, `keelson ingress check` and the undo call this. */
#ifndef COMMON_KUBE_INGRESS_ANNOTATIONS_H
#define COMMON_KUBE_INGRESS_ANNOTATIONS_H

#include "common/base.h"
#include "common/encoding/json.h"

enum ingress_annotation {
    INGRESS_ANNOTATION_UNRELATED, /* not meant for an ingress controller */
    INGRESS_ANNOTATION_HONORED,
    INGRESS_ANNOTATION_NEEDLESS, /* it only tunes nginx, or ingress-nginx ignores it too */
    INGRESS_ANNOTATION_IGNORED,
    INGRESS_ANNOTATION_GUARDS_PATHS, /* not honored, and it may restrict access to the Ingress's paths */
    INGRESS_ANNOTATION_GUARDS_HOSTS, /* and to those of other Ingresses with the same hosts */
};

struct ingress_verdict {
    enum ingress_annotation class;
    const char *reason; /* a clause that says why it is not honored, or NULL */
};

struct ingress_verdict ingress_annotation_judge(const struct json *ingress, struct slice key, struct slice value);
enum ingress_annotation ingress_annotations_strictest(const struct json *ingress);
/* The class that it would have if keelson honored no annotation. */
enum ingress_annotation ingress_annotation_guess(struct slice key, struct slice value);

#endif
