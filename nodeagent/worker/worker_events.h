/* Posts the Events of a pod.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_EVENTS_H
#define NODEAGENT_WORKER_WORKER_EVENTS_H

#include "common/base.h"
#include "nodeagent/worker/events.h"
#include "nodeagent/worker/pod_sync.h"

struct pod_worker;

/* The last failure that worker_events_failure has posted. */
struct worker_failure {
    char message[ERR_MESSAGE_MAX];
    struct pod_backoff backoff;
};

#define worker_event(w, container, warning, reason, ...)                                                               \
    do {                                                                                                               \
        char path_[320];                                                                                               \
        struct events_subject subject_ = worker_events_subject(w, container, path_, sizeof path_);                     \
        if (!(w)->closing)                                                                                             \
            events_post((w)->o->events, &subject_, warning, reason, __VA_ARGS__);                                      \
    } while (0)

struct events_subject worker_events_subject(struct pod_worker *w, const char *container, char *path, size_t path_size);
void worker_events_failure(struct pod_worker *w, const char *reason, const struct err *why);
void worker_events_killing(struct pod_worker *w, size_t index);

#endif
