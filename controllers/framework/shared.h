/* Helpers that the controllers of all directories call: owner references, counts and status writes. */
#ifndef CONTROLLERS_FRAMEWORK_SHARED_H
#define CONTROLLERS_FRAMEWORK_SHARED_H

#include "common/base.h"
#include "common/kube/condition.h"
#include "controllers/framework/controller.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/references.h"

/* Adds "namespace/name" of the controller owner of `o` when it is of that kind. */
void controller_owner_key(struct object *o, const char *kind, controller_add_fn *add, void *arg);

/* A list of one owner reference: `owner` is the controller, and blocks its foreground deletion. */
struct json *controller_reference(struct json_doc *d, const struct json *owner);
/* plan_premise for a caller that has the tree of a cached workload. */
void plan_premise_of(const struct view *v, struct plan *p, const struct json *workload, const char *fields);

/* Sets a count that is absent when it is 0, as Kubernetes prints it. */
void set_count(struct json_doc *d, struct json *status, const char *name, int64_t count);

/* A count, or a percentage of `total` rounded up or down, as maxSurge, maxUnavailable and minAvailable are written. */
int64_t count_or_percent(const struct json *v, int64_t total, bool up);

/* Why a request with this method failed in the last plan for the key; empty if none did. */
struct slice last_failure(const struct view *v, const char *method);

/* Removes a condition, and the list with its last one. */
void remove_condition(struct json *status, const char *type);

/* While masters are mixed, the API servers drop the status fields that came after 1.32, and do not serve this resource.
 * A controller that watches it reconciles everything when it appears. */
#define UPGRADE_MARK DEVICE_CLASSES
/* True if the API servers would store such a field. One that an object already has stays writable. */
bool status_takes(const struct view *v, const struct json *status, const char *name);

/* Plans a status write of `object` unless it has that status already. */
void plan_status(struct plan *p, const char *resource, const struct json *object, struct json *status);

#endif
