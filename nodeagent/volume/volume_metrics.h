/* Metrics of volumes, under a kubelet's names. */
#ifndef NODEAGENT_VOLUME_VOLUME_METRICS_H
#define NODEAGENT_VOLUME_VOLUME_METRICS_H

#include "common/base.h"
#include "common/metrics.h"
#include "nodeagent/pod/pod_data.h"

#define VOLUME_PLUGIN_CSI "csi"

/* The name of a kubelet's plugin for the volume, after "kubernetes.io/". NULL: its PVC cannot be resolved. */
const char *volume_plugin(const struct pod *p, const struct pod_volume *volume, const struct pod_data *fetched);
/* Records one operation, such as "volume_mount". Does nothing if `m` or `plugin` is NULL. */
void volume_metrics_observe(struct metrics *m, const char *plugin, const char *operation, int status, uint64_t ns);
/* Adds the pod's volumes to the gauges in `m`. */
void volume_metrics_count(struct metrics *m, const struct pod *p, const struct pod_data *fetched, bool wanted,
                          bool mounted);

#endif
