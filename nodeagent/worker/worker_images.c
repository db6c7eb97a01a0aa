/* Gets the images of a pod's containers and volumes, and reports failed pulls. */
#include "common/base.h"
#include "nodeagent/worker/worker_images.h"

#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/worker/worker.h"

void worker_images_get(struct pod_worker *w)
{
    if (!w->images.has_credentials &&
        (w->pod->pull_secret_count > 0 || credential_providers_want(w->o->providers, w->pod, NULL))) {
        worker_data_fetch(w);
        return;
    }
    w->images.has_credentials = false;
    worker_call_runtime(w);
}

/* Many pods name a Secret that exists only in some clusters, and do not need it. */
static void blame_missing_secrets(struct pod_worker *w, const char *reason)
{
    if (strcmp(reason, "ErrImagePull") != 0 || w->data.fetched == NULL)
        return;

    const char *missing = credentials_missing(w->pod, w->data.fetched);
    if (missing != NULL)
        worker_event(w, NULL, true, "FailedToRetrieveImagePullSecret",
                     "Unable to retrieve some image pull secrets (%s); attempting to pull the image may not succeed.",
                     missing);
}

void worker_images_pulling(void *worker)
{
    struct pod_worker *w = worker;
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    worker_event(w, spec->name, false, "Pulling", "Pulling image \"%s\"", spec->image);
}

static const char *pull_reason(int status, enum pod_pull policy)
{
    if (status == ERR_INVALID)
        return "InvalidImageName";
    return status == ERR_NOT_FOUND && policy == POD_PULL_NEVER ? "ErrImageNeverPull" : "ErrImagePull";
}

void worker_images_got(struct pod_worker *w, int status, const struct err *why)
{
    const struct pod_container *spec = &w->pod->containers[w->action.index];
    struct pod_observed_container *c = &w->observed.containers[w->action.index];
    if (status == 0) {
        c->image_ready = true;
        c->image_at_ms = worker_now_ms(w);
        c->image_backoff = (struct pod_backoff){0};
        if (!slice_has_prefix(slice_str(c->reason), SLICE("CreateContainer"))) /* the next start may fail again */
            c->reason[0] = c->message[0] = '\0';
        worker_event(w, spec->name, false, "Pulled",
                     w->call.pulled
                         ? "Successfully pulled image \"%s\""
                         : "Container image \"%s\" already present on machine and can be accessed by the pod",
                     spec->image);
        return;
    }
    if (status == ERR_CANCELED)
        return;
    pod_backoff_failed(&c->image_backoff, worker_now_ms(w), false);
    worker_containers_set_reason(c, pull_reason(status, spec->pull), why->message);
    if (strcmp(c->reason, "ErrImagePull") != 0)
        worker_event(w, spec->name, true, status == ERR_INVALID ? "InspectFailed" : "ErrImageNeverPull", "%s",
                     why->message);
    bool pulling = strncmp(why->message, "failed to pull", 14) == 0; /* the message needs no prefix */
    worker_event(w, spec->name, true, "Failed", "%s%s", pulling ? "F" : "Error: ", why->message + (pulling ? 1 : 0));
    blame_missing_secrets(w, c->reason);
}

/* The sandbox mounts image volumes, so all containers wait for a volume's image as they would for their own. */
void worker_images_got_for_volumes(struct pod_worker *w, int status, const struct err *why)
{
    const struct pod_volume *failed = status == ERR_CANCELED ? NULL : w->call.unpulled;
    for (size_t i = 0; i < w->pod->own_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        if (failed != NULL) {
            pod_backoff_failed(&c->image_backoff, worker_now_ms(w), false);
            worker_containers_set_reason(c, pull_reason(status, failed->pull), why->message);
        } else if (w->images.unpulled != NULL) {
            c->image_backoff = (struct pod_backoff){0};
            worker_containers_set_reason(c, "", "");
        }
    }
    if (failed != NULL)
        blame_missing_secrets(w, pull_reason(status, failed->pull));
    mem_free(w->images.unpulled);
    w->images.unpulled = failed == NULL ? NULL : mem_strdup(failed->path);
}

/* A container's image can change in the spec, also while the agent is down. An init container finishes its work
 * with the old one. */
void worker_images_follow(struct pod_worker *w)
{
    if (w->gone || pod_is_stopping(w->pod, &w->observed))
        return;

    for (size_t i = 0; i < w->pod->own_count; i++) {
        struct pod_observed_container *c = &w->observed.containers[i];
        const bool same = c->image_hash == 0 || c->image_hash == hash_bytes(slice_str(w->pod->containers[i].image));
        const bool runs_once = w->pod->containers[i].init && !w->pod->containers[i].sidecar;
        if (c->state != POD_CONTAINER_RUNNING || same || runs_once || c->kill_reason[0] != '\0')
            continue;
        worker_containers_must_stop(w, i, POD_NEW_IMAGE, -1);
        c->start_backoff = c->image_backoff = (struct pod_backoff){0};
    }
}
