/* Gets the images of a pod's containers and volumes, and reports failed pulls.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_IMAGES_H
#define NODEAGENT_WORKER_WORKER_IMAGES_H

#include "common/base.h"
#include "common/err.h"

struct pod_worker;

struct worker_images {
    char *unpulled;       /* the image of a volume that the containers wait for; NULL: none */
    bool has_credentials; /* they were fetched for the next pull */
};

void worker_images_get(struct pod_worker *w);
void worker_images_pulling(void *worker);
void worker_images_got(struct pod_worker *w, int status, const struct err *why);
void worker_images_got_for_volumes(struct pod_worker *w, int status, const struct err *why);
void worker_images_follow(struct pod_worker *w);

#endif
