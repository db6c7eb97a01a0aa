/* Nodes without containers, any number of them in one process: for tests at size, and for people who try their own
 * controllers at size. Each registers, renews its Lease, reports the pods bound to it as Running and confirms their
 * deletion, as itself: the process has an administrator's certificate and impersonates the node, so that the rights of
 * real nodes apply. Pods are watched once for all nodes, as the administrator.
 *
 * Nodes have addresses of 198.18.0.0/15 and pods of 100.64.0.0/10. Neither leads anywhere. */
#ifndef NODEAGENT_HOLLOW_HOLLOW_H
#define NODEAGENT_HOLLOW_HOLLOW_H

#include "common/base.h"

/* Is `--hollow` among the arguments? */
bool hollow_wanted(int argc, char **argv);
int hollow_main(int argc, char **argv); /* the exit code of the process */

#endif
