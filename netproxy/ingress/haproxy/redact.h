/* HAProxy may quote its files or commands in a message, and those hold keys and password hashes. Pure. engine.c calls
 * this before a message can reach a log, an Event or a status. */
#ifndef NETPROXY_INGRESS_HAPROXY_REDACT_H
#define NETPROXY_INGRESS_HAPROXY_REDACT_H

#include "common/base.h"
#include "common/buf.h"

/* Appends the message as one line, without the words that may come from a Secret. It also omits the process ID, so
 * that a repeated refusal has the same text. */
void redact_message(struct slice message, struct buf *out);

#endif
