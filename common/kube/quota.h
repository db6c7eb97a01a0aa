/* Computes an object's usage of resource quotas, and which quotas apply to it. The API server charges by these
 * rules, and the controller recounts by them. Pure. */
#ifndef COMMON_KUBE_QUOTA_H
#define COMMON_KUBE_QUOTA_H

#include "common/base.h"
#include "common/kube/amounts.h"

/* The other objects that the usage of a ResourceClaim depends on. Their trees outlive the result. */
struct quota_view {
    /* `resource` is "deviceclasses.resource.k8s.io", or "pods" of the claim's namespace. NULL: there is none. */
    const struct json *(*get)(const struct quota_view *view, const char *resource, struct slice name);
    size_t (*claims)(const struct quota_view *view, const struct json *const **ret); /* in that namespace */
    void *impl;
};

struct quota_object {
    const char *resource;    /* "pods", "deployments.apps" */
    const struct json *tree; /* NULL: only its existence is known, which suffices for object counts */
    int64_t now_us;
    const struct quota_view *view; /* NULL: claims do not count as extended resources */
};

/* True if objects of the resource count towards the quota entry `name` ("requests.cpu", "count/jobs.batch"). */
bool quota_counts(const char *resource, struct slice name);
/* True if quotas count only the number of these objects. */
bool quota_counts_objects_alone(const char *resource);
/* The object's usage of everything that quotas can limit. */
struct amounts quota_usage(struct arena *memory, const struct quota_object *o);
/* True if the object matches the scopes in the quota's `spec`. */
bool quota_takes(const struct json *spec, const struct quota_object *o);
/* True if an update changes the scopes of a pod. */
bool quota_pod_moves(const struct json *old, const struct json *new);
/* Every container of a pod without resources of its own must specify the resources in `bounded`, a quota's map of names. Reports "must specify
 * limits.cpu for: a,b; memory for: a", or returns false if nothing is missing. */
bool quota_misses(const struct quota_object *o, const struct json *bounded, struct buf *out);

#endif
