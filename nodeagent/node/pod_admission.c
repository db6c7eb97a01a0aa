/* Admits or rejects the node's new pods; see pod_admission.h. New pods are decided one at a time, oldest first.
 *
 *   QUEUED ──does not fit──▶ CHECKING ──the Node was read──▶ CHECKED ──does not fit──▶ REJECTED: its status is written
 *     └─fits─▶ worker ◀── PREEMPTING ◀──others must go────────┴─fits─▶ worker
 *
 * A rejection or preemption cannot be undone, and the watch may lag behind what the scheduler has seen. So both are
 * decided on a Node that was read after the pod arrived. A pod that cannot be parsed is rejected in any state. */
#include "common/base.h"
#include "nodeagent/node/pod_admission.h"

#include <stdio.h>

#include "common/closing.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/pod_admission_rules.h"
#include "nodeagent/worker/pod_status.h"
#include "nodeagent/node/pods.h"

#define RETRY_MS 1000
#define PREEMPTION_EXTRA_MS 15000 /* beyond the victims' grace period */
#define PREEMPTED "Preempted in order to admit critical pod"

enum state { QUEUED, CHECKING, CHECKED, PREEMPTING, REJECTED, STATE_COUNT };

static const bool moves[STATE_COUNT][STATE_COUNT] = {
    [QUEUED] = {[CHECKING] = true, [REJECTED] = true},
    [CHECKING] = {[CHECKED] = true, [QUEUED] = true, [REJECTED] = true},
    [CHECKED] = {[PREEMPTING] = true, [REJECTED] = true},
    [PREEMPTING] = {[REJECTED] = true},
};

struct candidate {
    struct list link; /* in `queue`, or in `rejected` until its status is written */
    enum state state;
    struct pod *pod;
    int64_t created_us;
    uint64_t preempts_until_ms;
    char *status; /* the patch that rejects it */
};

struct pod_admission {
    struct nodeagent *a;
    struct informer *nodes;
    struct map candidates; /* UID → struct candidate; a rejected one stays until the watch shows it as Failed */
    struct list queue, rejected;
    struct buf read_node; /* from the last GET; empty: there was no Node */
    struct kube_call call;
    bool calling;
    char *writing; /* UID of the pod whose status is being written */
    uint64_t retry_at_ms;
    struct timer timer;
    struct closing close;
};

static void move(struct candidate *c, enum state to)
{
    ASSERT(moves[c->state][to]);
    c->state = to;
}

static uint64_t now_ms(const struct pod_admission *m) { return clock_monotonic_ms(&m->a->env->clock); }

void pod_admission_wake(struct pod_admission *m)
{
    if (m != NULL && !m->close.begun)
        loop_timer_start(&m->a->env->loop, &m->timer, 0);
}

/* Returns its pod. */
static struct pod *candidate_remove(struct pod_admission *m, struct candidate *c)
{
    struct pod *p = c->pod;
    (void)map_remove(&m->candidates, slice_str(p->uid));
    list_remove(&c->link);
    mem_free(c->status);
    mem_free(c);
    return p;
}

static void admit(struct pod_admission *m, struct candidate *c)
{
    struct pod *p = candidate_remove(m, c);
    agent_run(m->a, p->uid, p);
}

/* --- the node --- */

struct json *pod_admission_node_object(const struct pod_admission *m, struct json_doc *d)
{
    struct json *node = NULL;
    const struct object *o = m == NULL ? NULL : informer_get(m->nodes, slice_str(m->a->name));
    return o != NULL && json_parse(d, bytes_slice(o->json), &node, NULL) == 0 ? node : NULL;
}

/* Until the Node is registered and has a status, this uses the status that the agent is about to report. */
static struct json *node_as_read(const struct pod_admission *m, struct json_doc *d)
{
    const struct report_facts *facts = &m->a->report_options.facts;
    struct json *node = NULL;
    if (m->read_node.size == 0 || json_parse(d, buf_slice(&m->read_node), &node, NULL) < 0)
        node = report_node(d, facts);
    report_put_allocatable(d, json_ensure_object(d, node, "status"), facts);
    return node;
}

/* The scheduler reuses the resources of a pod that the API omits, or that any client has marked as terminated. */
static bool is_active(const struct pod_admission *m, const struct pod_worker *w)
{
    if (pod_worker_is_over(w))
        return false;
    const struct pod *p = pod_worker_pod(w);
    SCOPED_TEXT char *key = mem_printf("%s/%s", p->namespace, p->name);
    const struct object *o = informer_get(m->a->pods, slice_str(key));
    return p->is_static || (o != NULL && !o->ended);
}

/* The node without `p`. */
static struct pod_admission_node node_for(struct pod_admission *m, const struct pod *p, const struct json *object,
                                          struct json_doc *d)
{
    const struct nodeagent *a = m->a;
    const struct pod **pods = json_doc_alloc(d, (a->workers.size + 1) * sizeof(const struct pod *));
    struct pod_admission_node node = {
        .object = object,
        .plugin_resources = json_get(devices_resources(a->devices, d), "capacity"),
        .apparmor = a->report_options.facts.host.apparmor,
        .unsafe_sysctls = a->unsafe_sysctls,
        .memory_pressure = evictor_pressure(a->evictor, EVICTION_MEMORY),
        .disk_pressure = evictor_pressure(a->evictor, EVICTION_DISK) || evictor_pressure(a->evictor, EVICTION_INODES),
        .pid_pressure = evictor_pressure(a->evictor, EVICTION_PIDS),
        .pods = pods,
    };
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        if (pod_worker_pod(e->value) != p && is_active(m, e->value))
            pods[node.pod_count++] = pod_worker_pod(e->value);
    return node;
}

static struct pod_admission_verdict evaluate(struct pod_admission *m, const struct pod *p, const struct json *object,
                                             struct arena *arena)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct pod_admission_node node = node_for(m, p, object, d);
    return pod_admission_decide(p, &node, arena);
}

static void on_node(void *arg, struct object *old, struct object *new)
{
    struct pod_admission *m = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    (void)old;
    if (new != NULL && m->a->report != NULL && !m->a->close.begun &&
        report_put_extended(d, json_new_object(d), pod_admission_node_object(m, d)))
        report_changed(m->a->report);
}

/* --- calls, one at a time --- */

static void on_informer_closed(void *arg)
{
    struct pod_admission *m = arg;
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&m->candidates, &i)) != NULL;)
        pod_free(candidate_remove(m, e->value));
    map_release(&m->candidates);
    buf_release(&m->read_node);
    closing_free(m->close, m);
}

static void call_ended(struct pod_admission *m, bool succeeded, const struct err *why)
{
    m->calling = false;
    if (m->close.begun) {
        informer_close(m->nodes, on_informer_closed, m);
        return;
    }
    if (!succeeded) {
        log_warn(m->a->env->log, "a request for the admission of a pod failed; retrying", "why=%s", why->message);
        m->retry_at_ms = now_ms(m) + RETRY_MS;
    }
    pod_admission_wake(m);
}

static void on_node_read(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct pod_admission *m = call->data;
    const bool is_known = status == 0 || status == ERR_NOT_FOUND;
    if (is_known)
        buf_reset(&m->read_node);
    if (status == 0)
        buf_append_slice(&m->read_node, body);
    LIST_FOR_EACH(at, &m->queue)
    {
        struct candidate *c = container_of(at, struct candidate, link);
        if (c->state == CHECKING)
            move(c, is_known ? CHECKED : QUEUED);
    }
    call_ended(m, is_known, why);
}

static void node_read(struct pod_admission *m)
{
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", m->a->name);
    LIST_FOR_EACH(at, &m->queue)
    {
        struct candidate *c = container_of(at, struct candidate, link);
        if (c->state == QUEUED)
            move(c, CHECKING);
    }
    m->calling = true;
    m->call = (struct kube_call){.done = on_node_read, .data = m};
    kube_get(m->a->client, &m->call, path);
}

/* After a failed write the pod moves to the end of the list, so that it blocks no other. */
static void on_status_written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct pod_admission *m = call->data;
    struct candidate *c = map_get(&m->candidates, slice_str(m->writing));
    const bool is_done = status == 0 || status == ERR_NOT_FOUND || c == NULL;
    (void)body;
    if (c != NULL) {
        list_remove(&c->link);
        list_init(&c->link);
    }
    if (!is_done)
        list_push_back(&m->rejected, &c->link);
    mem_free(m->writing);
    m->writing = NULL;
    call_ended(m, is_done, why);
}

static void status_write(struct pod_admission *m, const struct candidate *c)
{
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%s/pods/%s/status", c->pod->namespace, c->pod->name);
    m->calling = true;
    m->writing = mem_strdup(c->pod->uid);
    m->call = (struct kube_call){.done = on_status_written, .data = m};
    kube_patch(m->a->client, &m->call, path, KUBE_PATCH_MERGE, slice_str(c->status));
}

/* --- verdicts --- */

static void reject(struct pod_admission *m, struct candidate *c, const struct pod_admission_verdict *v,
                   struct arena *arena)
{
    const struct pod *p = c->pod;
    const struct events_subject subject = {"Pod", p->namespace, p->name, p->uid, NULL};
    struct json_doc *d = json_doc_new();
    struct json *patch = json_new_object(d), *status = json_ensure_object(d, patch, "status");
    struct buf text = {0};
    json_set_str(d, json_ensure_object(d, patch, "metadata"), "uid", p->uid);
    json_set_str(d, status, "phase", "Failed");
    if (p->generation > 0)
        json_set_int(d, status, "observedGeneration", p->generation);
    json_set_str(d, status, "reason", v->reason);
    json_set_str(d, status, "message", arena_printf(arena, "Pod was rejected: %s", v->message));
    json_set(d, status, "conditions", json_new_null(d));
    json_set_time(d, status, "startTime", clock_wall_ms(&m->a->env->clock) * 1000);
    json_print(patch, &text);
    json_doc_free(d);
    c->status = text.data;
    move(c, REJECTED);
    list_remove(&c->link);
    list_push_back(&m->rejected, &c->link);
    log_info(m->a->env->log, "pod rejected", "pod=%s/%s reason=%s", p->namespace, p->name, v->reason);
    events_post(m->a->events, &subject, true, v->reason, "%s", v->message);
}

/* Returns the longest grace period. */
static int64_t preempt(struct pod_admission *m, const struct pod *p, const struct pod_admission_verdict *v)
{
    int64_t grace_ms = 0;
    for (size_t i = 0; i < v->victim_count; i++) {
        const struct pod *victim = v->victims[i];
        log_warn(m->a->env->log, "pod preempted", "pod=%s/%s for=%s/%s", victim->namespace, victim->name, p->namespace,
                 p->name);
        grace_ms = MAX(grace_ms, victim->grace_ms);
        pod_worker_end(map_get(&m->a->workers, slice_str(victim->uid)), POD_STATUS_PREEMPTING, PREEMPTED,
                       victim->grace_ms);
    }
    return grace_ms;
}

static bool victims_remain(const struct pod_admission *m)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&m->a->workers, &i)) != NULL;)
        if (pod_worker_is_being_evicted(e->value))
            return true;
    return false;
}

/* False: this candidate and those behind it must wait. */
static bool decide(struct pod_admission *m, struct candidate *c)
{
    struct arena arena = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *node = c->state == CHECKED ? node_as_read(m, d) : pod_admission_node_object(m, d);
    const struct pod_admission_verdict v =
        node == NULL ? (struct pod_admission_verdict){0} : evaluate(m, c->pod, node, &arena);
    const bool fits = node != NULL && v.reason == NULL && v.victim_count == 0, goes_on = fits || c->state == CHECKED;
    if (fits) {
        admit(m, c);
    } else if (c->state == CHECKED && v.reason != NULL) {
        reject(m, c, &v, &arena);
    } else if (c->state == CHECKED) {
        c->preempts_until_ms = now_ms(m) + (uint64_t)preempt(m, c->pod, &v) + PREEMPTION_EXTRA_MS;
        move(c, PREEMPTING);
    }
    arena_clear(&arena);
    return goes_on;
}

/* Decides one pod per event-loop iteration. */
static void on_timer(struct timer *t)
{
    struct pod_admission *m = container_of(t, struct pod_admission, timer);
    struct candidate *c = list_empty(&m->queue) ? NULL : container_of(m->queue.next, struct candidate, link);
    const uint64_t now = now_ms(m);
    uint64_t again_at_ms = UINT64_MAX;
    bool wants_node = false;
    if (m->a->close.begun || !informer_synced(m->a->pods)) /* running pods must be counted first */
        return;
    if (c != NULL && c->state == PREEMPTING) {
        const bool waits = now < c->preempts_until_ms && victims_remain(m);
        again_at_ms = waits ? c->preempts_until_ms : now;
        if (!waits)
            admit(m, c);
    } else if (c != NULL && c->state != CHECKING) {
        wants_node = !decide(m, c);
        again_at_ms = wants_node ? UINT64_MAX : now;
    }
    if (!m->calling && (wants_node || !list_empty(&m->rejected))) {
        if (now < m->retry_at_ms)
            again_at_ms = MIN(again_at_ms, m->retry_at_ms);
        else if (wants_node)
            node_read(m);
        else
            status_write(m, container_of(m->rejected.next, struct candidate, link));
    }
    if (again_at_ms != UINT64_MAX)
        loop_timer_start(&m->a->env->loop, t, again_at_ms - now);
}

/* --- pod updates --- */

static void enqueue(struct pod_admission *m, const struct object *o, struct pod *p)
{
    struct candidate *c = NEW(struct candidate);
    struct list *next = &m->queue;
    *c = (struct candidate){.state = QUEUED, .pod = p, .created_us = o->created_us};
    for (; !informer_synced(m->a->pods) && next->prev != &m->queue; next = next->prev) /* the API lists pods by name */
        if (container_of(next->prev, struct candidate, link)->created_us <= c->created_us)
            break;
    list_push_back(next, &c->link);
    (void)map_put(&m->candidates, slice_str(p->uid), c);
    pod_admission_wake(m);
}

void pod_admission_gone(struct pod_admission *m, const char *uid)
{
    struct candidate *c = map_get(&m->candidates, slice_str(uid));
    if (c == NULL)
        return;
    pod_free(candidate_remove(m, c));
    pod_admission_wake(m);
}

void pod_admission_update(struct pod_admission *m, const struct object *o, struct pod *p)
{
    struct candidate *c = map_get(&m->candidates, slice_str(o->uid));
    const bool has_worker = agent_worker(m->a, o->uid) != NULL;
    const bool was_accepted = has_worker || json_at(p->tree, "status.startTime") != NULL;
    if (o->ended && !o->deleting && !has_worker) { /* it has nothing on this node */
        pod_admission_gone(m, o->uid);
        pod_free(p);
    } else if (o->deleting || was_accepted) {
        pod_admission_gone(m, o->uid);
        agent_run(m->a, o->uid, p);
    } else if (c != NULL) {
        pod_free(c->pod);
        c->pod = p;
    } else {
        enqueue(m, o, p);
    }
}

/* The pod without its spec, which is enough to reject it and to confirm its deletion. NULL: its name is invalid. */
static struct pod *without_spec(const struct object *o)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree, *spec;
    SCOPED(buf_release) struct buf text = {0};
    struct pod *p = NULL;

    if (json_parse(d, bytes_slice(o->json), &tree, NULL) == 0 &&
        json_parse(d, SLICE("{\"containers\":[{\"name\":\"unknown\"}]}"), &spec, NULL) == 0) {
        json_set(d, tree, "spec", spec);
        json_print(tree, &text);
        (void)pod_parse(buf_slice(&text), &p, NULL);
    }

    return p;
}

bool pod_admission_refuse(struct pod_admission *m, const struct object *o, const struct err *why)
{
    struct pod *p = agent_worker(m->a, o->uid) == NULL ? without_spec(o) : NULL;
    if (p == NULL)
        return false;
    if (o->ended) {
        pod_admission_update(m, o, p);
        return true;
    }

    if (map_get(&m->candidates, slice_str(o->uid)) == NULL)
        enqueue(m, o, p);
    else
        pod_free(p);

    struct arena arena = {0};
    struct candidate *c = map_get(&m->candidates, slice_str(o->uid));
    if (c->state != REJECTED)
        reject(m, c, &(struct pod_admission_verdict){.reason = "Unsupported", .message = why->message}, &arena);
    arena_clear(&arena);
    pod_admission_wake(m);
    return true;
}

void pod_admission_static(struct pod_admission *m, const struct pod *p)
{
    struct arena arena = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node = pod_admission_node_object(m, d);
    if (node != NULL && informer_synced(m->a->pods)) {
        report_put_allocatable(d, json_ensure_object(d, node, "status"), &m->a->report_options.facts);
        const struct pod_admission_verdict v = evaluate(m, p, node, &arena);
        (void)preempt(m, p, &v); /* a static pod does not wait for the victims */
    }
    arena_clear(&arena);
}

enum pod_resize pod_admission_resize(struct pod_admission *m, const struct pod *p, enum pod_resize by_room, char *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = pod_admission_node_object(m, d);
    if (by_room == POD_RESIZE_INFEASIBLE || object == NULL || m->a->close.begun || !informer_synced(m->a->pods))
        return by_room;

    SCOPED(arena_clear) struct arena arena = {0};
    report_put_allocatable(d, json_ensure_object(d, object, "status"), &m->a->report_options.facts);
    const struct pod_admission_node node = node_for(m, p, object, d);
    const struct pod_admission_verdict v =
        pod_admission_decide_resize(p, &node, by_room == POD_RESIZE_DEFERRED, &arena);
    if (v.reason == NULL) {
        (void)preempt(m, p, &v); /* the worker asks again */
        return by_room;
    }

    if (by_room == POD_RESIZE_GRANTED)
        (void)snprintf(why, ERR_MESSAGE_MAX, "%s", v.message);
    return POD_RESIZE_DEFERRED;
}

/* --- life cycle --- */

struct pod_admission *pod_admission_new(struct nodeagent *a)
{
    struct pod_admission *m = NEW(struct pod_admission);
    SCOPED_TEXT char *selector = mem_printf("metadata.name=%s", a->name);
    const struct informer_options nodes = {
        .path = "/api/v1/nodes", .field_selector = selector, .changed = on_node, .arg = m};
    m->a = a;
    list_init(&m->queue);
    list_init(&m->rejected);
    timer_init(&m->timer, on_timer);
    m->nodes = informer_new(a->client, &nodes);
    return m;
}

void pod_admission_close(struct pod_admission *m, void (*closed)(void *arg), void *arg)
{
    closing_begin(&m->close, closed, arg);
    loop_timer_stop(&m->a->env->loop, &m->timer);
    if (m->calling)
        kube_cancel(m->a->client, &m->call);
    else
        informer_close(m->nodes, on_informer_closed, m);
}
