/* The checks of /healthz, /livez and /readyz, under Kubernetes' names. discovery.c and apiserver.c call this. */
#ifndef APISERVER_CLUSTER_HEALTH_H
#define APISERVER_CLUSTER_HEALTH_H

#include "common/base.h"
#include "common/buf.h"

struct api_request;
struct apiserver;

bool health_ready(const struct apiserver *a); /* every check of /readyz passes */
/* Responds if `path` is a health endpoint or one of its checks. */
bool health_answer(struct api_request *r, struct slice path);

#endif
