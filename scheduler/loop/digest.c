/* Reduces pods for the scheduler's cache; see digest.h. */
#include "common/base.h"

#include "scheduler/loop/digest.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/digest.h"
#include "common/kube/object.h"

/* Keeps each container's requests, ports and restart policy, also for containers without any. `named` keeps its name
 * too, to match its status. */
static void put_containers(struct buf *out, const char *name, struct slice list, bool named)
{
    static const char *const paths[] = {"resources.requests", "ports", "restartPolicy", "name"};
    struct slice one, v[ARRAY_LEN(paths)];
    size_t at = 0;
    if (list.size == 0)
        return;
    digest_open(out, name, '[');
    while (json_pick_element(list, &at, &one)) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0)
            continue;
        digest_separate(out);
        buf_append_char(out, '{');
        if (v[0].size > 0) {
            digest_open(out, "\"resources\"", '{');
            digest_put(out, "\"requests\"", v[0]);
            buf_append_char(out, '}');
        }
        digest_put(out, "\"ports\"", v[1]);
        digest_put(out, "\"restartPolicy\"", v[2]);
        if (named)
            digest_put(out, "\"name\"", v[3]);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

/* For a pod that is being resized: the resources allocated to its containers. */
static void put_given(struct buf *out, const char *name, struct slice list)
{
    static const char *const paths[] = {"name", "allocatedResources", "resources.requests"};
    struct slice one, v[ARRAY_LEN(paths)];
    if (list.size == 0)
        return;
    digest_open(out, name, '[');
    for (size_t at = 0; json_pick_element(list, &at, &one);) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || v[1].size + v[2].size == 0)
            continue;
        digest_separate(out);
        buf_append_char(out, '{');
        digest_put(out, "\"name\"", v[0]);
        digest_put(out, "\"allocatedResources\"", v[1]);
        if (v[2].size > 0)
            buf_printf(out, ",\"resources\":{\"requests\":%.*s}", SLICE_ARGS(v[2]));
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

/* The condition of a resize that the node has not granted; empty: none. */
static struct slice pending_resize(struct slice conditions)
{
    static const char *const path[] = {"type"};
    struct slice one, type;
    for (size_t at = 0; json_pick_element(conditions, &at, &one);)
        if (json_pick(one, path, 1, &type, NULL) == 0 && slice_is(type, "\"PodResizePending\""))
            return one;
    return (struct slice){0};
}

/* The claim names of the pod's volumes. Most pods have none. */
static void put_claims(struct buf *out, struct slice volumes)
{
    static const char *const paths[] = {"persistentVolumeClaim.claimName", "name", "ephemeral"};
    struct slice one, v[ARRAY_LEN(paths)];
    bool open = false;
    for (size_t at = 0; json_pick_element(volumes, &at, &one);) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || v[0].size + v[2].size == 0)
            continue;
        if (!open)
            digest_open(out, "\"volumes\"", '[');
        open = true;
        digest_separate(out);
        buf_append_char(out, '{');
        digest_put(out, "\"name\"", v[1]);
        if (v[0].size > 0) {
            digest_open(out, "\"persistentVolumeClaim\"", '{');
            digest_put(out, "\"claimName\"", v[0]);
            buf_append_char(out, '}');
        } else {
            digest_put(out, "\"ephemeral\"", SLICE("{}"));
        }
        buf_append_char(out, '}');
    }
    if (open)
        buf_append_char(out, ']');
}

/* The uid of the pod's controller. */
static void put_owner(struct buf *out, struct slice owners)
{
    static const char *const paths[] = {"uid", "controller"};
    struct slice one, v[ARRAY_LEN(paths)];
    for (size_t at = 0; json_pick_element(owners, &at, &one);)
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) == 0 && slice_is(v[1], "true")) {
            digest_open(out, "\"ownerReferences\"", '[');
            buf_printf(out, "{\"uid\":%.*s,\"controller\":true}]", SLICE_ARGS(v[0]));
            return;
        }
}

void scheduler_digest(struct slice json, struct buf *out)
{
    enum {
        NAME,
        NAMESPACE,
        UID,
        VERSION,
        OWNERS,
        LABELS,
        CREATED,
        DELETED,
        NODE,
        PRIORITY,
        AFFINITY,
        CONTAINERS,
        INIT_CONTAINERS,
        OVERHEAD,
        VOLUMES,
        PHASE,
        RESIZE,
        GIVEN,
        GIVEN_INIT,
        GENERATION,
        REQUESTS,
        GIVEN_POD,
        IN_FORCE,
        CONDITIONS,
        PATHS
    };
    static const char *const paths[PATHS] = {
        "metadata.name",
        "metadata.namespace",
        "metadata.uid",
        "metadata.resourceVersion",
        "metadata.ownerReferences",
        "metadata.labels",
        "metadata.creationTimestamp",
        "metadata.deletionTimestamp",
        "spec.nodeName",
        "spec.priority",
        "spec.affinity",
        "spec.containers",
        "spec.initContainers",
        "spec.overhead",
        "spec.volumes",
        "status.phase",
        "status.resize",
        "status.containerStatuses",
        "status.initContainerStatuses",
        "metadata.generation",
        "spec.resources",
        "status.allocatedResources",
        "status.resources",
        "status.conditions",
    };
    struct slice v[PATHS];
    if (json_pick(json, paths, PATHS, v, NULL) != 0 || v[NODE].size <= strlen("\"\"")) {
        object_without_managers(json, out);
        return;
    }
    const struct slice pending = pending_resize(v[CONDITIONS]);
    const bool resizing = v[RESIZE].size > strlen("\"\"") || pending.size > 0 ||
                          (v[GENERATION].size > 0 && !slice_is(v[GENERATION], "1"));
    buf_append_char(out, '{');
    digest_open(out, "\"metadata\"", '{');
    digest_put(out, "\"name\"", v[NAME]);
    digest_put(out, "\"namespace\"", v[NAMESPACE]);
    digest_put(out, "\"uid\"", v[UID]);
    digest_put(out, "\"resourceVersion\"", v[VERSION]);
    digest_put(out, "\"generation\"", v[GENERATION]);
    put_owner(out, v[OWNERS]);
    digest_put(out, "\"labels\"", v[LABELS]);
    digest_put(out, "\"creationTimestamp\"", v[CREATED]);
    digest_put(out, "\"deletionTimestamp\"", v[DELETED]);
    buf_append_char(out, '}');
    digest_open(out, "\"spec\"", '{');
    digest_put(out, "\"nodeName\"", v[NODE]);
    digest_put(out, "\"priority\"", v[PRIORITY]);
    digest_put(out, "\"affinity\"", v[AFFINITY]);
    put_containers(out, "\"containers\"", v[CONTAINERS], resizing);
    put_containers(out, "\"initContainers\"", v[INIT_CONTAINERS], resizing);
    digest_put(out, "\"overhead\"", v[OVERHEAD]);
    digest_put(out, "\"resources\"", v[REQUESTS]);
    put_claims(out, v[VOLUMES]);
    buf_append_char(out, '}');
    digest_open(out, "\"status\"", '{');
    digest_put(out, "\"phase\"", v[PHASE]);
    if (pending.size > 0)
        buf_printf(out, "%s\"conditions\":[%.*s]", v[PHASE].size > 0 ? "," : "", SLICE_ARGS(pending));
    if (resizing) {
        digest_put(out, "\"resize\"", v[RESIZE]);
        digest_put(out, "\"allocatedResources\"", v[GIVEN_POD]);
        digest_put(out, "\"resources\"", v[IN_FORCE]);
        put_given(out, "\"containerStatuses\"", v[GIVEN]);
        put_given(out, "\"initContainerStatuses\"", v[GIVEN_INIT]);
    }
    buf_append_str(out, "}}");
}
