/* Lines of commands for a running HAProxy, in which the changes of maps and servers are expressed. Pure. */
#ifndef NETPROXY_INGRESS_MODEL_COMMAND_LINES_H
#define NETPROXY_INGRESS_MODEL_COMMAND_LINES_H

#include "common/base.h"
#include "common/buf.h"

#define COMMAND_LINE_BYTES_MAX 8192 /* HAProxy reads 16 KiB */

void command_lines_append(struct buf *out, const char *text);

#endif
