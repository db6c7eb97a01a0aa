/* Compares two versions of the agent's Node; see node_changes.h. */
#include "common/base.h"
#include "nodeagent/node/node_changes.h"

#include "common/kube/condition.h"
#include "nodeagent/worker/events.h"

static const struct {
    const char *type, *if_true, *if_false;
} conditions[] = {
    {"MemoryPressure", "NodeHasInsufficientMemory", "NodeHasSufficientMemory"},
    {"DiskPressure", "NodeHasDiskPressure", "NodeHasNoDiskPressure"},
    {"PIDPressure", "NodeHasInsufficientPID", "NodeHasSufficientPID"},
    {"Ready", "NodeReady", "NodeNotReady"},
};

static struct slice status_of(const struct json *node, const char *type)
{
    return json_string_at(condition_find(json_get(node, "status"), type), "status");
}

bool node_changes_need_repair(const struct json *before, const struct json *after)
{
    static const char *const fields[][2] = {
        {"metadata.labels", "kubernetes.io/os"},
        {"metadata.labels", "kubernetes.io/arch"},
        {"status", "capacity"},
        {"status", "allocatable"},
        {"status", "addresses"},
        {"status", "daemonEndpoints"},
        {"status", "nodeInfo"},
        {"status", "volumesInUse"},
    };

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (!json_same(json_get(json_at(before, fields[i][0]), fields[i][1]),
                       json_get(json_at(after, fields[i][0]), fields[i][1])))
            return true;

    for (size_t i = 0; i < ARRAY_LEN(conditions); i++)
        if (!slice_equal(status_of(before, conditions[i].type), status_of(after, conditions[i].type)))
            return true;
    return false;
}

static void post_status(struct events *events, const struct events_subject *node, const char *reason)
{
    events_post(events, node, false, reason, "Node %s status is now: %s", node->name, reason);
}

void node_changes_post(struct events *events, const struct json *before, const struct json *after)
{
    if (events == NULL)
        return;

    events_set_node_uid(events, json_string_at(after, "metadata.uid"));
    const struct events_subject node = events_node(events);
    if (before == NULL)
        return;

    const struct slice old_boot = json_string_at(before, "status.nodeInfo.bootID");
    const struct slice boot = json_string_at(after, "status.nodeInfo.bootID");
    if (old_boot.size > 0 && boot.size > 0 && !slice_equal(old_boot, boot))
        events_post(events, &node, true, "Rebooted", "Node %s has been rebooted, boot id: %s", node.name, boot.data);

    const bool is_cordoned = json_bool_at(after, "spec.unschedulable", false);
    if (is_cordoned != json_bool_at(before, "spec.unschedulable", false))
        post_status(events, &node, is_cordoned ? "NodeNotSchedulable" : "NodeSchedulable");

    for (size_t i = 0; i < ARRAY_LEN(conditions); i++) {
        const struct slice was = status_of(before, conditions[i].type), is = status_of(after, conditions[i].type);
        if (was.size > 0 && !slice_equal(was, is) && (slice_is(is, "True") || slice_is(is, "False")))
            post_status(events, &node, slice_is(is, "True") ? conditions[i].if_true : conditions[i].if_false);
    }
}
