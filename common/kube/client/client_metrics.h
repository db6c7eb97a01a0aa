/* Metrics of an API client's requests, under client-go's names. */
#ifndef COMMON_KUBE_CLIENT_CLIENT_METRICS_H
#define COMMON_KUBE_CLIENT_CLIENT_METRICS_H

#include "common/base.h"
#include "common/metrics.h"

struct kube_client;

/* Records each later attempt of a call in `m`, which must outlive the client. Watches are left out. */
void kube_client_measure(struct kube_client *c, struct metrics *m);

/* For client.c. `http_status` 0: there was no response. */
void kube_metrics_add(struct metrics *m, const char *endpoint, const char *method, int http_status, uint64_t ns);

#endif
