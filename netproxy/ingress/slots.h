/* Which numbered server of a backend stands for which pod: pure. HAProxy begins with some servers more than there are
 * pods, so that a pod that comes or goes is a command to the process that runs. */
#ifndef NETPROXY_INGRESS_SLOTS_H
#define NETPROXY_INGRESS_SLOTS_H

#include "common/base.h"
#include "common/buf.h"
#include "netproxy/ingress/backends.h"

/* Zero-initialised is empty. */
struct slots {
    struct map rows; /* backend → struct slots_row * */
};

void slots_lay(struct slots *s, const struct backends *b); /* as the next process begins */
/* Pods changed: appends commands, lines of at most SLOTS_LINE_MAX bytes. False: a backend is new or has no room; then
 * nothing of it holds until the next slots_lay. */
bool slots_change(struct slots *s, const struct backends *b, struct buf *commands);
void slots_print(const struct slots *s, struct slice backend, struct buf *out); /* its lines in the configuration */
/* Did HAProxy answer that all commands of a line were carried out? */
bool slots_accepted(struct slice answer);
void slots_release(struct slots *s);

#define SLOTS_LINE_MAX 8192 /* HAProxy reads 16 KiB */

#endif
