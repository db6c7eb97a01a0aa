/* Fetches the API objects that a pod's next action needs. */
#include "common/base.h"
#include "nodeagent/worker/worker_data.h"

#include "common/map.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/worker/worker.h"

void worker_data_drop_services(const struct pod_worker *w, struct pod_data *d)
{
    for (size_t i = 0; i < w->pod->container_count; i++)
        if (w->observed.containers[i].fetched) /* it starts next */
            return;
    pod_data_drop_services(d);
}

/* Volumes and the sandbox continue within their action. Pulls and containers continue in the next step. */
static void on_fetched(struct pod_fetch *f)
{
    struct pod_worker *w = f->data;
    w->data.fetching = false;
    if (w->observed.sandbox == POD_SANDBOX_READY)
        volume_claims_keep(w->pod, f->result, w->data.fetched);
    pod_data_free(w->data.fetched);
    w->data.fetched = f->result;
    if (w->action.kind == POD_START_SANDBOX && !w->closing) {
        worker_sandbox_fetched(w);
        return;
    }
    if (w->action.kind == POD_WRITE_VOLUMES && !w->closing) {
        worker_volumes_fetched(w);
        return;
    }

    worker_move(w, WORKER_IDLE);
    if (w->action.kind == POD_FETCH)
        w->observed.containers[w->action.index].fetched = true;
    if (w->action.kind == POD_GET_IMAGE)
        w->images.has_credentials = true;
    worker_step(w);
    worker_check_closed(w);
}

static bool has_run(const struct pod_worker *w)
{
    for (size_t i = 0; i < w->pod->container_count; i++)
        if (w->observed.containers[i].attempts > 0)
            return true;
    return false;
}

/* A worker does one thing at a time, so it waits on only if it has no container to look after and no reason to stop. */
static bool keeps_waiting(struct pod_fetch *f, const char *kind, const char *name)
{
    struct pod_worker *w = f->data;
    const struct pod *newest = worker_newest_pod(w);
    (void)worker_check_deadline(w); /* it sets `expired` */
    if (w->gone || w->observed.expired || newest->deleting || newest->is_static || has_run(w))
        return false;

    w->data.fresh_until_ms = worker_now_ms(w) + POD_FETCH_MAX_MS;
    struct err why;
    (void)err_set(&why, ERR_TIMEOUT, "Waiting for %s \"%s\": the API server or the link to it is slow", kind, name);
    worker_events_failure(w, "WaitingForData", &why);
    return true;
}

void worker_data_fetch(struct pod_worker *w)
{
    struct pod_data *wanted;
    struct err err;
    if (pod_data_new(w->pod, &wanted, &err) < 0) {
        worker_move(w, WORKER_IDLE);
        if (w->action.kind == POD_WRITE_VOLUMES)
            worker_volumes_written(w, err.code, &err);
        else if (w->action.kind == POD_START_SANDBOX)
            worker_sandbox_started(w, ERR_INVALID, &err);
        else
            worker_containers_started(w, ERR_INVALID, &err);
        worker_wake(w);
        return;
    }
    wanted->certificates = &w->certificates.all;
    const bool fetches_early =
        map_get(w->o->services, slice_str(w->pod->namespace)) == NULL && (!w->pod->is_static || w->pod->service_links);
    if (w->action.kind != POD_FETCH && !fetches_early)
        worker_data_drop_services(w, wanted);
    if (w->action.kind == POD_GET_IMAGE ||
        (w->action.kind == POD_WRITE_VOLUMES && w->observed.sandbox == POD_SANDBOX_NONE))
        (void)credential_providers_want(w->o->providers, w->pod, wanted);
    if (worker_now_ms(w) >= w->data.fresh_until_ms || has_run(w))
        w->data.fetch.ticket = 0;
    w->data.fetching = true;
    w->data.fetch.done = on_fetched;
    w->data.fetch.keeps_waiting = keeps_waiting;
    w->data.fetch.data = w;
    w->data.fetch.services = w->o->services;
    pod_fetch_start(&w->data.fetch, w->o->env, w->o->objects, w->pod, wanted, w->data.fetched);
}
