/* The addresses of the built-in network. CNI's host-local keeps one file for each in ROOT/cni/keelson, and does not
 * sync it. It releases a file by the ID in it, so it never releases one that a power cut has emptied. */
#ifndef NODEAGENT_RUNTIME_LEASES_H
#define NODEAGENT_RUNTIME_LEASES_H

#include "common/base.h"
#include "common/env/env.h"

/* Releases the addresses that no removal of a sandbox would release. The agent calls it before it starts any pod. */
void leases_sweep(const char *root, struct log *log);

#endif
