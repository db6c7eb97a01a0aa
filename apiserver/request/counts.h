/* Request metrics under the names that Kubernetes' dashboards use. Responses record them. A series is found by a
 * binary key, and its name is formatted only at first use. */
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

void counts_responded(struct api_request *r, int status);
void counts_release(struct request_counts *c);
/* Prints the gauges: requests in flight, long-running requests, and objects of each kind. */
void counts_print_open(const struct apiserver *a, struct buf *out);

#endif
