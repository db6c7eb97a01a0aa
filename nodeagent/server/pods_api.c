/* Serves the pods API; see pods_api.h. Changes are tracked only while a client watches. */
#include "common/base.h"
#include "nodeagent/server/pods_api.h"

#include <stdlib.h>

#include "apiserver/pod_protobuf.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/http/grpc_serving.h"
#include "nodeagent/host/grpc_listener.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/worker/pod_status.h"

#define WATCHES_MAX 32
#define BACKLOG_BYTES_MAX (1 << 20) /* beyond a watch's first list */

enum event_type { EVENT_ADDED = 1, EVENT_MODIFIED, EVENT_DELETED, EVENT_INITIAL_SYNC_COMPLETE };

struct watch {
    struct grpc_serving *call; /* NULL: the slot is free */
    size_t unsent_max;
};

/* What the watches know of a pod. */
struct sent {
    uint64_t hash;
    bool has_finished;
    struct buf identity; /* the pod of a DELETED event */
};

struct pods_api {
    struct nodeagent *a;
    struct grpc_listener *listener;
    struct watch watches[WATCHES_MAX];
    size_t watch_count;
    struct map sent, changed; /* by UID */
    struct deferred flush;
    struct closing close;
};

/* --- the pods --- */

static bool is_real(const struct nodeagent *a, const struct object *o)
{
    return !static_pods_is_mirror(o) && map_get(&a->workers, slice_str(o->uid)) == NULL;
}

/* NULL: the node has no such pod. One that is rejected, queued or long finished has no worker. */
static const struct json *pod_find(const struct pods_api *p, struct slice uid, struct json_doc *d)
{
    struct pod_worker *w = map_get(&p->a->workers, uid);
    if (w != NULL)
        return pod_worker_object(w, d);

    struct map_entry *e;
    for (size_t i = 0; (e = map_next(informer_objects(p->a->pods), &i)) != NULL;) {
        const struct object *o = e->value;
        if (slice_is(uid, o->uid) && is_real(p->a, o))
            return object_tree(o, d);
    }
    return NULL;
}

/* A pod's source: one of the two. */
struct listed {
    const char *uid;
    struct pod_worker *worker;
    const struct object *object;
};

static int by_uid(const void *a, const void *b)
{
    return strcmp(((const struct listed *)a)->uid, ((const struct listed *)b)->uid);
}

typedef void visit_fn(struct pods_api *p, const struct json *pod, struct slice message, void *arg);

static void visit_encoded(struct pods_api *p, const struct json *pod, visit_fn *visit, void *arg)
{
    SCOPED(buf_release) struct buf message = {0};
    struct err why;
    if (pod_protobuf(pod, &message, &why) == 0)
        visit(p, pod, buf_slice(&message), arg);
    else
        log_warn(p->a->env->log, "the pods API omits a pod", "uid=%.*s why=%s",
                 SLICE_ARGS(json_string_at(pod, "metadata.uid")), why.message);
}

/* In the order of their UIDs. */
static void visit_all(struct pods_api *p, visit_fn *visit, void *arg)
{
    const struct map *objects = informer_objects(p->a->pods);
    struct listed *all = mem_alloc((p->a->workers.size + objects->size + 1) * sizeof *all);
    struct map_entry *e;
    size_t count = 0;
    for (size_t i = 0; (e = map_next(&p->a->workers, &i)) != NULL;)
        all[count++] = (struct listed){.uid = pod_worker_uid(e->value), .worker = e->value};
    for (size_t i = 0; (e = map_next(objects, &i)) != NULL;)
        if (is_real(p->a, e->value))
            all[count++] = (struct listed){.uid = ((const struct object *)e->value)->uid, .object = e->value};
    qsort(all, count, sizeof *all, by_uid);

    for (const struct listed *one = all; one < all + count; one++) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        const struct json *pod = one->worker != NULL ? pod_worker_object(one->worker, d) : object_tree(one->object, d);
        if (pod != NULL)
            visit_encoded(p, pod, visit, arg);
    }
    mem_free(all);
}

/* --- ListPods and GetPod --- */

/* An incomplete list would tell a client that pods are gone. */
static bool refuses_until_synced(const struct pods_api *p, struct grpc_serving *g)
{
    const bool is_synced = informer_synced(p->a->pods) && static_pods_known(p->a->static_pods);
    if (!is_synced)
        grpc_finish(g, GRPC_FAILED_PRECONDITION, SLICE("Kubelet is initializing"));
    return !is_synced;
}

static void append_pod(UNUSED struct pods_api *p, UNUSED const struct json *pod, struct slice message, void *out)
{
    proto_add_bytes(out, 1, message);
}

static void respond(struct grpc_serving *g, struct slice response)
{
    size_t mark;
    buf_append_slice(grpc_message_begin(g, &mark), response);
    grpc_message_end(g, mark);
    grpc_finish(g, GRPC_OK, SLICE(""));
}

static void serve_list(void *arg, UNUSED const struct json *request, struct grpc_serving *g)
{
    SCOPED(buf_release) struct buf response = {0};
    if (refuses_until_synced(arg, g))
        return;

    visit_all(arg, append_pod, &response);
    respond(g, buf_slice(&response));
}

static void serve_get(void *arg, const struct json *request, struct grpc_serving *g)
{
    if (refuses_until_synced(arg, g))
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct slice uid = json_string_at(request, "uid");
    const struct json *pod = uid.size == 0 ? NULL : pod_find(arg, uid, d);
    if (pod == NULL) {
        SCOPED_TEXT char *message = mem_printf("pod with UID %s not found", uid.size == 0 ? "" : uid.data);
        grpc_finish(g, GRPC_NOT_FOUND, slice_str(message));
        return;
    }

    SCOPED(buf_release) struct buf response = {0};
    visit_encoded(arg, pod, append_pod, &response);
    if (response.size > 0)
        respond(g, buf_slice(&response));
    else
        grpc_finish(g, GRPC_INTERNAL, SLICE("failed to marshal pod"));
}

/* --- WatchPods --- */

static void send_event(struct grpc_serving *g, enum event_type type, struct slice pod)
{
    size_t mark;
    struct buf *out = grpc_message_begin(g, &mark);
    proto_put_uint(out, 1, type);
    proto_put_bytes(out, 2, pod);
    grpc_message_end(g, mark);
}

static void broadcast(struct pods_api *p, enum event_type type, struct slice pod)
{
    for (struct watch *w = p->watches; w < p->watches + WATCHES_MAX; w++) {
        if (w->call != NULL && grpc_unsent(w->call) > w->unsent_max)
            grpc_finish(w->call, GRPC_RESOURCE_EXHAUSTED, SLICE("the client reads too slowly"));
        else if (w->call != NULL)
            send_event(w->call, type, pod);
    }
}

static void sent_free(struct sent *s)
{
    buf_release(&s->identity);
    mem_free(s);
}

static struct sent *sent_add(struct pods_api *p, const struct json *pod, struct slice message)
{
    static const char *const keys[] = {"name", "namespace", "uid"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *identity = json_new_object(d), *meta = json_ensure_object(d, identity, "metadata");
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        json_set_string(d, meta, keys[i], json_string_at(json_get(pod, "metadata"), keys[i]));

    struct sent *s = NEW(struct sent);
    s->hash = hash_bytes(message);
    (void)pod_protobuf(identity, &s->identity, NULL); /* the whole pod has been encoded */
    (void)map_put(&p->sent, json_string_at(meta, "uid"), s);
    return s;
}

static void send_listed(struct pods_api *p, const struct json *pod, struct slice message, void *call)
{
    if (map_get(&p->sent, json_string_at(pod, "metadata.uid")) == NULL)
        sent_add(p, pod, message)->has_finished = pod_status_is_final(pod);
    send_event(call, EVENT_ADDED, message);
}

/* As under a kubelet, DELETED comes when a pod has finished, although lists still have it. */
static void send_changed(struct pods_api *p, const struct json *pod, struct slice message, void *known)
{
    struct sent *s = known;
    if (s != NULL && s->hash == hash_bytes(message))
        return;

    const bool is_final = pod_status_is_final(pod), is_new = s == NULL || s->has_finished;
    if (s == NULL)
        s = sent_add(p, pod, message);
    s->hash = hash_bytes(message);
    if (is_final && s->has_finished)
        return;

    s->has_finished = is_final;
    broadcast(p, is_new ? EVENT_ADDED : EVENT_MODIFIED, message);
    if (is_final)
        broadcast(p, EVENT_DELETED, buf_slice(&s->identity));
}

static void flush(struct deferred *deferred)
{
    struct pods_api *p = container_of(deferred, struct pods_api, flush);
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&p->changed, &i)) != NULL;) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        const struct json *pod = pod_find(p, map_key(e), d);
        struct sent *s = map_get(&p->sent, map_key(e));
        if (pod != NULL) {
            visit_encoded(p, pod, send_changed, s);
        } else if (s != NULL) {
            broadcast(p, EVENT_DELETED, buf_slice(&s->identity));
            sent_free(map_remove(&p->sent, map_key(e)));
        }
    }
    map_release(&p->changed);
}

void pods_api_changed(struct pods_api *p, const char *uid)
{
    if (p == NULL || p->watch_count == 0)
        return;

    (void)map_put(&p->changed, slice_str(uid), p);
    loop_defer(&p->a->env->loop, &p->flush);
}

static struct watch *watch_of(struct pods_api *p, const struct grpc_serving *g)
{
    for (struct watch *w = p->watches; w < p->watches + WATCHES_MAX; w++)
        if (w->call == g)
            return w;
    return NULL;
}

static void serve_watch(void *arg, UNUSED const struct json *request, struct grpc_serving *g)
{
    struct pods_api *p = arg;
    struct watch *w = watch_of(p, NULL);
    if (refuses_until_synced(p, g))
        return;
    if (w == NULL) {
        grpc_finish(g, GRPC_RESOURCE_EXHAUSTED, SLICE("the node serves too many watches of its pods"));
        return;
    }

    flush(&p->flush); /* all watches must know the same */
    visit_all(p, send_listed, g);
    send_event(g, EVENT_INITIAL_SYNC_COMPLETE, SLICE(""));
    *w = (struct watch){g, grpc_unsent(g) + BACKLOG_BYTES_MAX};
    p->watch_count++;
}

static void on_watch_gone(void *arg, struct grpc_serving *g)
{
    struct pods_api *p = arg;
    struct watch *w = watch_of(p, g);
    if (w == NULL) /* it was refused */
        return;

    w->call = NULL;
    if (--p->watch_count > 0)
        return;
    loop_undefer(&p->a->env->loop, &p->flush);
    MAP_RELEASE_WITH(&p->sent, sent_free);
    map_release(&p->changed);
}

/* --- life cycle --- */

GRPC_EMPTY_MESSAGE(nothing);
GRPC_MESSAGE(pod_uid, "GetPodRequest", GRPC_STRING(1, "uid"));

static const struct grpc_method list_pods = {.path = "/v1alpha1.Pods/ListPods", .request = &nothing};
static const struct grpc_method get_pod = {.path = "/v1alpha1.Pods/GetPod", .request = &pod_uid};
static const struct grpc_method watch_pods = {.path = "/v1alpha1.Pods/WatchPods", .request = &nothing};

static const struct grpc_handler handlers[] = {
    {.method = &list_pods, .serve = serve_list},
    {.method = &get_pod, .serve = serve_get},
    {.method = &watch_pods, .serve = serve_watch, .gone = on_watch_gone},
    {0},
};

struct pods_api *pods_api_new(struct nodeagent *a)
{
    struct pods_api *p = NEW(struct pods_api);
    const struct grpc_listener_options o = {
        .env = a->env, .directory = HOST_KUBELET "/pods-api", .file = "pods-api.sock", .handlers = handlers, .arg = p};
    struct err why;
    p->a = a;
    deferred_init(&p->flush, flush);

    if (grpc_listener_new(&o, &p->listener, &why) < 0)
        log_warn(a->env->log, "the pods API is not served until the agent restarts", "why=%s", why.message);
    return p;
}

static void on_listener_closed(void *arg)
{
    struct pods_api *p = arg;
    ASSERT(p->watch_count == 0);
    closing_free(p->close, p);
}

void pods_api_close(struct pods_api *p, void (*closed)(void *arg), void *arg)
{
    closing_begin(&p->close, closed, arg);
    grpc_listener_close(p->listener, on_listener_closed, p);
}
