/* What the code below write/ needs of admission. Implemented in write/write_unstored.c and write/write_view.c. */
#ifndef APISERVER_ADMIT_H
#define APISERVER_ADMIT_H

#include "apiserver/request/request.h"
#include "apiserver/verbs/admission/admission.h"

/* Begins the write of an object of kind `k` that is not stored, and reads it from the body. Sets the failure. */
int unstored_parse(struct api_request *r, const struct kind *k);
/* That object. A mutating webhook replaces it. */
struct json *unstored_object(const struct api_request *r);
/* Calls `next` if webhooks and policies admit it, and otherwise fails the request. */
void unstored_admit(struct api_request *r, void (*next)(struct api_request *r));

/* The cluster as the admission of this request's write sees it. */
const struct admission_view *write_view(const struct api_request *r);
/* The labels that this request's update or patch of a status asks for. The old ones are stored instead. */
const struct json *write_requested_labels(const struct api_request *r);

#endif
