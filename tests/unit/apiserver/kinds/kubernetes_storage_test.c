/* What a kube-apiserver has stored becomes what ours stores, or it is said why not. That all kinds do is seen on a real
 * one: tests/machines/kubernetes_move.sh. */
#include "tests/test.h"

#include "apiserver/kinds/kubernetes_storage.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/mem.h"

/* "k8s", zero, then message Unknown. */
static void envelope(struct buf *out, const char *api_version, const char *kind, struct slice message)
{
    buf_append(out, "k8s", 4);
    size_t meta = proto_begin(out, 1);
    proto_put_bytes(out, 1, slice_str(api_version));
    proto_put_bytes(out, 2, slice_str(kind));
    proto_end(out, meta);
    proto_put_bytes(out, 2, message);
}

static void becomes(const char *key, struct slice value, int wanted, const char *text)
{
    struct buf out = {0};
    struct err err = {0};
    int what = kubernetes_stored(slice_str(key), value, &out, &err);
    assert_int_equal(what, wanted);
    if (what < 0)
        assert_non_null(strstr(err.message, text));
    else
        assert_string_equal(out.size == 0 ? "" : out.data, text);
    buf_release(&out);
}

/* metadata {name: "n", uid: "u"} */
#define METADATA "\x0a\x06\x0a\x01n\x2a\x01u"

static void protobuf_becomes_json(void **state UNUSED)
{
    struct buf value = {0};
    envelope(&value, "v1", "ConfigMap", SLICE(METADATA "\x12\x06\x0a\x01k\x12\x01v"));
    becomes("/registry/configmaps/default/n", buf_slice(&value), KUBERNETES_CHANGED,
            "{\"kind\":\"ConfigMap\",\"apiVersion\":\"v1\",\"metadata\":{\"name\":\"n\",\"uid\":\"u\"},"
            "\"data\":{\"k\":\"v\"}}");
    buf_reset(&value);
    envelope(&value, "resource.k8s.io/v1beta2", "DeviceClass", SLICE(METADATA)); /* as kube-apiserver 1.34 stores it */
    becomes("/registry/deviceclasses/n", buf_slice(&value), KUBERNETES_CHANGED,
            "{\"kind\":\"DeviceClass\",\"apiVersion\":\"resource.k8s.io/v1\",\"metadata\":{\"name\":\"n\","
            "\"uid\":\"u\"},\"spec\":{}}");
    buf_release(&value);
}

static void beta_versions_become_v1(void **state UNUSED)
{
    static const char *const kinds[][3] = {
        {"ClusterTrustBundle", "certificates.k8s.io", "v1beta1"},
        {"PodCertificateRequest", "certificates.k8s.io", "v1beta1"},
        {"StorageVersionMigration", "storagemigration.k8s.io", "v1beta1"},
        {"DeviceTaintRule", "resource.k8s.io", "v1beta2"},
        {"MutatingAdmissionPolicy", "admissionregistration.k8s.io", "v1beta1"},
        {"MutatingAdmissionPolicyBinding", "admissionregistration.k8s.io", "v1beta1"}};
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        SCOPED(buf_release) struct buf protobuf = {0}, one = {0}, other = {0};
        SCOPED_TEXT char *stored = mem_printf("%s/%s", kinds[i][1], kinds[i][2]);
        SCOPED_TEXT char *served = mem_printf("\"apiVersion\":\"%s/v1\"", kinds[i][1]);
        SCOPED_TEXT char *json = mem_printf("{\"kind\":\"%s\",\"apiVersion\":\"%s\"}", kinds[i][0], stored);
        envelope(&protobuf, stored, kinds[i][0], SLICE(METADATA));

        assert_int_equal(kubernetes_stored(SLICE("/registry/k/n"), buf_slice(&protobuf), &one, NULL),
                         KUBERNETES_CHANGED);
        assert_int_equal(kubernetes_stored(SLICE("/registry/k/n"), slice_str(json), &other, NULL), KUBERNETES_CHANGED);
        assert_non_null(strstr(one.data, served));
        assert_non_null(strstr(other.data, served));
    }
}

/* The protobuf of a kind that is not served is not looked into. */
static void what_is_not_taken_is_told(void **state UNUSED)
{
    struct buf value = {0};
    envelope(&value, "resource.k8s.io/v1beta1", "ResourceSlice", SLICE("?"));
    becomes("/registry/resourceslices/n", buf_slice(&value), KUBERNETES_UNSERVED,
            "ResourceSlice of resource.k8s.io/v1beta1");
    buf_reset(&value);
    envelope(&value, "networking.k8s.io/v1beta1", "Ingress", SLICE("?"));
    becomes("/registry/ingress/default/n", buf_slice(&value), ERR_FORMAT, "rewrite it with kube-apiserver");
    buf_reset(&value);
    envelope(&value, "v1", "ConfigMap", SLICE("\x0a\x50 cut off"));
    becomes("/registry/configmaps/default/n", buf_slice(&value), ERR_CORRUPT, "it cannot be read");
    buf_reset(&value);
    envelope(&value, "v1", "RangeAllocation", SLICE("?"));
    becomes("/registry/ranges/serviceips", buf_slice(&value), KUBERNETES_OWN, "");
    becomes("/registry/secrets/default/n", SLICE("k8s:enc:aescbc:v1:key1:…"), ERR_FORMAT, "encrypted");
    becomes("/somebody/elses", SLICE("plain text"), KUBERNETES_SAME, "");
    buf_release(&value);
}

/* Custom resources keep every member, in their order; their definitions are kept as of the first version. */
static void custom_kinds(void **state UNUSED)
{
    becomes(
        "/registry/example.com/ws/default/n",
        SLICE(
            "{\"kind\":\"W\",\"apiVersion\":\"example.com/v1\",\"metadata\":{\"name\":\"n\"},\"b\":1.50,\"a\":null}\n"),
        KUBERNETES_CHANGED,
        "{\"kind\":\"W\",\"apiVersion\":\"example.com/v1\",\"metadata\":{\"name\":\"n\"},\"b\":1.50,\"a\":null}");
    becomes("/registry/apiextensions.k8s.io/customresourcedefinitions/ws.example.com",
            SLICE("{\"kind\":\"CustomResourceDefinition\",\"apiVersion\":\"apiextensions.k8s.io/"
                  "v1beta1\",\"metadata\":{\"name\":\"ws.example.com\"},"
                  "\"spec\":{\"group\":\"example.com\",\"version\":\"v2\",\"names\":{\"plural\":\"ws\","
                  "\"singular\":\"w\",\"kind\":\"W\",\"listKind\":\"WList\"},"
                  "\"scope\":\"Namespaced\",\"validation\":{\"openAPIV3Schema\":{\"type\":\"object\"}},"
                  "\"subresources\":{\"status\":{}},"
                  "\"versions\":[{\"name\":\"v2\",\"served\":true,\"storage\":true,\"schema\":{"
                  "\"openAPIV3Schema\":{\"type\":\"object\",\"description\":\"own\"}}},"
                  "{\"name\":\"v1\",\"served\":true,\"storage\":false}],"
                  "\"additionalPrinterColumns\":[{\"name\":\"A\",\"type\":\"string\",\"JSONPath\":\".spec.a\"}],"
                  "\"conversion\":{\"strategy\":\"Webhook\",\"webhookClientConfig\":{\"url\":\"https://h.example/"
                  "\"},\"conversionReviewVersions\":[\"v1\"]},"
                  "\"preserveUnknownFields\":false}}"),
            KUBERNETES_CHANGED,
            "{\"kind\":\"CustomResourceDefinition\",\"apiVersion\":\"apiextensions.k8s.io/v1\","
            "\"metadata\":{\"name\":\"ws.example.com\"},\"spec\":{\"group\":\"example.com\",\"names\":{\"plural\":\""
            "ws\",\"singular\":\"w\",\"kind\":\"W\",\"listKind\":\"WList\"},\"scope\":\"Namespaced\","
            "\"versions\":[{\"name\":\"v2\",\"served\":true,\"storage\":true,\"schema\":{\"openAPIV3Schema\":{\"desc"
            "ription\":\"own\",\"type\":\"object\"}},\"subresources\":{\"status\":{}},\"additionalPrinterColumns\":["
            "{\"name\":\"A\",\"type\":\"string\",\"jsonPath\":\".spec.a\"}]},{\"name\":\"v1\","
            "\"served\":true,\"storage\":false,\"schema\":{\"openAPIV3Schema\":{\"type\":\"object\"}},"
            "\"subresources\":{\"status\":{}},\"additionalPrinterColumns\":[{\"name\":\"A\",\"type\":\"string\","
            "\"jsonPath\":\".spec.a\"}]}],\"conversion\":{\"strategy\":\"Webhook\",\"webhook\":{\"clientConfig\":{\""
            "url\":\"https://h.example/\"},\"conversionReviewVersions\":[\"v1\"]}}},\"status\":{\"acceptedNames\":{\""
            "plural\":\"\",\"kind\":\"\"},\"storedVersions\":null}}");
}

static void a_revision_keeps_the_escapes_of_go(void **state UNUSED)
{
    const char *revision = "{\"kind\":\"ControllerRevision\",\"apiVersion\":\"apps/v1\",\"metadata\":{\"name\":\"n\"},"
                           "\"data\":{\"A\":\"\\u0026\\u003c\\u003e\\u2028\\u001b\\\\uAB\\n\"},\"revision\":1}";
    becomes("/registry/controllerrevisions/default/n", slice_str(revision), KUBERNETES_CHANGED, revision);
}

/* The metadata has the fields 99, which is set twice, and 98, which is zero. */
static void unknown_fields_are_reported_if_set(void **state UNUSED)
{
    struct buf value = {0}, lost = {0};
    envelope(&value, "v1", "ConfigMap", SLICE("\x0a\x09\x98\x06\x01\x98\x06\x01\x90\x06\x00"));
    kubernetes_lost_fields(buf_slice(&value), &lost);
    assert_slice_equal(buf_slice(&lost), "the protobuf field 99 of ObjectMeta\n");

    buf_release(&value);
    buf_release(&lost);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(protobuf_becomes_json),
                                       cmocka_unit_test(beta_versions_become_v1),
                                       cmocka_unit_test(a_revision_keeps_the_escapes_of_go),
                                       cmocka_unit_test(unknown_fields_are_reported_if_set),
                                       cmocka_unit_test(what_is_not_taken_is_told),
                                       cmocka_unit_test(custom_kinds)};
    return RUN_TESTS(tests);
}
