/* Answers that come from elsewhere. Decisions never wait: one that lacks an answer notes which (`missing`) and refuses;
 * the request core then waits for it and decides the whole request again (core.c), with all that it has asked for so
 * far at hand. */
#ifndef APISERVER_ASKED_H
#define APISERVER_ASKED_H

#include "common/base.h"
#include "common/buf.h"
#include "common/list.h"

#define ANSWER_KEY_MAX 65

struct answer {
    uint32_t references;
    char key[ANSWER_KEY_MAX]; /* of the question; empty: none */
    bool here;                /* it has come, or will not come */
    struct buf text;          /* JSON that was checked; empty: there is none, and `why` says so */
    struct buf why;
    struct list waiting; /* of answer_wait */
};

/* Embedded; `done` runs once, never inside answer_wait. */
struct answer_wait {
    void (*done)(struct answer_wait *w);
    struct list link; /* self-linked while nothing is waited for */
};

struct answer *answer_new(const char *key); /* one reference */
struct answer *answer_ref(struct answer *a);
void answer_unref(struct answer *a); /* NULL is fine */
void answer_wait(struct answer *a, struct answer_wait *w);
void answer_come(struct answer *a); /* tells all who wait */

#define ASKED_MAX 128 /* of one request; what it asks beyond gets no answer */

/* What one request has asked for. Zero-initialised is nothing. */
struct asked {
    struct answer **of; /* most requests ask for nothing */
    size_t count, capacity;
    struct answer *missing; /* the latest decision lacks it; borrowed from `of` */
};

/* What it has asked for under this key, and has heard; NULL. */
struct answer *asked_find(const struct asked *asked, const char *key);
/* Keeps a reference of its own, and notes one that has not come as missing. False: there is no room. */
bool asked_add(struct asked *asked, struct answer *a);
void asked_release(struct asked *asked);

#endif
