/* The address and TLS identity of a webhook, from the clientConfig that admission and conversion webhooks share. */
#ifndef APISERVER_WEBHOOK_SERVER_H
#define APISERVER_WEBHOOK_SERVER_H

#include "apiserver/request/request.h"
#include "common/env/http_client.h"

struct webhook_server {
    struct buf url, ca_bundle;
    char address[NET_NAMED_ADDRESS_MAX]; /* an endpoint, or an ExternalName with the port; empty: the URL's host */
    const char *authorization;           /* a header's value; borrowed; NULL: none */
    struct tls *tls;                     /* a client certificate with the caBundle; owned; NULL: none */
    struct http_header headers[3];
};

/* For a Service, chooses one of its ready endpoints. The URL is set even after an error. */
/* If its Service has no endpoint, `basis` (may be NULL) gets the reads that showed this. */
int webhook_server_find(struct apiserver *a, struct basis *basis, const struct json *client, unsigned timeout_s,
                        struct webhook_server *ret, struct err *reterr);
/* Prepares a POST of JSON. `s` must stay valid until the call completes. */
void webhook_server_call(struct webhook_server *s, struct slice body, unsigned timeout_s, struct http_call *ret);
/* The reason for a failed call in the wording of Go's client, because users search for these messages. */
void webhook_server_failure(const struct webhook_server *s, const struct err *why, struct buf *out);
void webhook_server_release(struct webhook_server *s);

#endif
