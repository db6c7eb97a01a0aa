/* Samples the containers' cgroups periodically, so that a request for their usage gets a CPU rate immediately.
 * nodeagent.c owns it; the server and the evictor read it. */
#ifndef NODEAGENT_NODE_STATS_H
#define NODEAGENT_NODE_STATS_H

#include "nodeagent/node/usage.h"

#define STATS_NETWORK_BYTES_MAX (256 * 1024)

struct disk_stats;
struct nodeagent;
struct nodeagent_options;
struct pod;
struct pod_worker;
struct stats;

struct stats *stats_new(struct nodeagent *a, const struct nodeagent_options *o);
void stats_close(struct stats *s, void (*closed)(void *arg), void *arg); /* frees it; `closed` runs later */
struct disk_stats *stats_disks(const struct stats *s);
/* These add the current usage to a report. `ret` NULL: they only take a sample for later rates. */
void stats_measure_node(struct stats *s, struct usage_report *ret);
void stats_measure_system(struct stats *s, struct usage_report *ret); /* the agent, the runtime, and all pods */
void stats_measure_pod(struct stats *s, const struct pod_worker *w, struct usage_report *ret);
/* Reads the cgroup of a pod, or that of all pods if `p` is NULL. False: that failed. */
bool stats_read_pod_memory(const struct nodeagent *a, const struct pod *p, struct usage_reading *ret);
bool stats_read_container_memory(const struct nodeagent *a, const struct pod_worker *w, const char *container,
                                 struct usage_reading *ret);
bool stats_count_processes(const char *cgroup, struct buf *text, uint64_t *ret); /* `text` is scratch space */
/* Puts /proc/PID/net/dev of the pod's sandbox into `text`. False: it cannot be read, or the pod uses the node's
 * network. */
bool stats_read_network(const struct nodeagent *a, const struct pod *p, struct buf *text);
void stats_print_metrics(struct stats *s, struct buf *out); /* covers PVCs and the agent's certificates */

/* Sets `pressure` for a cgroup, or with "" for the node. cgroup v1 has it only for the node. */
void stats_read_pressure(const char *path, struct usage_entry *e);

#endif
