/* The node "n1" in virtual time: the real node agent and the real netproxy, as clients of a simulated cluster.
 *
 * The calling process moves into network and mount namespaces of its own. netproxy's nftables rules go to the kernel
 * there, and the agent's files to a tmpfs. No program is started: containers (node_runtime.c), commands, probes and
 * connections (node_env.c) are simulated. */
#ifndef TESTS_SAMPLES_NODE_H
#define TESTS_SAMPLES_NODE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"

#define SAMPLE_NODE_AGENT "https://system:node:n1+system:nodes"
#define SAMPLE_NODE_PROXY "https://netproxy+system:masters"

struct sample_node;

bool sample_node_isolate(void); /* false: this process may not create namespaces, so it cannot have a node */
/* `cluster` reaches the apiserver through direct_http.h. Each node gets new namespaces. */
struct sample_node *sample_node_start(struct env *cluster, const char *proxy_mode);
/* From now on the runtime's calls fail and containers exit at random, or no longer. */
void sample_node_set_faults(struct sample_node *n, bool faults);
size_t sample_node_containers(const struct sample_node *n); /* that run */
/* False: netproxy's rules are not applied, or the kernel has refused some. Appends why. */
bool sample_node_proxy_works(const struct sample_node *n, struct buf *why);
/* Call it, and let time pass, until it returns true. The node is freed then. */
bool sample_node_stop(struct sample_node *n);

/* node_env.c: `cluster`, but commands succeed without output, connections are refused, and HTTP calls to others than
 * the apiserver get a random status. */
struct sample_node_env {
    struct env env;
    struct env *cluster;
};
void sample_node_env_init(struct sample_node_env *e, struct env *cluster);

/* node_runtime.c */
struct nodeagent;
void sample_runtime_set_faults(struct nodeagent *a, bool faults);
size_t sample_runtime_containers(const struct nodeagent *a);

#endif
