/* The memory that the processes of one server share. uv_siblings.c maps it before it forks them. Pure.
 *
 * There are no locks, and nearly every word has one writer. A process that is stopped or killed at any point therefore
 * blocks no other, and leaves nothing half-written for them. */
#ifndef COMMON_SIBLINGS_H
#define COMMON_SIBLINGS_H

#include "common/base.h"
#include "common/buf.h"

#define SIBLINGS_MAX 16 /* processes, including the first */
#define SIBLINGS_BOARDS_MAX 16
#define BOARD_PAGE_BYTES ((size_t)64 * 1024)
#define SIBLINGS_REPORT_BYTES_MAX ((size_t)32 * 1024 * 1024)
#define SIBLINGS_OUTBOX_BYTES ((size_t)16 * 1024 * 1024)

/* One page for each process, which only that process writes. Pages start as zeros. */
struct board {
    const struct siblings *siblings;
    size_t index;
};

/* One process's view. It must not move after siblings_board. */
struct siblings {
    size_t own, count;              /* own 0: the first process */
    struct siblings_memory *memory; /* siblings_bytes of zeros, aligned to a cache line */
    /* Makes that process look for requested reports and for messages, in a later event-loop iteration. */
    void (*wake)(void *impl, size_t process);
    void *impl;
    struct board boards[SIBLINGS_BOARDS_MAX]; /* private */
};

size_t siblings_bytes(size_t count); /* most of them are never touched */
static inline bool siblings_is_first(const struct siblings *s) { return s == NULL || s->own == 0; }
void siblings_mark_exited(struct siblings *s, size_t process); /* its pages count no longer */
bool siblings_has_exited(const struct siblings *s, size_t process);

/* The last processes may be spares, which hold no caches and serve nothing. Only the first process sets their number. */
void siblings_set_serving(struct siblings *s, size_t count);
size_t siblings_serving(const struct siblings *s);
static inline bool siblings_is_spare(const struct siblings *s) { return s != NULL && s->own >= siblings_serving(s); }

/* Every process gets the same board for the same name. NULL if `s` is. */
const struct board *siblings_board(struct siblings *s, const char *name);
void *board_own(const struct board *b);
/* Iterates over the pages of the other live processes: `for (size_t at = 0; (page = board_next(b, &at)) != NULL;)`. The
 * page is that of process `at - 1`. A NULL board has none. */
const void *board_next(const struct board *b, size_t *at);

/* A report is a text that each process publishes on request. Its latest one outlives it. */
uint64_t siblings_request_reports(struct siblings *s);  /* wakes the others, and returns the request's number */
uint64_t siblings_report_due(const struct siblings *s); /* the newest request, if this process owes a report; or 0 */
void siblings_publish(struct siblings *s, uint64_t request, struct slice text); /* cuts a long one after a line */
bool siblings_has_reported(const struct siblings *s, size_t process, uint64_t request);
/* Replaces the content of `out`. False: the report was replaced meanwhile, and `out` is unusable. */
bool siblings_read_report(const struct siblings *s, size_t process, struct buf *out);

/* Messages go to the first process, whole and in order, also if their sender dies. False: the outbox is full. */
bool siblings_send(struct siblings *s, struct slice message);
/* In the first process. Replaces the content of `out`. False: there is none, and the next one will wake it. */
bool siblings_receive(struct siblings *s, size_t process, struct buf *out);

#endif
