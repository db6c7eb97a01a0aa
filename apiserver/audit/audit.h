/* The audit log: who asked for what, and what became of it, as events of audit.k8s.io/v1, one a line. Decides by the
 * policy how much of a request is told, and hands lines to the log, which nobody waits for. */
#ifndef APISERVER_AUDIT_H
#define APISERVER_AUDIT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/metrics.h"
#include "apiserver/verbs/verbs.h"

struct api_request;
struct audit;

#define AUDIT_OBJECT_BYTES_MAX (4 * 1024 * 1024) /* larger bodies are left out of events */

struct audit_flags {
    const char *policy_file, *path; /* NULL: not given */
    int64_t days_max, files_max, megabytes_max;
};

#define AUDIT_FOLDER_MAX 4096
/* Where the log is: env's disk has to be that folder. ERR_BAD_REQUEST: only one of policy and path, or bad numbers.
 * *ret_wanted: both are given. */
int audit_folder(const struct audit_flags *f, char ret[AUDIT_FOLDER_MAX], bool *ret_wanted, struct err *reterr);
/* ERR_BAD_REQUEST about the policy, errors of the files. */
int audit_new(struct env *env, const struct audit_flags *f, struct audit **ret, struct err *reterr);
void audit_metrics(struct audit *a, struct metrics *m); /* where it counts; NULL: nowhere any more. `a` may be NULL */
void audit_close(struct audit *a, void (*closed)(void *arg), void *arg); /* after the last event; `a` may be NULL */

/* Of one request, in this order; nothing without a log. */
void audit_received(struct api_request *r); /* it is known who asks, or r->failure says why not */
void audit_acts_as(struct api_request *r);  /* r->user is somebody else now, perhaps */
void audit_decided(struct api_request *r, bool allowed, struct slice reason); /* the latest decision counts */
void audit_started(struct api_request *r, int status);                        /* a stream begins */
void audit_answered(struct api_request *r, int status, struct slice body);    /* a whole answer */
void audit_over(struct api_request *r);                                       /* the request is freed next */

/* Where decisions about the request remark something. */
struct remarks audit_remarks(const struct api_request *r);
/* The id that answers carry; NULL: none. */
const char *audit_id(const struct api_request *r);

#endif
