/* The rules of the Node authorizer. */
#include "common/kube/reverse_tunnel.h"
#include "common/base.h"

#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/cache/basis.h"
#include "apiserver/kinds/kinds.h"
#include "common/encoding/json.h"
#include "common/kube/host_names.h"

#define READ "get,list,watch"
#define LEASES_NAMESPACE "kube-node-lease"

struct question {
    const struct node_authz *z;
    struct slice node;
    const struct attributes *a;
    struct basis *basis;
};

static bool no(struct buf *why, const char *text)
{
    if (why != NULL)
        buf_append_str(why, text);
    return false;
}

static bool related(const struct question *q, bool found, struct buf *why)
{
    if (found)
        return true;
    if (why != NULL)
        buf_printf(why, "no relationship found between node '%.*s' and this object", SLICE_ARGS(q->node));
    return false;
}

/* Returns `found`, which the graph has derived from the pods of `namespace` (empty: all). */
static bool by_pods(const struct question *q, struct slice namespace, bool found)
{
    if (!found && !node_graph_complete(q->z->graph))
        basis_range(q->basis, q->z->pods, SLICE(""), BASIS_INCOMPLETE);
    else
        basis_range(q->basis, q->z->pods, namespace, BASIS_WIDE);
    return found;
}

static bool uses(const struct question *q, enum pod_use use, struct slice namespace, struct slice name)
{
    return by_pods(q, namespace, node_graph_uses(q->z->graph, q->node, use, namespace, name));
}

static bool used(const struct question *q, enum pod_use use, struct buf *why)
{
    if (q->a->namespace.size == 0)
        return no(why, "can only read namespaced object of this type");
    if (q->a->name.size == 0)
        return no(why, "No Object name found");
    return related(q, uses(q, use, q->a->namespace, q->a->name), why);
}

static bool used_config_map(const struct question *q, struct buf *why) { return used(q, POD_USES_CONFIG_MAP, why); }
static bool used_claim(const struct question *q, struct buf *why) { return used(q, POD_USES_CLAIM, why); }
static bool used_account(const struct question *q, struct buf *why) { return used(q, POD_USES_ACCOUNT, why); }

static bool used_resource_claim(const struct question *q, struct buf *why)
{
    return used(q, NODE_USES_RESOURCE_CLAIM, why);
}

static struct json *tree_of(const struct question *q, struct json_doc *d, struct watch_cache *c, struct slice key)
{
    return cached_parse(basis_get(q->basis, c, key), d);
}

/* --- through a claim's volume --- */

struct volume_search {
    const struct question *q;
    struct json_doc *doc;
};

/* Does a volume source name the Secret? `namespace` applies if the source names none. */
static bool names_secret(const struct json *source, struct slice namespace, const struct attributes *a)
{
    struct json_iterator i = json_iterate(source);
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name"), own = json_string_at(i.value, "namespace");
        /* secretRef, nodePublishSecretRef, …; a node does not need the controller's Secrets. */
        bool reference = i.key.size >= strlen("secretRef") && !slice_has_prefix(i.key, SLICE("controller")) &&
                         slice_is(slice_from(i.key, i.key.size - strlen("ecretRef")), "ecretRef");
        if (reference && slice_equal(name, a->name) && slice_equal(own.size > 0 ? own : namespace, a->namespace))
            return true;
        struct slice file = json_string_at(i.value, "secretName"), where = json_string_at(i.value, "secretNamespace");
        if (slice_is(i.key, "azureFile") && slice_equal(file, a->name) &&
            slice_equal(where.size > 0 ? where : namespace, a->namespace))
            return true;
        if (json_type(i.value) == JSON_OBJECT && names_secret(i.value, namespace, a))
            return true;
    }
    return false;
}

/* Only the volume's claimRef counts, because a claim's author may name any volume. */
static bool uses_volume(const struct question *q, const struct json *volume)
{
    const struct json *claim = json_at(volume, "spec.claimRef");
    return claim != NULL && uses(q, POD_USES_CLAIM, json_string_at(claim, "namespace"), json_string_at(claim, "name"));
}

static bool claim_needs_secret(void *arg, struct slice namespace, struct slice name)
{
    const struct volume_search *s = arg;
    SCOPED(buf_release) struct buf key = {0};
    buf_printf(&key, "%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    struct slice volume = json_string_at(tree_of(s->q, s->doc, s->q->z->claims, buf_slice(&key)), "spec.volumeName");

    const struct json *tree = volume.size == 0 ? NULL : tree_of(s->q, s->doc, s->q->z->volumes, volume);
    return names_secret(json_get(tree, "spec"), json_string_at(tree, "spec.claimRef.namespace"), s->q->a) &&
           uses_volume(s->q, tree);
}

static bool used_secret(const struct question *q, struct buf *why)
{
    if (q->a->namespace.size == 0 || q->a->name.size == 0)
        return used(q, POD_USES_SECRET, why);
    if (used(q, POD_USES_SECRET, NULL))
        return true;
    struct volume_search s = {q, json_doc_new()};
    const bool found = node_graph_any(q->z->graph, q->node, POD_USES_CLAIM, claim_needs_secret, &s);
    json_doc_free(s.doc);
    return related(q, by_pods(q, SLICE(""), found), why);
}

/* A local-path directory of this node, which its agent removes. */
static bool is_own_directory(const struct question *q)
{
    const struct cached *volume = basis_get(q->basis, q->z->volumes, q->a->name);
    return volume != NULL && slice_equal(cached_field(&kind_persistentvolume, volume, SLICE("spec.nodeName")), q->node);
}

static bool own_directory(const struct question *q, struct buf *why)
{
    if (q->a->selected_node.size > 0 && slice_equal(q->a->selected_node, q->node))
        return true;
    if (q->a->name.size == 0)
        return no(why, "can only list/watch persistentvolumes with spec.nodeName field selector");
    return related(q, is_own_directory(q), why);
}

static bool used_volume(const struct question *q, struct buf *why)
{
    if (is_own_directory(q))
        return true;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const bool found = uses_volume(q, tree_of(q, d, q->z->volumes, q->a->name));
    return related(q, found, why);
}

static bool names_node(const struct question *q, struct watch_cache *c, struct buf *why)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    bool own = slice_equal(json_string_at(tree_of(q, d, c, q->a->name), "spec.nodeName"), q->node);
    return related(q, own, why);
}

static bool own_attachment(const struct question *q, struct buf *why) { return names_node(q, q->z->attachments, why); }

static bool own_slice(const struct question *q, struct buf *why) { return names_node(q, q->z->slices, why); }

static bool selects_own_slices(const struct question *q, struct buf *why)
{
    return slice_equal(q->a->selected_node, q->node) ||
           no(why, "can only list/watch/deletecollection resourceslices with nodeName field selector");
}

static bool own_request(const struct question *q, struct buf *why)
{
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(q->a->namespace), SLICE_ARGS(q->a->name));
    const struct cached *o = basis_get(q->basis, q->z->certificate_requests, slice_str(key));
    return related(
        q, o != NULL && slice_equal(cached_field(&kind_podcertificaterequest, o, SLICE("spec.nodeName")), q->node),
        why);
}

static bool selects_own_requests(const struct question *q, struct buf *why)
{
    return slice_equal(q->a->selected_node, q->node) ||
           no(why, "can only list/watch podcertificaterequests with nodeName field selector");
}

/* --- pods, and what has the node's name --- */

static bool own_pod(const struct question *q, struct buf *why)
{
    struct buf key = {0};
    if (q->a->selected_node.size > 0 && slice_equal(q->a->selected_node, q->node))
        return true;
    if (q->a->name.size == 0 || q->a->namespace.size == 0)
        return no(why, "can only list/watch pods with spec.nodeName field selector");
    buf_printf(&key, "%.*s/%.*s", SLICE_ARGS(q->a->namespace), SLICE_ARGS(q->a->name));
    const struct cached *pod = basis_get(q->basis, q->z->pods, buf_slice(&key));
    buf_release(&key);
    return related(q, pod != NULL && slice_equal(cached_field(&kind_pod, pod, SLICE("spec.nodeName")), q->node), why);
}

static bool own_node(const struct question *q, struct buf *why)
{
    if (slice_equal(q->a->name, q->node))
        return true;
    if (why != NULL)
        buf_printf(why, "node '%.*s' cannot read %s%.*s%s, only its own Node object", SLICE_ARGS(q->node),
                   q->a->name.size == 0 ? "all nodes" : "'", SLICE_ARGS(q->a->name), q->a->name.size == 0 ? "" : "'");
    return false;
}

static bool own_lease(const struct question *q, struct buf *why)
{
    if (!slice_is(q->a->namespace, LEASES_NAMESPACE))
        return no(why, "can only access leases in the \"" LEASES_NAMESPACE "\" system namespace");
    /* A create has no name yet. Admission checks it. */
    return slice_is(q->a->verb, "create") || slice_equal(q->a->name, q->node) ||
           no(why, "can only access node lease with the same name as the requesting node");
}

static bool own_csi_node(const struct question *q, struct buf *why)
{
    return slice_is(q->a->verb, "create") || slice_equal(q->a->name, q->node) ||
           no(why, "can only access CSINode with the same name as the requesting node");
}

static const struct row {
    const char *group, *resource, *subresource, *verbs;
    bool (*condition)(const struct question *q, struct buf *why); /* a further condition; NULL: none */
} rows[] = {
    {"", "secrets", "", READ, used_secret},
    {"", "configmaps", "", READ, used_config_map},
    {"", "persistentvolumeclaims", "", "get", used_claim},
    {"", "persistentvolumeclaims", "status", "update,patch", used_claim},
    {"", "persistentvolumes", "", "get", used_volume},
    {"", "persistentvolumes", "", "list,watch,patch", own_directory},
    {"", "serviceaccounts", "", "get", used_account},
    {"", "serviceaccounts", "token", "create", used_account},
    {"", "pods", "", READ, own_pod},
    {"", "pods", "", "create,delete", NULL},
    {"", "pods", "status", "update,patch", NULL},
    {"", "pods", "eviction", "create", NULL},
    {"", "nodes", "", READ, own_node},
    {"", "nodes", "", "create,update,patch", NULL},
    {"", "nodes", "status", "update,patch", NULL},
    {"", "services", "", READ, NULL},
    {"", "endpoints", "", "get", NULL},
    {"", "events", "", "create,update,patch", NULL},
    {"events.k8s.io", "events", "", "create,update,patch", NULL},
    {"coordination.k8s.io", "leases", "", "get,create,update,patch,delete", own_lease},
    {"storage.k8s.io", "csinodes", "", "get,create,update,patch,delete", own_csi_node},
    {"storage.k8s.io", "csidrivers", "", READ, NULL},
    {"storage.k8s.io", "volumeattachments", "", "get", own_attachment},
    {"resource.k8s.io", "resourceclaims", "", "get", used_resource_claim},
    {"resource.k8s.io", "resourceslices", "", "create", NULL},
    {"resource.k8s.io", "resourceslices", "", "get,update,patch,delete", own_slice},
    {"resource.k8s.io", "resourceslices", "", "list,watch,deletecollection", selects_own_slices},
    {"node.k8s.io", "runtimeclasses", "", READ, NULL},
    {"certificates.k8s.io", "certificatesigningrequests", "", "create," READ, NULL},
    {"certificates.k8s.io", "clustertrustbundles", "", READ, NULL},
    {"certificates.k8s.io", "podcertificaterequests", "", "create", NULL},
    {"certificates.k8s.io", "podcertificaterequests", "", "get", own_request},
    {"certificates.k8s.io", "podcertificaterequests", "", "list,watch", selects_own_requests},
    {"authentication.k8s.io", "tokenreviews", "", "create", NULL},
    {"authorization.k8s.io", "subjectaccessreviews", "", "create", NULL},
    {"authorization.k8s.io", "localsubjectaccessreviews", "", "create", NULL},
};

static bool identity(const struct user *u, struct slice prefix, struct slice group, struct slice *ret_name)
{
    if (!slice_has_prefix(u->name, prefix) || u->name.size == prefix.size || !user_in_group(u, group))
        return false;
    *ret_name = slice_from(u->name, prefix.size);
    return true;
}

bool node_identity(const struct user *u, struct slice *ret_name)
{
    return identity(u, SLICE("system:node:"), SLICE("system:nodes"), ret_name);
}

bool netproxy_identity(const struct user *u, struct slice *ret_node)
{
    return identity(u, SLICE(HOST_NETPROXY ":"), SLICE(HOST_NETPROXY), ret_node);
}

static bool has_verb(const char *verbs, struct slice verb)
{
    struct slice rest = slice_str(verbs);
    while (rest.data != NULL)
        if (slice_equal(slice_cut(&rest, ','), verb))
            return true;
    return false;
}

bool node_authz(const struct node_authz *z, const struct user *u, const struct attributes *a, struct buf *why)
{
    struct question q = {.z = z, .a = a, .basis = u->basis};
    if (a->is_resource && netproxy_identity(u, &q.node) && slice_is(a->verb, "patch") && a->group.size == 0 &&
        slice_is(a->resource, "nodes") && a->subresource.size == 0 && slice_equal(a->name, q.node))
        return true;
    if (!node_identity(u, &q.node))
        return false;
    if (!a->is_resource)
        return q.node.size > 0 && slice_equal(reverse_tunnel_node(a->path, &(struct slice){0}), q.node);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *row = &rows[i];
        if (slice_is(a->group, row->group) && slice_is(a->resource, row->resource) &&
            slice_is(a->subresource, row->subresource) && has_verb(row->verbs, a->verb))
            return row->condition == NULL || row->condition(&q, why);
    }
    return false;
}
