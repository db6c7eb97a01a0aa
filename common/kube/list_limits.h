/* Limits on lists that Kubernetes does not limit. A component compares each element of these with many others, so
 * without a limit one object could occupy it for seconds. The API server refuses a longer list. An earlier release may
 * have stored one, so the component checks the limit again. docs/reference/limits.md lists them. */
#ifndef COMMON_KUBE_LIST_LIMITS_H
#define COMMON_KUBE_LIST_LIMITS_H

#define POD_VOLUMES_MAX 512
#define CONTAINER_MOUNTS_MAX 512 /* length of volumeMounts, and of volumeDevices */
#define SPREAD_CONSTRAINTS_MAX 64
#define NODE_TAINTS_MAX 256
#define CRD_VERSIONS_MAX 128
#define LIMIT_RANGE_RESOURCES_MAX 256 /* in one map of one item: every container gets the defaults */

/* A pod's containers times the values that all LimitRanges of its namespace have for containers. */
#define LIMIT_RANGE_VALUES_MAX 16384

/* A namespace or CRD is emptied in pages, because one request can delete only so much. A page has this many objects
 * beside those that already wait for their finalizers. */
#define DELETION_PAGE_OBJECTS 5000

#endif
