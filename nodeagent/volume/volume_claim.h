/* What is behind a pod's claim: the claim, its volume, and the source of that, as if the pod had it itself. Pure. */
#ifndef NODEAGENT_VOLUME_VOLUME_CLAIM_H
#define NODEAGENT_VOLUME_VOLUME_CLAIM_H

#include "common/base.h"
#include "nodeagent/pod/pod_data.h"
#include "nodeagent/pod/pod_spec.h"

#define VOLUME_PROVISIONED_BY "pv.kubernetes.io/provisioned-by" /* annotation of a PersistentVolume */
#define LOCAL_PATH_PROVISIONER "keelson.io/local-path"          /* and its finalizer */

/* *ret is `v` with the kind and the source of its claim's volume; texts are of `data` and `arena`. ERR_UNAVAILABLE and
 * others: not yet, or not here, with the kubelet's words. */
int volume_claim_resolve(const struct pod *p, const struct pod_volume *v, const struct pod_data *data,
                         struct arena *arena, struct pod_volume *ret, struct err *reterr);

/* ERR_UNAVAILABLE: the claim is being deleted. It stays until its pods are gone, but no other pod may begin with it. */
int volume_claim_is_open(const struct pod *p, const struct pod_volume *v, const struct pod_data *data,
                         struct err *reterr);

/* The volume behind `claim` is for one pod at a time (access mode ReadWriteOncePod, and no other). */
bool volume_claim_is_exclusive(const struct pod_data *data, const char *claim);

#endif
