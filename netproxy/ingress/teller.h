/* Writes statuses and Events for reports.c. Every node computes the same results, so only the first Ready node by
 * name writes immediately. The others write after a delay, if the write is still missing. */
#ifndef NETPROXY_INGRESS_TELLER_H
#define NETPROXY_INGRESS_TELLER_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct teller;

struct note {
    const char *id;   /* identifies the content; the same ID is written once */
    const char *path; /* where it is written */
    struct slice body;
    bool patch;    /* otherwise the object is created */
    bool is_event; /* delayed, because a missing object may appear; only the first node writes it */
};

struct teller *teller_new(struct env *env, struct kube_client *client);
/* A round: teller_begin, teller_add for each wanted write, teller_end. Pending writes that are not added again are
 * dropped. */
void teller_begin(struct teller *t, size_t rank); /* 0: this node is the first */
void teller_add(struct teller *t, const struct note *n);
void teller_end(struct teller *t);
void teller_close(struct teller *t, void (*closed)(void *arg), void *arg);

#endif
