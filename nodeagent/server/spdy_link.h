/* A client's SPDY connection over an upgraded request. Frames are sent directly, or as binary WebSocket messages, as
 * in kubectl's port-forward since 1.31. Pings are handled here. Exec, attach and port-forward call it. */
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
    void (*left)(struct spdy_link *l);    /* the client sent GOAWAY or invalid bytes; closed follows */
    void (*closed)(struct spdy_link *l);  /* once; then the memory is the caller's */
    void (*accepted)(struct spdy_link *l, uint32_t stream); /* after `opened`: it can be written to now */
};

struct spdy_link {
    const struct spdy_link_callbacks *callbacks;
    void *data; /* for the caller's use */
    struct http_tunnel tunnel;
    bool in_websocket, over; /* private from here on */
    struct websocket_decoder decoder;
    struct spdy *spdy;
};

/* Like http_upgrade. `protocol` is the stream protocol, one that the client offered. The caller has set the first
 * two fields. After a failure nothing needs to be released. */
int spdy_link_upgrade(struct spdy_link *l, struct http_exchange *x, struct slice protocol);
void spdy_link_write(struct spdy_link *l, uint32_t stream, struct slice bytes, bool last);
void spdy_link_pause(struct spdy_link *l, bool paused);
void spdy_link_close(struct spdy_link *l); /* flushes pending data first; `closed` follows */

#endif
