/* Ways around authorization and admission, and what keelson's own endpoints show to whom. The statuses of Kubernetes'
 * endpoints are those of kube-apiserver 1.34: tests/differential/rights sends the same requests to it. */
#define FIXTURE_TOKENS true
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/cache/basis.h"
#include "tests/support/api/api_expect.h"

#include "apiserver/request/request.h"
#include "common/encoding/base64.h"
#include "tests/support/api/csr_samples.h"
#include "tests/support/api/fake_http.h"

#define NS "/api/v1/namespaces/default"
#define RBAC "/apis/rbac.authorization.k8s.io/v1"
#define ROLES RBAC "/namespaces/default/roles"
#define BINDINGS RBAC "/namespaces/default/rolebindings"
#define ADMISSION "/apis/admissionregistration.k8s.io/v1"
#define BLOCKERS "/keelson.io/v1/blockers"
#define CHANGES "/keelson.io/v1/changes"
#define DECISION "/keelson.io/v1/decision"

#define NAMED(name) "{'metadata':{'name':'" name "'}}"
#define RULE(groups, resources, verbs) "{'apiGroups':[" groups "],'resources':[" resources "],'verbs':[" verbs "]}"
#define ROLE(name, rules) "{'metadata':{'name':'" name "'},'rules':[" rules "]}"
#define BINDING(name, kind, role, user)                                                                                \
    "{'metadata':{'name':'" name "'},'roleRef':{'kind':'" kind "','name':'" role                                       \
    "'},'subjects':[{'kind':'User','name':'" user "'}]}"
#define CREATE(path, body) {"POST " path, body, 201, ""}
#define GRANT(user, rules)                                                                                             \
    CREATE(RBAC "/clusterroles", ROLE(user, rules)),                                                                   \
        CREATE(RBAC "/clusterrolebindings", BINDING(user, "ClusterRole", user, user))
#define CONTAINERS "'containers':[{'name':'c','image':'i'}]"

/* --- requests --- */

struct request {
    const char *user; /* NULL: an administrator. A node gets its group */
    const char *as_user, *as_group;
    const char *address; /* of the connection */
    struct http_header header;
};

/* Returns the status. `ret_body` (may be NULL) is the caller's to free. */
static int send_as(struct fixture *f, struct request who, const char *line, const char *body, char **ret_body)
{
    struct client c = {.status = 0};
    char *sent = quoted(body);
    if (who.user != NULL)
        (void)snprintf(c.peer.common_name, sizeof c.peer.common_name, "%s", who.user); /* fits */
    if (who.user != NULL && slice_has_prefix(slice_str(who.user), SLICE("system:node:")))
        memcpy(c.peer.organizations[c.peer.organization_count++], "system:nodes", 13);
    if (who.address != NULL)
        (void)snprintf(c.peer.address, sizeof c.peer.address, "%s", who.address); /* fits */
    if (who.header.name.size > 0)
        c.headers[c.header_count++] = who.header;
    if (who.as_user != NULL)
        c.headers[c.header_count++] = (struct http_header){SLICE("Impersonate-User"), slice_str(who.as_user)};
    if (who.as_group != NULL)
        c.headers[c.header_count++] = (struct http_header){SLICE("Impersonate-Group"), slice_str(who.as_group)};
    client_send(f, &c, line, "application/json", strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                slice_str(sent));
    direct_run_ms(&f->d, 50);
    assert_true(c.ended);
    if (ret_body != NULL)
        *ret_body = mem_strdup(c.answer.data);
    const int status = c.status;
    client_release(&c);
    mem_free(sent);
    return status;
}

/* A string of the response to an administrator's request. The caller frees it. */
static char *field_of(struct fixture *f, const char *line, const char *body, const char *path)
{
    struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    char *text = NULL;
    assert_in_range(send_as(f, (struct request){0}, line, body, &text), 200, 201);
    assert_ok(json_parse(d, slice_str(text), &o, NULL));
    char *value = mem_slice_dup(json_string_at(o, path));
    json_doc_free(d);
    mem_free(text);
    return value;
}

static void expect_as(struct fixture *f, struct request who, const char *line, const char *body, int status,
                      const char *text)
{
    char *got = NULL, *wanted = quoted(text);
    const int code = send_as(f, who, line, body, &got);
    const bool absent = wanted[0] == '!'; /* "!text": the response must not have it */
    if (code != status || (strstr(got, wanted + absent) == NULL) != absent)
        fail_msg("%s %s\n  wanted %d %s\n  got %d %s", line, body, status, wanted, code, got);
    mem_free(got);
    mem_free(wanted);
}

#define EXPECT(f, ...)                                                                                                 \
    do {                                                                                                               \
        static const struct expectation table[] = {__VA_ARGS__};                                                       \
        expect_all(f, table, ARRAY_LEN(table));                                                                        \
    } while (0)

/* --- RBAC --- */

static void a_user_named_star_is_one_user(void **state)
{
    EXPECT(*state, CREATE(BINDINGS, BINDING("star", "ClusterRole", "edit", "*")),
           {"alice GET " NS "/secrets", "", 403, ""});
}

static void an_empty_subresource_matches_nothing(void **state)
{
    EXPECT(*state, GRANT("alice", RULE("''", "'*/','secrets/'", "'list'")), {"alice GET " NS "/secrets", "", 403, ""});
}

static void an_empty_name_matches_only_requests_without_one(void **state)
{
    EXPECT(*state,
           GRANT("alice",
                 "{'apiGroups':[''],'resources':['configmaps'],'resourceNames':[''],'verbs':['create','delete']}," RULE(
                     "'rbac.authorization.k8s.io'", "'roles'", "'create'")),
           {"alice POST " NS "/configmaps", NAMED("a"), 201, ""}, {"alice DELETE " NS "/configmaps/a", "", 403, ""},
           {"alice POST " ROLES, ROLE("more", RULE("''", "'configmaps'", "'delete'")), 403, "not currently held"});
}

static void names_that_differ_after_a_nul_are_two_roles(void **state)
{
    EXPECT(*state, CREATE(ROLES, ROLE("r", RULE("''", "'pods'", "'list'"))),
           CREATE(ROLES, ROLE("r\\u0000x", RULE("''", "'secrets'", "'list'"))),
           CREATE(RBAC "/clusterroles", ROLE("r", RULE("''", "'services'", "'list'"))),
           CREATE(RBAC "/clusterroles", ROLE("r\\u0000x", RULE("''", "'secrets'", "'list'"))),
           CREATE(BINDINGS, BINDING("a", "Role", "r", "alice")),
           CREATE(BINDINGS, BINDING("b", "ClusterRole", "r", "alice")),
           CREATE(BINDINGS, BINDING("c", "Role", "r\\u0000x", "bob")), {"alice GET " NS "/secrets", "", 403, ""},
           {"alice GET " NS "/pods", "", 200, ""}, {"alice GET " NS "/services", "", 200, ""},
           {"bob GET " NS "/secrets", "", 200, ""}, {"bob GET " NS "/pods", "", 403, ""});
}

static void a_change_parses_only_the_changed_role(void **state)
{
    struct fixture *f = *state;
    struct rbac *rbac = f->api->authorizer->rbac;
    struct basis read = {.count = 0};
    EXPECT(f, CREATE(ROLES, ROLE("a", RULE("''", "'pods'", "'list'"))),
           CREATE(ROLES, ROLE("c", RULE("''", "'pods'", "'list'"))),
           CREATE(BINDINGS, BINDING("a", "Role", "a", "alice")), {"alice GET " NS "/pods", "", 200, ""});
    const struct json *role = rbac_role_rules(rbac, &read, SLICE("Role"), SLICE("default"), SLICE("c"));
    const struct json *view = rbac_role_rules(rbac, &read, SLICE("ClusterRole"), SLICE(""), SLICE("view"));
    EXPECT(f, CREATE(ROLES, NAMED("b")), {"PATCH " ROLES "/a", "{'rules':null}", 200, ""},
           {"alice GET " NS "/pods", "", 403, ""}, {"DELETE " ROLES "/a", "", 200, ""},
           {"alice GET " NS "/pods", "", 403, "not found"});
    assert_ptr_equal(rbac_role_rules(rbac, &read, SLICE("Role"), SLICE("default"), SLICE("c")), role);
    assert_ptr_equal(rbac_role_rules(rbac, &read, SLICE("ClusterRole"), SLICE(""), SLICE("view")), view);
    basis_release(&read);
}

static void bindings_of_many_namespaces_come_and_go(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 40; i++) {
        char *namespace = mem_printf(NAMED("n%d"), i),
             *bind = mem_printf("POST " RBAC "/namespaces/n%d/rolebindings", i);
        char *list = mem_printf("alice GET /api/v1/namespaces/n%d/pods", i);
        char *unbind = mem_printf("DELETE " RBAC "/namespaces/n%d/rolebindings/b", i);
        expect(f, "POST /api/v1/namespaces", namespace, 201, "");
        expect(f, bind, BINDING("b", "ClusterRole", "view", "alice"), 201, "");
        expect(f, list, "", 200, "");
        if (i > 0)
            expect(f, unbind, "", 200, "");
        mem_free(namespace);
        mem_free(bind);
        mem_free(list);
        mem_free(unbind);
    }
    expect(f, "alice GET /api/v1/namespaces/n0/pods", "", 200, "");
    expect(f, "alice GET /api/v1/namespaces/n1/pods", "", 403, "");
    expect(f, "alice GET /api/v1/namespaces/n39/pods", "", 403, "");
}

static void namespaces_are_in_no_namespace(void **state)
{
    EXPECT(*state, CREATE(BINDINGS, BINDING("a", "ClusterRole", "cluster-admin", "alice")),
           {"alice GET " NS, "", 200, ""}, {"alice GET " NS "/namespaces", "", 404, ""},
           {"alice GET " NS "/namespaces?watch=1", "", 404, ""}, {"alice GET " NS "/namespaces/default", "", 404, ""},
           {"alice GET /api/v1/watch/namespaces/default/namespaces", "", 404, ""},
           {"alice POST " NS "/namespaces", NAMED("mine"), 404, ""}, {"alice GET " NS "/nodes", "", 404, ""});
}

/* prometheus-operator asks this way before it starts its controllers. */
static void a_review_may_join_resource_and_subresource(void **state)
{
#define REVIEW(user, attributes, allowed)                                                                              \
    {user " POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews",                                              \
     "{'spec':{'resourceAttributes':{'verb':'update'," attributes "}}}", 201, "'allowed':" allowed}
    EXPECT(*state, GRANT("alice", RULE("''", "'pods/status'", "'update'")),
           GRANT("bob", RULE("''", "'pods','*/status'", "'update'")),
           REVIEW("alice", "'resource':'pods/status'", "true"), REVIEW("alice", "'resource':'pods/log'", "false"),
           REVIEW("alice", "'resource':'pods/status','subresource':'log'", "false"),
           REVIEW("bob", "'resource':'pods/status'", "false"));
#undef REVIEW
}

static void a_review_passes_its_selectors_on(void **state)
{
#define REVIEW(verb, selector, allowed)                                                                                \
    {"POST /apis/authorization.k8s.io/v1/subjectaccessreviews",                                                        \
     "{'spec':{'user':'system:node:n1','groups':['system:nodes'],'resourceAttributes':{'verb':'" verb                  \
     "','resource':'pods'," selector "}}}",                                                                            \
     201, "'allowed':" allowed}
#define ON_NODE(how, node)                                                                                             \
    "'fieldSelector':{'requirements':[{'key':'spec.nodeName','operator':'" how "','values':['" node "']}]}"
    EXPECT(*state, REVIEW("list", ON_NODE("In", "n1"), "true"), REVIEW("list", ON_NODE("NotIn", "n1"), "false"),
           REVIEW("list", ON_NODE("In", "n1,a=b"), "false"), REVIEW("get", ON_NODE("In", "n1"), "false"),
           {"POST /apis/authorization.k8s.io/v1/subjectaccessreviews",
            "{'spec':{'user':'u','resourceAttributes':{'fieldSelector':{'requirements':[{'operator':'In',"
            "'values':['n1']}]}}}}",
            422, "fieldSelector.requirements[0].key: Required value"},
           REVIEW("watch", "'fieldSelector':{'rawSelector':'spec.nodeName=n1'}", "true"),
           REVIEW("watch", "'fieldSelector':{'rawSelector':'spec.nodeName=n1,a'}", "false"),
           REVIEW("list",
                  "'labelSelector':{'requirements':[{'key':'a','operator':'Exists'},{'key':'b','operator':'New'}]}",
                  "false"));
#undef REVIEW
}

static void create_does_not_allow_a_get_of_exec(void **state)
{
    EXPECT(*state, GRANT("alice", RULE("''", "'pods/exec'", "'create'")),
           {"alice GET " NS "/pods/p/exec", "", 403, "cannot get resource"});
}

static void get_does_not_allow_exec(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, GRANT("alice", RULE("''", "'*'", "'get'")), GRANT("bob", RULE("''", "'pods/exec'", "'get','create'")),
           {"alice GET " NS "/pods/p/exec", "", 403, "cannot create resource"},
           {"alice GET " NS "/pods/p/attach", "", 403, "cannot create resource"},
           {"alice GET " NS "/pods/p/portforward", "", 403, "cannot create resource"},
           {"alice GET " NS "/pods/p/log", "", 404, ""}, {"bob GET " NS "/pods/p/exec", "", 400, "at least 1 command"});
}

static void constrained_impersonation(void **state)
{
    struct fixture *f = *state;
    const struct request bob = {.user = "alice", .as_user = "bob"},
                         node = {.user = "alice", .as_user = "system:node:n1"};
#define ON(resources, verbs) RULE("''", resources, verbs) ","
#define WHOM(resources, mode, names)                                                                                   \
    "{'apiGroups':['authentication.k8s.io'],'resources':[" resources "],'verbs':['impersonate:" mode                   \
    "'],'resourceNames':[" names "]}"
    EXPECT(
        f, GRANT("bob", RULE("''", "'pods','secrets'", "'list'")),
        GRANT("alice",
              ON("'pods','nodes'", "'impersonate-on:user-info:list'")
                  ON("'services'", "'impersonate-on:arbitrary-node:list','impersonate-on:associated-node:get'") ON(
                      "'services'", "'impersonate-on:serviceaccount:list'")
                      WHOM("'users','groups'", "user-info", "'bob','dev','system:masters','system:node:n1'") "," WHOM(
                          "'nodes'", "arbitrary-node", "'n1'") "," WHOM("'nodes'", "associated-node",
                                                                        "") "," WHOM("'serviceaccounts'",
                                                                                     "serviceaccount", "'robot'")));
    expect_as(f, bob, "GET " NS "/pods", "", 200, "");
    expect_as(f, bob, "GET " NS "/secrets", "", 403, "User \\'alice\\' cannot impersonate");
    expect_as(f, bob, "GET /api/v1/nodes", "", 403, "User \\'bob\\' cannot list");
    expect_as(f, (struct request){.user = "alice", .as_user = "carol"}, "GET " NS "/pods", "", 403,
              "cannot impersonate:user-info");
    expect_as(f, (struct request){.user = "alice", .as_user = "bob", .as_group = "dev"}, "GET " NS "/pods", "", 200,
              "");
    expect_as(f, (struct request){.user = "alice", .as_user = "bob", .as_group = "system:masters"}, "GET " NS "/pods",
              "", 403, "impersonating the system:masters group is not allowed");
    expect_as(f, node, "GET " NS "/services", "", 200, ""); /* as a member of system:nodes */
    expect_as(f, node, "GET " NS "/pods", "", 403, "User \\'alice\\' cannot impersonate");
    expect_as(f, node, "GET " NS "/services/kubernetes", "", 403,
              "User \\'alice\\' cannot impersonate"); /* she is on no node */
    expect_as(f, (struct request){.user = "alice", .as_user = "system:node:n2"}, "GET " NS "/services", "", 403,
              "cannot impersonate:arbitrary-node");
    expect_as(f, (struct request){.user = "alice", .as_user = "system:serviceaccount:default:robot"},
              "GET " NS "/services", "", 403, "default:robot\\' cannot list");
}

/* Without a client certificate, which would take precedence over the token. */
static int list_services_as(struct fixture *f, const char *authorization, const char *user)
{
    struct client c = {
        .headers = {{SLICE("Authorization"), slice_str(authorization)}, {SLICE("Impersonate-User"), slice_str(user)}}};
    c.x.ops = &client_ops;
    c.x.request = (struct http_request){
        .method = SLICE("GET"), .path = SLICE(NS "/services"), .headers = c.headers, .header_count = 2};
    api_handle(f->api, &c.x);
    direct_run_ms(&f->d, 50);
    const int status = c.status;
    client_release(&c);
    return status;
}

static void a_pod_impersonates_only_its_own_node(void **state)
{
    struct fixture *f = *state;
    /* The token names the node even before its Node exists. */
    EXPECT(
        f, CREATE(NS "/serviceaccounts", NAMED("default")),
        CREATE(NS "/pods", "{'metadata':{'name':'p'},'spec':{'nodeName':'n1'," CONTAINERS "}}"),
        CREATE(RBAC "/clusterroles", ROLE("r", ON("'services'", "'impersonate-on:associated-node:list'")
                                                   WHOM("'nodes'", "associated-node", ""))),
        CREATE(RBAC "/clusterrolebindings", BINDING("r", "ClusterRole", "r", "system:serviceaccount:default:default")));
    char *token = field_of(f, "POST " NS "/serviceaccounts/default/token",
                           "{'spec':{'boundObjectRef':{'apiVersion':'v1','kind':'Pod','name':'p'}}}", "status.token");
    char *bearer = mem_printf("Bearer %s", token);
    assert_int_equal(list_services_as(f, bearer, "system:node:n1"), 200);
    assert_int_equal(list_services_as(f, bearer, "system:node:n2"), 403);
    mem_free(bearer);
    mem_free(token);
}

static void a_policy_needs_the_right_to_read_its_parameters(void **state)
{
#define WITH_PARAMS(kind)                                                                                              \
    "{'metadata':{'name':'p'},'spec':{'paramKind':{'apiVersion':'v1','kind':'" kind "'},'reinvocationPolicy':'Never'," \
    "'matchConstraints':{'resourceRules':[{'apiGroups':[''],'apiVersions':['v1'],'operations':['CREATE'],'resources':" \
    "['pods']}]},"                                                                                                     \
    "'mutations':[{'patchType':'ApplyConfiguration','applyConfiguration':{'expression':'Object{}'}}]}}"
#define WITH_REF(ref)                                                                                                  \
    "{'metadata':{'name':'b'},'spec':{'policyName':'p','paramRef':{" ref ",'parameterNotFoundAction':'Allow'}}}"
    EXPECT(
        *state,
        GRANT("alice",
              RULE("'admissionregistration.k8s.io'", "'*'", "'create'") "," RULE("''", "'configmaps'", "'get'")),
        {"alice POST " ADMISSION "/mutatingadmissionpolicies", WITH_PARAMS("Secret"), 422, "spec.paramKind: Forbidden"},
        {"alice POST " ADMISSION "/mutatingadmissionpolicies", WITH_PARAMS("ConfigMap"), 201, ""},
        {"alice POST " ADMISSION "/mutatingadmissionpolicybindings", WITH_REF("'selector':{}"), 422,
         "spec.paramRef: Forbidden"},
        {"alice POST " ADMISSION "/mutatingadmissionpolicybindings", WITH_REF("'name':'c'"), 201, ""});
}

#define SLICES "/apis/resource.k8s.io/v1/resourceslices"
#define CLAIMS "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims"
#define SLICE_OF(node)                                                                                                 \
    "{'metadata':{'name':'" node "'},'spec':{'driver':'gpu.example','nodeName':'" node                                 \
    "','pool':{'name':'p','generation':1,'resourceSliceCount':1}}}"

static void a_node_has_its_own_slices_and_claims(void **state)
{
    struct fixture *f = *state;
    const struct request n1 = {.user = "system:node:n1"};
    EXPECT(f, CREATE(SLICES, SLICE_OF("n2")), CREATE(NS "/serviceaccounts", NAMED("default")),
           CREATE(NS "/pods",
                  "{'metadata':{'name':'p'},'spec':{'nodeName':'n1','resourceClaims':[{'name':'a','resourceClaimName':"
                  "'named'},{'name':'b','resourceClaimTemplateName':'t'}]," CONTAINERS "}}"));
    expect_as(f, n1, "POST " SLICES, SLICE_OF("n1"), 201, "");
    expect_as(f, n1, "POST " SLICES, SLICE_OF("n3"), 403, "can only create ResourceSlice with the same NodeName");
    expect_as(f, n1, "GET " SLICES, "", 403, "with nodeName field selector");
    expect_as(f, n1, "DELETE " SLICES "?fieldSelector=spec.nodeName%3Dn2", "", 403, "with nodeName field selector");
    expect_as(f, n1, "DELETE " SLICES "/n2", "", 403, "no relationship found");
    expect_as(f, n1, "PATCH " SLICES "/n1", "{'spec':{'pool':{'generation':2}}}", 200, "");
    expect_as(f, n1, "GET " SLICES "?fieldSelector=spec.nodeName%3Dn1", "", 200, "'name':'n1'");
    expect_as(f, n1, "DELETE " SLICES "?fieldSelector=spec.nodeName%3Dn1", "", 200, "");
    EXPECT(f, {"GET " SLICES "/n1", "", 404, ""}, {"GET " SLICES "/n2", "", 200, ""});
    expect_as(f, n1, "GET " CLAIMS "/named", "", 404, "");
    expect_as(f, n1, "GET " CLAIMS "/made", "", 403, "no relationship found");
    expect_as(f, n1, "PATCH " NS "/pods/p/status",
              "{'status':{'extendedResourceClaimStatus':{'resourceClaimName':'made',"
              "'requestMappings':[{'containerName':'c','resourceName':'a.example/b','requestName':'r'}]}}}",
              403, "cannot update extended");
    EXPECT(f, {"PATCH " NS "/pods/p/status",
               "{'status':{'resourceClaimStatuses':[{'name':'b','resourceClaimName':'made'}]}}", 200, ""});
    expect_as(f, n1, "GET " CLAIMS "/made", "", 404, "");
    expect_as(f, (struct request){.user = "system:node:n2"}, "GET " CLAIMS "/made", "", 403, "no relationship found");
    EXPECT(f, {"DELETE " NS "/pods/p?gracePeriodSeconds=0", "", 200, ""});
    expect_as(f, n1, "GET " CLAIMS "/made", "", 403, "no relationship found");
}

static void only_a_user_is_impersonated_as_a_service_account(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *user, *group;
        int status;
        const char *text;
    } rows[] = {
        {"system:serviceaccount:default:x", NULL, 200, ""},
        {"system:serviceaccount:default:x", "system:serviceaccount:default:x", 403, "resource \\'groups\\'"},
        {"system:serviceaccount:default:x:y", NULL, 403, "resource \\'users\\'"},
        {"system:serviceaccount:default:", NULL, 403, "resource \\'users\\'"},
        {"system:serviceaccount:default", NULL, 403, "resource \\'users\\'"},
    };
    expect(f, "POST " BINDINGS, BINDING("a", "ClusterRole", "edit", "alice"), 201, "");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_as(f, (struct request){.user = "alice", .as_user = rows[i].user, .as_group = rows[i].group}, "GET /api",
                  "", rows[i].status, rows[i].text);
    expect_as(f, (struct request){.as_user = "bob", .as_group = "system:unauthenticated"}, "GET /api", "", 403, "");
}

static void system_users_have_only_what_they_need(void **state)
{
#define LEASES(namespace) "/apis/coordination.k8s.io/v1/namespaces/" namespace "/leases"
    EXPECT(*state, {"system:kube-scheduler POST " LEASES("kube-system"), NAMED("kube-scheduler"), 201, ""},
           {"system:kube-scheduler PATCH " LEASES("kube-system") "/kube-scheduler", "{}", 200, ""},
           {"system:kube-scheduler DELETE " LEASES("kube-node-lease") "/n1", "", 403, ""},
           {"system:kube-scheduler GET /api/v1/configmaps", "", 403, ""},
           {"system:kube-scheduler GET /apis/example.com/v1/pods", "", 403, ""},
           {"system:kube-proxy PUT " LEASES("kube-system") "/kube-scheduler", NAMED("kube-scheduler"), 403, ""},
           {"keelson-ingress GET /apis/example.com/v1/secrets", "", 403, ""},
           {"keelson-ingress GET /api/v1/secrets", "", 200, ""});
}

/* --- escalation --- */

static void labels_of_a_role_are_checked_for_escalation(void **state)
{
#define SECRET_READER "alice PATCH " RBAC "/clusterroles/secrets"
    EXPECT(*state, CREATE(RBAC "/clusterroles", ROLE("secrets", RULE("''", "'secrets'", "'list'"))),
           GRANT("alice", RULE("'rbac.authorization.k8s.io'", "'clusterroles','rolebindings'", "'patch'")),
           CREATE(BINDINGS, BINDING("b", "ClusterRole", "secrets", "bob")),
           {SECRET_READER, "{'metadata':{'labels':{'rbac.authorization.k8s.io/aggregate-to-view':'true'}}}", 403,
            "is attempting to grant RBAC permissions not currently held"},
           {SECRET_READER, "{'metadata':{'annotations':{'a':'b'}}}", 403, "not currently held"},
           {"alice PATCH " BINDINGS "/b", "{'metadata':{'labels':{'a':'b'}}}", 403, "not currently held"},
           {SECRET_READER, "{'metadata':{'finalizers':['example.com/a']}}", 200, ""},
           {SECRET_READER, "{'metadata':{'ownerReferences':[{'apiVersion':'v1','kind':'Node','name':'n','uid':'u'}]}}",
            200, ""},
           {"alice PATCH " RBAC "/clusterroles/view", "{'aggregationRule':null,'rules':null}", 403,
            "must have cluster-admin privileges"});
}

static void a_deletion_is_no_escalation(void **state)
{
    EXPECT(*state, CREATE(ROLES, ROLE("secrets", RULE("''", "'secrets'", "'create'"))),
           CREATE(BINDINGS, BINDING("b", "Role", "absent", "bob")),
           GRANT("alice", RULE("'rbac.authorization.k8s.io'", "'*'", "'delete'")),
           {"alice DELETE " ROLES "/secrets", "{'propagationPolicy':'Foreground'}", 200, "deletionTimestamp"},
           {"alice DELETE " BINDINGS "/b", "{'propagationPolicy':'Orphan'}", 200, "deletionTimestamp"},
           {"system:kube-controller-manager PATCH " ROLES "/secrets", "{'metadata':{'finalizers':null}}", 200, ""},
           {"system:kube-controller-manager PATCH " BINDINGS "/b", "{'metadata':{'finalizers':null}}", 200, ""},
           {"GET " ROLES "/secrets", "", 404, ""});
}

static void append_words(struct buf *out, const char *member, int count)
{
    buf_printf(out, "'%s':[", member);
    for (int i = 0; i < count; i++)
        buf_printf(out, "%s'w%d'", i == 0 ? "" : ",", i);
    buf_append_char(out, ']');
}

static char *large_role(const char *name, int verbs, int groups, int resources)
{
    struct buf out = {0};
    buf_printf(&out, "{'metadata':{'name':'%s'},'rules':[{", name);
    append_words(&out, "verbs", verbs);
    buf_append_char(&out, ',');
    append_words(&out, "apiGroups", groups);
    buf_append_char(&out, ',');
    append_words(&out, "resources", resources);
    buf_append_str(&out, "}]}");
    return out.data;
}

/* `cubic` has 6.4e10 permissions: a check that visits them all does not end within the test's time limit. */
static void the_escalation_check_has_a_limit(void **state)
{
    struct fixture *f = *state;
    char *cubic = large_role("cubic", 4000, 4000, 4000), *small = large_role("small", 20, 20, 20);
    char *wide = large_role("wide", 1, 1, 4000), *copy = large_role("copy", 1, 1, 4000);
    EXPECT(f, CREATE(BINDINGS, BINDING("a", "ClusterRole", "admin", "alice")),
           CREATE(BINDINGS, BINDING("w", "Role", "wide", "alice")),
           CREATE(ROLES, ROLE("all", RULE("'*'", "'*'", "'create'") "," RULE("'w0'", "'*'", "'*'"))),
           CREATE(BINDINGS, BINDING("b", "Role", "all", "bob")),
           {"alice POST " BINDINGS, BINDING("c", "ClusterRole", "admin", "carol"), 201, ""});
    expect(f, "POST " ROLES, wide, 201, "");
    expect(f, "alice POST " ROLES, copy, 403, "too many permissions to compare");
    expect(f, "bob POST " ROLES, copy, 201, "");
    expect(f, "bob POST " ROLES, small, 403, "not currently held");
    expect(f, "bob POST " ROLES, cubic, 403, "");
    mem_free(cubic);
    mem_free(small);
    mem_free(wide);
    mem_free(copy);
}

/* --- nodes --- */

static const struct request n1 = {.user = "system:node:n1"};

static void create_mirror(struct fixture *f, const char *uid, const char *spec, int status, const char *text)
{
    char *body =
        mem_printf("{'metadata':{'name':'m','annotations':{'kubernetes.io/config.mirror':'x'},'ownerReferences':"
                   "[{'apiVersion':'v1','kind':'Node','name':'n1','uid':'%s','controller':true}]},"
                   "'spec':{'nodeName':'n1'," CONTAINERS "%s}}",
                   uid, spec);
    expect_as(f, n1, "POST " NS "/pods", body, status, text);
    mem_free(body);
}

static char *token_request(struct fixture *f, const char *pod, const char *audiences)
{
    char *line = mem_printf("GET " NS "/pods/%s", pod), *uid = field_of(f, line, "", "metadata.uid");
    char *body = mem_printf("{'spec':{'audiences':[%s],'boundObjectRef':{'kind':'Pod','apiVersion':'v1','name':'%s',"
                            "'uid':'%s'}}}",
                            audiences, pod, uid);
    mem_free(line);
    mem_free(uid);
    return body;
}

static void request_token(struct fixture *f, const char *pod, const char *audiences, int status, const char *text)
{
    char *body = token_request(f, pod, audiences);
    expect_as(f, n1, "POST " NS "/serviceaccounts/default/token", body, status, text);
    mem_free(body);
}

static void a_mirror_pod_gives_its_node_no_token(void **state)
{
    struct fixture *f = *state;
    expect(f, "POST " NS "/serviceaccounts", NAMED("default"), 201, "");
    create_mirror(f, "u", "", 404, "nodes \\'n1\\' not found");
    char *uid = field_of(f, "POST /api/v1/nodes", NAMED("n1"), "metadata.uid");
    create_mirror(f, "u", "", 403, "UID mismatch");
    create_mirror(f, uid, ",'volumes':[{'name':'v','csi':{'driver':'d'}}]", 403, "reference csidrivers");
    create_mirror(f, uid, "", 201, "");
    request_token(f, "m", "", 403, "no relationship found");
    char *body = token_request(f, "m", "");
    expect(f, "POST " NS "/serviceaccounts/default/token", body, 400, "different serviceaccount name");
    mem_free(body);
    mem_free(uid);
}

static void a_node_gets_only_the_audiences_of_the_pod(void **state)
{
#define DRIVER(name) "{'metadata':{'name':'" name "'},'spec':{'tokenRequests':[{'audience':'of-" name "'}]}}"
#define STORAGE "'accessModes':['ReadWriteOnce'],"
    struct fixture *f = *state;
    EXPECT(f, CREATE(NS "/serviceaccounts", NAMED("default")),
           CREATE("/apis/storage.k8s.io/v1/csidrivers", DRIVER("inline")),
           CREATE("/apis/storage.k8s.io/v1/csidrivers", DRIVER("claim")),
           CREATE("/apis/storage.k8s.io/v1/csidrivers", DRIVER("unused")),
           CREATE("/api/v1/persistentvolumes",
                  "{'metadata':{'name':'v'},'spec':{" STORAGE
                  "'capacity':{'storage':'1'},'csi':{'driver':'claim','volumeHandle':'h'}}}"),
           CREATE(NS "/persistentvolumeclaims", "{'metadata':{'name':'c'},'spec':{" STORAGE
                                                "'volumeName':'v','resources':{'requests':{'storage':'1'}}}}"),
           CREATE(NS "/pods",
                  "{'metadata':{'name':'p'},'spec':{'nodeName':'n1','automountServiceAccountToken':false," CONTAINERS
                  ",'volumes':[{'name':'a','csi':{'driver':'inline'}},"
                  "{'name':'b','persistentVolumeClaim':{'claimName':'c'}},"
                  "{'name':'c','projected':{'sources':[{'serviceAccountToken':{'path':'t','audience':'vault'}}]}}]}}"));
    request_token(f, "p", "'vault'", 201, "");
    request_token(f, "p", "'of-inline'", 201, "");
    request_token(f, "p", "'of-claim'", 201, "");
    request_token(f, "p", "'of-unused'", 403, "not found in pod spec volume");
    request_token(f, "p", "", 403, "not found in pod spec volume");
    request_token(f, "p", "'vault','of-unused'", 403, "0 or 1 audiences");
    EXPECT(f, GRANT("system:node:n1", RULE("''", "'of-unused'", "'request-serviceaccounts-token-audience'")));
    request_token(f, "p", "'of-unused'", 201, "");
}

/* Admission checks only writes, so reads depend on the authorizer alone. */
static void a_node_reads_only_its_own_lease_and_csi_node(void **state)
{
    static const struct expectation rows[] = {
        {"GET " LEASES("kube-node-lease") "/n1", "", 404, ""},
        {"GET " LEASES("kube-node-lease") "/n2", "", 403, "with the same name"},
        {"GET " LEASES("kube-node-lease"), "", 403, ""},
        {"GET " LEASES("kube-system") "/n1", "", 403, "can only access leases in"},
        {"GET /apis/storage.k8s.io/v1/csinodes/n1", "", 404, ""},
        {"GET /apis/storage.k8s.io/v1/csinodes/n2", "", 403, "with the same name"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_as(*state, n1, rows[i].line, rows[i].body, rows[i].status, rows[i].text);
}

static void roles_do_not_lift_the_node_restriction(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, GRANT("system:node:n1", RULE("'*'", "'*'", "'*'")), GRANT("system:node:", RULE("''", "'*'", "'*'")),
           CREATE(NS "/serviceaccounts", NAMED("default")), CREATE("/api/v1/nodes", NAMED("n1")),
           CREATE("/api/v1/nodes", NAMED("n2")),
           CREATE(NS "/pods", "{'metadata':{'name':'p'},'spec':{'nodeName':'n1'," CONTAINERS "}}"),
           CREATE(NS "/persistentvolumeclaims",
                  "{'metadata':{'name':'c'},'spec':{" STORAGE "'resources':{'requests':{'storage':'1'}}}}"));
    static const struct expectation rows[] = {
        {"DELETE /api/v1/nodes/n2", "", 403, "is not allowed to modify node"},
        {"POST /apis/coordination.k8s.io/v1/namespaces/default/leases", NAMED("n1"), 403, "can only access leases in"},
        {"PATCH /api/v1/nodes/n1",
         "{'spec':{'configSource':{'configMap':{'namespace':'default','name':'c','kubeletConfigKey':'k'}}}}", 403,
         "is not allowed to set configSource"},
        {"PATCH " NS "/pods/p", "{'metadata':{'labels':{'a':'b'}}}", 403, "can only create and delete mirror pods"},
        {"PATCH " NS "/pods/p/ephemeralcontainers", "{'spec':{'ephemeralContainers':[{'name':'e','image':'i'}]}}", 403,
         "unexpected pod subresource"},
        {"DELETE " NS "/persistentvolumeclaims/c", "", 403, "may only update PVC status"},
        {"PATCH " NS "/persistentvolumeclaims/c/status", "{'metadata':{'annotations':{'a':'b'}}}", 403, "other than"},
        {"PATCH " NS "/persistentvolumeclaims/c/status", "{'metadata':{'labels':{'a':'b'}}}", 403, "other than"},
        {"PATCH " NS "/persistentvolumeclaims/c/status", "{'metadata':{'finalizers':['a.b/c']}}", 403, "other than"},
        {"PATCH " NS "/persistentvolumeclaims/c/status",
         "{'metadata':{'ownerReferences':[{'apiVersion':'v1','kind':'Pod','name':'p','uid':'u'}]}}", 403, "other than"},
        {"PATCH " NS "/persistentvolumeclaims/c/status", "{'status':{'capacity':{'storage':'2'}}}", 200, ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_as(f, n1, rows[i].line, rows[i].body, rows[i].status, rows[i].text);

    const struct request unnamed = {.user = "system:node:"};
    expect_as(f, unnamed, "DELETE /api/v1/nodes/n2", "", 403, "could not determine node");
    expect_as(f, unnamed, "POST " NS "/serviceaccounts/default/token", "{}", 403, "could not determine node");
}

static void a_node_requests_certificates_for_its_own_name(void **state)
{
    struct buf body = {0};
    buf_append_str(&body, "{'metadata':{'generateName':'r'},'spec':{'signerName':'kubernetes.io/kubelet-serving',"
                          "'usages':['server auth'],'request':'");
    base64_append(&body, SLICE(CSR_NODE_SERVING));
    buf_append_str(&body, "'}}");
    const char *line = "POST /apis/certificates.k8s.io/v1/certificatesigningrequests";
    expect_as(*state, n1, line, body.data, 201, "");
    expect_as(*state, (struct request){.user = "system:node:n2"}, line, body.data, 403, "CN=system:node:n2");

    struct request who = {
        .user = n1.user, .address = "10.0.0.1:4000", .header = {SLICE("X-Forwarded-For"), SLICE("10.0.0.9")}};
    body.size -= 2;
    buf_append_str(&body, ",'extra':{'keelson.io/source-address':['10.0.0.9:1']}}}");
    expect_as(*state, who, line, body.data, 201, "'extra':{'keelson.io/source-address':['10.0.0.1:4000']}");
    who = (struct request){.as_user = n1.user, .as_group = "system:masters", .address = "10.0.0.1:4000"};
    expect_as(*state, who, line, body.data, 201, "!10.0.0.");
    buf_release(&body);
}

static void a_node_changes_no_protected_label_through_a_status(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, CREATE(NS "/serviceaccounts", NAMED("default")),
           CREATE("/api/v1/nodes", "{'metadata':{'name':'n1','labels':{'node-restriction.kubernetes.io/a':'b'}}}"),
           CREATE(NS "/pods", "{'metadata':{'name':'p','labels':{'a':'b'}},'spec':{'nodeName':'n1'," CONTAINERS "}}"));
#define LABELS(labels) "{'metadata':{'labels':{" labels "}}}"
    static const struct expectation rows[] = {
        {"PATCH /api/v1/nodes/n1/status", LABELS("'node-restriction.kubernetes.io/a':'c'"), 403, "to modify labels"},
        {"PATCH /api/v1/nodes/n1/status", LABELS("'node-restriction.kubernetes.io/a':null"), 403, "to modify labels"},
        {"PUT /api/v1/nodes/n1/status", NAMED("n1"), 403, "to modify labels"},
        {"PATCH /api/v1/nodes/n1/status", LABELS("'kubernetes.io/os':'linux'"), 200, "\"kubernetes.io/os\":\"linux\""},
        {"PATCH /api/v1/nodes/n1/status", "{'status':{'capacity':{'cpu':'1'}}}", 200, ""},
        {"PATCH " NS "/pods/p/status", LABELS("'a':'c'"), 403, "cannot update labels through pod status"},
        {"PATCH " NS "/pods/p/status", LABELS("'a':'b'"), 200, ""},
        {"PATCH " NS "/pods/p/status", "{'status':{'phase':'Running'}}", 200, ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_as(f, n1, rows[i].line, rows[i].body, rows[i].status, rows[i].text);
}

/* --- tokens --- */

static void assert_token(struct fixture *f, const char *token, bool valid)
{
    char *body = mem_printf("{'spec':{'token':'%s'}}", token);
    expect(f, "POST /apis/authentication.k8s.io/v1/tokenreviews", body, 201,
           valid ? "'authenticated':true" : "no longer exists");
    mem_free(body);
}

static void a_finalizer_does_not_keep_a_token_valid(void **state)
{
#define HELD(name, more) "{'metadata':{'name':'" name "','finalizers':['example.com/hold']}" more "}"
#define BOUND(kind) "{'spec':{'boundObjectRef':{'apiVersion':'v1','kind':'" kind "','name':'x'}}}"
#define TOKEN_OF(account) "POST " NS "/serviceaccounts/" account "/token"
    struct fixture *f = *state;
    static const struct {
        const char *request, *body, *deletion;
    } rows[] = {{TOKEN_OF("x"), "{'spec':{}}", "DELETE " NS "/serviceaccounts/x"},
                {TOKEN_OF("default"), BOUND("Node"), "DELETE /api/v1/nodes/x"},
                {TOKEN_OF("default"), BOUND("Pod"), "DELETE " NS "/pods/x?gracePeriodSeconds=0"},
                {TOKEN_OF("default"), BOUND("Secret"), "DELETE " NS "/secrets/x"}};
    EXPECT(f, CREATE(NS "/serviceaccounts", NAMED("default")), CREATE(NS "/serviceaccounts", HELD("x", "")),
           CREATE(NS "/secrets", HELD("x", "")), CREATE("/api/v1/nodes", HELD("x", "")),
           CREATE(NS "/pods", HELD("x", ",'spec':{'nodeName':'x'," CONTAINERS "}")));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) { /* the pod's token does not depend on its node's deletion */
        char *token = field_of(f, rows[i].request, rows[i].body, "status.token");
        expect(f, rows[i].deletion, "", 200, "");
        direct_run_ms(&f->d, 55000);
        assert_token(f, token, true);
        direct_run_ms(&f->d, 10000);
        assert_token(f, token, false);
        mem_free(token);
    }
}

#define ANY_CREATE(resources)                                                                                          \
    "[{'apiGroups':['*'],'apiVersions':['*'],'operations':['CREATE'],'resources':[" resources "]}]"

static void policies_admit_token_requests(void **state)
{
    EXPECT(
        *state, CREATE(NS "/serviceaccounts", NAMED("a")),
        CREATE(ADMISSION "/validatingadmissionpolicies",
               "{'metadata':{'name':'p'},'spec':{'matchConstraints':{'resourceRules':" ANY_CREATE(
                   "'serviceaccounts/token','selfsubjectreviews'") "},'validations':[{'expression':'request.kind.kind "
                                                                   "== \\'TokenRequest\\' && request.name == \\'a\\' "
                                                                   "&& object.spec.expirationSeconds <= 600'}]}}"),
        CREATE(ADMISSION "/validatingadmissionpolicybindings",
               "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Deny']}}"),
        {TOKEN_OF("a"), "{'spec':{}}", 422, "denied request"},
        {TOKEN_OF("a"), "{'spec':{'expirationSeconds':600}}", 201, "'token':"},
        {"POST /apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", 201, ""});
}

/* The path of the URL is /deny or /shorten. */
static int webhook(void *arg, const struct http_call *c, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *review = NULL;
    (void)arg;
    assert_ok(json_parse(d, c->body, &review, NULL));
    buf_printf(out,
               "{\"kind\":\"AdmissionReview\",\"apiVersion\":\"admission.k8s.io/v1\",\"response\":{\"uid\":\"%.*s\",",
               SLICE_ARGS(json_string_at(review, "request.uid")));
    if (strstr(c->url, "/deny") != NULL) {
        buf_printf(out, "\"allowed\":false,\"status\":{\"code\":403,\"message\":\"no %.*s\"}}}",
                   SLICE_ARGS(json_string_at(review, "request.object.kind")));
    } else {
        buf_append_str(out, "\"allowed\":true,\"patchType\":\"JSONPatch\",\"patch\":\"");
        base64_append(out, SLICE("[{\"op\":\"replace\",\"path\":\"/spec/expirationSeconds\",\"value\":777}]"));
        buf_append_str(out, "\"}}");
    }
    json_doc_free(d);
    return 200;
}

static void webhooks_admit_token_requests_but_not_reviews(void **state)
{
#define HOOK(path, resources)                                                                                          \
    "{'metadata':{'name':'w'},'webhooks':[{'name':'w.example.com','admissionReviewVersions':['v1'],"                   \
    "'sideEffects':'None','clientConfig':{'url':'https://hook.example" path "'},'rules':" ANY_CREATE(resources) "}]}"
    struct fixture *f = *state;
    struct fake_http http = {.loop = &f->d.env.loop, .answer = webhook};
    f->d.env.http = (struct http_client){&fake_http_ops, &http};
    EXPECT(f, CREATE(NS "/serviceaccounts", NAMED("a")),
           CREATE(ADMISSION "/mutatingwebhookconfigurations", HOOK("/shorten", "'serviceaccounts/token'")),
           {TOKEN_OF("a"), "{'spec':{}}", 201, "'expirationSeconds':777"},
           CREATE(ADMISSION "/validatingwebhookconfigurations",
                  HOOK("/deny", "'serviceaccounts/token','selfsubjectreviews'")),
           {TOKEN_OF("a"), "{'spec':{}}", 403, "no TokenRequest"},
           {"POST /apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", 201, "userInfo"});
    f->d.env.http = (struct http_client){0}; /* `http` ends here */
}

/* --- keelson's own endpoints --- */

static const struct request alice = {.user = "alice"};

static void history_begins_with_the_namespace(void **state)
{
#define SHOP "/api/v1/namespaces/shop"
    struct fixture *f = *state;
    EXPECT(f, CREATE("/api/v1/namespaces", NAMED("shop")),
           CREATE(SHOP "/configmaps", "{'metadata':{'name':'c'},'data':{'a':'former-1'}}"));
    char *revision =
        field_of(f, "PATCH " SHOP "/configmaps/c", "{'data':{'a':'former-2'}}", "metadata.resourceVersion");
    char *page = mem_printf("GET " CHANGES SHOP "/configmaps/c?continue=%s", revision);
    EXPECT(f, {"DELETE " SHOP "/configmaps/c", "", 200, ""}, {"DELETE " SHOP, "", 200, ""},
           {"PUT " SHOP "/finalize", "{'metadata':{'name':'shop'},'spec':{}}", 200, ""}, {"GET " SHOP, "", 404, ""},
           CREATE("/api/v1/namespaces", NAMED("shop")),
           CREATE(RBAC "/namespaces/shop/rolebindings", BINDING("b", "ClusterRole", "view", "alice")),
           {"alice GET " CHANGES SHOP "/configmaps/c", "", 404, ""},
           CREATE(SHOP "/configmaps", "{'metadata':{'name':'c'},'data':{'a':'own-1'}}"),
           {"PATCH " SHOP "/configmaps/c", "{'data':{'a':'own-2'}}", 200, ""},
           {"alice GET " CHANGES SHOP "/configmaps/c", "", 200, "own-1"},
           {"GET " CHANGES SHOP "/configmaps/c", "", 200, "former-1"});
    expect_as(f, alice, "GET " CHANGES SHOP "/configmaps/c", "", 200, "!former");
    expect_as(f, alice, page, "", 404, "!former");
    expect_as(f, alice, "GET " CHANGES SHOP, "", 200, "!gone");
    mem_free(revision);
    mem_free(page);
}

/* The store of this test compacts nothing. */
static void a_deleted_secret_is_gone_after_five_minutes(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, {"GET " NS "/secrets", "", 200, ""});
    char *revision = field_of(f, "POST " NS "/secrets", "{'metadata':{'name':'s'},'data':{'a':'OLDvalue'}}",
                              "metadata.resourceVersion");
    char *list = mem_printf("GET " NS "/secrets?resourceVersionMatch=Exact&resourceVersion=%s", revision);
    char *watch = mem_printf("GET " NS "/secrets?watch=1&timeoutSeconds=1&resourceVersion=%s", revision);
    EXPECT(f, {"DELETE " NS "/secrets/s", "", 200, ""}, GRANT("alice", RULE("''", "'secrets'", "'list','watch'")));
    expect_as(f, alice, list, "", 200, "OLDvalue");

    direct_run_ms(&f->d, 301000);
    expect_as(f, alice, list, "", 410, "!OLDvalue");
    expect_as(f, alice, watch, "", 200, "too old resource version");
    mem_free(revision);
    mem_free(list);
    mem_free(watch);
}

static void past_versions_need_the_verb_list(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, GRANT("alice", RULE("''", "'configmaps'", "'get'")),
           CREATE(NS "/configmaps", "{'metadata':{'name':'c'},'data':{'former':'1'}}"),
           {"PATCH " NS "/configmaps/c?fieldManager=bob", "{'data':{'former':null,'b':'2'}}", 200, ""},
           {"alice GET " CHANGES NS "/configmaps/c?pretty=false", "", 200, "'manager':'bob'"},
           {"alice GET " CHANGES NS "/configmaps/c", "", 200, "Warning: they require the verb list"});
    expect_as(f, alice, "GET " CHANGES NS "/configmaps/c", "", 200, "!former");
    EXPECT(f, {"DELETE " NS "/configmaps/c", "", 200, ""}, {"alice GET " CHANGES NS "/configmaps/c", "", 404, ""});
}

static void history_takes_any_name_and_grace_period(void **state)
{
    struct fixture *f = *state;
    expect(f, "POST " ROLES, NAMED("a\\'b"), 201, "");
    char *name = field_of(f, "GET " CHANGES ROLES "/a\"b", "", "object.name");
    assert_string_equal(name, "a\"b");
    mem_free(name);
    expect(f, "POST " NS "/configmaps", NAMED("c"), 201, "");
    direct_put(&f->d, SLICE("/registry/configmaps/default/c"),
               SLICE("{\"metadata\":{\"name\":\"c\",\"namespace\":\"default\",\"deletionTimestamp\":"
                     "\"2026-01-01T00:00:00Z\",\"deletionGracePeriodSeconds\":9223372036854775807}}"));
    expect(f, "GET " CHANGES NS "/configmaps/c", "", 200, "deletion asked for");
}

static void blockers_name_only_what_the_caller_may_read(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, CREATE(BINDINGS, BINDING("hidden-binding", "ClusterRole", "view", "alice")),
           CREATE(NS "/secrets", "{'metadata':{'name':'hidden-secret','finalizers':['example.com/hidden']}}"),
           CREATE(NS "/serviceaccounts", NAMED("default")),
           CREATE("/apis/apiregistration.k8s.io/v1/apiservices",
                  "{'metadata':{'name':'v1.example.com'},'spec':{'group':'example.com','version':'v1',"
                  "'groupPriorityMinimum':1,'versionPriority':1,'service':{'namespace':'hidden','name':'s'}}}"),
           CREATE("/api/v1/nodes",
                  "{'metadata':{'name':'n'},'status':{'conditions':[{'type':'Ready','status':'Unknown'}]}}"),
           CREATE(NS "/pods", "{'metadata':{'name':'p'},'spec':{'nodeName':'n'," CONTAINERS "}}"));
    direct_run_ms(&f->d, 2000);
    EXPECT(f, {"GET " BLOCKERS NS, "", 200, "hidden-secret"}, {"GET " BLOCKERS NS, "", 200, "hidden/s"},
           {"GET " BLOCKERS NS "/pods/p", "", 200, "does not respond"},
           {"alice GET " BLOCKERS NS, "", 200, "pods 1 (p)"},
           {"alice GET " BLOCKERS NS "?pretty=false", "", 200, "'restricted':true"});
    expect_as(f, alice, "GET " BLOCKERS NS, "", 200, "!hidden");
    expect_as(f, alice, "GET " BLOCKERS NS, "", 200, "!secrets");
    expect_as(f, alice, "GET " BLOCKERS NS "/pods/p", "", 200, "!does not respond");
}

static void members_and_metadata_need_the_verb_list_on_all(void **state)
{
    EXPECT(*state, GRANT("alice", RULE("'*'", "'*'", "'watch'")),
           {"alice GET /keelson.io/v1/metadata?watch=true&timeoutSeconds=1", "", 403, "verb list"},
           GRANT("bob", "{'apiGroups':[''],'resources':['componentstatuses'],'resourceNames':['a'],'verbs':['list']}"),
           {"bob GET /keelson.io/v1/members?fieldSelector=metadata.name=a", "", 403, "all componentstatuses"});
}

#define DECIDED(text) "'annotations':{'keelson.io/decision':'[\\'" text "\\']'}"
#define EVENT(name, more)                                                                                              \
    "{'metadata':{'name':'" name "'" more "},'involvedObject':{'kind':'Pod','namespace':'default','name':'p'}}"

static void a_decision_needs_the_verb_list_on_nodes_and_all_pods(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, CREATE(BINDINGS, BINDING("a", "ClusterRole", "view", "alice")),
           CREATE(BINDINGS, BINDING("b", "ClusterRole", "view", "bob")), GRANT("bob", RULE("''", "'nodes'", "'list'")),
           CREATE(RBAC "/clusterrolebindings", BINDING("c", "ClusterRole", "view", "carol")),
           GRANT("dave", RULE("''", "'nodes','pods'", "'list'")),
           CREATE(NS "/events", EVENT("e", "," DECIDED("first-node"))),
           {"GET " DECISION NS "/events/e", "", 200, "first-node"},
           {"PATCH " NS "/events/e", "{'metadata':{" DECIDED("second-node") "}}", 200, ""},
           {"PATCH " NS "/events/e?dryRun=All", "{'metadata':{" DECIDED("third-node") "}}", 200, ""},
           {"GET " DECISION NS "/events/e", "", 200, "second-node"},
           {"alice GET " DECISION NS "/events/e", "", 403, "verb list on nodes"},
           {"bob GET " DECISION NS "/events/e", "", 403, "verb list on nodes"},
           {"carol GET " DECISION NS "/events/e", "", 403, "verb list on nodes"},
           {"dave GET " DECISION NS "/events/e", "", 403, "cannot get resource"},
           CREATE(BINDINGS, BINDING("d", "ClusterRole", "view", "dave")),
           {"dave GET " DECISION NS "/events/e", "", 200, "second-node"},
           {"GET " DECISION NS "/configmaps/e", "", 404, "only events"});
    static const char *const reads[] = {"GET " NS "/events", "GET " NS "/events/e", "GET " CHANGES NS "/events/e",
                                        "GET " BLOCKERS NS "/events/e"};
    for (size_t i = 0; i < ARRAY_LEN(reads); i++)
        expect_as(f, alice, reads[i], "", 200, "!-node");
}

static void a_decision_is_deleted_and_expires_with_its_event(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, CREATE(NS "/events", EVENT("a", "," DECIDED("n"))), CREATE(NS "/events", EVENT("b", "," DECIDED("n"))),
           {"POST " NS "/events", EVENT("a", "," DECIDED("refused")), 409, ""},
           {"GET " DECISION NS "/events/a", "", 200, "'n'"}, {"DELETE " NS "/events/a", "", 200, ""},
           CREATE(NS "/events", EVENT("a", "")), {"GET " DECISION NS "/events/a", "", 404, "no scheduling decision"},
           {"DELETE " NS "/events", "", 200, ""}, {"GET " DECISION NS "/events/b", "", 404, ""},
           CREATE(NS "/events", EVENT("d", ",'annotations':{'keelson.io/decision':'no JSON'}")),
           {"GET " DECISION NS "/events/d", "", 404, ""}, CREATE(NS "/events", EVENT("c", "," DECIDED("n"))));
    direct_run_ms(&f->d, 3700000);
    EXPECT(f, {"GET " NS "/events/c", "", 404, ""}, {"GET " DECISION NS "/events/c", "", 404, ""});
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

static void a_token_does_not_pass_to_a_new_object_of_the_same_name(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, CREATE(NS "/serviceaccounts", NAMED("x")), CREATE(NS "/secrets", NAMED("x")));
    char *plain = field_of(f, TOKEN_OF("x"), "{'spec':{}}", "status.token");
    char *bound = field_of(f, TOKEN_OF("x"), BOUND("Secret"), "status.token");
    assert_token(f, bound, true);
    expect(f, "DELETE " NS "/secrets/x", "", 200, "");
    EXPECT(f, CREATE(NS "/secrets", NAMED("x")));
    assert_token(f, bound, false);
    assert_token(f, plain, true);
    expect(f, "DELETE " NS "/serviceaccounts/x", "", 200, "");
    EXPECT(f, CREATE(NS "/serviceaccounts", NAMED("x")));
    assert_token(f, plain, false);
    mem_free(plain);
    mem_free(bound);
}

static void a_deletion_needs_its_preconditions(void **state)
{
    struct fixture *f = *state;
    EXPECT(f, CREATE(NS "/secrets", NAMED("x")));
    char *version = field_of(f, "GET " NS "/secrets/x", "", "metadata.resourceVersion");
    char *current = mem_printf("{'preconditions':{'resourceVersion':'%s'}}", version);
    expect(f, "DELETE " NS "/secrets/x", "{'preconditions':{'resourceVersion':'1'}}", 409, "");
    expect(f, "DELETE " NS "/secrets/x", "{'preconditions':{'uid':'another'}}", 409, "");
    expect(f, "DELETE " NS "/secrets/x", current, 200, "");
    mem_free(current);
    mem_free(version);
}

static int list_pods_as_bob(struct fixture *f, const char *header, const char *letters)
{
    struct client c = {
        .peer.common_name = "alice", .headers = {{SLICE("Impersonate-User"), SLICE("bob")}}, .header_count = 1};
    for (const char *value = letters; *value != '\0'; value++)
        c.headers[c.header_count++] = (struct http_header){slice_str(header), slice_of(value, 1)};

    client_send(f, &c, "GET " NS "/pods", NULL, NULL, SLICE(""));
    client_release(&c);
    return c.status;
}

static void each_of_many_impersonated_values_needs_a_permission(void **state)
{
    static const char *const headers[] = {"Impersonate-Group", "Impersonate-Extra-a.io%2fkey"};
    EXPECT(*state, GRANT("bob", RULE("''", "'pods'", "'list'")),
           GRANT("alice", ON("'pods'", "'impersonate-on:user-info:list'")
                              WHOM("'users','groups','userextras/a.io/key'", "user-info", "'bob','a','b','c','d'")));

    for (size_t i = 0; i < ARRAY_LEN(headers); i++) {
        assert_int_equal(list_pods_as_bob(*state, headers[i], "abcd"), 200);
        assert_int_equal(list_pods_as_bob(*state, headers[i], "abcx"), 403);
    }
}

static void a_driver_on_the_claims_node_needs_a_permission(void **state)
{
    static const char report[] = "{'status':{'devices':[{'driver':'d.io','pool':'p','device':'d'}]}}";
    const struct request driver = {
        .as_user = "system:serviceaccount:default:d",
        .header = {SLICE("Impersonate-Extra-authentication.kubernetes.io%2fnode-name"), SLICE("n1")}};
    EXPECT(*state,
           GRANT("system:serviceaccount:default:d", RULE("'resource.k8s.io'", "'resourceclaims/status'", "'patch'")),
           CREATE(CLAIMS, "{'metadata':{'name':'c'},"
                          "'spec':{'devices':{'requests':[{'name':'r','exactly':{'deviceClassName':'gpu'}}]}}}"),
           {"PATCH " CLAIMS "/c/status",
            "{'status':{'allocation':{'devices':{'results':[{'request':'r','driver':'d.io','pool':'p','device':'d'}]},"
            "'nodeSelector':{'nodeSelectorTerms':[{'matchFields':["
            "{'key':'metadata.name','operator':'In','values':['n1']}]}]}}}}",
            200, ""});
    expect_as(*state, driver, "PATCH " CLAIMS "/c/status", report, 422, "cannot associated-node:patch");

    EXPECT(*state,
           CREATE(ROLES, ROLE("r", RULE("'resource.k8s.io'", "'resourceclaims/driver'", "'associated-node:patch'"))),
           CREATE(BINDINGS, BINDING("r", "Role", "r", "system:serviceaccount:default:d")));
    expect_as(*state, driver, "PATCH " CLAIMS "/c/status", report, 200, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(each_of_many_impersonated_values_needs_a_permission),
        CASE(a_driver_on_the_claims_node_needs_a_permission),
        CASE(a_deletion_needs_its_preconditions),
        CASE(a_token_does_not_pass_to_a_new_object_of_the_same_name),
        CASE(a_user_named_star_is_one_user),
        CASE(an_empty_subresource_matches_nothing),
        CASE(an_empty_name_matches_only_requests_without_one),
        CASE(names_that_differ_after_a_nul_are_two_roles),
        CASE(a_change_parses_only_the_changed_role),
        CASE(bindings_of_many_namespaces_come_and_go),
        CASE(namespaces_are_in_no_namespace),
        CASE(a_review_may_join_resource_and_subresource),
        CASE(a_review_passes_its_selectors_on),
        CASE(create_does_not_allow_a_get_of_exec),
        CASE(get_does_not_allow_exec),
        CASE(constrained_impersonation),
        CASE(a_pod_impersonates_only_its_own_node),
        CASE(a_policy_needs_the_right_to_read_its_parameters),
        CASE(a_node_has_its_own_slices_and_claims),
        CASE(only_a_user_is_impersonated_as_a_service_account),
        CASE(system_users_have_only_what_they_need),
        CASE(labels_of_a_role_are_checked_for_escalation),
        CASE(a_deletion_is_no_escalation),
        CASE(the_escalation_check_has_a_limit),
        CASE(a_mirror_pod_gives_its_node_no_token),
        CASE(a_node_gets_only_the_audiences_of_the_pod),
        CASE(a_node_reads_only_its_own_lease_and_csi_node),
        CASE(roles_do_not_lift_the_node_restriction),
        CASE(a_node_requests_certificates_for_its_own_name),
        CASE(a_node_changes_no_protected_label_through_a_status),
        CASE(a_finalizer_does_not_keep_a_token_valid),
        CASE(policies_admit_token_requests),
        CASE(webhooks_admit_token_requests_but_not_reviews),
        CASE(history_begins_with_the_namespace),
        CASE(a_deleted_secret_is_gone_after_five_minutes),
        CASE(past_versions_need_the_verb_list),
        CASE(history_takes_any_name_and_grace_period),
        CASE(blockers_name_only_what_the_caller_may_read),
        CASE(members_and_metadata_need_the_verb_list_on_all),
        CASE(a_decision_needs_the_verb_list_on_nodes_and_all_pods),
        CASE(a_decision_is_deleted_and_expires_with_its_event),
    };
    return RUN_TESTS(tests);
}
