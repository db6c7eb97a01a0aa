/* The agent looks at the cgroups of its containers now and then, so that whoever asks what they use gets a rate at
 * once. */
#ifndef NODEAGENT_STATS_H
#define NODEAGENT_STATS_H

#include "nodeagent/usage.h"

struct disk_stats;
struct nodeagent;
struct nodeagent_options;
struct pod;
struct stats;

struct stats *stats_new(struct nodeagent *a, const struct nodeagent_options *o);
void stats_close(struct stats *s, void (*closed)(void *arg), void *arg); /* frees it; `closed` runs later */
const char *stats_cgroup_root(const struct stats *s);
struct disk_stats *stats_disks(const struct stats *s);
/* What is used now; names are borrowed from the agent's pods. Release it. */
void stats_report(struct stats *s, struct usage_report *ret);
/* Adds filesystems, volumes and networks to a report, for the summary. */
void stats_add_details(struct stats *s, struct usage_report *r);
/* Puts /proc/PID/net/dev of the pod's sandbox into `text`. False: it cannot be read, or the pod uses the node's
 * network. */
bool stats_read_network(const struct nodeagent *a, const struct pod *p, struct buf *text);
void stats_print_metrics(struct stats *s, struct buf *out); /* of claims and of the agent's certificates */

#endif
