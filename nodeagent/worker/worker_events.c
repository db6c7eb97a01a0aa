/* Posts the Events of a pod. */
#include "common/base.h"
#include "nodeagent/worker/worker_events.h"

#include <stdio.h>

#include "nodeagent/worker/worker.h"

static const char *list_of(const struct pod_container *c)
{
    if (c->init)
        return "initContainers";
    return c->ephemeral ? "ephemeralContainers" : "containers";
}

struct events_subject worker_events_subject(struct pod_worker *w, const char *container, char *path, size_t path_size)
{
    struct events_subject s = {"Pod", w->pod->namespace, w->pod->name, w->pod->uid, NULL};
    if (container != NULL) {
        const char *list = "containers";
        for (size_t i = 0; i < w->pod->container_count; i++)
            if (strcmp(w->pod->containers[i].name, container) == 0)
                list = list_of(&w->pod->containers[i]);
        (void)snprintf(path, path_size, "spec.%s{%s}", list, container);
        s.field_path = path;
    }
    return s;
}

/* Volumes and devices are retried often, so the Events of a repeated failure back off. */
void worker_events_failure(struct pod_worker *w, const char *reason, const struct err *why)
{
    if (strcmp(w->failure.message, why->message) != 0)
        w->failure.backoff = (struct pod_backoff){0};
    if (worker_now_ms(w) < w->failure.backoff.retry_at_ms)
        return;
    (void)snprintf(w->failure.message, sizeof w->failure.message, "%s", why->message);
    pod_backoff_failed(&w->failure.backoff, worker_now_ms(w), false);
    worker_event(w, NULL, true, reason, "%s", why->message);
}

void worker_events_killing(struct pod_worker *w, size_t index)
{
    const struct pod_observed_container *c = &w->observed.containers[index];
    const char *name = w->pod->containers[index].name;
    if (c->kill_reason[0] == '\0')
        worker_event(w, name, false, "Killing", "Stopping container %s", name);
    else if (strcmp(c->kill_reason, POD_NEW_IMAGE) == 0)
        worker_event(w, name, false, "Killing", "Container %s definition changed, will be restarted", name);
    else if (strcmp(c->kill_reason, POD_NEW_SIZE) == 0)
        worker_event(w, name, false, "Killing", "Container %s resize requires restart", name);
    else if (strcmp(c->kill_reason, "PostStartHook") == 0)
        worker_event(w, name, false, "Killing", "FailedPostStartHook");
    else if (w->pod->containers[index].init)
        worker_event(w, name, false, "Killing", "Init container %s failed %s", name, c->kill_reason);
    else
        worker_event(w, name, false, "Killing", "Container %s failed %s%s", name, c->kill_reason,
                     w->pod->containers[index].restart == POD_RESTART_NEVER ? "" : ", will be restarted");
}
