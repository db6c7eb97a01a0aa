/* Prepares and releases a pod's devices. */
#include "common/base.h"
#include "nodeagent/worker/worker_devices.h"

#include "common/mem.h"
#include "nodeagent/worker/worker.h"

#define DEVICES_RETRY_MS 3000

/* As under a kubelet, a pod whose devices cannot be allocated fails. One that already runs keeps trying. */
static void devices_prepared(struct pod_worker *w, int status, const struct err *why)
{
    w->observed.devices_ready = status == 0;
    if (status == ERR_INVALID && w->observed.sandbox == POD_SANDBOX_NONE) {
        SCOPED_TEXT char *message =
            mem_printf("Pod was rejected: Allocate failed due to %.400s, which is unexpected", why->message);
        pod_worker_end(w, POD_STATUS_NO_DEVICES, message, 0);
    } else if (status < 0) {
        w->observed.devices_retry_at_ms = worker_now_ms(w) + DEVICES_RETRY_MS;
        worker_events_failure(w, w->devices.reason, why);
    }
}

static void devices_released(struct pod_worker *w, int status, const struct err *why)
{
    w->observed.devices_ready = false;
    if (status == 0)
        return;
    w->observed.devices_retry_at_ms = worker_now_ms(w) + DEVICES_RETRY_MS;
    worker_events_failure(w, w->devices.reason, why);
}

static void on_devices(struct devices_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->observed.devices_held = devices_holds(w->o->devices, w->uid);
    if (w->action.kind == POD_START_CONTAINER && status == 0) {
        worker_call_runtime(w);
        return;
    }
    worker_move(w, WORKER_IDLE);
    w->call.unstarted = false;
    if (status != ERR_CANCELED && w->action.kind == POD_START_CONTAINER)
        worker_containers_started(w, status, why);
    else if (status != ERR_CANCELED && w->action.kind == POD_PREPARE_DEVICES)
        devices_prepared(w, status, why);
    else if (status != ERR_CANCELED)
        devices_released(w, status, why);
    worker_step(w);
    worker_notify_ended(w);
    worker_check_closed(w);
}

void worker_devices_call(struct pod_worker *w, void (*ask)(struct devices *d, struct devices_call *c))
{
    const struct runtime_features *features = w->o->runtime->features;
    w->observed.devices_retry_at_ms = 0;
    w->devices = (struct devices_call){.pod = w->pod,
                                       .index = w->action.index,
                                       .runtime_has_cdi = features != NULL && features->cdi,
                                       .done = on_devices,
                                       .data = w};
    ask(w->o->devices, &w->devices);
}

void pod_worker_devices_changed(struct pod_worker *w)
{
    if (w->pod == NULL || !(w->pod->wants_devices || w->observed.devices_held))
        return;
    w->observed.devices_retry_at_ms = MIN(w->observed.devices_retry_at_ms, worker_now_ms(w));
    worker_wake(w);
}
