/* Simulates any number of nodes without containers in one process, for scale tests of keelson or of users'
 * controllers. Each node registers, renews its Lease, reports its pods as Running and confirms their deletion. The
 * process has an administrator's certificate and impersonates each node, so that a real node's permissions apply.
 * One watch, as the administrator, gets the pods of all nodes. Nodes have addresses in 198.18.0.0/15 and pods in
 * 100.64.0.0/10; neither is reachable. main.c calls this. */
#ifndef NODEAGENT_HOLLOW_HOLLOW_H
#define NODEAGENT_HOLLOW_HOLLOW_H

#include "common/base.h"

/* Is `--hollow` among the arguments? */
bool hollow_wanted(int argc, char **argv);
int hollow_main(int argc, char **argv); /* the exit code of the process */

#endif
