/* GET /metrics?component=NAME relays the metrics of another process of this master, which serves them only on loopback.
 * The request is authorized as /metrics, which is also the permission that Kubernetes' own components require. */
#ifndef APISERVER_PROXY_COMPONENT_METRICS_H
#define APISERVER_PROXY_COMPONENT_METRICS_H

#include "common/base.h"
#include "common/err.h"

struct api_request;

/* `list` is "NAME=HOST:PORT,…", or NULL. */
int component_metrics_check(const char *list, struct err *reterr);
/* False: the request names no component. */
bool component_metrics_respond(struct api_request *r);

#endif
