#include "common/base.h"
#include "nodeagent/worker/pod_status.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/buf.h"
#include "common/decimal.h"
#include "common/encoding/utf8.h"
#include "common/kube/amounts.h"
#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/map.h"
#include "common/mem.h"

#define POD_MESSAGES_MAX 12288 /* bytes of termination messages */

struct builder {
    const struct pod_status_options *o;
    const struct pod *pod;
    const struct pod_observed *observed;
    struct json_doc *d;
};

static void put_time(struct json_doc *d, struct json *object, const char *key, int64_t wall_ms)
{
    if (wall_ms <= 0)
        return;
    json_set_time(d, object, key, wall_ms * 1000);
}

/* --- containers --- */

const char *pod_exit_reason(const struct runtime_exit *exit)
{
    if (exit->reset)
        return POD_RESET_REASON;
    return exit->unknown ? "ContainerStatusUnknown" : exit->unstarted ? "StartError" : exit->oom_killed ? "OOMKilled" : exit->code == 0 ? "Completed" : "Error";
}

/* The containers of a pod share POD_MESSAGES_MAX equally. The cut does not split a character. */
static struct slice message_share(const struct pod *p, const char *message)
{
    return slice_of(message, utf8_cut(slice_str(message), POD_MESSAGES_MAX / p->container_count));
}

static void put_terminated(struct builder *b, struct json *state, const struct runtime_exit *exit, int64_t started_ms,
                           const char *container_id)
{
    struct json *terminated = json_ensure_object(b->d, state, "terminated");
    json_set_int(b->d, terminated, "exitCode", exit->code);
    json_set_str(b->d, terminated, "reason", pod_exit_reason(exit));
    if (exit->message[0] != '\0')
        json_set_string(b->d, terminated, "message", message_share(b->pod, exit->message));
    put_time(b->d, terminated, "startedAt", started_ms);
    put_time(b->d, terminated, "finishedAt", exit->finished_ms);
    if (*container_id != '\0')
        json_set_str(b->d, terminated, "containerID", container_id);
}

static void put_waiting(struct builder *b, size_t index, struct json *state)
{
    const struct pod_observed_container *c = &b->observed->containers[index];
    struct json *waiting = json_ensure_object(b->d, state, "waiting");
    const char *reason = c->reason, *message = c->message;
    const struct pod_container *spec = &b->pod->containers[index];
    const char *unsupported = spec->ephemeral ? spec->unsupported : b->pod->unsupported;
    if (unsupported != NULL) {
        reason = "Unsupported";
        message = unsupported;
    }
    if (*reason == '\0')
        reason = b->pod->init_count > 0 ? "PodInitializing" : "ContainerCreating";
    json_set_str(b->d, waiting, "reason", reason);
    if (*message != '\0')
        json_set_str(b->d, waiting, "message", message);
}

static bool is_waiting(const struct pod *p, const struct pod_observed *o, size_t index)
{
    const struct pod_observed_container *c = &o->containers[index];
    /* Once the API has an exit that the restart policy calls final, it refuses every status with a successor. */
    const bool has_other_cause = c->kill_reason[0] != '\0' || (c->exit != NULL && c->exit->oom_killed && c->exit->code == 0);
    const bool may_look_final = has_other_cause && p->containers[index].restart != POD_RESTART_ALWAYS && !pod_is_over(p, o);
    if (c->state == POD_CONTAINER_ENDED)
        return !p->deleting && !o->terminal && (c->reason[0] != '\0' || may_look_final) && pod_may_restart(p, index, c);
    return c->state == POD_CONTAINER_NEW;
}

unsigned pod_status_last_attempts(const struct pod *p, const struct pod_observed *o, size_t index)
{
    const struct pod_observed_container *c = &o->containers[index];
    return is_waiting(p, o, index) ? c->attempts : c->attempts - MIN(c->attempts, 1U);
}

static const struct runtime_exit lost = {.code = 137, .unknown = true, .message = "The container could not be located when the pod was terminated"};

/* A container that was due to start when its pod ended. Those of a pod that got no further than its init containers stay waiting. */
static bool is_lost(const struct builder *b, size_t index)
{
    bool is_initialized = index == 0 || b->observed->containers[index].attempts > 0 || b->pod->init_count == 0;
    if (!is_initialized && pod_init_done(b->pod, b->observed)) { /* unless the pod's end has made the last one exit */
        const struct pod_observed_container *last = &b->observed->containers[b->pod->init_count - 1];
        is_initialized = last->initialized || last->stop_at_ms == 0;
    }
    for (size_t i = b->pod->init_count; i < b->pod->own_count; i++)
        is_initialized |= b->observed->containers[i].attempts > 0;
    return is_initialized && pod_is_abandoned(b->pod, b->observed) && !b->pod->containers[index].ephemeral;
}

static bool is_ready(const struct builder *b, size_t index)
{
    const struct pod_observed_container *c = &b->observed->containers[index];
    if (b->pod->containers[index].ephemeral)
        return false; /* nobody asks it */
    if (b->pod->containers[index].init && !b->pod->containers[index].sidecar)
        return c->state == POD_CONTAINER_ENDED && c->exit->code == 0;
    return c->state == POD_CONTAINER_RUNNING && c->started && c->ready && !c->post_starting && !b->observed->halted;
}

/* What was told last of a container. */
static const struct json *previous_container(const struct builder *b, size_t index)
{
    const char *list = index < b->pod->init_count ? "initContainerStatuses" : "containerStatuses";
    return json_find(json_get(b->o->previous, list), "name", slice_str(b->pod->containers[index].name));
}

/* After a change of the spec, only the previous status has the name with which the container was started. */
static struct slice image_in_use(const struct builder *b, size_t index)
{
    const struct slice before = json_string_at(previous_container(b, index), "image");
    const bool is_same = before.size > 0 && hash_bytes(before) == b->observed->containers[index].image_hash;
    return is_same ? before : slice_str(b->pod->containers[index].image);
}

/* `allocatedResources` are granted, `resources` are in force. */
static void put_resources(struct builder *b, size_t index, struct json *status)
{
    const struct pod_container *spec = &b->pod->containers[index];
    const struct json *requests = json_get(spec->has.tree, "requests"), *now = spec->has.tree;
    if (!pod_container_is_sized(spec, &b->observed->containers[index]) && json_get(previous_container(b, index), "resources") != NULL)
        now = json_get(previous_container(b, index), "resources");
    if (json_size(requests) > 0)
        json_set(b->d, status, "allocatedResources", json_copy(b->d, requests));
    json_set(b->d, status, "resources", now == NULL ? json_new_object(b->d) : json_copy(b->d, now));
}

static void put_mounts(struct builder *b, const struct pod_container *c, struct json *status)
{
    const bool can_recurse = b->o->features != NULL && b->o->features->recursive_read_only;
    struct json *mounts = json_new_array(b->d);
    for (size_t i = 0; i < c->mount_count; i++) {
        const struct pod_mount *m = &c->mounts[i];
        struct json *mount = json_new_object(b->d);
        json_set_str(b->d, mount, "name", m->volume);
        json_set_str(b->d, mount, "mountPath", m->given_path);
        if (m->read_only)
            json_set_bool(b->d, mount, "readOnly", true);
        if (m->read_only)
            json_set_str(b->d, mount, "recursiveReadOnly", can_recurse && m->recursive != POD_RECURSIVE_NEVER ? "Enabled" : "Disabled");
        json_append(mounts, mount);
    }
    if (c->mount_count > 0)
        json_set(b->d, status, "volumeMounts", mounts);
}

static struct json *container_status(struct builder *b, size_t index)
{
    const struct pod_observed_container *c = &b->observed->containers[index];
    struct json *status = json_new_object(b->d), *state = json_ensure_object(b->d, status, "state");
    struct json *last = json_ensure_object(b->d, status, "lastState");
    bool waiting = is_waiting(b->pod, b->observed, index);
    if (waiting && is_lost(b, index))
        put_terminated(b, state, &lost, 0, "");
    else if (waiting)
        put_waiting(b, index, state);
    else if (c->state == POD_CONTAINER_RUNNING)
        put_time(b->d, json_ensure_object(b->d, state, "running"), "startedAt", c->started_ms);
    else
        put_terminated(b, state, c->exit, c->started_ms, c->container_id);
    if (waiting && c->exit != NULL)
        put_terminated(b, last, c->exit, c->started_ms, c->container_id);
    else if (c->last != NULL)
        put_terminated(b, last, &c->last->exit, c->last->started_ms, c->last->container_id);
    json_set_str(b->d, status, "name", b->pod->containers[index].name);
    json_set_bool(b->d, status, "ready", is_ready(b, index));
    if (!b->pod->containers[index].ephemeral)
        json_set_bool(b->d, status, "started", c->state == POD_CONTAINER_RUNNING && c->started && !c->post_starting);
    json_set_int(b->d, status, "restartCount", c->attempts > 0 ? (int64_t)c->attempts - 1 : 0);
    json_set_string(b->d, status, "image", waiting ? slice_str(b->pod->containers[index].image) : image_in_use(b, index));
    json_set_str(b->d, status, "imageID", c->image_id);
    if (c->container_id[0] != '\0')
        json_set_str(b->d, status, "containerID", c->container_id);
    struct json *user;
    if (c->user[0] != '\0' && json_parse(b->d, slice_str(c->user), &user, NULL) == 0)
        json_set(b->d, json_ensure_object(b->d, status, "user"), "linux", user);
    put_mounts(b, &b->pod->containers[index], status);
    const struct json *health = json_get(b->o->device_health, b->pod->containers[index].name);
    if (b->o->device_health == NULL) /* they are released, and their last health may explain a failure */
        health = json_get(previous_container(b, index), "allocatedResourcesStatus");
    if (health != NULL)
        json_set(b->d, status, "allocatedResourcesStatus", json_copy(b->d, health));
    if (!b->pod->containers[index].ephemeral)
        put_resources(b, index, status);
    return status;
}

static int order_by_name(const void *a, const void *b)
{
    return strcmp((*(const struct pod_container *const *)a)->name, (*(const struct pod_container *const *)b)->name);
}

/* As under a kubelet, only init containers keep the order of the spec. */
static void put_containers(struct builder *b, struct json *status)
{
    const struct pod *p = b->pod;
    const struct pod_container **order = mem_zalloc(p->container_count * sizeof *order);
    for (size_t i = 0; i < p->container_count; i++)
        order[i] = &p->containers[i];
    qsort(order + p->init_count, p->container_count - p->init_count, sizeof *order, order_by_name);

    for (size_t i = 0; i < p->container_count; i++) {
        const char *list = order[i]->ephemeral ? "ephemeralContainerStatuses" : "containerStatuses";
        json_append(json_ensure_array(b->d, status, order[i]->init ? "initContainerStatuses" : list),
                    container_status(b, (size_t)(order[i] - p->containers)));
    }
    mem_free(order);
}

/* --- conditions --- */

static void put_generation(struct builder *b, struct json *object, int64_t generation)
{
    if (generation > 0)
        json_set_int(b->d, object, "observedGeneration", generation);
}

static struct json *put_condition(struct builder *b, struct json *conditions, const char *type, bool holds, const char *reason,
                                  const char *message)
{
    struct json *condition = json_new_object(b->d);
    const struct json *before = condition_find(b->o->previous, type);
    const char *status = holds ? "True" : "False";
    json_set_str(b->d, condition, "type", type);
    put_generation(b, condition, b->pod->generation);
    json_set_str(b->d, condition, "status", status);
    json_set(b->d, condition, "lastProbeTime", json_new_null(b->d));
    if (slice_is(json_string(json_get(before, "status")), status))
        json_set_string(b->d, condition, "lastTransitionTime", json_string(json_get(before, "lastTransitionTime")));
    else
        put_time(b->d, condition, "lastTransitionTime", b->o->now_ms);
    if (*reason != '\0')
        json_set_str(b->d, condition, "reason", reason);
    if (*message != '\0')
        json_set_str(b->d, condition, "message", message);
    json_append(conditions, condition);
    return condition;
}

/* "containers with <what> status: [a b]", or empty when all are fine. */
static void unready(const struct builder *b, bool init, const char *what, struct buf *out)
{
    for (size_t i = 0; i < b->pod->own_count; i++) {
        const struct pod_container *c = &b->pod->containers[i];
        bool counts = init ? c->init : !c->init || c->sidecar;
        bool done = init && c->sidecar ? b->observed->containers[i].initialized : is_ready(b, i);
        if (!counts || done)
            continue;
        if (out->size == 0)
            buf_printf(out, "containers with %s status: [%s", what, b->pod->containers[i].name);
        else
            buf_printf(out, " %s", b->pod->containers[i].name);
    }
    if (out->size > 0)
        buf_append_char(out, ']');
}

/* Conditions of others, as the API has them now. */
static const struct json *foreign_conditions(const struct builder *b) { return json_at(b->pod->tree, "status.conditions"); }

/* readinessGates: conditions that somebody else sets. */
static void unmet_gates(const struct builder *b, struct buf *out)
{
    struct json_iterator gate = json_iterate(b->pod->gates);
    while (json_next(&gate)) {
        struct slice type = json_string(json_get(gate.value, "conditionType")), status = {0};
        struct json_iterator at = json_iterate(foreign_conditions(b));
        while (json_next(&at))
            if (slice_equal(json_string(json_get(at.value, "type")), type))
                status = json_string(json_get(at.value, "status"));
        if (slice_is(status, "True"))
            continue;
        buf_append_str(out, out->size > 0 ? ", " : "");
        if (status.size == 0)
            buf_printf(out, "corresponding condition of pod readiness gate \"%.*s\" does not exist.", SLICE_ARGS(type));
        else
            buf_printf(out, "the status of pod readiness gate \"%.*s\" is not \"True\", but %.*s", SLICE_ARGS(type), SLICE_ARGS(status));
    }
}

static void put_ready_conditions(struct builder *b, struct json *conditions, const char *phase)
{
    SCOPED(buf_release) struct buf message = {0}, gates = {0};
    bool over = strcmp(phase, "Succeeded") == 0;
    bool failed = strcmp(phase, "Failed") == 0 && !pod_is_cut_short(b->pod, b->observed);
    unready(b, false, "unready", &message);
    bool ready = message.size == 0 && pod_init_done(b->pod, b->observed) && !failed && !over;
    const char *reason = ready ? "" : over ? "PodCompleted" : failed ? "PodFailed" : "ContainersNotReady";
    const char *text = ready || over || failed || message.data == NULL ? "" : message.data;
    if (ready)
        unmet_gates(b, &gates);
    bool gated = gates.size > 0;
    put_condition(b, conditions, "Ready", ready && !gated, gated ? "ReadinessGatesNotReady" : reason, gated ? gates.data : text);
    put_condition(b, conditions, "ContainersReady", ready, reason, text);
}

static const char *const own_types[] = {"PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled",
                                        "PodResizePending", "PodResizeInProgress", "AllContainersRestarting"};

static bool is_own(struct slice type)
{
    for (size_t i = 0; i < ARRAY_LEN(own_types); i++)
        if (slice_is(type, own_types[i]))
            return true;
    return false;
}

/* status.resize is for masters of 1.32, which set it to Proposed and whose scheduler reads it. The status is merged: what
 * is over has to be taken away. */
static void put_resize(struct builder *b, struct json *status, struct json *conditions)
{
    const struct pod_observed *o = b->observed;
    const char *pending = o->resize.verdict == POD_RESIZE_DEFERRED ? "Deferred" : o->resize.verdict == POD_RESIZE_INFEASIBLE ? "Infeasible" : NULL;
    const char *error = o->resize.error == NULL ? "" : o->resize.error;
    if (pending != NULL)
        put_condition(b, conditions, "PodResizePending", true, pending, o->resize.why);
    if (o->resize.in_progress)
        put_generation(b, put_condition(b, conditions, "PodResizeInProgress", true, *error == '\0' ? "" : "Error", error),
                       o->resize.generation);
    if ((pending != NULL || o->resize.in_progress) && json_string_at(b->pod->tree, "status.resize").size > 0)
        json_set_str(b->d, status, "resize", pending != NULL ? pending : "InProgress");
    else
        json_set(b->d, status, "resize", json_new_null(b->d));
}

static void put_restarting(struct builder *b, struct json *conditions, const char *phase)
{
    const char *over = strcmp(phase, "Succeeded") == 0 ? "PodCompleted" : strcmp(phase, "Failed") == 0 ? "PodFailed" : "";
    const bool holds = b->observed->restarting_all && *over == '\0';
    put_condition(b, conditions, "AllContainersRestarting", holds, holds ? "RestartAllContainersStarted" : over,
                  holds ? "container exited with restart policy rule" : "");
}

/* A final phase tells controllers and the scheduler that the pod's claims and devices are free. */
static bool withholds_outcome(const struct builder *b)
{
    return b->observed->imposed_phase == NULL && pod_is_over(b->pod, b->observed) &&
           (!pod_is_finished(b->pod, b->observed) || b->observed->devices_held);
}

static void put_sandbox_condition(struct builder *b, struct json *conditions)
{
    const bool is_ready = b->observed->sandbox == POD_SANDBOX_READY;
    bool had_sandbox = b->observed->address[0] != '\0'; /* a failed start also gives POD_SANDBOX_ENDED */
    for (size_t i = 0; i < b->pod->container_count; i++)
        had_sandbox |= b->observed->containers[i].attempts > 0;

    const char *why = had_sandbox ? "pod sandbox is not ready" : "no pod sandbox exists";
    put_condition(b, conditions, "PodReadyToStartContainers", is_ready, is_ready ? "" : "PodSandboxNotReady", is_ready ? "" : why);
}

static void put_conditions(struct builder *b, struct json *status, const char *phase)
{
    struct json *conditions = json_new_array(b->d);
    SCOPED(buf_release) struct buf message = {0};
    const bool over = strcmp(phase, "Succeeded") == 0, can_restart = pod_can_restart_all(b->pod);
    const bool was_initialized = slice_is(json_string_at(condition_find(b->o->previous, "Initialized"), "status"), "True");
    const bool initialized = pod_init_done(b->pod, b->observed) || was_initialized;
    put_sandbox_condition(b, conditions);
    unready(b, true, "incomplete", &message);
    put_condition(b, conditions, "Initialized", initialized,
                  !initialized ? "ContainersNotInitialized" : over ? "PodCompleted" : "",
                  initialized || message.data == NULL ? "" : message.data);
    put_ready_conditions(b, conditions, phase);
    put_condition(b, conditions, "PodScheduled", true, "", "");
    if (can_restart)
        put_restarting(b, conditions, phase);
    const bool ends = b->observed->evicted[0] != '\0' && !withholds_outcome(b) && !b->observed->is_over_own_limit &&
                      strcmp(b->observed->evicted_reason, "NodeShutdown") != 0 &&
                      strcmp(b->observed->evicted_reason, POD_STATUS_ATTACH_LIMIT) != 0 &&
                      strcmp(b->observed->evicted_reason, POD_STATUS_NO_DEVICES) != 0; /* those never ran */
    if (ends)
        put_condition(b, conditions, "DisruptionTarget", true, "TerminationByKubelet",
                      strcmp(b->observed->evicted_reason, POD_STATUS_PREEMPTING) == 0 ? "Pod was preempted by Kubelet to accommodate a critical pod."
                                                                                     : b->observed->evicted);
    put_resize(b, status, conditions);
    struct json_iterator at = json_iterate(foreign_conditions(b));
    while (json_next(&at))
        if (!is_own(json_string(json_get(at.value, "type"))) && !(ends && slice_is(json_string(json_get(at.value, "type")), "DisruptionTarget")))
            json_append(conditions, json_copy(b->d, at.value));
    json_set(b->d, status, "conditions", conditions);
}

/* --- the resources of the whole pod --- */

static void amounts_put(struct amounts *a, int64_t cpu_milli, int64_t memory_bytes)
{
    if (cpu_milli > 0)
        amounts_set(a, SLICE("cpu"), (struct quantity){(__int128)cpu_milli * 1000000, QUANTITY_DECIMAL});
    if (memory_bytes > 0)
        amounts_set(a, SLICE("memory"), (struct quantity){(__int128)memory_bytes * 1000000000, QUANTITY_BINARY});
}

/* The spec's amounts, with the CPU and memory that were granted. The spec's notation stays where they are the same. */
static void put_amounts(struct builder *b, struct json *to, const char *key, const struct amounts *of_spec,
                        struct pod_requests granted)
{
    struct amounts all = {.memory = of_spec->memory};
    amounts_put(&all, granted.cpu_milli, granted.memory_bytes);
    for (size_t i = 0; i < of_spec->count; i++) {
        const struct amount *one = &of_spec->list[i];
        const struct quantity *has = amounts_get(&all, one->name);
        const bool is_resizable = slice_is(one->name, "cpu") || slice_is(one->name, "memory");
        int64_t (*const rounded)(struct quantity) = slice_is(one->name, "cpu") ? quantity_milli : quantity_value; /* as in `granted` */
        if (!is_resizable || (has == NULL ? 0 : rounded(*has)) == rounded(one->is))
            amounts_set(&all, one->name, one->is);
    }
    if (all.count > 0)
        json_set(b->d, to, key, amounts_to_json(&all, b->d));
}

/* `allocatedResources` are granted, `resources` are those of the pod's cgroup. */
static void put_pod_resources(struct builder *b, struct json *status)
{
    struct arena arena = {0};
    struct json *resources = json_new_object(b->d);
    const struct pod_requests requests = pod_requests_of(b->pod);
    const struct cgroup_limits limits = pod_cgroup_limits(b->pod);
    const struct amounts all = pod_amounts(&arena, json_get(b->pod->tree, "spec"), "requests", true);
    struct amounts own_requests = amounts_from_json(&arena, json_get(b->pod->wanted.tree, "requests"));
    const struct amounts own_limits = amounts_from_json(&arena, json_get(b->pod->wanted.tree, "limits"));
    const struct json *before = json_get(b->o->previous, "resources");
    const struct quantity *memory = amounts_get(&all, SLICE("memory")); /* no cgroup has it, so a kubelet reports even 0 */
    if (memory != NULL)
        amounts_set(&own_requests, SLICE("memory"), *memory);
    put_amounts(b, status, "allocatedResources", &all, requests);
    put_amounts(b, resources, "requests", &own_requests, requests);
    put_amounts(b, resources, "limits", &own_limits, (struct pod_requests){limits.cpu_limit_milli, limits.memory_limit_bytes});
    json_set(b->d, status, "resources", b->observed->resize.in_progress && before != NULL ? json_copy(b->d, before) : resources);
    arena_clear(&arena);
}

static void put_addresses(struct builder *b, struct json *status)
{
    json_set_string(b->d, status, "hostIP", addresses_first(b->o->host_ip));
    json_set(b->d, status, "hostIPs", addresses_list(b->d, b->o->host_ip));
    const char *address = b->observed->address[0] == '\0' && b->pod->host_network ? b->o->host_ip : b->observed->address;
    if (address[0] == '\0' && !pod_is_stopping(b->pod, b->observed)) { /* the status is merged with the stored one */
        json_set(b->d, status, "podIP", json_new_null(b->d));
        json_set(b->d, status, "podIPs", json_new_null(b->d));
    }
    if (address[0] == '\0')
        return;
    json_set_string(b->d, status, "podIP", addresses_first(address));
    json_set(b->d, status, "podIPs", addresses_list(b->d, address));
}

static void put_phase(struct builder *b, struct json *status, const char *phase)
{
    if (withholds_outcome(b)) {
        const struct slice before = json_string_at(b->o->previous, "phase");
        json_set_str(b->d, status, "phase", before.size > 0 ? before.data : "Pending");
        return;
    }

    json_set_str(b->d, status, "phase", phase);
    if (b->observed->evicted[0] != '\0') {
        json_set_str(b->d, status, "reason", b->observed->evicted_reason);
        json_set_str(b->d, status, "message", b->observed->evicted);
    } else if (b->observed->expired) {
        json_set_str(b->d, status, "reason", "DeadlineExceeded");
        json_set_str(b->d, status, "message", "Pod was active on the node longer than the specified deadline");
    } else if (b->pod->is_static) { /* it runs again after the shutdown that its mirror shows */
        json_set(b->d, status, "reason", json_new_null(b->d));
        json_set(b->d, status, "message", json_new_null(b->d));
    }
}

struct json *pod_status_build(const struct pod_status_options *o, struct json_doc *d)
{
    struct builder b = {o, o->pod, o->observed, d};
    struct json *status = json_new_object(d);
    const char *phase = pod_phase(o->pod, o->observed);
    put_phase(&b, status, phase);
    put_generation(&b, status, o->pod->generation);
    put_conditions(&b, status, phase);
    put_addresses(&b, status);
    put_time(d, status, "startTime", o->accepted_ms);
    struct slice started = json_string(json_get(o->previous, "startTime"));
    if (started.size > 0)
        json_set_string(d, status, "startTime", started);
    put_containers(&b, status);
    put_pod_resources(&b, status);
    json_set_str(d, status, "qosClass", pod_qos_text(o->pod->qos));
    return status;
}

/* --- the patch --- */

static struct json *add_directive(struct json_doc *d, struct json *list, const char *directive)
{
    struct json *element = json_new_object(d);
    json_set_str(d, element, "$patch", directive);
    json_append(list, element);
    return element;
}

static void clear_absent_fields(struct json_doc *d, struct json *condition)
{
    static const char *const fields[] = {"reason", "message", "observedGeneration"};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (json_get(condition, fields[i]) == NULL)
            json_set(d, condition, fields[i], json_new_null(d));
}

void pod_status_to_patch(struct json_doc *d, struct json *status)
{
    struct json *conditions = json_get(status, "conditions");
    for (struct json_iterator i = json_iterate(conditions); json_next(&i);) {
        if (is_own(json_string_at(i.value, "type")) || slice_is(json_string_at(i.value, "reason"), "TerminationByKubelet"))
            clear_absent_fields(d, i.value);
        else
            json_iterator_remove(&i);
    }

    for (size_t i = 0; i < ARRAY_LEN(own_types); i++)
        if (condition_find(status, own_types[i]) == NULL)
            json_set_str(d, add_directive(d, conditions, "delete"), "type", own_types[i]);

    add_directive(d, json_get(status, "hostIPs"), "replace");
    if (json_type(json_get(status, "podIPs")) == JSON_ARRAY)
        add_directive(d, json_get(status, "podIPs"), "replace");
}

/* --- the stored status --- */

static int64_t version_of(const struct json *object)
{
    return decimal_parse(json_string_at(object, "metadata.resourceVersion"), INT64_MAX / 2);
}

static struct pod_status_mark mark_of(const struct json *object)
{
    const struct json *status = json_get(object, "status");
    const struct json *parts[] = {json_get(status, "phase"), condition_find(status, "Ready"), json_get(status, "containerStatuses"),
                                  json_get(status, "initContainerStatuses"), json_get(status, "ephemeralContainerStatuses")};
    SCOPED(buf_release) struct buf text = {0};
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (parts[i] != NULL)
            json_print(parts[i], &text);

    const struct pod_status_mark mark = {version_of(object), hash_bytes(buf_slice(&text)), hash_bytes(json_string_at(status, "phase")),
                                         pod_status_is_final(object)};
    return mark;
}

struct pod_status_mark pod_status_mark(struct slice object)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    (void)json_parse(d, object, &tree, NULL); /* the version is then unknown */

    return mark_of(tree);
}

bool pod_status_is_final(const struct json *object)
{
    const struct slice phase = json_string_at(object, "status.phase");
    return slice_is(phase, "Succeeded") || slice_is(phase, "Failed");
}

bool pod_status_is_replaced(const struct json *object, struct pod_status_mark mark)
{
    const struct pod_status_mark now = mark_of(object);
    return now.version > mark.version && now.hash != mark.hash && (!now.is_final || now.phase == mark.phase);
}

bool pod_status_omits_phase(const struct json *object, struct pod_status_mark mark, bool is_static, struct slice phase)
{
    /* Only a response may have shown another writer's final phase so far. A static pod can start again. */
    if (mark.is_final && !is_static)
        return true;
    return (version_of(object) > mark.version ? hash_bytes(json_string_at(object, "status.phase")) : mark.phase) == hash_bytes(phase);
}

bool pod_status_lacks_phase(struct pod_status_mark mark, uint64_t phase_hash)
{
    return mark.version >= 0 && !mark.is_final && mark.phase != phase_hash;
}
