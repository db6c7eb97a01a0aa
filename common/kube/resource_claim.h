/* How pods refer to ResourceClaims, for the scheduler, the controllers and `keelson why`. Pure. */
#ifndef COMMON_KUBE_RESOURCE_CLAIM_H
#define COMMON_KUBE_RESOURCE_CLAIM_H

#include "common/base.h"
#include "common/encoding/json.h"

#define RESOURCE_API "/apis/resource.k8s.io/v1"
#define RESOURCE_CLAIM_FINALIZER "resource.kubernetes.io/delete-protection"
#define RESOURCE_CLAIM_CONSUMERS_MAX 256 /* in status.reservedFor */
#define RESOURCE_CLAIM_DEVICES_MAX 32    /* in one allocation */

/* One element of a pod's spec.resourceClaims. */
struct claim_reference {
    struct slice alias;    /* its name within the pod */
    struct slice template; /* empty: the pod names the claim itself */
    struct slice name;     /* name of the ResourceClaim; empty: the pod needs none, or `awaited` */
    bool awaited;          /* the pod's status does not name the claim of the template yet */
};

/* Calls `each` for every element. The slices point into `pod`. */
void resource_claim_references(const struct json *pod, void (*each)(void *arg, const struct claim_reference *r),
                               void *arg);
/* The claim that the scheduler made for the pod's extended resources; empty: none. */
struct slice resource_claim_extended(const struct json *pod);

bool resource_claim_is_reserved_for(const struct json *claim, const char *pod_uid);
/* Appends the pod to reservedFor in a claim's `status`. */
void resource_claim_reserve(struct json_doc *d, struct json *status, struct slice pod_name, const char *pod_uid);
/* The owner references of a claim that is made for one pod. */
struct json *resource_claim_owners(struct json_doc *d, struct slice pod_name, const char *pod_uid);

/* A DeviceTaintRule selects a device if both hold for its `spec`. A rule without a selector selects none. */
bool device_rule_selects_pool(const struct json *spec, struct slice driver, struct slice pool);
bool device_rule_selects_name(const struct json *spec, struct slice device);

#endif
