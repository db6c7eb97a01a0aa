/* etcd's v3 API on the client port, for unmodified etcd clients: gRPC over HTTP/2 and JSON over HTTP/1.1.
 * raftstore.c creates it. Like frames.h it is a frontend of store_api.h, so permissions, limits and error texts
 * belong to the server. Each call is a separate caller, so that a slow watch does not block the others on its
 * connection. */
#ifndef RAFTSTORE_ETCD_FRONT_H
#define RAFTSTORE_ETCD_FRONT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/env/http.h"
#include "raftstore/etcd/limits.h"
#include "raftstore/log/etcdfile.h"
#include "raftstore/server/frames.h"

/* etcd's Go client can refuse a server that is two minor versions older than itself. */
#define ETCD_API_VERSION "3.7.4"
#define ETCD_CLUSTER_VERSION "3.7.0"

/* The values of etcd's HashKV. */
static inline uint32_t etcd_short_hash(uint64_t hash) { return (uint32_t)(hash ^ hash >> 32); }
static inline int64_t etcd_compact_revision(int64_t revision) { return revision == 0 ? -1 : revision; }

#define ETCD_PLAIN_REFUSAL                                                                                             \
    "raftstore: clients without TLS are served on loopback only: start the member with --ca, --cert and --key, or "    \
    "with --plain-etcd-clients"

struct etcd_front;
struct server;

/* An HTTP server in this process. `join` opens `c` as a connection to it on behalf of `peer`, and returns 0 or an
 * error. If `join` is NULL, HTTP/1.1 is not served. */
struct etcd_http {
    int (*join)(void *arg, const struct net_peer *peer, struct net_conn *c, struct err *reterr);
    void *arg;
};

struct etcd_front *etcd_front_new(struct env *env, bool tls, bool plain_clients, const struct etcd_http *http);
/* Without `tls` or `plain_clients`, only clients on loopback are admitted. Others should get ETCD_PLAIN_REFUSAL. */
bool etcd_front_admits(const struct etcd_front *f, const struct net_peer *peer);
struct etcd_limits *etcd_front_limits(struct etcd_front *f);
/* For frames_options: connections that begin like HTTP are served here. */
struct frames_guests etcd_front_guests(struct etcd_front *f);
/* Sets the server, before the first connection. */
void etcd_front_serve(struct etcd_front *f, struct server *s);
/* Handles a request under /v3/ that the HTTP server has received. */
void etcd_front_json(struct etcd_front *f, struct http_exchange *x);
void etcd_front_free(struct etcd_front *f); /* after the server's connections are closed */

#endif
