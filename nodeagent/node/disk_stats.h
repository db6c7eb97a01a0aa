/* Measures the disk usage of pods: PVCs, emptyDir volumes, writable layers and logs. A helper process or the CSI
 * driver measures each once a minute, so a slow filesystem never blocks the event loop. stats.c owns it. */
#ifndef NODEAGENT_NODE_DISK_STATS_H
#define NODEAGENT_NODE_DISK_STATS_H

#include "nodeagent/node/usage.h"

struct nodeagent;
struct disk_stats;

enum disk_kind { DISK_ROOTFS, DISK_LOGS, DISK_VOLUME };

struct disk_stats *disk_stats_new(struct nodeagent *a, const char *self); /* `self` is the agent's executable; copied */
void disk_stats_close(struct disk_stats *s, void (*closed)(void *arg), void *arg); /* frees it; `closed` runs later */

/* Starts measuring what is new or older than a minute. */
void disk_stats_refresh(struct disk_stats *s);
/* The latest measurement of a container or volume of the pod; its `at_ms` is 0 if there is none. */
struct usage_filesystem disk_stats_get(const struct disk_stats *s, const char *uid, enum disk_kind kind,
                                       const char *name);
void disk_stats_print_claims(const struct disk_stats *s, struct buf *out); /* kubelet_volume_stats_* */

#endif
