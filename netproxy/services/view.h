/* Creates the informers for objects that every node watches. They ask for common/kube/netproxy_view.h. */
#ifndef NETPROXY_SERVICES_VIEW_H
#define NETPROXY_SERVICES_VIEW_H

#include "common/base.h"
#include "common/kube/client/informer_accept.h"
#include "common/kube/client/netproxy_reduce.h"
#include "common/kube/netproxy_view.h"

/* `reduce` must be the kind's function in netproxy_reduce.h, so that the standard form gives the same objects. */
static inline struct informer *view_informer_new(struct kube_client *c, const struct informer_options *o)
{
    ASSERT(o->reduce != NULL);
    return informer_new_accepting(c, o, NETPROXY_VIEW_ACCEPT);
}

#endif
