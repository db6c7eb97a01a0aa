/* The device plugins of this node and the devices that they list, by resource name. A plugin registers at
 * HOST_DEVICE_PLUGINS/kubelet.sock or through plugin_registry.h. devices.c owns the list. */
#ifndef NODEAGENT_DEVICE_DEVICE_PLUGINS_H
#define NODEAGENT_DEVICE_DEVICE_PLUGINS_H

#include "common/base.h"
#include "common/map.h"
#include "nodeagent/device/devices.h"

enum device_plugin_presence {
    DEVICE_PLUGIN_AWAITED, /* it is starting, or has disconnected */
    DEVICE_PLUGIN_PRESENT, /* it is connected, and has listed its devices */
    DEVICE_PLUGIN_EXPIRED, /* it was awaited in vain */
};

struct device_plugin {
    char *resource, *socket;
    enum device_plugin_presence presence;
    bool wants_pre_start, has_preference;
    struct map devices;   /* as last listed: ID → {"health", "topology"} */
    struct json *healthy; /* their IDs, in the plugin's order; NULL unless it is present */
};

struct device_plugins;

struct device_plugins *device_plugins_new(const struct devices_options *o, void (*changed)(void *arg), void *arg);
void device_plugins_close(struct device_plugins *all, void (*closed)(void *arg), void *arg); /* and frees it */

const struct device_plugin *device_plugins_find(const struct device_plugins *all, struct slice resource);
const struct device_plugin *device_plugins_next(const struct device_plugins *all, size_t *index); /* start with 0 */
bool device_is_healthy(const struct json *device);                                                /* one of `devices` */

#endif
