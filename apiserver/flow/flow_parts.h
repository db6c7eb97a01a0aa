/* What flow.c (the driver), config.c (what is configured) and report.c (what is told) share. */
#ifndef APISERVER_FLOW_PARTS_H
#define APISERVER_FLOW_PARTS_H

#include "apiserver/flow/flow.h"
#include "apiserver/flow/levels.h"
#include "apiserver/flow/match.h"
#include "apiserver/request/request.h"
#include "common/env/loop.h"

enum flow_reason { FLOW_REASON_NO_SEAT, FLOW_REASON_FULL, FLOW_REASON_TIRED, FLOW_REASON_GONE, FLOW_REASONS };

/* Upper bounds of a histogram's buckets, in milliseconds, as Kubernetes has them. */
static const unsigned flow_bounds_ms[] = {0, 5, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000, 15000, 30000};
#define FLOW_BUCKETS ARRAY_LEN(flow_bounds_ms)

struct flow_times {
    uint64_t buckets[FLOW_BUCKETS + 1], sum_ms; /* each by itself; the last has what is longer */
};

/* What is told of a schema's requests. Kept while the schema is there, or any of them. */
struct flow_count {
    unsigned references;
    char *schema, *uid;
    struct flow_level *level; /* a reference */
    uint64_t dispatched, refused[FLOW_REASONS];
    unsigned waiting, working, seats; /* now */
    struct flow_times waited, waited_in_vain, worked;
};

struct flow {
    struct apiserver *api;
    struct flow_options options;
    struct watch_cache *stored_schemas, *stored_levels;
    struct flow_levels levels;
    struct flow_schema *schemas;    /* in the order in which they are asked */
    struct flow_count **counts;     /* of each */
    size_t schema_count, catch_all; /* catch_all: which of them has whoever no other one matches */
    struct json_doc *doc;           /* what the schemas borrow from */
    struct arena arena;
    uint64_t seen; /* changes of both caches that this was made of; UINT64_MAX: none */
    size_t waiting;
    size_t beginning;          /* have their seats, and wait for the loop to begin */
    unsigned reads, mutations; /* under way */
    struct deferred dispatch, work;
    struct timer look; /* for who waits too long; runs while somebody waits */
    uint64_t turn;     /* of the loop, in which spent_ns of work was done */
    uint64_t spent_ns;
    bool working; /* on a piece */
};

/* A request's. */
struct flow_ticket {
    struct api_request *request;
    struct flow_count *count; /* NULL: there are no levels */
    struct flow_place place;
    struct flow_piece piece;
    void (*go)(struct api_request *r);
    void (*work)(struct api_request *r);
    uint64_t sent_bytes;           /* of the piece under way */
    bool mutates, counted, begins; /* begins: one of those */
};

void flow_refresh(struct flow *f);           /* levels and schemas are as the caches have them */
void flow_count_unref(struct flow_count *c); /* NULL is fine */
void flow_dispatch_soon(struct flow *f);     /* there may be seats for those who wait */

#endif
