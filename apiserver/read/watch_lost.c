/* Ends and refuses watches while the store is lost. client-go resumes at its resourceVersion after a clean end and
 * after 429, but lists everything again after 503. */
#include "common/base.h"

#include "apiserver/read/read.h"
#include "apiserver/request/request.h"

#define ENDS_MAX 128 /* in one event-loop iteration; each causes a write to a socket */

bool watch_refuse_if_lost(struct api_request *r)
{
    if (!r->api->store_lost)
        return false;
    r->failure.retry_after_seconds = 1;
    request_fail_with(r, ERR_BUSY, "this API server has lost the store; try again, or use another API server");
    return true;
}

bool watches_end_lost(struct apiserver *a)
{
    size_t ended = 0;
    LIST_FOR_EACH(node, &a->requests)
    {
        struct api_request *r = container_of(node, struct api_request, link);
        if (r->x == NULL || (r->watch == NULL && r->metadata == NULL))
            continue;
        if (ended++ == ENDS_MAX)
            return false;
        if (!r->streaming)
            (void)watch_refuse_if_lost(r); /* the store is lost */
        else if (r->watch != NULL)
            watch_stream_end(r->watch);
        else
            request_end_stream(r, true);
    }
    return true;
}
