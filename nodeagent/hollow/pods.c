/* The pods of all hollow nodes, with one cache and one queue; see parts.h. Level-triggered: a new pod is reported as
 * Running, a pod that runs to completion as Succeeded, and the deletion of a terminating pod is confirmed. */
#include "common/base.h"

#include "common/closing.h"
#include "common/env/clock.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/deletion.h"
#include "common/kube/client/reduce.h"
#include "common/kube/client/informer.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "common/kube/client/workqueue.h"
#include "common/list.h"
#include "common/mem.h"
#include "nodeagent/hollow/parts.h"

#include <arpa/inet.h>
#include <stdio.h>

#define CALLS_MAX 64 /* in flight */

struct hollow_pods {
    struct env *env;
    struct kube_client *client;
    const struct hollow_nodes *nodes;
    struct informer *informer;
    struct workqueue *queue;
    struct list calls;
    uint64_t started, removed;
    struct closing close;
};

struct pod_call {
    struct kube_call call;
    struct hollow_pods *pods;
    struct list link;
    char *key;
    bool deletes, repeats; /* repeats: the pod was running already */
};

/* --- pure --- */

enum { UNOBSERVED = 1, STARTING = 2, MARKED = 4 }; /* see is_outdated(); only the first status needs the containers */

/* While a node is down, the node controller sets its pods' Ready to False, but not their ContainersReady. */
static bool is_marked_unready(struct slice conditions)
{
    if (conditions.size == 0 || memmem(conditions.data, conditions.size, "False", strlen("False")) == NULL)
        return false;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    unsigned matches = 0;
    (void)json_parse(d, conditions, &list, NULL); /* the informer has parsed it */
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const bool is_true = slice_is(json_string_at(i.value, "status"), "True");
        matches += slice_is(json_string_at(i.value, "type"), is_true ? "ContainersReady" : "Ready");
    }
    return matches == 2;
}

static unsigned pod_traits(const struct reduce_source *s)
{
    return (slice_equal(reduce_value(s, "metadata.generation"), reduce_value(s, "status.observedGeneration"))
                ? 0
                : UNOBSERVED) |
           (slice_is(reduce_value(s, "status.phase"), "\"Running\"") ? 0 : STARTING) |
           (is_marked_unready(reduce_value(s, "status.conditions")) ? MARKED : 0);
}

static const struct reduce_field pod_fields[] = {
    REDUCE_IDENTITY,
    {.path = "metadata.deletionTimestamp"},
    {.path = "metadata.generation", .when = UNOBSERVED},
    {.path = "spec.nodeName"},
    {.path = "spec.restartPolicy", .when = STARTING},
    {.path = "spec.containers", .when = STARTING},
    {.path = "spec.initContainers", .when = STARTING},
    {.path = "status.phase"},
    {.path = "status.conditions", .when = MARKED},
    {.path = "status.podIP"},
    {.path = "status.observedGeneration", .when = REDUCE_NEVER},
};
static const struct reduction pod_table = {REDUCE_FIELDS(pod_fields), .traits = pod_traits};

void hollow_reduce(struct slice pod, struct buf *out) { reduce_write(&pod_table, pod, out); }

static size_t address_index(const struct hollow_node *n, struct slice address)
{
    char text[16] = "";
    struct in_addr at;
    if (address.size == 0 || address.size >= sizeof text)
        return HOLLOW_ADDRESSES;
    memcpy(text, address.data, address.size);
    if (inet_pton(AF_INET, text, &at) != 1)
        return HOLLOW_ADDRESSES;
    return MIN(ntohl(at.s_addr) - n->first, (uint32_t)HOLLOW_ADDRESSES);
}

void hollow_address_mark(struct hollow_node *n, struct slice address, bool taken)
{
    const size_t i = address_index(n, address);
    if (i == HOLLOW_ADDRESSES)
        return;
    const uint64_t bit = (uint64_t)1 << (i % 64);
    n->taken[i / 64] = taken ? n->taken[i / 64] | bit : n->taken[i / 64] & ~bit;
}

bool hollow_address_take(struct hollow_node *n, char ret[16])
{
    for (uint32_t i = 1; i < HOLLOW_ADDRESSES - 1; i++) {
        if (n->taken[i / 64] >> (i % 64) & 1)
            continue;
        n->taken[i / 64] |= (uint64_t)1 << (i % 64);
        const struct in_addr address = {htonl(n->first + i)};
        (void)inet_ntop(AF_INET, &address, ret, 16); /* fits */
        return true;
    }
    return false;
}

static void put_generation(struct json_doc *d, struct json *object, const struct json *pod)
{
    if (json_int_at(pod, "metadata.generation", 0) > 0)
        json_set_int(d, object, "observedGeneration", json_int_at(pod, "metadata.generation", 0));
}

/* `now` NULL: only their generation changes. */
static void put_conditions(struct json_doc *d, struct json *status, const struct json *pod, bool ends, const char *now)
{
    static const char *const types[] = {"Initialized", "PodReadyToStartContainers", "Ready", "ContainersReady"};
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        struct json *c = json_new_object(d);
        json_set_str(d, c, "type", types[i]);
        put_generation(d, c, pod);
        json_append(list, c);
        if (now == NULL)
            continue;
        json_set_str(d, c, "status", i == 0 || !ends ? "True" : "False");
        json_set_str(d, c, "lastTransitionTime", now);
    }
    json_set(d, status, "conditions", list);
}

/* No container is restarted after the exit code 0. */
static bool runs_to_completion(const struct json *pod)
{
    for (struct json_iterator i = json_iterate(json_at(pod, "spec.containers")); json_next(&i);) {
        const struct json *own = json_get(i.value, "restartPolicy");
        const struct slice policy = json_string(own != NULL ? own : json_at(pod, "spec.restartPolicy"));
        if (policy.size == 0 || slice_is(policy, "Always"))
            return false;
    }
    return true;
}

static void put_container(struct json_doc *d, struct json *list, const struct json *container, bool ends, bool is_ready,
                          const char *now)
{
    struct json *c = json_new_object(d);
    struct slice image = json_string_at(container, "image");
    json_set_string(d, c, "name", json_string_at(container, "name"));
    json_set_string(d, c, "image", image);
    json_set_string(d, c, "imageID", image);
    json_set_bool(d, c, "ready", is_ready);
    json_set_bool(d, c, "started", !ends);
    json_set_int(d, c, "restartCount", 0);
    struct json *state = json_ensure_object(d, c, ends ? "state.terminated" : "state.running");
    json_set_str(d, state, "startedAt", now);
    if (ends) {
        json_set_int(d, state, "exitCode", 0);
        json_set_str(d, state, "reason", "Completed");
        json_set_str(d, state, "finishedAt", now);
    }
    json_append(list, c);
}

static struct json *addresses(struct json_doc *d, const char *address)
{
    struct json *list = json_new_array(d), *one = json_new_object(d);
    json_set_str(d, one, "ip", address);
    json_append(list, one);
    return list;
}

static void put_first_status(struct json_doc *d, struct json *status, const struct json *pod, const char *address,
                             const char *node_address, const char *now)
{
    struct json *list = json_new_array(d);
    const bool ends = runs_to_completion(pod);
    json_set_str(d, status, "phase", ends ? "Succeeded" : "Running");
    put_conditions(d, status, pod, ends, now);
    json_set_str(d, status, "hostIP", node_address);
    json_set(d, status, "hostIPs", addresses(d, node_address));
    json_set_str(d, status, "podIP", address);
    json_set(d, status, "podIPs", addresses(d, address));
    json_set_str(d, status, "startTime", now);
    struct json_iterator i = json_iterate(json_at(pod, "spec.containers"));
    while (json_next(&i))
        put_container(d, list, i.value, ends, !ends, now);
    json_set(d, status, "containerStatuses", list);

    for (i = json_iterate(json_at(pod, "spec.initContainers")); json_next(&i);) {
        const bool is_sidecar = slice_is(json_string_at(i.value, "restartPolicy"), "Always");
        put_container(d, json_ensure_array(d, status, "initContainerStatuses"), i.value, ends || !is_sidecar,
                      !ends || !is_sidecar, now);
    }
}

void hollow_running(struct slice kept, const char *address, const char *node_address, int64_t now_us, struct buf *out)
{
    char now[TIME_TEXT_MAX];
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *pod = NULL, *patch = json_new_object(d), *status = json_ensure_object(d, patch, "status");
    int code = json_parse(d, kept, &pod, NULL);
    ASSERT(code == 0); /* the informer has parsed it */
    time_format(now_us, 0, now);
    json_set_string(d, json_ensure_object(d, patch, "metadata"), "uid", json_string_at(pod, "metadata.uid"));
    put_generation(d, status, pod);
    if (slice_is(json_string_at(pod, "status.phase"), "Running"))
        put_conditions(d, status, pod, false, json_at(pod, "status.conditions") != NULL ? now : NULL);
    else
        put_first_status(d, status, pod, address, node_address, now);
    json_print(patch, out);
}

/* --- driver --- */

static void finish_close(struct hollow_pods *p)
{
    if (!p->close.begun || p->informer != NULL || !list_empty(&p->calls))
        return;
    workqueue_free(p->queue);
    closing_free(p->close, p);
}

static void done(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct pod_call *c = call->data;
    struct hollow_pods *p = c->pods;
    (void)body;
    const bool gone = status == ERR_NOT_FOUND || status == ERR_CONFLICT; /* the watch delivers the current state */
    if (status != 0 && !gone && status != ERR_CANCELED)
        log_warn(p->env->log, "cannot update a pod; retrying", "pod=%s why=\"%s\"", c->key, why->message);
    if (status == 0)
        *(c->deletes ? &p->removed : &p->started) += c->repeats ? 0 : 1;
    if (!p->close.begun)
        workqueue_done(p->queue, slice_str(c->key), status == 0 || gone);
    list_remove(&c->link);
    mem_free(c->key);
    mem_free(c);
    finish_close(p);
}

static void let_go(struct pod_call *c, const struct object *o, const char *path)
{
    const struct kube_deletion deletion = {
        .uid = o->uid, .exception = "no change cancels the deletion of a pod", .without_grace = true};
    c->deletes = true;
    kube_deletion_send(c->pods->client, &c->call, path, &deletion);
}

static void run(struct pod_call *c, const struct object *o, struct hollow_node *n, const char *path)
{
    char address[16], *status = mem_printf("%s/status", path);
    SCOPED(buf_release) struct buf patch = {0};
    if (o->ip.size > 0 && o->ip.size < sizeof address)
        (void)snprintf(address, sizeof address, "%.*s", SLICE_ARGS(o->ip));
    else if (!hollow_address_take(n, address))
        (void)snprintf(address, sizeof address, "%s", n->address); /* the range is exhausted: use the node's address */
    c->repeats = o->running;
    hollow_running(bytes_slice(o->json), address, n->address, clock_wall_ms(&c->pods->env->clock) * 1000, &patch);
    kube_patch(c->pods->client, &c->call, status, KUBE_PATCH_STRATEGIC, buf_slice(&patch));
    mem_free(status);
}

/* The reduction has a generation only while the status lacks it. API servers of 1.32 drop observedGeneration, and then the
 * patch changes nothing and causes no further event. It has conditions only while the pod is MARKED. */
static bool is_outdated(const struct object *o)
{
    static const char *const paths[] = {"metadata.generation", "status.conditions"};
    struct slice found[ARRAY_LEN(paths)];
    return json_pick(bytes_slice(o->json), paths, ARRAY_LEN(paths), found, NULL) == 0 &&
           found[0].size + found[1].size > 0;
}

static bool needs_work(const struct object *o) { return o->deleting || (!o->ended && (!o->running || is_outdated(o))); }

static void work(void *arg, struct slice key)
{
    struct hollow_pods *p = arg;
    const struct object *o = informer_get(p->informer, key);
    struct hollow_node *n = o == NULL ? NULL : hollow_find(p->nodes, o->node);
    if (n == NULL || !needs_work(o)) {
        workqueue_done(p->queue, key, true);
        return;
    }
    struct pod_call *c = NEW(struct pod_call);
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s", SLICE_ARGS(o->namespace), SLICE_ARGS(o->name));
    *c = (struct pod_call){.call = {.done = done, .data = c, .as_node = n->user}, .pods = p, .key = mem_slice_dup(key)};
    list_push_back(&p->calls, &c->link);
    if (o->deleting)
        let_go(c, o, path);
    else
        run(c, o, n, path);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    struct hollow_pods *p = arg;
    const struct object *o = new != NULL ? new : old;
    struct hollow_node *n = hollow_find(p->nodes, o->node);
    if (n == NULL)
        return;
    hollow_address_mark(n, o->ip, new != NULL);
    if (new != NULL && needs_work(new))
        workqueue_add(p->queue, slice_str(new->key));
}

struct hollow_pods *hollow_pods_new(struct env *env, struct kube_client *client, const struct hollow_nodes *nodes)
{
    struct hollow_pods *p = NEW(struct hollow_pods);
    *p = (struct hollow_pods){.env = env, .client = client, .nodes = nodes};
    list_init(&p->calls);
    p->queue = workqueue_new(env, CALLS_MAX, work, p);
    p->informer = informer_new(client, &(struct informer_options){.path = "/api/v1/pods",
                                                                  .field_selector = "spec.nodeName!=",
                                                                  .reduce = hollow_reduce,
                                                                  .changed = changed,
                                                                  .arg = p});
    return p;
}

bool hollow_pods_synced(const struct hollow_pods *p) { return informer_synced(p->informer); }

void hollow_pods_metrics(const struct hollow_pods *p, struct buf *out)
{
    buf_printf(out,
               "# TYPE hollow_pods_started_total counter\nhollow_pods_started_total %llu\n"
               "# TYPE hollow_pods_removed_total counter\nhollow_pods_removed_total %llu\n"
               "# TYPE hollow_pods_waiting gauge\nhollow_pods_waiting %zu\n",
               (unsigned long long)p->started, (unsigned long long)p->removed, workqueue_length(p->queue));
}

static void informer_closed(void *arg)
{
    struct hollow_pods *p = arg;
    p->informer = NULL;
    finish_close(p);
}

void hollow_pods_close(struct hollow_pods *p, void (*closed)(void *arg), void *arg)
{
    closing_begin(&p->close, closed, arg);
    workqueue_pause(p->queue, true);
    LIST_FOR_EACH(node, &p->calls)
    kube_cancel(p->client, &container_of(node, struct pod_call, link)->call);
    informer_close(p->informer, informer_closed, p);
}
