/* ClusterTrustBundles and PodCertificateRequests: their rules, and who may write them. tests/differential compares the
 * messages with kube-apiserver's. */
#include "tests/support/api/api_expect.h"

#include "common/crypto/pki.h"
#include "common/crypto/pki_csr.h"
#include "common/crypto/pki_pod.h"
#include "common/encoding/base64.h"
#include "common/encoding/pem.h"
#include "common/text_file.h"
#include "tests/support/pki_fixture.h"

#define NS "/api/v1/namespaces/default"
#define RBAC "/apis/rbac.authorization.k8s.io/v1"
#define BUNDLES "/apis/certificates.k8s.io/v1/clustertrustbundles"
#define REQUESTS "/apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests"
#define CONDITION(type)                                                                                                \
    "'conditions':[{'type':'" type "','status':'True','reason':'R','lastTransitionTime':'2025-01-01T00:00:00Z'}]"

static struct arena texts;
static struct pki_fixture pki;
static char ca_file[160], ca_key_file[160];

#define TEXT(...) arena_printf(&texts, __VA_ARGS__)

static int64_t now_s(struct fixture *f) { return direct_wall(&f->d) / 1000; }

static int start(void **state)
{
    (void)setup(state);
    pki_fixture_init(&pki);
    pki_fixture_path(&pki, "signer", ".crt", ca_file);
    pki_fixture_path(&pki, "signer", ".key", ca_key_file);
    return pki_make_ca("signer", now_s(*state), 30, ca_file, ca_key_file, NULL);
}

static int finish(void **state)
{
    pki_fixture_release(&pki);
    arena_clear(&texts);
    return teardown(state);
}

/* `user` NULL: an administrator. Returns the response's UID. */
static const char *expect_as(struct fixture *f, const char *user, const char *line, const char *body, int status,
                             const char *text)
{
    struct client c = {0};
    SCOPED_TEXT char *sent = quoted(body);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response;
    if (user != NULL)
        memcpy(c.peer.common_name, user, strlen(user));
    if (user != NULL && strstr(user, "system:node:") == user)
        memcpy(c.peer.organizations[c.peer.organization_count++], "system:nodes", sizeof "system:nodes");

    client_send(f, &c, line, "application/json", line[1] == 'A' ? "application/merge-patch+json" : NULL,
                slice_str(sent));
    direct_run_ms(&f->d, 20);
    if (c.status != status || strstr(c.answer.data, text) == NULL)
        fail_msg("%s %s\n  wanted %d %s\n  got %d %s", line, sent, status, text, c.status, c.answer.data);

    assert_ok(json_parse(d, buf_slice(&c.answer), &response, NULL));
    const char *uid = arena_strdup(&texts, json_string_at(response, "metadata.uid"));
    client_release(&c);
    return uid;
}

static void grant(struct fixture *f, const char *name, const char *user, const char *rule)
{
    expect_as(f, NULL, "POST " RBAC "/clusterroles",
              TEXT("{'metadata':{'name':'%s'},'rules':[{'apiGroups':['certificates.k8s.io'],%s}]}", name, rule), 201,
              "");
    expect_as(f, NULL, "POST " RBAC "/clusterrolebindings",
              TEXT("{'metadata':{'name':'%s'},'roleRef':{'kind':'ClusterRole','name':'%s'},"
                   "'subjects':[{'kind':'User','name':'%s'}]}",
                   name, name, user),
              201, "");
}

static const char *json_text(struct slice text)
{
    SCOPED(buf_release) struct buf out = {0};
    json_print_string(text, &out);
    return arena_strdup(&texts, buf_slice(&out));
}

static const char *ca(void)
{
    SCOPED(buf_release) struct buf pem = {0};
    assert_ok(text_file_read(ca_file, &pem, NULL));
    return arena_strdup(&texts, buf_slice(&pem));
}

static struct slice new_request(const char *key_type)
{
    SCOPED(buf_release) struct buf key = {0}, request = {0};
    assert_ok(pki_pod_key_make(key_type, &key, &request, NULL));
    return arena_slice(&texts, buf_slice(&request));
}

static const char *certificate(struct slice request, int64_t from_s, int64_t seconds)
{
    SCOPED(buf_release) struct buf pem = {0}, leaf = {0};
    pem_append(&pem, "CERTIFICATE REQUEST", request);
    const struct pki_signing signing = {ca_file,       ca_key_file, buf_slice(&pem), (const char *const[]){NULL},
                                        seconds - 300, false};
    assert_ok(pki_csr_sign(&signing, from_s + 300, &leaf, NULL)); /* it backdates */
    return arena_strdup(&texts, buf_slice(&leaf));
}

/* --- bundles --- */

static const char *bundle(const char *name, const char *signer, const char *pem)
{
    return TEXT("{'metadata':{'name':'%s'},'spec':{'signerName':'%s','trustBundle':%s}}", name, signer,
                json_text(slice_str(pem)));
}

static void a_bundle_has_distinct_authorities(void **state)
{
    const struct {
        const char *name, *signer, *pem, *refusal;
    } rows[] = {
        {"x", "", TEXT("text\r\n%smore", ca()), NULL},
        {"a.b:c:x", "a.b/c", ca(), NULL},
        {"x", "a.b/c", ca(), "must be named with prefix a.b:c:"},
        {"a.b:c:x", "", ca(), "without signer name must not have"},
        {"x", "", "text", "at least one trust anchor"},
        {"x", "", "-----BEGIN CERTIFICATE-----\nAA!A\n-----END CERTIFICATE-----\n", "at least one trust anchor"},
        {"x", "", TEXT("%s%s", ca(), ca()), "duplicate trust anchor (indices [0 1])"},
        {"x", "", TEXT("%s-----BEGIN KEY-----\nAAAA\n-----END KEY-----", ca()), "entry 1 has bad block type: KEY"},
        {"x", "", "-----BEGIN CERTIFICATE-----\nA: b\n\nAAAA\n-----END CERTIFICATE-----\n", "has PEM block headers"},
        {"x", "", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "does not parse as X.509"},
        {"x", "", certificate(new_request("ED25519"), now_s(*state), 3600), "does not have the CA bit set"},
        {"x", "", TEXT("%s%*s", ca(), 1 << 20, ""), "may not be more than 1048576 bytes"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_as(*state, NULL, "POST " BUNDLES "?dryRun=All", bundle(rows[i].name, rows[i].signer, rows[i].pem),
                  rows[i].refusal == NULL ? 201 : 422, rows[i].refusal == NULL ? "" : rows[i].refusal);
}

static void a_signers_bundle_needs_attest(void **state)
{
    struct fixture *f = *state;
    grant(f, "writer", "ann", "'resources':['clustertrustbundles'],'verbs':['*']");
    expect_as(f, "ann", "POST " BUNDLES, bundle("x", "", ca()), 201, "");
    expect_as(f, "ann", "POST " BUNDLES, bundle("a.b:c:x", "a.b/c", ca()), 403, "not permitted to attest");

    expect_as(f, NULL, "POST " BUNDLES, bundle("a.b:c:x", "a.b/c", ca()), 201, "");
    expect_as(f, "ann", "PATCH " BUNDLES "/a.b:c:x", "{'metadata':{'labels':{'a':'b'}}}", 403, "attest");
    expect_as(f, "ann", "PATCH " BUNDLES "/a.b:c:x", "{'metadata':{'finalizers':['a.b/c']}}", 200, "");
    expect_as(f, "ann", "PATCH " BUNDLES "/a.b:c:x", "{'spec':{'signerName':null}}", 422, "field is immutable");

    grant(f, "signer", "ann", "'resources':['signers'],'resourceNames':['a.b/*'],'verbs':['attest']");
    expect_as(f, "ann", "PATCH " BUNDLES "/a.b:c:x", "{'metadata':{'labels':{'a':'b'}}}", 200, "");
    expect_as(f, "ann", "POST " BUNDLES, bundle("c.d:e:x", "c.d/e", ca()), 403, "attest");
    expect_as(f, "system:node:n", "GET " BUNDLES, "", 200, "a.b:c:x");
}

/* --- requests --- */

struct asked {
    const char *signer, *pod, *pod_uid, *account, *account_uid, *node, *node_uid;
    struct slice request;
};

static const char *request_of(struct asked a)
{
    SCOPED(buf_release) struct buf stub = {0};
    base64_append(&stub, a.request);
    return TEXT("{'metadata':{'name':'r'},'spec':{'signerName':'%s','podName':'%s','podUID':'%s','nodeName':'%s',"
                "'nodeUID':'%s','serviceAccountName':'%s','serviceAccountUID':'%s','maxExpirationSeconds':7200,"
                "'stubPKCS10Request':'%s'}}",
                a.signer, a.pod, a.pod_uid, a.node, a.node_uid, a.account, a.account_uid, stub.data);
}

static struct asked sample(struct slice request)
{
    return (struct asked){"a.b/c", "p", "1", "a", "2", "n", "3", request};
}

static void a_request_proves_its_key(void **state)
{
    static const char *const types[] = {"ED25519", "ECDSAP256", "ECDSAP384", "ECDSAP521", "RSA3072"};
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        const struct slice request = new_request(types[i]);
        expect_as(*state, NULL, "POST " REQUESTS "?dryRun=All", request_of(sample(request)), 201, "");

        char *forged = arena_dup(&texts, request.data, request.size);
        forged[request.size - 9] ^= 1;
        expect_as(*state, NULL, "POST " REQUESTS, request_of(sample(slice_of(forged, request.size))), 422,
                  "invalid signature");
    }
}

static const char *time_text(int64_t seconds)
{
    char text[TIME_TEXT_MAX];
    time_format(seconds * 1000000, 0, text);
    return TEXT("%s", text);
}

static const char *issued(const char *chain, int64_t from_s, int64_t refresh_s, int64_t seconds)
{
    return TEXT("{'status':{" CONDITION("Issued") ",'certificateChain':%s,'notBefore':'%s','beginRefreshAt':'%s',"
                                                  "'notAfter':'%s'}}",
                json_text(slice_str(chain)), time_text(from_s), time_text(from_s + refresh_s),
                time_text(from_s + seconds));
}

static void the_certificate_fits_the_request(void **state)
{
    struct fixture *f = *state;
    const struct slice request = new_request("ECDSAP256");
    expect_as(f, NULL, "POST " REQUESTS, request_of(sample(request)), 201, "");
    const struct {
        int64_t from_s, refresh_s, seconds, stated_seconds;
        const char *rest, *refusal;
    } rows[] = {
        {-290, 600, 3600, 3600, "", NULL},
        {290, 6600, 7200, 7200, ca(), NULL},
        {-310, 600, 3600, 3600, "", "within 5 minutes"},
        {310, 600, 3600, 3600, "", "within 5 minutes"},
        {0, 600, 3599, 3599, "", "1 hour"},
        {0, 600, 7201, 7201, "", "spec.maxExpirationSeconds (7200)"},
        {0, 600, 3600, 3601, "", "the NotAfter time encoded"},
        {0, 599, 3600, 3600, "", "10 minutes after"},
        {0, 3001, 3600, 3600, "", "10 minutes before"},
        {0, 600, 3600, 3600, "-----BEGIN KEY-----\nAAAA\n-----END KEY-----\n", "must consist entirely of"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const int64_t from_s = now_s(f) + rows[i].from_s;
        const char *chain = TEXT("%s%s", certificate(request, from_s, rows[i].seconds), rows[i].rest);
        expect_as(f, NULL, "PATCH " REQUESTS "/r/status?dryRun=All",
                  issued(chain, from_s, rows[i].refresh_s, rows[i].stated_seconds), rows[i].refusal == NULL ? 200 : 422,
                  rows[i].refusal == NULL ? "Issued" : rows[i].refusal);
    }

    expect_as(f, NULL, "PATCH " REQUESTS "/r/status",
              issued(certificate(new_request("ECDSAP256"), now_s(f), 3600), now_s(f), 600, 3600), 422,
              "not issued to the requested public key");
}

static void a_decision_needs_sign_and_is_final(void **state)
{
    struct fixture *f = *state;
    static const char line[] = "PATCH " REQUESTS "/r/status", denied[] = "{'status':{" CONDITION("Denied") "}}";
    expect_as(f, NULL, "POST " REQUESTS, request_of(sample(new_request("ED25519"))), 201, "");
    expect_as(f, NULL, "PATCH " REQUESTS "/r", "{'spec':{'podName':'q'}}", 422, "field is immutable");
    grant(f, "writer", "ann", "'resources':['podcertificaterequests/status'],'verbs':['patch']");
    expect_as(f, "ann", line, denied, 422, "is not permitted to");

    grant(f, "signer", "ann", "'resources':['signers'],'resourceNames':['a.b/c'],'verbs':['sign']");
    expect_as(f, "ann", line, "{'status':{'certificateChain':'x'}}", 422, "immutable unless transitioning");
    expect_as(f, "ann", line, "{'status':{" CONDITION("Other") "}}", 422, "Unsupported value");
    expect_as(f, "ann", line, denied, 200, "Denied");
    expect_as(f, "ann", line, "{'status':{" CONDITION("Failed") "}}", 422, "immutable after");
    expect_as(f, "system:kube-controller-manager", line, "{'status':{'conditions':null}}", 422, "immutable after");
}

static const char *add_pod(struct fixture *f, const char *name, const char *node)
{
    return expect_as(f, NULL, "POST " NS "/pods",
                     TEXT("{'metadata':{'name':'%s'},'spec':{'nodeName':'%s','serviceAccountName':'a','containers':"
                          "[{'name':'c','image':'i'}],'volumes':[{'name':'v','projected':{'sources':[{'podCertificate':"
                          "{'signerName':'a.b/c','keyType':'ED25519','keyPath':'k'}}]}}]}}",
                          name, node),
                     201, "podCertificate");
}

#define REFUSED(status, text, ...)                                                                                     \
    do {                                                                                                               \
        struct asked a = own;                                                                                          \
        __VA_ARGS__;                                                                                                   \
        expect_as(f, "system:node:n", "POST " REQUESTS, request_of(a), status, text);                                  \
    } while (0)

static void a_node_asks_only_for_its_own_pods(void **state)
{
    struct fixture *f = *state;
    struct asked own = sample(new_request("ED25519"));
    own.node_uid = expect_as(f, NULL, "POST /api/v1/nodes", "{'metadata':{'name':'n'}}", 201, "");
    own.account_uid = expect_as(f, NULL, "POST " NS "/serviceaccounts", "{'metadata':{'name':'a'}}", 201, "");
    own.pod_uid = add_pod(f, "p", "n");
    const char *foreign = add_pod(f, "foreign", "m");
    const char *other = expect_as(f, NULL, "POST " NS "/serviceaccounts", "{'metadata':{'name':'b'}}", 201, "");
    const char *mirror = expect_as(f, NULL, "POST " NS "/pods",
                                   "{'metadata':{'name':'mirror','annotations':{'kubernetes.io/config.mirror':'x'}},"
                                   "'spec':{'nodeName':'n','containers':[{'name':'c','image':'i'}]}}",
                                   201, "");

    REFUSED(403, "not the requesting node", a.node = "m", a.pod = "foreign", a.pod_uid = foreign);
    REFUSED(403, "is not running on node", a.pod = "foreign", a.pod_uid = foreign);
    REFUSED(403, "is a mirror pod", a.pod = "mirror", a.pod_uid = mirror);
    REFUSED(404, "not found", a.pod = "absent");
    REFUSED(403, "names node UID", a.node_uid = "x");
    REFUSED(403, "contains pod UID", a.pod_uid = foreign);
    REFUSED(403, "contains serviceAccountName", a.account = "b", a.account_uid = other);
    REFUSED(403, "names service account UID", a.account_uid = other);
    REFUSED(403, "does not mount", a.signer = "a.b/other");

    grant(f, "other", "system:node:n",
          "'resources':['a.b:other'],'resourceNames':['a'],'verbs':['request-serviceaccounts-podcertificate-signer']");
    own.signer = "a.b/other";
    expect_as(f, "system:node:n", "POST " REQUESTS, request_of(own), 201, "");

    expect_as(f, "system:node:n", "GET " REQUESTS "/r", "", 200, "");
    expect_as(f, "system:node:n", "GET " REQUESTS "?fieldSelector=spec.nodeName%3Dn", "", 200, "a.b/other");
    expect_as(f, "system:node:m", "GET " REQUESTS "/r", "", 403, "");
    expect_as(f, "system:node:m", "GET " REQUESTS "?fieldSelector=spec.nodeName%3Dn", "", 403, "");
    expect_as(f, "system:node:n", "GET " REQUESTS, "", 403, "");

    grant(f, "all", "system:node:n", "'resources':['*'],'verbs':['*']");
    expect_as(f, "system:node:n", "PATCH " REQUESTS "/r/status", "{'status':{" CONDITION("Denied") "}}", 403,
              "unexpected operation");
    expect_as(f, "system:node:n", "DELETE " REQUESTS "/r", "", 403, "unexpected operation");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, start, finish)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_bundle_has_distinct_authorities),  CASE(a_signers_bundle_needs_attest),
        CASE(a_request_proves_its_key),           CASE(the_certificate_fits_the_request),
        CASE(a_decision_needs_sign_and_is_final), CASE(a_node_asks_only_for_its_own_pods),
    };
    return RUN_TESTS(tests);
}
