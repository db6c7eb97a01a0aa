/* What is asked of an admission webhook, and what its answer means: AdmissionReview of admission.k8s.io/v1. Pure. */
#ifndef APISERVER_WEBHOOK_H
#define APISERVER_WEBHOOK_H

#include "apiserver/verbs/admission/review.h"

#define WEBHOOK_ANSWER_MAX (4 * 1024 * 1024)

/* The body of the request; `uid` is to come back. */
void webhook_question(const struct review *q, const struct kind *as, const char *uid, struct buf *out);

struct webhook_answer {
    bool allowed;
    const struct json *patch;    /* operations of a JSON patch; NULL: none */
    const struct json *warnings; /* a list of texts */
    const struct json *status;   /* why it is refused; NULL: no word */
};
/* In `d`. ERR_BAD_REQUEST: it is no answer to the question, with the reason. */
int webhook_answer_read(struct json_doc *d, int http_status, struct slice body, const char *uid,
                        struct webhook_answer *ret, struct err *reterr);

/* Fails with what the webhook said, or with what went wrong with it. */
int webhook_refuses(struct slice name, const struct webhook_answer *a, struct failure *f);
int webhook_failed(struct slice name, const char *why, struct failure *f);

/* Carries out the answer's patch on an object that is filled but not yet judged. *ret_changed: it is another one now.
 */
int webhook_patch(const struct review *q, const struct kind *as, struct slice name, const struct json *patch,
                  struct json **object, bool *ret_changed, struct failure *f);

#endif
