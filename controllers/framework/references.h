/* The references between pods, ResourceClaims, their templates and ResourceSlices, and those to disks and
 * VolumeAttributesClasses. resource.c has the caches index them, and the controllers of devices and storage follow
 * them. Pure. */
#ifndef CONTROLLERS_FRAMEWORK_REFERENCES_H
#define CONTROLLERS_FRAMEWORK_REFERENCES_H

#include "common/base.h"
#include "controllers/framework/view.h"

#define RESOURCE_CLAIMS "resourceclaims.resource.k8s.io"
#define CLAIM_TEMPLATES "resourceclaimtemplates.resource.k8s.io"
#define DEVICE_CLASSES "deviceclasses.resource.k8s.io"
#define DEVICE_TAINT_RULES "devicetaintrules.resource.k8s.io"
#define RESOURCE_SLICES "resourceslices.resource.k8s.io"
#define ATTRIBUTES_CLASSES "volumeattributesclasses.storage.k8s.io"

enum reference {
    TO_ATTRIBUTES = 'a',  /* from a PersistentVolume or its claim, by name */
    TO_CLAIM = 'c',       /* from a pod, by key */
    TO_DISK = 'd',        /* from a PersistentVolume, by volume_disk */
    TO_TEMPLATE = 't',    /* from a pod, by key */
    TO_CONSUMER = 'u',    /* from a claim, by uid */
    TO_POOL = 'p',        /* from a claim or a slice, by "driver/pool" */
    TO_TAINTED_POOL = 'x' /* the same, from a slice or a DeviceTaintRule that may have a NoExecute taint */
};
#define ANY_POOL "*" /* in place of "driver/pool", from a rule that does not name both */

cache_references_fn references_of_pod, references_of_claim, references_of_slice, references_of_rule,
    references_of_storage;
bool storage_has_attributes_class(const struct object *o); /* a quick test, which a label can make true */
/* "driver^handle" of a CSI volume, escaped as in JSON, or NULL. Several volumes may name one disk. The caller frees it. */
char *volume_disk(const struct object *volume);
void view_referring(const struct view *v, const char *resource, enum reference sort, const char *name,
                    cache_each_fn *each, void *arg);

bool pod_has_resource_claims(const struct object *pod); /* a quick test, which a label can make true */
void pod_each_resource_claim(const struct view *v, const struct object *pod, cache_each_fn *each, void *arg);
/* True if the pod's spec names the claim, or the claim was generated for the pod. */
bool pod_may_use_claim(const struct object *pod, const struct object *claim);
char *slice_pool(const struct object *slice); /* "driver/pool"; the caller frees it */
int64_t slice_generation(const struct object *slice);
char *result_pool(const struct json *result); /* the same of an allocated device */
/* Visits the claims or slices that a DeviceTaintRule may select: those of its pool, or all. */
void rule_each_in_pools(const struct view *v, const struct object *rule, const char *resource, cache_each_fn *each,
                        void *arg);

#endif
