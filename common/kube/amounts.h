/* Amounts of resources by name ("cpu" → 500m), as requests, limits and quotas have them, and what a pod needs in all.
 */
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
    uint32_t *slots; /* of a long list: 2 * capacity positions in it plus one, by the hash of the name; else NULL */
};

/* A map of names to quantities; what is no quantity is left out. */
struct amounts amounts_from_json(struct arena *memory, const struct json *map);
struct json *amounts_to_json(const struct amounts *a, struct json_doc *d);
struct quantity *amounts_get(const struct amounts *a, struct slice name); /* NULL: it has none of that name */
void amounts_set(struct amounts *a, struct slice name, struct quantity q);
void amounts_add(struct amounts *a, struct slice name, struct quantity q);
void amounts_add_all(struct amounts *a, const struct amounts *more);
void amounts_subtract_all(struct amounts *a, const struct amounts *less);
void amounts_raise(struct amounts *a, const struct amounts *least); /* each to the larger of both */
void amounts_print(const struct amounts *a, struct buf *out);       /* "cpu=1,memory=1Gi", by name */

/* What all containers of a pod together request (`member` "requests") or may use ("limits"): those that run beside each
 * other added, or what one that runs before them needs, if that is more. Its overhead comes on top if `overhead`. */
struct amounts pod_amounts(struct arena *memory, const struct json *spec, const char *member, bool overhead);

/* What a pod takes of its node: its requests; while it is being resized, of each container the larger of those and of
 * what it has been given. What a node can never give does not count. */
struct amounts pod_takes(struct arena *memory, const struct json *pod);

#endif
