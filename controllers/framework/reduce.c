/* Reduces objects for the caches; see reduce.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/reduce.h"
#include "common/kube/host_names.h"
#include "common/kube/network_parts.h"
#include "common/kube/object.h"
#include "common/kube/taint.h"
#include "controllers/framework/reduce.h"

/* Admission gives these to nearly every pod, so the cache has a marker in their place. */
#define DEFAULT_TOLERATION(taint)                                                                                      \
    "{\"key\":\"" taint "\",\"operator\":\"Exists\",\"effect\":\"NoExecute\",\"tolerationSeconds\":300}"
#define DEFAULT_TOLERATIONS "[" DEFAULT_TOLERATION(TAINT_NOT_READY) "," DEFAULT_TOLERATION(TAINT_UNREACHABLE) "]"
#define DEFAULT_MARKER "true"

enum {
    FAILED = 1,
    DUAL_STACK = 2,
    AFFINITY_MATTERS = 4,
    EPHEMERAL = 8,
    DATA_MATTERS = 16,
    RESIZING = 32,
    TOLERATES = 64,
    DELETING = 128
};

static const char *const annotations[] = {"controller.kubernetes.io/pod-deletion-cost",
                                          "batch.kubernetes.io/job-index-failure-count",
                                          "batch.kubernetes.io/job-index-ignored-failure-count", NULL};
static const struct reduce_field metadata_fields[] = {
    {.path = "name"},
    {.path = "namespace"},
    {.path = "uid"},
    {.path = "resourceVersion"},
    {.path = "generation"},
    {.path = "creationTimestamp"},
    {.path = "deletionTimestamp"},
    {.path = "deletionGracePeriodSeconds"},
    {.path = "labels"},
    {.path = "annotations", .keys = annotations},
    {.path = "ownerReferences"},
    {.path = "finalizers"},
};
static const struct reduction metadata_table = {REDUCE_FIELDS(metadata_fields)};

static const struct reduce_field outline_fields[] = {
    {.path = "metadata", .of = &metadata_table},
    {.path = "spec.replicas"},
    {.path = "spec.selector"},
    {.path = "spec.template.metadata.labels"},
};
static const struct reduction outline_table = {REDUCE_FIELDS(outline_fields)};

void reduce_to_outline(struct slice json, struct buf *out) { reduce_write(&outline_table, json, out); }

/* --- pods --- */

/* Also of a container without ports and requests, because an autoscaler must see that it has no requests. */
static const struct reduce_field container_fields[] = {
    {.path = "name"},          {.path = "ports"}, {.path = "resources.requests"}, {.path = "resources.limits"},
    {.path = "restartPolicy"},
};
static const struct reduction container_table = {REDUCE_FIELDS(container_fields)};

static unsigned volume_traits(const struct reduce_source *s)
{
    return reduce_value(s, "ephemeral").size > 0                         ? EPHEMERAL
           : reduce_value(s, "persistentVolumeClaim.claimName").size > 0 ? 0
                                                                         : REDUCE_DROP;
}

static const struct reduce_field volume_fields[] = {
    {.path = "name", .when = EPHEMERAL},
    {.path = "ephemeral"},
    {.path = "persistentVolumeClaim.claimName"},
};
static const struct reduction volume_table = {REDUCE_FIELDS(volume_fields), .traits = volume_traits};

static unsigned condition_traits(const struct reduce_source *s)
{
    const struct slice type = reduce_value(s, "type");
    if (slice_is(type, "\"Ready\"") || (slice_is(type, "\"PodScheduled\"") && reduce_inherits(s, TOLERATES)))
        return 0;
    return slice_is(type, "\"DisruptionTarget\"") || slice_is(type, "\"PodResizePending\"") ? REDUCE_WHOLE
                                                                                            : REDUCE_DROP;
}

static const struct reduce_field condition_fields[] = {
    {.path = "type"},
    {.path = "status"},
    {.path = "lastTransitionTime"},
};
static const struct reduction condition_table = {REDUCE_FIELDS(condition_fields), .traits = condition_traits};

static unsigned container_status_traits(const struct reduce_source *s)
{
    const struct slice count = reduce_value(s, "restartCount");
    const bool matters = reduce_inherits(s, RESIZING) || reduce_inherits(s, DELETING);
    return (count.size == 0 || slice_is(count, "0")) && !matters ? REDUCE_DROP : 0;
}

static const struct reduce_field container_status_fields[] = {
    {.path = "restartCount"},
    {.path = "name", .when = RESIZING},
    {.path = "allocatedResources", .when = RESIZING},
    {.path = "resources", .when = RESIZING},
    {.path = "state", .when = DELETING},
};
static const struct reduction container_status_table = {REDUCE_FIELDS(container_status_fields),
                                                        .traits = container_status_traits};

static void write_tolerations(const struct reduce_source *s UNUSED, struct slice value, struct buf *out)
{
    buf_append_slice(out, slice_is(value, DEFAULT_TOLERATIONS) ? SLICE(DEFAULT_MARKER) : value);
}

const struct json *reduced_tolerations(const struct json *pod, struct json_doc *d)
{
    struct json *list = json_at(pod, "spec.tolerations");
    if (json_type(list) == JSON_BOOL)
        (void)json_parse(d, SLICE(DEFAULT_TOLERATIONS), &list, NULL); /* a constant */
    return list;
}

/* True for the pods whose status counts towards quotas (pod_may_take). */
static bool may_be_resizing(const struct reduce_source *s)
{
    static const char *const path[] = {"generation"};
    struct slice generation = {0};
    (void)json_pick(reduce_value(s, "metadata"), path, 1, &generation, NULL); /* else it is empty */
    return (generation.size > 0 && !slice_is(generation, "1")) ||
           json_unquoted(reduce_value(s, "status.resize")).size > 0 ||
           reduce_contains(s, "status.conditions", "\"PodResizePending\"");
}

/* Affinity names the node of a pending daemon, and decides a quota's scope. podFailurePolicy reads a failed pod's status. */
static unsigned pod_traits(const struct reduce_source *s)
{
    const bool affinity =
        json_unquoted(reduce_value(s, "spec.nodeName")).size == 0 || reduce_contains(s, "spec.affinity", "\"namespace");
    /* tolerationSeconds count from the binding. The default tolerations do not get a pod bound to a tainted node. */
    const bool tolerates = !slice_is(reduce_value(s, "spec.tolerations"), DEFAULT_TOLERATIONS) &&
                           reduce_contains(s, "spec.tolerations", "\"tolerationSeconds\"");
    return (tolerates ? TOLERATES : 0u) | (affinity ? AFFINITY_MATTERS : 0) |
           (reduce_contains(s, "status.podIPs", ",") ? DUAL_STACK : 0) |
           (slice_is(reduce_value(s, "status.phase"), "\"Failed\"") ? FAILED : 0) |
           (may_be_resizing(s) ? RESIZING : 0) |
           (reduce_contains(s, "metadata", "\"deletionTimestamp\"") ? DELETING : 0);
}

static const struct reduce_field pod_fields[] = {
    {.path = "metadata", .of = &metadata_table},
    {.path = "spec.nodeName"},
    {.path = "spec.hostNetwork"},
    {.path = "spec.hostname"},
    {.path = "spec.subdomain"},
    {.path = "spec.tolerations", .write = write_tolerations},
    {.path = "spec.affinity", .when = AFFINITY_MATTERS},
    {.path = "spec.containers", .of = &container_table},
    {.path = "spec.initContainers", .of = &container_table},
    {.path = "spec.volumes", .of = &volume_table},
    {.path = "spec.overhead"},
    {.path = "spec.priorityClassName"},
    {.path = "spec.activeDeadlineSeconds"},
    {.path = "spec.resources"},
    {.path = "spec.resourceClaims"},
    {.path = "status.phase"},
    {.path = "status.reason", .when = FAILED},
    {.path = "status.podIP"},
    {.path = "status.podIPs", .when = DUAL_STACK},
    {.path = "status.startTime"},
    {.path = "status.resourceClaimStatuses"},
    {.path = "status.extendedResourceClaimStatus"},
    {.path = "status.resize", .when = RESIZING},
    {.path = "status.allocatedResources", .when = RESIZING},
    {.path = "status.resources", .when = RESIZING},
    {.path = "status.conditions", .of = &condition_table, .whole = FAILED},
    {.path = "status.initContainerStatuses", .of = &container_status_table, .whole = FAILED},
    {.path = "status.containerStatuses", .of = &container_status_table, .whole = FAILED},
    {.path = "status.ephemeralContainerStatuses", .of = &container_status_table, .when = DELETING},
};
static const struct reduction pod_table = {REDUCE_FIELDS(pod_fields), .kind = "Pod", .traits = pod_traits};

void reduce_pod(struct slice json, struct buf *out) { reduce_write(&pod_table, json, out); }

/* --- ConfigMaps and Secrets --- */

static unsigned config_map_traits(const struct reduce_source *s)
{
    static const char *const path[] = {"name"};
    struct slice name;
    (void)json_pick(reduce_value(s, "metadata"), path, 1, &name, NULL); /* else it is empty */
    name = json_unquoted(name);
    const bool ours = slice_is(name, "kube-root-ca.crt") || slice_is(name, "cluster-info") ||
                      slice_is(name, HOST_RESERVED_NAMES) || slice_is(name, HOST_NODE_NAMES) ||
                      slice_is(name, NETWORK_PARTS_NAME);
    return ours ? DATA_MATTERS : 0;
}

static const struct reduce_field config_map_fields[] = {
    {.path = "metadata", .of = &metadata_table},
    {.path = "data", .when = DATA_MATTERS},
};
static const struct reduction config_map_table = {REDUCE_FIELDS(config_map_fields), .kind = "ConfigMap",
                                                  .traits = config_map_traits};

void reduce_config_map(struct slice json, struct buf *out) { reduce_write(&config_map_table, json, out); }

static void write_metadata(const struct reduce_source *s UNUSED, struct slice value, struct buf *out)
{
    metadata_without_managers(value, out);
}

/* A placeholder stands for the token. */
static void write_token_data(const struct reduce_source *s UNUSED, struct slice data, struct buf *out)
{
    struct slice name, value;
    const char *separator = "";
    buf_append_char(out, '{');
    for (size_t at = 0; json_pick_member(data, &at, &name, &value);) {
        if (slice_is(name, "\"token\"") && json_unquoted(value).size > 0)
            value = SLICE("\"x\"");
        else if (!slice_is(name, "\"ca.crt\"") && !slice_is(name, "\"namespace\""))
            continue;
        buf_printf(out, "%s%.*s:%.*s", separator, SLICE_ARGS(name), SLICE_ARGS(value));
        separator = ",";
    }
    buf_append_char(out, '}');
}

static const struct reduce_field account_token_fields[] = {
    {.path = "metadata", .write = write_metadata},
    {.path = "immutable"},
    {.path = "data", .write = write_token_data},
};
static const struct reduction account_token_table = {REDUCE_FIELDS(account_token_fields), .kind = "Secret"};

void reduce_account_token(struct slice json, struct buf *out) { reduce_write(&account_token_table, json, out); }

static unsigned bootstrap_token_traits(const struct reduce_source *s)
{
    return slice_is(reduce_value(s, "data.usage-bootstrap-signing"), "\"dHJ1ZQ==\"") ? DATA_MATTERS : 0; /* "true" */
}

static const struct reduce_field bootstrap_token_fields[] = {
    {.path = "metadata", .write = write_metadata},
    {.path = "data.expiration"},
    {.path = "data.usage-bootstrap-signing", .when = DATA_MATTERS},
    {.path = "data.token-id", .when = DATA_MATTERS},
    {.path = "data.token-secret", .when = DATA_MATTERS},
};
static const struct reduction bootstrap_token_table = {REDUCE_FIELDS(bootstrap_token_fields), .kind = "Secret",
                                                       .traits = bootstrap_token_traits};

void reduce_bootstrap_token(struct slice json, struct buf *out) { reduce_write(&bootstrap_token_table, json, out); }
