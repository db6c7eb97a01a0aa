/* What the proxy needs to know of the Kubernetes API's requests and watch streams. Pure. */
#ifndef JEPSEN_PROXY_REQUEST_H
#define JEPSEN_PROXY_REQUEST_H

#include "common/base.h"
#include "common/env/http.h"

enum proxied_verb {
    PROXIED_READ, /* also reviews, dry runs and connections to pods, which store nothing */
    PROXIED_WATCH,
    PROXIED_WRITE,
};

struct proxied_request {
    unsigned client;
    enum proxied_verb verb;
    const char *action;                 /* "create", "update", "patch", "delete", or else "get" */
    struct slice resource, subresource; /* empty for other paths, such as discovery */
    struct slice path;
    bool is_plain;     /* its response is one object or list, and no stream */
    bool may_be_stale; /* a list with resourceVersion=0 */
};

/* The result borrows from the request's path. */
struct proxied_request proxied_request_of(const struct http_request *q);
/* Appends the path and the query for the API server. With a revision above 0, a list gets exactly that one. */
void proxied_target(const struct http_request *q, int64_t revision, struct buf *out);

/* The size of the first event in a watch's stream; 0: it is incomplete. */
size_t proxied_event_size(struct slice stream, bool is_protobuf);
/* Appends the event with which an API server ends a watch that has fallen behind its history. */
void proxied_expiry(bool is_protobuf, struct buf *out);

#endif
