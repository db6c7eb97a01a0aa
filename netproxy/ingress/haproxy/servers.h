/* Follows the servers of HAProxy's backends. A server is named after its pod's address and never gets another, so no
 * connection to a former pod is used again. HAProxy starts with spare backends, so a new pod or Service takes commands
 * and no reload. Pure. ingress.c and config.c call this. */
#ifndef NETPROXY_INGRESS_HAPROXY_SERVERS_H
#define NETPROXY_INGRESS_HAPROXY_SERVERS_H

#include "common/base.h"
#include "common/buf.h"
#include "netproxy/ingress/model/backends.h"
#include "netproxy/ingress/model/command_lines.h"

/* A former pod's server stays disabled until the next load. HAProxy 3.0.11 could delete it while a stream whose
 * connection has failed still uses its memory. The limit is for those beyond the number of enabled servers. */
#define SERVERS_DISABLED_MAX 1024

/* A zeroed struct is empty. */
struct servers {
    struct map rows;   /* backend → struct servers_row * */
    struct map spares; /* the same for the backends that are still free */
};

void servers_lay(struct servers *s, const struct backends *b); /* for a new process */
/* These two append commands as command_lines_append does. False: the change needs a load, and `s` is invalid until the
 * next servers_lay. The first is for new pods and backends, and the second for those that `b` lacks. */
bool servers_enable(struct servers *s, const struct backends *b, struct buf *commands);
bool servers_disable(struct servers *s, const struct backends *b, struct buf *commands);
void servers_print(const struct backend *b, struct buf *out); /* its section of the configuration */
void servers_print_spares(const struct servers *s, struct buf *out);
void servers_release(struct servers *s);

#endif
