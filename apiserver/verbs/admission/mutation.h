/* Computes the change that one mutation of a MutatingAdmissionPolicy makes, and turns a changed object into a draft.
 * write/webhooks.c and write/mutations.c call it. Pure. */
#ifndef APISERVER_VERBS_ADMISSION_MUTATION_H
#define APISERVER_VERBS_ADMISSION_MUTATION_H

#include "apiserver/verbs/admission/review.h"

/* A policy with one binding and one parameter object. */
struct invocation {
    const struct json *policy, *binding;
    const struct json *params; /* NULL: none */
    const struct kind *as;     /* the version that the policy names */
};

/* In both, `q` is the result of review_in for v->as, and `why` gets the message of an error. */
enum conditions mutation_conditions(const struct review *q, const struct invocation *v, struct buf *why);
/* Returns the changed object, which is of type `t`, or NULL after an error. */
const struct json *mutation_apply(const struct review *q, const struct invocation *v, const struct json *mutation,
                                  const struct type *t, struct buf *why);

/* What a webhook or a policy may change. */
struct mutation_target {
    const struct kind *kind; /* the kind that the expression saw */
    bool may_rename;         /* the URL has no name */
    struct strict *unknown;  /* gets the fields that the kind does not have; may be NULL */
};

/* Turns `patched`, a changed q->object, into a draft with defaults in the version of kind_hub(t->kind).
 * ERR_BAD_REQUEST if it is not an object of that kind. */
int mutation_draft(const struct review *q, const struct mutation_target *t, const struct json *patched,
                   struct json **ret, bool *ret_changed, struct err *reterr);

#endif
