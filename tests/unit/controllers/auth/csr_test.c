/* Requests for certificates: what is read of them, what an authority signs, and what the three controllers of
 * CertificateSigningRequests plan for them. */
#include "tests/test.h"

#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "common/crypto/pki.h"
#include "common/crypto/pki_request.h"
#include "common/text_file.h"
#include "controllers/auth/csr.h"
#include "controllers/auth/csr_names.h"
#include "tests/support/fake_view.h"
#include "tests/support/pki_fixture.h"
#include "tests/support/api/csr_samples.h"

#include <stdio.h>
#include <time.h>

struct fixture {
    struct fake_view view;
    struct pki_fixture pki;
    char certificate[160], key[160];
    struct signer signer;
};

static int setup(void **state)
{
    struct fixture *f = NEW(struct fixture);
    fake_view_init(&f->view);
    pki_fixture_init(&f->pki);
    pki_fixture_path(&f->pki, "ca", ".crt", f->certificate);
    pki_fixture_path(&f->pki, "ca", ".key", f->key);
    assert_ok(pki_make_ca("test", time(NULL), 30, f->certificate, f->key, NULL));
    assert_ok(signer_init(&f->signer, f->certificate, f->key, "24h", NULL));
    f->view.view.signer = &f->signer;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    fake_view_release(&f->view);
    pki_fixture_release(&f->pki);
    mem_free(f);
    return 0;
}

/* --- reading and signing --- */

static void requests_are_read(void **state)
{
    static const struct {
        const char *pem, *common_name, *organizations;
        size_t dns_names, addresses, emails, uris;
    } cases[] = {
        {CSR_CLIENT, "jane", "devs ops ", 0, 0, 0, 0},
        {CSR_NODE_SERVING, "system:node:n1", "system:nodes ", 1, 1, 0, 0},
        {CSR_NODE_BY_EMAIL, "system:node:n1", "system:nodes ", 1, 0, 1, 0},
        {CSR_NODE_BY_URI, "system:node:n1", "system:nodes ", 0, 1, 0, 1},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct arena arena = {0};
        struct pki_csr csr;
        struct buf organizations = {0};
        assert_ok(pki_csr_read(slice_str(cases[i].pem), &arena, &csr, NULL));
        for (size_t k = 0; k < csr.organization_count; k++)
            buf_printf(&organizations, "%s ", csr.organizations[k]);
        assert_string_equal(csr.common_name, cases[i].common_name);
        assert_string_equal(organizations.data, cases[i].organizations);
        assert_int_equal(csr.dns_name_count, cases[i].dns_names);
        assert_int_equal(csr.address_count, cases[i].addresses);
        assert_int_equal(csr.email_count, cases[i].emails);
        assert_int_equal(csr.uri_count, cases[i].uris);
        buf_release(&organizations);
        arena_clear(&arena);
    }
}

static void odd_requests_are_refused(void **state)
{
    static const char locked[] = "-----BEGIN CERTIFICATE REQUEST-----\nProc-Type: 4,ENCRYPTED\n"
                                 "DEK-Info: AES-128-CBC,00112233445566778899AABBCCDDEEFF\n\nAAAA\n"
                                 "-----END CERTIFICATE REQUEST-----\n";
    char *forged = mem_strdup(CSR_CLIENT), *large = mem_printf("%*s%s", PKI_CSR_BYTES_MAX, "", CSR_CLIENT);
    struct arena arena = {0};
    struct pki_csr csr;
    struct err why;
    (void)state;
    memcpy(strstr(forged, "BGRldnMx"), "BGRldmMx", 8); /* "devs" → "devc", which nobody signed */
    const struct {
        const char *pem, *reason;
    } cases[] = {
        {"", "the certificate request is not in PEM format, or is longer than 65536 bytes"},
        {"-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----\n",
         "the certificate request is not in PEM format, or is longer than 65536 bytes"},
        {locked, "the certificate request is not in PEM format, or is longer than 65536 bytes"},
        {large, "the certificate request is not in PEM format, or is longer than 65536 bytes"},
        {forged, "the request is not signed by its key"},
        {CSR_WEAK, "the key of the request is of an unknown type or too weak"},
        {CSR_TWO_NAMES, "the subject has more than one common name"},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(pki_csr_read(slice_str(cases[i].pem), &arena, &csr, &why), ERR_BAD_REQUEST);
        assert_string_equal(why.message, cases[i].reason);
    }
    mem_free(forged);
    mem_free(large);
    arena_clear(&arena);
}

static struct pki_signing signing_of(const struct fixture *f, const char *pem, const char *const *usages,
                                     int64_t seconds)
{
    return (struct pki_signing){f->certificate, f->key, slice_str(pem), usages, seconds, false};
}

/* The certificate is its holder's for whoever trusts the authority. */
static void a_certificate_names_its_holder(void **state)
{
    struct fixture *f = *state;
    static const char *const client[] = {"client auth", "digital signature", NULL}, *const server[] = {"server auth",
                                                                                                       NULL};
    struct buf request = {0};
    char certificate[160], key[160];
    pki_fixture_path(&f->pki, "jane", ".crt", certificate);
    pki_fixture_path(&f->pki, "jane", ".key", key);
    assert_ok(pki_request_make(&(struct pki_wanted){.common_name = "jane", .organization = "devs", .key_file = key},
                               &request, NULL));
    struct pki_signing signing = signing_of(f, request.data, client, 3600);
    struct tls *trust = pki_fixture_tls(&f->pki, "ca", "server", true);
    for (int purpose = 0; purpose < 2; purpose++) {
        struct buf pem = {0};
        struct net_peer peer = {0};
        struct tls *holder = NULL;
        signing.usages = purpose == 0 ? client : server;
        assert_ok(pki_csr_sign(&signing, time(NULL), &pem, NULL));
        FILE *file = fopen(certificate, "we");
        assert_true(file != NULL && fputs(pem.data, file) >= 0 && fclose(file) == 0);
        assert_ok(
            tls_new(&(struct tls_options){.certificate_file = certificate, .key_file = key, .ca_file = f->certificate},
                    &holder, NULL));
        struct tls_session *session = pki_fixture_connect(trust, holder, "127.0.0.1", &(size_t){0});
        assert_int_equal(tls_session_client(session, trust, &peer, NULL), purpose == 0 ? 0 : ERR_TLS);
        assert_string_equal(peer.common_name, purpose == 0 ? "jane" : "");
        assert_string_equal(peer.organizations[0], purpose == 0 ? "devs" : "");
        tls_session_free(session);
        tls_unref(holder);
        buf_release(&pem);
    }
    tls_unref(trust);
    buf_release(&request);
}

static void a_certificate_ends_in_time(void **state)
{
    struct fixture *f = *state;
    static const char *const usages[] = {"client auth", "s/mime", "email protection", NULL}, *const odd[] = {"flying",
                                                                                                             NULL};
    int64_t now_s = time(NULL), until_s = 0;
    const struct {
        int64_t asked_s, valid_s;
    } cases[] = {{600, 600}, {8 * 3600 - 1, 8 * 3600 - 1}, {8 * 3600, 8 * 3600 - 300}, {1000 * 86400, 30 * 86400}};
    struct pki_signing signing;
    struct buf pem = {0};
    struct err why;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        signing = signing_of(f, CSR_CLIENT, usages, cases[i].asked_s);
        buf_reset(&pem);
        assert_ok(pki_csr_sign(&signing, now_s, &pem, NULL));
        assert_ok(pki_certificate_until(buf_slice(&pem), &until_s, NULL));
        assert_in_range(until_s - now_s, cases[i].valid_s - 5,
                        cases[i].valid_s); /* the authority is some moments old */
    }
    assert_int_equal(pki_csr_sign(&signing, now_s + 31 * 86400, &pem, &why), ERR_TLS); /* the authority has ended */
    signing.usages = odd;
    assert_int_equal(pki_csr_sign(&signing, now_s, &pem, &why), ERR_BAD_REQUEST);
    assert_string_equal(why.message, "unknown usage 'flying'");
    signing = signing_of(f, CSR_CLIENT, usages, 600);
    signing.ca_key_file = "/nowhere/ca.key";
    assert_int_equal(pki_csr_sign(&signing, now_s, &pem, &why), ERR_NOT_FOUND);
    buf_release(&pem);
}

static void flags_of_the_signer(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *text;
        int64_t seconds;
    } cases[] = {{"8760h0m0s", 31536000},
                 {"1h30m", 5400},
                 {"60s", 60},
                 {"59s", 0},
                 {"", 0},
                 {"10", 0},
                 {"h", 0},
                 {"-10h", 0},
                 {"1d", 86400},
                 {"99999999999999999999h", 0}};
    struct signer s = {0};
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int code = signer_init(&s, f->certificate, f->key, cases[i].text, NULL);
        assert_int_equal(code, cases[i].seconds > 0 ? 0 : ERR_BAD_REQUEST);
        assert_true(code != 0 || s.duration_s == cases[i].seconds);
    }
    assert_int_equal(signer_init(&s, f->certificate, NULL, "1h", NULL), ERR_BAD_REQUEST);
    assert_int_equal(signer_init(&s, f->certificate, f->certificate, "1h", NULL), ERR_TLS);
}

/* --- plans --- */

#define NOW "2023-11-14T22:13:20Z"
#define APPROVED "{\"type\":\"Approved\",\"status\":\"True\",\"lastUpdateTime\":\"" NOW "\"}"
#define CLIENT_USAGES "\"client auth\",\"digital signature\""
#define SERVER_USAGES "\"server auth\",\"digital signature\",\"key encipherment\""

struct made {
    const char *pem, *signer, *usages, *conditions, *more; /* more: of the spec; what stands there first counts */
};

static void put(struct fixture *f, const struct made *m)
{
    struct buf request = {0};
    buf_append(&request, "", 0);
    base64_append(&request, slice_str(m->pem));
    fake_view_add(&f->view, CSRS,
                  "{\"metadata\":{\"name\":\"c\",\"uid\":\"u\",\"resourceVersion\":\"7\",\"creationTimestamp\":\"" NOW
                  "\"},"
                  "\"spec\":{\"request\":\"%s\",\"signerName\":\"kubernetes.io/%s\",\"usages\":[%s]%s,"
                  "\"username\":\"system:node:n1\",\"groups\":[\"system:nodes\"]},\"status\":{\"conditions\":[%s]}}",
                  request.data, m->signer, m->usages, m->more == NULL ? "" : m->more, m->conditions);
    buf_release(&request);
}

static void what_is_signed(void **state)
{
    struct fixture *f = *state;
    static const struct {
        struct made made;
        const char *refused; /* NULL: it is signed; "": left alone */
        int64_t duration_s;
    } cases[] = {
        {{CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, APPROVED, NULL}, NULL, 86400},
        {{CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, APPROVED, ",\"expirationSeconds\":7200"}, NULL, 7200},
        {{CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, APPROVED, ",\"expirationSeconds\":999999"}, NULL, 86400},
        {{CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, "", NULL}, "", 0},
        {{CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, APPROVED ",{\"type\":\"Failed\",\"status\":\"True\"}",
          NULL},
         "",
         0},
        {{CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, "{\"type\":\"Denied\",\"status\":\"True\"}", NULL},
         "",
         0},
        {{CSR_CLIENT, "other", CLIENT_USAGES, APPROVED, NULL}, "", 0},
        {{CSR_CLIENT, "kube-apiserver-client", SERVER_USAGES, APPROVED, NULL},
         "invalid usage for client certificate: server auth",
         0},
        {{CSR_CLIENT, "kube-apiserver-client", "\"digital signature\"", APPROVED, NULL},
         "missing required usage for client certificate: client auth",
         0},
        {{CSR_TWO_NAMES, "kube-apiserver-client", CLIENT_USAGES, APPROVED, NULL},
         "the subject has more than one common name",
         0},
        {{"junk", "kube-apiserver-client", CLIENT_USAGES, APPROVED, NULL},
         "the certificate request is not in PEM format, or is longer than 65536 bytes",
         0},
        {{CSR_CLIENT, "legacy-unknown", "\"code signing\"", APPROVED, NULL}, NULL, 86400},
        {{CSR_NODE, "kube-apiserver-client-kubelet", CLIENT_USAGES, APPROVED, NULL}, NULL, 86400},
        {{CSR_NODE, "kube-apiserver-client-kubelet", CLIENT_USAGES ",\"key encipherment\"", APPROVED, NULL},
         NULL,
         86400},
        {{CSR_NODE, "kube-apiserver-client-kubelet", SERVER_USAGES, APPROVED, NULL},
         "usages did not match [client auth digital signature key encipherment]",
         0},
        {{CSR_NODE_OF_TWO_GROUPS, "kube-apiserver-client-kubelet", CLIENT_USAGES, APPROVED, NULL},
         "subject organization is not system:nodes",
         0},
        {{CSR_NODE_UNNAMED, "kube-apiserver-client-kubelet", CLIENT_USAGES, APPROVED, NULL},
         "subject common name does not begin with system:node:",
         0},
        {{CSR_NODE_SERVING, "kube-apiserver-client-kubelet", CLIENT_USAGES, APPROVED, NULL},
         "DNS subjectAltNames are not allowed",
         0},
        {{CSR_NODE_SERVING, "kubelet-serving", SERVER_USAGES, APPROVED, NULL}, NULL, 86400},
        {{CSR_NODE, "kubelet-serving", SERVER_USAGES, APPROVED, NULL}, "DNS or IP subjectAltName is required", 0},
        {{CSR_NODE_BY_EMAIL, "kubelet-serving", SERVER_USAGES, APPROVED, NULL},
         "Email subjectAltNames are not allowed",
         0},
        {{CSR_NODE_BY_URI, "kubelet-serving", SERVER_USAGES, APPROVED, NULL}, "URI subjectAltNames are not allowed", 0},
        {{CSR_NODE_SERVING, "kubelet-serving", CLIENT_USAGES, APPROVED, NULL},
         "usages did not match [digital signature key encipherment server auth]",
         0},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *refused = cases[i].refused;
        put(f, &cases[i].made);
        struct plan *p = fake_view_reconcile(&f->view, &controller_csr_signing, "c");
        const struct plan_action *a = fake_plan_find(p, PLAN_UPDATE, 0);
        if (p->count != (refused == NULL || *refused != '\0'))
            fail_msg("case %zu: %zu actions", i, p->count);
        if (a != NULL)
            assert_string_equal(a->path, "/apis/certificates.k8s.io/v1/certificatesigningrequests/c/status");
        if (refused == NULL && (a->signing == NULL || a->signing->duration_s != cases[i].duration_s))
            fail_msg("case %zu is not signed as it should", i);
        if (refused != NULL && a != NULL) {
            const struct json *failed = condition_find(json_get(a->body, "status"), "Failed");
            assert_null(a->signing);
            assert_slice_equal(json_string_at(failed, "reason"), "SignerValidationFailure");
            assert_slice_equal(json_string_at(failed, "message"), refused);
        }
        plan_free(p);
    }
}

static void without_a_signer_it_is_told(void **state)
{
    struct fixture *f = *state;
    f->view.view.signer = NULL;
    put(f, &(struct made){CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, APPROVED, NULL});
    struct plan *p = fake_view_reconcile(&f->view, &controller_csr_signing, "c");
    assert_int_equal(p->count, 1);
    assert_int_equal(p->actions[0].kind, PLAN_EVENT);
    assert_slice_equal(json_string_at(p->actions[0].body, "reason"), "NoSigner");
    plan_free(p);
}

static void who_is_approved(void **state)
{
    struct fixture *f = *state;
    static const struct {
        struct made made;
        const char *asked[2]; /* subresources, in their order */
    } cases[] = {
        {{CSR_NODE, "kube-apiserver-client-kubelet", CLIENT_USAGES, "", NULL}, {"selfnodeclient", "nodeclient"}},
        {{CSR_NODE, "kube-apiserver-client-kubelet", CLIENT_USAGES, "", ",\"username\":\"bootstrap\""},
         {"nodeclient", NULL}},
        {{CSR_NODE, "kube-apiserver-client-kubelet", CLIENT_USAGES, APPROVED, NULL}, {NULL, NULL}},
        {{CSR_NODE, "kube-apiserver-client-kubelet", CLIENT_USAGES, "{\"type\":\"Denied\"}", NULL}, {NULL, NULL}},
        {{CSR_NODE, "kube-apiserver-client-kubelet", SERVER_USAGES, "", NULL}, {NULL, NULL}},
        {{CSR_NODE_UNNAMED, "kube-apiserver-client-kubelet", CLIENT_USAGES, "", NULL}, {NULL, NULL}},
        {{CSR_NODE, "kube-apiserver-client", CLIENT_USAGES, "", NULL}, {NULL, NULL}},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        size_t n = 0;
        put(f, &cases[i].made);
        struct plan *p = fake_view_reconcile(&f->view, &controller_csr_approving, "c");
        for (; n < 2 && cases[i].asked[n] != NULL; n++) {
            const struct plan_review *r = &p->actions[0].reviews[n];
            assert_slice_equal(json_string_at(r->question, "spec.resourceAttributes.subresource"), cases[i].asked[n]);
            assert_slice_equal(json_string(json_element(json_at(r->question, "spec.groups"), 0)), "system:nodes");
            assert_true(csr_is(r->body, "Approved"));
        }
        assert_int_equal(p->count, n > 0);
        if (n > 0) {
            assert_int_equal(p->actions[0].review_count, n);
            assert_string_equal(p->actions[0].path,
                                "/apis/certificates.k8s.io/v1/certificatesigningrequests/c/approval");
        }
        plan_free(p);
    }
}

static void confirm(struct fake_view *v, const char *node, const char *words)
{
    fake_view_add(
        v, "configmaps",
        "{\"metadata\":{\"name\":\"keelson-node-names\",\"namespace\":\"kube-system\"},\"data\":{\"%s\":\"%s\"}}", node,
        words);
}

/* A node serves by its own name and address only. */
static void who_may_serve(void **state)
{
    struct fixture *f = *state;
    struct fake_view *v = &f->view;
#define NODE(name, address)                                                                                            \
    "{\"metadata\":{\"name\":\"" name "\"},\"status\":{\"addresses\":[{\"type\":\"Hostname\",\"address\":\"" name      \
    "\"},{\"type\":\"InternalIP\",\"address\":\"" address "\"}]}}"
    static const struct {
        const char *node; /* added before */
        const char *request;
        bool asked;
    } cases[] = {
        {NULL, CSR_NODE_SERVING, false}, /* no such Node */
        {NODE("n1", "10.0.0.1"), CSR_NODE_SERVING, true},
        {NODE("n2", "10.0.0.2"), CSR_NODE_SERVING, true},
        {NODE("n2", "10.0.0.1"), CSR_NODE_SERVING, false}, /* another one's address */
    };
    confirm(v, "n1", "n1 10.0.0.1");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        if (cases[i].node != NULL)
            fake_view_add(v, "nodes", "%s", cases[i].node);
        put(f, &(struct made){cases[i].request, "kubelet-serving", SERVER_USAGES, "", NULL});
        struct plan *p = fake_view_reconcile(v, &controller_csr_approving, "c");
        assert_int_equal(fake_plan_count(p, PLAN_UPDATE), cases[i].asked);
        if (cases[i].asked) {
            assert_int_equal(p->actions[0].review_count, 1);
            assert_slice_equal(json_string_at(p->actions[0].reviews[0].question, "spec.resourceAttributes.subresource"),
                               "selfnodeserver");
        }
        plan_free(p);
    }
    fake_view_remove(v, "nodes", "n2");
    put(f, &(struct made){CSR_NODE_SERVING, "kubelet-serving", SERVER_USAGES, "", ",\"username\":\"system:node:n2\""});
    struct plan *p = fake_view_reconcile(v, &controller_csr_approving, "c");
    assert_int_equal(p->count, 0);
    plan_free(p);
}

/* The subresource that the approver asks about for a request of the node; NULL: it approves nothing. */
static char *subresource_for(struct fixture *f, const char *node, struct pki_wanted wanted)
{
    const bool server = slice_has_prefix(slice_str(wanted.common_name), SLICE("system:node:"));
    char key[160], *user = mem_printf(",\"username\":\"system:node:%s\"", node), *subresource = NULL;
    struct buf pem = {0};
    pki_fixture_path(&f->pki, "node", ".key", key);
    wanted.key_file = key;
    assert_ok(pki_request_make(&wanted, &pem, NULL));
    put(f, &(struct made){pem.data, server ? "kubelet-serving" : "kube-apiserver-client",
                          server ? SERVER_USAGES : CLIENT_USAGES, "", user});
    struct plan *p = fake_view_reconcile(&f->view, &controller_csr_approving, "c");
    const struct plan_action *a = fake_plan_find(p, PLAN_UPDATE, 0);
    if (a != NULL)
        subresource = mem_slice_dup(json_string_at(a->reviews[0].question, "spec.resourceAttributes.subresource"));
    plan_free(p);
    buf_release(&pem);
    mem_free(user);
    return subresource;
}

/* In each row the node has first registered under the name, and written the address into its status. Even an
 * administrator's confirmation does not give it another party's. */
static void a_node_gets_no_name_of_another_party(void **state)
{
    struct fixture *f = *state;
    struct fake_view *v = &f->view;
    static const struct {
        const char *name, *address;
        bool approved;
    } rows[] = {
        {"n1", "10.0.0.1", true},
        {"n1.example.com", "fd00::1", true},
        {"n1", "10.0.0.77", true},  /* only a Service's external address */
        {"n1", "10.0.0.11", false}, /* an apiserver */
        {"n1", "10.0.0.12", false}, /* a master that is down */
        {"n1", "10.0.0.10", false}, /* the virtual address */
        {"n1", "::ffff:10.0.0.11", false},
        {"n1", "10.96.0.1", false},
        {"n1", "10.96.200.1", false},
        {"n1", "fd00:10:96::5", false},
        {"n1", "10.97.0.5", false}, /* a Service outside the reserved networks */
        {"n1", "10.244.3.4", false},
        {"n1", "10.9.0.11", false},
        {"n1", "127.0.0.1", false},
        {"n1", "127.0.1.1", false},
        {"n1", "::1", false},
        {"n1", "0.0.0.0", false},
        {"n1", "10.0.0.2", false},
        {"n1", "fd00::2", false},
        {"n2.example.com", "10.0.0.1", false}, /* another node */
        {"api.example.com", "10.0.0.1", false},
        {"a.lb.example.com", "10.0.0.1", false},
        {"localhost", "10.0.0.1", false},
        {"10.96.0.1", "10.0.0.1", false},
        {"kubernetes", "10.0.0.1", false},
        {"kubernetes.default", "10.0.0.1", false},
        {"kubernetes.default.svc", "10.0.0.1", false},
        {"a.b.svc.other.domain", "10.0.0.1", false},
        {"a.b.pod.cluster.local", "10.0.0.1", false},
        {"web", "10.0.0.1", false},
    };
    struct pod_networks pods;
    struct address_pool pool;
    assert_ok(pod_networks_parse("10.244.0.0/16", &(struct pod_network_sizes){0}, &pods, NULL));
    assert_ok(address_pool_parse(SLICE("10.9.0.10-10.9.0.50"), &pool, NULL));
    v->view.pod_networks = &pods;
    v->view.pool = &pool;
    fake_view_add(v, "namespaces", "{\"metadata\":{\"name\":\"default\"}}");
    fake_view_add(v, "nodes",
                  "{\"metadata\":{\"name\":\"n2\"},\"status\":{\"addresses\":[{\"address\":\"10.0.0.2\"},"
                  "{\"address\":\"FD00:0::2\"},{\"address\":\"N2.example.com\"},{\"address\":\"10.0.0.0/8\"}]}}");
    fake_view_add(v, "services",
                  "{\"metadata\":{\"name\":\"web\",\"namespace\":\"default\"},\"spec\":{"
                  "\"clusterIPs\":[\"10.97.0.5\"],\"externalIPs\":[\"10.0.0.77\"]}}");
    fake_view_add(v, "endpoints",
                  "{\"metadata\":{\"name\":\"kubernetes\",\"namespace\":\"default\"},"
                  "\"subsets\":[{\"addresses\":[{\"ip\":\"10.0.0.11\"}]}]}");
    fake_view_add(v, "configmaps",
                  "{\"metadata\":{\"name\":\"keelson-reserved-names\",\"namespace\":\"kube-system\"},"
                  "\"data\":{\"master.b\":\"10.0.0.12 10.0.0.10 API.example.com *.lb.example.com 10.96.0.0/16 "
                  "fd00:10:96::/112\"}}");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *user = mem_printf("system:node:%s", rows[i].name);
        fake_view_add(v, "nodes", NODE("%s", "%s"), rows[i].name, rows[i].name, rows[i].address);
        char *words = mem_printf("%s %s", rows[i].name, rows[i].address);
        confirm(v, rows[i].name, words);
        mem_free(words);
        char *asked = subresource_for(f, rows[i].name,
                                      (struct pki_wanted){user, "system:nodes", rows[i].name, rows[i].address, NULL});
        if ((asked != NULL) != rows[i].approved)
            fail_msg("%s %s: %s", rows[i].name, rows[i].address, asked == NULL ? "refused" : "approved");
        fake_view_remove(v, "nodes", rows[i].name);
        mem_free(asked);
        mem_free(user);
    }
}

/* Runs the approver and the signer on the request "c". Appends nothing if it stays pending. */
static void approve_and_sign(struct fixture *f, struct buf *ret_certificate, struct buf *ret_event)
{
    struct plan *approving = fake_view_reconcile(&f->view, &controller_csr_approving, "c");
    const struct plan_action *approval = fake_plan_find(approving, PLAN_UPDATE, 0);
    if (approval == NULL) {
        buf_append_slice(ret_event, json_string_at(fake_plan_find(approving, PLAN_EVENT, 0)->body, "message"));
        assert_true(approving->again_ms > 0);
    } else {
        struct buf approved = {0};
        json_print(approval->reviews[0].body, &approved);
        fake_view_add(&f->view, CSRS, "%s", approved.data);
        struct plan *signing = fake_view_reconcile(&f->view, &controller_csr_signing, "c");
        assert_ok(pki_csr_sign(signing->actions[0].signing, time(NULL), ret_certificate, NULL));
        plan_free(signing);
        buf_release(&approved);
    }
    plan_free(approving);
}

/* The cluster knows none of these names and addresses, so any of them could become a master's or a Service's. */
static void a_server_certificate_has_only_names_with_evidence(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *client, *name, *address, *source, *confirmed;
        const char *event; /* NULL: issued */
        bool has_name;
    } rows[] = {
        {"keelson-node-", "n1", "10.0.0.1", "10.0.0.1:4000", "", NULL, false},
        {"keelson-node-", "n1", "10.0.0.1", "[::ffff:10.0.0.1]:4000", "", NULL, false},
        {"keelson-node-", "n1", "fd00::1", "[fd00::1]:4000", "", NULL, false},
        {"keelson-node-", "n1", "10.0.0.1", "10.0.0.1:4000", "n1", NULL, true},
        {"keelson-node-", "n1", "10.0.0.13", "10.0.0.1:4000", "", "for 10.0.0.13 came from 10.0.0.1;", false},
        {"keelson-node-", "n1", "10.0.0.1", "10.0.0.13:4000", "n1", "came from 10.0.0.13;", false},
        {"keelson-node-", "n1", "10.0.0.1", "", "", "came from an unknown address", false},
        {"keelson-node-", "n1", "10.0.0.1", "192.0.2.1:4000", "10.0.0.1", NULL, false}, /* NAT */
        {"keelson-node-", "n1", "10.0.0.1", "192.0.2.1:4000", "n1 10.0.0.0/24", NULL, true},
        {"keelson-node-", "n1", NULL, "10.0.0.1:4000", "", "chose its name itself", false},
        {"csr-", "n1", "10.0.0.1", "10.0.0.1:4000", "", "chose its name itself", false}, /* a kubelet */
        {"csr-", "n1", "10.0.0.1", "10.0.0.1:4000", "n1", NULL, true},
        {"csr-", NULL, "10.0.0.1", "10.0.0.1:4000", "", NULL, false},
    };
    char key[160];
    pki_fixture_path(&f->pki, "node", ".key", key);
    fake_view_add(&f->view, "nodes", NODE("n1", "10.0.0.13"));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf pem = {0}, request = {0}, certificate = {0}, event = {0};
        const struct pki_wanted wanted = {"system:node:n1", "system:nodes", rows[i].name, rows[i].address, key};
        assert_ok(pki_request_make(&wanted, &pem, NULL));
        base64_append(&request, buf_slice(&pem));
        fake_view_add(&f->view, "configmaps",
                      "{\"metadata\":{\"name\":\"keelson-node-names\",\"namespace\":\"kube-system\"},"
                      "\"data\":{\"n1\":\"%s\",\"n2\":\"n1 0.0.0.0/0\"}}",
                      rows[i].confirmed);
        fake_view_add(&f->view, CSRS,
                      "{\"metadata\":{\"name\":\"c\",\"generateName\":\"%s\",\"uid\":\"u\",\"resourceVersion\":\"7\"},"
                      "\"spec\":{\"request\":\"%s\",\"signerName\":\"" CSR_SERVING_SIGNER
                      "\",\"usages\":[" SERVER_USAGES
                      "],\"username\":\"system:node:n1\",\"extra\":{\"keelson.io/source-address\":[\"%s\"]}}}",
                      rows[i].client, request.data, rows[i].source);
        approve_and_sign(f, &certificate, &event);
        if (rows[i].event != NULL ? event.size == 0 || strstr(event.data, rows[i].event) == NULL
                                  : !pki_certificate_covers(buf_slice(&certificate), rows[i].address) ||
                                        pki_certificate_covers(buf_slice(&certificate), "n1") != rows[i].has_name)
            fail_msg("row %zu: %s", i, event.size > 0 ? event.data : "wrong certificate");
        buf_release(&pem);
        buf_release(&request);
        buf_release(&certificate);
        buf_release(&event);
    }
}

#define LONG_NAME "the-longest-name-that-fits-in-a-certificate-of-nodes"

static void a_node_gets_the_users_of_its_own_components(void **state)
{
    static const struct {
        const char *node, *user, *group;
        bool approved;
    } rows[] = {
        {"n1", "keelson:netproxy:n1", "keelson:netproxy", true},
        {"n1", "keelson:ingress:n1", "keelson:ingress", true},
        {"n1", "keelson:balance:n1", "keelson:balance", true},
        {LONG_NAME, "keelson:netproxy:" LONG_NAME, "keelson:netproxy", true},
        {"n1", "keelson:ingress:n2", "keelson:ingress", false},
        {"n1", "keelson:ingress:n11", "keelson:ingress", false},
        {"n1", "keelson:ingress:n1", "keelson:netproxy", false},
        {"n1", "keelson:netproxy:n1", "keelson:master-netproxy", false},
        {"n1", "system:masters:n1", "system:masters", false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        for (unsigned names = 0; names < 4; names++) { /* nothing checks a client's alternative names */
            const struct pki_wanted wanted = {.common_name = rows[i].user,
                                              .organization = rows[i].group,
                                              .dns_name = names & 1 ? "n1" : NULL,
                                              .address = names & 2 ? "10.0.0.1" : NULL};
            SCOPED_TEXT char *asked = subresource_for(*state, rows[i].node, wanted);
            assert_string_equal(asked == NULL ? "" : asked, rows[i].approved && names == 0 ? "selfnodecomponent" : "");
        }
    }
}

static void when_requests_go(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *conditions;
        int64_t hours; /* 0: never */
    } cases[] = {{"", 24},
                 {APPROVED, 24},
                 {"{\"type\":\"Denied\",\"lastUpdateTime\":\"" NOW "\"}", 1},
                 {APPROVED ",{\"type\":\"Failed\",\"lastUpdateTime\":\"" NOW "\"}", 1},
                 {"{\"type\":\"Seen\",\"lastUpdateTime\":\"" NOW "\"}", 0}};
    int64_t now_us = f->view.view.wall_us;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        put(f, &(struct made){CSR_CLIENT, "kube-apiserver-client", CLIENT_USAGES, cases[i].conditions, NULL});
        f->view.view.wall_us = now_us;
        struct plan *p = fake_view_reconcile(&f->view, &controller_csr_cleaner, "c");
        assert_int_equal(p->count, 0);
        assert_int_equal(p->again_ms, cases[i].hours * 3600000 + (cases[i].hours > 0));
        plan_free(p);
        f->view.view.wall_us += 25 * 3600 * INT64_C(1000000);
        p = fake_view_reconcile(&f->view, &controller_csr_cleaner, "c");
        assert_int_equal(fake_plan_count(p, PLAN_DELETE), cases[i].hours > 0);
        plan_free(p);
    }
}

/* One that was issued goes an hour later, or when its certificate ends, if that is sooner. A node's server
 * certificate stays until it expires. */
static void an_issued_request_goes_with_its_certificate(void **state)
{
    struct fixture *f = *state;
    static const char *const usages[] = {"client auth", NULL};
    static const int64_t asked_s[] = {600, 7200, 7200}, kept_ms[] = {600001, 3600001, 7200001};
    static const char *const extras[] = {"", "", "\"keelson.io/source-address\":[\"10.0.0.1:4000\"]"};
    int64_t now_s = time(NULL);
    f->view.view.wall_us = now_s * 1000000;
    for (size_t i = 0; i < ARRAY_LEN(asked_s); i++) {
        struct buf pem = {0}, text = {0};
        char now[TIME_TEXT_MAX];
        struct pki_signing signing = signing_of(f, CSR_CLIENT, usages, asked_s[i]);
        assert_ok(pki_csr_sign(&signing, now_s, &pem, NULL));
        base64_append(&text, buf_slice(&pem));
        time_format(f->view.view.wall_us, 0, now);
        fake_view_add(&f->view, CSRS,
                      "{\"metadata\":{\"name\":\"c\",\"uid\":\"u\",\"creationTimestamp\":\"%s\"},\"spec\":{\"extra\":{%"
                      "s}},\"status\":{"
                      "\"certificate\":\"%s\",\"conditions\":[{"
                      "\"type\":\"Approved\",\"lastUpdateTime\":\"%s\"}]}}",
                      now, extras[i], text.data, now);
        struct plan *p = fake_view_reconcile(&f->view, &controller_csr_cleaner, "c");
        assert_int_equal(p->again_ms, kept_ms[i]);
        assert_int_equal(p->count, 0);
        plan_free(p);
        buf_release(&pem);
        buf_release(&text);
    }
}

/* What a Secret of type kubernetes.io/tls has, and what it has by mistake. */
static void a_key_is_that_of_its_certificate(void **state)
{
    struct fixture *f = *state;
    char other_certificate[160], other_key[160];
    struct buf certificate = {0}, key = {0}, other = {0};
    pki_fixture_path(&f->pki, "other", ".crt", other_certificate);
    pki_fixture_path(&f->pki, "other", ".key", other_key);
    assert_ok(pki_make_ca("other", time(NULL), 30, other_certificate, other_key, NULL));
    assert_ok(text_file_read(f->certificate, &certificate, NULL));
    assert_ok(text_file_read(f->key, &key, NULL));
    assert_ok(text_file_read(other_key, &other, NULL));
    const struct slice c = buf_slice(&certificate), k = buf_slice(&key);
    const struct {
        struct slice certificate, key;
        const char *why;
    } rows[] = {
        {c, buf_slice(&other), "tls: private key does not match public key"},
        {SLICE(""), k, "tls: failed to find any PEM data in certificate input"},
        {SLICE("-----BEGIN"), k, "tls: failed to find any PEM data in certificate input"},
        {c, SLICE("x"), "tls: failed to find any PEM data in key input"},
        {k, c,
         "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may "
         "have "
         "been switched"},
        {c, c, "tls: found a certificate rather than a key in the PEM for the private key"},
        {SLICE("-----BEGIN X-----\nYQ==\n-----END X-----\n"), k,
         "tls: failed to find \"CERTIFICATE\" PEM block in certificate input after skipping PEM blocks of the "
         "following types: [X]"},
        {SLICE("-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"), k, "x509: malformed certificate"},
        {c, SLICE("-----BEGIN PRIVATE KEY-----\nYQ==\n-----END PRIVATE KEY-----\n"),
         "tls: failed to parse private key"},
    };
    assert_ok(pki_check_pair(c, k, NULL));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct err why;
        assert_int_equal(pki_check_pair(rows[i].certificate, rows[i].key, &why), ERR_TLS);
        assert_string_equal(why.message, rows[i].why);
    }
    buf_release(&certificate);
    buf_release(&key);
    buf_release(&other);
}

/* Only the first name and the first address are compared with those of other parties. */
static void a_node_gets_one_name_and_one_address(void **state)
{
    static const struct {
        const char *name;
        size_t names, addresses;
        int code;
    } rows[] = {
        {"n1", 1, 1, 0}, {"n1", 2, 1, ERR_FORBIDDEN}, {"n1", 1, 2, ERR_FORBIDDEN}, {"alias", 1, 1, ERR_FORBIDDEN}};
    struct fixture *f = *state;
    fake_view_add(&f->view, "nodes", NODE("n1", "10.0.0.1"));
    confirm(&f->view, "n1", "n1 alias 10.0.0.1");

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct pki_csr requested = {.dns_name = rows[i].name,
                                          .address = "10.0.0.1",
                                          .dns_name_count = rows[i].names,
                                          .address_count = rows[i].addresses};
        assert_int_equal(csr_names_check(&f->view.view, SLICE("n1"), NULL, &requested, NULL), rows[i].code);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_node_gets_one_name_and_one_address, setup, teardown),
        cmocka_unit_test(requests_are_read),
        cmocka_unit_test(odd_requests_are_refused),
        cmocka_unit_test_setup_teardown(a_certificate_names_its_holder, setup, teardown),
        cmocka_unit_test_setup_teardown(a_certificate_ends_in_time, setup, teardown),
        cmocka_unit_test_setup_teardown(a_key_is_that_of_its_certificate, setup, teardown),
        cmocka_unit_test_setup_teardown(flags_of_the_signer, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_signed, setup, teardown),
        cmocka_unit_test_setup_teardown(without_a_signer_it_is_told, setup, teardown),
        cmocka_unit_test_setup_teardown(who_is_approved, setup, teardown),
        cmocka_unit_test_setup_teardown(who_may_serve, setup, teardown),
        cmocka_unit_test_setup_teardown(a_node_gets_no_name_of_another_party, setup, teardown),
        cmocka_unit_test_setup_teardown(a_server_certificate_has_only_names_with_evidence, setup, teardown),
        cmocka_unit_test_setup_teardown(a_node_gets_the_users_of_its_own_components, setup, teardown),
        cmocka_unit_test_setup_teardown(when_requests_go, setup, teardown),
        cmocka_unit_test_setup_teardown(an_issued_request_goes_with_its_certificate, setup, teardown),
    };
    return RUN_TESTS(tests);
}
