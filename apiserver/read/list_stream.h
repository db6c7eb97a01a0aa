/* A list in progress. read.c selects its objects, and list_send.c writes them as the client reads. A whole list at an
 * old revision comes from the store's history page by page. */
#ifndef APISERVER_READ_LIST_STREAM_H
#define APISERVER_READ_LIST_STREAM_H

#include "apiserver/cache/cached_view.h"
#include "apiserver/fields/proto_memo.h"
#include "common/base.h"

struct api_request;

struct list_stream {
    /* the request */
    cached_view_fn *view; /* NULL: the standard form */
    struct selection selection;
    int64_t limit, wanted;
    bool has_revision, exact;
    bool checks_keys; /* for a storage migration */
    struct buf start; /* the first key, from the token */

    /* the result */
    struct cached **objects;
    size_t count, next; /* the objects before `next` are released */
    int64_t revision;
    struct buf continue_token;
    int64_t remaining; /* -1: unknown */

    /* the store's history */
    bool more, fetching;
    struct kv_range_result page; /* without its objects while they are converted */
    struct buf position;         /* the first key of the next page; empty: `start` */

    /* the response */
    bool is_whole; /* it is one piece, however long */
    bool begun;
    size_t written;         /* objects */
    size_t measured;        /* so many of `objects` are counted in `item_bytes` */
    size_t item_bytes;      /* in protobuf, of the items that are not yet written */
    bool rereads;           /* measured pages of the history were released */
    struct proto_memo memo; /* a job may use it, because a list makes one piece at a time */
};

/* read.c: an empty list, which becomes the request's and is freed with it. */
struct list_stream *list_new(struct api_request *r);

void list_pump(struct api_request *r);       /* list_send.c: continues the response */
void list_exact_more(struct api_request *r); /* read.c: gets the next page of the history, and then calls list_pump */

#endif
