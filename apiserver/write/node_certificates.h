/* The part of the admission plugin NodeRestriction that concerns PodCertificateRequests. node_restriction.c calls it. */
#ifndef APISERVER_WRITE_NODE_CERTIFICATES_H
#define APISERVER_WRITE_NODE_CERTIFICATES_H

#include "common/base.h"

struct api_request;
struct json;

/* 0 if `node` creates a request for a pod of its own. `object` is NULL for a deletion, `old` for a create. */
int node_certificates_check(struct api_request *r, struct slice node, const struct json *object,
                            const struct json *old);

#endif
