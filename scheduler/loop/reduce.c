/* Reduces pods and Services for the scheduler's cache; see reduce.h. */
#include "common/base.h"

#include "scheduler/loop/reduce.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/reduce.h"

enum { RESIZING = 1, EPHEMERAL = 2, TERMINATING = 4 };

static unsigned owner_traits(const struct reduce_source *s)
{
    return slice_is(reduce_value(s, "controller"), "true") ? 0 : REDUCE_DROP;
}

static const struct reduce_field owner_fields[] = {
    {.path = "uid"},
    {.path = "controller"},
};
static const struct reduction owner_table = {REDUCE_FIELDS(owner_fields), .traits = owner_traits};

/* The name is needed only to find its status. */
static const struct reduce_field container_fields[] = {
    {.path = "resources.requests"},
    {.path = "ports"},
    {.path = "restartPolicy"},
    {.path = "name", .when = RESIZING},
};
static const struct reduction container_table = {REDUCE_FIELDS(container_fields)};

static const struct reduce_field allocated_fields[] = {
    {.path = "name"},
    {.path = "allocatedResources"},
    {.path = "resources.requests"},
};
static const struct reduction allocated_table = {REDUCE_FIELDS(allocated_fields)};

static unsigned volume_traits(const struct reduce_source *s)
{
    return reduce_value(s, "ephemeral").size > 0                         ? EPHEMERAL
           : reduce_value(s, "persistentVolumeClaim.claimName").size > 0 ? 0
                                                                         : REDUCE_DROP;
}

static void write_empty(const struct reduce_source *s UNUSED, struct slice value UNUSED, struct buf *out)
{
    buf_append_str(out, "{}");
}

static const struct reduce_field volume_fields[] = {
    {.path = "name", .when = EPHEMERAL},
    {.path = "ephemeral", .write = write_empty},
    {.path = "persistentVolumeClaim.claimName"},
};
static const struct reduction volume_table = {REDUCE_FIELDS(volume_fields), .traits = volume_traits};

static unsigned condition_traits(const struct reduce_source *s)
{
    const struct slice type = json_unquoted(reduce_value(s, "type"));
    return slice_is(type, "PodResizePending") || slice_is(type, "DisruptionTarget") ? 0 : REDUCE_DROP;
}

static const struct reduce_field condition_fields[] = {
    {.path = "type"},
    {.path = "status"},
    {.path = "reason"},
    {.path = "observedGeneration"},
};
static const struct reduction condition_table = {REDUCE_FIELDS(condition_fields), .traits = condition_traits};

static unsigned pod_traits(const struct reduce_source *s)
{
    if (json_unquoted(reduce_value(s, "spec.nodeName")).size == 0)
        return REDUCE_WHOLE;
    const struct slice generation = reduce_value(s, "metadata.generation");
    const bool resizing = (generation.size > 0 && !slice_is(generation, "1")) ||
                          json_unquoted(reduce_value(s, "status.resize")).size > 0 ||
                          reduce_contains(s, "status.conditions", "\"PodResizePending\"");
    const bool terminating = reduce_value(s, "metadata.deletionTimestamp").size > 0;
    return (resizing ? RESIZING : 0u) | (terminating ? TERMINATING : 0u);
}

static const struct reduce_field pod_fields[] = {
    REDUCE_IDENTITY,
    {.path = "metadata.generation"},
    {.path = "metadata.ownerReferences", .of = &owner_table},
    {.path = "metadata.labels"},
    {.path = "metadata.deletionTimestamp"},
    {.path = "spec.nodeName"},
    {.path = "spec.priority"},
    {.path = "spec.affinity"},
    {.path = "spec.containers", .of = &container_table},
    {.path = "spec.initContainers", .of = &container_table},
    {.path = "spec.overhead"},
    {.path = "spec.resources"},
    {.path = "spec.volumes", .of = &volume_table},
    {.path = "status.phase"},
    {.path = "status.startTime"},
    {.path = "status.conditions", .when = RESIZING | TERMINATING, .of = &condition_table},
    {.path = "status.resize", .when = RESIZING},
    {.path = "status.allocatedResources", .when = RESIZING},
    {.path = "status.resources", .when = RESIZING},
    {.path = "status.containerStatuses", .when = RESIZING, .of = &allocated_table},
    {.path = "status.initContainerStatuses", .when = RESIZING, .of = &allocated_table},
};
static const struct reduction pod_table = {REDUCE_FIELDS(pod_fields), .traits = pod_traits};

void scheduler_reduce(struct slice json, struct buf *out) { reduce_write(&pod_table, json, out); }

static const struct reduce_field service_fields[] = {REDUCE_IDENTITY, {.path = "spec.selector"}};
static const struct reduction service_table = {REDUCE_FIELDS(service_fields)};

void scheduler_reduce_service(struct slice json, struct buf *out) { reduce_write(&service_table, json, out); }
