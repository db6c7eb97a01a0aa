/* CSI volumes; the pod workers call this. Before a pod gets its sandbox, each volume is attached if the driver
 * requires it, staged once for the node, and published for the pod. The volumes are unpublished after the pod's
 * processes have exited, by a later agent if necessary. Unstaging follows in the background, so no pod waits for it. */
#ifndef NODEAGENT_VOLUME_CSI_H
#define NODEAGENT_VOLUME_CSI_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "nodeagent/pod/pod_data.h"
#include "nodeagent/pod/pod_spec.h"
#include "common/metrics.h"

struct csi;
struct plugin_registry;

struct csi_options {
    struct env *env;
    struct kube_client *client;
    struct plugin_registry *registry;                           /* is closed before csi_close */
    const char *node;                                           /* its name; all strings are copied */
    const char *directory;                                      /* HOST_KUBELET */
    const char *root;                                           /* the agent's directory */
    void (*changed)(void *arg);                                 /* csi_in_use has changed; may be NULL */
    struct json *(*node_object)(void *arg, struct json_doc *d); /* as in csi_drivers_options */
    struct metrics *metrics;                                    /* may be NULL */
    void *arg;
};

/* An operation on all CSI volumes of one pod. */
struct csi_call {
    const struct pod *pod;                                               /* borrowed until `done`, like `fetched` */
    const struct pod_data *fetched;                                      /* for csi_mount: the pod's PVCs */
    void (*done)(struct csi_call *c, int status, const struct err *why); /* once, never inside a call */
    void *data;                                                          /* for the caller's use */
    bool (*warn)(void *data, const char *reason, const struct err *why); /* as in runtime_call */
    bool exceeds_limit;     /* after an error: the node can attach no more volumes, and its limit is being corrected */
    bool has_other_failure; /* after an error: a volume has failed although its driver was there */
    void *impl;
};

struct csi *csi_new(const struct csi_options *o);
void csi_close(struct csi *s, void (*closed)(void *arg), void *arg); /* after the last `done`; frees it */

/* Errors name the volume and its driver, in the kubelet's words. In each of these calls, the other volumes follow
 * after one has failed. A volume is mounted once, and stays so until csi_unmount. */
void csi_mount(struct csi *s, struct csi_call *c);
/* For a running pod: republishes volumes whose driver requires that, and expands volumes that have grown.
 * One with `is_new` is mounted. One that an earlier agent has mounted is staged and published again, as by a kubelet. */
void csi_refresh(struct csi *s, struct csi_call *c);
void csi_unmount(struct csi *s, struct csi_call *c);
void csi_abort(struct csi_call *c); /* `done` follows soon, usually with ERR_CANCELED */
/* The same, but csi_mount first awaits the driver's response: it may be formatting a disk. */
void csi_cancel(struct csi_call *c);

/* For a pod that has stopped until the next boot: unmounts its PersistentVolumes in the background. Inline volumes
 * stay, because unpublishing deletes them. It may be called repeatedly. */
void csi_suspend(struct csi *s, const char *uid);
/* Ends the back-off of volumes that are being released in the background, and returns whether any is worth
 * waiting for. One whose driver has been down for some seconds is not. */
bool csi_hurry(struct csi *s);

bool csi_wanted(const struct pod *p, const struct pod_data *fetched); /* the pod has CSI volumes */
bool csi_holds(const struct csi *s, const char *uid); /* the pod has volumes that are at least partly published */

/* Iterates over the UIDs of such pods, possibly with duplicates. Start with *index 0. Returns NULL at the end. */
const char *csi_next_holder(const struct csi *s, size_t *index);

/* Starts NodeGetVolumeStats for a pod's mounted PersistentVolume. False: it is not mounted, or its driver has no such
 * call. */
struct grpc_query;
bool csi_query_stats(struct csi *s, struct grpc_query *query, const char *uid, const char *volume);

/* Node.status.volumesInUse: the volumes that must not be detached. */
struct json *csi_in_use(const struct csi *s, struct json_doc *d);

#endif
