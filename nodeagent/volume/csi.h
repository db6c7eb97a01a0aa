/* Volumes of storage drivers (CSI). A pod's are mounted before it gets its sandbox: attached if the driver wants that,
 * staged once for the node, published for the pod. They are taken back when the pod's processes have ended, also by a
 * later agent. */
#ifndef NODEAGENT_VOLUME_CSI_H
#define NODEAGENT_VOLUME_CSI_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "nodeagent/pod/pod_data.h"
#include "nodeagent/pod/pod_spec.h"

struct csi;

struct csi_options {
    struct env *env;
    struct kube_client *client;
    const char *node;           /* its name; copied, as all texts */
    const char *folder;         /* HOST_KUBELET */
    const char *self;           /* this program, for its helpers (host.h) */
    void (*changed)(void *arg); /* csi_in_use says something else; may be NULL */
    void *arg;
};

/* For all volumes of one pod. */
struct csi_call {
    const struct pod *pod;                                               /* until done, like `fetched` */
    const struct pod_data *fetched;                                      /* of csi_mount: the pod's claims */
    void (*done)(struct csi_call *c, int status, const struct err *why); /* once, not inside a call of this header */
    void *data;                                                          /* of the caller */
    void *impl;
};

struct csi *csi_new(const struct csi_options *o);
void csi_close(struct csi *s, void (*closed)(void *arg), void *arg); /* after the last `done`; frees it */

/* Errors name the volume and its driver, in the kubelet's words. What was mounted until then stays, for csi_unmount. */
void csi_mount(struct csi *s, struct csi_call *c);
/* For a running pod: what its driver wants to be asked again now and then, and volumes that have grown. */
void csi_refresh(struct csi *s, struct csi_call *c);
void csi_unmount(struct csi *s, struct csi_call *c);
void csi_cancel(struct csi_call *c); /* `done` follows soon, mostly with ERR_CANCELED */

bool csi_wanted(const struct pod *p, const struct pod_data *fetched); /* has the pod such volumes? */
bool csi_holds(const struct csi *s, const char *uid); /* are there any mounted, or half so, for the pod? */

/* The uids of pods that have some, some of them several times; begin at 0; NULL: no more. */
const char *csi_next_holder(const struct csi *s, size_t *index);

/* Starts NodeGetVolumeStats for a pod's mounted PersistentVolume. False: it is not mounted, or its driver has no such
 * call. */
struct grpc_ask;
bool csi_ask_stats(struct csi *s, struct grpc_ask *ask, const char *uid, const char *volume);

/* Node.status.volumesInUse: what must not be detached. */
struct json *csi_in_use(const struct csi *s, struct json_doc *d);

#endif
