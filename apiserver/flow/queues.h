/* The queues of one priority level, which decide whether a request runs, waits or is rejected. flow.c drives them and
 * passes in the time. Pure.
 *
 *   arrives ──a seat is free and no request waits──▶ running ──leaves──▶ out
 *      ├──otherwise──▶ queued ──its queue has had the least service──▶ running
 *      └──its queue is full, or the level has no queues──▶ rejected
 *
 * Shuffle sharding spreads flows over the queues: each flow has a hand of queues and uses the least loaded one. A light
 * flow therefore rarely finds its whole hand full. Queues are served by start-time fair queueing (Goyal, Vin and Cheng
 * 1996): the queue that has used the fewest seat-milliseconds is next, and an idle queue resumes level with the others. */
#ifndef APISERVER_FLOW_QUEUES_H
#define APISERVER_FLOW_QUEUES_H

#include "common/base.h"
#include "common/list.h"

#define FLOW_QUEUES_MAX 4096 /* per level; a larger configured number is capped */
#define FLOW_HAND_MAX 20
#define FLOW_WAIT_MS 15000 /* a request that waits longer is rejected */
#define FLOW_SEAT_MS 60000 /* a longer request, as of a slow reader, continues without seats */

/* What levels and queues share besides seats: the time of the event loop, and that of the worker threads. */
enum flow_resource { FLOW_LOOP, FLOW_WORKERS, FLOW_RESOURCES };

struct flow_limits {
    bool exempt;                   /* requests never wait */
    unsigned queues, hand, length; /* queues 0: a request that finds no seat is rejected */
};

struct flow_queue {
    struct list waiting;           /* list of struct flow_place, the oldest first */
    unsigned length;               /* entries in `waiting` */
    unsigned seats;                /* in use and waited for */
    unsigned busy;                 /* requests that have seats */
    uint64_t had;                  /* virtual time: seat-milliseconds */
    uint64_t time[FLOW_RESOURCES]; /* virtual, in nanoseconds: levels.c */
};

/* A request's state in its level. Embedded by the caller; zero-initialised means not in the level. */
struct flow_place {
    enum flow_state { FLOW_OUT, FLOW_WAITS, FLOW_HAS_SEATS } state;
    unsigned queue, seats;
    uint64_t since_ms, waited_ms; /* since_ms: when it entered this state */
    struct list in_queue, in_level;
};

struct board;

struct flow_queues {
    const struct board *lengths; /* a ledger (common/ledger.h) of all processes' queue lengths; may be NULL */
    uint64_t level_hash;         /* identifies this level to other processes */
    struct flow_limits limits;
    struct flow_queue *all;
    unsigned count;                               /* allocated queues; those beyond limits.queues are draining */
    struct list waiting, working;                 /* struct flow_place, the oldest first */
    unsigned waiting_count, working_count, seats; /* seats: in use */
    unsigned seats_elsewhere;                     /* in use by other processes (seats.h) */
    uint64_t now;                                 /* virtual time of the queue that was served last */
    unsigned last;                                /* that queue */
};

void flow_queues_init(struct flow_queues *q, const struct flow_limits *limits);
void flow_queues_limit(struct flow_queues *q,
                       const struct flow_limits *limits); /* changes the limits and keeps all requests */
void flow_queues_release(struct flow_queues *q);          /* all requests must have left */

enum flow_verdict { FLOW_GOES, FLOW_QUEUED, FLOW_NO_SEAT, FLOW_QUEUE_FULL };
/* `free`: the seats that the level may take now. Unless it is rejected, `p` must stay valid until flow_queues_leave. */
enum flow_verdict flow_queues_arrive(struct flow_queues *q, struct flow_place *p, uint64_t flow, unsigned seats,
                                     unsigned free, uint64_t now_ms);
struct flow_place *flow_queues_peek(const struct flow_queues *q); /* the next request; NULL: none is waiting */
/* Gives seats to the next request. NULL: none is waiting, or it needs more seats than are free. No request overtakes
 * it. */
struct flow_place *flow_queues_next(struct flow_queues *q, unsigned free, uint64_t now_ms);
void flow_queues_leave(struct flow_queues *q, struct flow_place *p,
                       uint64_t now_ms); /* does nothing if it has already left */

/* A request that has waited for FLOW_WAIT_MS or has held seats for FLOW_SEAT_MS; NULL: none. */
struct flow_place *flow_queues_expired(const struct flow_queues *q, uint64_t now_ms);
struct flow_place *flow_queues_slow(const struct flow_queues *q, uint64_t now_ms);

#endif
