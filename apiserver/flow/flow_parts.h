/* Shared by flow.c (dispatch), jobs.c (workers), config.c (configuration) and report.c (metrics and debug tables). */
#ifndef APISERVER_FLOW_PARTS_H
#define APISERVER_FLOW_PARTS_H

#include "apiserver/flow/flow.h"
#include "apiserver/flow/levels.h"
#include "apiserver/flow/match.h"
#include "apiserver/flow/seats.h"
#include "apiserver/request/request.h"
#include "common/env/loop.h"

enum flow_reason { FLOW_REASON_NO_SEAT, FLOW_REASON_FULL, FLOW_REASON_TIMEOUT, FLOW_REASON_GONE, FLOW_REASONS };

/* Upper bounds of a histogram's buckets, in milliseconds, as Kubernetes has them. */
static const unsigned flow_bounds_ms[] = {0, 5, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000, 15000, 30000};
#define FLOW_BUCKETS ARRAY_LEN(flow_bounds_ms)

struct flow_times {
    uint64_t buckets[FLOW_BUCKETS + 1], sum_ms; /* not cumulative; the last one is +Inf */
};

/* The metrics of one schema. Kept while the schema or any of its requests exists. */
struct flow_count {
    unsigned references;
    char *schema, *uid;
    struct flow_level *level; /* a reference */
    uint64_t dispatched, refused[FLOW_REASONS];
    unsigned waiting, working, seats; /* now */
    struct flow_times waited, waited_in_vain, worked;
};

struct flow_jobs {
    size_t busy;           /* workers */
    struct fair_pool slow; /* the workers, as slow jobs share them */
    struct list parked;    /* slow jobs beyond their holder's share */
    struct deferred dispatch;
    struct metric *queued, *running, *completed;
};

struct flow {
    struct apiserver *api;
    struct flow_options options;
    struct watch_cache *stored_schemas, *stored_levels;
    struct flow_levels levels;
    const struct board *board;      /* shares the seats, or without levels the two limits; NULL: there is one process */
    struct flow_schema *schemas;    /* in matching order */
    struct flow_count **counts;     /* one for each schema */
    size_t schema_count, catch_all; /* catch_all: index of the schema for unmatched requests */
    struct json_doc *doc;           /* what the schemas borrow from */
    struct arena arena;
    uint64_t seen; /* the change count of both caches at the last load; UINT64_MAX: none */
    size_t waiting;
    size_t beginning;          /* requests that have seats and wait to be started */
    unsigned reads, mutations; /* requests in flight */
    struct deferred dispatch, work;
    struct timer look; /* expires queued requests; runs while any is waiting */
    struct timer poll; /* looks for seats that other processes have freed; likewise */
    struct timer slow; /* frees the seats of slow requests for other processes; runs while any seat is in use */
    uint64_t turn;     /* the event-loop iteration in which spent_ns was used */
    uint64_t spent_ns;
    bool working; /* a piece is running */
    struct flow_jobs jobs;
};

/* A request's. */
struct flow_ticket {
    struct api_request *request;
    struct flow_count *count; /* NULL: there are no levels */
    struct flow_place place;
    struct flow_piece piece;
    void (*go)(struct api_request *r);
    void (*work)(struct api_request *r);
    uint64_t job_number;           /* the piece number that all its jobs share */
    uint64_t sent_bytes;           /* by the current piece */
    bool mutates, counted, begins; /* begins: counted in `beginning` */
};

void flow_jobs_init(struct flow *f);
void flow_refresh(struct flow *f);           /* reloads levels and schemas if the caches changed */
void flow_count_unref(struct flow_count *c); /* accepts NULL */
void flow_dispatch_soon(struct flow *f);     /* seats may be free for waiting requests */

#endif
