/* The API server's side of reverse tunnels (common/kube/reverse_tunnel.h). Three processes take part, which may be the
 * same one:
 *
 *   dials.c      has the user's request ── writes a dial request ──▶ the store
 *   streams.c    has the node's stream, on any master: the store ──▶ the node
 *   relays.c     gets the node's new connection, on the master of the first ── loopback ──▶ dials.c
 *
 * A dial request's ID is its revision in the store. */
#ifndef APISERVER_PROXY_REVERSE_TUNNELS_H
#define APISERVER_PROXY_REVERSE_TUNNELS_H

#include "common/base.h"

struct api_request;
struct apiserver;
struct reverse_tunnels;

void reverse_tunnels_start(struct apiserver *a);
void reverse_tunnels_stop(struct apiserver *a); /* `ops_open` counts what is still closing */
void reverse_tunnels_free(struct reverse_tunnels *t);

/* Serves an authorized request below REVERSE_TUNNEL_PATH. False: it has another path. */
bool reverse_tunnels_serve(struct api_request *r);

#endif
