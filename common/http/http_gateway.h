/* The client's side of a byte stream that an HTTPS server relays to another address. The stream begins with a request
 * for an upgrade, and after the response 101 it carries the client's bytes inside that TLS session. Pure.
 *
 *   handshaking ──▶ requested ──(101)──▶ open */
#ifndef COMMON_HTTP_HTTP_GATEWAY_H
#define COMMON_HTTP_HTTP_GATEWAY_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/net.h"

#define HTTP_GATEWAY_PROTOCOL "tcp.keelson.io"
#define HTTP_GATEWAY_PATH "/tunnel/" /* followed by the destination, as IP:PORT */

struct http_gateway;

/* A table, so that the store's client library links without the HTTP parser. */
struct http_gateway_ops {
    /* `address` is the gateway's, whose certificate must have that IP address. */
    struct http_gateway *(*create)(struct tls *tls, const char *address, const char *destination);
    void (*destroy)(struct http_gateway *g);
    bool (*is_open)(const struct http_gateway *g);
    /* True if the gateway has responded that the destination refuses the connection, so that no other path helps. */
    bool (*reached)(const struct http_gateway *g);
    /* Takes bytes from the network, and appends those of the destination to `plain`. ERR_CONNECT: the gateway has
     * refused. ERR_EOF: it has closed the stream after `plain`. */
    int (*receive)(struct http_gateway *g, struct slice received, struct buf *plain, struct err *reterr);
    /* Replaces bytes for the destination by all that must be sent now. `bytes` is empty until the stream is open. */
    int (*seal)(struct http_gateway *g, struct buf *bytes, struct err *reterr);
};
extern const struct http_gateway_ops http_gateway_ops;

#endif
