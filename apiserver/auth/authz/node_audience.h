/* The token audiences that a pod's volumes name. A node gets tokens for these only. Pure. */
#ifndef APISERVER_NODE_AUDIENCE_H
#define APISERVER_NODE_AUDIENCE_H

#include "apiserver/verbs/admission/admission.h"
#include "common/base.h"

/* True if a projected volume of the pod, or the CSIDriver of one of its volumes, asks for a token with this audience.
 * The empty audience is the apiserver's. */
bool pod_names_audience(const struct admission_view *view, const struct json *pod, struct slice audience);

#endif
