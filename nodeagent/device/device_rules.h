/* The decisions about a pod's devices: which ones it gets, which claims it may use, and what its containers receive.
 * Pure; the steps of this directory call it. A `record` is as in device_records.h, and may be NULL. */
#ifndef NODEAGENT_DEVICE_DEVICE_RULES_H
#define NODEAGENT_DEVICE_DEVICE_RULES_H

#include "common/base.h"
#include "common/map.h"
#include "nodeagent/pod/pod_spec.h"

#define DEVICE_LIST_MAX 1024 /* length of each list in a plugin's response, and of a container's CDI devices */

/* A member that is a string, or "": protobuf omits empty strings. */
const char *device_text(const struct json *object, const char *path);

/* --- device plugins --- */

/* How many the container wants of a resource; 0 if a ResourceClaim provides it. */
int64_t device_count_wanted(const struct pod_container *c, struct slice resource);
struct json *device_assignment_find(const struct json *assignments, const char *container, const char *resource);
/* The IDs that earlier init containers have left to this one. */
struct json *device_reusable(struct json_doc *d, const struct pod_container *c, const char *resource,
                             const struct json *assignments);

struct device_choice {
    size_t count;
    struct json *chosen, *available; /* lists of IDs */
};
/* Starts with `reusable`. `taken` has the IDs that pods hold. ERR_INVALID: too few are left. */
int device_choice_begin(struct device_choice *c, struct json_doc *d, const char *resource, const struct json *healthy,
                        const struct map *taken, const struct json *reusable, struct err *reterr);
/* Completes `chosen`: first with those of `preferred` that are available. */
void device_choice_finish(struct device_choice *c, struct json_doc *d, const struct json *preferred);

int device_allocation_check(const struct json *response, struct err *reterr); /* ERR_INVALID */

/* --- claims --- */

/* The pod's claims as a list of {"name", "owned"}. ERR_UNAVAILABLE: one has not been created yet. */
int device_claims_wanted(struct json_doc *d, const struct pod *p, struct json **ret, struct err *reterr);
/* Checks that the pod may use a ResourceClaim, and makes its entry for the record. ERR_UNAVAILABLE. */
int device_claim_accept(struct json_doc *d, const struct pod *p, const struct json *claim, bool must_own,
                        struct json **ret, struct err *reterr);
/* The container's uses of claims, as a list of {"claim", "request", "status"}. "claim" is the object's name. "status"
 * is the name in allocatedResourcesStatus, which a use as an extended resource lacks. */
struct json *device_claim_uses(struct json_doc *d, const struct pod_container *c);
bool device_serves_request(const struct json *device, const char *request); /* "": any */

/* --- both --- */

/* The `edits` of devices.h, with "cdi_devices". ERR_INVALID: a claim is not prepared. */
int device_edits_build(struct json_doc *d, const struct pod_container *c, const struct json *record, struct json **ret,
                       struct err *reterr);

#endif
