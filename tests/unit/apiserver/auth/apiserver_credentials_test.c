/* Who asks, by every sort of credential. What is expected follows Kubernetes' documentation of authentication: static
 * tokens, bootstrap tokens, OpenID Connect, webhook tokens, the authenticating proxy and anonymous requests. */
#include "apiserver/auth/authentication_config.h"
#include "tests/test.h"

#include "apiserver/auth/authn/bootstrap_token.h"
#include "apiserver/auth/authz/modes.h"
#include "apiserver/auth/settings.h"
#include "apiserver/auth/authn/token_file.h"
#include "apiserver/auth/authn/token_webhook.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"

static struct auth_settings auth;
#define FIXTURE_AUTH (&auth)
#define FIXTURE_TOKENS true
#include "tests/support/api/api_fixture.h"
#include "tests/support/api/fake_http.h"

#define ISSUER "https://issuer.example"
#define NOW_S 1763683200

/* "name group group", or the reason of a refusal. */
static void told(int code, const struct user *u, const struct err *why, struct buf *out)
{
    buf_reset(out);
    if (code != 0) {
        buf_append_str(out, code == ERR_NOT_FOUND ? "nobody" : why->message);
        return;
    }
    buf_append_slice(out, u->name);
    for (size_t i = 0; i < u->group_count; i++)
        buf_printf(out, " %.*s", SLICE_ARGS(u->groups[i]));
}

static void expect_text(const char *what, const struct buf *is, const char *wanted)
{
    if (strcmp(is->data, wanted) != 0)
        fail_msg("%s: \"%s\", not \"%s\"", what, is->data, wanted);
}

static void test_token_file(void **state)
{
    static const struct {
        const char *text, *token, *who;
    } cases[] = {
        {"t1,jane,1", "t1", "jane"},
        {"t1,jane,1,", "t1", "jane"},
        {"t1,jane,1,devs", "t1", "jane devs"},
        {"t1,jane,1,\"devs,ops\"", "t1", "jane devs ops"},
        {"t1,jane,1,\"devs\",more,columns", "t1", "jane devs"},
        {"t1,jane,1\r\nt2,joe,2\n", "t2", "joe"},
        {"\n\nt1,\"Jane \"\"J\"\" Doe\",1\n", "t1", "Jane \"J\" Doe"},
        {"t1,jane,1", "t2", "nobody"},
        {"t1,jane,1", "", "nobody"},
        {"t1,jane", "", "line 1: expected at least 3 columns (token, user name, user uid), found 2"},
        {"t1,jane,1\njoe", "", "line 2: expected at least 3 columns (token, user name, user uid), found 1"},
        {",jane,1", "", "nobody"},
        {",jane,1\n\"\",,\nt2,joe,2", "t2", "joe"},
        {"t1,,1", "", "line 1: empty user name"},
        {"t1,jane,1\nt1,joe,2", "", "line 2: duplicate token"},
        {"t1,jane,1,\"devs", "", "line 1: unterminated quote"},
        {"t1,\"jane\"doe,1", "", "line 1: unexpected text after a quoted field"},
    };
    struct buf text = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct token_file *f = NULL;
        struct json_doc *d = json_doc_new();
        struct user u;
        struct err why;
        int code = token_file_parse(slice_str(cases[i].text), &f, &why);
        if (code == 0 && !token_file_user(f, slice_str(cases[i].token), d, &u))
            code = ERR_NOT_FOUND;
        told(code, &u, &why, &text);
        expect_text(cases[i].text, &text, cases[i].who);
        token_file_free(f);
        json_doc_free(d);
    }
    buf_release(&text);
}

/* A Secret of "name=value" pairs with ';', as the API has it. */
static void secret_json(const char *type, const char *pairs, struct buf *out)
{
    struct slice rest = slice_str(pairs);
    buf_printf(
        out,
        "{\"metadata\":{\"name\":\"bootstrap-token-abcdef\",\"namespace\":\"kube-system\"},\"type\":\"%s\",\"data\":{",
        type);
    for (const char *comma = ""; rest.size > 0; comma = ",") {
        struct slice value = slice_cut(&rest, ';'), name = slice_cut(&value, '=');
        buf_printf(out, "%s\"%.*s\":\"", comma, SLICE_ARGS(name));
        base64_append(out, value);
        buf_append_char(out, '"');
    }
    buf_append_str(out, "}}");
}

#define BOOT "bootstrap.kubernetes.io/token"
#define GOOD "token-id=abcdef;token-secret=0123456789abcdef;usage-bootstrap-authentication=true"

static void test_bootstrap_tokens(void **state)
{
    static const struct {
        const char *type, *pairs, *token, *who;
    } cases[] = {
        {BOOT, GOOD, "abcdef.0123456789abcdef", "system:bootstrap:abcdef system:bootstrappers"},
        {BOOT, GOOD ";expiration=2030-01-01T00:00:00Z", "abcdef.0123456789abcdef",
         "system:bootstrap:abcdef system:bootstrappers"},
        {BOOT, GOOD ";auth-extra-groups=system:bootstrappers:kubeadm:default-node-token", "abcdef.0123456789abcdef",
         "system:bootstrap:abcdef system:bootstrappers system:bootstrappers:kubeadm:default-node-token"},
        {BOOT, GOOD ";auth-extra-groups=system:masters", "abcdef.0123456789abcdef",
         "invalid bearer token: auth-extra-groups in its Secret has an invalid group"},
        {BOOT, GOOD ";auth-extra-groups=system:bootstrappers:x-", "abcdef.0123456789abcdef",
         "invalid bearer token: auth-extra-groups in its Secret has an invalid group"},
        {BOOT, GOOD ";expiration=2020-01-01T00:00:00Z", "abcdef.0123456789abcdef",
         "invalid bearer token: it has expired"},
        {BOOT, GOOD ";expiration=soon", "abcdef.0123456789abcdef", "invalid bearer token: it has expired"},
        {BOOT, GOOD, "abcdef.0123456789abcdee", "invalid bearer token: it does not match its Secret"},
        {BOOT, "token-id=abcdeg;token-secret=0123456789abcdef;usage-bootstrap-authentication=true",
         "abcdef.0123456789abcdef", "invalid bearer token: it does not match its Secret"},
        {BOOT, "token-id=abcdef;token-secret=0123456789abcdef", "abcdef.0123456789abcdef",
         "invalid bearer token: its Secret does not allow authentication"},
        {BOOT, "token-id=abcdef;token-secret=0123456789abcdef;usage-bootstrap-authentication=false",
         "abcdef.0123456789abcdef", "invalid bearer token: its Secret does not allow authentication"},
        {"Opaque", GOOD, "abcdef.0123456789abcdef", "invalid bearer token: there is no such bootstrap token"},
    };
    static const char *const odd[] = {"",
                                      "abcdef",
                                      "abcdef.",
                                      "ABCDEF.0123456789abcdef",
                                      "abcdef.0123456789abcde",
                                      "abcdef.0123456789abcdef0",
                                      "abcde/.0123456789abcdef"};
    struct buf text = {0}, json = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json_doc *d = json_doc_new();
        struct json *secret;
        struct user u;
        struct err why;
        buf_reset(&json);
        secret_json(cases[i].type, cases[i].pairs, &json);
        assert_ok(json_parse(d, buf_slice(&json), &secret, NULL));
        int code = bootstrap_token_user(secret, slice_str(cases[i].token), NOW_S * INT64_C(1000000), d, &u, &why);
        told(code, &u, &why, &text);
        expect_text(cases[i].pairs, &text, cases[i].who);

        json_set_str(d, json_get(secret, "metadata"), "deletionTimestamp", "2030-01-01T00:00:00Z");
        code = bootstrap_token_user(secret, slice_str(cases[i].token), NOW_S * INT64_C(1000000), d, &u, &why);
        told(code, &u, &why, &text);
        expect_text("a terminating Secret", &text, "invalid bearer token: there is no such bootstrap token");
        json_doc_free(d);
    }
    for (size_t i = 0; i < ARRAY_LEN(odd); i++)
        assert_false(bootstrap_token_shaped(slice_str(odd[i])));
    buf_release(&text);
    buf_release(&json);
}

static void test_front_proxies(void **state)
{
    static const struct {
        const char *allowed, *proxy, *headers, *who;
    } cases[] = {
        {NULL, "front", "X-Remote-User=jane", "jane"},
        {NULL, "front", "x-remote-user=jane;X-Remote-Group=devs;X-Remote-Group=ops", "jane devs ops"},
        {NULL, "front", "X-Other-User=joe", "joe"},
        {NULL, "front", "X-Other-User=joe;X-Remote-User=jane", "jane"}, /* in the order of the flag */
        {NULL, "front", "X-Remote-User=", "nobody"},
        {NULL, "front", "X-Remote-Group=devs", "nobody"},
        {NULL, NULL, "X-Remote-User=jane", "nobody"}, /* anybody can write headers */
        {"front,back", "back", "X-Remote-User=jane", "jane"},
        {"front,back", "side", "X-Remote-User=jane", "x509: subject with cn=side is not in the allowed list"},
        {"", "side", "X-Remote-User=jane", "jane"},
    };
    struct buf text = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct front_proxy p = {cases[i].allowed, "X-Remote-User,X-Other-User", "X-Remote-Group", "X-Remote-Extra-",
                                NULL};
        struct net_peer peer = {.proxy = cases[i].proxy};
        struct http_header headers[4];
        struct http_request q = {.headers = headers, .peer = &peer};
        struct json_doc *d = json_doc_new();
        struct user u;
        struct err why;
        for (struct slice rest = slice_str(cases[i].headers); rest.size > 0;) {
            struct slice value = slice_cut(&rest, ';'), name = slice_cut(&value, '=');
            headers[q.header_count++] = (struct http_header){name, value};
        }
        int code = front_proxy_user(&p, &q, d, &u, &why);
        told(code, &u, &why, &text);
        expect_text(cases[i].headers, &text, cases[i].who);
        json_doc_free(d);
    }
    buf_release(&text);
}

static void test_extra_of_proxies(void **state)
{
    struct front_proxy p = {NULL, "X-Remote-User", NULL, "X-Remote-Extra-", "X-Other-Uid,x-remote-uid"};
    struct net_peer peer = {.proxy = "front"};
    struct http_header headers[] = {{SLICE("X-Remote-User"), SLICE("jane")},
                                    {SLICE("X-Remote-Uid"), SLICE("7")},
                                    {SLICE("X-Remote-Extra-Scopes"), SLICE("a")},
                                    {SLICE("X-Remote-Extra-Acme.com%2Fproject"), SLICE("some")},
                                    {SLICE("x-remote-extra-scopes"), SLICE("b")}};
    struct http_request q = {.headers = headers, .header_count = ARRAY_LEN(headers), .peer = &peer};
    struct json_doc *d = json_doc_new();
    struct user u;
    struct buf text = {0};
    (void)state;
    assert_ok(front_proxy_user(&p, &q, d, &u, NULL));
    json_print(u.extra, &text);
    assert_string_equal(text.data, "{\"scopes\":[\"a\",\"b\"],\"acme.com/project\":[\"some\"]}");
    assert_true(slice_is(u.uid, "7"));
    assert_true(front_proxy_uid_headers_fit(&p));
    p.uid_headers = "X-Other-Uid";
    assert_false(front_proxy_uid_headers_fit(&p));
    assert_ok(front_proxy_user(&p, &q, d, &u, NULL));
    assert_int_equal(u.uid.size, 0);
    buf_release(&text);
    json_doc_free(d);
}

static void test_claims(void **state)
{
    static const struct {
        const char *username, *claims, *who;
    } cases[] = {
        {"sub", "\"sub\":\"jane\"", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"groups\":[\"devs\",\"ops\"]", "o:jane g:devs g:ops"},
        {"sub", "\"sub\":\"jane\",\"groups\":\"devs\"", "o:jane g:devs"},
        {"sub", "\"sub\":\"jane\",\"groups\":null", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"groups\":[]", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"groups\":7", "oidc: claim \"groups\" must be a string or a list of strings"},
        {"sub", "\"sub\":\"jane\",\"groups\":[7]", "oidc: claim \"groups\" must be a string or a list of strings"},
        {"sub", "\"email\":\"jane@example.com\"", "oidc: the token has no claim \"sub\""},
        {"sub", "\"sub\":7", "oidc: the token has no claim \"sub\""},
        {"email", "\"email\":\"jane@example.com\"", "o:jane@example.com"},
        {"email", "\"email\":\"jane@example.com\",\"email_verified\":true", "o:jane@example.com"},
        {"email", "\"email\":\"jane@example.com\",\"email_verified\":false", "oidc: email not verified"},
        {"sub", "\"sub\":\"jane\",\"email_verified\":false", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"aud\":\"us\"", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"aud\":[\"them\",\"us\"]", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"aud\":\"them\"", "oidc: the token is for another audience"},
        {"sub", "\"sub\":\"jane\",\"aud\":[]", "oidc: the token is for another audience"},
        {"sub", "\"sub\":\"jane\",\"exp\":1763683200", "oidc: the token has expired"},
        {"sub", "\"sub\":\"jane\",\"exp\":1763683201", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"nbf\":1763683500", "o:jane"},
        {"sub", "\"sub\":\"jane\",\"nbf\":1763683501", "oidc: the token is not valid yet"},
        {"sub", "\"sub\":\"jane\",\"iss\":\"https://issuer.example/\"", "oidc: the token is from another issuer"},
        {"sub", "\"sub\":\"jane\",\"team\":\"red\"", "oidc: required claim team value does not match"},
        {"sub", "\"sub\":\"jane\",\"team\":null", "oidc: required claim team value does not match"},
        {"sub", "\"sub\":\"jane\",\"team\":7", "oidc: required claim team value does not match"},
    };
    struct buf text = {0}, json = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct oidc_issuer issuer = {.url = ISSUER,
                                     .audiences = {SLICE("us")},
                                     .audience_count = 1,
                                     .username = {.name = slice_str(cases[i].username), .prefix = SLICE("o:")},
                                     .groups = {.name = SLICE("groups"), .prefix = SLICE("g:")},
                                     .required = {{SLICE("team"), SLICE("blue")}},
                                     .required_count = 1};
        struct json_doc *d = json_doc_new();
        struct json *claims;
        struct user u;
        struct err why;
        /* What a case says counts, as it comes first. */
        buf_reset(&json);
        buf_printf(&json, "{%s,\"iss\":\"" ISSUER "\",\"aud\":\"us\",\"exp\":1763690000,\"team\":\"blue\"}",
                   cases[i].claims);
        assert_ok(json_parse(d, buf_slice(&json), &claims, NULL));
        int code = oidc_user(&issuer, claims, NOW_S, d, &u, &why);
        told(code, &u, &why, &text);
        expect_text(cases[i].claims, &text, cases[i].who);
        json_doc_free(d);
    }
    buf_release(&text);
    buf_release(&json);
}

static void only_google_may_omit_its_scheme(UNUSED void **state)
{
    struct json_doc *d = json_doc_new();
    struct json *claims = json_new_object(d);
    json_set_str(d, claims, "iss", "accounts.google.com");
    assert_true(oidc_is_from(&(struct oidc_issuer){.url = "https://accounts.google.com"}, claims));
    assert_false(oidc_is_from(&(struct oidc_issuer){.url = "https://issuer.example"}, claims));

    json_set_str(d, claims, "iss", "issuer.example");
    assert_false(oidc_is_from(&(struct oidc_issuer){.url = "https://issuer.example"}, claims));
    json_doc_free(d);
}

#define OURS ((struct token_audiences){.own = "us"})

static void test_token_reviews(void **state)
{
    static const struct {
        const char *status, *who;
    } cases[] = {
        {"{\"authenticated\":true,\"user\":{\"username\":\"jane\"}}", "jane"},
        {"{\"authenticated\":true,\"user\":{\"username\":\"jane\",\"groups\":[\"devs\"]}}", "jane devs"},
        {"{\"authenticated\":true,\"user\":{\"username\":\"jane\"},\"audiences\":[\"us\"]}", "jane"},
        {"{\"authenticated\":true,\"user\":{\"username\":\"jane\"},\"audiences\":[\"them\"]}",
         "invalid bearer token: it is for another audience"},
        {"{\"authenticated\":true}", "invalid bearer token: the webhook returned no user name"},
        {"{\"authenticated\":false}", "nobody"},
        {"{}", "nobody"},
        {"{\"authenticated\":false,\"error\":\"Credentials are expired\"}", "Credentials are expired"},
        {"{\"authenticated\":false,\"user\":{\"username\":\"jane\"}}", "nobody"},
    };
    struct buf text = {0}, json = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json_doc *d = json_doc_new();
        struct user u;
        struct err why;
        buf_reset(&json);
        buf_printf(&json, "{\"status\":%s}", cases[i].status);
        int code = token_review_read(buf_slice(&json), OURS, d, &u, &why);
        told(code, &u, &why, &text);
        expect_text(cases[i].status, &text, cases[i].who);
        json_doc_free(d);
    }
    buf_reset(&json);
    token_review_make("v1beta1", SLICE("a\"b"), OURS, &json);
    assert_string_equal(json.data,
                        "{\"kind\":\"TokenReview\",\"apiVersion\":\"authentication.k8s.io/v1beta1\",\"spec\":{"
                        "\"token\":\"a\\\"b\",\"audiences\":[\"us\"]}}");
    buf_release(&text);
    buf_release(&json);
}

/* Directories put hundreds of groups into a user. */
static void test_many_groups(void **state)
{
    static const size_t counts[] = {1, 4, 5, 200, USER_GROUPS_MAX - 1, USER_GROUPS_MAX};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        struct json_doc *d = json_doc_new();
        struct buf json = {0};
        struct user u;
        buf_append_str(&json, "{\"status\":{\"authenticated\":true,\"user\":{\"username\":\"jane\",\"groups\":[");
        for (size_t n = 0; n < counts[i]; n++)
            buf_printf(&json, "%s\"group-%zu\"", n > 0 ? "," : "", n);
        buf_append_str(&json, "]}}}");
        int code = token_review_read(buf_slice(&json), OURS, d, &u, NULL);
        assert_int_equal(code, counts[i] < USER_GROUPS_MAX ? 0 : ERR_UNAUTHORIZED);
        for (size_t n = 0; code == 0 && n < counts[i]; n++) {
            char name[32];
            (void)snprintf(name, sizeof name, "group-%zu", n); /* it fits */
            assert_slice_equal(u.groups[n], name);
        }
        assert_true(code != 0 || u.group_count == counts[i]);
        buf_release(&json);
        json_doc_free(d);
    }
}

#define CONFIG "apiVersion: apiserver.config.k8s.io/v1beta1\nkind: AuthenticationConfiguration\n"
#define JWT "jwt:\n- issuer: {url: 'https://a.example', audiences: [us]}\n"
#define MAPS(members) "  claimMappings: {" members "}"

static void test_configuration(void **state)
{
    static const struct {
        const char *text, *why; /* how the message begins; NULL: it is taken */
    } cases[] = {
        {CONFIG, NULL},
        {CONFIG JWT "  claimMappings: {username: {claim: sub, prefix: ''}}", NULL},
        {CONFIG "anonymous: {enabled: true, conditions: [{path: /livez}]}", NULL},
        {"\xef\xbb\xbf{\n\t\"apiVersion\": \"apiserver.config.k8s.io\\/v1\", \"kind\": "
         "\"AuthenticationConfiguration\",\r\n"
         "\t\"jwt\": null}",
         NULL},
        {CONFIG JWT MAPS("username: {expression: 'claims.email_verified ? claims.email : \"\"'}"), NULL},
        {CONFIG JWT MAPS(
             "username: {expression: claims.email}, extra: [{key: a.b/c, valueExpression: claims.?email_verified}]"),
         NULL},
        {"kind: Config", "kind: must be AuthenticationConfiguration"},
        {"kind: AuthenticationConfiguration", "apiVersion: must be one of apiserver.config.k8s.io/v1, "},
        {CONFIG "jwts: []", "jwts: unknown field"},
        {CONFIG "jwt: []\njwt: []", "jwt: duplicate field"},
        {CONFIG "jwt: {}", "jwt: must be a list of objects"},
        {CONFIG JWT, "jwt[0].claimMappings.username: claim or expression is required"},
        {CONFIG JWT MAPS("username: {claim: sub}"),
         "jwt[0].claimMappings.username.prefix: is required when claim is set"},
        {CONFIG JWT MAPS("username: {expression: claims.sub, prefix: ''}"),
         "jwt[0].claimMappings.username.prefix: may not be"},
        {CONFIG JWT MAPS("uid: {claim: sub, expression: claims.sub}"),
         "jwt[0].claimMappings.uid.claim: claim and expression can't"},
        {CONFIG JWT MAPS("username: {expression: claims.email}"),
         "jwt[0].claimMappings.username.expression: claims.email_verified must be used"},
        {CONFIG JWT MAPS("extra: [{key: tenant, valueExpression: claims.a}]"),
         "jwt[0].claimMappings.extra[0].key: must be a domain-prefixed"},
        {CONFIG JWT MAPS("extra: [{key: a.k8s.io/b, valueExpression: claims.a}]"),
         "jwt[0].claimMappings.extra[0].key: k8s.io, "},
        {CONFIG JWT "  userValidationRules: [{expression: user.username}]",
         "jwt[0].userValidationRules[0].expression: must evaluate to bool"},
        {CONFIG JWT "  userValidationRules: [{expression: user.name == ''}]",
         "jwt[0].userValidationRules[0].expression: compilation failed"},
        {CONFIG JWT "  claimValidationRules: [{claim: a, requiredValue: true}]",
         "jwt[0].claimValidationRules[0].requiredValue: must be a string"},
        {CONFIG "jwt:\n- issuer: {url: 'http://a.example', audiences: [us]}",
         "jwt[0].issuer.url: URL scheme must be https"},
        {CONFIG "jwt:\n- issuer: {url: 'https://a.example'}", "jwt[0].issuer.audiences: Required value"},
        {CONFIG "jwt:\n- issuer: {egressSelectorType: cluster}", "jwt[0].issuer.egressSelectorType: is not supported"},
        {CONFIG "jwt:\n- issuer: {url: 'https://a.example', audiences: [a, b]}",
         "jwt[0].issuer.audienceMatchPolicy: must be MatchAny"},
        {CONFIG "anonymous: {enabled: false, conditions: [{path: /livez}]}",
         "anonymous.conditions: enabled should be set to true"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct authentication s = {.doc = NULL};
        struct err why = {.message = "taken"};
        (void)authentication_config_parse(slice_str(cases[i].text), &s, &why);
        if (!slice_has_prefix(slice_str(why.message), slice_str(cases[i].why == NULL ? "taken" : cases[i].why)))
            fail_msg("%s: \"%s\"", cases[i].text, why.message);
        authentication_release(&s);
    }
}

/* The whole way: requests to an apiserver that takes every sort. */

struct world {
    struct fixture *f;
    struct fake_http http;
    struct jwt_key *old, *new; /* of the issuer */
    bool has_new, is_down;
};

static int serve(void *arg, const struct http_call *c, struct buf *out)
{
    struct world *w = arg;
    if (strstr(c->url, "down.example") != NULL)
        return ERR_CONNECT;
    if (strstr(c->url, "tokens.example") != NULL) {
        if (w->is_down)
            return ERR_CONNECT;
        bool known = strstr(c->body.data, "\"token\":\"hook\"") != NULL;
        buf_printf(out, "{\"status\":{\"authenticated\":%s,\"user\":{\"username\":\"hooked\",\"groups\":[\"h\"]}}}",
                   known ? "true" : "false");
        return 200;
    }
    if (strstr(c->url, "groups.example") != NULL) {
        assert_string_equal(c->method, "GET");
        assert_ok(jwt_sign(strstr(c->url, "forged") != NULL ? w->new : w->old,
                           SLICE("{\"iss\":\"" ISSUER "\",\"aud\":\"us\",\"exp\":9e9,\"groups\":[\"far\"]}"), out,
                           NULL));
        return slice_is(http_header_get(c->headers, c->header_count, "Authorization"), "Bearer secret") ? 200 : 401;
    }
    if (w->is_down)
        return ERR_CONNECT;
    if (strstr(c->url, "openid-configuration") != NULL) {
        buf_append_str(out, "{\"issuer\":\"" ISSUER "\",\"jwks_uri\":\"" ISSUER "/keys\"}");
        return 200;
    }
    buf_append_str(out, "{\"keys\":[{\"kty\":\"OKP\"},");
    assert_ok(jwt_key_public(w->has_new ? w->new : w->old, out, NULL));
    buf_append_str(out, "]}");
    return 200;
}

#define ISSUER_CONFIG(prefix)                                                                                          \
    CONFIG "jwt:\n- issuer: {url: '" ISSUER                                                                            \
           "', audiences: [us]}\n" MAPS("username: {claim: sub, prefix: '" prefix "'}") "\n"

/* `file` (may be NULL) is the one that is reloaded. */
static void world_begin_with(struct world *w, const char *config, const char *file)
{
    void *state;
    auth = (struct auth_settings){.anonymous = true,
                                  .bootstrap_tokens = true,
                                  .front_proxy = {NULL, "X-Remote-User", "X-Remote-Group", "X-Remote-Extra-", NULL},
                                  .authentication_file = {.path = file},
                                  .token_webhook = {.url = mem_strdup("https://tokens.example/")},
                                  .token_webhook_version = "v1",
                                  .token_ms = 120000};
    assert_ok(modes_parse(NULL, &auth.modes, NULL));
    assert_ok(authentication_config_parse(slice_str(config), &auth.authentication, NULL));
    assert_ok(token_file_parse(SLICE("static,jane,7,\"devs,ops\""), &auth.tokens, NULL));
    struct world *made = w;
    *w = (struct world){.old = token_key_make(), .new = token_key_make()};
    /* The issuer is asked as soon as the apiserver runs. */
    struct fixture *f = NEW(struct fixture);
    direct_init(&f->d);
    w->http = (struct fake_http){.loop = &f->d.env.loop, .answer = serve, .arg = made};
    f->d.env.http = (struct http_client){&fake_http_ops, &w->http};
    f->key = token_key_make();
    struct apiserver_options o = {.store = (struct store_client *)&f->d, .token_key = f->key, .auth = &auth};
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    direct_run_ms(&f->d, 100);
    state = f;
    w->f = state;
}

static void world_begin(struct world *w) { world_begin_with(w, ISSUER_CONFIG("o:"), NULL); }

static void world_end(struct world *w)
{
    void *state = w->f;
    teardown(&state);
    jwt_key_free(w->old);
    jwt_key_free(w->new);
    auth_settings_release(&auth);
}

static void issue(const struct jwt_key *key, const char *audience, struct buf *out)
{
    struct buf claims = {0};
    buf_printf(&claims, "{\"iss\":\"" ISSUER "\",\"aud\":\"%s\",\"sub\":\"olga\",\"exp\":%d}", audience, NOW_S + 86400);
    buf_reset(out);
    buf_append_str(out, "Bearer ");
    assert_ok(jwt_sign(key, buf_slice(&claims), out, NULL));
    buf_release(&claims);
}

/* Whom the apiserver takes the caller for, "name group …", or the status of the refusal. */
static void whoami(struct world *w, const struct http_header *header, const char *proxy, const char *certificate,
                   struct buf *out)
{
    struct net_peer peer = {.proxy = proxy};
    struct client c = {.status = 0};
    struct json_doc *d = json_doc_new();
    struct json *v;
    struct http_header headers[2] = {{SLICE("Accept"), SLICE("application/json")}};
    size_t n = 1;
    if (header != NULL)
        headers[n++] = *header;
    if (certificate != NULL)
        memcpy(peer.common_name, certificate, strlen(certificate));
    c.x.ops = &client_ops;
    c.x.request = (struct http_request){.method = SLICE("POST"),
                                        .path = SLICE("/apis/authentication.k8s.io/v1/selfsubjectreviews"),
                                        .headers = headers,
                                        .header_count = n,
                                        .body = SLICE("{}"),
                                        .peer = proxy == NULL && certificate == NULL ? NULL : &peer};
    api_handle(w->f->api, &c.x);
    direct_run_ms(&w->f->d, 3000);
    assert_true(c.answered);
    buf_reset(out);
    assert_ok(json_parse(d, buf_slice(&c.answer), &v, NULL));
    if (c.status != 201) {
        buf_printf(out, "%d", c.status);
    } else {
        buf_append_slice(out, json_string_at(v, "status.userInfo.username"));
        struct json_iterator i = json_iterate(json_at(v, "status.userInfo.groups"));
        while (json_next(&i))
            buf_printf(out, " %.*s", SLICE_ARGS(json_string(i.value)));
    }
    json_doc_free(d);
    client_release(&c);
}

static void test_requests(void **state)
{
    static const struct {
        const char *header, *value, *proxy, *certificate, *who;
    } cases[] = {
        {"Authorization", "Bearer static", NULL, NULL, "jane devs ops system:authenticated"},
        {"Authorization", "bearer static", NULL, NULL, "jane devs ops system:authenticated"},
        {"Authorization", "Bearer hook", NULL, NULL, "hooked h system:authenticated"},
        {"Authorization", "Bearer abcdef.0123456789abcdef", NULL, NULL,
         "system:bootstrap:abcdef system:bootstrappers system:authenticated"},
        {"Authorization", "Bearer abcdef.0123456789abcdee", NULL, NULL, "401"},
        {"Authorization", "Bearer aaaaaa.0123456789abcdef", NULL, NULL, "401"},
        {"Authorization", "Bearer nobodys", NULL, NULL, "401"},
        {"Authorization", "Bearer a.b.c", NULL, NULL, "401"},
        {"Authorization", "Bearer static", NULL, "joe", "joe system:authenticated"}, /* certificates come first */
        {"Authorization", "Bearer nobodys", NULL, "joe", "joe system:authenticated"},
        {"Authorization", "Basic c3RhdGlj", NULL, NULL, "403"}, /* anonymous, who may not ask */
        {"X-Remote-User", "mia", "front", NULL, "mia system:authenticated"},
        {"X-Remote-User", "mia", "front", "joe", "mia system:authenticated"},
        {"X-Remote-User", "mia", NULL, "joe", "joe system:authenticated"},
        {"X-Remote-User", "mia", NULL, NULL, "403"},
        {"X-Remote-User", "system:anonymous", "front", NULL, "403"},
        {"X-Remote-Group", "devs", "front", NULL, "401"},
        {"X-Remote-Group", "devs", "front", "joe", "joe system:authenticated"},
    };
    struct world w;
    struct buf text = {0}, secret = {0};
    (void)state;
    world_begin(&w);
    secret_json(BOOT, GOOD, &secret);
    assert_int_equal(ask(w.f, "POST /api/v1/namespaces/kube-system/secrets", secret.data, NULL, NULL), 201);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct http_header h = {slice_str(cases[i].header), slice_str(cases[i].value)};
        whoami(&w, &h, cases[i].proxy, cases[i].certificate, &text);
        expect_text(cases[i].value, &text, cases[i].who);
    }
    world_end(&w);
    buf_release(&text);
    buf_release(&secret);
}

#define SOURCE(members) "'exp':9e9,'_claim_names':{'groups':'s'},'_claim_sources':{'s':{" members "}}"

static void test_times_and_distributed_groups(void **state)
{
    static const char *const cases[][2] = {
        {"'exp':9000000000.5", "olga system:authenticated"},
        {"'exp':'9000000000','nbf':1.5", "olga system:authenticated"},
        {"'exp':9e9,'nbf':8000000000.5", "401"},
        {"'exp':9e9,'nbf':'soon'", "401"},
        {"'exp':9e9,'nbf':[]", "401"},
        {SOURCE("'endpoint':'https://groups.example','access_token':'secret'"), "olga far system:authenticated"},
        {SOURCE("'endpoint':'https://groups.example'") ",'groups':'near'", "olga near system:authenticated"},
        {SOURCE("'endpoint':'https://groups.example'"), "401"},
        {SOURCE("'endpoint':'https://groups.example/forged','access_token':'secret'"), "401"},
        {"'exp':9e9,'_claim_names':{'groups':7}", "401"},
    };
    struct world w;
    (void)state;
    world_begin_with(&w, ISSUER_CONFIG("'}, groups: {claim: groups, prefix: '"), NULL);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf claims = {0}, token = {0}, who = {0};
        buf_printf(&claims, "{'iss':'" ISSUER "','aud':'us','sub':'olga',%s}", cases[i][0]);
        for (char *quote; (quote = strchr(claims.data, '\'')) != NULL;)
            *quote = '"';
        buf_append_str(&token, "Bearer ");
        assert_ok(jwt_sign(w.old, buf_slice(&claims), &token, NULL));
        whoami(&w, &(struct http_header){SLICE("Authorization"), buf_slice(&token)}, NULL, NULL, &who);
        expect_text(cases[i][0], &who, cases[i][1]);
        buf_release(&claims);
        buf_release(&token);
        buf_release(&who);
    }
    world_end(&w);
}

/* The issuer takes a new key: who comes with it first has the keys fetched, and waits for them alone. */
static void test_keys_change(void **state)
{
    struct world w;
    struct buf text = {0}, token = {0};
    (void)state;
    world_begin(&w);
    issue(w.old, "us", &token);
    struct http_header h = {SLICE("Authorization"), buf_slice(&token)};
    whoami(&w, &h, NULL, NULL, &text);
    expect_text("the first key", &text, "o:olga system:authenticated");
    issue(w.old, "them", &token);
    h.value = buf_slice(&token);
    whoami(&w, &h, NULL, NULL, &text);
    expect_text("for others", &text, "401");
    issue(w.new, "us", &token);
    h.value = buf_slice(&token);
    whoami(&w, &h, NULL, NULL, &text);
    expect_text("a key that it does not have yet", &text, "401");
    w.has_new = true;
    whoami(&w, &h, NULL, NULL, &text);
    expect_text("a new key", &text, "o:olga system:authenticated");
    w.is_down = true;
    direct_run_ms(&w.f->d, 2 * OIDC_REFRESH_MS);
    whoami(&w, &h, NULL, NULL, &text);
    expect_text("the issuer is away, the keys are here", &text, "o:olga system:authenticated");
    issue(w.old, "us", &token);
    h.value = buf_slice(&token);
    whoami(&w, &h, NULL, NULL, &text);
    expect_text("a key that went", &text, "401");
    world_end(&w);
    buf_release(&text);
    buf_release(&token);
}

/* The new version of the file keeps the keys of an issuer that cannot be reached. */
static void test_reload(void **state)
{
    struct world w;
    struct buf text = {0}, token = {0};
    char file[TEXT_FILE_PATH_MAX];
    (void)state;
    assert_ok(text_file_of(SLICE(ISSUER_CONFIG("new:")), file, NULL));
    world_begin_with(&w, ISSUER_CONFIG("o:"), file);
    w.is_down = true;
    direct_run_ms(&w.f->d, 2000);
    issue(w.old, "us", &token);
    whoami(&w, &(struct http_header){SLICE("Authorization"), buf_slice(&token)}, NULL, NULL, &text);
    expect_text("the new prefix", &text, "new:olga system:authenticated");
    world_end(&w);
    buf_release(&text);
    buf_release(&token);
}

static void test_anonymous(void **state)
{
    struct world w;
    struct buf text = {0};
    (void)state;
    world_begin(&w);
    whoami(&w, NULL, NULL, NULL, &text);
    expect_text("nobody", &text, "403");
    auth.anonymous = false;
    whoami(&w, NULL, NULL, NULL, &text);
    expect_text("nobody is let in", &text, "401");
    world_end(&w);
    world_begin_with(&w, CONFIG "anonymous: {enabled: true, conditions: [{path: /livez}]}", NULL);
    whoami(&w, NULL, NULL, NULL, &text);
    expect_text("nobody, elsewhere", &text, "401");
    world_end(&w);
    buf_release(&text);
}

static void an_unreachable_authenticator_admits_no_token(UNUSED void **state)
{
    struct world w;
    struct buf text = {0}, token = {0};
    world_begin_with(&w,
                     CONFIG "jwt:\n- issuer: {url: '" ISSUER
                            "', discoveryURL: 'https://down.example', audiences: [us]}\n"
                            "  claimMappings: {username: {claim: sub, prefix: ''}}",
                     NULL);

    issue(w.old, "us", &token);
    whoami(&w, &(struct http_header){SLICE("Authorization"), buf_slice(&token)}, NULL, NULL, &text);
    expect_text("an issuer whose keys are unknown", &text, "401");

    w.is_down = true;
    whoami(&w, &(struct http_header){SLICE("Authorization"), SLICE("Bearer hook")}, NULL, NULL, &text);
    expect_text("a webhook that is down", &text, "401");

    struct user u; /* of a caller that cannot wait for a webhook */
    assert_int_equal(token_webhook(NULL, "v1", SLICE("hook"), OURS, NULL, NULL, &u, NULL), ERR_UNAUTHORIZED);

    world_end(&w);
    buf_release(&text);
    buf_release(&token);
}

static void expect_mapped(const char *members, const char *wanted)
{
    static const char config[] =
        CONFIG JWT "  claimMappings: {username: {expression: claims.name}, groups: {claim: groups, prefix: ''}}\n"
                   "  claimValidationRules: [{claim: team, requiredValue: blue}, {expression: claims.level > 1}]";
    struct authentication settings = {.doc = NULL};
    struct json_doc *d = json_doc_new();
    struct json *claims;
    char *text = mem_printf("{\"iss\":\"https://a.example\",\"aud\":\"us\",\"exp\":9e9,%s}", members);
    assert_ok(authentication_config_parse(slice_str(config), &settings, NULL));
    assert_ok(json_parse(d, slice_str(text), &claims, NULL));

    struct user u;
    struct err why = {.message = "admitted"};
    const int code = oidc_user(&settings.issuers[0], claims, NOW_S, d, &u, &why);
    if (strstr(why.message, wanted) == NULL)
        fail_msg("%.100s: %s", members, why.message);
    assert_int_equal(code, strcmp(wanted, "admitted") == 0 ? 0 : ERR_UNAUTHORIZED);

    mem_free(text);
    json_doc_free(d);
    authentication_release(&settings);
}

static void rules_and_expressions_refuse_claims(UNUSED void **state)
{
    expect_mapped("\"name\":\"jane\",\"team\":\"blue\",\"level\":2", "admitted");
    expect_mapped("\"name\":\"jane\",\"level\":2", "required claim team not present");
    expect_mapped("\"name\":\"jane\",\"team\":\"blue\",\"level\":1", "'claims.level > 1' failed");
    expect_mapped("\"name\":\"jane\",\"team\":\"blue\"", "resulted in error");
    expect_mapped("\"name\":7,\"team\":\"blue\",\"level\":2", "must return a string");
    expect_mapped("\"name\":\"\",\"team\":\"blue\",\"level\":2", "empty username");
}

/* A policy may deny by a group, so no group may be left out. */
static void too_many_groups_are_refused(UNUSED void **state)
{
    struct http_header headers[1 + USER_GROUPS_MAX] = {{SLICE("X-Remote-User"), SLICE("jane")}};
    struct buf members = {0};
    buf_append_str(&members, "\"name\":\"jane\",\"team\":\"blue\",\"level\":2,\"groups\":[");
    for (size_t i = 1; i <= USER_GROUPS_MAX; i++) {
        headers[i] = (struct http_header){SLICE("X-Remote-Group"), SLICE("g")};
        buf_append_str(&members, i < USER_GROUPS_MAX ? "\"g\"," : "\"g\"]");
    }
    expect_mapped(members.data, "oidc: more than");
    buf_release(&members);

    const struct front_proxy proxy = {.user_headers = "X-Remote-User", .group_headers = "X-Remote-Group"};
    const struct net_peer peer = {.proxy = "front"};
    const struct http_request request = {.headers = headers, .header_count = ARRAY_LEN(headers), .peer = &peer};
    struct json_doc *d = json_doc_new();
    struct user u;
    assert_int_equal(front_proxy_user(&proxy, &request, d, &u, NULL), ERR_UNAUTHORIZED);
    json_doc_free(d);
}

/* jwt_sign always encodes the claims, so this token was signed with Node's crypto module. */
static void signed_claims_must_be_base64(UNUSED void **state)
{
    static const char public_key[] = "{\"kty\":\"EC\",\"crv\":\"P-256\","
                                     "\"x\":\"6ByWczA--4cyUGd2Af43c1Z6EuY5RzoqYa8ek21CmWA\","
                                     "\"y\":\"nQF_mVQOD16oDM4qRAGq0Tte8DrgQuTa7NxhlCioToM\"}";
    static const char token[] =
        "eyJhbGciOiJFUzI1NiJ9.{}."
        "bE7bwlnDh-bZAo0hU9KZoL85ZB8KrT3WZUEcxJaBgi1DkGchdaW9kp9oqMNsTqVM-x-czyvr3bgP2P9bcn4D6w";
    struct json_doc *d = json_doc_new();
    struct json *jwk;
    struct jwt_key *key;
    assert_ok(json_parse(d, slice_str(public_key), &jwk, NULL));
    assert_ok(jwt_key_read(jwk, &key, NULL));

    struct buf claims = {0};
    struct err why;
    assert_int_equal(jwt_verify(key, slice_str(token), &claims, &why), ERR_UNAUTHORIZED);
    assert_non_null(strstr(why.message, "the claims are malformed"));

    buf_release(&claims);
    jwt_key_free(key);
    json_doc_free(d);
}

static void a_review_for_another_audience(UNUSED void **state)
{
#define JANE(rest) SLICE("{\"status\":{\"authenticated\":true,\"user\":{\"username\":\"jane\"}" rest "}}")
    struct json_doc *d = json_doc_new();
    struct json *wanted = json_new_array(d);
    const struct token_audiences vault = {"us", wanted};
    struct buf review = {0};
    struct user u;
    json_append(wanted, json_new_str(d, "vault"));

    token_review_make("v1", SLICE("t"), vault, &review);
    assert_non_null(strstr(review.data, "\"audiences\":[\"vault\"]}}"));
    assert_ok(token_review_read(JANE(",\"audiences\":[\"vault\"]"), vault, d, &u, NULL));
    assert_true(json_equal(u.audiences, wanted));
    assert_int_equal(token_review_read(JANE(",\"audiences\":[\"us\"]"), vault, d, &u, NULL), ERR_UNAUTHORIZED);
    assert_int_equal(token_review_read(JANE(""), vault, d, &u, NULL), ERR_UNAUTHORIZED);

    buf_release(&review);
    json_doc_free(d);
}

static void expect_review(struct world *w, const char *token, const char *audiences, bool is_authenticated)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *body = mem_printf(R"({"spec":{"token":"%s","audiences":[%s]}})", token, audiences);
    struct json *review;
    assert_int_equal(ask(w->f, "POST /apis/authentication.k8s.io/v1/tokenreviews", body, d, &review), 201);
    if (json_bool_at(review, "status.authenticated", false) != is_authenticated)
        fail_msg("%s must%s be authenticated", body, is_authenticated ? "" : " not");
}

/* Otherwise another service would accept a credential that was meant for the API server. */
static void tokens_without_our_audiences_are_only_for_the_apiserver(UNUSED void **state)
{
    struct world w;
    SCOPED(buf_release) struct buf secret = {}, issued = {};
    world_begin(&w);
    secret_json(BOOT, GOOD, &secret);
    assert_int_equal(ask(w.f, "POST /api/v1/namespaces/kube-system/secrets", secret.data, NULL, NULL), 201);
    issue(w.old, "us", &issued);
    direct_run_ms(&w.f->d, 100);

    const char *const tokens[] = {"static", "abcdef.0123456789abcdef", issued.data + strlen("Bearer ")};
    for (size_t i = 0; i < ARRAY_LEN(tokens); i++) {
        expect_review(&w, tokens[i], "", true);
        expect_review(&w, tokens[i], "\"vault\",\"" ISSUER_DEFAULT "\"", true);
        expect_review(&w, tokens[i], R"("vault")", false);
    }
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tokens_without_our_audiences_are_only_for_the_apiserver),
        cmocka_unit_test(an_unreachable_authenticator_admits_no_token),
        cmocka_unit_test(rules_and_expressions_refuse_claims),
        cmocka_unit_test(too_many_groups_are_refused),
        cmocka_unit_test(signed_claims_must_be_base64),
        cmocka_unit_test(test_token_file),
        cmocka_unit_test(test_bootstrap_tokens),
        cmocka_unit_test(test_front_proxies),
        cmocka_unit_test(test_extra_of_proxies),
        cmocka_unit_test(test_claims),
        cmocka_unit_test(only_google_may_omit_its_scheme),
        cmocka_unit_test(test_token_reviews),
        cmocka_unit_test(test_configuration),
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_many_groups),
        cmocka_unit_test(test_keys_change),
        cmocka_unit_test(test_anonymous),
        cmocka_unit_test(test_reload),
        cmocka_unit_test(test_times_and_distributed_groups),
        cmocka_unit_test(a_review_for_another_audience),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
