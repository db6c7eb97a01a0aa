/* Reduces objects for the caches; see digest.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/digest.h"
#include "common/kube/host_names.h"
#include "common/kube/object.h"
#include "common/kube/taint.h"
#include "controllers/framework/digest.h"

#define DELETION_COST "\"controller.kubernetes.io/pod-deletion-cost\""
#define INDEX_FAILURES "\"batch.kubernetes.io/job-index-failure-count\""
#define INDEX_IGNORED "\"batch.kubernetes.io/job-index-ignored-failure-count\""
/* Admission gives these to nearly every pod, and taint eviction assumes them for a pod without tolerations. */
#define DEFAULT_TOLERATION(taint)                                                                                      \
    "{\"key\":\"" taint "\",\"operator\":\"Exists\",\"effect\":\"NoExecute\",\"tolerationSeconds\":300}"
#define DEFAULT_TOLERATIONS "[" DEFAULT_TOLERATION(TAINT_NOT_READY) "," DEFAULT_TOLERATION(TAINT_UNREACHABLE) "]"
#define ROOT_CA "\"kube-root-ca.crt\""

/* Only the annotations that controllers read. */
static void put_annotations(struct slice annotations, struct buf *out)
{
    struct slice name, value;
    bool open = false;
    for (size_t at = 0; json_pick_member(annotations, &at, &name, &value);) {
        if (!slice_is(name, DELETION_COST) && !slice_is(name, INDEX_FAILURES) && !slice_is(name, INDEX_IGNORED))
            continue;
        if (!open)
            digest_open(out, "\"annotations\"", '{');
        open = true;
        digest_separate(out);
        buf_append_slice(out, name);
        buf_append_char(out, ':');
        buf_append_slice(out, value);
    }
    if (open)
        buf_append_char(out, '}');
}

static void put_metadata(struct slice metadata, struct buf *out)
{
    struct slice name, value;
    digest_open(out, "\"metadata\"", '{');
    for (size_t at = 0; json_pick_member(metadata, &at, &name, &value);) {
        if (slice_is(name, "\"annotations\"")) {
            put_annotations(value, out);
        } else if (!slice_is(name, "\"managedFields\"") && !slice_is(name, "\"generateName\"")) {
            digest_separate(out);
            buf_append_slice(out, name);
            buf_append_char(out, ':');
            buf_append_slice(out, value);
        }
    }
    buf_append_char(out, '}');
}

static void put_conditions(struct buf *out, struct slice conditions)
{
    static const char *const paths[] = {"type"};
    struct slice one, type;
    bool open = false;
    for (size_t at = 0; json_pick_element(conditions, &at, &one);) {
        if (json_pick(one, paths, 1, &type, NULL) != 0 ||
            !(slice_is(type, "\"Ready\"") || slice_is(type, "\"DisruptionTarget\"")))
            continue;
        if (!open)
            digest_open(out, "\"conditions\"", '[');
        open = true;
        digest_separate(out);
        buf_append_slice(out, one);
    }
    if (open)
        buf_append_char(out, ']');
}

/* Keeps containers without ports and requests too, because an autoscaler must see that one has no requests. */
static void put_containers(struct buf *out, struct slice list)
{
    static const char *const paths[] = {"name", "ports", "resources.requests", "resources.limits"};
    struct slice one, v[ARRAY_LEN(paths)];
    size_t at = 0;
    digest_open(out, "\"containers\"", '[');
    while (json_pick_element(list, &at, &one)) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0)
            continue;
        digest_separate(out);
        buf_append_char(out, '{');
        digest_put(out, "\"name\"", v[0]);
        digest_put(out, "\"ports\"", v[1]);
        if (v[2].size > strlen("{}") || v[3].size > strlen("{}")) {
            digest_open(out, "\"resources\"", '{');
            digest_put(out, "\"requests\"", v[2]);
            digest_put(out, "\"limits\"", v[3]);
            buf_append_char(out, '}');
        }
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

/* The claims that the pod uses, and the templates of its ephemeral volumes. */
static void put_volumes(struct buf *out, struct slice volumes)
{
    static const char *const paths[] = {"persistentVolumeClaim.claimName", "name", "ephemeral"};
    struct slice one, v[ARRAY_LEN(paths)];
    bool open = false;
    for (size_t at = 0; json_pick_element(volumes, &at, &one);) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || (v[0].size == 0 && v[2].size == 0))
            continue;
        if (!open)
            digest_open(out, "\"volumes\"", '[');
        open = true;
        digest_separate(out);
        buf_append_char(out, '{');
        if (v[0].size > 0) {
            digest_open(out, "\"persistentVolumeClaim\"", '{');
            digest_put(out, "\"claimName\"", v[0]);
            buf_append_char(out, '}');
        } else {
            digest_put(out, "\"name\"", v[1]);
            digest_put(out, "\"ephemeral\"", v[2]);
        }
        buf_append_char(out, '}');
    }
    if (open)
        buf_append_char(out, ']');
}

static bool has(struct slice text, const char *name)
{
    return text.size > 0 && memmem(text.data, text.size, name, strlen(name)) != NULL;
}

/* What quotas count and their scopes match, and all sidecars. `more` has initContainers, overhead, priority class and deadline. */
static void put_counted(struct buf *out, const struct slice more[4])
{
    static const char *const paths[] = {"name", "resources", "restartPolicy", "ports"};
    struct slice one, v[ARRAY_LEN(paths)];
    bool open = false;
    for (size_t at = 0; json_pick_element(more[0], &at, &one);) {
        if (json_pick(one, paths, ARRAY_LEN(paths), v, NULL) != 0 || (v[1].size <= strlen("{}") && v[2].size == 0))
            continue;
        if (!open)
            digest_open(out, "\"initContainers\"", '[');
        open = true;
        digest_separate(out);
        buf_append_char(out, '{');
        digest_put(out, "\"name\"", v[0]);
        digest_put(out, "\"resources\"", v[1]);
        digest_put(out, "\"restartPolicy\"", v[2]);
        digest_put(out, "\"ports\"", v[3]);
        buf_append_char(out, '}');
    }
    if (open)
        buf_append_char(out, ']');
    digest_put(out, "\"overhead\"", more[1]);
    digest_put(out, "\"priorityClassName\"", more[2]);
    digest_put(out, "\"activeDeadlineSeconds\"", more[3]);
}

static void put_spec(struct buf *out, const struct slice v[20])
{
    digest_open(out, "\"spec\"", '{');
    digest_put(out, "\"nodeName\"", v[0]);
    digest_put(out, "\"hostname\"", v[1]);
    digest_put(out, "\"subdomain\"", v[2]);
    if (!slice_is(v[3], DEFAULT_TOLERATIONS))
        digest_put(out, "\"tolerations\"", v[3]);
    /* Kept while the pod is unscheduled, or if a quota's scope may match it. */
    if (v[0].size <= strlen("\"\"") || has(v[4], "\"namespaces\"") || has(v[4], "\"namespaceSelector\""))
        digest_put(out, "\"affinity\"", v[4]);
    put_containers(out, v[5]);
    put_volumes(out, v[6]);
    put_counted(out, v + 14);
    digest_put(out, "\"resources\"", v[18]);
    digest_put(out, "\"resourceClaims\"", v[19]);
    buf_append_char(out, '}');
}

/* Nothing if no container has restarted. */
static void put_restarts(struct buf *out, const char *name, struct slice statuses)
{
    static const char *const paths[] = {"restartCount"};
    struct slice one, count;
    for (size_t at = 0; json_pick_element(statuses, &at, &one);) {
        if (json_pick(one, paths, 1, &count, NULL) == 0 && count.size > 0 && !slice_is(count, "0")) {
            digest_elements(out, name, statuses, paths[0], "\"restartCount\"");
            return;
        }
    }
}

/* For a failed pod, keeps all that podFailurePolicy needs. */
static void put_status(struct buf *out, const struct slice v[15])
{
    digest_open(out, "\"status\"", '{');
    digest_put(out, "\"phase\"", v[0]);
    digest_put(out, "\"podIP\"", v[1]);
    if (memchr(v[6].data == NULL ? "" : v[6].data, ',', v[6].size) != NULL) /* there are two */
        digest_put(out, "\"podIPs\"", v[6]);
    digest_put(out, "\"startTime\"", v[5]);
    digest_put(out, "\"resourceClaimStatuses\"", v[13]);
    digest_put(out, "\"extendedResourceClaimStatus\"", v[14]);
    if (slice_is(v[0], "\"Failed\"")) {
        digest_put(out, "\"conditions\"", v[2]);
        digest_put(out, "\"containerStatuses\"", v[3]);
        digest_put(out, "\"initContainerStatuses\"", v[4]);
    } else {
        put_conditions(out, v[2]);
        put_restarts(out, "\"initContainerStatuses\"", v[4]);
        put_restarts(out, "\"containerStatuses\"", v[3]);
    }
    buf_append_char(out, '}');
}

void digest_pod(struct slice json, struct buf *out)
{
    static const char *const paths[] = {
        "metadata",
        "spec.nodeName",
        "spec.hostname",
        "spec.subdomain",
        "spec.tolerations",
        "spec.affinity",
        "spec.containers",
        "spec.volumes",
        "status.phase",
        "status.podIP",
        "status.conditions",
        "status.containerStatuses",
        "status.initContainerStatuses",
        "status.startTime",
        "status.podIPs",
        "spec.initContainers",
        "spec.overhead",
        "spec.priorityClassName",
        "spec.activeDeadlineSeconds",
        "spec.resources",
        "spec.resourceClaims",
        "status.resourceClaimStatuses",
        "status.extendedResourceClaimStatus",
    };
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json); /* the reader reports the error */
        return;
    }
    buf_append_str(out, "{\"kind\":\"Pod\",\"apiVersion\":\"v1\"");
    put_metadata(v[0], out);
    put_spec(out, v + 1);
    put_status(out, v + 8);
    buf_append_char(out, '}');
}

void digest_config_map(struct slice json, struct buf *out)
{
    static const char *const paths[] = {"metadata", "data"}, *const name_path[] = {"name"};
    struct slice v[2], name;
    if (json_pick(json, paths, 2, v, NULL) != 0 || json_pick(v[0], name_path, 1, &name, NULL) != 0) {
        buf_append_slice(out, json);
        return;
    }
    buf_append_str(out, "{\"kind\":\"ConfigMap\",\"apiVersion\":\"v1\"");
    put_metadata(v[0], out);
    if (slice_is(name, ROOT_CA) || slice_is(name, "\"cluster-info\"") ||
        slice_is(name, "\"" HOST_RESERVED_NAMES "\"") || slice_is(name, "\"" HOST_NODE_NAMES "\""))
        digest_put(out, "\"data\"", v[1]);
    buf_append_char(out, '}');
}

void digest_account_token(struct slice json, struct buf *out)
{
    static const char *const paths[] = {"metadata", "data", "immutable"};
    struct slice v[ARRAY_LEN(paths)], name, value;
    struct buf kept = {0};
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json); /* the reader reports the error */
        return;
    }
    buf_append_str(&kept, "{\"kind\":\"Secret\",\"apiVersion\":\"v1\"");
    digest_put(&kept, "\"metadata\"", v[0]);
    digest_put(&kept, "\"immutable\"", v[2]);
    digest_open(&kept, "\"data\"", '{');
    for (size_t at = 0; json_pick_member(v[1], &at, &name, &value);) {
        if (slice_is(name, "\"token\"") && value.size > strlen("\"\""))
            digest_put(&kept, "\"token\"", SLICE("true"));
        else if (slice_is(name, "\"ca.crt\""))
            digest_put(&kept, "\"ca.crt\"", value);
        else if (slice_is(name, "\"namespace\""))
            digest_put(&kept, "\"namespace\"", value);
    }
    buf_append_str(&kept, "}}");
    object_without_managers(buf_slice(&kept), out);
    buf_release(&kept);
}

void digest_bootstrap_token(struct slice json, struct buf *out)
{
    static const char *const paths[] = {"metadata", "data"}, *const keys[] = {"expiration", "usage-bootstrap-signing",
                                                                              "token-id", "token-secret"};
    struct slice v[ARRAY_LEN(paths)], data[ARRAY_LEN(keys)];
    struct buf kept = {0};
    if (json_pick(json, paths, ARRAY_LEN(paths), v, NULL) != 0) {
        buf_append_slice(out, json); /* the reader reports the error */
        return;
    }
    buf_append_str(&kept, "{\"kind\":\"Secret\",\"apiVersion\":\"v1\"");
    digest_put(&kept, "\"metadata\"", v[0]);
    digest_open(&kept, "\"data\"", '{');
    if (json_pick(v[1], keys, ARRAY_LEN(keys), data, NULL) == 0) {
        digest_put(&kept, "\"expiration\"", data[0]);
        if (slice_is(data[1], "\"dHJ1ZQ==\"")) { /* "true" */
            digest_put(&kept, "\"usage-bootstrap-signing\"", data[1]);
            digest_put(&kept, "\"token-id\"", data[2]);
            digest_put(&kept, "\"token-secret\"", data[3]);
        }
    }
    buf_append_str(&kept, "}}");
    object_without_managers(buf_slice(&kept), out);
    buf_release(&kept);
}
