/* How requests report stored objects that cannot be read. */
#ifndef APISERVER_DAMAGED_H
#define APISERVER_DAMAGED_H

#include "apiserver/request/request.h"

/* Checks a value of the request's kind that was read from the store at the full `key`. It may replace `*value` with
 * its normal form, which lives as long as the request. An error is recorded in r->failure. */
int damaged_check(struct api_request *r, struct slice key, int64_t revision, struct slice *value);
/* Fails if the CRD of an unknown resource is damaged, because 404 would mean that its objects are deleted. */
int damaged_check_crd(struct api_request *r);
/* Warns that a list omits the object at `key`, which is "namespace/name" or "name". */
void damaged_warn(struct api_request *r, struct slice key);
/* Warns of those that `s` might select. If `s` selects one by its name, the list fails like a get, with r->failure. */
int damaged_check_list(struct api_request *r, const struct selection *s);
void damaged_respond(struct api_request *r); /* GET /debug/damaged-objects */

#endif
