/* Mounts a pod's volumes where a kubelet has them, below HOST_KUBELET/pods/UID, and removes them from there.
 * volume/kubelet_pod.h decides what belongs there. */
#ifndef NODEAGENT_HOST_HOST_EXPOSE_H
#define NODEAGENT_HOST_HOST_EXPOSE_H

#include "common/base.h"
#include "common/err.h"

/* `nodeagent expose ROOT UID PID`. ROOT/run/UID/exposed.json lists the volumes as {"name", "source", "target",
 * "mode", "readOnly"}. `source` is a path among the mounts of the process PID, to which the helper first adds the
 * volumes of ROOT/run/UID/memory.json. `target` is "PLUGIN/NAME", and `mode` is that of the directory PLUGIN.
 * A volume that fails is named on standard error and stops no other. The exit code is 0 then, too. */
#define HOST_EXPOSED "exposed"
int host_expose_main(int argc, char **argv);

/* Unmounts those volumes, which can take long. It deletes no file of a volume. */
int host_expose_withdraw(const char *root, const char *uid, struct err *reterr);
/* The same, and then it removes the pod's directory, except for the records of CSI volumes. */
int host_expose_remove(const char *root, const char *uid, struct err *reterr);
/* Removes the directories of pods that an older release has deleted. */
void host_expose_sweep(const char *root);

/* Whether both paths lead to one file. It sends no request to a network filesystem. */
bool host_is_same_file(const char *a, const char *b);
/* Makes `path` a hard link to `file`, in place of any other file. */
int host_hard_link(const char *file, const char *path, struct err *reterr);

#endif
