/* Listening sockets that a child process inherits (common/uv/uv_inherit.h). Ephemeral clusters, envtest and the
 * replacement of the API load balancer use them, so that a port is never free between two owners. */
#ifndef TOOLS_KEELSON_CLUSTER_INHERIT_H
#define TOOLS_KEELSON_CLUSTER_INHERIT_H

#include "tools/keelson/settings/plan.h"

/* What the processes of an ephemeral cluster inherit. */
struct inherited {
    int sockets[KEELSON_PORTS];
    int lock;       /* on the cluster's directory */
    int parent_pid; /* ID of the process whose exit kills them */
    const struct process_plan
        *beside; /* a test suite's API server, whose store the cluster uses; NULL: it has its own */
};

/* The range of `sockets` that one process inherits. */
struct socket_range {
    const char *process;
    unsigned first, count;
};

const struct socket_range *socket_range_of(const char *process); /* NULL: the process inherits no socket */
/* A child calls this last before exec. It exits if its parent has already exited. */
void inherited_take(const struct inherited *h, const char *process);
/* Passes listening sockets to the program that this process executes next. */
void sockets_pass(const int *fds, size_t count);

#endif
