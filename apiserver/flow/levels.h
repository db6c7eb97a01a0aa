/* Divides three resources among the priority levels, for flow.c. Pure.
 *
 * - Seats, which a request holds while it runs (Kubernetes' concurrency). A level can always use its nominal seats.
 *   Others may borrow the lendable seats that it leaves unused. When it needs them back it does not wait, so the server
 *   briefly exceeds its limit until the borrowers complete.
 * - Event-loop time. Long responses are built in pieces. The next piece belongs to the level that has used the least
 *   time for its shares, and within that level to the queue that has used the least.
 * - The time of the worker threads, in the same way. A piece is then a job. */
#ifndef APISERVER_FLOW_LEVELS_H
#define APISERVER_FLOW_LEVELS_H

#include "apiserver/flow/queues.h"
#include "common/base.h"
#include "common/encoding/json.h"

#define FLOW_NO_LIMIT UINT32_MAX
#define FLOW_SEATS_MAX 10        /* per request */
#define FLOW_OBJECTS_OF_SEAT 100 /* listed objects per seat */

struct flow_level {
    char *name, *uid;
    unsigned references; /* held by the configuration and by requests */
    bool quiescing;      /* its object is deleted, but it still has requests */
    unsigned shares, lendable_percent;
    int64_t borrowing_percent;             /* share of the nominal seats; -1: no limit */
    unsigned nominal, lendable, borrowing; /* seats; borrowing: FLOW_NO_LIMIT */
    struct flow_queues queues;
    struct flow_use {
        struct list pieces;  /* struct flow_piece, waiting for the resource */
        uint64_t time;       /* virtual: nanoseconds, divided by the level's weight */
        uint64_t queue_time; /* virtual: of the queue whose piece ran last */
    } use[FLOW_RESOURCES];
};

struct flow_levels {
    struct flow_level **list;
    size_t count;
    unsigned seats;                /* the server's total */
    uint64_t time[FLOW_RESOURCES]; /* virtual: of the level that ran last */
    size_t piece_count[FLOW_RESOURCES];
    uint64_t requests; /* total requests that had pieces */
};

/* Reads a PriorityLevelConfiguration into a new level (zeroed except for its name) or an existing one. */
void flow_level_read(const struct json *object, struct flow_level *level);
struct flow_level *flow_level_new(struct slice name); /* with one reference; call flow_level_read next */
struct flow_level *flow_level_ref(struct flow_level *level);
void flow_level_unref(struct flow_level *level); /* accepts NULL */

unsigned flow_level_used(const struct flow_level *level); /* seats, in all processes */
void flow_levels_divide(struct flow_levels *all);         /* the server's seats, by shares */
unsigned flow_levels_free(const struct flow_levels *all,
                          const struct flow_level *level); /* seats that it may take now */
unsigned flow_levels_lent(const struct flow_levels *all);  /* seats that levels use beyond their nominal ones */
/* The seats for a request that reads this many objects, limited to a part of the level's seats. */
unsigned flow_level_width(const struct flow_level *level, size_t objects);

/* A piece of work, embedded in its request. The caller initialises `link`, and sets the request's
 * level and queue. */
struct flow_piece {
    struct list link;
    struct flow_level *level;
    unsigned queue;
    enum flow_resource resource;
    uint64_t number; /* the start order of its request; 0: not assigned yet */
};
void flow_levels_await(struct flow_levels *all, struct flow_piece *p);
void flow_levels_forget(struct flow_levels *all, struct flow_piece *p); /* does nothing if it is not waiting */
/* The level of the next piece; NULL: none is waiting. */
struct flow_level *flow_levels_due(const struct flow_levels *all, enum flow_resource resource);
/* Removes and returns the next piece to run; NULL: none is waiting. */
struct flow_piece *flow_levels_next(struct flow_levels *all, enum flow_resource resource);
/* Charges the time that a piece took, whether it waited or not. */
void flow_levels_charge(struct flow_levels *all, const struct flow_piece *p, uint64_t ns);

#endif
