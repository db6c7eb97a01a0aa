/* The Lua files of router/, which are part of the program. config.c calls this. */
#ifndef NETPROXY_INGRESS_ROUTER_ROUTER_SCRIPT_H
#define NETPROXY_INGRESS_ROUTER_ROUTER_SCRIPT_H

#include "common/base.h"
#include "common/buf.h"

#define ROUTER_SCRIPT_FILE "router.lua"

void router_script_print(struct buf *out); /* as one file, so that it needs no search path */

#endif
