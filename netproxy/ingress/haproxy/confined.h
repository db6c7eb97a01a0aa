/* Runs HAProxy as the controller's own user, but without access to the controller's key, which reads all Secrets.
 * The controller executes itself with CONFINED_FLAG, and that process becomes HAProxy.
 *
 *   ingress CONFINED_FLAG STATE_DIRECTORY KEY_FILE PROGRAM ARGUMENT… */
#ifndef NETPROXY_INGRESS_HAPROXY_CONFINED_H
#define NETPROXY_INGRESS_HAPROXY_CONFINED_H

#include "common/base.h"

#define CONFINED_FLAG "--confined-child"

int confined_main(int argc, char **argv); /* returns only after a failure */

#endif
