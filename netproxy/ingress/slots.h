/* Assigns pods to the numbered servers of each backend. HAProxy starts with spare servers, so adding or removing a
 * pod takes a command and no reload. Pure. ingress.c and config.c call this. */
#ifndef NETPROXY_INGRESS_SLOTS_H
#define NETPROXY_INGRESS_SLOTS_H

#include "common/base.h"
#include "common/buf.h"
#include "netproxy/ingress/backends.h"

/* A zeroed struct is empty. */
struct slots {
    struct map rows; /* backend → struct slots_row * */
};

void slots_lay(struct slots *s, const struct backends *b); /* assigns all slots for a new process */
/* Appends the commands for changed pods, in lines of at most SLOTS_LINE_MAX bytes. False: a backend is new or has no
 * free slot, and the slots are invalid until the next slots_lay. */
bool slots_change(struct slots *s, const struct backends *b, struct buf *commands);
void slots_print(const struct slots *s, struct slice backend, struct buf *out); /* its lines in the configuration */
/* Whether HAProxy's response confirms all commands of a line. */
bool slots_accepted(struct slice response);
void slots_release(struct slots *s);

#define SLOTS_LINE_MAX 8192 /* HAProxy reads 16 KiB */

#endif
