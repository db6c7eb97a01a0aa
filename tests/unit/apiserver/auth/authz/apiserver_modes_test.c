/* The authorization modes: what each says alone and behind others, and what a webhook is asked and how its answers
 * count. What is expected follows Kubernetes' documentation: authorization ("the request is allowed or denied by the
 * first module with an opinion"), and its webhook mode. */
#include "tests/test.h"

#include "apiserver/auth/authz/access_webhook.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/settings.h"
#include "common/kube/host_names.h"

static struct auth_settings auth;
#define FIXTURE_AUTH (&auth)
#include "tests/support/api/api_fixture.h"
#include "tests/support/api/fake_http.h"

/* Who is asked about decides what the server does. */
static int webhook(void *arg, const struct http_call *c, struct buf *out)
{
    struct buf *asked = arg;
    buf_reset(asked);
    buf_append_slice(asked, c->body);
    if (strstr(asked->data, "\"group\":\"unreachable\"") != NULL)
        return ERR_CONNECT;
    if (strstr(asked->data, "\"group\":\"g\"") != NULL)
        buf_printf(out, "{\"status\":{\"allowed\":true,\"reason\":\"%s\"}}",
                   strstr(asked->data, "labelSelector") != NULL ? "selected" : "all");
    else if (strstr(asked->data, "\"subresource\":\"network\"") != NULL)
        buf_printf(out, "{\"status\":{\"%s\":true}}", strstr(asked->data, "barred") != NULL ? "denied" : "allowed");
    else if (strstr(asked->data, "\"name\":\"barred\"") != NULL || strstr(asked->data, "\"name\":\"*\"") != NULL)
        buf_append_str(out, "{\"status\":{\"denied\":true}}");
    else if (strstr(asked->data, "\"user\":\"yes\"") != NULL)
        buf_append_str(out, "{\"status\":{\"allowed\":true}}");
    else if (strstr(asked->data, "\"user\":\"no\"") != NULL)
        buf_append_str(out, "{\"status\":{\"allowed\":false,\"denied\":true,\"reason\":\"not on Sundays\"}}");
    else if (strstr(asked->data, "\"user\":\"both\"") != NULL)
        buf_append_str(out, "{\"status\":{\"allowed\":true,\"denied\":true}}");
    else if (strstr(asked->data, "\"user\":\"down\"") != NULL)
        return ERR_CONNECT;
    else if (strstr(asked->data, "\"user\":\"broken\"") != NULL)
        return 500;
    else if (strstr(asked->data, "\"user\":\"odd\"") != NULL)
        buf_append_str(out, "[]");
    else
        buf_append_str(out, "{\"status\":{\"allowed\":false,\"reason\":\"no opinion\"}}");
    return 200;
}

struct server {
    struct fixture *f;
    struct fake_http http;
    struct buf asked;
};

static void server_begin(struct server *s, const char *modes)
{
    auth = (struct auth_settings){.anonymous = false};
    assert_ok(modes_parse(modes, &auth.modes, NULL));
    for (size_t i = 0; i < auth.modes.count; i++)
        if (auth.modes.of[i].webhook != NULL)
            *auth.modes.of[i].webhook =
                (struct access_webhook){.name = "authorization",
                                        .version = "v1",
                                        .endpoint = {.url = mem_strdup("https://access.example/authorize")},
                                        .authorized_ms = 300000,
                                        .unauthorized_ms = 30000};
    *s = (struct server){.f = NULL};
    void *state;
    setup(&state);
    s->f = state;
    s->http = (struct fake_http){.loop = &s->f->d.env.loop, .answer = webhook, .arg = &s->asked};
    s->f->d.env.http = (struct http_client){&fake_http_ops, &s->http};
    assert_int_equal(
        ask(s->f, "POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
            "{\"metadata\":{\"name\":\"viewer\"},\"roleRef\":{\"apiGroup\":\"rbac.authorization.k8s.io\",\"kind\":"
            "\"ClusterRole\",\"name\":\"view\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"viewer\"}]}",
            NULL, NULL),
        201);
}

static void server_end(struct server *s)
{
    void *state = s->f;
    teardown(&state);
    auth_settings_release(&auth);
    buf_release(&s->asked);
}

/* `who`: a name, and a group behind a '/'. The answer's text is the caller's. */
static int as(struct server *s, const char *who, const char *line, const char *body, struct buf *ret_text)
{
    struct client c = {.status = 0};
    struct slice group = slice_str(who), name = slice_cut(&group, '/');
    memcpy(c.peer.common_name, name.data, name.size);
    if (group.size > 0)
        memcpy(c.peer.organizations[c.peer.organization_count++], group.data, group.size);
    client_send(s->f, &c, line, "application/json", NULL, slice_str(body));
    direct_run_ms(&s->f->d, 10000); /* for those that are asked again */
    assert_true(c.answered);
    if (ret_text != NULL) {
        buf_reset(ret_text);
        buf_append_slice(ret_text, buf_slice(&c.answer));
    }
    int status = c.status;
    client_release(&c);
    return status;
}

#define PODS "GET /api/v1/namespaces/default/pods"
#define MAPS "POST /api/v1/namespaces/default/configmaps"
#define MAP "{\"metadata\":{\"generateName\":\"m\"}}"

static const struct {
    const char *modes, *who, *line;
    int status;
} decisions[] = {
    /* who has all rights has them in every mode */
    {"AlwaysDeny", "admin/system:masters", PODS, 200},
    {"Webhook", "no/system:masters", PODS, 200},
    {"Node", "admin/system:masters", MAPS, 201},
    {"AlwaysDeny", "viewer", PODS, 403},
    {"AlwaysDeny", "system:kube-scheduler", PODS, 403},
    {"AlwaysDeny", "anybody", "GET /healthz", 403},
    {"AlwaysAllow", "anybody", PODS, 200},
    {"AlwaysAllow", "anybody", MAPS, 201},
    {"AlwaysAllow", "anybody", "GET /metrics", 200},
    {"RBAC", "viewer", PODS, 200},
    {"RBAC", "viewer", MAPS, 403},
    {"RBAC", "anybody", PODS, 403},
    {"RBAC", "anybody", "GET /healthz", 200},
    {"RBAC", "system:kube-scheduler", PODS, 200},
    {"RBAC", "system:node:n1/system:nodes", "GET /api/v1/nodes/n1", 403}, /* no binding: the Node mode is for them */
    {"Node", "viewer", PODS, 403},
    {"Node", "system:node:n1/system:nodes", "GET /api/v1/nodes/n1", 404},
    {"Node", "system:node:n1/system:nodes", MAPS, 403},
    {"Node", "system:kube-scheduler", PODS, 403},
    {"Node,RBAC", "viewer", PODS, 200},
    {"Node,RBAC", "system:node:n1/system:nodes", "GET /api/v1/nodes/n1", 404},
    {"Node,RBAC", "anybody", PODS, 403},
    {"AlwaysDeny,RBAC", "viewer", PODS, 200}, /* it has no opinion, and others may */
    {"AlwaysDeny,AlwaysAllow", "anybody", PODS, 200},
    {"RBAC,AlwaysAllow", "anybody", PODS, 200},
    /* a webhook allows, denies, or has no opinion */
    {"Webhook", "yes", PODS, 200},
    {"Webhook", "yes", MAPS, 201},
    {"Webhook", "yes", "GET /metrics", 200},
    {"Webhook", "no", PODS, 403},
    {"Webhook", "anybody", PODS, 403},
    {"Webhook", "viewer", PODS, 403},
    {"Webhook", "both", PODS, 500},
    {"Webhook", "down", PODS, 500},
    {"Webhook", "broken", PODS, 500},
    {"Webhook", "odd", PODS, 500},
    {"Webhook,RBAC", "no", "GET /healthz", 403}, /* denied is denied for all behind */
    {"Webhook,RBAC", "anybody", "GET /healthz", 200},
    {"Webhook,RBAC", "viewer", PODS, 200},
    {"Webhook,RBAC", "down", "GET /healthz", 200}, /* an error is no opinion either */
    {"Webhook,RBAC", "down", PODS, 500},
    {"RBAC,Webhook", "no", "GET /healthz", 200}, /* nobody asks it any more */
    {"RBAC,Webhook", "yes", MAPS, 201},
    {"RBAC,Webhook", "no", PODS, 403},
    {"Node,RBAC,Webhook", "yes", PODS, 200},
    {"Webhook,AlwaysAllow", "no", PODS, 403},
    {"Webhook,AlwaysAllow", "both", PODS, 500},
    {"Webhook,AlwaysAllow", "anybody", PODS, 200},
    {"Webhook,AlwaysDeny", "yes", PODS, 200},
};

static void test_decisions(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(decisions);) {
        struct server s;
        const char *modes = decisions[i].modes;
        server_begin(&s, modes);
        for (; i < ARRAY_LEN(decisions) && strcmp(decisions[i].modes, modes) == 0; i++) {
            int status = as(&s, decisions[i].who, decisions[i].line, decisions[i].line[0] == 'P' ? MAP : "", NULL);
            if (status != decisions[i].status)
                fail_msg("%s, %s, %s: %d, not %d", modes, decisions[i].who, decisions[i].line, status,
                         decisions[i].status);
        }
        server_end(&s);
    }
}

static void test_names(void **state)
{
    static const struct {
        const char *text, *why;
    } bad[] = {
        {"", "at least one authorization-mode must be passed"},
        {"rbac", "authorization-mode \"rbac\" is not a valid mode"},
        {"ABAC", "authorization-mode \"ABAC\" is not a valid mode"},
        {"RBAC,", "authorization-mode \"\" is not a valid mode"},
        {"RBAC,Node,RBAC", "authorization-mode \"RBAC\" has mode specified more than once"},
    };
    struct modes m;
    struct err why;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        assert_int_equal(modes_parse(bad[i].text, &m, &why), ERR_BAD_REQUEST);
        assert_string_equal(why.message, bad[i].why);
    }
    assert_ok(modes_parse(NULL, &m, NULL));
    assert_true(m.count == 2 && modes_have(&m, "Node") && modes_have(&m, "RBAC"));
}

static void test_review(void **state)
{
    struct server s;
    struct buf text = {0};
    (void)state;
    server_begin(&s, "Webhook");
    assert_int_equal(as(&s, "jane/devs", "GET /apis/apps/v1/namespaces/shop/deployments/web/scale", "", &text), 403);
    assert_string_equal(
        s.asked.data,
        "{\"kind\":\"SubjectAccessReview\",\"apiVersion\":\"authorization.k8s.io/v1\",\"spec\":{"
        "\"resourceAttributes\":{\"namespace\":\"shop\",\"verb\":\"get\",\"group\":\"apps\",\"version\":\"v1\","
        "\"resource\":\"deployments\",\"subresource\":\"scale\",\"name\":\"web\"},\"user\":\"jane\",\"groups\":["
        "\"devs\",\"system:authenticated\"]}}");
    assert_non_null(strstr(text.data, "in the namespace \\\"shop\\\": authorization: no opinion"));
    assert_int_equal(as(&s, "jane", "GET /logs", "", NULL), 403);
    assert_non_null(strstr(s.asked.data, "\"nonResourceAttributes\":{\"path\":\"/logs\",\"verb\":\"get\"}"));
    assert_int_equal(as(&s, "jane", PODS "?fieldSelector=spec.nodeName%3Dn1&labelSelector=app+in+(a,b),!old", "", NULL),
                     403);
    assert_non_null(
        strstr(s.asked.data,
               "\"fieldSelector\":{\"requirements\":[{\"key\":\"spec.nodeName\",\"operator\":\"In\",\"values\":["
               "\"n1\"]}]},\"labelSelector\":{\"requirements\":[{\"key\":\"app\",\"operator\":\"In\",\"values\":["
               "\"a\",\"b\"]},{\"key\":\"old\",\"operator\":\"DoesNotExist\"}]}"));
    server_end(&s);
    buf_release(&text);
}

/* Yes is kept for five minutes, no for half a minute, an error for nobody but who asked. */
static void test_kept(void **state)
{
    struct server s;
    (void)state;
    server_begin(&s, "Webhook");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(as(&s, "yes", PODS, "", NULL), 200);
        assert_int_equal(as(&s, "no", PODS, "", NULL), 403);
    }
    assert_int_equal(s.http.calls, 3); /* the no is older than its time at the third round */
    direct_run_ms(&s.f->d, 300000);
    assert_int_equal(as(&s, "yes", PODS, "", NULL), 200);
    assert_int_equal(s.http.calls, 4);
    assert_int_equal(as(&s, "down", PODS, "", NULL), 500);
    assert_int_equal(as(&s, "down", PODS, "", NULL), 500);
    assert_int_equal(s.http.calls, 6);
    assert_int_equal(as(&s, "broken", PODS, "", NULL), 500);
    assert_int_equal(s.http.calls, 11); /* it may get over it */
    server_end(&s);
}

/* Questions inside a request: whom one may act for, and what others may do. */
static void test_inside(void **state)
{
    struct server s;
    struct buf text = {0};
    (void)state;
    server_begin(&s, "RBAC,Webhook");
    const char *review = "{\"spec\":{\"user\":\"%s\",\"resourceAttributes\":{\"verb\":\"get\",\"resource\":\"pods\"}}}";
    static const struct {
        const char *user, *says;
    } reviews[] = {{"yes", "\"status\":{\"allowed\":true}"},
                   {"no", "\"status\":{\"allowed\":false,\"reason\":\"not on Sundays\",\"denied\":true}"},
                   {"viewer", "\"allowed\":true"},
                   {"down", "\"evaluationError\":\"POST https://access.example/authorize: cannot connect\""}};
    for (size_t i = 0; i < ARRAY_LEN(reviews); i++) {
        char body[256];
        (void)snprintf(body, sizeof body, review, reviews[i].user);
        assert_int_equal(as(&s, "yes", "POST /apis/authorization.k8s.io/v1/subjectaccessreviews", body, &text), 201);
        if (strstr(text.data, reviews[i].says) == NULL)
            fail_msg("%s: %s", reviews[i].user, text.data);
    }
    server_end(&s);
    buf_release(&text);
}

static struct http_header many_groups[300];

static void send_with_groups(struct server *s, struct client *c)
{
    c->peer = (struct net_peer){.common_name = "yes"};
    c->x = (struct http_exchange){.ops = &client_ops,
                                  .request = {.method = SLICE("GET"),
                                              .path = SLICE("/version"),
                                              .headers = many_groups,
                                              .header_count = ARRAY_LEN(many_groups),
                                              .peer = &c->peer}};
    api_handle(s->f->api, &c->x);
    direct_run_ms(&s->f->d, 10000);
}

/* A request keeps only PENDING_WEBHOOKS_MAX responses. */
static void a_webhook_is_asked_about_each_of_many_groups(UNUSED void **state)
{
    struct server s;
    struct client allowed = {.status = 0}, refused = {.status = 0};
    SCOPED(arena_clear) struct arena names = {0};
    server_begin(&s, "Webhook");
    many_groups[0] = (struct http_header){SLICE("Impersonate-User"), SLICE("yes")};
    for (size_t i = 1; i < ARRAY_LEN(many_groups); i++)
        many_groups[i] = (struct http_header){SLICE("Impersonate-Group"), slice_str(arena_printf(&names, "g%zu", i))};
    send_with_groups(&s, &allowed);
    assert_int_equal(allowed.status, 200);

    many_groups[250].value = SLICE("barred");
    send_with_groups(&s, &refused);
    assert_int_equal(refused.status, 403);
    assert_non_null(strstr(refused.answer.data, "barred"));
    client_release(&allowed);
    client_release(&refused);
    server_end(&s);
}

/* The client leaves, and the apiserver closes, while the server is asked. */
static void test_left_alone(void **state)
{
    struct server s;
    (void)state;
    server_begin(&s, "Webhook");
    struct client gone = {.peer = {.common_name = "yes"}}, late = {.peer = {.common_name = "broken"}};
    client_hand(s.f->api, &gone, PODS, "application/json", NULL, SLICE(""));
    gone.x.gone(&gone.x);
    client_hand(s.f->api, &late, PODS, "application/json", NULL, SLICE(""));
    server_end(&s);
    assert_false(gone.answered);
    assert_int_equal(late.status, 503);
    client_release(&gone);
    client_release(&late);
}

#define ADMISSION "POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"
#define CHECK ".group('g').resource('r').name(object.metadata.name).check('v').allowed()"

/* The name is generated, so no response of the webhook is cached. */
static void test_policies_wait_for_the_webhook(void **state)
{
    static const struct {
        const char *condition, *validation;
        int status;
    } cases[] = {
        {"authorizer" CHECK, "false", 422},
        {"true", "!authorizer" CHECK, 422},
        {"true", "authorizer" CHECK, 201},
        {"true", "authorizer.serviceAccount('n', 's')" CHECK, 201},
        {"true", "authorizer.group('g').resource('r').labelSelector('a=b').check('list').reason() == 'selected'", 201},
        {"true", "authorizer.group('unreachable').resource('r').check('v').errored()", 201},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct server s;
        char *policy = mem_printf(
            "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"matchConstraints\":{\"resourceRules\":[{\"operations\":[\"*\"],"
            "\"apiGroups\":[\"\"],\"apiVersions\":[\"*\"],\"resources\":[\"configmaps\"]}]},"
            "\"matchConditions\":[{\"name\":\"c\",\"expression\":\"%s\"}],\"validations\":[{\"expression\":\"%s\"}]}}",
            cases[i].condition, cases[i].validation);
        server_begin(&s, "Node,RBAC,Webhook");
        assert_int_equal(ask(s.f, ADMISSION "ies", policy, NULL, NULL), 201);
        assert_int_equal(
            ask(s.f, ADMISSION "ybindings",
                "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"policyName\":\"p\",\"validationActions\":[\"Deny\"]}}",
                NULL, NULL),
            201);
        assert_int_equal(as(&s, "yes", MAPS, MAP, NULL), cases[i].status);
        assert_int_equal(s.http.calls, 2);
        server_end(&s);
        mem_free(policy);
    }
}

static void a_webhook_can_deny_the_pod_network_but_not_grant_it(UNUSED void **state)
{
    struct server s;
    server_begin(&s, "Webhook,RBAC");
    assert_int_equal(as(&s, "jane", PODS, "", NULL), 403);
    assert_int_equal(as(&s, "jane/" HOST_NETPROXY, PODS, "", NULL), 200);
    assert_int_equal(as(&s, "barred/" HOST_NETPROXY, PODS, "", NULL), 403);
    server_end(&s);
}

static void a_server_without_a_key_says_why_it_refuses_tokens(UNUSED void **state)
{
    struct server s;
    struct buf text = {0};
    server_begin(&s, "RBAC");
    assert_int_equal(as(&s, "admin/system:masters", "POST /apis/authentication.k8s.io/v1/tokenreviews",
                        "{\"spec\":{\"token\":\"a.b.c\"}}", &text),
                     201);
    assert_non_null(strstr(text.data, "has no --service-account-key-file"));
    server_end(&s);
    buf_release(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_webhook_can_deny_the_pod_network_but_not_grant_it),
                                       cmocka_unit_test(a_server_without_a_key_says_why_it_refuses_tokens),
                                       cmocka_unit_test(test_names),
                                       cmocka_unit_test(test_decisions),
                                       cmocka_unit_test(test_review),
                                       cmocka_unit_test(test_kept),
                                       cmocka_unit_test(test_inside),
                                       cmocka_unit_test(a_webhook_is_asked_about_each_of_many_groups),
                                       cmocka_unit_test(test_left_alone),
                                       cmocka_unit_test(test_policies_wait_for_the_webhook)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
