/* pods/resize: other requests and limits for the containers of a pod that is there. Their node carries it out. Pure. */
#ifndef APISERVER_RESIZE_H
#define APISERVER_RESIZE_H

#include "apiserver/fields/check.h"
#include "common/encoding/json.h"

/* `to` gets the resources of `from`. Where that has other containers it gets those too, for resize_check to refuse. */
void resize_take(struct json_doc *d, struct json *to, const struct json *from);
void resize_check(struct check *c, const struct json *o, const struct json *old);

#endif
