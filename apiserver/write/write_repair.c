/* Names the writes without which the pods of a webhook cannot return, after a restore or the loss of their node. Pure.
 *
 * Only the cluster's own components and the group system:masters have such writes, and that group may delete any
 * webhook. A node gains no more than its heartbeat: it cannot register or change its metadata while a webhook is down. */
#include "common/base.h"

#include "apiserver/write/write_parts.h"
#include "common/kube/host_names.h"

bool repair_publishes_masters(const struct api_request *r)
{
    return (r->route.kind == &kind_endpoints || r->route.kind == &kind_endpoint_slice) &&
           r->write->kind != WRITE_DELETE && slice_is(r->route.namespace, "default") &&
           slice_is(r->user.name, SELF_USER);
}

/* An agent writes these two with its status. */
static const struct json *labels_without_platform(struct json_doc *d, const struct json *node)
{
    struct json *labels = json_new_object(d);
    for (struct json_iterator i = json_iterate(json_at(node, "metadata.labels")); json_next(&i);)
        if (!slice_is(i.key, "kubernetes.io/os") && !slice_is(i.key, "kubernetes.io/arch"))
            json_set_slice(d, labels, i.key, json_copy(d, i.value));
    return labels;
}

static bool has_same_metadata(const struct json *a, const struct json *b)
{
    static const char *const paths[] = {"metadata.annotations", "metadata.finalizers", "metadata.ownerReferences"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const struct json *x = json_at(a, paths[i]), *y = json_at(b, paths[i]);
        if (json_size(x) + json_size(y) > 0 && !json_equal(x, y))
            return false;
    }
    return json_equal(labels_without_platform(d, a), labels_without_platform(d, b));
}

static bool is_heartbeat(const struct api_request *r)
{
    const struct write *w = r->write;
    const struct json *now = w->result.draft != NULL ? w->result.draft : w->result.object;
    SCOPED_TEXT char *own = mem_printf("system:node:%.*s", SLICE_ARGS(buf_slice(&w->name)));
    return slice_is(r->user.name, own) && user_in_group(&r->user, SLICE("system:nodes")) && w->tree != NULL &&
           has_same_metadata(w->tree, now);
}

bool repair_outlasts_webhook(const struct api_request *r)
{
    const struct write *w = r->write;
    const bool is_master = user_in_group(&r->user, SLICE("system:masters"));

    if (r->route.kind == &kind_lease) /* a joining master claims its name */
        return is_master && slice_is(r->route.namespace, "kube-node-lease");
    if (r->route.kind == &kind_configmap) /* a witness cannot repeat this write later */
        return is_master && w->kind != WRITE_DELETE && slice_is(write_system_name(r), HOST_RESERVED_NAMES);
    if (r->route.kind != &kind_node || w->kind == WRITE_DELETE || w->kind == WRITE_CONNECT)
        return false;

    if (slice_is(r->user.name, "system:kube-controller-manager")) /* pod CIDRs, and the taints that move pods */
        return true;
    if (slice_is(r->route.subresource, "status")) /* a trial hides the original's nodes */
        return is_master || is_heartbeat(r);
    return is_master && w->creating;
}
