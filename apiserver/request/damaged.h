/* How requests report stored objects that cannot be read. */
#ifndef APISERVER_DAMAGED_H
#define APISERVER_DAMAGED_H

#include "apiserver/request/request.h"

/* Checks a value of the request's kind that was read from the store at the full `key`. It may replace `*value` with
 * its normal form, which lives as long as the request. An error is recorded in r->failure. */
int damaged_check(struct api_request *r, struct slice key, int64_t revision, struct slice *value);
/* Warns that a list omits the object at `key`, which is "namespace/name" or "name". */
void damaged_warn(struct api_request *r, struct slice key);
void damaged_warn_all(struct api_request *r, const struct selection *s); /* those that `s` might select */
void damaged_respond(struct api_request *r);                             /* GET /debug/damaged-objects */

#endif
