/* What the API should be told, such as states of Ingresses and events about them. Every node comes to the same results,
 * so one of them writes: the first by name that is Ready. Another one does when it has not in time. */
#ifndef NETPROXY_INGRESS_TELLER_H
#define NETPROXY_INGRESS_TELLER_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct teller;

struct note {
    const char *id;   /* what it says: the same text is written once */
    const char *path; /* where it is written */
    struct slice body;
    bool patch;    /* else it is created */
    bool is_event; /* told after a moment, in which what was missing may come; only by the first node */
};

struct teller *teller_new(struct env *env, struct kube_client *client);
/* All that is to be told now: notes between the two. What is not among them any more is forgotten. */
void teller_begin(struct teller *t, size_t rank); /* 0: this node is the first */
void teller_add(struct teller *t, const struct note *n);
void teller_end(struct teller *t);
void teller_close(struct teller *t, void (*closed)(void *arg), void *arg);

#endif
