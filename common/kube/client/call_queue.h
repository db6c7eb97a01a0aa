/* Limits the API calls that are in flight. Each namespace has its own line, so calls that hang in the webhook of one
 * namespace delay no other. Pure; client.c calls it.
 *
 * A namespace may have `calls_max` calls, and all together four times as many. Beyond that each still gets one. */
#ifndef COMMON_KUBE_CLIENT_CALL_QUEUE_H
#define COMMON_KUBE_CLIENT_CALL_QUEUE_H

#include "common/base.h"
#include "common/list.h"
#include "common/map.h"

/* Embedded in a call. Zero-initialised is in no queue. */
struct call_place {
    struct call_line *line;
    struct list link;
    bool waits;
};

/* Zero-initialised but for `calls_max` and `start`. It owns memory only while it has calls. */
struct call_queue {
    size_t calls_max;
    void (*start)(struct call_place *p); /* must not call the queue */
    size_t calls;
    struct map lines; /* namespace → struct call_line */
};

void call_queue_join(struct call_queue *q, struct call_place *p, const char *path); /* may start it at once */
void call_queue_leave(struct call_queue *q, struct call_place *p);                  /* harmless when repeated */

#endif
