/* Joins a pod's records with its status; see pod_recall.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_recall.h"

#include <stdio.h>

#include "common/env/clock.h"
#include "common/kube/fields.h"

#define UNKNOWN_CODE 137 /* a kubelet's, for a container that it cannot find */
#define LOST "The node has lost its record of this container"
#define DOUBTED "The container exited with code 0 as the node went down, so its work may be unfinished"

void pod_doubt_success(const struct pod_container *spec, struct pod_observed_container *c)
{
    ASSERT(c->state == POD_CONTAINER_ENDED);
    if (c->exit->code != 0 || spec->sidecar || spec->restart == POD_RESTART_ALWAYS)
        return;

    *c->exit = (struct runtime_exit){
        .code = UNKNOWN_CODE, .unknown = true, .finished_ms = c->exit->finished_ms, .message = DOUBTED};
}

/* --- the status of one container --- */

static const struct json *status_of(const struct json *pod_status, const struct pod_container *spec)
{
    const char *list = "containerStatuses";
    if (spec->init)
        list = "initContainerStatuses";
    if (spec->ephemeral)
        list = "ephemeralContainerStatuses";

    return json_find(json_get(pod_status, list), "name", slice_str(spec->name));
}

/* The state of the newest attempt that has started; NULL: none has. */
static const struct json *newest_attempt(const struct json *status)
{
    static const char *const states[] = {"state.running", "state.terminated", "lastState.terminated"};
    if (json_string_at(status, "containerID").size == 0)
        return NULL;

    for (size_t i = 0; i < ARRAY_LEN(states); i++)
        if (json_at(status, states[i]) != NULL)
            return json_at(status, states[i]);
    return NULL;
}

static unsigned reported_attempts(const struct json *status)
{
    const int64_t restarts = json_int_at(status, "restartCount", 0);
    if (newest_attempt(status) == NULL || restarts < 0 || restarts >= RUNTIME_ATTEMPTS_MAX / 2)
        return 0;

    return (unsigned)restarts + 1;
}

static int64_t time_at(const struct json *state, const char *key)
{
    int64_t us;
    return time_parse(json_string_at(state, key), &us) == 0 ? us / 1000 : 0;
}

static void copy_text(const struct json *object, const char *key, char *to, size_t size)
{
    const struct slice text = json_string_at(object, key);
    (void)snprintf(to, size, "%s", text.size > 0 && text.size < size ? text.data : "");
}

static void take_exit(struct pod_observed_container *c, const struct json *terminated)
{
    const struct slice reason = json_string_at(terminated, "reason");
    struct runtime_exit exit = {
        .code = (int)json_int_at(terminated, "exitCode", 0),
        .oom_killed = slice_is(reason, "OOMKilled"),
        .unknown = slice_is(reason, "ContainerStatusUnknown"),
        .unstarted = slice_is(reason, "StartError"),
        .finished_ms = time_at(terminated, "finishedAt"),
    };

    copy_text(terminated, "message", exit.message, sizeof exit.message);
    pod_observe_exit(c, &exit);
}

static void take_attempt(struct pod_observed_container *c, const struct json *status)
{
    const struct json *attempt = newest_attempt(status);
    ASSERT(attempt != NULL);

    c->started_ms = time_at(attempt, "startedAt");
    copy_text(status, "containerID", c->container_id, sizeof c->container_id);
    copy_text(status, "imageID", c->image_id, sizeof c->image_id);

    if (json_at(status, "state.running") == NULL)
        take_exit(c, attempt);
}

/* --- joining --- */

static void add_lost_attempt(struct pod_observed_container *c, unsigned attempts, int64_t wall_ms)
{
    const struct runtime_exit lost = {.code = UNKNOWN_CODE, .unknown = true, .finished_ms = wall_ms, .message = LOST};
    pod_observe_last(c, c);
    pod_observe_exit(c, &lost);

    c->state = POD_CONTAINER_ENDED;
    c->attempts = attempts;
    c->of_earlier_boot = true;
}

/* A soft reboot keeps the boot ID. Without recovery_mark_halted, only the status shows the shutdown. */
static bool was_doubted(const struct json *status, const struct pod_observed_container *c)
{
    return c->state == POD_CONTAINER_ENDED && c->exit->code == 0 && c->attempts == reported_attempts(status) &&
           slice_is(json_string_at(newest_attempt(status), "reason"), "ContainerStatusUnknown");
}

static void recall_container(const struct pod_container *spec, const struct json *status,
                             struct pod_observed_container *c, int64_t wall_ms)
{
    const unsigned reported = reported_attempts(status);
    if (c->state == POD_CONTAINER_RUNNING) {
        /* pod_worker_ended must not doubt a reported success whose record is lost. */
        c->of_earlier_boot &= c->attempts != reported || json_int_at(status, "state.terminated.exitCode", -1) != 0;
        return;
    }

    if (c->attempts < reported)
        add_lost_attempt(c, reported, wall_ms);
    if (!c->of_earlier_boot && !was_doubted(status, c))
        return;

    if (c->attempts == reported)
        take_attempt(c, status);
    if (c->attempts > reported || json_at(status, "state.terminated") == NULL)
        pod_doubt_success(spec, c);
}

/* The phase is Pending while a new sandbox is initialized, so in the phase Running an exit of this boot counts too. */
static bool has_later_run(const struct pod *p, const struct pod_observed *o, size_t index)
{
    const bool is_running = slice_is(json_string_at(p->tree, "status.phase"), "Running");
    for (const struct pod_observed_container *c = o->containers + index + 1; c < o->containers + p->own_count; c++)
        if (!c->of_earlier_boot && (c->state == POD_CONTAINER_RUNNING || (is_running && c->attempts > 0)))
            return true;
    return false;
}

/* A pod that is over must not start its sidecars again, and one that runs must not wait for them again. */
static void recall_initialization(const struct pod *p, struct pod_observed *o)
{
    for (size_t i = 0; i < p->init_count && i + 1 < p->own_count; i++) {
        struct pod_observed_container *c = &o->containers[i];
        const bool has_passed = p->containers[i].sidecar || (c->state == POD_CONTAINER_ENDED && c->exit->code == 0);
        c->initialized = has_passed && o->containers[i + 1].attempts > 0;
    }

    const bool is_over = pod_is_over(p, o) && pod_init_done(p, o);
    for (size_t i = 0; i < p->init_count && o->sandbox == POD_SANDBOX_READY && !is_over; i++) {
        struct pod_observed_container *c = &o->containers[i];
        c->initialized &= has_later_run(p, o, i);
        if (!c->initialized && c->of_earlier_boot && c->state == POD_CONTAINER_ENDED) /* not in this sandbox */
            c->state = POD_CONTAINER_NEW;
    }
}

void pod_recall_probes(const struct pod *p, const struct json *status, struct pod_observed *o)
{
    for (size_t i = 0; i < p->container_count; i++) {
        const struct pod_container *spec = &p->containers[i];
        const struct json *own = status_of(status, spec);
        struct pod_observed_container *c = &o->containers[i];
        if (c->state != POD_CONTAINER_RUNNING)
            continue;

        if (!slice_is(json_string_at(own, "containerID"), c->container_id))
            own = NULL;
        c->started |=
            spec->probes[POD_PROBE_STARTUP].handler.kind == POD_HANDLER_NONE || json_bool_at(own, "started", false);
        c->ready |=
            spec->probes[POD_PROBE_READINESS].handler.kind == POD_HANDLER_NONE || json_bool_at(own, "ready", false);
    }
}

static void join(const struct pod *p, const struct json *status, struct pod_observed *o, int64_t wall_ms)
{
    for (size_t i = 0; i < p->container_count && (status != NULL || !p->is_static); i++)
        recall_container(&p->containers[i], status_of(status, &p->containers[i]), &o->containers[i], wall_ms);

    pod_recall_probes(p, status, o);
    recall_initialization(p, o);
}

void pod_recall(const struct pod *p, struct pod_observed *o, int64_t wall_ms)
{
    join(p, p->is_static ? NULL : json_get(p->tree, "status"), o, wall_ms); /* a manifest has no status */
}

void pod_recall_finished(const struct pod *p, const struct json *status, struct pod_observed *o, int64_t wall_ms)
{
    if (o->sandbox == POD_SANDBOX_READY)
        o->sandbox = POD_SANDBOX_ENDED;

    for (struct pod_observed_container *c = o->containers; c < o->containers + p->container_count; c++) {
        if (c->state == POD_CONTAINER_RUNNING) /* a full disk has refused the record of its exit */
            add_lost_attempt(c, c->attempts, wall_ms);
        c->of_earlier_boot = c->state == POD_CONTAINER_ENDED;
    }
    join(p, status, o, wall_ms);
}
