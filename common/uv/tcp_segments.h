/* Reads a socket's counts of segments. It is a file of its own because the kernel's header conflicts with libuv's. */
#ifndef COMMON_UV_TCP_SEGMENTS_H
#define COMMON_UV_TCP_SEGMENTS_H

#include "common/base.h"
#include "common/env/net.h"

bool tcp_segments(int fd, struct net_segments *ret); /* false: the kernel does not count them */

#endif
