/* Classifies the annotations that other controllers define for Ingresses. keelson implements none of them. Pure. The
 * ingress controller and the API server's warnings call this. */
#ifndef COMMON_KUBE_INGRESS_ANNOTATIONS_H
#define COMMON_KUBE_INGRESS_ANNOTATIONS_H

#include "common/base.h"
#include "common/encoding/json.h"

enum ingress_annotation {
    INGRESS_ANNOTATION_UNRELATED, /* not meant for an ingress controller */
    INGRESS_ANNOTATION_IGNORED,
    INGRESS_ANNOTATION_GUARDS_PATHS, /* it may restrict access to the Ingress's paths */
    INGRESS_ANNOTATION_GUARDS_HOSTS, /* and to those of other Ingresses with the same hosts */
};

enum ingress_annotation ingress_annotation_classify(struct slice key, struct slice value);
enum ingress_annotation ingress_annotations_strictest(const struct json *ingress);

#endif
