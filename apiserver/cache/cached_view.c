/* Reduces cached objects for netproxy; see cached_view.h. */
#include "common/base.h"

#include "apiserver/cache/cached_view.h"
#include "apiserver/kinds/kinds.h"
#include "common/kube/client/netproxy_reduce.h"

cached_view_fn *cached_view_of(const struct kind *k)
{
    static const struct {
        const struct kind *kind;
        cached_view_fn *reduce;
    } views[] = {
        {&kind_service, netproxy_reduce_service},     {&kind_endpoint_slice, netproxy_reduce_endpoint_slice},
        {&kind_node, netproxy_reduce_node},           {&kind_pod, netproxy_reduce_pod},
        {&kind_namespace, netproxy_reduce_namespace}, {&kind_networkpolicy, netproxy_reduce_policy},
    };
    for (size_t i = 0; i < ARRAY_LEN(views); i++)
        if (views[i].kind == k)
            return views[i].reduce;
    return NULL;
}

struct bytes *cached_view(struct cached *o, cached_view_fn *reduce, size_t *work)
{
    struct bytes **slot = &cached_forms(o)->view;
    if (*slot != NULL)
        return *slot;
    SCOPED(buf_release) struct buf text = {0};
    struct bytes *json = cached_json(o);
    buf_reserve(&text, json->size);
    reduce(bytes_slice(json), &text);
    *slot = bytes_new(buf_slice(&text));
    *work += json->size;
    bytes_unref(json);
    return *slot;
}

struct slice cached_view_rest(const struct bytes *view)
{
    ASSERT(slice_has_prefix(bytes_slice(view), SLICE(CACHED_VIEW_HEAD))); /* the cache has put the revision in */
    const struct slice digits = slice_from(bytes_slice(view), strlen(CACHED_VIEW_HEAD));
    return slice_from(digits, slice_find(digits, '"'));
}
