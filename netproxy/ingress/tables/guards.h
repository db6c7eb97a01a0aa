/* Builds the table of guards, which router/guards.lua consults before a request gets its backend. It has an entry for
 * every guarded path of every Ingress, whether that path is served or not. An entry needs nothing from HAProxy's
 * configuration to deny a request, so a running process can take the table at any time. Pure. sites.c calls this. */
#ifndef NETPROXY_INGRESS_TABLES_GUARDS_H
#define NETPROXY_INGRESS_TABLES_GUARDS_H

#include "common/base.h"
#include "netproxy/ingress/model/model.h"

/* Fills `m->guards`, and sets the `guard` of each guarded route. */
void guards_make(struct model *m);

#endif
