/* Questions to one webhook, as Kubernetes asks them: a review is posted, and comes back with its status. Answers are
 * kept for a while; who asks the same meanwhile shares the question that is under way. */
#ifndef APISERVER_WEBHOOK_H
#define APISERVER_WEBHOOK_H

#include "apiserver/auth/remote/endpoint.h"
#include "common/base.h"
#include "apiserver/request/asked.h"
#include "common/env/env.h"
#include "common/metrics.h"

struct webhook;

#define WEBHOOK_ANSWERS_MAX 8192
#define WEBHOOK_ANSWER_BYTES_MAX (1024 * 1024)
#define WEBHOOK_CALL_MS 30000
#define WEBHOOK_TRIES 5      /* of a server that answers 429 or 5xx, or hangs up */
#define WEBHOOK_AGAIN_MS 500 /* before the second try; each pause is half as long again as the last */

struct webhook_options {
    const char *name;                /* "authorization": of log lines and metrics */
    const struct endpoint *endpoint; /* borrowed until closed */
    const char *says_yes;            /* a path in the answer: "status.allowed" */
    unsigned yes_ms, no_ms;          /* how long answers are kept */
    struct metrics *metrics;
    void (*idle)(void *arg); /* after webhook_close: nothing is under way */
    void *arg;
};

struct webhook *webhook_new(struct env *env, const struct webhook_options *o);
void webhook_close(struct webhook *w);      /* what is under way ends, unanswered */
bool webhook_open(const struct webhook *w); /* something is under way; false for NULL */
void webhook_free(struct webhook *w);       /* once it is not; NULL is fine */

/* The answer to a review. NULL: it is not here yet (asked->missing), or cannot be asked for. Borrowed from `asked`. */
const struct answer *webhook_ask(struct webhook *w, struct slice review, struct asked *asked);

#endif
