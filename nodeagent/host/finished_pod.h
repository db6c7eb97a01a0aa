/* The helper processes that free the disk space of finished pods. The runtimes and the evictor start them. */
#ifndef NODEAGENT_HOST_FINISHED_POD_H
#define NODEAGENT_HOST_FINISHED_POD_H

#include "common/base.h"

#define HOST_OUTCOME "outcome.json" /* in ROOT/run/UID; worker/pod_outcome.h writes it */
#define HOST_SANDBOX "sandbox"      /* in ROOT/run/UID; the clean-up removes it last */

/* `nodeagent clean ROOT UID [LOG_DIRECTORY]` removes all files of a stopped pod, except its logs and the records of its
 * status. It enters no mount. The logs in LOG_DIRECTORY keep only their last lines. */
int host_clean_main(int argc, char **argv);

/* `nodeagent trim-logs ROOT` does the latter for every pod that was cleaned up. It prints the bytes that it removed. */
int host_trim_logs_main(int argc, char **argv);

#endif
