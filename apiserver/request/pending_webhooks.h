/* Responses from authentication and authorization webhooks and OIDC issuers. A decision never waits: if it lacks a
 * response, it records that in `missing` and denies. core.c then waits for the response and restarts the request,
 * which keeps all responses that it has received. */
#ifndef APISERVER_REQUEST_PENDING_WEBHOOKS_H
#define APISERVER_REQUEST_PENDING_WEBHOOKS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/list.h"

#define RESPONSE_KEY_MAX 65

struct answer {
    uint32_t references;
    char key[RESPONSE_KEY_MAX]; /* identifies the call; empty: none */
    bool here;                  /* it has arrived or failed */
    struct buf text;            /* a review's is valid JSON; empty after a failure, which `why` describes */
    struct buf why;
    struct list waiting; /* list of answer_wait */
};

/* Embedded; `done` runs once, never inside answer_wait. */
struct answer_wait {
    void (*done)(struct answer_wait *w);
    struct list link; /* self-linked while nothing is waited for */
};

struct answer *answer_new(const char *key); /* one reference */
struct answer *answer_ref(struct answer *a);
void answer_unref(struct answer *a); /* accepts NULL */
void answer_wait(struct answer *a, struct answer_wait *w);
void answer_come(struct answer *a); /* notifies all waiters */

#define PENDING_WEBHOOKS_MAX 128 /* per request; further calls get no response */

/* The calls of one request. Zero-initialised is empty. */
struct pending_webhooks {
    struct answer **of; /* most requests make no call */
    size_t count, capacity;
    struct answer *missing; /* the latest decision lacks it; borrowed from `of` */
    /* For plain and for constrained impersonation: so many groups are allowed, and the responses about the
     * following ones begin at `first`. */
    struct group_progress {
        size_t allowed, first;
        bool has_begun;
    } groups[2];
    bool is_cut; /* a decision lacks a response that will not come, because the list is full */
};

/* The response that the request has received under this key, or NULL. */
struct answer *pending_webhooks_find(const struct pending_webhooks *asked, const char *key);
/* Takes a reference, and marks a pending response as missing. False: the list is full. */
bool pending_webhooks_add(struct pending_webhooks *asked, struct answer *a);
void pending_webhooks_keep(struct pending_webhooks *asked, size_t count); /* drops the later ones */
void pending_webhooks_release(struct pending_webhooks *asked);

#endif
