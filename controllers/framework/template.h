/* Builds pods and hashes from pod templates, for the workload controllers. */
#ifndef CONTROLLERS_FRAMEWORK_TEMPLATE_H
#define CONTROLLERS_FRAMEWORK_TEMPLATE_H

#include "common/base.h"
#include "common/encoding/json.h"

/* A pod from `template`, controlled by `owner` and in its namespace. It has no name yet. */
struct json *pod_of_template(struct json_doc *d, const struct json *owner, const struct json *template);

/* A copy of a pod template as API servers printed it before Kubernetes 1.34, with `creationTimestamp: null`. Templates
 * are compared and hashed in this form, so that the spelling replaces no pod. */
struct json *template_stable(struct json_doc *d, const struct json *template);

/* Equality of two templates, or of two objects that contain one. Quantities are compared by value, so that another
 * spelling replaces no pod. */
bool template_equal(const struct json *a, const struct json *b);

/* A hash of ten characters for names and labels. It depends only on the value and the collision count. */
#define TEMPLATE_HASH_BYTES 11
void template_hash(const struct json *value, int64_t collisions, char text[TEMPLATE_HASH_BYTES]);

#endif
