/* What Kubernetes warns of in pods, their templates, and volumes: it is taken, and is hardly what was meant. Pure. */
#ifndef APISERVER_POD_WARNINGS_H
#define APISERVER_POD_WARNINGS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "common/base.h"
#include "common/encoding/json.h"

/* `pod_spec`: where a pod's spec stands in objects of this kind, "spec.template.spec"; NULL: nowhere. In Kubernetes'
 * words. */
void object_warnings(const struct kind *kind, const struct json *object, const char *pod_spec, struct strict *notes);

#endif
