/* The object that a request is about. Audit and flow control ask before a handler has parsed the query. */
#ifndef APISERVER_REQUEST_SELECTED_NAME_H
#define APISERVER_REQUEST_SELECTED_NAME_H

#include "apiserver/request/request.h"
#include "common/base.h"

/* The name in the path, or the one that the field selector of a list or watch requires. Empty: there is none. It may
 * lie in `scratch`, which the caller releases. */
struct slice request_selected_name(const struct api_request *r, struct buf *scratch);

#endif
