/* The ConversionReview (apiextensions.k8s.io/v1) of a conversion webhook, for proxy/converter.c. Pure. */
#ifndef APISERVER_CONVERSION_H
#define APISERVER_CONVERSION_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

/* Copies what the calls need of a CRD's spec.conversion.webhook, as the `webhook` of its kinds. */
struct json *conversion_client(struct json_doc *d, const struct json *webhook);

/* The request body. The objects are JSON, and the response must repeat `uid`. */
void conversion_question(const struct kind *to, const char *uid, const struct slice *objects, size_t n,
                         struct buf *out);

/* Reads the response: each object in version `to`, in canonical form, into ret[i]. Of the metadata, the webhook may
 * change only labels and annotations. ERR_UNEXPLAINED with Kubernetes' message. */
int conversion_response(const struct kind *from, const struct kind *to, const char *uid, const struct slice *objects,
                        size_t n, int http_status, struct slice body, struct buf *ret, struct err *reterr);

/* "conversion webhook for example.com/v1, Kind=Widget failed: …" */
int conversion_failed(const struct kind *from, const char *why, struct err *reterr);

#endif
