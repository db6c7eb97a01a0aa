/* The table: one row each, in the order filters run (cheap ones first). */
#include "common/base.h"

#include "scheduler/cycle/extender.h"
#include "scheduler/cycle/plugins/plugins.h"

static const struct plugin *const plugins[] = {
    &plugin_node_unschedulable,
    &plugin_node_name,
    &plugin_taint_toleration,
    &plugin_node_affinity,
    &plugin_node_ports,
    &plugin_resources_fit,
    &plugin_volume_restrictions,
    &plugin_volume_limits,
    &plugin_volume_binding,
    &plugin_volume_zone,
    &plugin_spread,
    &plugin_pod_affinity,
    &plugin_declared_features,
    &plugin_dynamic_resources,
    &plugin_resources_balance,
    &plugin_image_locality,
    &plugin_extender, /* after all filters of ours */
    NULL,
};

const struct plugin *const *scheduler_plugins(void) { return plugins; }
