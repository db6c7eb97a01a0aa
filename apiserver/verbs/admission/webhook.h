/* The AdmissionReview (admission.k8s.io) of an admission webhook, for write/webhooks.c. Pure. */
#ifndef APISERVER_WEBHOOK_H
#define APISERVER_WEBHOOK_H

#include "apiserver/verbs/admission/review.h"

#define WEBHOOK_RESPONSE_MAX (4 * 1024 * 1024)

/* The terms of one call. */
struct webhook_exchange {
    const struct json *webhook; /* its admissionReviewVersions select the version */
    const char *uid;            /* the response must repeat it */
    bool may_patch;
};

/* The request body; `q` is the result of review_in. */
void webhook_question(const struct review *q, const struct kind *as, const struct webhook_exchange *x, struct buf *out);

struct webhook_response {
    bool allowed;
    const struct json *patch;       /* operations of a JSON patch; NULL: none */
    const struct json *warnings;    /* a list of strings */
    const struct json *annotations; /* for the audit event */
    const struct json *status;      /* the reason for a denial; may be NULL */
};
/* Parses into `d`. ERR_BAD_REQUEST with the reason for an invalid response. */
int webhook_response_read(struct json_doc *d, int http_status, struct slice body, const struct webhook_exchange *x,
                          struct webhook_response *ret, struct err *reterr);

/* Set the failure for a webhook's denial, or for a failed call. */
int webhook_refuses(struct slice name, const struct kind *k, const struct webhook_response *a, struct failure *f);
int webhook_failed(struct slice name, const char *why, struct failure *f);

#endif
