/* Adopts the sandbox and the containers that an earlier agent has left. */
#include "common/base.h"
#include "nodeagent/worker/worker_found.h"

#include <stdio.h>

#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/worker/pod_age.h"
#include "nodeagent/worker/pod_outcome.h"
#include "nodeagent/worker/worker.h"

#define FOUND_MAX (POD_CONTAINERS_MAX * 2)

struct worker_attempt {
    char *container;
    struct pod_observed_container as;
};

void pod_worker_found(struct pod_worker *w, const struct runtime_found *f)
{
    if (f->container == NULL) {
        w->found.has_sandbox = true;
        w->found.is_ready = f->running && !f->needs_new_sandbox;
        w->found.qos = f->qos;
        w->found.namespace = mem_strdup(f->namespace);
        w->found.name = mem_strdup(f->name);
        (void)snprintf(w->observed.address, sizeof w->observed.address, "%s", f->address == NULL ? "" : f->address);
        return;
    }
    w->found.is_ready &= !f->needs_new_sandbox;
    if (w->found.count == FOUND_MAX)
        return; /* more than two attempts per container are not kept on disk */
    w->found.attempts = mem_realloc(w->found.attempts, (w->found.count + 1) * sizeof *w->found.attempts);
    struct worker_attempt *found = &w->found.attempts[w->found.count++];
    *found = (struct worker_attempt){0};
    found->container = mem_strdup(f->container);
    struct pod_observed_container *c = &found->as;
    c->state = f->running ? POD_CONTAINER_RUNNING : POD_CONTAINER_ENDED;
    c->attempts = f->attempt + 1;
    c->of_earlier_boot = f->of_earlier_boot;
    c->started_ms = f->started_ms;
    c->image_hash = f->image == NULL ? 0 : hash_bytes(slice_str(f->image));
    c->image_id_hash = hash_bytes(slice_str(f->image_id));
    if (!f->running)
        pod_observe_exit(c, &f->exit);
    (void)snprintf(c->container_id, sizeof c->container_id, "%s", f->container_id);
    memcpy(c->user, f->user, sizeof c->user);
    (void)snprintf(c->image_id, sizeof c->image_id, "%s", f->image_ref != NULL ? f->image_ref : f->image_id);
}

void worker_found_ended(struct pod_worker *w, const char *container, unsigned attempt, const struct runtime_exit *exit)
{
    for (size_t i = 0; i < w->found.count; i++)
        if (strcmp(w->found.attempts[i].container, container) == 0 && w->found.attempts[i].as.attempts == attempt + 1) {
            w->found.attempts[i].as.state = POD_CONTAINER_ENDED;
            pod_observe_exit(&w->found.attempts[i].as, exit);
        }
}

/* Before the pods are listed, only the attempts that were found on the disk are known. */
bool pod_worker_needs_image(const struct pod_worker *w, const char *id)
{
    const uint64_t hash = hash_bytes(slice_str(id));
    for (size_t i = 0; i < w->found.count; i++)
        if (w->found.attempts[i].as.image_id_hash == hash)
            return true;

    for (size_t i = 0; w->pod != NULL && i < w->pod->own_count; i++)
        if (w->observed.containers[i].image_id_hash == hash)
            return !w->gone && !pod_is_over_for_good(w->pod, &w->observed);
    return false;
}

static void found_release(struct pod_worker *w)
{
    for (size_t i = 0; i < w->found.count; i++) {
        pod_observed_release(&w->found.attempts[i].as);
        mem_free(w->found.attempts[i].container);
    }
    mem_free(w->found.attempts);
    w->found.attempts = NULL;
    w->found.count = 0;
}

/* Attempts arrive in ascending order, so each turns its predecessor into the last state. */
static void adopt_found(struct pod_worker *w)
{
    if (w->found.has_sandbox)
        w->observed.sandbox =
            w->found.is_ready && w->observed.address[0] != '\0' ? POD_SANDBOX_READY : POD_SANDBOX_ENDED;
    for (size_t i = 0; i < w->found.count; i++) {
        struct pod_observed_container *c = worker_container(w, w->found.attempts[i].container);
        if (c == NULL)
            continue;
        struct pod_observed_container before = *c;
        *c = w->found.attempts[i].as;
        w->found.attempts[i].as.exit = NULL;
        worker_resize_adopt_container(w, c);
        pod_observe_last(c, &before);
        pod_observed_release(&before);
    }
    found_release(w);
}

/* On disk, a container that RestartAllContainers has killed looks like one that has failed. */
static void adopt_restart(struct pod_worker *w)
{
    const struct json *status = json_get(w->pod->tree, "status");
    w->observed.restarting_all =
        slice_is(json_string_at(condition_find(status, "AllContainersRestarting"), "status"), "True");
    for (size_t i = 0; i < w->pod->own_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        const struct json *list =
            json_get(status, i < w->pod->init_count ? "initContainerStatuses" : "containerStatuses");
        const struct json *last =
            json_at(json_find(list, "name", slice_str(w->pod->containers[i].name)), "lastState.terminated");
        if (c->state == POD_CONTAINER_ENDED && slice_is(json_string_at(last, "reason"), POD_RESET_REASON) &&
            slice_is(json_string_at(last, "containerID"), c->container_id))
            pod_observe_container_reset(c);
    }
}

void worker_found_adopt(struct pod_worker *w, struct pod *p)
{
    w->pod = p;
    w->status.accepted_ms = clock_wall_ms(&w->o->env->clock);
    w->active_since_ms = pod_age_since_ms(p, w->o->root, w->o->boot_id, &w->o->env->clock);
    w->is_starting = !w->found.has_sandbox && json_at(p->tree, "status.startTime") == NULL;
    w->observed.containers = mem_zalloc(p->container_count * sizeof *w->observed.containers);
    w->status.may_be_stale = p->deleting && !p->is_static;
    worker_resize_adopt(w);
    adopt_found(w);
    worker_status_adopt(w);
    pod_outcome_recall(p, &w->observed, w->o->root, w->status.accepted_ms);
    adopt_restart(w);
    worker_volumes_adopt(w);
    w->observed.devices_held = devices_holds(w->o->devices, w->uid);
    w->observed.devices_ready = w->observed.devices_held && w->observed.sandbox == POD_SANDBOX_READY;
    w->observed.devices_assumed = w->observed.devices_ready;
    worker_hooks_adopt(w);
    if (w->observed.sandbox == POD_SANDBOX_READY)
        worker_policies_begin(w);
}

static void stub_add(struct json_doc *d, struct json *containers, const char *name)
{
    struct json *container = json_new_object(d);
    json_set_str(d, container, "name", name);
    if (json_find(containers, "name", slice_str(name)) == NULL && json_size(containers) < POD_CONTAINERS_MAX)
        json_append(containers, container);
}

static void stub_print(const struct pod_worker *w, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *pod = json_new_object(d), *meta = json_ensure_object(d, pod, "metadata");
    struct json *containers = json_ensure_array(d, json_ensure_object(d, pod, "spec"), "containers");
    json_set_str(d, meta, "namespace", w->found.namespace);
    json_set_str(d, meta, "name", w->found.name);
    json_set_str(d, meta, "uid", w->uid);

    for (size_t i = 0; i < w->found.count; i++)
        if (w->found.attempts[i].as.state == POD_CONTAINER_RUNNING)
            stub_add(d, containers, w->found.attempts[i].container);
    if (json_size(containers) == 0)
        stub_add(d, containers, "unknown");

    json_print(pod, out);
}

/* The API no longer has this pod, so a minimal spec serves to remove it. */
struct pod *worker_found_stub(struct pod_worker *w)
{
    struct pod *p = NULL;
    struct err err;
    SCOPED(buf_release) struct buf text = {0};

    stub_print(w, &text);
    if (pod_parse(buf_slice(&text), &p, &err) < 0)
        log_error(w->o->env->log, "cannot remove an orphaned pod", "uid=%s why=%s", w->uid, err.message);
    else
        p->qos = w->found.qos;
    w->found.is_stub = p != NULL;
    return p;
}

void worker_found_release(struct pod_worker *w)
{
    found_release(w);
    mem_free(w->found.namespace);
    mem_free(w->found.name);
}
