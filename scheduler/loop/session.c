#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/informer.h"
#include "common/kube/client/informer_accept.h"
#include "common/kube/client/informer_catch_up.h"
#include "common/kube/client/workqueue.h"
#include "common/kube/lean_watch.h"
#include "common/kube/resource_claim.h"
#include "common/mem.h"
#include "scheduler/loop/backlog.h"
#include "scheduler/loop/binding.h"
#include "scheduler/loop/reduce.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/loop/metrics.h"
#include "scheduler/loop/report.h"
#include "scheduler/loop/session.h"
#include "scheduler/cycle/why.h"

#include <stdlib.h>

#define SCHEDULER_BINDINGS_MAX 64 /* under way at once, those left out that wait for their volumes */
/* A pod that fits nowhere is looked at again soon after something that may help it, and, should that have been
 * overlooked, at least so often. */
#define SCHEDULER_WAKE_MS 200
#define SCHEDULER_WAKE_PODS_PER_MS 100 /* limits the passes over a large backlog that new pods cause */
#define SCHEDULER_FLUSH_MS 300000

#define CONTINUATION_REST 4 /* a cycle that ran out of time continues after so many times its duration */

enum { PODS, NODES, NAMESPACES, BUDGETS, SERVICES, ATTACHMENTS, CLAIMS, VOLUMES, CLASSES, DRIVERS, DRIVER_NODES, CAPACITIES, DEVICE_CLAIMS, DEVICE_CLASSES, DEVICE_SLICES, DEVICE_RULES, INFORMERS };

struct scheduler_session {
    struct env *env;
    struct kube_client *client;
    const struct scheduler_config *config;
    struct snapshot snapshot;
    struct informer *informers[INFORMERS];
    struct workqueue *queue;
    struct backlog backlog;
    struct bindings bindings;
    struct reporter reporter;
    struct consultations consultations;
    struct map advice; /* pod key → what extenders have just said of it */
    struct why_teller teller;
    struct scheduler_metrics metrics;
    struct timer wake, flush;
    uint64_t quiet_until_ms; /* for warn_of_overrun */
    uint64_t woken_ms;
    bool leads, is_paused, has_begun; /* has_begun: its caches have been ready in this term */
    uint64_t term_version; /* the caches must have reached it before the first decision */
    size_t informers_open;
    size_t replacing; /* caches that hold a part of a new list */
    struct deferred closed_turn;
    struct closing close;
};

static void end_if_closed(void *arg)
{
    struct scheduler_session *s = arg;
    if (s->close.begun && s->informers_open == 0 && list_empty(&s->bindings.all) && list_empty(&s->reporter.open) &&
        list_empty(&s->consultations.open))
        loop_defer(&s->env->loop, &s->closed_turn);
}

static uint64_t now_ms(const struct scheduler_session *s) { return clock_monotonic_ms(&s->env->clock); }

static uint64_t now_ns(const struct scheduler_session *s) { return clock_monotonic_ns(&s->env->clock); }

static void wake(struct timer *t)
{
    struct scheduler_session *s = container_of(t, struct scheduler_session, wake);
    s->woken_ms = now_ms(s);
    s->metrics.incoming[INCOMING_CHANGE] += backlog_wake(&s->backlog, false, s->queue, now_ms(s));
}

/* Something changed that may help; what changes with it is waited for. */
static void wake_soon(struct scheduler_session *s)
{
    if (!timer_armed(&s->wake) && s->backlog.pods.size > 0)
        loop_timer_start(&s->env->loop, &s->wake, SCHEDULER_WAKE_MS);
}

/* Before a new pod is queued, so that it does not take what older ones have waited for. */
static void wake_now(struct scheduler_session *s)
{
    if (!timer_armed(&s->wake) || now_ms(s) - s->woken_ms < s->backlog.pods.size / SCHEDULER_WAKE_PODS_PER_MS)
        return;
    loop_timer_stop(&s->env->loop, &s->wake);
    wake(&s->wake);
}

static int64_t priority_of(const struct object *pod)
{
    static const char *const paths[] = {"spec.priority"};
    struct slice text = {NULL, 0};
    return json_pick(bytes_slice(pod->json), paths, 1, &text, NULL) == 0 && text.size > 0 ? strtoll(text.data, NULL, 10)
                                                                                          : 0;
}

/* NULL: the pod is gone or bound, or the session is closing. */
static struct object *unbound_pod(const struct scheduler_session *s, struct slice key)
{
    struct object *pod = s->close.begun ? NULL : informer_get(s->informers[PODS], key);
    return pod != NULL && pod->node.size == 0 ? pod : NULL;
}

static void queue_after(struct scheduler_session *s, const struct object *pod, uint64_t delay_ms)
{
    workqueue_add_after(s->queue, slice_str(pod->key), delay_ms);
    workqueue_rank(s->queue, slice_str(pod->key), priority_of(pod));
}

/* The pods below that priority that are nominated for the node get another cycle. */
static void retry_nominees(struct scheduler_session *s, const char *node, int64_t priority)
{
    if (s->snapshot.nominees.count == 0)
        return;
    const struct node_info *n = map_get(&s->snapshot.nodes, slice_str(node));
    LIST_FOR_EACH(at, &n->pods) {
        const struct placed_pod *p = container_of(at, struct placed_pod, link);
        const struct object *pod = p->nominated && p->priority < priority ? unbound_pod(s, slice_str(p->key)) : NULL;
        if (pod != NULL)
            queue_after(s, pod, backlog_delay_ms(&s->backlog, p->key, now_ms(s)));
    }
}

/* Another cycle repeats the write if it is still needed. */
static void report_failed(void *arg, struct slice key, int status)
{
    struct scheduler_session *s = arg;
    struct placed_pod *victim = map_get(&s->snapshot.placed, key);
    const struct object *pod = unbound_pod(s, key);
    if (victim != NULL && victim->preempted && !victim->deleting) {
        victim->preempted = false;
        retry_nominees(s, victim->node->name, INT64_MAX);
    } else if (pod != NULL) {
        queue_after(s, pod, status == ERR_CONFLICT ? s->config->backoff_min_ms : backlog_delay_ms(&s->backlog, pod->key, now_ms(s)));
    }
}

/* Tells once per reason, and keeps what it told up to date. */
static void tell_why(struct scheduler_session *s, const struct object *pod, const struct pod_info *info,
                     const char *text, const struct decision *d, bool news)
{
    struct told *told = backlog_told(&s->backlog, pod->key);
    if ((d->nominated == NULL || d->awaits) && report_is_open(&s->reporter, pod)) { /* bindings would wait behind outdated reasons */
        told->is_outdated = told->is_outdated || news;
        if (told->is_outdated)
            queue_after(s, pod, s->config->backoff_min_ms);
        return;
    }
    news = news || told->is_outdated;
    if (news)
        report_waiting(&s->reporter, pod, text, why_tell(&s->teller, pod, info, d, now_ms(s)), told);
    else if (report_may_be_old(&s->reporter, told))
        report_waiting_still(&s->reporter, pod, text, why_tell(&s->teller, pod, info, d, now_ms(s)), told);
    if (news || !report_is_shown(info->tree, text, d->nominated))
        report_unschedulable(&s->reporter, pod, d->failed ? "SchedulerError" : "Unschedulable", text, d->nominated);
}

/* Reserves the node while the victims terminate. A victim that still waits in PreBind only loses its node. */
static void preempt(struct scheduler_session *s, const struct object *pod, const struct pod_info *info,
                    const struct decision *d)
{
    snapshot_nominate(&s->snapshot, info, d->nominated);
    if (d->awaits)
        return;

    for (size_t i = 0; i < d->victim_count; i++) {
        struct placed_pod *victim = d->victims[i];
        if (victim->deleting || victim->preempted || bindings_preempt(&s->bindings, slice_str(victim->key)))
            continue;
        victim->preempted = true;
        report_preempted(&s->reporter, victim, pod, d->nominated);
    }
    retry_nominees(s, d->nominated, info->priority);
}

/* The writes may get lost, so the pod is tried again even if nothing changes. */
static void post_filter(struct scheduler_session *s, struct pod_info *info)
{
    struct api_writes writes = {0};
    framework_post_filter(&s->snapshot, info, &writes);
    report_writes(&s->reporter, &writes);
    if (writes.count > 0)
        workqueue_add_after(s->queue, slice_str(info->key), backlog_delay_ms(&s->backlog, info->key, now_ms(s)));
    api_writes_release(&writes);
}

/* The pod waits for something that may help. */
static void give_up_for_now(struct scheduler_session *s, const struct object *pod, struct pod_info *info,
                            const struct decision *d)
{
    struct buf text = {0};
    scheduler_metrics_ended(&s->metrics, slice_str(pod->key), d->failed ? ATTEMPT_ERROR : ATTEMPT_UNSCHEDULABLE, now_ns(s));
    decision_text(d, &text);
    const bool news = backlog_put(&s->backlog, pod->key, text.data, d, info, now_ms(s));
    tell_why(s, pod, info, text.data, d, news);
    if (d->nominated != NULL)
        preempt(s, pod, info, d);
    else
        post_filter(s, info);
    buf_release(&text);
}

/* It had a node, and lost it before it was bound: another cycle decides anew. */
static void try_again(struct scheduler_session *s, const struct object *tried, const char *reason)
{
    const struct object *pod = unbound_pod(s, slice_str(tried->key));
    if (pod == NULL || strcmp(pod->uid, tried->uid) != 0)
        return;

    scheduler_metrics_ended(&s->metrics, slice_str(pod->key), ATTEMPT_ERROR, now_ns(s));
    const bool news = backlog_put(&s->backlog, pod->key, reason, NULL, NULL, now_ms(s));
    if (news)
        report_event(&s->reporter, pod, "Warning", "FailedScheduling", reason, NULL);
    if (!report_is_open(&s->reporter, pod) || news)
        report_unschedulable(&s->reporter, pod, "SchedulerError", reason, NULL);
    queue_after(s, pod, backlog_delay_ms(&s->backlog, pod->key, now_ms(s)));
}

static void tell_bound(struct scheduler_session *s, const struct binding *b)
{
    char *message = mem_printf("Successfully assigned %s to %s", b->pod->key, b->node);
    struct buf why = {0};
    scheduler_metrics_ended(&s->metrics, slice_str(b->pod->key), ATTEMPT_SCHEDULED, now_ns(s));
    backlog_remove(&s->backlog, slice_str(b->pod->key));
    why_there(b->info->choice, &why);
    if (!s->close.begun)
        report_scheduled(&s->reporter, b->info, message, why.data);
    mem_free(message);
    buf_release(&why);
}

static void awaits_devices(void *arg, const struct binding *b)
{
    struct scheduler_session *s = arg;
    char *message = mem_printf("waiting for binding conditions for device on node %s", b->node);
    report_event(&s->reporter, b->pod, "Normal", "BindingConditionsPending", message, NULL);
    mem_free(message);
}

static void binding_ended(void *arg, const struct binding *b, int status, const struct err *why)
{
    struct scheduler_session *s = arg;
    /* Gone or bound by somebody else: the cache will show it. A webhook may refuse with these codes too. */
    const bool over = b->prepared && (status == ERR_NOT_FOUND || status == ERR_CONFLICT);
    const bool failed = status != 0 && status != ERR_CANCELED && !over;
    if (status == 0) {
        tell_bound(s, b);
    } else if (failed) {
        if (!b->waited)
            log_warn(s->env->log, "binding failed", "pod=%s node=%s reason=\"%s\"", b->pod->key, b->node, why->message);
        try_again(s, b->pod, why->message);
    } else if (over) {
        queue_after(s, b->pod, s->config->backoff_max_ms);
    }
    if (!b->waited)
        workqueue_done(s->queue, slice_str(b->pod->key), true);
    if (status != 0 && !s->close.begun) {
        backlog_given_back(&s->backlog, b->info);
        wake_soon(s);
    }
}

static void binding_stalled(void *arg, const struct binding *b)
{
    struct scheduler_session *s = arg;
    workqueue_done(s->queue, slice_str(b->pod->key), true);
}

/* Is it ours to schedule? */
static bool pending(const struct scheduler_session *s, const struct object *pod, const struct json *tree)
{
    struct slice phase = json_string_at(tree, "status.phase");
    return !pod->deleting && json_string_at(tree, "spec.nodeName").size == 0 &&
           scheduler_config_find(s->config, json_string_at(tree, "spec.schedulerName")) != NULL &&
           !slice_is(phase, "Succeeded") && !slice_is(phase, "Failed") &&
           json_size(json_at(tree, "spec.schedulingGates")) == 0;
}

static void warn_of_overrun(struct scheduler_session *s)
{
    char *namespace = s->snapshot.groups.overrun;
    if (namespace[0] == '\0' || now_ms(s) < s->quiet_until_ms)
        return;
    log_warn(s->env->log, "a namespace has too many affinity terms for other namespaces, and some are ignored", "namespace=%s", namespace);
    s->quiet_until_ms = now_ms(s) + SCHEDULER_FLUSH_MS;
    namespace[0] = '\0';
}

/* True when the pod's key is held by its binding, or by who is asked about it, from now on. Takes `d` and `advice`. */
static bool place(struct scheduler_session *s, struct object *pod, struct json_doc *d, const struct json *tree,
                  struct advice *advice, const struct node_info *nominated)
{
    struct pod_info info;
    struct decision decision;
    const uint64_t begun_ns = now_ns(s);
    s->snapshot.wall_us = clock_wall_ms(&s->env->clock) * 1000;
    pod_info_read(&s->snapshot, &info, pod, tree);
    info.profile = scheduler_config_find(s->config, json_string_at(tree, "spec.schedulerName"));
    info.shape = info.shape * 31 + (uint64_t)(info.profile - s->config->profiles);
    info.advice = advice;
    if (nominated != NULL && nominated->known) /* the status may not show it yet */
        info.nominated = nominated;
    const uint32_t held_by = framework_pre_enqueue(&s->snapshot, &info);
    if (held_by != 0) {
        backlog_hold(&s->backlog, &info);
        scheduler_metrics_gated(&s->metrics, slice_str(pod->key), held_by);
        advice_free(advice);
        pod_info_release(&info);
        json_doc_free(d);
        return false;
    }
    if (advice == NULL && consult(&s->consultations, &s->snapshot, &info)) {
        if (nominated != NULL) /* other pods have their cycles meanwhile */
            snapshot_nominate(&s->snapshot, &info, nominated->name);
        pod_info_release(&info);
        json_doc_free(d);
        return true;
    }
    schedule_cycle(&s->snapshot, &info, random_u64(&s->env->random), &decision);
    backlog_charge(&s->backlog, &info, now_ms(s));
    warn_of_overrun(s);
    if (decision.nominated != NULL && !decision.awaits && advice != NULL && advice->victims == NULL &&
        consult_victims(&s->consultations, &s->snapshot, &info, advice)) {
        decision_release(&decision);
        pod_info_release(&info);
        json_doc_free(d);
        return true;
    }
    scheduler_metrics_decided(&s->metrics, slice_str(pod->key), &decision, begun_ns, now_ns(s));
    const char *reason = decision.node == NULL ? NULL : framework_reserve(&s->snapshot, &info, decision.node);
    if (decision.node != NULL && reason == NULL) {
        snapshot_assume(&s->snapshot, &info, decision.node);
        retry_nominees(s, decision.node, info.priority);
        info.advice = NULL; /* it has been followed */
        advice_free(advice);
        return !binding_start(&s->bindings, pod, &info, d, decision.node);
    }
    backlog_note_cycle(&s->backlog, pod->key, now_ns(s) - begun_ns);
    if (decision.unfinished && backlog_continue(&s->backlog, pod->key))
        workqueue_add_after(s->queue, slice_str(pod->key), (now_ns(s) - begun_ns) * CONTINUATION_REST / 1000000 + 1);
    else if (decision.node == NULL)
        give_up_for_now(s, pod, &info, &decision);
    else
        try_again(s, pod, reason);
    decision_release(&decision); /* its texts may be the advice's */
    advice_free(advice);
    pod_info_release(&info);
    json_doc_free(d);
    return false;
}

/* The pod does not wait for a node, or not yet. */
static void forget(struct scheduler_session *s, struct slice key, const struct json *tree)
{
    const bool gated = json_size(json_at(tree, "spec.schedulingGates")) > 0 &&
                       scheduler_config_find(s->config, json_string_at(tree, "spec.schedulerName")) != NULL;
    backlog_remove(&s->backlog, key);
    if (gated)
        scheduler_metrics_gated(&s->metrics, key, 0);
    else
        scheduler_metrics_forget(&s->metrics, key);
}

/* True if the pod's namespace rests. The pod is then queued for later. */
static bool postpone(struct scheduler_session *s, const struct object *pod)
{
    const struct slice key = slice_str(pod->key);
    const uint64_t rest_ms = backlog_rest_ms(&s->backlog, pod->namespace, now_ms(s));
    if (rest_ms == 0 || map_get(&s->advice, key) != NULL)
        return false;
    queue_after(s, pod, rest_ms);
    workqueue_done(s->queue, key, true);
    return true;
}

/* The slot of the pod's node; UINT32_MAX: it has none. */
static uint32_t slot_of(const struct placed_pod *p) { return p == NULL ? UINT32_MAX : p->node->slot; }

static void work(void *arg, struct slice key)
{
    struct scheduler_session *s = arg;
    struct object *pod = informer_get(s->informers[PODS], key);
    if (pod != NULL && postpone(s, pod))
        return;
    struct json_doc *d = json_doc_new();
    const struct json *tree = pod == NULL ? NULL : object_tree(pod, d);
    const struct placed_pod *there = map_get(&s->snapshot.placed, key);
    const bool ours = pod != NULL && pending(s, pod, tree), placed = there != NULL && !there->nominated;
    const uint32_t nominated = placed ? UINT32_MAX : slot_of(there);
    if (nominated != UINT32_MAX) /* what was kept for it is its own */
        snapshot_remove_pod(&s->snapshot, key);
    struct advice *advice = map_remove(&s->advice, key);
    bool held = false;
    if (!ours)
        forget(s, key, tree);
    if (ours && !placed) {
        held = place(s, pod, d, tree, advice, nominated == UINT32_MAX ? NULL : s->snapshot.by_slot[nominated]);
    } else {
        json_doc_free(d);
        advice_free(advice);
    }
    if (nominated != UINT32_MAX && pod != NULL && nominated != slot_of(map_get(&s->snapshot.placed, slice_str(pod->key)))) {
        s->backlog.room = true;
        wake_soon(s);
    }
    if (!held)
        workqueue_done(s->queue, key, true);
}

/* The pod's key is still held: it goes on with what was said, or is tried again later. */
static void advised(void *arg, const char *pod, struct advice *advice, const struct err *why)
{
    struct scheduler_session *s = arg;
    const struct object *o = informer_get(s->informers[PODS], slice_str(pod));
    if (advice != NULL) {
        advice_free(map_put(&s->advice, slice_str(pod), advice));
        work(s, slice_str(pod));
        return;
    }
    if (o != NULL)
        try_again(s, o, why->message);
    workqueue_done(s->queue, slice_str(pod), true);
}

static void flush(struct timer *t)
{
    struct scheduler_session *s = container_of(t, struct scheduler_session, flush);
    s->metrics.incoming[INCOMING_TIMEOUT] += backlog_wake(&s->backlog, true, s->queue, now_ms(s));
    loop_timer_start(&s->env->loop, &s->flush, SCHEDULER_FLUSH_MS);
}

/* Has a pod that waits changed in what it asks for? Of its status only the names of its claims matter. */
static bool asks_anew(const struct object *old, const struct object *new)
{
    static const char *const paths[] = {"spec", "status.resourceClaimStatuses"};
    struct slice before[ARRAY_LEN(paths)], now[ARRAY_LEN(paths)];
    if (old == NULL || strcmp(old->uid, new->uid) != 0 || old->labels_hash != new->labels_hash || old->deleting != new->deleting)
        return true;
    return json_pick(bytes_slice(old->json), paths, ARRAY_LEN(paths), before, NULL) != 0 ||
           json_pick(bytes_slice(new->json), paths, ARRAY_LEN(paths), now, NULL) != 0 || !slice_equal(before[0], now[0]) ||
           !slice_equal(before[1], now[1]);
}

/* What is needed of a pod with a node is in the snapshot. */
static bool has_node(const struct object *pod) { return pod->node.size > 0; }

/* A standby hands out no key, so those of the pods that the leader has dealt with would pile up. */
static void unqueue(struct scheduler_session *s, struct slice key)
{
    if (s->leads)
        return;
    workqueue_remove(s->queue, key);
    scheduler_metrics_forget(&s->metrics, key);
}

static void pod_gone(void *arg, struct slice key)
{
    struct scheduler_session *s = arg;
    unqueue(s, key);
    const size_t taken = s->snapshot.placed.size;
    snapshot_remove_pod(&s->snapshot, key);
    forget(s, key, NULL);
    bindings_forget(&s->bindings, key);
    s->backlog.room |= s->snapshot.placed.size < taken;
    if (s->backlog.room || s->backlog.pods_came)
        wake_soon(s);
}

/* Its node has not given it yet what it asks for by now. */
static bool is_resized(const struct object *o)
{
    static const char *const path[] = {"status.resize"};
    struct slice v;
    return o != NULL && has_node(o) && json_pick(bytes_slice(o->json), path, 1, &v, NULL) == 0 &&
           json_unquoted(v).size > 0;
}

static void pod_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    if (new == NULL) {
        pod_gone(s, slice_str(old->key));
        return;
    }
    const size_t taken = s->snapshot.placed.size;
    const struct placed_pod *there = map_get(&s->snapshot.placed, slice_str(new->key));
    s->backlog.pods_came |= has_node(new) && !new->ended && (there == NULL || there->assumed);
    const bool was_there = there != NULL && !there->assumed;
    const uint64_t content = was_there ? there->content : 0;
    const uint32_t slot = slot_of(there);
    const bool replaced = there != NULL && strcmp(there->uid, new->uid) != 0;
    snapshot_set_pod(&s->snapshot, new);
    there = there != NULL ? map_get(&s->snapshot.placed, slice_str(new->key)) : NULL;
    const bool moved = replaced || slot != slot_of(there), differs = was_there && there != NULL && there->content != content;
    s->backlog.pods_came |= moved || differs; /* terms match its labels, and spreading ignores it once it terminates */
    s->backlog.room |= moved || (differs && there->generation > 1 && !new->deleting); /* a resize */
    if (new->deleting)
        bindings_forget(&s->bindings, slice_str(new->key));
    s->backlog.room |= s->snapshot.placed.size < taken || (is_resized(old) && !is_resized(new));
    if (s->backlog.room || s->backlog.pods_came)
        wake_soon(s);
    if (has_node(new)) {
        unqueue(s, slice_str(new->key));
    } else if (asks_anew(old, new)) {
        wake_now(s);
        scheduler_metrics_queued(&s->metrics, slice_str(new->key), now_ns(s));
        workqueue_rank(s->queue, slice_str(new->key), priority_of(new));
        workqueue_add(s->queue, slice_str(new->key));
    }
}

static void namespace_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    if (new == NULL || (old != NULL && old->labels_hash == new->labels_hash))
        return;
    s->backlog.pods_came = true; /* terms of affinity may mean other pods now */
    wake_soon(s);
}

static void budget_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    if (new != NULL)
        budgets_set(&s->snapshot.budgets, new);
    else
        budgets_remove(&s->snapshot.budgets, old);
}

static void service_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    service_selectors_changed(&s->snapshot.services, old, new);
}

static void attachment_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    drivers_attachment_changed(&s->snapshot.storage.drivers, old, new);
    if (new == NULL) {
        s->backlog.room = true;
        wake_soon(s);
    }
}

static void node_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    if (new == NULL) {
        retry_nominees(s, old->key, INT64_MAX);
        snapshot_remove_node(&s->snapshot, old->name);
        bindings_look(&s->bindings); /* some may be bound for it */
        s->backlog.pods_came = true; /* its pods and its topology domain no longer count */
        wake_soon(s);
    } else if (snapshot_set_node(&s->snapshot, new)) {
        s->backlog.nodes = true;
        wake_soon(s);
    }
}

static void claim_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    backlog_claim_changed(&s->backlog, new != NULL ? new : old);
    bindings_look(&s->bindings);
    wake_soon(s);
}

static void volume_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    storage_volume_changed(&s->snapshot.storage, old, new);
    backlog_volume_changed(&s->backlog, old, new);
    bindings_look(&s->bindings);
    wake_soon(s);
}

static void class_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    backlog_class_changed(&s->backlog, new != NULL ? new : old);
    wake_soon(s);
}

static void driver_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    drivers_driver_changed(&s->snapshot.storage.drivers, old, new);
    s->backlog.nodes = true;
    wake_soon(s);
}

static void driver_node_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    if (drivers_node_changed(&s->snapshot.storage.drivers, old, new)) {
        s->backlog.nodes = true;
        wake_soon(s);
    }
}

static void capacity_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    drivers_capacity_changed(&s->snapshot.storage.drivers, old, new);
    if (new != NULL) {
        backlog_capacity_changed(&s->backlog, new);
        wake_soon(s);
    }
}

static void device_claim_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    s->backlog.devices |= devices_claim_changed(&s->snapshot.devices, old, new);
    backlog_resource_claim_changed(&s->backlog, new != NULL ? new : old);
    bindings_look(&s->bindings);
    wake_soon(s);
}

static void device_class_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    devices_class_changed(&s->snapshot.devices, old, new);
    s->backlog.devices = s->backlog.nodes = true; /* it may provide an extended resource */
    wake_soon(s);
}

static void device_slice_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    devices_slice_changed(&s->snapshot.devices, old, new);
    s->backlog.devices = true;
    wake_soon(s);
}

static void device_rule_changed(void *arg, struct object *old, struct object *new)
{
    struct scheduler_session *s = arg;
    s->backlog.devices |= devices_rule_changed(&s->snapshot.devices, old, new);
    wake_soon(s);
}

/* The former leader's nominations count from the first cycle on, and not only after their pods' own cycles. */
static void restore_nominations(struct scheduler_session *s)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(informer_objects(s->informers[PODS]), &at)) != NULL;) {
        const struct object *pod = e->value;
        if (has_node(pod) || storage_text(pod, "status.nominatedNodeName").size == 0)
            continue;

        struct json_doc *d = json_doc_new();
        struct pod_info info;
        pod_info_read(&s->snapshot, &info, pod, object_tree(pod, d));
        if (info.nominated != NULL && pending(s, pod, info.tree))
            snapshot_nominate(&s->snapshot, &info, info.nominated->name);
        pod_info_release(&info);
        json_doc_free(d);
    }
}

/* A cache is up to date, or its resource is not served. Devices are allocated only when all allocations are known. */
static void synced(void *arg)
{
    struct scheduler_session *s = arg;
    bool ready = s->leads, served = true;
    for (size_t i = 0; i < INFORMERS; i++) {
        const struct informer *cache = s->informers[i];
        const bool is_current = informer_synced(cache) && informer_version(cache) >= s->term_version;
        ready &= is_current || (informer_is_absent(cache) && !informer_synced(cache));
        served &= is_current || i == DEVICE_RULES; /* devices are older than their rules */
    }
    s->snapshot.devices.served = served;
    if (!ready)
        return;
    if (!s->has_begun)
        restore_nominations(s);
    s->has_begun = true;
    s->backlog.devices |= served;
    s->backlog.nodes |= served;
    wake_soon(s);
    workqueue_pause(s->queue, s->is_paused || s->replacing > 0);
}

static void replacing(void *arg, bool begins)
{
    struct scheduler_session *s = arg;
    s->replacing = begins ? s->replacing + 1 : s->replacing - 1;
    if (begins)
        workqueue_pause(s->queue, true);
    else
        synced(s);
}

static void session_free(struct deferred *d)
{
    struct scheduler_session *s = container_of(d, struct scheduler_session, closed_turn);
    backlog_release(&s->backlog);
    why_teller_release(&s->teller);
    scheduler_metrics_release(&s->metrics);
    bindings_release(&s->bindings);
    workqueue_free(s->queue);
    map_release(&s->advice);
    snapshot_release(&s->snapshot);
    closing_free(s->close, s);
}

static void start_informers(struct scheduler_session *s)
{
    const bool whole = extenders_want_pods(s->config->extenders, s->config->extender_count);
    const struct informer_options all[INFORMERS] = {
        [PODS] = {.path = "/api/v1/pods",
                  .reduce = whole ? NULL : scheduler_reduce,
                  .passes = whole ? NULL : has_node,
                  .gone = pod_gone,
                  .changed = pod_changed},
        [NODES] = {.path = "/api/v1/nodes", .changed = node_changed},
        [NAMESPACES] = {.path = "/api/v1/namespaces", .changed = namespace_changed},
        [BUDGETS] = {.path = "/apis/policy/v1/poddisruptionbudgets", .changed = budget_changed},
        [SERVICES] = {.path = "/api/v1/services", .reduce = scheduler_reduce_service, .changed = service_changed},
        [ATTACHMENTS] = {.path = "/apis/storage.k8s.io/v1/volumeattachments",
                         .reduce = scheduler_reduce_storage,
                         .changed = attachment_changed,
                         .absent = synced},
        [CLAIMS] = {.path = "/api/v1/persistentvolumeclaims",
                    .reduce = scheduler_reduce_storage,
                    .changed = claim_changed},
        [VOLUMES] = {.path = "/api/v1/persistentvolumes",
                     .reduce = scheduler_reduce_storage,
                     .changed = volume_changed},
        [CLASSES] = {.path = "/apis/storage.k8s.io/v1/storageclasses",
                     .reduce = scheduler_reduce_storage,
                     .changed = class_changed},
        [DRIVERS] = {.path = "/apis/storage.k8s.io/v1/csidrivers", .changed = driver_changed},
        [DRIVER_NODES] = {.path = "/apis/storage.k8s.io/v1/csinodes", .changed = driver_node_changed},
        [CAPACITIES] = {.path = "/apis/storage.k8s.io/v1/csistoragecapacities", .changed = capacity_changed},
        [DEVICE_CLAIMS] = {.path = RESOURCE_API "/resourceclaims", .changed = device_claim_changed, .absent = synced},
        [DEVICE_CLASSES] = {.path = RESOURCE_API "/deviceclasses", .changed = device_class_changed, .absent = synced},
        [DEVICE_SLICES] = {.path = RESOURCE_API "/resourceslices", .changed = device_slice_changed, .absent = synced},
        [DEVICE_RULES] = {.path = RESOURCE_API "/devicetaintrules", .changed = device_rule_changed, .absent = synced},
    };
    s->informers_open = INFORMERS;
    for (size_t i = 0; i < INFORMERS; i++) {
        struct informer_options o = all[i];
        o.newest = true;
        o.replacing = replacing;
        o.arg = s;
        s->informers[i] = informer_new_accepting(s->client, &o, LEAN_WATCH_ACCEPT);
    }
    s->consultations.pods = informer_objects(s->informers[PODS]);
    s->snapshot.extenders = s->config->extenders;
    s->snapshot.extender_count = s->config->extender_count;
    s->snapshot.namespaces = informer_objects(s->informers[NAMESPACES]);
    s->snapshot.storage.claims = informer_objects(s->informers[CLAIMS]);
    s->snapshot.storage.volumes = informer_objects(s->informers[VOLUMES]);
    s->snapshot.storage.classes = informer_objects(s->informers[CLASSES]);
    s->snapshot.devices.claims = informer_objects(s->informers[DEVICE_CLAIMS]);
}

struct scheduler_session *scheduler_session_new_standby(struct env *env, struct kube_client *client,
                                                        const struct scheduler_config *config)
{
    struct scheduler_session *s = NEW(struct scheduler_session);
    s->env = env;
    s->client = client;
    s->config = config;
    s->backlog.backoff_min_ms = config->backoff_min_ms;
    s->backlog.backoff_max_ms = config->backoff_max_ms;
    s->teller.snapshot = &s->snapshot;
    s->bindings = (struct bindings){.env = env,
                                    .client = client,
                                    .snapshot = &s->snapshot,
                                    .ended = binding_ended,
                                    .stalled = binding_stalled,
                                    .awaits_devices = awaits_devices,
                                    .idle = end_if_closed,
                                    .arg = s};
    bindings_init(&s->bindings);
    s->consultations = (struct consultations){.env = env,
                                              .extenders = config->extenders,
                                              .count = config->extender_count,
                                              .done = advised,
                                              .idle = end_if_closed,
                                              .arg = s};
    list_init(&s->consultations.open);
    reporter_init(&s->reporter, env, client, end_if_closed, s);
    s->reporter.failed = report_failed;
    timer_init(&s->wake, wake);
    timer_init(&s->flush, flush);
    deferred_init(&s->closed_turn, session_free);
    s->queue = workqueue_new(env, SCHEDULER_BINDINGS_MAX, work, s);
    s->reporter.pods = workqueue_stats(s->queue);
    workqueue_pause(s->queue, true);
    start_informers(s);
    loop_timer_start(&env->loop, &s->flush, SCHEDULER_FLUSH_MS);
    return s;
}

void scheduler_session_promote(struct scheduler_session *s, uint64_t version)
{
    ASSERT(!s->leads);
    s->leads = true;
    s->term_version = version;
    for (size_t i = 0; i < INFORMERS; i++)
        informer_catch_up(s->informers[i], version, synced);
}

void scheduler_session_pause(struct scheduler_session *s, bool is_paused)
{
    s->is_paused = is_paused;
    workqueue_pause(s->queue, true);
    synced(s);
}

struct scheduler_session *scheduler_session_new(struct env *env, struct kube_client *client,
                                                const struct scheduler_config *config)
{
    struct scheduler_session *s = scheduler_session_new_standby(env, client, config);
    scheduler_session_promote(s, 0); /* its lists are newer than the term */
    return s;
}

void scheduler_session_metrics(const struct scheduler_session *s, struct buf *out)
{
    const struct workqueue_stats *queue = workqueue_stats(s->queue);
    struct waiting_pods waiting = {.active = queue->depth};
    backlog_count(&s->backlog, now_ms(s), &waiting.unschedulable, &waiting.backoff);
    scheduler_metrics_print(&s->metrics, s->config->profiles[0].name, &waiting, out);
    workqueue_metrics(&(struct named_queue){"scheduler", queue}, 1, clock_monotonic_ns(&s->env->clock), out);
}

static void informer_closed(void *arg)
{
    struct scheduler_session *s = arg;
    s->informers_open--;
    end_if_closed(s);
}

void scheduler_session_close(struct scheduler_session *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    loop_timer_stop(&s->env->loop, &s->wake);
    loop_timer_stop(&s->env->loop, &s->flush);
    workqueue_pause(s->queue, true);
    bindings_cancel(&s->bindings);
    reporter_cancel(&s->reporter);
    consultations_cancel(&s->consultations);
    for (size_t i = 0; i < INFORMERS; i++)
        informer_close(s->informers[i], informer_closed, s);
}
