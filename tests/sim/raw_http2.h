/* A client of HTTP/2 on a host of the simulation that sends whatever frames it is given, and notes what it hears. */
#ifndef TESTS_SIM_RAW_HTTP2_H
#define TESTS_SIM_RAW_HTTP2_H

#include "common/base.h"
#include "tests/sim/sim.h"

#include <nghttp2/nghttp2.h>

#define RAW_PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define RAW_FRAME_BYTES 16384
#define RAW_STREAMS 512 /* the first ones, whose windows it knows */
#define RAW_CODES (NGHTTP2_HTTP_1_1_REQUIRED + 1)

struct raw_http2 {
    struct sim_node *host;
    struct net_conn conn;
    struct buf out; /* for the next raw_http2_send */
    uint32_t next_id;
    bool answers_pings;
    bool reads_headers; /* not if it may have changed the size of their table */

    /* what it has heard */
    bool open, closed;
    unsigned goaways, pings, ping_acks, answers, resets[RAW_CODES]; /* answers: whole ones */
    uint32_t goaway_code, goaway_last;                              /* of the last */
    uint32_t first_window;                                          /* of each stream */
    int64_t granted[RAW_STREAMS + 1];                  /* by WINDOW_UPDATE: the connection, then streams 1, 3 … */
    char status[4], grpc_status[4], grpc_message[256]; /* the last ones */

    struct buf *data; /* gets the payload of DATA frames; NULL: it is dropped */

    struct buf in;
    nghttp2_hd_inflater *inflater;
};

/* Frames, appended to `out`. */
void raw_frame(struct buf *out, uint8_t type, uint8_t flags, uint32_t id, struct slice payload);
void raw_number(struct buf *out, uint8_t type, uint32_t id, uint32_t number); /* RST_STREAM, WINDOW_UPDATE */
void raw_setting(struct buf *out, uint16_t setting, uint32_t value);
void raw_field(struct buf *block, const char *name, struct slice value);        /* a header, not compressed */
void raw_request(struct buf *out, uint32_t id, const char *path);               /* the headers of a call of gRPC */
void raw_message(struct buf *out, uint32_t id, struct slice message, bool end); /* in as many frames as it takes */

/* Opens the connection and says nothing. */
void raw_http2_connect(struct raw_http2 *c, struct sim *s, const char *address);
uint32_t raw_http2_begin(struct raw_http2 *c, const char *path); /* raw_request on its next stream */
void raw_http2_send(struct raw_http2 *c);
void raw_http2_close(struct raw_http2 *c);

#endif
