/* A client's SPDY connection: its streams over the tunnel of an upgraded request, plain or as the binary messages of a
 * WebSocket, as kubectl's port-forward has it from 1.31 on. Pings are answered here. */
#ifndef NODEAGENT_SERVER_SPDY_LINK_H
#define NODEAGENT_SERVER_SPDY_LINK_H

#include "common/env/http.h"
#include "common/http/spdy.h"
#include "common/http/websocket.h"

struct spdy_link;

struct spdy_link_callbacks {
    bool (*opened)(struct spdy_link *l, const struct spdy_event *e); /* a new stream; false: it is refused */
    void (*data)(struct spdy_link *l, uint32_t stream, struct slice bytes, bool last); /* borrowed */
    void (*reset)(struct spdy_link *l, uint32_t stream);
    void (*drained)(struct spdy_link *l); /* `tunnel.pending_bytes` fell to 0 */
    void (*left)(struct spdy_link *l); /* the client says farewell, or nothing that can be understood; closed follows */
    void (*closed)(struct spdy_link *l); /* once; then the memory is the caller's */
};

struct spdy_link {
    const struct spdy_link_callbacks *callbacks;
    void *data; /* of the caller */
    struct http_tunnel tunnel;
    bool in_websocket, over; /* private, like what follows */
    struct websocket_decoder decoder;
    struct spdy *spdy;
};

/* Answers the request with the change of its protocol: `protocol` is what the streams mean, and was offered by the
 * client. The first two members are set. As http_upgrade; on failure nothing is held. */
int spdy_link_upgrade(struct spdy_link *l, struct http_exchange *x, struct slice protocol);
void spdy_link_write(struct spdy_link *l, uint32_t stream, struct slice bytes, bool last);
void spdy_link_reset(struct spdy_link *l, uint32_t stream);
void spdy_link_leave(struct spdy_link *l); /* says that no stream will be taken any more */
void spdy_link_pause(struct spdy_link *l, bool paused);
void spdy_link_close(struct spdy_link *l); /* what was written goes first; `closed` follows */

#endif
