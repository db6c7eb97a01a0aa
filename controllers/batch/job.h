/* Private to the files of the job controller: the state of one reconcile, and its steps. */
#ifndef CONTROLLERS_BATCH_JOB_H
#define CONTROLLERS_BATCH_JOB_H

#include "common/base.h"
#include "controllers/batch/index_set.h"
#include "controllers/framework/shared.h"

#define JOB_FINALIZER "batch.kubernetes.io/job-tracking" /* on each pod until it is counted */
#define JOB_INDEX "batch.kubernetes.io/job-completion-index"
#define JOB_FAILURES "batch.kubernetes.io/job-index-failure-count"
#define JOB_IGNORED "batch.kubernetes.io/job-index-ignored-failure-count"
#define JOB_COMPONENT "job-controller"

enum job_pod_state {
    JOB_POD_ACTIVE,
    JOB_POD_GOING, /* terminating; counted when it has ended (podReplacementPolicy: Failed) */
    JOB_POD_SUCCEEDED,
    JOB_POD_FAILED, /* else also a deleted pod, whose result may never be reported */
};

struct job_pod {
    struct object *object;
    enum job_pod_state state;
    int64_t index;    /* for an Indexed Job; -1: none */
    int64_t failures; /* earlier failures of its index, with backoffLimitPerIndex */
    int64_t ignored;  /* and those that podFailurePolicy ignored */
    bool tracked;     /* has the finalizer, and the Job is not being deleted */
};

/* What podFailurePolicy says of a failed pod. */
enum job_failure { JOB_FAILURE_COUNTS, JOB_FAILURE_IGNORED, JOB_FAILURE_ENDS_INDEX, JOB_FAILURE_ENDS_JOB };

struct job {
    const struct view *view;
    struct plan *plan;
    struct object *object;
    const struct json *tree, *spec;
    struct json *status; /* the new one, a copy */
    struct job_pod *pods;
    size_t count, capacity;
    bool indexed, suspended, replace_failed_only;
    int64_t parallelism, completions, backoff_limit, index_limit, failed_indexes_max; /* -1: unset */
    int64_t active, ready, terminating;
    int64_t succeeded, failed;                       /* all known ones, counted or not */
    bool uncounted;                                  /* some are not counted yet */
    struct index_set completed, given_up;            /* indexes */
    const char *end_type, *end_reason, *end_message; /* the final condition; NULL: the Job continues */
};

/* job_pods.c */
void job_pods_collect(struct job *j, const struct selector *s, size_t *ret_claims);
bool job_pod_is_tracked(const struct object *pod);                 /* it has the finalizer */
void job_pod_release(struct plan *plan, const struct object *pod); /* removes the finalizer */
int64_t job_pod_restarts(const struct object *pod); /* sum over all containers, init containers included */
/* Deletes active pods beyond `wanted`, and those whose index is invalid or taken. They do not count as failures. False
 * if there are none. */
bool job_pods_remove(struct job *j, int64_t wanted);
void job_pods_note_results(const struct job *j); /* for the back-off, before they can vanish */
void job_pods_create(struct job *j, int64_t n);
void job_pods_end(struct job *j); /* deletes all active pods of a finished Job */

/* Counts each terminated pod exactly once, even if writes are lost (job_count.c). */
void job_count(struct job *j);

/* job_policy.c: pure. */
/* `ret_why` may be NULL. It gets the message for a Job that this pod ends, in the plan's arena. */
enum job_failure job_failure_of(const struct job *j, const struct object *pod, const char **ret_why);
void job_decide_end(struct job *j); /* sets end_type, end_reason and end_message */
bool job_ends_as(const struct job *j, const char *type);

#endif
