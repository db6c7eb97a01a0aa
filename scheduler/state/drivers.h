/* What CSI drivers report to the scheduler: how many volumes each node can have, and how much storage is left for new
 * volumes. session.c feeds it from the caches, and the volume plugins read it. */
#ifndef SCHEDULER_STATE_DRIVERS_H
#define SCHEDULER_STATE_DRIVERS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/kube/object.h"
#include "common/map.h"

/* Zero-initialised is empty. */
struct drivers {
    struct map limits;     /* "node\ndriver" → its number of volumes plus one, as a pointer */
    struct map installed;  /* the set of "node\ndriver" */
    struct map required;   /* a driver with preventPodSchedulingIfMissing → the text for nodes without it */
    struct map attached;   /* node → a map that counts its VolumeAttachments by the name of their volume */
    struct map tracking;   /* names of the drivers that report their capacity */
    struct map capacities; /* key of a CSIStorageCapacity → struct capacity * */
    struct map shelves;    /* "class\nlabel\nvalue" → struct list * of the capacities that need that node label */
};

void drivers_release(struct drivers *s);

/* `old` or `new` may be NULL, as in an informer's callback. The first returns whether a driver or a limit has changed. */
bool drivers_node_changed(struct drivers *s, const struct object *old, const struct object *new);
void drivers_attachment_changed(struct drivers *s, const struct object *old, const struct object *new);
void drivers_driver_changed(struct drivers *s, const struct object *old, const struct object *new);
void drivers_capacity_changed(struct drivers *s, const struct object *old, const struct object *new);

int64_t drivers_limit(const struct drivers *s, const char *node, struct slice driver); /* -1: none */
bool drivers_track_capacity(const struct drivers *s, struct slice driver);
/* NULL, unless the driver is required and the node lacks it. The text lasts until the driver changes. */
const char *drivers_miss(const struct drivers *s, const char *node, struct slice driver);
/* The free bytes where a volume of that class and size can be created for a node with these labels; -1: nowhere. */
int64_t drivers_room(const struct drivers *s, struct slice class, const struct json *labels, int64_t bytes);

#endif
