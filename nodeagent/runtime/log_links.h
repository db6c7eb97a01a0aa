/* The links that log shippers follow, named as a kubelet names them:
 *
 *   /var/log/containers/POD_NAMESPACE_CONTAINER-ID.log → /var/log/pods/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log
 *
 * They are stored in ROOT/logs/containers; host_linux_mounts.c makes ROOT/logs appear there. runtime_work.c and
 * recovery.c call this. */
#ifndef NODEAGENT_RUNTIME_LOG_LINKS_H
#define NODEAGENT_RUNTIME_LOG_LINKS_H

#include "common/base.h"
#include "common/err.h"

struct log_link {
    const char *root; /* the node's directory */
    const char *namespace, *pod, *uid;
    const char *container; /* for log_links_remove, NULL means all of the pod */
    unsigned attempt;
};

/* "NAMESPACE_POD_UID"; the caller frees it. The pod's name is cut where the whole would be too long for a file name. */
char *log_pod_directory(const char *namespace, const char *pod, const char *uid);
/* Also creates the log if it is missing: some shippers never return to a link that pointed nowhere. */
int log_links_add(const struct log_link *l, const char *container_id, struct err *reterr);
void log_links_remove(const struct log_link *l);
void log_links_sweep(const char *root); /* removes links whose log is gone */

#endif
