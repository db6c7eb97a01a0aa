/* Assigns pods to the numbered servers of each backend. HAProxy starts with spare servers and spare backends, so a
 * new pod or Service takes commands and no reload. Pure. ingress.c and config.c call this. */
#ifndef NETPROXY_INGRESS_HAPROXY_SLOTS_H
#define NETPROXY_INGRESS_HAPROXY_SLOTS_H

#include "common/base.h"
#include "common/buf.h"
#include "netproxy/ingress/model/backends.h"
#include "netproxy/ingress/model/command_lines.h"

/* A zeroed struct is empty. */
struct slots {
    struct map rows;   /* backend → struct slots_row * */
    struct map spares; /* the same for the backends that are still free */
};

void slots_lay(struct slots *s, const struct backends *b); /* assigns all slots for a new process */
/* Appends the commands for changed pods, as command_lines_append does. False: a backend has other
 * settings, no free slot or no fitting spare, and the slots are invalid until the next slots_lay. */
bool slots_change(struct slots *s, const struct backends *b, struct buf *commands);
void slots_print(const struct slots *s, struct slice backend, struct buf *out); /* its lines in the configuration */
void slots_print_spares(const struct slots *s, struct buf *out);
/* Whether HAProxy's response confirms all commands of a line. */
bool slots_accepted(struct slice response);
void slots_release(struct slots *s);

#endif
