/* The token of a browser's WebSocket. No page can set that one's headers, so it comes among the subprotocols, as
 * Kubernetes has it: base64url.bearer.authorization.k8s.io.TOKEN, beside at least one real one. Pure. */
#ifndef APISERVER_BROWSER_TOKEN_H
#define APISERVER_BROWSER_TOKEN_H

#include "common/base.h"
#include "common/env/http.h"

/* Zero-initialised; holds the headers that the request has from then on. */
struct browser_token {
    struct http_header *headers; /* NULL: it brought none */
    struct buf authorization, protocols;
    bool bad; /* it cannot be read, or is not alone, or is all there is */
};

/* Makes it an Authorization header, unless there is one, and leaves the real subprotocols: nobody whom the request is
 * handed on to gets to see it. */
void browser_token_take(struct browser_token *t, struct http_request *q);
void browser_token_release(struct browser_token *t);

#endif
