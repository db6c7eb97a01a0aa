/* The table of plugins. The scheduling cycle runs them in its order. */
#ifndef SCHEDULER_CYCLE_PLUGINS_PLUGINS_H
#define SCHEDULER_CYCLE_PLUGINS_PLUGINS_H

#include "scheduler/cycle/plugin.h"

/* Ends with NULL. */
const struct plugin *const *scheduler_plugins(void);

extern const struct plugin plugin_declared_features, plugin_dynamic_resources, plugin_image_locality,
    plugin_node_affinity, plugin_node_name, plugin_node_ports, plugin_node_unschedulable, plugin_pod_affinity,
    plugin_resources_balance, plugin_resources_fit, plugin_spread, plugin_taint_toleration, plugin_volume_binding,
    plugin_volume_limits, plugin_volume_restrictions, plugin_volume_zone;

#endif
