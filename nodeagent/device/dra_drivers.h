/* The DRA drivers of this node: their endpoints, the health of their devices, and the removal of their ResourceSlices
 * once they have gone. They register through plugin_registry.h. devices.c owns the list. */
#ifndef NODEAGENT_DEVICE_DRA_DRIVERS_H
#define NODEAGENT_DEVICE_DRA_DRIVERS_H

#include "common/base.h"
#include "nodeagent/device/device_messages.h"
#include "nodeagent/device/devices.h"

struct dra_endpoint {
    char *socket;
    const struct dra_service *service;
};

struct dra_health {
    const char *state; /* "Healthy", "Unhealthy" or "Unknown" */
    char *message;     /* NULL: none */
};

struct dra_drivers;

struct dra_drivers *dra_drivers_new(const struct devices_options *o, void (*changed)(void *arg), void *arg);
void dra_drivers_close(struct dra_drivers *all, void (*closed)(void *arg), void *arg); /* and frees it */

/* During a rolling update a driver has two endpoints: this is the newest that responds. NULL: it is not registered. */
const struct dra_endpoint *dra_drivers_find(const struct dra_drivers *all, const char *driver);
struct dra_health dra_drivers_health(const struct dra_drivers *all, const char *driver, const char *pool,
                                     const char *device);

#endif
