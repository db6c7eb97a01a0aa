/* Authorizes requests, and holds the fixed rules of the system's own users. Rules are additive: one matching row
 * allows a request. "*" matches everything. */
#include "common/base.h"

#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/fields/kind.h"
#include "apiserver/fields/limits.h"
#include "apiserver/fields/print/pod_network.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/kube/archive_api.h"
#include "common/kube/selector.h"

struct rule {
    const char *user, *group;      /* NULL: any; a trailing '*' matches a prefix */
    const char *resources, *verbs; /* comma-separated, "pods/status", "*" */
    const char *api_groups;        /* comma-separated, the core group empty; NULL: any */
    const char *namespace;         /* NULL: any */
    const char *paths;             /* non-resource; a trailing '*' matches a prefix */
};

#define INGRESS_GROUPS "networking.k8s.io,gateway.networking.k8s.io"
#define READ "get,list,watch"
#define WRITE "create,update,patch,delete,deletecollection,get,list,watch"

static const struct rule rules[] = {
    {.group = "system:masters", .resources = "*", .verbs = "*", .paths = "/*"},
    {.user = "system:kube-controller-manager", .resources = "*", .verbs = READ, .paths = "/api,/apis"},
    {.user = "system:kube-controller-manager",
     .resources = "*",
     .verbs = "update,patch,delete,deletecollection"}, /* garbage collection, namespace deletion */
    {.user = "system:kube-controller-manager",
     .verbs = WRITE,
     .resources = "pods,pods/status,replicasets,replicasets/status,deployments,deployments/status,deployments/"
                  "scale,events,leases,"
                  "nodes,nodes/status,namespaces,namespaces/status,namespaces/finalize,configmaps,services,services/"
                  "status,endpoints,"
                  "endpointslices,secrets,serviceaccounts,serviceaccounts/token,replicationcontrollers,"
                  "replicationcontrollers/status,replicationcontrollers/scale,replicasets/scale,podtemplates,"
                  "controllerrevisions,roles,clusterroles,rolebindings,clusterrolebindings,pods/eviction,jobs,"
                  "persistentvolumeclaims,persistentvolumes,volumeattachments,resourceclaims"},
    {.user = "system:kube-controller-manager",
     .resources = "clusterroles",
     .verbs = "escalate"}, /* their aggregation */
    {.user = "system:kube-controller-manager", .resources = "signers", .verbs = "approve,attest,sign"},
    {.user = "system:kube-controller-manager", .resources = "clustertrustbundles", .verbs = "create"},
    {.user = "system:kube-controller-manager",
     .verbs = "create",
     .resources = "tokenreviews,subjectaccessreviews,localsubjectaccessreviews"},
    {.user = "system:kube-proxy",
     .api_groups = ",discovery.k8s.io,networking.k8s.io",
     .resources = "services,endpointslices,endpoints,nodes,namespaces,pods,networkpolicies",
     .verbs = "list,watch"},
    {.user = "system:kube-proxy", .api_groups = "", .resources = "nodes", .verbs = "get"},
    {.user = "system:kube-proxy", .api_groups = "", .resources = "events", .verbs = "create,update,patch"},
    {.user = "keelson-ingress",
     .api_groups = ",discovery.k8s.io,apiextensions.k8s.io," INGRESS_GROUPS,
     .resources = "ingresses,ingressclasses,services,endpointslices,secrets,nodes,customresourcedefinitions,"
                  "gatewayclasses,gateways,httproutes,grpcroutes,tlsroutes,referencegrants,backendtlspolicies,"
                  "namespaces,configmaps",
     .verbs = "list,watch"},
    {.user = "keelson-ingress",
     .api_groups = INGRESS_GROUPS,
     .resources = "ingresses/status,gatewayclasses/status,gateways/status,httproutes/status,grpcroutes/status,"
                  "tlsroutes/status,backendtlspolicies/status",
     .verbs = "patch"},
    {.user = "keelson-ingress",
     .api_groups = ",discovery.k8s.io",
     .resources = "services,endpointslices",
     .verbs = "create,patch"},
    {.user = "keelson-ingress",
     .api_groups = "," INGRESS_GROUPS,
     .resources = "ingressclasses,gatewayclasses,events",
     .verbs = "create"},
    {.user = "system:kube-scheduler",
     .api_groups = ",apps,policy,storage.k8s.io",
     .resources = "pods,nodes,namespaces,services,replicationcontrollers,replicasets,persistentvolumeclaims,"
                  "persistentvolumes,storageclasses,csinodes,csidrivers,csistoragecapacities,poddisruptionbudgets,"
                  "volumeattachments",
     .verbs = READ},
    {.user = "system:kube-scheduler",
     .api_groups = "",
     .resources = "persistentvolumeclaims,persistentvolumes,pods/status,events",
     .verbs = "update,patch"},
    {.user = "system:kube-scheduler", .api_groups = "", .resources = "pods/binding,bindings,events", .verbs = "create"},
    {.user = "system:kube-scheduler", .api_groups = "", .resources = "pods", .verbs = "delete"},
    {.user = "system:kube-scheduler", .api_groups = "", .resources = "pods/finalizers", .verbs = "update"},
    {.user = "system:kube-scheduler",
     .api_groups = "resource.k8s.io",
     .resources = "deviceclasses,devicetaintrules,resourceslices,resourceclaims",
     .verbs = READ},
    {.user = "system:kube-scheduler",
     .api_groups = "resource.k8s.io",
     .resources = "resourceclaims",
     .verbs = "create,delete"},
    {.user = "system:kube-scheduler",
     .api_groups = "resource.k8s.io",
     .resources = "resourceclaims,resourceclaims/status,resourceclaims/binding",
     .verbs = "update,patch"},
    {.user = "system:kube-scheduler",
     .api_groups = "coordination.k8s.io",
     .namespace = "kube-system",
     .resources = "leases",
     .verbs = "create,update,patch," READ},
    {.verbs = "get", .paths = "/healthz,/healthz/*,/livez,/livez/*,/readyz,/readyz/*,/version,/version/"},
    {.group = "system:authenticated", .verbs = "get", .paths = ARCHIVE_CHANGES_PATH}, /* it authorizes each change */
    {.verbs = "get", .paths = "/ui,/ui/*"}, /* static files without cluster data */
};

static struct json *credential_id(const struct net_peer *peer, struct json_doc *d)
{
    char text[sizeof "X509SHA256=" + sizeof peer->fingerprint] = "X509SHA256=";
    struct json *extra = json_new_object(d), *list = json_new_array(d);
    memcpy(text + strlen(text), peer->fingerprint, sizeof peer->fingerprint);
    json_append(list, json_new_str(d, text));
    json_set(d, extra, "authentication.kubernetes.io/credential-id", list);
    return extra;
}

void user_from_peer(const struct net_peer *peer, struct json_doc *d, struct user *ret)
{
    bool named = peer != NULL && peer->common_name[0] != '\0';
    *ret = (struct user){.name = named ? slice_str(peer->common_name) : SLICE("system:anonymous")};
    if (named && peer->uid[0] != '\0')
        ret->uid = slice_str(peer->uid);
    for (size_t i = 0; named && i < peer->organization_count; i++)
        user_add_group(ret, d, slice_str(peer->organizations[i]));
    if (!named)
        user_add_group(ret, d, SLICE("system:unauthenticated"));
    if (named && peer->fingerprint[0] != '\0')
        ret->extra = credential_id(peer, d);
}

void attributes_resource(const struct attributes *a, struct buf *out)
{
    buf_printf(out, "%.*s%s%.*s", SLICE_ARGS(a->resource), a->subresource.size > 0 ? "/" : "",
               SLICE_ARGS(a->subresource));
}

static bool pattern_fits(struct slice pattern, struct slice value)
{
    if (pattern.size > 0 && pattern.data[pattern.size - 1] == '*')
        return slice_has_prefix(value, slice_of(pattern.data, pattern.size - 1));
    return slice_equal(pattern, value);
}

static bool listed(const char *patterns, struct slice value)
{
    struct slice rest = slice_str(patterns);
    while (patterns != NULL && rest.data != NULL) {
        if (pattern_fits(slice_cut(&rest, ','), value))
            return true;
    }
    return false;
}

static bool rule_fits(const struct rule *rule, const struct user *u, const struct attributes *a, struct slice resource)
{
    if (rule->user != NULL && !pattern_fits(slice_str(rule->user), u->name))
        return false;
    if (rule->group != NULL && !user_in_group(u, slice_str(rule->group)))
        return false;
    if (!listed(rule->verbs, a->verb))
        return false;
    if (rule->api_groups != NULL && !listed(rule->api_groups, a->group))
        return false;
    if (rule->namespace != NULL && !slice_is(a->namespace, rule->namespace))
        return false;
    return a->is_resource ? listed(rule->resources, resource) : listed(rule->paths, a->path);
}

bool authz_system(const struct user *u, const struct attributes *a)
{
    SCOPED(buf_release) struct buf resource = {0};
    bool allowed = false;
    attributes_resource(a, &resource);
    for (size_t i = 0; i < ARRAY_LEN(rules) && !allowed; i++)
        allowed = rule_fits(&rules[i], u, a, buf_slice(&resource));
    return allowed;
}

bool authorizer_allows(const struct authorizer *z, const struct user *u, const struct attributes *a, struct buf *reason)
{
    struct ruling r = {.brief = reason == NULL};
    bool allowed = modes_decide(z, u, a, &r) == DECISION_YES;
    if (reason != NULL && allowed)
        buf_append_slice(reason, buf_slice(&r.reason));
    ruling_release(&r);
    return allowed;
}

bool authorizer_may_read(const struct authorizer *z, const struct user *u, const char *verb, const struct kind *k,
                         struct slice namespace, struct slice name)
{
    struct attributes a = {.is_resource = true,
                           .verb = slice_str(verb),
                           .group = slice_str(k == NULL ? "*" : k->group),
                           .version = slice_str(k == NULL ? "*" : k->version),
                           .resource = slice_str(k == NULL ? "*" : k->plural),
                           .namespace = k == NULL || k->namespaced ? namespace : SLICE(""),
                           .name = name};
    return authorizer_allows(z, u, &a, NULL);
}

static int refuse(const struct user *u, const struct route *r, const struct attributes *a, const char *why,
                  struct failure *f)
{
    f->bare_details = !a->is_resource;
    if (!a->is_resource)
        return failure_set(f, ERR_FORBIDDEN, "forbidden: User \"%.*s\" cannot %s path \"%.*s\"%s", SLICE_ARGS(u->name),
                           a->verb.data, SLICE_ARGS(a->path), why);
    SCOPED(buf_release) struct buf about = {0}, resource = {0}, where = {0};
    attributes_resource(a, &resource);
    buf_printf(&about, "%.*s", SLICE_ARGS(a->resource));
    if (a->group.size > 0)
        buf_printf(&about, ".%.*s", SLICE_ARGS(a->group));
    if (a->name.size > 0)
        buf_printf(&about, " \"%.*s\"", SLICE_ARGS(a->name));
    if (a->namespace.size > 0)
        buf_printf(&where, " in the namespace \"%.*s\"", SLICE_ARGS(a->namespace));
    else
        buf_append_str(&where, " at the cluster scope");
    failure_about(f, r->kind, a->name);
    return failure_set(f, ERR_FORBIDDEN,
                       "%s is forbidden: User \"%.*s\" cannot %s resource \"%s\" in API group \"%.*s\"%s%s", about.data,
                       SLICE_ARGS(u->name), a->verb.data, resource.data, SLICE_ARGS(a->group), where.data, why);
}

/* Every node runs a netproxy, which needs the addresses and labels of all pods but must not see their variables. Only a
 * role can grant this, so that no webhook is asked about a subresource that Kubernetes does not have. */
static bool may_read_pod_network(const struct authorizer *z, const struct user *u, const struct route *r,
                                 const struct attributes *a)
{
    struct attributes part = *a;
    part.subresource = SLICE(POD_NETWORK_SUBRESOURCE);
    return a->is_resource && r->about == ABOUT_NOTHING && a->group.size == 0 && slice_is(a->resource, "pods") &&
           a->subresource.size == 0 && r->name.size == 0 && (slice_is(a->verb, "list") || slice_is(a->verb, "watch")) &&
           rbac_allows(z->rbac, u, &part, NULL) && authorizer_allows(z, u, &part, NULL);
}

static int authorize_attributes(const struct authorizer *z, const struct user *u, const struct route *r,
                                const struct attributes *a, struct ruling *ruling, struct failure *f)
{
    SCOPED(buf_release) struct buf why = {0};
    enum decision decision = modes_decide(z, u, a, ruling);
    int code = 0;
    buf_append(&why, "", 0);
    if (ruling->reason.size > 0)
        buf_printf(&why, ": %s", ruling->reason.data);
    /* A mode that might have allowed the request failed. */
    if (decision != DECISION_YES && ruling->error.size > 0)
        code = failure_set(f, ERR_INTERNAL, "Internal Server Error: \"%.*s\": %s", SLICE_ARGS(a->path),
                           ruling->error.data);
    else if (decision == DECISION_NONE && may_read_pod_network(z, u, r, a))
        ruling->pod_network = true;
    else if (decision != DECISION_YES)
        code = refuse(u, r, a, why.data, f);
    return code;
}

static struct slice required(const struct selector *fields, const char *label)
{
    const char *value = selector_required(fields, label);
    return value == NULL ? (struct slice){NULL, 0} : slice_str(value);
}

int authorize(const struct authorizer *z, const struct user *u, const struct route *r, const struct http_request *q,
              struct ruling *ruling, struct failure *f)
{
    return authorize_verb(z, u, r, q, route_verb_name(r), ruling, f);
}

int authorize_verb(const struct authorizer *z, const struct user *u, const struct route *r,
                   const struct http_request *q, const char *verb, struct ruling *ruling, struct failure *f)
{
    struct attributes a = {.is_resource = r->is_resource,
                           .verb = slice_str(verb),
                           .group = r->group,
                           .version = r->version,
                           .resource = r->resource,
                           .subresource = r->subresource,
                           .namespace = r->namespace,
                           .name = r->name,
                           .path = q->path};
    struct selector fields = {0}, labels = {0};
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice text;
    bool lists = r->verb == ROUTE_LIST || r->verb == ROUTE_WATCH;
    bool many = r->is_resource && r->name.size == 0 && (lists || r->verb == ROUTE_DELETECOLLECTION);
    /* An invalid selector is ignored here. The handler rejects it. */
    if (many && http_query_get(q->query, "fieldSelector", &scratch, &text) && text.size <= SELECTOR_BYTES_MAX &&
        selector_parse_fields(text, &fields, NULL) == 0) {
        a.fields = &fields;
        a.name = lists ? required(&fields, "metadata.name") : a.name;
        a.selected_node = required(&fields, "spec.nodeName");
    }
    buf_reset(&scratch);
    if (many && modes_have(&z->modes, "Webhook") && http_query_get(q->query, "labelSelector", &scratch, &text) &&
        text.size <= SELECTOR_BYTES_MAX && selector_parse_labels(text, &labels, NULL) == 0)
        a.labels = &labels;
    int code = authorize_attributes(z, u, r, &a, ruling, f);
    selector_release(&fields);
    selector_release(&labels);
    return code;
}
