/* The binding cycle; see binding.h. */
#include "common/base.h"

#include "common/kube/path.h"
#include "common/mem.h"
#include "common/transition.h"
#include "scheduler/loop/binding.h"
#include "scheduler/cycle/extender.h"
#include "scheduler/cycle/extender_call.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/loop/write.h"

/* kube-scheduler's bindTimeoutSeconds. */
#define PRE_BIND_MAX_MS 600000
/* Changes come in bursts, and waiting bindings check once for each burst. */
#define PRE_BIND_LOOK_MS 20

/* A binding without a response may have succeeded, so its capacity stays reserved and it is retried. */
#define BIND_AGAIN_MS 50 /* doubled with each try */
#define BIND_TRIES_MAX 10
/* A binding may wait minutes for its namespace's webhooks, and must not keep other pods from being scheduled. */
#define BIND_STALLED_MS 500

/*  pre-bind ──┬────────────────▶ binding ◀──▶ unsure
 *             │                   ▲   │
 *             └──▶ delegated ─────┘   ▼
 *                      └──────────▶ ended
 *
 * Every state can go to failed, which ends when the last write has its response.
 * delegated: an extender writes the binding. If an ignorable extender fails, the scheduler writes it. */
enum state { PRE_BINDING, DELEGATED, BINDING, UNSURE, FAILED };

struct flight {
    struct binding binding;
    struct bindings *all;
    struct pod_info pod;
    struct json_doc *doc; /* the pod's tree */
    enum state state;
    struct err why;     /* the failure to report when `limit` fires; code 0: a timeout */
    struct timer limit; /* timeout of PreBind; in BINDING: until it counts as stalled; in UNSURE: until the next try */
    unsigned tries;     /* attempts without a response */
    bool conditional;   /* `limit` is the timeout of binding conditions, which PreBind then reports */
    struct list writes; /* list of struct writing */
    struct kube_call call;
    struct extender_call delegate;
    const struct extender *binder; /* asked by `delegate` */
    struct list link;
};

struct writing {
    struct flight *flight;
    struct kube_call call;
    bool may_conflict, may_fail;
    struct list link;
};

static void flight_free(struct flight *f)
{
    struct bindings *s = f->all;
    list_remove(&f->link);
    loop_timer_stop(&s->env->loop, &f->limit);
    pod_info_release(&f->pod);
    extender_call_release(&f->delegate);
    json_doc_free(f->doc);
    object_unref(f->binding.pod);
    mem_free(f->binding.node);
    mem_free(f);
    if (list_empty(&s->all))
        s->idle(s->arg);
}

static void leave_waiting(struct flight *f)
{
    const struct slice key = slice_str(f->binding.pod->key);
    if (map_get(&f->all->waiting, key) == f) /* else another pod of that name */
        map_remove(&f->all->waiting, key);
}

static void fail(struct flight *f, int status, const struct err *why)
{
    struct bindings *s = f->all;
    const struct slice key = slice_str(f->binding.pod->key);
    TRANSITION(f->state, FROM(PRE_BINDING, DELEGATED, BINDING, UNSURE), FAILED);
    leave_waiting(f);
    loop_timer_stop(&s->env->loop, &f->limit);
    framework_unreserve(s->snapshot, &f->pod);
    const struct placed_pod *assumed = map_get(&s->snapshot->placed, key);
    if (assumed != NULL && strcmp(assumed->uid, f->binding.pod->uid) == 0) /* else a new pod has its name */
        snapshot_forget(s->snapshot, key);
    bindings_look(s); /* other bindings may depend on its writes */
    s->ended(s->arg, &f->binding, status, why);
    LIST_FOR_EACH(node, &f->writes)
    kube_cancel(s->client, &container_of(node, struct writing, link)->call);
    if (list_empty(&f->writes))
        flight_free(f);
}

static void succeed(struct flight *f)
{
    struct bindings *s = f->all;
    framework_post_bind(s->snapshot, &f->pod);
    s->ended(s->arg, &f->binding, 0, NULL);
    flight_free(f);
}

static void bound(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct flight *f = container_of(call, struct flight, call);
    (void)body;
    const bool unsure = status != 0 && err_http(status) >= 500;
    if (unsure && f->tries < BIND_TRIES_MAX) {
        TRANSITION(f->state, FROM(BINDING), UNSURE);
        loop_timer_start(&f->all->env->loop, &f->limit, (uint64_t)BIND_AGAIN_MS << f->tries++);
        return;
    }
    if (status != 0 && !(status == ERR_CONFLICT && f->tries > 0)) { /* the conflict is with our own earlier attempt */
        fail(f, status, why);
        return;
    }
    succeed(f);
}

static void bind(struct flight *f)
{
    const struct object *pod = f->binding.pod;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *binding = json_new_object(d);
    TRANSITION(f->state, FROM(PRE_BINDING, DELEGATED, UNSURE), BINDING);
    f->binding.prepared = true;
    loop_timer_start(&f->all->env->loop, &f->limit, BIND_STALLED_MS);
    json_set_str(d, binding, "apiVersion", "v1");
    json_set_str(d, binding, "kind", "Binding");
    struct json *metadata = json_ensure_object(d, binding, "metadata");
    json_set_string(d, metadata, "name", pod->name);
    json_set_string(d, metadata, "namespace", pod->namespace);
    json_set_str(d, metadata, "uid", pod->uid);
    struct json *target = json_ensure_object(d, binding, "target");
    json_set_str(d, target, "kind", "Node");
    json_set_str(d, target, "name", f->binding.node);
    SCOPED(buf_release) struct buf text = {0};
    json_print(binding, &text);
    SCOPED_TEXT char *path =
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s/binding", SLICE_ARGS(pod->namespace), SLICE_ARGS(pod->name));
    f->call.done = bound;
    kube_create(f->all->client, &f->call, path, buf_slice(&text));
}

static void delegated(struct extender_call *call, int status, const struct json *response, const struct err *why)
{
    struct flight *f = container_of(call, struct flight, delegate);
    struct err own;
    (void)response;
    if (status == 0) {
        succeed(f);
    } else if (status != ERR_CANCELED && f->binder->ignorable) {
        log_warn(f->all->env->log, "extender failed to bind the pod", "pod=%s extender=%s reason=\"%s\"",
                 f->binding.pod->key, f->binder->url, why->message);
        bind(f);
    } else {
        (void)err_set(&own, status == ERR_CANCELED ? status : ERR_UNAVAILABLE, "extender %s: binding to %s: %s",
                      f->binder->url, f->binding.node, why->message);
        fail(f, own.code, &own);
    }
}

/* False: no extender binds such pods. */
static bool delegate(struct flight *f)
{
    const struct bindings *s = f->all;
    const struct object *pod = f->binding.pod;
    size_t i = 0;
    while (i < s->snapshot->extender_count &&
           (s->snapshot->extenders[i].bind == NULL ||
            !extender_minds(&s->snapshot->extenders[i], &s->snapshot->table, &f->pod)))
        i++;
    if (i == s->snapshot->extender_count)
        return false;
    f->binder = &s->snapshot->extenders[i];
    TRANSITION(f->state, FROM(PRE_BINDING), DELEGATED);
    f->binding.waited = f->binding.prepared = true;
    loop_timer_stop(&s->env->loop, &f->limit);
    buf_printf(&f->delegate.body, "{\"PodName\":\"%.*s\",\"PodNamespace\":\"%.*s\",\"PodUID\":\"%s\",\"Node\":\"%s\"}",
               SLICE_ARGS(pod->name), SLICE_ARGS(pod->namespace), pod->uid, f->binding.node);
    f->delegate.done = delegated;
    extender_call_start(s->env, &f->delegate, f->binder, f->binder->bind);
    return true;
}

static void look(struct flight *f);

static void written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct writing *w = container_of(call, struct writing, call);
    struct flight *f = w->flight;
    (void)body;
    if (w->may_fail || (w->may_conflict && status == ERR_CONFLICT))
        status = 0;
    list_remove(&w->link);
    mem_free(w);
    if (f->state == PRE_BINDING && status != 0)
        fail(f, status, why);
    else if (f->state == PRE_BINDING && list_empty(&f->writes) && f->why.code == 0)
        look(f);
    else if (f->state == FAILED && list_empty(&f->writes))
        flight_free(f);
}

static void begin_writes(struct flight *f, const struct api_writes *writes, bool may_fail)
{
    for (size_t i = 0; i < writes->count; i++) {
        struct writing *w = NEW(struct writing);
        w->flight = f;
        w->call.done = written;
        w->may_conflict = writes->all[i].verb == WRITE_UPDATE;
        w->may_fail = may_fail;
        list_push_back(&f->writes, &w->link);
        write_send(f->all->client, &w->call, &writes->all[i]);
    }
}

/* Tells others, such as a cluster autoscaler, where the pod is going. The binding waits for this write and clears it. */
static void nominate(struct flight *f)
{
    const struct object *pod = f->binding.pod;
    struct api_writes writes = {0};
    struct json *patch = json_new_object(f->doc);
    f->binding.nominated = true;
    json_set_str(f->doc, json_ensure_object(f->doc, patch, "metadata"), "uid", pod->uid);
    json_set_str(f->doc, json_ensure_object(f->doc, patch, "status"), "nominatedNodeName", f->binding.node);
    api_writes_add(
        &writes,
        kube_path("/api/v1/namespaces/%.*s/pods/%.*s/status", SLICE_ARGS(pod->namespace), SLICE_ARGS(pod->name)),
        patch);
    begin_writes(f, &writes, true);
    api_writes_release(&writes);
}

static void await_conditions(struct flight *f, uint64_t timeout_ms)
{
    if (!f->conditional)
        f->all->awaits_devices(f->all->arg, &f->binding);
    f->conditional = true;
    loop_timer_start(&f->all->env->loop, &f->limit, timeout_ms);
}

static void wait(struct flight *f)
{
    struct bindings *s = f->all;
    if (f->binding.waited)
        return;
    f->binding.waited = true;
    map_put(&s->waiting, slice_str(f->binding.pod->key), f);
    loop_timer_start(&s->env->loop, &f->limit, PRE_BIND_MAX_MS);
}

static void look(struct flight *f)
{
    struct bindings *s = f->all;
    struct api_writes writes = {0};
    s->snapshot->wall_us = clock_wall_ms(&s->env->clock) * 1000;
    enum pre_bind now = framework_pre_bind(s->snapshot, &f->pod, f->binding.node, &writes, &f->why);
    if (now == PRE_BIND_DONE && list_empty(&f->writes)) {
        leave_waiting(f);
        if (!delegate(f))
            bind(f);
    } else {
        wait(f);
        begin_writes(f, &writes, false);
        if (now == PRE_BIND_WAITS && !f->binding.nominated)
            nominate(f);
        if (now == PRE_BIND_WAITS && writes.conditions_ms > 0)
            await_conditions(f, writes.conditions_ms);
        if (now == PRE_BIND_FAILED) /* deferred, because the caller may not have returned yet */
            loop_timer_start(&s->env->loop, &f->limit, 0);
    }
    api_writes_release(&writes);
}

static void limit(struct timer *t)
{
    struct flight *f = container_of(t, struct flight, limit);
    if (f->state == BINDING) {
        if (!f->binding.waited)
            f->all->stalled(f->all->arg, &f->binding);
        f->binding.waited = true;
        return;
    }
    if (f->state == UNSURE) {
        bind(f);
        return;
    }
    if (f->why.code == 0 && f->conditional) {
        f->conditional = false;
        loop_timer_start(&f->all->env->loop, &f->limit, PRE_BIND_MAX_MS);
        look(f);
        return;
    }
    if (f->why.code == 0)
        (void)err_set(&f->why, ERR_TIMEOUT,
                      f->pod.claim_count > 0 ? "binding volumes: they were not bound within ten minutes"
                                             : "binding devices: they were not reserved within ten minutes");
    const struct err why = f->why;
    fail(f, why.code, &why);
}

static void again(struct timer *t)
{
    struct bindings *s = container_of(t, struct bindings, again);
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->waiting, &at)) != NULL;) {
        struct flight *f = e->value;
        if (f->why.code == 0)
            look(f);
    }
}

void bindings_look(struct bindings *s)
{
    if (s->waiting.size > 0 && !timer_armed(&s->again))
        loop_timer_start(&s->env->loop, &s->again, PRE_BIND_LOOK_MS);
}

void bindings_init(struct bindings *s)
{
    list_init(&s->all);
    timer_init(&s->again, again);
}

void bindings_release(struct bindings *s)
{
    ASSERT(list_empty(&s->all));
    loop_timer_stop(&s->env->loop, &s->again);
    map_release(&s->waiting);
}

bool binding_start(struct bindings *s, struct object *o, struct pod_info *pod, struct json_doc *d, const char *node)
{
    struct flight *f = NEW(struct flight);
    f->binding = (struct binding){.pod = object_ref(o), .node = mem_strdup(node), .info = &f->pod};
    f->all = s;
    f->pod = *pod;
    f->doc = d;
    list_init(&f->writes);
    timer_init(&f->limit, limit);
    list_push_back(&s->all, &f->link);
    look(f);
    return f->binding.waited;
}

void bindings_forget(struct bindings *s, struct slice pod_key)
{
    struct flight *f = map_get(&s->waiting, pod_key);
    if (f != NULL)
        fail(f, ERR_CANCELED, &(struct err){ERR_CANCELED, "the pod is gone"});
}

bool bindings_preempt(struct bindings *s, struct slice pod_key)
{
    struct flight *f = map_get(&s->waiting, pod_key);
    if (f == NULL)
        return false;
    fail(f, ERR_CONFLICT, &(struct err){ERR_CONFLICT, "preempted before its binding by a pod of higher priority"});
    return true;
}

void bindings_cancel(struct bindings *s)
{
    LIST_FOR_EACH(node, &s->all)
    {
        struct flight *f = container_of(node, struct flight, link);
        if (f->state == PRE_BINDING || f->state == UNSURE)
            fail(f, ERR_CANCELED, &(struct err){ERR_CANCELED, "closing"});
        else if (f->state == BINDING)
            kube_cancel(s->client, &f->call);
        else if (f->state == DELEGATED)
            http_call_cancel(&s->env->http, &f->delegate.http);
    }
    loop_timer_stop(&s->env->loop, &s->again);
}
