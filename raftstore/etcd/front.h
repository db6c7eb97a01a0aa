/* etcd's v3 API on the client port: gRPC over HTTP/2 and JSON over HTTP/1.1, for unmodified clients of etcd. A front of
 * store_api.h, beside frames.h: rights, bounds and texts are the server's. A call is a caller of its own, so that a
 * slow watch does not hold up its neighbours. */
#ifndef RAFTSTORE_ETCD_FRONT_H
#define RAFTSTORE_ETCD_FRONT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/env/http.h"
#include "raftstore/etcd/limits.h"
#include "raftstore/server/frames.h"

#define ETCD_API_VERSION "3.5.16" /* whose behaviour this is */
#define ETCD_PLAIN_REFUSAL                                                                                             \
    "raftstore: clients without TLS are served on loopback only: start the member with --ca, --cert and --key, or "    \
    "with --plain-etcd-clients"

struct etcd_front;
struct server;

/* An HTTP server within the process: `join` opens `c`, a connection to it whose requests are `peer`'s, and gives 0 or
 * why not. `join` NULL: HTTP/1.1 is not spoken. */
struct etcd_http {
    int (*join)(void *arg, const struct net_peer *peer, struct net_conn *c, struct err *reterr);
    void *arg;
};

struct etcd_front *etcd_front_new(struct env *env, bool tls, bool plain_clients, const struct etcd_http *http);
/* Without `tls` and `plain_clients`, only who comes from loopback. The others are to hear ETCD_PLAIN_REFUSAL. */
bool etcd_front_admits(const struct etcd_front *f, const struct net_peer *peer);
struct etcd_limits *etcd_front_limits(struct etcd_front *f);
/* For frames_options: connections that begin as HTTP/2 does are served here. */
struct frames_guests etcd_front_guests(struct etcd_front *f);
/* The server whose connections these are; before the first of them. */
void etcd_front_serve(struct etcd_front *f, struct server *s);
/* Answers what that server was asked under /v3/. */
void etcd_front_json(struct etcd_front *f, struct http_exchange *x);
void etcd_front_free(struct etcd_front *f); /* when the server's connections are closed */

#endif
