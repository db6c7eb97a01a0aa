/* How the priority levels of a server share it, purely. What is shared is two things:
 *
 * - Seats, of which each request has some while it is carried out (Kubernetes' concurrency). A level has its nominal
 * ones whatever others do. Of those that it leaves unused others may borrow what it lends; when it needs them itself it
 * does not wait, and the server does a little more at once until the borrowers have ended.
 * - The time of the loop. Long answers are made in pieces; which piece is next is decided here, by how much time a
 * level had for its shares, and in a level by how much the flows' queues had. */
#ifndef APISERVER_FLOW_LEVELS_H
#define APISERVER_FLOW_LEVELS_H

#include "apiserver/flow/queues.h"
#include "common/base.h"
#include "common/encoding/json.h"

#define FLOW_NO_BOUND UINT32_MAX
#define FLOW_SEATS_MAX 10        /* of one request */
#define FLOW_OBJECTS_OF_SEAT 100 /* of a list */

struct flow_level {
    char *name, *uid;
    unsigned references; /* of who has it, and of requests */
    bool quiescing;      /* its object is gone, some of its requests are not */
    unsigned shares, lendable_percent;
    int64_t borrowing_percent;             /* of the nominal seats; -1: no bound */
    unsigned nominal, lendable, borrowing; /* seats; borrowing: FLOW_NO_BOUND */
    struct flow_queues queues;
    struct list pieces;  /* that wait for the loop: struct flow_piece */
    uint64_t time;       /* virtual: nanoseconds of the loop that it had, by its weight */
    uint64_t queue_time; /* virtual: that of the queue whose piece went last */
};

struct flow_levels {
    struct flow_level **list;
    size_t count;
    unsigned seats; /* of the server */
    uint64_t time;  /* virtual: of the level that had the loop last */
    size_t piece_count;
    uint64_t requests; /* that had pieces, ever */
};

/* From a PriorityLevelConfiguration; `level` is new (zeroed but for its name) or has been read before. */
void flow_level_read(const struct json *object, struct flow_level *level);
struct flow_level *flow_level_new(struct slice name); /* one reference; to be read */
struct flow_level *flow_level_ref(struct flow_level *level);
void flow_level_unref(struct flow_level *level); /* NULL is fine */

void flow_levels_divide(struct flow_levels *all); /* the server's seats, by shares */
unsigned flow_levels_free(const struct flow_levels *all,
                          const struct flow_level *level); /* seats that it may take now */
unsigned flow_levels_lent(const struct flow_levels *all);  /* seats that levels have beyond their own */
/* Seats for a request that looks at so many objects: no more than a part of the level's. */
unsigned flow_level_width(const struct flow_level *level, size_t objects);

/* A piece of work on the loop. Embedded in its request; `link` is initialised, level and queue are the request's. */
struct flow_piece {
    struct list link;
    struct flow_level *level;
    unsigned queue;
    uint64_t number; /* of its request, in the order in which they began; 0: not yet */
};
void flow_levels_await(struct flow_levels *all, struct flow_piece *p);
void flow_levels_forget(struct flow_levels *all, struct flow_piece *p); /* harmless when it does not wait */
/* Whose turn it is, taken out; NULL: nobody waits. */
struct flow_piece *flow_levels_turn(struct flow_levels *all);
/* It took so long, whether it waited before or not. */
void flow_levels_charge(struct flow_levels *all, const struct flow_piece *p, uint64_t ns);

#endif
