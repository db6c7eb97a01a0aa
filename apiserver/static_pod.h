/* The API's rules for a static pod. The node agent links them, because it runs such a pod without an API server.
 * Pure. */
#ifndef APISERVER_STATIC_POD_H
#define APISERVER_STATIC_POD_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"

/* ERR_INVALID: no API server would create the pod's mirror, whatever its policies are. */
int static_pod_check(const struct json *pod, struct err *reterr);

#endif
