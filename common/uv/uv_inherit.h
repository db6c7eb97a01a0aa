/* Finds the listening sockets that the parent process passed on, as systemd does (sd_listen_fds(3)): LISTEN_FDS
 * descriptors from 3 on, for the process LISTEN_PID. Clients can connect before the process serves, and no other
 * process can take the port. */
#ifndef COMMON_UV_UV_INHERIT_H
#define COMMON_UV_UV_INHERIT_H

#include "common/base.h"
#include "common/err.h"

struct sockaddr;

/* Returns the non-blocking socket that listens on `address`, which the caller then owns. -1: there is none, and the
 * caller binds its own. */
int uv_inherited_listener(const struct sockaddr *address);
/* Returns a non-blocking socket that listens on the numeric "host:port": an inherited one, or else a new one. Port 0
 * picks one. ERR_BAD_REQUEST, ERR_ADDRESS_IN_USE, ERR_PERMISSION; the message names the address. Sockets
 * that are all `shared` can have the same address, and the kernel spreads connections over them. */
int uv_listener_open(const char *text, bool shared, int *ret_port, struct err *reterr);

#endif
