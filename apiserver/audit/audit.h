/* Auditing: audit.k8s.io/v1 Events for a log file and for a webhook. The policy selects the level of each request.
 * Neither destination ever blocks a request. core.c calls these functions. */
#ifndef APISERVER_AUDIT_H
#define APISERVER_AUDIT_H

#include "apiserver/audit/sender.h"
#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"
#include "apiserver/verbs/verbs.h"

struct api_request;
struct audit;
struct siblings;

#define AUDIT_OBJECT_BYTES_MAX (4 * 1024 * 1024) /* larger bodies are left out of events */

struct audit_flags {
    const char *policy_file, *path; /* NULL: not given */
    int64_t days_max, files_max, megabytes_max;
    struct siblings
        *siblings; /* only the first has the log and the webhook, and gets the others' events; may be NULL */
    struct audit_sender_flags webhook;
};

#define AUDIT_DIRECTORY_MAX 4096
/* Returns the directory of the log, which must be the root of env's disk. *ret_wanted is true if there is a log file.
 * ERR_BAD_REQUEST: a policy without a destination or the reverse, or a number is out of range. */
int audit_directory(const struct audit_flags *f, char ret[AUDIT_DIRECTORY_MAX], bool *ret_wanted, struct err *reterr);
/* ERR_BAD_REQUEST for an invalid policy, or the error of a file. */
int audit_new(struct env *env, const struct audit_flags *f, struct audit **ret, struct err *reterr);
void audit_metrics(struct audit *a, struct metrics *m); /* NULL `m` unregisters; `a` may be NULL */
/* Takes the events that siblings have sent. audit_close takes the last ones, so they must have exited by then. */
void audit_collect(struct audit *a);                                     /* `a` may be NULL */
void audit_close(struct audit *a, void (*closed)(void *arg), void *arg); /* after the last event; `a` may be NULL */

/* Called for each request in this order. Without a policy they do nothing. */
void audit_received(struct api_request *r); /* authenticated, or r->failure has the reason */
void audit_acts_as(struct api_request *r);  /* impersonation may have changed r->user */
void audit_decided(struct api_request *r, bool allowed, struct slice reason); /* the latest decision counts */
void audit_credential(struct api_request *r, const struct user *u);           /* adds u->remarks */
void audit_started(struct api_request *r, int status);                        /* a stream begins */
void audit_answered(struct api_request *r, int status, struct slice body);    /* a complete response */
void audit_over(struct api_request *r);                                       /* the request is freed next */

/* For a response whose body is not JSON: does the event need its object, and that object in JSON. */
bool audit_wants_response(const struct api_request *r);
void audit_response(struct api_request *r, struct slice json);

/* The annotations that decisions add to the request's audit event. */
struct remarks audit_remarks(const struct api_request *r);
/* The value of the response's Audit-Id header; NULL: none. */
const char *audit_id(const struct api_request *r);

#endif
