/* The client of one authentication or authorization webhook. It posts a review, which comes back with a status.
 * Responses are cached, and identical concurrent reviews share one call. */
#ifndef APISERVER_WEBHOOK_H
#define APISERVER_WEBHOOK_H

#include "apiserver/auth/remote/endpoint.h"
#include "common/base.h"
#include "apiserver/request/pending_webhooks.h"
#include "common/env/env.h"
#include "common/metrics.h"

struct webhook;

#define WEBHOOK_RESPONSES_MAX 8192
#define WEBHOOK_RESPONSE_BYTES_MAX (1024 * 1024)
#define WEBHOOK_CALL_MS 30000 /* the default and the largest timeout */
#define WEBHOOK_TRIES 5       /* if the server returns 429 or 5xx, or closes the connection */
#define WEBHOOK_AGAIN_MS 500  /* before the second attempt; each later pause is 1.5 times as long */

struct webhook_options {
    const char *name;                /* "authorization", for log lines and metrics */
    const struct endpoint *endpoint; /* borrowed until closed */
    /* A "review" is then a URL, a NUL and the value of an Authorization header or nothing. The response is any text. */
    bool only_fetches;
    const char *says_yes;   /* a path in the response: "status.allowed" */
    unsigned yes_ms, no_ms; /* cache TTLs of approvals and denials; 0: not cached */
    unsigned timeout_ms;    /* duration of one attempt */
    unsigned serial;        /* distinguishes its responses from those of other webhooks to the same review */
    struct metrics *metrics;
    void (*idle)(void *arg); /* after webhook_close, when no call is in flight */
    void *arg;
};

struct webhook *webhook_new(struct env *env, const struct webhook_options *o);
void webhook_close(struct webhook *w);      /* cancels the calls in flight */
bool webhook_open(const struct webhook *w); /* a call is in flight; false for NULL */
void webhook_free(struct webhook *w);       /* when no call is in flight; accepts NULL */

/* The response to a review, borrowed from `asked`. NULL: it is pending (asked->missing), or the call cannot be made. */
const struct answer *webhook_ask(struct webhook *w, struct slice review, struct pending_webhooks *asked);

#endif
