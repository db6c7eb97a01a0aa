/* The controllers of the API servers' ClusterTrustBundle and of old PodCertificateRequests. */
#include "tests/test.h"

#include "common/crypto/pki.h"
#include "common/crypto/tls.h"
#include "common/env/clock.h"
#include "common/text_file.h"
#include "tests/support/fake_view.h"
#include "tests/support/pki_fixture.h"

#define BUNDLES "clustertrustbundles.certificates.k8s.io"
#define PREFIX "kubernetes.io:kube-apiserver-serving:"

static void append_ca(const char *name, struct buf *out)
{
    SCOPED(pki_fixture_release) struct pki_fixture pki;
    SCOPED(buf_release) struct buf pem = {0};
    char certificate[160], key[160];
    pki_fixture_init(&pki);
    pki_fixture_path(&pki, name, ".crt", certificate);
    pki_fixture_path(&pki, name, ".key", key);

    assert_ok(pki_make_ca(name, 1700000000, 30, certificate, key, NULL));
    assert_ok(text_file_read(certificate, &pem, NULL));
    buf_append_slice(out, buf_slice(&pem));
}

static char *name_for(struct slice pem)
{
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(pem, hash);
    return mem_printf(PREFIX "%.24s", hash);
}

static void add_bundle(struct fake_view *v, const char *name, struct slice pem)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print_string(pem, &text);
    fake_view_add(v, BUNDLES,
                  "{\"metadata\":{\"name\":\"%s\",\"uid\":\"%s\"},\"spec\":{\"signerName\":"
                  "\"kubernetes.io/kube-apiserver-serving\",\"trustBundle\":%s}}",
                  name, name, text.data);
}

/* `name` NULL: nothing is planned. `pem` is empty for a deletion. */
static void expect_only(struct fake_view *v, enum plan_kind kind, const char *name, struct slice pem)
{
    struct plan *p = fake_view_reconcile(v, &controller_serving_bundle, "bundle");
    assert_int_equal(p->count, name != NULL);
    if (name != NULL) {
        const struct plan_action *a = &p->actions[0];
        assert_int_equal(a->kind, kind);
        assert_string_equal(kind == PLAN_CREATE ? json_string_at(a->body, "metadata.name").data : a->key, name);
        assert_true(slice_equal(json_string_at(a->body, "spec.trustBundle"), pem));
    }
    plan_free(p);
}

static void the_bundle_follows_a_rotation(void **state)
{
    struct fake_view *v = *state;
    SCOPED(buf_release) struct buf old = {0}, both = {0};
    append_ca("old", &old);
    buf_append_slice(&both, buf_slice(&old));
    append_ca("new", &both);
    SCOPED_TEXT char *first = name_for(buf_slice(&old)), *second = name_for(buf_slice(&both));
    SCOPED_TEXT char *repeated = mem_printf("%s# a comment\n%s", old.data, both.data);

    fake_view_add(v, BUNDLES, "{\"metadata\":{\"name\":\"a.b:c:bystander\"},\"spec\":{\"signerName\":\"a.b/c\"}}");
    v->view.root_ca = SLICE("");
    expect_only(v, PLAN_CREATE, NULL, SLICE(""));

    v->view.root_ca = buf_slice(&old);
    expect_only(v, PLAN_CREATE, first, buf_slice(&old));
    add_bundle(v, first, buf_slice(&both));
    expect_only(v, PLAN_PATCH, first, buf_slice(&old));
    add_bundle(v, first, buf_slice(&old));
    expect_only(v, PLAN_CREATE, NULL, SLICE(""));

    v->view.root_ca = slice_str(repeated);
    expect_only(v, PLAN_CREATE, second, buf_slice(&both));
    add_bundle(v, second, buf_slice(&both));
    expect_only(v, PLAN_DELETE, first, SLICE(""));
}

static void a_request_goes_after_15_minutes(void **state)
{
    struct fake_view *v = *state;
    char now[TIME_TEXT_MAX];
    time_format(v->view.wall_us, 0, now);
    fake_view_add(v, "podcertificaterequests.certificates.k8s.io",
                  "{\"metadata\":{\"namespace\":\"ns\",\"name\":\"r\",\"uid\":\"u\",\"creationTimestamp\":\"%s\"}}",
                  now);

    struct plan *p = fake_view_reconcile(v, &controller_pod_certificate_cleaner, "ns/r");
    assert_int_equal(p->count, 0);
    assert_int_equal(p->again_ms, 900001);
    plan_free(p);

    v->view.wall_us += 900001000;
    p = fake_view_reconcile(v, &controller_pod_certificate_cleaner, "ns/r");
    assert_int_equal(fake_plan_count(p, PLAN_DELETE), 1);
    plan_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_bundle_follows_a_rotation, fake_view_setup, fake_view_teardown),
        cmocka_unit_test_setup_teardown(a_request_goes_after_15_minutes, fake_view_setup, fake_view_teardown),
    };
    return RUN_TESTS(tests);
}
