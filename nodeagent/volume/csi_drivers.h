/* The CSI drivers of this node; csi.c owns the list. A driver registers through plugin_registry.h. */
#ifndef NODEAGENT_VOLUME_CSI_DRIVERS_H
#define NODEAGENT_VOLUME_CSI_DRIVERS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/encoding/json.h"
#include "nodeagent/host/plugin_registry.h"

struct csi_driver {
    char *name, *socket, *node_id;
    int64_t volumes_max;         /* on this node; 0: unlimited */
    const struct json *topology; /* node labels with the driver's topology keys, or NULL */
    uint32_t abilities;          /* a bit for each csi_ability */
};

static inline bool csi_driver_can(const struct csi_driver *d, unsigned ability)
{
    return (d->abilities >> ability & 1) != 0;
}

struct csi_drivers;

struct csi_drivers_options {
    struct env *env;
    struct plugin_registry *registry; /* is closed before the drivers */
    void (*changed)(void *arg);       /* also once after the drivers found at startup have been queried */
    /* How often the driver is asked for its volume limit again; 0: never. May be NULL. */
    uint64_t (*update_period_ms)(void *arg, const char *driver);
    struct json *(*node_object)(void *arg, struct json_doc *d); /* returns this Node, or NULL if it is not known */
    void *arg;
};

struct csi_drivers *csi_drivers_new(const struct csi_drivers_options *o);
const struct csi_driver *csi_drivers_find(const struct csi_drivers *d,
                                          struct slice name); /* valid until the next event-loop iteration */
const struct csi_driver *csi_drivers_next(const struct csi_drivers *d,
                                          size_t *index);       /* likewise; start with 0; NULL at the end */
void csi_drivers_update_limit(const struct csi_driver *driver); /* asks it now, unless a request is in flight */
void csi_drivers_close(struct csi_drivers *d, void (*closed)(void *arg), void *arg); /* and frees it */

#endif
