/* The size and the timeouts of the kernel's connection tracking table, with the flags and defaults of kube-proxy.
 * netproxy.c runs the script once at its start. Pure. */
#ifndef NETPROXY_CONNTRACK_LIMITS_H
#define NETPROXY_CONNTRACK_LIMITS_H

#include "common/base.h"
#include "common/buf.h"

#define CONNTRACK_DIRECTORY "/proc/sys/net/netfilter"
#define CONNTRACK_ENTRIES_MAX (1 << 24) /* largest value of each flag */

/* 0 leaves the kernel's value. */
struct conntrack_limits {
    int64_t per_core, min; /* entries; `min` counts only with `per_core` */
    unsigned established_ms, close_wait_ms;
};

/* Appends a script for sh that writes the files in `directory`, or nothing if all limits are 0. It never shrinks the
 * table. It skips the size where that is read-only, as in every network namespace but the machine's own. */
void conntrack_limits_script(const struct conntrack_limits *l, const char *directory, struct buf *out);

#endif
