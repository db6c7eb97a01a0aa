/* The storage drivers of this node. A driver makes itself known as to the kubelet: by a socket in the folder
 * plugins_registry, which answers who it is and where it listens. It is forgotten when the socket goes. */
#ifndef NODEAGENT_VOLUME_CSI_DRIVERS_H
#define NODEAGENT_VOLUME_CSI_DRIVERS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"

#define CSI_DRIVERS_MAX 64
#define CSI_LOOK_MS 1000 /* how often the folder is looked at */

struct csi_driver {
    char *name, *socket, *node_id;
    int64_t volumes_max;         /* on this node; 0: any number */
    const struct json *topology; /* labels of the node, by the driver's keys; NULL: none */
    uint32_t abilities;          /* a bit for each csi_ability */
};

static inline bool csi_driver_can(const struct csi_driver *d, unsigned ability)
{
    return (d->abilities >> ability & 1) != 0;
}

struct csi_drivers;

struct csi_drivers_options {
    struct env *env;
    const char *folder;         /* plugins_registry; copied; may be missing */
    void (*changed)(void *arg); /* also once when all that were there at the beginning have been asked */
    void *arg;
};

struct csi_drivers *csi_drivers_new(const struct csi_drivers_options *o);
const struct csi_driver *csi_drivers_find(const struct csi_drivers *d,
                                          struct slice name); /* until the next turn of the loop */
const struct csi_driver *csi_drivers_next(const struct csi_drivers *d,
                                          size_t *index); /* the same; begin at 0; NULL: no more */
void csi_drivers_close(struct csi_drivers *d, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
