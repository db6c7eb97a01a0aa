/* Requests of the API server to itself, as SELF_USER. Its background work writes objects with them. */
#ifndef APISERVER_CLUSTER_SELF_H
#define APISERVER_CLUSTER_SELF_H

#include "common/buf.h"
#include "common/env/http.h"
#include "common/env/net.h"

struct apiserver;

/* Embedded by the caller, and holds one request at a time. `done` runs exactly once, unless the API server closes first.
 * It gets no body for a list that is sent in pieces. */
struct self_call {
    struct http_exchange exchange;
    struct apiserver *api;
    struct net_peer peer;
    struct http_header headers[2];
    struct buf path, body;
    const char *query, *content_type; /* NULL: none, and JSON */
    bool open;
    void (*done)(struct self_call *c, int http_status, struct slice body);
};
void self_init(struct self_call *c, struct apiserver *a, void (*done)(struct self_call *, int, struct slice));
void self_send(struct self_call *c, const char *method); /* path and body are set */
void self_release(struct self_call *c);

#endif
