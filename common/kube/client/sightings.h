/* What a cache remembers of objects that it does not keep: that it saw them, in which version, and in which list last.
 */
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
/* True when this very version was seen before; then `list` has shown it, too. */
bool sightings_again(struct sightings *s, const struct object *o, uint32_t list);
bool sightings_remove(struct sightings *s, struct slice key); /* false: it was not seen */
/* The next one, from *at = 0 on, that this list has not shown; data NULL: there is none. Removing it is allowed. */
struct slice sightings_missing(const struct sightings *s, uint32_t list, size_t *at);

#endif
