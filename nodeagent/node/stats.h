/* The agent looks at the cgroups of its containers now and then, so that whoever asks what they use gets a rate at
 * once. */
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
const char *stats_cgroup_root(const struct stats *s);
struct disk_stats *stats_disks(const struct stats *s);
/* Add what is used now to a report. `ret` NULL: only note it for the rates to come. */
void stats_measure_node(struct stats *s, struct usage_report *ret);
void stats_measure_pod(struct stats *s, const struct pod_worker *w, struct usage_report *ret);
void stats_report(struct stats *s, struct usage_report *ret); /* a new report of all pods, at once; release it */
/* Puts /proc/PID/net/dev of the pod's sandbox into `text`. False: it cannot be read, or the pod uses the node's
 * network. */
bool stats_read_network(const struct nodeagent *a, const struct pod *p, struct buf *text);
void stats_print_metrics(struct stats *s, struct buf *out); /* of claims and of the agent's certificates */

#endif
