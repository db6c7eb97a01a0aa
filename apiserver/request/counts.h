/* Requests under the names that Kubernetes' dashboards ask for. What a request counts in is found by what it asks for,
 * without any text being made; names are printed when something is counted for the first time. */
#ifndef APISERVER_COUNTS_H
#define APISERVER_COUNTS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "common/metrics.h"

struct api_request;
struct apiserver;

#define COUNTS_CERTIFICATE_BUCKETS 14

/* Zero-initialised. */
struct request_counts {
    struct map found; /* struct counted, by group, version, resource, subresource, verb, scope and status */
    uint64_t certificates[COUNTS_CERTIFICATE_BUCKETS +
                          1];   /* requests, by the remaining lifetime of the client certificate */
    double certificate_seconds; /* the sum of these lifetimes */
};

void counts_answered(struct api_request *r, int status);
void counts_release(struct request_counts *c);
/* What is open now: requests under way, watches and the like, and objects of each kind. */
void counts_print_open(const struct apiserver *a, struct buf *out);

#endif
