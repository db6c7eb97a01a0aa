/* Finds a request's object in its path or its field selector, for audit and flow control. */
#include "common/base.h"

#include "apiserver/request/selected_name.h"
#include "common/kube/selector.h"

struct slice request_selected_name(const struct api_request *r, struct buf *scratch)
{
    const struct route *route = &r->route;
    struct selector fields = {0};
    if (route->name.size > 0 || (route->verb != ROUTE_LIST && route->verb != ROUTE_WATCH))
        return route->name;
    if (!request_query(r, "fieldSelector", scratch) || scratch->size > SELECTOR_BYTES_MAX ||
        selector_parse_fields(buf_slice(scratch), &fields, NULL) != 0) /* the handler reports that */
        return route->name;

    buf_reset(scratch);
    buf_append_slice(scratch, slice_str(selector_required(&fields, "metadata.name")));
    selector_release(&fields);
    return buf_slice(scratch);
}
