/* Tells a slow API server from a dead one by the results of probes, for balancer.c. Pure.
 *
 * Timeouts alone prove little, because this host's own link may be slow. A server is dead if another one responds much
 * sooner meanwhile, or if it has sent nothing for LIVENESS_SILENCE_MS. */
#ifndef TOOLS_KEELSON_BALANCER_LIVENESS_H
#define TOOLS_KEELSON_BALANCER_LIVENESS_H

#include "common/base.h"
#include "common/kube/client/adaptive_timeout.h"

#define LIVENESS_TIMEOUT_MIN_MS 1000U
#define LIVENESS_TIMEOUT_MAX_MS 16000U
#define LIVENESS_SILENCE_MS 30000U

struct liveness {
    struct adaptive_timeout timeout; /* the limit for the next probe */
    unsigned failures;               /* consecutive probes during which nothing arrived */
    uint64_t failed_ms, waited_ms;   /* when the first of those ended, and their total duration */
    uint64_t longest_ms;             /* the longest of those, because each begins again with a new connection */
    uint64_t unanswered_ms;          /* when the last of those began */
    uint64_t recovered_ms;           /* the start of the last probe that ended a time of failures or slow responses */
    uint64_t asked_ms;               /* when the last probe began */
    uint64_t responded_ms, took_ms;  /* the end and the duration of the last probe that got a response */
    unsigned probation;              /* timely responses in a row that it needs after another server has outdone it */
    uint64_t received_ms;            /* when a client last got data from the server */
};

struct liveness liveness_new(void);
unsigned liveness_timeout_ms(const struct liveness *l);

/* The results of a probe. The caller sets `asked_ms` and `received_ms`. */
void liveness_respond(struct liveness *l, uint64_t now_ms);
void liveness_time_out(struct liveness *l, uint64_t now_ms);
void liveness_fail(struct liveness *l, uint64_t now_ms); /* with another error */

/* For a server that `better` has outdone. A long probe would notice its return late. It is then on probation, because
 * a host that runs only in bursts responds too. */
void liveness_limit(struct liveness *l, const struct liveness *better);

bool liveness_is_failing(const struct liveness *l);
bool liveness_is_silent(const struct liveness *l);
bool liveness_is_outdone(const struct liveness *l, const struct liveness *other);

#endif
