/* Counts how often etcd's clients have hit each limit of their frontend: raftstore_limit_hits_total{limit="…"}. */
#ifndef RAFTSTORE_ETCD_LIMITS_H
#define RAFTSTORE_ETCD_LIMITS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/uv/http_server.h"

enum etcd_limit {
    ETCD_LIMIT_MESSAGE_BYTES,  /* ResourceExhausted */
    ETCD_LIMIT_BROKEN_MESSAGE, /* Internal, or Unimplemented for a compressed message */
    ETCD_LIMIT_SLOW_WATCH,     /* CONNECTION_PENDING_BYTES_MAX: cut */
    ETCD_LIMIT_PLAIN_CLIENT,   /* without TLS and not from loopback: PermissionDenied */
    ETCD_LIMIT_COUNT
};

struct etcd_limits {
    uint64_t own[ETCD_LIMIT_COUNT];
    uint64_t http[HTTP_LIMIT_COUNT]; /* counts for HTTP/1.1, which carries JSON, and for HTTP/2 */
};

void etcd_limits_print(const struct etcd_limits *l, struct buf *out);

#endif
