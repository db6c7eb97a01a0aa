/* The token of a browser's WebSocket, for authentication. A page cannot set a WebSocket's headers, so Kubernetes
 * passes the token as the subprotocol base64url.bearer.authorization.k8s.io.TOKEN, beside at least one real one.
 * Pure. */
#ifndef APISERVER_BROWSER_TOKEN_H
#define APISERVER_BROWSER_TOKEN_H

#include "common/base.h"
#include "common/env/http.h"

/* Zero-initialised. Owns the request's rewritten headers. */
struct browser_token {
    struct http_header *headers; /* NULL: the request has no such token */
    struct buf authorization, protocols;
    bool bad; /* the token is malformed, duplicated, or the only subprotocol */
};

/* Turns the token into an Authorization header, unless there is one, and removes it from the subprotocols, so that
 * no proxied server sees it. */
void browser_token_take(struct browser_token *t, struct http_request *q);
void browser_token_release(struct browser_token *t);

#endif
