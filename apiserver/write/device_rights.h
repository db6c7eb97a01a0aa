/* Authorizes the parts of a ResourceClaim's status. Its allocation and consumers need a permission on
 * resourceclaims/binding, and a driver's reports one on resourceclaims/driver. write.c calls this for every write. */
#ifndef APISERVER_WRITE_DEVICE_RIGHTS_H
#define APISERVER_WRITE_DEVICE_RIGHTS_H

#include "common/encoding/json.h"

struct api_request;

/* 0, or ERR_INVALID in the request's failure, as in Kubernetes. */
int device_rights_check(struct api_request *r, const struct json *object, const struct json *old);

#endif
