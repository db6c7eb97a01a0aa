/* What the files of this directory share. */
#ifndef APISERVER_PROXY_REVERSE_PARTS_H
#define APISERVER_PROXY_REVERSE_PARTS_H

#include "apiserver/request/request.h"
#include "common/base.h"
#include "common/map.h"

/* Every dial request replaces the last one, so none has to be deleted. Watches and reads at a revision see them all. */
#define DIAL_KEY "keelson/reverse-tunnel"
#define DIAL_SECRET_BYTES 16
#define DIAL_HOST "127.0.0.1"

struct reverse_tunnels {
    struct apiserver *api;
    struct map streams; /* by node */
    struct list quiet;  /* the streams, in the order of their next keep-alive */
    struct timer tick;  /* while there are streams */
    struct store_watch watch;
    bool watching;
    struct map entrances; /* by node */
    size_t dial_count;
    struct list relays;
};

/* The value of DIAL_KEY. The slices are borrowed. */
struct dial_request {
    struct slice node;
    struct slice master; /* the advertised address of the API server that waits */
    unsigned port;       /* one of its processes listens here, at DIAL_HOST, for this connection */
    struct slice secret; /* which that process sends first, because another program may have the port by now */
    int64_t wall_ms;     /* by that master's clock */
};

/* tunnels.c */
void dial_request_print(const struct dial_request *q, struct buf *out);
bool dial_request_parse(struct json_doc *d, struct slice text, struct dial_request *ret); /* false: it is damaged */

/* streams.c */
void node_streams_init(struct reverse_tunnels *t);
void node_stream_begin(struct api_request *r, struct slice node);
void node_streams_stop(struct reverse_tunnels *t);

/* relays.c */
void relay_begin(struct api_request *r, struct slice id);
void relays_stop(struct reverse_tunnels *t);

/* dials.c. Gives the loopback address at which each connection leads to this node's agent, for a minute at least. */
int entrance_open(struct reverse_tunnels *t, const char *node, char ret_address[NET_ADDRESS_MAX], struct err *reterr);
bool entrance_works(const struct reverse_tunnels *t, const char *node); /* its last dial succeeded, not long ago */
void entrances_stop(struct reverse_tunnels *t);

#endif
