/* For each object that an informer sees but does not keep, records its version and the last list that contained it. */
#ifndef COMMON_KUBE_CLIENT_SEEN_VERSIONS_H
#define COMMON_KUBE_CLIENT_SEEN_VERSIONS_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

/* Zero-initialised is empty. */
struct seen_versions {
    struct map all; /* key → a hash of the version above the last 16 bits of the list's number, as a pointer */
};

void seen_versions_release(struct seen_versions *s);
void seen_versions_put(struct seen_versions *s, const struct object *o, uint32_t list);
/* True if this version was seen before. A known key is recorded as part of `list`, whatever its version. */
bool seen_versions_again(struct seen_versions *s, const struct object *o, uint32_t list);
bool seen_versions_remove(struct seen_versions *s, struct slice key); /* false: it was not seen */
/* Iterates, from *at = 0, over the keys that this list did not contain. data is NULL at the end. The returned key
 * may be removed. */
struct slice seen_versions_missing(const struct seen_versions *s, uint32_t list, size_t *at);

#endif
