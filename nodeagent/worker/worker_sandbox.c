/* Handles the start and the stop of a pod's sandbox. */
#include "common/base.h"
#include "nodeagent/worker/worker_sandbox.h"

#include <stdio.h>

#include "nodeagent/volume/local_resize.h"
#include "nodeagent/worker/pod_age.h"
#include "nodeagent/worker/worker.h"

void worker_sandbox_started(struct pod_worker *w, int status, const struct err *why)
{
    /* Once the sandbox has its address, only the pod's volumes can fail. */
    if (status == 0 || (status != ERR_CANCELED && status != ERR_INVALID && w->call.address[0] == '\0'))
        w->o->sandbox_tried(w->o->arg, w->pod, status < 0 ? why : NULL);
    if (status < 0) {
        w->observed.sandbox_backoff.retry_at_ms = worker_now_ms(w) + POD_RETRY_MS;
        w->observed.sandbox = POD_SANDBOX_ENDED; /* its remains are removed first */
        worker_event(w, NULL, true, "FailedCreatePodSandBox", "Failed to create pod sandbox: %s", why->message);
        return;
    }
    w->observed.sandbox = POD_SANDBOX_READY;
    w->observed.limits = POD_LIMITS_SET;
    w->observed.refresh_due |= local_resize_is_due(w->pod, w->data.fetched);
    w->observed.sandbox_backoff = (struct pod_backoff){0};
    if (w->call.notice != NULL)
        worker_event(w, NULL, true, "DNSConfigForming", "%s", w->call.notice);
    (void)snprintf(w->observed.address, sizeof w->observed.address, "%s", w->call.address);
    pod_observe_sandbox(w->pod, &w->observed);
    pod_age_record(w->pod, w->o->root, w->o->boot_id, w->active_since_ms);
}

void worker_sandbox_stopped(struct pod_worker *w, int status, const struct err *why)
{
    if (status < 0) {
        log_warn(w->o->env->log, "cannot stop a pod sandbox; retrying later", "uid=%s why=%s", w->uid, why->message);
        worker_event(w, NULL, true, "FailedKillPod", "Cannot stop the pod's sandbox: %s", why->message);
        w->observed.sandbox_backoff.retry_at_ms = worker_now_ms(w) + POD_RETRY_MS;
        return;
    }
    w->observed.sandbox = POD_SANDBOX_NONE;
    w->observed.memory_kept = w->action.keeps_memory;
    w->observed.volumes_written = false;
    w->observed.devices_ready &= !w->observed.devices_assumed; /* a CRI runtime can report a reboot late */
    w->observed.devices_assumed = false;
    if (!pod_is_stopping(w->pod, &w->observed)) /* another pod may get it before the next sandbox starts */
        w->observed.address[0] = '\0';
}

/* Static pods and those in the host's network may be what netproxy needs to recover. */
bool worker_sandbox_waits_for_network(struct pod_worker *w)
{
    const char *problem = w->o->network_problem == NULL ? NULL : w->o->network_problem(w->o->arg);
    if (problem == NULL || w->pod->host_network || w->pod->is_static)
        return false;
    worker_event(w, NULL, true, "NetworkNotReady", "network is not ready: %s", problem);
    w->observed.sandbox_backoff.retry_at_ms = worker_now_ms(w) + POD_RETRY_MS;
    worker_wake(w);
    return true;
}

/* The class may have been deleted since the pod was admitted. */
void worker_sandbox_fetched(struct pod_worker *w)
{
    struct err err;
    const int rv = pod_data_check(w->data.fetched, POD_REF_RUNTIME_CLASS, w->pod->runtime_class, &err);
    if (rv == 0) {
        worker_call_runtime(w);
        return;
    }
    worker_move(w, WORKER_IDLE);
    worker_sandbox_started(w, rv, &err);
    worker_step(w);
}
