/* Encodes a pod for the node agent's pods API. The agent links this, because only the API's tables have the numbers
 * of a pod's fields. Pure. */
#ifndef APISERVER_POD_PROTOBUF_H
#define APISERVER_POD_PROTOBUF_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/err.h"

/* Appends the message v1.Pod, without an envelope. ERR_BAD_REQUEST: a field has the wrong type. */
int pod_protobuf(const struct json *pod, struct buf *out, struct err *reterr);

#endif
