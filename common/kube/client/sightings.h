/* For each object that an informer sees but does not keep, records its version and the last list that contained it. */
#ifndef COMMON_KUBE_CLIENT_SIGHTINGS_H
#define COMMON_KUBE_CLIENT_SIGHTINGS_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/map.h"

/* Zero-initialised is empty. */
struct sightings {
    struct map all; /* key → a hash of the version above the last 16 bits of the list's number, as a pointer */
};

void sightings_release(struct sightings *s);
void sightings_put(struct sightings *s, const struct object *o, uint32_t list);
/* True if this version was seen before. A known key is recorded as part of `list`, whatever its version. */
bool sightings_again(struct sightings *s, const struct object *o, uint32_t list);
bool sightings_remove(struct sightings *s, struct slice key); /* false: it was not seen */
/* Iterates, from *at = 0, over the keys that this list did not contain. data is NULL at the end. The returned key
 * may be removed. */
struct slice sightings_missing(const struct sightings *s, uint32_t list, size_t *at);

#endif
