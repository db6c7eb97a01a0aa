/* Mounts, refreshes, expands and releases a pod's volumes, through the CSI drivers and the runtime.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_VOLUMES_H
#define NODEAGENT_WORKER_WORKER_VOLUMES_H

#include "common/base.h"
#include "nodeagent/volume/csi.h"

struct pod_worker;

struct worker_volumes {
    struct csi_call csi;
    bool asking_drivers;
    bool lacks_new_volume;       /* in this write, which continues so that the other volumes stay current */
    uint64_t attach_limit_ms;    /* since when the node's limit has blocked an attachment; 0: it does not */
    struct local_resize *resize; /* NULL: none is running */
    struct timer refresh_timer;
};

bool worker_volumes_warn(void *data, const char *reason, const struct err *why);
void worker_volumes_written(struct pod_worker *w, int status, const struct err *why);
void worker_volumes_init(struct pod_worker *w);
void worker_volumes_start_refresh(struct pod_worker *w);
void worker_volumes_mark_shared(struct pod_worker *w);
void worker_volumes_call_drivers(struct pod_worker *w);
void worker_volumes_fetched(struct pod_worker *w);
void worker_volumes_follow(struct pod_worker *w);
void worker_volumes_adopt(struct pod_worker *w);

#endif
