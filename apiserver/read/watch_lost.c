/* Ends watches when the store is lost. client-go resumes at its resourceVersion after a clean end. */
#include "common/base.h"

#include "apiserver/read/read.h"
#include "apiserver/request/request.h"

#define ENDS_MAX 128 /* in one event-loop iteration; each causes a write to a socket */

bool watches_end_lost(struct apiserver *a)
{
    size_t ended = 0;
    LIST_FOR_EACH(node, &a->requests)
    {
        struct api_request *r = container_of(node, struct api_request, link);
        if (r->x == NULL || r->route.verb != ROUTE_WATCH || r->proxy != NULL)
            continue;
        if (ended++ == ENDS_MAX)
            return false;
        if (!r->streaming)
            (void)request_refuse_if_lost(r); /* the store is lost */
        else if (r->watch != NULL)
            watch_stream_end(r->watch);
        else
            request_end_stream(r, true);
    }
    return true;
}
