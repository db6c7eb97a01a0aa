/* Resolves a pod's PVC to the source of its PersistentVolume, as if the pod named that source directly. Pure.
 * volumes.c, csi.c and the pod workers call this. */
#ifndef NODEAGENT_VOLUME_VOLUME_CLAIM_H
#define NODEAGENT_VOLUME_VOLUME_CLAIM_H

#include "common/base.h"
#include "nodeagent/pod/pod_data.h"
#include "nodeagent/pod/pod_spec.h"

#define VOLUME_PROVISIONED_BY "pv.kubernetes.io/provisioned-by" /* annotation of a PersistentVolume */
#define LOCAL_PATH_PROVISIONER "keelson.io/local-path"          /* and its finalizer */

/* *ret is `v` with the type and source of its PersistentVolume. Its strings are in `data` and `arena`.
 * ERR_UNAVAILABLE and others: the volume is not usable yet, or not on this node; the messages are the kubelet's. */
int volume_claim_resolve(const struct pod *p, const struct pod_volume *v, const struct pod_data *data,
                         struct arena *arena, struct pod_volume *ret, struct err *reterr);

/* For a pod whose volumes are mounted: where a PVC no longer resolves to the same PersistentVolume, `data` gets the
 * objects of `before`. So containers can restart after a deletion, or a change of the Node's labels. */
void volume_claims_keep(const struct pod *p, struct pod_data *data, const struct pod_data *before);

/* ERR_UNAVAILABLE: the PVC is being deleted, and no finalizer keeps it until its pods are gone. */
int volume_claim_is_open(const struct pod *p, const struct pod_volume *v, const struct pod_data *data,
                         struct err *reterr);

/* True if the only access mode of the PVC's volume is ReadWriteOncePod. */
bool volume_claim_is_exclusive(const struct pod_data *data, const char *claim);

/* Appends the groups that the annotations of the pod's PersistentVolumes give to its processes. */
void volume_claim_groups_append(struct json_doc *d, struct json *groups, const struct pod *p,
                                const struct pod_data *data);

bool volume_claim_has_option(const struct pod_volume *real, const char *option); /* among its mount options */

#endif
