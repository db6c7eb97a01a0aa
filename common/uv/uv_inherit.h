/* Sockets on which whoever started this process listens for it already, as systemd hands them over (sd_listen_fds(3)):
 * LISTEN_FDS descriptors from 3 on, meant for the process LISTEN_PID. Clients may connect before the process serves,
 * and nobody else can take the port. */
#ifndef COMMON_UV_UV_INHERIT_H
#define COMMON_UV_UV_INHERIT_H

#include "common/base.h"

struct sockaddr;

/* The one that listens on `address`, non-blocking, now the caller's. -1: there is none, the caller binds its own. */
int uv_inherited_listener(const struct sockaddr *address);

#endif
