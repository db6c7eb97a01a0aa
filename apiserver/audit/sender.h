/* Sends audit events to a webhook in batches (--audit-webhook-*), for audit.c. The caller never waits: events that the
 * buffer cannot hold, and batches that fail for good, are dropped and counted. */
#ifndef APISERVER_AUDIT_SENDER_H
#define APISERVER_AUDIT_SENDER_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"

struct audit_sender;
struct json;

#define AUDIT_SENDER_BYTES_MAX ((size_t)64 * 1024 * 1024) /* size of the waiting events */
#define AUDIT_SENDER_TRIES 5
#define AUDIT_SENDER_CLOSE_MS 2000 /* for the waiting events at a shutdown */

/* Strings are borrowed. */
struct audit_sender_flags {
    const char *config_file; /* NULL: there is no webhook */
    const char *mode, *version, *batches_per_second;
    unsigned backoff_ms, wait_ms;
    int64_t buffer_events, batch_events, burst, event_bytes, batch_bytes;
    bool throttles, truncates;
};

void audit_sender_flags_default(struct audit_sender_flags *f); /* Kubernetes' defaults */
int audit_sender_flags_check(const struct audit_sender_flags *f,
                             struct err *reterr); /* ERR_BAD_REQUEST names the flag */

/* The flags must have been checked. Returns the errors of endpoint_read. */
int audit_sender_new(struct env *env, const struct audit_sender_flags *f, struct audit_sender **ret,
                     struct err *reterr);
void audit_sender_metrics(struct audit_sender *s, struct metrics *m); /* NULL unregisters */
/* `text` is `event` as JSON. `event` may be NULL, and only spares parsing it. */
void audit_sender_add(struct audit_sender *s, const struct json *event, struct slice text);
/* Sends the waiting events without pauses or retries, frees the sender, and calls `closed`. */
void audit_sender_close(struct audit_sender *s, void (*closed)(void *arg), void *arg);
void audit_sender_free(struct audit_sender *s); /* instead of closing one that never had an event; accepts NULL */

#endif
