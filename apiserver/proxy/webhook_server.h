/* Where a webhook is and whom it has to be, by the clientConfig that admission and conversion have alike. */
#ifndef APISERVER_WEBHOOK_SERVER_H
#define APISERVER_WEBHOOK_SERVER_H

#include "apiserver/request/request.h"
#include "common/env/http_client.h"

struct webhook_server {
    struct buf url, authorities;
    char address[272]; /* of an endpoint, or an ExternalName with the port; empty: the url says where it is */
    struct http_header headers[2];
};

/* A Service's is one of its ready endpoints, as any proxy to it would choose. With an error the url is there all the
 * same. */
int webhook_server_find(struct apiserver *a, const struct json *client, unsigned timeout_s, struct webhook_server *ret,
                        struct err *reterr);
/* A POST of JSON to it; `s` stays until the call is done. */
void webhook_server_call(struct webhook_server *s, struct slice body, unsigned timeout_s, struct http_call *ret);
/* Why a call of it failed, as Go's client words it: people search for these sentences. */
void webhook_server_failure(const struct webhook_server *s, const struct err *why, struct buf *out);
void webhook_server_release(struct webhook_server *s);

#endif
