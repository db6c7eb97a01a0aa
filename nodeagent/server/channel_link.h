/* A client's WebSocket connection in Kubernetes' channel protocols: each message is one byte of channel number and its
 * data, both as text in the base64 protocols. Pings and close frames are handled here. Exec, attach and port-forward
 * call it. */
#ifndef NODEAGENT_SERVER_CHANNEL_LINK_H
#define NODEAGENT_SERVER_CHANNEL_LINK_H

#include "common/env/http.h"
#include "common/http/websocket.h"

struct channel_link;

struct channel_link_callbacks {
    void (*message)(struct channel_link *l, unsigned channel, struct slice bytes); /* borrowed */
    void (*drained)(struct channel_link *l); /* `tunnel.pending_bytes` fell to 0 */
    void (*left)(struct channel_link *l);    /* the client sent a close frame or invalid bytes; closed follows */
    void (*closed)(struct channel_link *l);  /* once; then the memory is the caller's */
};

struct channel_link {
    const struct channel_link_callbacks *callbacks;
    void *data; /* for the caller's use */
    struct http_tunnel tunnel;
    bool base64, close_sent, over; /* private from here on */
    struct websocket_decoder decoder;
};

/* Like http_upgrade, for a request that passed websocket_check. The caller has set the first two fields. `protocol`
 * is one that the client offered, or empty if it offered none. */
int channel_link_upgrade(struct channel_link *l, struct http_exchange *x, struct slice protocol);
void channel_link_write(struct channel_link *l, unsigned channel, struct slice bytes);
void channel_link_leave(struct channel_link *l, unsigned code, const char *text); /* sends the close frame, once */
void channel_link_close(struct channel_link *l); /* flushes pending data first; `closed` follows */

#endif
