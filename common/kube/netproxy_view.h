/* The form in which netproxy asks for its lists and watches, because every node receives every change. A server that
 * does not know this view, or has another version of it, ignores the parameter and sends the standard form.
 *
 * - Objects have only the fields of common/kube/client/netproxy_reduce.h.
 * - A change of other fields is not sent.
 * - Of several unsent changes of an object, only the last is sent. The client must therefore treat ADDED and MODIFIED
 *   alike, and accept DELETED for an unknown object.
 * - Revisions increase, and a watch may resume at any delivered one, also in the standard form. */
#ifndef COMMON_KUBE_NETPROXY_VIEW_H
#define COMMON_KUBE_NETPROXY_VIEW_H

#include "common/base.h"

/* Every change of what the reductions keep needs a new version, or netproxy would get too little from older servers. */
#define NETPROXY_VIEW_TYPE "application/json;keelson-view=netproxy.v2"
#define NETPROXY_VIEW_ACCEPT NETPROXY_VIEW_TYPE ", application/json"

#endif
