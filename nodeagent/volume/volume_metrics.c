/* Metrics of volumes; see volume_metrics.h. */
#include "common/base.h"
#include "nodeagent/volume/volume_metrics.h"

#include "nodeagent/volume/volume_claim.h"

static const char *files_plugin(const struct pod_volume *v)
{
    if (v->is_projected)
        return "projected";
    return v->is_config_map ? "configmap" : v->sources[0].kind == POD_SOURCE_SECRET ? "secret" : "downward-api";
}

const char *volume_plugin(const struct pod *p, const struct pod_volume *volume, const struct pod_data *fetched)
{
    struct arena arena = {0};
    struct pod_volume real = *volume;
    const int rv = volume->kind == POD_VOLUME_CLAIM ? volume_claim_resolve(p, volume, fetched, &arena, &real, NULL) : 0;
    arena_clear(&arena);
    switch (rv == 0 ? real.kind : POD_VOLUME_CLAIM) {
    case POD_VOLUME_EMPTY_DIR: return "empty-dir";
    case POD_VOLUME_HOST_PATH: return "host-path";
    case POD_VOLUME_LOCAL: return "local-volume";
    case POD_VOLUME_NFS: return "nfs";
    case POD_VOLUME_CSI: return VOLUME_PLUGIN_CSI;
    case POD_VOLUME_IMAGE: return "image";
    case POD_VOLUME_FILES: return files_plugin(volume);
    default: return NULL;
    }
}

void volume_metrics_observe(struct metrics *m, const char *plugin, const char *operation, int status, uint64_t ns)
{
    if (m == NULL || plugin == NULL)
        return;
    SCOPED_TEXT char *name =
        mem_printf("storage_operation_duration_seconds{migrated=\"false\",operation_name=\"%s\",status=\"%s\","
                   "volume_plugin=\"kubernetes.io/%s\"}",
                   operation, status == 0 ? "success" : "fail-unknown", plugin);
    metric_observe_ns(metrics_histogram(m, name, "Duration of an operation on one volume."), ns);
}

static void count(struct metrics *m, const char *plugin, const char *state, bool counts)
{
    SCOPED_TEXT char *name =
        mem_printf("volume_manager_total_volumes{plugin_name=\"kubernetes.io/%s\",state=\"%s\"}", plugin, state);
    metric_add(metrics_gauge(m, name, "Volumes that pods need, and that they have."), counts);
}

void volume_metrics_count(struct metrics *m, const struct pod *p, const struct pod_data *fetched, bool wanted,
                          bool mounted)
{
    for (const struct pod_volume *v = p->volumes; v < p->volumes + p->volume_count; v++) {
        const char *plugin = v->is_mounted || v->is_device ? volume_plugin(p, v, fetched) : NULL;
        if (plugin == NULL)
            continue;
        count(m, plugin, "desired_state_of_world", wanted);
        count(m, plugin, "actual_state_of_world", mounted);
    }
}
