/* Judges nodes by their pods, so that it needs no cooperation of a faulty agent; see pod_starts.h.
 *
 * A node reports each pod before it mounts volumes, and creates the sandbox before it pulls images. A missing ConfigMap
 * or image therefore causes neither a missing status nor a failed sandbox. A sandbox that was not even tried counts
 * only if the pod has nothing of its own to wait for. */
#include "common/base.h"
#include "tools/keelson/health/pod_starts.h"

#include "common/env/clock.h"
#include "common/kube/path.h"
#include "common/map.h"
#include "common/mem.h"

#define LATE_S 60
#define PAGES_MAX 10
#define ACCOUNTS_MAX 20
#define NODES_NAMED_MAX 10
#define PODS_PATH "/api/v1/pods?limit=500&fieldSelector=status.phase%3DPending,status.podIP%3D,spec.nodeName!%3D"
#define EVENTS_PATH "/api/v1/events?limit=500&fieldSelector=reason%3DFailedCreatePodSandBox"

static bool is_recent(const struct health_probe *f, const struct json *object, const char *path)
{
    int64_t us;
    return time_parse(json_string_at(object, path), &us) == 0 && f->now_s - us / 1000000 < LATE_S;
}

static bool is_reported(const struct json *pod) { return json_at(pod, "status.startTime") != NULL; }

/* A mistake in one of these settings fails the sandbox on a healthy node. */
static bool configures_sandbox(const struct json *pod)
{
    static const char *const fields[] = {"runtimeClassName", "securityContext.sysctls",
                                         "securityContext.seccompProfile.localhostProfile", "hostnameOverride"};
    static const char *const annotations[] = {"kubernetes.io/ingress-bandwidth", "kubernetes.io/egress-bandwidth",
                                              "k8s.v1.cni.cncf.io/networks"};
    const struct json *spec = json_get(pod, "spec");
    bool does = !json_bool_at(spec, "hostUsers", true) || json_bool_at(spec, "setHostnameAsFQDN", false);

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        does |= json_at(spec, fields[i]) != NULL;
    for (size_t i = 0; i < ARRAY_LEN(annotations); i++)
        does |= json_get(json_at(pod, "metadata.annotations"), annotations[i]) != NULL;
    return does;
}

/* Apart from its ServiceAccount, it needs only the node to get a sandbox. */
static bool waits_only_for_node(const struct json *pod)
{
    const struct slice reason =
        json_string_at(json_element(json_at(pod, "status.containerStatuses"), 0), "state.waiting.reason");
    for (struct json_iterator i = json_iterate(json_at(pod, "spec.volumes")); json_next(&i);) {
        const bool is_directory = json_get(i.value, "emptyDir") != NULL && json_at(i.value, "emptyDir.medium") == NULL;
        if (!is_directory && !slice_has_prefix(json_string_at(i.value, "name"), SLICE("kube-api-access-")))
            return false;
    }

    return json_at(pod, "spec.resourceClaims") == NULL &&
           (slice_is(reason, "ContainerCreating") || slice_is(reason, "PodInitializing")) &&
           slice_is(json_string_at(condition_of(pod, "PodReadyToStartContainers"), "status"), "False");
}

/* The caller frees it. */
static char *account_path(const struct json *pod)
{
    return kube_path("/api/v1/namespaces/%.*s/serviceaccounts/%.*s",
                     SLICE_ARGS(json_string_at(pod, "metadata.namespace")),
                     SLICE_ARGS(json_string_at(pod, "spec.serviceAccountName")));
}

static bool is_late(const struct health_probe *f, const struct json *pod)
{
    if (is_recent(f, pod, "metadata.creationTimestamp") ||
        is_recent(f, condition_of(pod, "PodScheduled"), "lastTransitionTime"))
        return false;
    return !is_reported(pod) || !configures_sandbox(pod);
}

/* --- the facts --- */

static void keep_pod(struct health_probe *f, const struct json *pod)
{
    if (is_late(f, pod))
        json_append(f->late_pods, json_copy(f->d, pod));
}

static void keep_event(struct health_probe *f, const struct json *event)
{
    json_append(f->sandbox_events, json_copy(f->d, event));
}

static void list(struct api *a, const char *first, struct health_probe *f,
                 void (*keep)(struct health_probe *f, const struct json *item))
{
    SCOPED_TEXT char *path = mem_strdup(first);
    for (unsigned pages = 0; path != NULL && pages < PAGES_MAX; pages++) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct json *page = NULL;
        struct err why;
        if (api_request(a, "GET", path, NULL, d, &page, &why) != 200)
            f->pods = why;
        for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);)
            keep(f, i.value);

        const struct slice next = json_string_at(page, "metadata.continue");
        mem_free(path);
        path = next.size == 0 ? NULL : mem_printf("%s&continue=%.*s", first, SLICE_ARGS(next));
    }

    if (path != NULL)
        (void)err_set(&f->pods, ERR_TOO_LARGE, "too many pods are pending");
}

static void find_account(struct api *a, const struct json *pod, struct health_probe *f)
{
    SCOPED_TEXT char *path = account_path(pod);
    struct err why;
    if (json_get(f->accounts, path) == NULL && json_size(f->accounts) < ACCOUNTS_MAX && f->pods.code == 0) {
        const int status = api_text(a, path, NULL, &why);
        json_set_slice(f->d, f->accounts, slice_str(path), json_new_bool(f->d, status == 200));
        if (status != 200 && status != 404)
            f->pods = why;
    }
}

void pod_starts_collect(struct api *a, struct health_probe *f)
{
    bool needs_events = false; /* their list makes the API server load all Events */
    f->accounts = json_new_object(f->d);
    f->late_pods = json_new_array(f->d);
    f->sandbox_events = json_new_array(f->d);

    list(a, PODS_PATH, f, keep_pod);
    for (struct json_iterator i = json_iterate(f->late_pods); json_next(&i);) {
        needs_events |= is_reported(i.value);
        if (waits_only_for_node(i.value))
            find_account(a, i.value, f);
    }
    if (needs_events)
        list(a, EVENTS_PATH, f, keep_event);
}

/* --- the verdict --- */

/* Tenants can write Events, and must not control the administrator's terminal. */
static struct slice printable_start(struct slice text)
{
    size_t size = 0;
    while (size < text.size && text.data[size] >= ' ' && text.data[size] <= '~')
        size++;
    return slice_of(text.data, size);
}

/* Empty if nothing shows that the node is at fault. `event` is NULL if the pod has no failed sandbox. */
static struct slice cause_of(const struct health_probe *f, const struct json *pod, const struct json *node,
                             const struct json *event)
{
    if (event != NULL)
        return printable_start(json_string_at(event, "message"));
    if (!is_reported(pod))
        return SLICE("the node has not reported its status");
    if (node_has_kubelet(node) || !waits_only_for_node(pod)) /* a kubelet may report the sandbox only after the pull */
        return SLICE("");

    SCOPED_TEXT char *path = account_path(pod);
    const bool has_account = json_bool(json_get(f->accounts, path), false);
    return slice_str(has_account ? "it has no sandbox" : "");
}

static void report_node(const struct json *pod, struct slice cause, const struct verdict *v)
{
    const struct slice node = json_string_at(pod, "spec.nodeName");
    SCOPED_TEXT char *problem =
        mem_printf("the node %.*s is Ready, but has not started the pod %.*s/%.*s for over a minute: %.*s",
                   SLICE_ARGS(node), SLICE_ARGS(json_string_at(pod, "metadata.namespace")),
                   SLICE_ARGS(json_string_at(pod, "metadata.name")), SLICE_ARGS(cause));
    SCOPED_TEXT char *remedy = mem_printf("kubectl describe pod and keelson logs nodeagent show more\n"
                                          "kubectl cordon %.*s keeps new pods away",
                                          SLICE_ARGS(node));

    v->report(v->arg, remedy, problem);
}

void pod_starts_judge(const struct health_probe *f, const struct verdict *v)
{
    SCOPED(map_release) struct map ready = {0}, events = {0};
    unsigned count = 0;
    for (struct json_iterator i = json_iterate(f->nodes); json_next(&i);)
        if (node_is_ready(i.value) && !is_recent(f, condition_of(i.value, "Ready"), "lastTransitionTime"))
            (void)map_put(&ready, json_string_at(i.value, "metadata.name"), i.value); /* names are unique */
    for (struct json_iterator i = json_iterate(f->sandbox_events); json_next(&i);)
        (void)map_put(&events, json_string_at(i.value, "involvedObject.uid"), i.value); /* any one will do */

    for (struct json_iterator i = json_iterate(f->late_pods); json_next(&i);) {
        const struct json *event = map_get(&events, json_string_at(i.value, "metadata.uid"));
        const struct slice name = json_string_at(i.value, "spec.nodeName");
        const struct json *node = map_get(&ready, name);
        const struct slice cause = node == NULL ? SLICE("") : cause_of(f, i.value, node, event);
        if (cause.size == 0)
            continue;

        (void)map_remove(&ready, name); /* each node is reported once */
        if (++count <= NODES_NAMED_MAX)
            report_node(i.value, cause, v);
    }

    if (count > NODES_NAMED_MAX)
        v->report(v->arg, "kubectl get pods -A -o wide lists their pods as Pending",
                  "more Ready nodes do not start their pods");
}
