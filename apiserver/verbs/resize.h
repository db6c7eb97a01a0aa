/* In-place resize (pods/resize): changes the requests and limits of an existing pod's containers. subresource.c
 * calls these. Pure. */
#ifndef APISERVER_RESIZE_H
#define APISERVER_RESIZE_H

#include "apiserver/fields/check.h"
#include "common/encoding/json.h"

/* Copies the resources of `from` to `to`. If the containers differ, they are copied too, so that resize_check
 * rejects them. */
void resize_take(struct json_doc *d, struct json *to, const struct json *from);
void resize_check(struct check *c, const struct json *o, const struct json *old);

#endif
