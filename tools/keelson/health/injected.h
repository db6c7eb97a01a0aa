/* The faults that the scripts of jepsen/nemesis have injected and not healed, from the files that lib.sh and host.bash
 * describe there. */
#ifndef TOOLS_KEELSON_HEALTH_INJECTED_H
#define TOOLS_KEELSON_HEALTH_INJECTED_H

#include "common/base.h"
#include "tools/keelson/model/cluster.h"

/* Reports each as a problem with its remedy, and returns their number. An installed host knows the faults that began on
 * it, or else those that act on it. */
size_t injected_report(const struct cluster *c, void (*report)(void *arg, const char *remedy, const char *problem),
                       void *arg);
/* True while a local cluster has a fault without a timer. Such a fault restarts the processes that it ends. */
bool injected_holds_processes(const struct cluster *c);
/* For a local cluster that starts again, and so has no fault. What remains to be undone stays. */
void injected_forget(const struct cluster *c);

#endif
