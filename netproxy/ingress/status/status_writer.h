/* Writes statuses and Events for reports.c. Every node computes the same results, so only the first Ready node by
 * name writes immediately. The others write after a delay, if the write is still missing. */
#ifndef NETPROXY_INGRESS_STATUS_STATUS_WRITER_H
#define NETPROXY_INGRESS_STATUS_STATUS_WRITER_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct status_writer;

struct note {
    const char *id;   /* identifies the content; the same ID is written once */
    const char *path; /* where it is written */
    struct slice body;
    bool patch;           /* otherwise the object is created */
    enum kube_patch type; /* the patch's type */
    bool is_event;        /* delayed, because a missing object may appear; only the first node writes it */
    bool is_urgent;       /* requests wait for it, so it waits for no other write, and only briefly for other nodes */
};

struct status_writer *status_writer_new(struct env *env, struct kube_client *client);
/* A round: status_writer_begin, status_writer_add for each wanted write, status_writer_end. Pending writes that are not added again are
 * dropped. */
void status_writer_begin(struct status_writer *t, size_t rank); /* 0: this node is the first */
void status_writer_add(struct status_writer *t, const struct note *n);
void status_writer_end(struct status_writer *t);
void status_writer_close(struct status_writer *t, void (*closed)(void *arg), void *arg);

#endif
