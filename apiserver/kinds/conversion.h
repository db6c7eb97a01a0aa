/* Conversion of custom resources by a webhook: ConversionReview of apiextensions.k8s.io/v1. Pure. */
#ifndef APISERVER_CONVERSION_H
#define APISERVER_CONVERSION_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

/* The body of the request; objects are JSON, and `uid` is to come back. */
void conversion_question(const struct kind *to, const char *uid, const struct slice *objects, size_t n,
                         struct buf *out);

/* Its answer: each object as `to` has it, in canonical form, into ret[i]. Of the metadata only labels and annotations
 * are the webhook's. ERR_UNEXPLAINED with Kubernetes' text. */
int conversion_answer(const struct kind *from, const struct kind *to, const char *uid, const struct slice *objects,
                      size_t n, int http_status, struct slice answer, struct buf *ret, struct err *reterr);

/* "conversion webhook for example.com/v1, Kind=Widget failed: …" */
int conversion_failed(const struct kind *from, const char *why, struct err *reterr);

#endif
