/* Decides whether a list or watch gets netproxy's view (common/kube/netproxy_view.h). */
#ifndef APISERVER_READ_VIEW_H
#define APISERVER_READ_VIEW_H

#include "apiserver/cache/cached_view.h"
#include "common/base.h"

struct api_request;

cached_view_fn *view_requested(const struct api_request *r); /* NULL: the standard form */
bool view_is_lean(const struct api_request *r);              /* common/kube/lean_watch.h */

#endif
