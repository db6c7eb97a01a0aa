/* Finishes the resize of a running pod's `local` volumes, after an administrator has enlarged a PersistentVolume: it
 * grows the file system of a disk, and then writes the new capacity to the PVC. The pod workers call this. */
#ifndef NODEAGENT_VOLUME_LOCAL_RESIZE_H
#define NODEAGENT_VOLUME_LOCAL_RESIZE_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/pod/pod_data.h"

/* What it points to is borrowed until `done`. */
struct local_resize {
    struct env *env;
    struct kube_client *client;
    const char *root; /* the agent's directory */
    const struct pod *pod;
    const struct pod_data *fetched;
    void (*resized)(struct local_resize *r, const char *volume,
                    const struct err *why); /* for each; `why` NULL: success */
    void (*done)(struct local_resize *r);   /* once, never inside a call */
    void *data;

    size_t index; /* local_resize.c owns the fields from here on */
    struct pod_volume real;
    struct arena arena;
    const char *argv[10];
    struct proc_run run;
    struct kube_call call;
    enum { LOCAL_RESIZE_IDLE, LOCAL_RESIZE_GROWING, LOCAL_RESIZE_WRITING } state;
    bool canceled;
};

bool local_resize_is_due(const struct pod *p, const struct pod_data *fetched);
void local_resize_start(struct local_resize *r);  /* only if it is due */
void local_resize_cancel(struct local_resize *r); /* `done` follows soon; harmless when it is idle */

#endif
