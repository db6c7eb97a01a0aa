/* The csr-approving controller approves nodes' requests automatically, if the requester may create a subresource:
 * `selfnodeclient` to renew its kubelet's client certificate, or `nodeclient` to bootstrap a node. Two more are
 * keelson's own: `selfnodeserver` for the kubelet's server certificate, and `selfnodecomponent` for the client
 * certificates of the node's netproxy and ingress. */
#include "common/base.h"

#include "common/kube/host_names.h"
#include "controllers/auth/csr.h"
#include "controllers/auth/csr_names.h"
#include "controllers/framework/shared.h"

#define ASK_AGAIN_MS 60000 /* permissions may be granted after the request */

struct adding {
    controller_add_fn *add;
    void *arg;
};

static void add_request(void *arg, struct object *csr)
{
    const struct adding *a = arg;
    a->add(a->arg, csr->name);
}

/* An administrator's confirmation of a name takes effect at once. */
static void keys_of_map(const struct view *v, struct object *map, controller_add_fn *add, void *arg)
{
    if (slice_is(map->namespace, "kube-system") && slice_is(map->name, HOST_NODE_NAMES))
        view_each(v, CSRS, add_request, &(struct adding){add, arg});
}

/* An empty cache would make every name look unused, so the controller waits for all that csr_names_check reads. */
static const struct controller_watch approving_watches[] = {
    {.resource = CSRS},
    {.resource = "nodes", .keys = controller_no_keys, .matters = controller_never},
    {.resource = "services", .keys = controller_no_keys, .matters = controller_never},
    {.resource = "endpoints", .keys = controller_no_keys, .matters = controller_never},
    {.resource = "namespaces", .keys = controller_no_keys, .matters = controller_never},
    {.resource = "configmaps", .keys = keys_of_map},
    {0},
};

/* A SubjectAccessReview: may the requester create certificatesigningrequests/`subresource`? */
static struct json *question(struct json_doc *d, const struct json *csr, const char *subresource)
{
    static const char *const requested[][2] = {
        {"username", "user"}, {"uid", "uid"}, {"groups", "groups"}, {"extra", "extra"}};
    struct json *review = json_new_object(d), *spec = json_ensure_object(d, review, "spec");
    json_set_str(d, review, "apiVersion", "authorization.k8s.io/v1");
    json_set_str(d, review, "kind", "SubjectAccessReview");
    for (size_t i = 0; i < ARRAY_LEN(requested); i++) {
        const struct json *value = json_get(json_get(csr, "spec"), requested[i][0]);
        if (value != NULL)
            json_set(d, spec, requested[i][1], json_copy(d, value));
    }
    struct json *resource = json_ensure_object(d, spec, "resourceAttributes");
    json_set_str(d, resource, "group", "certificates.k8s.io");
    json_set_str(d, resource, "version", "*");
    json_set_str(d, resource, "resource", "certificatesigningrequests");
    json_set_str(d, resource, "subresource", subresource);
    json_set_str(d, resource, "verb", "create");
    return review;
}

static struct json *approved(const struct view *v, struct json_doc *d, const struct json *csr, const char *reason,
                             const char *message)
{
    struct json *body = json_copy(d, csr);
    (void)condition_set(d, json_ensure_object(d, body, "status"), "Approved", "True", reason, message, v->wall_us);
    return body;
}

/* The node that made the request; empty if another user did. */
static struct slice requesting_node(const struct json *csr)
{
    const struct slice user = json_string_at(csr, "spec.username"), prefix = SLICE("system:node:");
    return slice_has_prefix(user, prefix) ? slice_from(user, prefix.size) : SLICE("");
}

/* True for the client certificate of the requesting node's netproxy, ingress or API load balancer. */
static bool is_of_own_component(const struct json *csr, const struct pki_csr *requested)
{
    const struct slice node = requesting_node(csr), user = slice_str(requested->common_name);
    if (node.size == 0 || requested->organization_count != 1 ||
        requested->dns_name_count + requested->address_count + requested->email_count + requested->uri_count > 0)
        return false;
    const struct slice group = slice_str(requested->organizations[0]);
    return (slice_is(group, HOST_NETPROXY) || slice_is(group, HOST_INGRESS) || slice_is(group, HOST_BALANCE)) &&
           user.size > group.size && slice_has_prefix(user, group) && user.data[group.size] == ':' &&
           slice_equal(slice_from(user, group.size + 1), node);
}

/* Every release of `keelson` asks for the node's name, but needs only the address. A kubelet must get all that it asks
 * for, or it repeats its request without end. */
static bool does_without_name(const struct json *csr, const struct pki_csr *requested)
{
    return requested->dns_name_count == 1 && requested->address_count == 1 &&
           slice_is(json_string_at(csr, "metadata.generateName"), HOST_REQUEST_PREFIX);
}

/* The reason for approving a server certificate. NULL: the request stays pending, so that an administrator can still
 * approve it or confirm its names. */
static const char *serving_reason(const struct view *v, struct plan *plan, const struct object *o,
                                  const struct json *csr, const struct pki_csr *requested)
{
    struct err why;
    struct pki_csr address = *requested;
    address.dns_name = NULL;
    address.dns_name_count = 0;
    if (csr_names_check(v, requesting_node(csr), csr, requested, &why) == 0)
        return "AutoApproved";
    if (does_without_name(csr, requested) && csr_names_check(v, requesting_node(csr), csr, &address, &why) == 0)
        return CSR_APPROVED_ADDRESS;
    plan_event_once(plan, plan_about(plan, CSRS, o), "csr-approving", "Warning", "NotAutoApproved", why.message,
                    v->wall_us);
    plan->again_ms = ASK_AGAIN_MS;
    return NULL;
}

/* True if `keelson join` asks with a token for the name of a master or a witness. Most of these have no Node, so the
 * joining host cannot see the conflict itself. */
static bool takes_master_name(const struct view *v, struct plan *plan, const struct json *csr,
                              const struct pki_csr *requested)
{
    const struct slice user = slice_str(requested->common_name), prefix = SLICE("system:node:");
    const struct object *reserved = view_get(v, "configmaps", SLICE("kube-system/" HOST_RESERVED_NAMES));
    if (reserved == NULL || requesting_node(csr).size > 0 || !slice_has_prefix(user, prefix) ||
        !slice_is(json_string_at(csr, "metadata.generateName"), HOST_REQUEST_PREFIX))
        return false;
    const char *key = arena_printf(&plan->arena, HOST_RESERVED_MASTER "%s", requested->common_name + prefix.size);
    return json_get(json_get(object_tree(reserved, plan->doc), "data"), key) != NULL;
}

static void deny_name(const struct view *v, struct plan *plan, const struct object *o, const struct json *csr)
{
    struct json *body = json_copy(plan->doc, csr);
    (void)condition_set(plan->doc, json_ensure_object(plan->doc, body, "status"), "Denied", "True", "NameOfMaster",
                        "a master or a witness has this name: choose another with --host, or remove that master with "
                        "keelson master remove",
                        v->wall_us);
    plan_update(plan, CSRS, o->namespace, o->name, "approval", body);
}

static void approve(const struct view *v, struct plan *plan, const struct object *o, const struct json *csr,
                    const struct pki_csr *requested)
{
    const struct slice signer = json_string_at(csr, "spec.signerName");
    const bool own = slice_is(json_string_at(csr, "spec.username"), requested->common_name);
    const char *serving =
        slice_is(signer, CSR_SERVING_SIGNER) && own ? serving_reason(v, plan, o, csr, requested) : NULL;
    const struct {
        bool applies;
        const char *subresource, *message;
    } rows[] = {
        {serving != NULL, "selfnodeserver",
         "Auto approving self kubelet server certificate after SubjectAccessReview."},
        {slice_is(signer, CSR_KUBELET_SIGNER) && own, "selfnodeclient",
         "Auto approving self kubelet client certificate after SubjectAccessReview."},
        {slice_is(signer, CSR_KUBELET_SIGNER), "nodeclient",
         "Auto approving kubelet client certificate after SubjectAccessReview."},
        {slice_is(signer, CSR_CLIENT_SIGNER) && is_of_own_component(csr, requested), "selfnodecomponent",
         "Auto approving node component client certificate after SubjectAccessReview."},
    };
    struct plan_review reviews[ARRAY_LEN(rows)];
    size_t n = 0;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].applies)
            reviews[n++] = (struct plan_review){
                question(plan->doc, csr, rows[i].subresource),
                approved(v, plan->doc, csr, serving != NULL ? serving : "AutoApproved", rows[i].message)};
    if (n == 0)
        return;
    plan_update(plan, CSRS, o->namespace, o->name, "approval", reviews[0].body);
    plan_if_allowed(plan, reviews, n);
    plan->again_ms = ASK_AGAIN_MS;
}

static void approving_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, CSRS, key);
    const struct json *csr = o == NULL || o->deleting ? NULL : object_tree(o, plan->doc);
    struct buf pem = {0};
    struct pki_csr requested;
    if (csr == NULL || csr_is_issued(csr) || csr_is(csr, "Approved") || csr_is(csr, "Denied") ||
        !csr_signer_is_ours(json_string_at(csr, "spec.signerName")))
        return;
    const bool is_valid =
        csr_read(csr, &plan->arena, &pem, &requested, NULL) == 0 && csr_validate(csr, &requested, NULL) == 0;
    if (is_valid && takes_master_name(v, plan, csr, &requested))
        deny_name(v, plan, o, csr);
    else if (is_valid)
        approve(v, plan, o, csr, &requested);
    buf_release(&pem);
}

const struct controller controller_csr_approving = {
    .name = "csr-approving",
    .watches = approving_watches,
    .reconcile = approving_reconcile,
};
