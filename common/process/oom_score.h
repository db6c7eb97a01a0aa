/* The OOM scores of keelson's processes. They are those of their counterparts in Kubernetes. The systemd units repeat
 * them, because their processes lack the capability to lower a score. */
#ifndef COMMON_PROCESS_OOM_SCORE_H
#define COMMON_PROCESS_OOM_SCORE_H

#include "common/base.h"
#include "common/err.h"

#define OOM_SCORE_NODE (-999)     /* the kubelet and kube-proxy */
#define OOM_SCORE_SHIM (-998)     /* containerd's shims */
#define OOM_SCORE_CRITICAL (-997) /* node-critical pods, such as kubeadm's control plane */

/* `pid` 0: this process. ERR_PERMISSION: a negative score needs CAP_SYS_RESOURCE. */
int oom_score_set(int pid, int score, struct err *reterr);
/* Raises this process's negative score to 0. Its unprivileged descendants then cannot lower theirs below that. */
void oom_score_unprotect(void);

#endif
