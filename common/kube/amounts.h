/* Amounts of resources by name ("cpu" → 500m), as in requests, limits and quotas, and the totals of a pod. Pure. */
#ifndef COMMON_KUBE_AMOUNTS_H
#define COMMON_KUBE_AMOUNTS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

struct amount {
    struct slice name;
    struct quantity is;
};

/* Zero-initialised but for `memory`, which holds the list; names are borrowed. */
struct amounts {
    struct arena *memory;
    struct amount *list;
    size_t count, capacity;
    uint32_t *slots; /* hash index of a long list: 2 * capacity slots with position + 1; else NULL */
};

/* Reads a map of names to quantities. Invalid quantities are left out. */
struct amounts amounts_from_json(struct arena *memory, const struct json *map);
struct json *amounts_to_json(const struct amounts *a, struct json_doc *d);
struct quantity *amounts_get(const struct amounts *a, struct slice name); /* NULL: it has none of that name */
void amounts_set(struct amounts *a, struct slice name, struct quantity q);
void amounts_add(struct amounts *a, struct slice name, struct quantity q);
void amounts_add_all(struct amounts *a, const struct amounts *more);
void amounts_subtract_all(struct amounts *a, const struct amounts *less);
void amounts_raise(struct amounts *a, const struct amounts *least); /* each to the larger of both */
void amounts_print(const struct amounts *a, struct buf *out);       /* "cpu=1,memory=1Gi", by name */

/* The requests (`member` "requests") or limits ("limits") of a pod's containers: the sum over those that run together,
 * or an init container's need if that is larger. */
struct amounts container_amounts(struct arena *memory, const struct json *spec, const char *member);

bool resource_is_pod_level(struct slice name);       /* spec.resources may name it: cpu, memory, hugepages-* */
bool pod_has_own_resources(const struct json *spec); /* spec.resources has a request or a limit */

/* A pod's totals. spec.resources replaces the containers' amount of each resource that it names. If `overhead` is set,
 * the pod's overhead is added. */
struct amounts pod_amounts(struct arena *memory, const struct json *spec, const char *member, bool overhead);

/* The resources that a pod occupies on its node: its requests. During a resize, it counts with the largest
 * of its requested, allocated and applied sums. An infeasible resize does not count. */
struct amounts pod_takes(struct arena *memory, const struct json *pod);

/* The same sum of requests or limits, for quotas. An infeasible resize counts too: the node's verdict may be about an
 * earlier resize, and the next one would then be free. */
struct amounts pod_may_take(struct arena *memory, const struct json *pod, const char *member);

#endif
