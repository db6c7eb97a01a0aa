/* Names the writes without which the pods of a webhook cannot return, after a restore or the loss of their node. Pure.
 *
 * The group system:masters may delete any webhook. A node and a join token gain no more than a join and a heartbeat:
 * while a webhook is down, a node cannot choose its labels, its provider ID or its pod CIDR. */
#include "common/base.h"

#include "apiserver/kinds/auth/auth.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/host_names.h"

#define JOIN_GROUP "system:bootstrappers:keelson:nodes"

bool repair_publishes_masters(const struct api_request *r)
{
    return (r->route.kind == &kind_endpoints || r->route.kind == &kind_endpoint_slice) &&
           r->write->kind != WRITE_DELETE && slice_is(r->route.namespace, "default") &&
           slice_is(r->user.name, SELF_USER);
}

/* --- nodes --- */

static bool is_node(const struct api_request *r) { return user_in_group(&r->user, SLICE("system:nodes")); }

static bool is_own(const struct api_request *r)
{
    SCOPED_TEXT char *own = mem_printf("system:node:%.*s", SLICE_ARGS(buf_slice(&r->write->name)));
    return is_node(r) && slice_is(r->user.name, own);
}

static const struct json *written(const struct write *w)
{
    return w->result.draft != NULL ? w->result.draft : w->result.object;
}

/* `keys` ends with NULL. */
static const struct json *without(struct json_doc *d, const struct json *map, const char *const *keys)
{
    struct json *rest = map == NULL ? json_new_object(d) : json_copy(d, map);
    for (; *keys != NULL; keys++)
        (void)json_remove(rest, *keys); /* it may be absent */
    return rest;
}

/* The keys that may differ in a part of a Node. */
struct part {
    const char *path, *keys[4];
};

static bool differs_only_in(const struct json *a, const struct json *b, const struct part *parts, size_t count)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (const struct part *p = parts; p < parts + count; p++) {
        const struct json *x = without(d, json_at(a, p->path), p->keys), *y = without(d, json_at(b, p->path), p->keys);
        if (json_size(x) + json_size(y) > 0 && !json_equal(x, y))
            return false;
    }
    return true;
}

static bool is_heartbeat(const struct write *w)
{
    static const struct part parts[] = {{"metadata.labels", {"kubernetes.io/os", "kubernetes.io/arch"}},
                                        {"metadata.annotations", {}},
                                        {"metadata.finalizers", {}},
                                        {"metadata.ownerReferences", {}}};
    return w->tree != NULL && differs_only_in(w->tree, written(w), parts, ARRAY_LEN(parts));
}

/* What `keelson join` writes. Taints only keep pods away. */
static bool is_plain_registration(const struct write *w)
{
    static const struct part parts[] = {
        {"metadata.labels", {"kubernetes.io/os", "kubernetes.io/arch", "kubernetes.io/hostname"}},
        {"metadata.annotations", {HOST_POD_CIDRS_ANNOTATION}},
        {"metadata.finalizers", {}},
        {"metadata.ownerReferences", {}},
        {"spec", {"taints"}}};
    const struct json *host = json_get(json_at(written(w), "metadata.labels"), "kubernetes.io/hostname");
    return (host == NULL || slice_equal(json_string(host), buf_slice(&w->name))) &&
           differs_only_in(NULL, written(w), parts, ARRAY_LEN(parts));
}

/* --- the rule --- */

bool repair_outlasts_webhook(const struct api_request *r)
{
    const struct write *w = r->write;
    const struct kind *kind = r->route.kind;
    const bool is_master = user_in_group(&r->user, SLICE("system:masters"));
    const bool is_controller = slice_is(r->user.name, "system:kube-controller-manager");

    if (kind == &kind_lease) /* a joining host claims its name */
        return (is_master || is_own(r)) && slice_is(r->route.namespace, "kube-node-lease");
    if (w->kind == WRITE_DELETE || w->kind == WRITE_CONNECT)
        return false;
    if (kind == &kind_configmap) /* a witness cannot repeat this write later */
        return is_master && slice_is(write_system_name(r), HOST_RESERVED_NAMES);

    if (kind == &kind_subjectaccessreview) /* the approver of CSRs asks; a review stores nothing */
        return is_controller;
    if (kind == &kind_selfsubjectaccessreview)
        return is_node(r);
    if (kind == &kind_certificatesigningrequest)
        return slice_is(json_string_at(written(w), "metadata.generateName"), HOST_REQUEST_PREFIX) &&
               (w->creating ? is_node(r) || user_in_group(&r->user, SLICE(JOIN_GROUP)) : is_controller);
    if (kind != &kind_node)
        return false;

    if (is_controller) /* pod CIDRs, and the taints that move pods */
        return true;
    if (slice_is(r->route.subresource, "status")) /* a trial hides the original's nodes */
        return is_master || (is_own(r) && is_heartbeat(w));
    return w->creating && (is_master || (is_own(r) && is_plain_registration(w)));
}
