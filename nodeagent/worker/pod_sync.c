#include "common/base.h"
#include "nodeagent/worker/pod_sync.h"

#include "common/kube/fields.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/transition.h"

#include <signal.h>
#include <stdio.h>

void pod_backoff_failed(struct pod_backoff *b, uint64_t now_ms, bool at_once)
{
    if (b->delay_ms == 0 && !at_once)
        b->delay_ms = POD_BACKOFF_FIRST_MS;
    b->failed_at_ms = now_ms;
    b->retry_at_ms = now_ms + b->delay_ms;
    b->delay_ms = b->delay_ms == 0 ? POD_BACKOFF_FIRST_MS : MIN(b->delay_ms * 2, (uint64_t)POD_BACKOFF_MAX_MS);
}

void pod_observe_start(const struct pod_container *spec, struct pod_observed_container *c, const struct runtime_call *call,
                       uint64_t now_ms)
{
    TRANSITION(c->state, FROM(POD_CONTAINER_NEW, POD_CONTAINER_ENDED), POD_CONTAINER_RUNNING);
    c->image_hash = hash_bytes(slice_str(spec->image));
    c->image_id_hash = hash_bytes(slice_str(call->image_id));
    c->sized = pod_container_limits(spec);
    c->size_unknown = false;
    c->attempts = call->attempt + 1;
    c->term_sent = c->kill_sent = c->of_earlier_boot = false;
    c->fetched = false; /* the next start asks anew */
    c->started = spec->probes[POD_PROBE_STARTUP].handler.kind == POD_HANDLER_NONE;
    c->ready = spec->probes[POD_PROBE_READINESS].handler.kind == POD_HANDLER_NONE;
    c->kill_reason[0] = '\0';
    c->pre_stop = POD_HOOK_NONE;
    c->stop_at_ms = 0;
    c->started_at_ms = now_ms;
    c->started_ms = call->started_ms;
    c->reason[0] = c->message[0] = '\0';
    (void)snprintf(c->container_id, sizeof c->container_id, "%s", call->container_id);
    memcpy(c->user, call->user, sizeof c->user);
    (void)snprintf(c->image_id, sizeof c->image_id, "%s", call->image_ref[0] != '\0' ? call->image_ref : call->image_id);
}

static bool has_failed_probe(const struct pod_observed_container *c)
{
    return strcmp(c->kill_reason, POD_NOT_LIVE) == 0 || strcmp(c->kill_reason, POD_NOT_STARTED) == 0;
}

void pod_observe_end(struct pod_observed_container *c, const struct runtime_exit *exit, uint64_t now_ms)
{
    TRANSITION(c->state, FROM(POD_CONTAINER_RUNNING), POD_CONTAINER_ENDED);
    pod_observe_exit(c, exit);
    c->image_ready = c->fetched = false;
    c->post_starting = c->started = c->ready = false;
    if (c->started_at_ms > 0 && now_ms - c->started_at_ms >= POD_BACKOFF_RESET_MS)
        c->start_backoff.delay_ms = 0;

    /* A kubelet replaces such a container at once if the delay has passed since the exit of its predecessor. */
    const bool has_waited = has_failed_probe(c) && now_ms >= c->start_backoff.failed_at_ms + c->start_backoff.delay_ms;
    pod_backoff_failed(&c->start_backoff, now_ms, true);
    if (has_waited)
        c->start_backoff.retry_at_ms = now_ms;
}

void pod_observe_exit(struct pod_observed_container *c, const struct runtime_exit *exit)
{
    mem_free(c->exit);
    c->exit = mem_dup(exit, sizeof *exit);
}

void pod_observe_last(struct pod_observed_container *c, const struct pod_observed_container *before)
{
    if (before->exit == NULL)
        return;
    if (c->last == NULL)
        c->last = NEW(struct pod_attempt);
    memcpy(c->last->container_id, before->container_id, sizeof c->last->container_id);
    c->last->started_ms = before->started_ms;
    c->last->exit = *before->exit;
}

void pod_observed_release(struct pod_observed_container *c)
{
    mem_free(c->exit);
    mem_free(c->last);
}

static bool has_failed(const struct pod_observed_container *c) { return c->exit != NULL && c->exit->code != 0; }

/* On cgroup v1, a script can exit with 0 although the kernel has killed the program that did its work. */
static bool has_failed_init(const struct pod_observed_container *c) { return has_failed(c) || (c->exit != NULL && c->exit->oom_killed); }

/* The action of the first of restartPolicyRules that matches the container's last exit; empty: none does. */
static struct slice rule_action(const struct pod_container *spec, const struct pod_observed_container *c)
{
    for (struct json_iterator rule = json_iterate(spec->restart_rules); c->exit != NULL && json_next(&rule);) {
        bool is_listed = false;
        for (struct json_iterator code = json_iterate(json_at(rule.value, "exitCodes.values")); json_next(&code);)
            is_listed |= json_int_or(code.value, -1) == c->exit->code;
        if (slice_is(json_string_at(rule.value, "exitCodes.operator"), is_listed ? "In" : "NotIn"))
            return json_string_at(rule.value, "action");
    }
    return (struct slice){0};
}

static bool is_replaced(const struct pod_observed_container *c)
{
    return strcmp(c->kill_reason, POD_NEW_IMAGE) == 0 || strcmp(c->kill_reason, POD_NEW_SIZE) == 0;
}

bool pod_is_replacing(const struct pod *p, const struct pod_observed *o)
{
    for (const struct pod_observed_container *c = o->containers; c < o->containers + p->own_count; c++)
        if (c->state == POD_CONTAINER_ENDED && is_replaced(c) && c->reason[0] == '\0')
            return !p->deleting && !o->expired;
    return false;
}

static bool restarts_all(const struct pod_container *spec, const struct pod_observed_container *c)
{
    return c->state == POD_CONTAINER_ENDED && !is_replaced(c) && slice_is(rule_action(spec, c), "RestartAllContainers");
}

bool pod_can_restart_all(const struct pod *p)
{
    for (size_t i = 0; i < p->own_count; i++)
        if (json_find(p->containers[i].restart_rules, "action", SLICE("RestartAllContainers")) != NULL)
            return true;
    return false;
}

bool pod_may_restart(const struct pod *p, size_t index, const struct pod_observed_container *c)
{
    const struct pod_container *spec = &p->containers[index];
    const bool failed = has_failed(c) || (spec->init && has_failed_init(c)) || has_failed_probe(c);
    if (spec->ephemeral)
        return false;
    if (spec->sidecar || is_replaced(c) || restarts_all(spec, c))
        return true;
    if (spec->init && !failed)
        return false;
    return slice_is(rule_action(spec, c), "Restart") || spec->restart == POD_RESTART_ALWAYS ||
           (spec->restart == POD_RESTART_ON_FAILURE && failed);
}

/* A sidecar that is stopped because its pod has finished restarts nothing. */
void pod_observe_rules(const struct pod *p, struct pod_observed *o)
{
    bool matches = o->restarting_all;
    for (size_t i = 0; i < p->own_count; i++)
        matches |= restarts_all(&p->containers[i], &o->containers[i]);
    o->restarting_all = matches && !p->deleting && !pod_is_over(p, o);
}

void pod_observe_container_reset(struct pod_observed_container *c)
{
    const struct runtime_exit exit = {.code = 137, .reset = true, .finished_ms = c->exit->finished_ms, .message = POD_RESET_MESSAGE};
    pod_observe_exit(c, &exit);
    pod_observe_last(c, c);
    TRANSITION(c->state, FROM(POD_CONTAINER_ENDED), POD_CONTAINER_NEW);
    c->initialized = false;
    c->stop_at_ms = 0;
    (void)snprintf(c->reason, sizeof c->reason, POD_RESET_REASON);
    (void)snprintf(c->message, sizeof c->message, POD_RESET_MESSAGE);
}

/* Only the container that caused it keeps its back-off, which keeps the pod from restarting in a tight loop. */
void pod_observe_reset(const struct pod *p, struct pod_observed *o)
{
    for (size_t i = 0; i < p->own_count; i++) {
        struct pod_observed_container *c = &o->containers[i];
        if (c->state != POD_CONTAINER_ENDED)
            continue;
        if (!restarts_all(&p->containers[i], c))
            c->start_backoff = (struct pod_backoff){0};
        pod_observe_container_reset(c);
    }
    o->restarting_all = false;
}

static bool is_complete(const struct pod_observed_container *c)
{
    return c->state == POD_CONTAINER_ENDED && !has_failed_init(c);
}

void pod_observe_initialized(const struct pod *p, struct pod_observed *o)
{
    for (size_t i = 0; i < p->init_count; i++) {
        struct pod_observed_container *c = &o->containers[i];
        c->initialized |= p->containers[i].sidecar && c->state == POD_CONTAINER_RUNNING && c->started && !c->post_starting;
    }
}

void pod_observe_sandbox(const struct pod *p, struct pod_observed *o)
{
    for (size_t i = 0; i < p->container_count; i++)
        o->containers[i].stop_at_ms = 0;
    for (size_t i = 0; i < p->init_count; i++) {
        o->containers[i].initialized = false;
        if (o->containers[i].state == POD_CONTAINER_ENDED)
            o->containers[i].state = POD_CONTAINER_NEW;
    }
}

void pod_observe_images(const struct pod *p, const struct pod *next, struct pod_observed *o)
{
    for (size_t i = 0; i < p->own_count; i++) {
        struct pod_observed_container *c = &o->containers[i];
        if (c->state == POD_CONTAINER_RUNNING || strcmp(p->containers[i].image, next->containers[i].image) == 0)
            continue;
        c->start_backoff = c->image_backoff = (struct pod_backoff){0};
        c->image_ready = false;
    }
}

static bool is_initialized(const struct pod *p, const struct pod_observed *o, size_t i)
{
    return o->containers[i].initialized || (!p->containers[i].sidecar && is_complete(&o->containers[i]));
}

bool pod_init_done(const struct pod *p, const struct pod_observed *o)
{
    for (size_t i = 0; i < p->init_count; i++)
        if (!is_initialized(p, o, i))
            return false;
    return true;
}

static bool init_failed(const struct pod *p, const struct pod_observed *o)
{
    for (size_t i = 0; i < p->init_count; i++)
        if (o->containers[i].state == POD_CONTAINER_ENDED && !is_initialized(p, o, i) &&
            !pod_may_restart(p, i, &o->containers[i]))
            return true;
    return false;
}

bool pod_has_running_container(const struct pod *p, const struct pod_observed *o)
{
    for (size_t i = 0; i < p->container_count; i++)
        if (o->containers[i].state == POD_CONTAINER_RUNNING)
            return true;
    return false;
}

bool pod_has_sandbox_remains(const struct pod_observed *o) { return o->sandbox != POD_SANDBOX_NONE || o->memory_kept; }

static bool has_stopped(const struct pod *p, const struct pod_observed *o)
{
    return !pod_has_sandbox_remains(o) && !pod_has_running_container(p, o);
}

/* A new sandbox would run an init container again, which only a container's own restart policy can justify. A kubelet
 * creates none either, but leaves the pod pending. */
static bool has_lost_only_sandbox(const struct pod *p, const struct pod_observed *o)
{
    if (p->restart != POD_RESTART_NEVER || o->sandbox == POD_SANDBOX_READY || pod_has_running_container(p, o))
        return false;

    bool has_run_init = false;
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_observed_container *c = &o->containers[i];
        if (c->attempts == 0 || p->containers[i].sidecar)
            continue;
        if (c->state == POD_CONTAINER_NEW || pod_may_restart(p, i, c)) /* NEW: after RestartAllContainers */
            return false;
        has_run_init |= p->containers[i].init;
    }
    return has_run_init;
}

bool pod_is_abandoned(const struct pod *p, const struct pod_observed *o)
{
    return ((p->deleting || o->expired) && has_stopped(p, o)) || has_lost_only_sandbox(p, o);
}

/* `never`: what has not started never will, and a Job waits for a final phase. */
static const char *phase_of(const struct pod *p, const struct pod_observed *o, bool never)
{
    bool waiting = false, active = false, failed = false;
    if (o->imposed_phase != NULL)
        return o->imposed_phase;
    if (o->restarting_all && !o->expired) /* the exits of the killed containers do not count */
        return pod_init_done(p, o) ? "Running" : "Pending";
    if (o->expired || init_failed(p, o))
        return "Failed";
    if (!pod_init_done(p, o))
        return never ? "Failed" : "Pending";
    for (size_t i = p->init_count; i < p->own_count; i++) {
        const struct pod_observed_container *c = &o->containers[i];
        waiting |= c->state == POD_CONTAINER_NEW && c->attempts == 0;
        active |= c->state != POD_CONTAINER_ENDED || (!p->deleting && pod_may_restart(p, i, c));
        failed |= has_failed(c);
    }
    if (never && (waiting || active))
        return "Failed";
    return waiting ? "Pending" : active ? "Running" : failed ? "Failed" : "Succeeded";
}

const char *pod_phase(const struct pod *p, const struct pod_observed *o)
{
    return phase_of(p, o, pod_is_abandoned(p, o));
}

bool pod_is_cut_short(const struct pod *p, const struct pod_observed *o)
{
    return p->deleting && strcmp(phase_of(p, o, false), "Pending") == 0;
}

bool pod_is_over(const struct pod *p, const struct pod_observed *o)
{
    const char *phase = pod_phase(p, o);
    return o->terminal || strcmp(phase, "Succeeded") == 0 || strcmp(phase, "Failed") == 0;
}

bool pod_is_stopping(const struct pod *p, const struct pod_observed *o) { return p->deleting || o->halted || pod_is_over(p, o); }

bool pod_is_finished(const struct pod *p, const struct pod_observed *o) { return has_stopped(p, o) && pod_is_over(p, o); }

bool pod_is_over_for_good(const struct pod *p, const struct pod_observed *o)
{
    return pod_is_over(p, o) && !(p->is_static && o->expired);
}

bool pod_container_is_sized(const struct pod_container *spec, const struct pod_observed_container *c)
{
    const struct pod_resources limits = pod_container_limits(spec);
    return c->state != POD_CONTAINER_RUNNING || (!c->size_unknown && pod_resources_equal(&c->sized, &limits));
}

bool pod_is_sized(const struct pod *p, const struct pod_observed *o)
{
    for (size_t i = 0; i < p->own_count; i++)
        if (!pod_container_is_sized(&p->containers[i], &o->containers[i]))
            return false;
    return true;
}

static struct pod_action wait_for(uint64_t wait_ms) { return (struct pod_action){.kind = POD_WAIT, .wait_ms = wait_ms}; }
static struct pod_action act(enum pod_action_kind kind, size_t index)
{
    return (struct pod_action){.kind = kind, .index = index};
}

static uint64_t left(uint64_t at_ms, uint64_t now_ms) { return at_ms > now_ms ? at_ms - now_ms : 0; }

/* `begun_ms` is 0 if the grace period begins now. */
static uint64_t grace_end(const struct pod_observed *o, uint64_t begun_ms, uint64_t grace_ms, uint64_t now_ms)
{
    return MIN((begun_ms == 0 ? now_ms : begun_ms) + grace_ms, o->stop_by_ms == 0 ? POD_NEVER : o->stop_by_ms);
}

/* The preStop hook, then TERM, then KILL at `end_ms`. */
static struct pod_action stop(const struct pod *p, size_t i, const struct pod_observed *o, uint64_t end_ms, uint64_t now_ms)
{
    const struct pod_observed_container *c = &o->containers[i];
    const uint64_t kill_ms = MAX(end_ms, c->term_at_ms + POD_TERM_MS_MIN);
    if (c->kill_sent)
        return wait_for(POD_NEVER);
    if (c->term_sent && now_ms < kill_ms)
        return wait_for(kill_ms - now_ms);
    if (now_ms < end_ms && c->pre_stop == POD_HOOK_NONE && p->containers[i].pre_stop.kind != POD_HANDLER_NONE)
        return act(POD_PRE_STOP, i);
    if (now_ms < end_ms && c->pre_stop == POD_HOOK_RUNNING)
        return wait_for(end_ms - now_ms);
    return (struct pod_action){.kind = POD_SIGNAL_CONTAINER, .index = i, .signal = c->term_sent ? SIGKILL : SIGTERM};
}

static bool stands(const struct pod_observed_container *c) { return c->state == POD_CONTAINER_RUNNING && !c->kill_sent; }

/* Sidecars serve the others to the end: they stop when those have stopped, the last one first. */
static bool is_still_needed(const struct pod *p, const struct pod_observed *o, size_t i)
{
    for (size_t j = 0; j < p->own_count && p->containers[i].sidecar; j++)
        if (stands(&o->containers[j]) && (!p->containers[j].sidecar || j > i))
            return true;
    return false;
}

/* A sidecar gets what the others leave of the pod's grace period. An earlier stop for a failed probe is no part of that. */
static uint64_t stop_begun_ms(const struct pod *p, const struct pod_observed *o, size_t i)
{
    uint64_t begun_ms = o->containers[i].stop_at_ms;
    for (const struct pod_observed_container *c = o->containers; p->containers[i].sidecar && c < o->containers + p->own_count; c++)
        if (c->stop_at_ms > 0 && c->kill_reason[0] == '\0' && (begun_ms == 0 || c->stop_at_ms < begun_ms))
            begun_ms = c->stop_at_ms;
    return begun_ms;
}

/* All running containers side by side, sidecars behind them; ret_running says whether there are any. */
static struct pod_action stop_all(const struct pod *p, const struct pod_observed *o, uint64_t grace_ms, uint64_t now_ms,
                                  bool *ret_running)
{
    uint64_t wait_ms = POD_NEVER;
    *ret_running = false;
    for (size_t i = 0; i < p->container_count; i++) {
        if (!stands(&o->containers[i]))
            continue;
        *ret_running = true;
        const uint64_t end_ms = grace_end(o, stop_begun_ms(p, o, i), MAX(grace_ms, (uint64_t)POD_GRACE_MS_MIN), now_ms);
        struct pod_action a = stop(p, i, o, end_ms, now_ms);
        if (a.kind == POD_SIGNAL_CONTAINER && now_ms < end_ms && is_still_needed(p, o, i))
            a = wait_for(end_ms - now_ms);
        if (a.kind != POD_WAIT)
            return a;
        wait_ms = MIN(wait_ms, a.wait_ms);
    }
    return wait_for(wait_ms);
}

/* Once nothing of the pod runs any more. A driver that fails does not hold up the other kind. */
static struct pod_action release(const struct pod_observed *o, uint64_t now_ms)
{
    const uint64_t devices_ms = o->devices_held ? left(o->devices_retry_at_ms, now_ms) : POD_NEVER;
    const uint64_t volumes_ms = o->volumes_held ? left(o->release_retry_at_ms, now_ms) : POD_NEVER;
    if (volumes_ms == 0 && (devices_ms > 0 || o->release_retry_at_ms < o->devices_retry_at_ms))
        return act(POD_RELEASE_VOLUMES, 0);
    return devices_ms == 0 ? act(POD_RELEASE_DEVICES, 0) : wait_for(MIN(devices_ms, volumes_ms));
}

/* The files go first, because drivers may need the API, and the API may need the space. */
static struct pod_action clean_up(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    const uint64_t clean_ms = o->cleaned || !pod_is_over_for_good(p, o) ? POD_NEVER : left(o->clean_backoff.retry_at_ms, now_ms);
    if (clean_ms == 0)
        return act(POD_CLEAN, 0);

    const struct pod_action a = release(o, now_ms);
    return a.kind == POD_WAIT ? wait_for(MIN(a.wait_ms, clean_ms)) : a;
}

/* The containers, then the sandbox, then what is on disk, then the object. */
static struct pod_action terminate(const struct pod *p, bool gone, const struct pod_observed *o, uint64_t now_ms)
{
    uint64_t grace_ms = gone ? MIN((uint64_t)p->grace_ms, (uint64_t)POD_ORPHAN_GRACE_MS) : (uint64_t)p->grace_ms;
    bool running;
    struct pod_action stopping = stop_all(p, o, grace_ms, now_ms, &running);
    if (running)
        return stopping;
    if (pod_has_sandbox_remains(o)) /* ends what a KILL has not ended yet, too */
        return now_ms < o->sandbox_backoff.retry_at_ms ? wait_for(left(o->sandbox_backoff.retry_at_ms, now_ms))
                                                       : act(POD_STOP_SANDBOX, 0);
    if (o->volumes_held || o->devices_held)
        return release(o, now_ms);
    if (!o->removed)
        return act(POD_REMOVE, 0);
    return act(gone ? POD_FORGET : POD_CONFIRM, 0);
}

/* Volumes and devices stay the pod's, for the next boot. */
static struct pod_action halt(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    bool running;
    const struct pod_action stopping = stop_all(p, o, (uint64_t)MIN(p->grace_ms, o->halt_grace_ms), now_ms, &running);
    if (running)
        return stopping;

    if (!pod_has_sandbox_remains(o) || now_ms < o->sandbox_backoff.retry_at_ms)
        return wait_for(POD_NEVER);
    return act(POD_STOP_SANDBOX, 0);
}

/* What a container that should run needs next; POD_WAIT with POD_NEVER when it needs nothing. */
static struct pod_action advance(const struct pod *p, size_t i, const struct pod_observed *o, uint64_t now_ms)
{
    const struct pod_observed_container *c = &o->containers[i];
    if (c->state == POD_CONTAINER_RUNNING && c->kill_reason[0] != '\0')
        return stop(p, i, o, grace_end(o, c->stop_at_ms, (uint64_t)(c->kill_grace_ms < 0 ? p->grace_ms : c->kill_grace_ms), now_ms), now_ms);
    if (!pod_container_is_sized(&p->containers[i], c) && !p->containers[i].ephemeral)
        return now_ms < o->resize.retry_at_ms ? wait_for(left(o->resize.retry_at_ms, now_ms)) : act(POD_RESIZE_CONTAINER, i);
    if (c->state == POD_CONTAINER_RUNNING || (c->state == POD_CONTAINER_ENDED && (o->restarting_all || !pod_may_restart(p, i, c))))
        return wait_for(POD_NEVER);
    uint64_t at_ms = MAX(c->start_backoff.retry_at_ms, c->image_ready ? 0 : c->image_backoff.retry_at_ms);
    if (now_ms < at_ms)
        return wait_for(left(at_ms, now_ms));
    if (p->wants_devices && !o->devices_ready)
        return now_ms < o->devices_retry_at_ms ? wait_for(left(o->devices_retry_at_ms, now_ms)) : act(POD_PREPARE_DEVICES, 0);
    const bool may_lack_volumes = i >= p->own_count && o->has_new_volumes;
    if (may_lack_volumes || (o->sandbox == POD_SANDBOX_NONE && p->has_sources && !o->volumes_written))
        return now_ms < o->volumes_retry_at_ms ? wait_for(left(o->volumes_retry_at_ms, now_ms)) : act(POD_WRITE_VOLUMES, 0);
    if (o->sandbox == POD_SANDBOX_NONE)
        return now_ms < o->sandbox_backoff.retry_at_ms ? wait_for(left(o->sandbox_backoff.retry_at_ms, now_ms))
                                                       : act(POD_START_SANDBOX, 0);
    if (!c->image_ready)
        return act(POD_GET_IMAGE, i);
    if (o->awaits_policies)
        return wait_for(POD_NEVER);
    return act(c->fetched ? POD_START_CONTAINER : POD_FETCH, i);
}

/* Whoever looks into a pod does not wait for its init containers; but nothing starts for them alone. */
static struct pod_action run_ephemeral(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    uint64_t wait_ms = POD_NEVER;
    for (size_t i = p->own_count; i < p->container_count && o->sandbox == POD_SANDBOX_READY; i++) {
        struct pod_action a = p->containers[i].unsupported != NULL ? wait_for(POD_NEVER) : advance(p, i, o, now_ms);
        if (a.kind != POD_WAIT)
            return a;
        wait_ms = MIN(wait_ms, a.wait_ms);
    }
    return wait_for(wait_ms);
}

/* Init containers one after the other, sidecars among them going on beside what follows; then all others side by side. */
static struct pod_action run_own(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    uint64_t wait_ms = POD_NEVER;
    for (size_t i = 0; i < p->init_count; i++) {
        bool done = is_initialized(p, o, i);
        struct pod_action a = done && !p->containers[i].sidecar ? wait_for(POD_NEVER) : advance(p, i, o, now_ms);
        if (a.kind != POD_WAIT)
            return a;
        wait_ms = MIN(wait_ms, a.wait_ms);
        if (!done)
            return wait_for(wait_ms);
    }
    for (size_t i = p->init_count; i < p->own_count; i++) {
        struct pod_action a = advance(p, i, o, now_ms);
        if (a.kind != POD_WAIT)
            return a;
        wait_ms = MIN(wait_ms, a.wait_ms);
        if (o->containers[i].post_starting) /* the next one starts when the hook is through */
            break;
    }
    return wait_for(wait_ms);
}

/* A kubelet starts a pod's containers in one pass, and sees an exit only after that pass. So what a quick exit restarts
 * does not depend on how fast the node is. */
static bool is_starting_containers(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    bool begun = false;
    if (o->sandbox != POD_SANDBOX_READY || !pod_init_done(p, o))
        return false;
    for (size_t i = p->init_count; i < p->own_count; i++) {
        if (begun && o->containers[i].state == POD_CONTAINER_NEW && advance(p, i, o, now_ms).kind != POD_WAIT)
            return true;
        begun |= o->containers[i].state != POD_CONTAINER_NEW;
    }
    return false;
}

/* As under a kubelet, there is no grace period and no preStop hook. The sandbox and the volumes stay. */
static struct pod_action restart_all(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    bool running = false;
    uint64_t wait_ms = POD_NEVER;
    for (size_t i = 0; i < p->own_count; i++) {
        if (o->containers[i].state != POD_CONTAINER_RUNNING)
            continue;
        const struct pod_action a = stop(p, i, o, now_ms, now_ms);
        if (a.kind != POD_WAIT)
            return a;
        running = true;
        wait_ms = MIN(wait_ms, a.wait_ms);
    }
    return running ? wait_for(wait_ms) : act(POD_RESET_ALL, 0);
}

static struct pod_action run(const struct pod *p, const struct pod_observed *o, uint64_t now_ms)
{
    if (o->sandbox == POD_SANDBOX_READY && o->limits == POD_LIMITS_STALE) /* a container may start with more than its pod had */
        return act(POD_OPEN_LIMITS, 0);
    struct pod_action own = run_own(p, o, now_ms), ephemeral = run_ephemeral(p, o, now_ms);
    if (own.kind != POD_WAIT)
        return own;
    return ephemeral.kind != POD_WAIT ? ephemeral : wait_for(MIN(own.wait_ms, ephemeral.wait_ms));
}

static bool has_memory_volume(const struct pod *p)
{
    for (size_t i = 0; i < p->volume_count; i++)
        if (p->volumes[i].in_memory)
            return true;
    return false;
}

/* An emptyDir lives as long as its pod, also if it is in memory. */
static struct pod_action stop_sandbox(const struct pod *p, const struct pod_observed *o)
{
    return (struct pod_action){.kind = POD_STOP_SANDBOX, .keeps_memory = has_memory_volume(p) && !pod_is_over(p, o)};
}

struct pod_action pod_sync(const struct pod *p, bool gone, const struct pod_observed *o, uint64_t now_ms)
{
    if (gone || p->deleting)
        return terminate(p, gone, o, now_ms);
    if (o->halted && !o->expired)
        return halt(p, o, now_ms);
    if (o->expired || o->sandbox == POD_SANDBOX_ENDED || (o->sandbox == POD_SANDBOX_READY && pod_is_over(p, o))) {
        bool running;
        const int64_t grace_ms = o->evicted[0] == '\0' ? p->grace_ms : MIN(p->grace_ms, o->expired_grace_ms);
        struct pod_action stopping = stop_all(p, o, (uint64_t)grace_ms, now_ms, &running);
        if (running)
            return stopping;
    }
    if (o->sandbox == POD_SANDBOX_ENDED || (pod_has_sandbox_remains(o) && pod_is_over(p, o)))
        return now_ms < o->sandbox_backoff.retry_at_ms ? wait_for(left(o->sandbox_backoff.retry_at_ms, now_ms))
                                                       : stop_sandbox(p, o);
    if (pod_is_finished(p, o))
        return clean_up(p, o, now_ms);
    if (p->unsupported != NULL || pod_is_over(p, o))
        return wait_for(POD_NEVER);
    if (o->restarting_all && !is_starting_containers(p, o, now_ms))
        return restart_all(p, o, now_ms);
    struct pod_action a = run(p, o, now_ms);
    if (a.kind == POD_WAIT && o->sandbox == POD_SANDBOX_READY && o->limits == POD_LIMITS_OPEN && pod_is_sized(p, o))
        return now_ms < o->resize.retry_at_ms ? wait_for(MIN(a.wait_ms, left(o->resize.retry_at_ms, now_ms))) : act(POD_SET_LIMITS, 0);
    if (a.kind == POD_WAIT && o->sandbox == POD_SANDBOX_READY && o->refresh_due)
        return act(POD_WRITE_VOLUMES, 0);
    return a;
}
