/* Makes the seats of priority levels those of the whole server, for flow.c. Each process posts on a board
 * (common/siblings.h) how many seats of each level it uses, and which request it would run next. Pure.
 *
 * All processes use one virtual time for a level, so their queues are served as if they were in one process: a process
 * leaves free seats to the next request of each process that comes before its own. It may take any further seats, so a
 * slow process delays no other. With a NULL board there is only one process. */
#ifndef APISERVER_FLOW_SEATS_H
#define APISERVER_FLOW_SEATS_H

#include "apiserver/flow/levels.h"
#include "common/base.h"

struct board;

#define FLOW_POLL_MS 2     /* a process with queued requests looks for free seats so often */
#define FLOW_SILENT_MS 250 /* one that has not looked for so long is stuck, and no seats are left to it */

/* Returns the value of `free` for flow_queues_arrive, if a request arrives that needs `seats`. They are claimed until
 * the next flow_seats_post, so that no other process takes them at the same time. */
unsigned flow_seats_claim(const struct board *b, struct flow_levels *all, struct flow_level *l, unsigned seats,
                          uint64_t now_ms);
/* The same for flow_queues_next. A request must be waiting. */
unsigned flow_seats_claim_next(const struct board *b, struct flow_levels *all, struct flow_level *l, uint64_t now_ms);
void flow_seats_post(const struct board *b, const struct flow_level *l, uint64_t now_ms); /* after each change */
/* Brings `seats_elsewhere` of all levels up to date. True if a request waits in another process. */
bool flow_seats_read(const struct board *b, const struct flow_levels *all, uint64_t now_ms);

#endif
