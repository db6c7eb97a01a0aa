/* The admission plugin NodeRestriction, with Kubernetes' messages. It limits the writes that the Node authorizer
 * allows. A node may write its own Node except taints, owners and protected labels, and its own Lease, ResourceSlices and pods, and
 * may request tokens for these pods. */
#include "common/base.h"

#include "apiserver/auth/authz/node_audience.h"
#include "apiserver/auth/authz/node_authz.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/core/pod_uses.h"
#include "apiserver/write/node_certificates.h"
#include "apiserver/write/write_parts.h"
#include "common/kube/archive_api.h"
#include "common/kube/node_labels.h"
#include "common/encoding/base64.h"
#include "common/kube/host_names.h"
#include "common/crypto/pki_csr.h"

#include <stdio.h>

#define MIRROR "kubernetes.io/config.mirror"
#define LOCAL_PATH_FINALIZER "keelson.io/local-path"

static struct slice name_of(const struct json *object) { return json_string_at(object, "metadata.name"); }
static struct slice host_of(const struct json *pod) { return json_string_at(pod, "spec.nodeName"); }

static bool values_differ(const struct json *x, const struct json *y)
{
    return json_size(x) + json_size(y) > 0 && (x == NULL || y == NULL || !json_equal(x, y));
}

static bool differ(const struct json *a, const struct json *b, const char *path)
{
    return values_differ(json_at(a, path), json_at(b, path));
}

static const struct json *find(struct api_request *r, const struct kind *k, struct slice name)
{
    return r->write->view.get(&r->write->view, k, r->route.namespace, name);
}

/* --- its Node --- */

/* Finds the protected labels of `a` that are missing or different in `b`. */
static void forbidden_labels(const struct json *a, const struct json *b, bool both, struct buf *out)
{
    struct json_iterator i = json_iterate(a);
    while (json_next(&i)) {
        const struct json *other = json_get_slice(b, i.key);
        bool touched = other == NULL || (both && !json_equal(i.value, other));
        if (touched && !node_may_set_label(i.key))
            buf_printf(out, "%s%.*s", out->size == 0 ? "" : ", ", SLICE_ARGS(i.key));
    }
}

static int check_node(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    struct slice name = name_of(object == NULL ? old : object);
    struct buf labels = {0};
    int code = 0;
    if (!slice_equal(name, node))
        return request_forbid(r, name, "node \"%.*s\" is not allowed to modify node \"%.*s\"", SLICE_ARGS(node),
                              SLICE_ARGS(name));
    if (object == NULL)
        return 0;
    if (json_at(object, "spec.configSource") != NULL && differ(object, old, "spec.configSource"))
        return request_forbid(r, name, "node \"%.*s\" is not allowed to set configSource", SLICE_ARGS(node));
    if (old != NULL && differ(object, old, "spec.taints"))
        return request_forbid(r, name, "node \"%.*s\" is not allowed to modify taints", SLICE_ARGS(node));
    if (differ(object, old, "metadata.ownerReferences"))
        return request_forbid(r, name, "node \"%.*s\" is not allowed to modify ownerReferences", SLICE_ARGS(node));
    const struct json *now = r->route.sub != NULL && old != NULL ? r->write->result.labels
                                                                 : json_at(object, "metadata.labels"),
                      *was = json_at(old, "metadata.labels");
    forbidden_labels(now, was, true, &labels);
    forbidden_labels(was, now, false, &labels);
    if (labels.size > 0)
        code = request_forbid(r, name, "node \"%.*s\" is not allowed to %s: %s", SLICE_ARGS(node),
                              old == NULL ? "set the following labels" : "modify labels", labels.data);
    buf_release(&labels);
    return code;
}

static struct json *without_network_annotations(struct json_doc *d, const struct json *node)
{
    struct json *copy = json_copy(d, node), *meta = json_get(copy, "metadata");
    (void)json_remove(json_get(meta, "annotations"), HOST_POD_NETWORK_ANNOTATION); /* it may be absent */
    (void)json_remove(json_get(meta, "annotations"), HOST_WIREGUARD_ANNOTATION);
    if (json_size(json_get(meta, "annotations")) == 0)
        (void)json_remove(meta, "annotations");
    (void)json_remove(meta, "managedFields");
    return copy;
}

static int check_netproxy(struct api_request *r, const struct json *object, const struct json *old)
{
    return object != NULL && old != NULL &&
                   json_equal(without_network_annotations(r->doc, object), without_network_annotations(r->doc, old))
               ? 0
               : request_forbid(r, r->route.name,
                                "netproxy can only change the annotations " HOST_POD_NETWORK_ANNOTATION
                                " and " HOST_WIREGUARD_ANNOTATION);
}

/* --- its pods --- */

static bool owned_by(const struct json *pod, struct slice node)
{
    const struct json *owners = json_at(pod, "metadata.ownerReferences"), *owner = json_element(owners, 0);
    return json_size(owners) == 1 && slice_is(json_string_at(owner, "kind"), "Node") &&
           slice_is(json_string_at(owner, "apiVersion"), "v1") && slice_equal(json_string_at(owner, "name"), node) &&
           json_bool_at(owner, "controller", false) && !json_bool_at(owner, "blockOwnerDeletion", false);
}

static int check_owner_uid(struct api_request *r, struct slice node, const struct json *pod)
{
    const struct slice given = json_string_at(json_element(json_at(pod, "metadata.ownerReferences"), 0), "uid");
    const struct json *owner = find(r, &kind_node, node);
    if (owner == NULL)
        return failure_not_found(&r->failure, &kind_node, node);
    const struct slice uid = json_string_at(owner, "metadata.uid");
    return slice_equal(given, uid) ? 0
                                   : request_forbid(r, name_of(pod), "node %.*s UID mismatch: expected %.*s got %.*s",
                                                    SLICE_ARGS(node), SLICE_ARGS(given), SLICE_ARGS(uid));
}

/* A node may create mirror pods for its static pods, but must not gain access to other objects through them. */
static int check_mirror(struct api_request *r, struct slice node, const struct json *pod)
{
    struct slice name = name_of(pod);
    if (json_get(json_at(pod, "metadata.annotations"), MIRROR) == NULL)
        return request_forbid(r, name,
                              "pod does not have \"" MIRROR "\" annotation, node \"%.*s\" can only create mirror pods",
                              SLICE_ARGS(node));
    if (!slice_equal(host_of(pod), node))
        return request_forbid(r, name, "node \"%.*s\" can only create pods with spec.nodeName set to itself",
                              SLICE_ARGS(node));
    if (!owned_by(pod, node))
        return request_forbid(r, name, "node \"%.*s\" can only create pods with an owner reference set to itself",
                              SLICE_ARGS(node));
    const char *used = pod_uses_any(pod);
    return used == NULL
               ? check_owner_uid(r, node, pod)
               : request_forbid(r, name, "node \"%.*s\" can not create pods that reference %s", SLICE_ARGS(node), used);
}

static int check_pod(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    const char *sub = r->route.sub == NULL ? "" : r->route.sub->name;
    if (old == NULL)
        return check_mirror(r, node, object);
    const bool status = strcmp(sub, "status") == 0;
    if (*sub != '\0' && !status && strcmp(sub, "eviction") != 0) /* whatever roles are bound to nodes */
        return request_forbid(r, name_of(old),
                              "unexpected pod subresource \"%s\", only 'status' and 'eviction' are allowed", sub);
    if (*sub == '\0' && object != NULL)
        return request_forbid(r, name_of(old),
                              "unexpected operation \"UPDATE\", node \"%.*s\" can only create and delete mirror pods",
                              SLICE_ARGS(node));
    if (status && differ(object, old, "status.resourceClaimStatuses"))
        return request_forbid(r, name_of(old), "node \"%.*s\" cannot update resource claim statuses", SLICE_ARGS(node));
    if (status && differ(object, old, "status.extendedResourceClaimStatus"))
        return request_forbid(r, name_of(old), "node \"%.*s\" cannot update extended resource claim status",
                              SLICE_ARGS(node));
    if (status && slice_equal(host_of(old), node) &&
        values_differ(r->write->result.labels, json_at(old, "metadata.labels")))
        return request_forbid(r, name_of(old), "node \"%.*s\" cannot update labels through pod status",
                              SLICE_ARGS(node));
    if (slice_equal(host_of(old), node))
        return 0;
    if (strcmp(sub, "eviction") == 0) /* Kubernetes has no quotes here */
        return request_forbid(r, name_of(old), "node %.*s can only evict pods with spec.nodeName set to itself",
                              SLICE_ARGS(node));
    const char *what = object == NULL ? "delete pods" : "update pod status for pods";
    return request_forbid(r, name_of(old), "node \"%.*s\" can only %s with spec.nodeName set to itself",
                          SLICE_ARGS(node), what);
}

/* --- objects named after the node, and its pods' claims --- */

static int check_named(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    struct slice name = name_of(object == NULL ? old : object);
    if (r->route.kind == &kind_lease && !slice_is(r->route.namespace, "kube-node-lease"))
        return request_forbid(r, name, "can only access leases in the \"kube-node-lease\" system namespace");
    return slice_equal(name, node)
               ? 0
               : request_forbid(r, name, "can only access %s with the same name as the requesting node",
                                r->route.kind == &kind_lease ? "node lease" : "CSINode");
}

static int check_claim(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    static const char *const own[] = {"capacity", "conditions", "allocatedResources", "allocatedResourceStatuses"};
    if (r->route.sub == NULL)
        return request_forbid(r, name_of(object == NULL ? old : object), "may only update PVC status");
    struct json *now = json_copy(r->doc, json_get(object, "status")), *was = json_copy(r->doc, json_get(old, "status"));
    for (size_t i = 0; i < ARRAY_LEN(own); i++) {
        (void)json_remove(now, own[i]); /* it may be absent */
        (void)json_remove(was, own[i]);
    }
    return json_size(now) == json_size(was) && (json_size(now) == 0 || json_equal(now, was)) &&
                   !differ(object, old, "metadata.annotations") && !differ(object, old, "metadata.labels") &&
                   !differ(object, old, "metadata.finalizers") && !differ(object, old, "metadata.ownerReferences")
               ? 0
               : request_forbid(
                     r, name_of(object),
                     "node \"%.*s\" is not allowed to update fields other than status.capacity and status.conditions",
                     SLICE_ARGS(node));
}

static bool only_reports_data(struct json_doc *d, const struct json *object, const struct json *old)
{
    if (volume_kept_data(old).size == 0 || volume_kept_data(object).size == 0)
        return false;

    struct json *now = json_copy(d, object), *was = json_copy(d, old);
    json_set_string(d, json_at(was, "metadata.annotations"), KEPT_DATA_ANNOTATION, volume_kept_data(object));
    (void)json_remove(json_get(was, "metadata"), "managedFields"); /* either may lack them */
    (void)json_remove(json_get(now, "metadata"), "managedFields");
    return json_equal(now, was);
}

/* A node may only report that it has removed the directory of a deleted PV, or whether a restored one has its data. */
static int check_volume(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    if (only_reports_data(r->doc, object, old))
        return 0;

    struct json *now = json_copy(r->doc, object), *was = json_copy(r->doc, old), *meta = json_get(was, "metadata");
    struct json_iterator i = json_iterate(json_get(meta, "finalizers"));
    while (json_next(&i))
        if (slice_is(json_string(i.value), LOCAL_PATH_FINALIZER))
            json_iterator_remove(&i);
    if (json_size(json_get(meta, "finalizers")) == 0)
        (void)json_remove(meta, "finalizers"); /* it may be absent */
    (void)json_remove(meta, "managedFields");
    (void)json_remove(json_get(now, "metadata"), "managedFields");
    return json_get(meta, "deletionTimestamp") != NULL && json_equal(now, was)
               ? 0
               : request_forbid(r, name_of(old),
                                "node \"%.*s\" can only remove the finalizer " LOCAL_PATH_FINALIZER
                                " of a volume that is being deleted",
                                SLICE_ARGS(node));
}

/* spec.nodeName is immutable, and the Node authorizer has checked it for an update. */
static int check_slice(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    const struct json *slice = object != NULL ? object : old;
    if ((object != NULL && old != NULL) || slice_equal(host_of(slice), node))
        return 0;
    return request_forbid(r, name_of(slice), "can only %s ResourceSlice with the same NodeName as the requesting node",
                          old == NULL ? "create" : "delete");
}

/* The kubelet signers issue a node's identity, so a node may ask them for its own only. */
static int check_certificate_request(struct api_request *r, struct slice node, const struct json *csr)
{
    const struct slice signer = json_string_at(csr, "spec.signerName");
    struct buf pem = {0};
    struct arena arena = {0};
    struct pki_csr requested = {0};
    if (!slice_is(signer, "kubernetes.io/kubelet-serving") &&
        !slice_is(signer, "kubernetes.io/kube-apiserver-client-kubelet"))
        return 0;
    const bool own = base64_decode(json_string_at(csr, "spec.request"), &pem) == 0 &&
                     pki_csr_read(buf_slice(&pem), &arena, &requested, NULL) == 0 &&
                     slice_is(r->user.name, requested.common_name);
    arena_clear(&arena);
    buf_release(&pem);
    return own ? 0
               : request_forbid(r, name_of(csr), "can only create a node CSR with CN=system:node:%.*s",
                                SLICE_ARGS(node));
}

/* Roles that are bound to all nodes would otherwise apply to this user without any restriction. */
static int check_unnamed(struct api_request *r)
{
    if (!slice_is(r->user.name, "system:node:") || !user_in_group(&r->user, SLICE("system:nodes")))
        return 0;
    return request_forbid(r, r->route.name, "could not determine node from user \"system:node:\"");
}

int node_restriction_check(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct kind *k = r->route.kind;
    struct slice node;
    if (k == &kind_node && netproxy_identity(&r->user, &node))
        return check_netproxy(r, object, old);
    if (!node_identity(&r->user, &node))
        return check_unnamed(r);
    if (k == &kind_node)
        return check_node(r, node, object, old);
    if (k == &kind_pod)
        return check_pod(r, node, object, old);
    if (k == &kind_persistentvolumeclaim)
        return check_claim(r, node, object, old);
    if (k == &kind_persistentvolume && object != NULL && old != NULL)
        return check_volume(r, node, object, old);
    if (k == &kind_resourceslice)
        return check_slice(r, node, object, old);
    if (k == &kind_certificatesigningrequest && old == NULL)
        return check_certificate_request(r, node, object);
    if (k == &kind_podcertificaterequest)
        return node_certificates_check(r, node, object, old);
    return k == &kind_lease || k == &kind_csinode ? check_named(r, node, object, old) : 0;
}

/* Roles can allow further audiences, as image credential providers need. */
static int check_audience(struct api_request *r, const struct json *pod, const struct json *audiences)
{
    const struct slice audience = json_size(audiences) == 0 ? SLICE("") : json_string(json_element(audiences, 0));
    const struct attributes a = {.is_resource = true,
                                 .verb = SLICE("request-serviceaccounts-token-audience"),
                                 .version = SLICE("v1"),
                                 .resource = audience,
                                 .namespace = r->route.namespace,
                                 .name = r->route.name};
    if (json_size(audiences) > 1)
        return request_forbid(r, r->route.name, "node may only request 0 or 1 audiences");
    if (pod_names_audience(&r->write->view, pod, audience) || authorizer_allows(r->api->authorizer, &r->user, &a, NULL))
        return 0;
    return request_forbid(
        r, r->route.name,
        "audience \"%.*s\" not found in pod spec volume, %.*s is not authorized to request tokens for "
        "this audience",
        SLICE_ARGS(audience), SLICE_ARGS(r->user.name));
}

int node_restriction_token(struct api_request *r, const struct json *token_request)
{
    const struct json *ref = json_at(token_request, "spec.boundObjectRef");
    struct slice node, pod = json_string_at(ref, "name");
    if (!node_identity(&r->user, &node))
        return check_unnamed(r);
    if (!slice_is(json_string_at(ref, "kind"), "Pod") || !slice_is(json_string_at(ref, "apiVersion"), "v1") ||
        pod.size == 0)
        return request_forbid(r, r->route.name, "node requested token not bound to a pod");
    if (json_string_at(ref, "uid").size == 0)
        return request_forbid(r, r->route.name, "node requested token with a pod binding without a uid");
    const struct json *o = find(r, &kind_pod, pod);
    if (o == NULL)
        return failure_not_found(&r->failure, &kind_pod, pod);
    if (!slice_equal(json_string_at(ref, "uid"), json_string_at(o, "metadata.uid")))
        return request_forbid(
            r, r->route.name,
            "the UID in the bound object reference (%.*s) does not match the UID in record. The object "
            "might have been deleted and then recreated",
            SLICE_ARGS(json_string_at(ref, "uid")));
    if (!slice_equal(host_of(o), node))
        return request_forbid(r, r->route.name, "node requested token bound to a pod scheduled on a different node");
    return check_audience(r, o, json_at(token_request, "spec.audiences"));
}
