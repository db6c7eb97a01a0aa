/* Writes a pod's status whenever it has changed, with one call in flight. */
#include "common/base.h"
#include "nodeagent/worker/worker_status.h"

#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/kube/object.h"
#include "common/kube/path.h"
#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/worker/pod_recall.h"
#include "nodeagent/worker/worker.h"

#define REPLACEMENT_MS 5000  /* after this, the status shows that a replaced container has no successor yet */
#define LAST_STATUS_TRIES 10 /* then a pod is deleted without its final status */

static void on_write_timer(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, status.timer);
    worker_status_write(w);
    if (w->action.kind == POD_CONFIRM) /* there may be nothing left to write */
        worker_wake(w);
}

static const struct json *newest_object(const struct pod_worker *w)
{
    return w->pod->is_static ? w->status.mirror_object : worker_newest_pod(w)->tree;
}

/* The control plane marks the pods of an unreachable node, and a write that was given up can arrive after a later one. */
void worker_status_forget_replaced(struct pod_worker *w)
{
    if (w->status.written == NULL || w->status.writing || w->closing ||
        !pod_status_is_replaced(newest_object(w), w->status.stored))
        return;

    mem_free(w->status.written);
    w->status.written = NULL;
    if (w->status.was_replaced && !timer_armed(&w->status.timer)) /* the other writer may do the same */
        loop_timer_start(&w->o->env->loop, &w->status.timer, API_RETRY_MS);
    w->status.was_replaced = true;
}

static void note_accepted(struct pod_worker *w, struct slice response)
{
    struct worker_status *s = &w->status;
    s->stored = pod_status_mark(response);
    /* Another write has changed the phase just before this one. */
    const bool lacks_phase = s->omitted_phase != 0 && pod_status_lacks_phase(s->stored, s->omitted_phase);

    s->may_be_stale = false;
    mem_free(s->written);
    s->written = lacks_phase ? NULL : mem_slice_dup(buf_slice(&s->sending));
    buf_release(&s->sending); /* it has room for more, and pods are many */
}

static void on_written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->status.writing = false;
    const bool was_stale = w->status.may_be_stale && status == ERR_CONFLICT;
    if (status < 0 && w->action.kind == POD_CONFIRM)
        w->status.last_tries = status == ERR_NOT_FOUND ? LAST_STATUS_TRIES : w->status.last_tries + 1;
    if (status == 0)
        note_accepted(w, body);

    worker_status_forget_replaced(w);
    if (status == 0) {
        worker_status_write(w);
    } else if (was_stale || (status != ERR_NOT_FOUND && status != ERR_CANCELED && status != ERR_CONFLICT)) {
        log_warn(w->o->env->log, "cannot update the status of a pod; retrying", "pod=%s/%s why=%s", w->pod->namespace,
                 w->pod->name, why->message);
        loop_timer_start(&w->o->env->loop, &w->status.timer, API_RETRY_MS);
    }
    if ((w->state == WORKER_OVER || w->action.kind == POD_CONFIRM) && !w->closing)
        worker_wake(w);
    worker_notify_ended(w);
    worker_check_closed(w);
}

/* Transition times must not move because a status is built again: what was written last is the base. */
static const struct json *previous_status(struct pod_worker *w, struct json_doc *d)
{
    struct json *body;
    if (w->status.written != NULL && json_parse(d, slice_str(w->status.written), &body, NULL) == 0)
        return json_get(body, "status");
    return json_get(newest_object(w), "status");
}

struct json *worker_status_build(struct pod_worker *w, struct json_doc *d)
{
    struct pod_status_options o = {
        .pod = w->pod,
        .observed = &w->observed,
        .features = w->o->runtime->features,
        .device_health = devices_health(w->o->devices, w->pod, d),
        .host_ip = w->o->host_ip,
        .now_ms = clock_wall_ms(&w->o->env->clock),
        .accepted_ms = w->status.accepted_ms,
        .previous = previous_status(w, d),
    };
    return pod_status_build(&o, d);
}

static void status_build(struct pod_worker *w, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *body = json_new_object(d);
    json_set_str(d, json_ensure_object(d, body, "metadata"), "uid", w->pod->is_static ? w->status.mirror : w->uid);
    json_set(d, body, "status", worker_status_build(w, d));
    json_print(body, out);
}

/* As a kubelet's, a patch has the phase only if that changes. Otherwise one that arrives late would undo a final phase. */
static void omit_stored_phase(struct pod_worker *w, struct json *status)
{
    const struct slice phase = json_string_at(status, "phase");
    if (!pod_status_omits_phase(newest_object(w), w->status.stored, w->pod->is_static, phase))
        return;

    w->status.omitted_phase = hash_bytes(phase);
    (void)json_remove(status, "phase"); /* every status has one */
}

/* A lagging watch can show a version from before the end of an earlier worker. This one then finds no containers, and
 * would replace the final phase with Failed. */
static void status_send(struct pod_worker *w, const char *path)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    SCOPED(buf_release) struct buf patch = {0};

    w->status.omitted_phase = 0;
    if (json_parse(d, buf_slice(&w->status.sending), &body, NULL) == 0) {
        pod_status_to_patch(d, json_get(body, "status"));
        omit_stored_phase(w, json_get(body, "status"));
        if (w->status.may_be_stale)
            json_set_string(d, json_get(body, "metadata"), "resourceVersion",
                            json_string_at(newest_object(w), "metadata.resourceVersion"));
        json_print(body, &patch);
        kube_patch(w->o->client, &w->status.call, path, KUBE_PATCH_STRATEGIC, buf_slice(&patch));
    } else { /* a runtime's message is not UTF-8, which the API server decides on */
        kube_patch(w->o->client, &w->status.call, path, KUBE_PATCH_MERGE, buf_slice(&w->status.sending));
    }
}

/* A kubelet stops a container and starts its successor between two writes, so that the pod stays Ready. */
static void hold_status_while_replacing(struct pod_worker *w)
{
    if (w->closing || w->pod == NULL || w->status.replacing == (!w->gone && pod_is_replacing(w->pod, &w->observed)))
        return;
    w->status.replacing = !w->status.replacing;
    if (w->status.replacing)
        loop_timer_start(&w->o->env->loop, &w->status.timer, REPLACEMENT_MS);
    else
        loop_timer_stop(&w->o->env->loop, &w->status.timer);
}

static bool is_settled(const struct pod_worker *w) { return w->observed.terminal && w->observed.imposed_phase == NULL; }

struct json *pod_worker_object(struct pod_worker *w, struct json_doc *d)
{
    if (w->pod == NULL || w->gone)
        return NULL;

    struct json *pod = json_copy(d, worker_newest_pod(w)->tree), *status = json_ensure_object(d, pod, "status");
    for (struct json_iterator at = json_iterate(is_settled(w) ? NULL : worker_status_build(w, d)); json_next(&at);)
        json_set_slice(d, status, at.key, json_copy(d, at.value));
    return pod;
}

void worker_status_write(struct pod_worker *w)
{
    if (w->o->changed != NULL)
        w->o->changed(w->o->arg, w->uid);
    hold_status_while_replacing(w);
    if (w->status.writing || w->closing || w->gone || w->pod == NULL || is_settled(w) ||
        timer_armed(&w->status.timer) || (w->pod->is_static && w->status.mirror == NULL) ||
        (w->status.may_be_stale && pod_status_is_final(newest_object(w))))
        return;
    buf_reset(&w->status.sending);
    status_build(w, &w->status.sending);
    if (w->status.written != NULL && slice_is(buf_slice(&w->status.sending), w->status.written)) {
        buf_release(&w->status.sending);
        return;
    }
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%s/pods/%s/status", w->pod->namespace, w->pod->name);
    w->status.writing = true;
    w->status.call = (struct kube_call){.done = on_written, .data = w};
    status_send(w, path);
}

bool worker_status_delays_deletion(const struct pod_worker *w)
{
    return (w->status.writing || timer_armed(&w->status.timer)) && w->status.last_tries < LAST_STATUS_TRIES;
}

void pod_worker_mirrored(struct pod_worker *w, const char *uid)
{
    if (w->status.mirror != NULL && strcmp(w->status.mirror, uid) == 0)
        return;
    mem_free(w->status.mirror);
    mem_free(w->status.written);
    w->status.mirror = mem_strdup(uid);
    w->status.written = NULL;
    worker_wake(w);
}

void pod_worker_mirror_changed(struct pod_worker *w, const struct object *mirror)
{
    if (w == NULL || w->pod == NULL)
        return;

    const bool is_first = w->status.mirror_doc == NULL;
    json_doc_free(w->status.mirror_doc);
    w->status.mirror_doc = json_doc_new();
    w->status.mirror_object = object_tree(mirror, w->status.mirror_doc);

    if (is_first)
        pod_recall_probes(w->pod, json_get(w->status.mirror_object, "status"), &w->observed);
    worker_status_forget_replaced(w);
    worker_wake(w);
}

static void impose_phase(struct pod_worker *w)
{
    const bool has_failed = slice_is(json_string_at(newest_object(w), "status.phase"), "Failed");
    w->observed.terminal = true;
    w->observed.imposed_phase = has_failed ? "Failed" : "Succeeded";
}

/* Controllers replace a pod with a final phase, so it must stop, whichever writer has set that phase. */
void worker_status_follow_phase(struct pod_worker *w)
{
    if (!w->pod->is_static && pod_status_is_final(newest_object(w)) && !pod_is_over(w->pod, &w->observed))
        impose_phase(w);
}

/* An agent writes a final phase only after the sandbox has stopped, so with a sandbox it is another writer's. */
void worker_status_adopt(struct pod_worker *w)
{
    const struct json *sandbox = condition_find(json_get(w->pod->tree, "status"), "PodReadyToStartContainers");
    const bool shows_sandbox = slice_is(json_string_at(sandbox, "status"), "True");

    w->observed.terminal = pod_status_is_final(w->pod->tree);
    if (w->observed.terminal && shows_sandbox && w->found.has_sandbox && !w->pod->is_static)
        impose_phase(w);
}

void worker_status_init(struct pod_worker *w) { timer_init(&w->status.timer, on_write_timer); }

void worker_status_release(struct pod_worker *w)
{
    json_doc_free(w->status.mirror_doc);
    mem_free(w->status.written);
    buf_release(&w->status.sending);
    mem_free(w->status.mirror);
}
