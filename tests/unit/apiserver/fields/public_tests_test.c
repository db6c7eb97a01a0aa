/* Test files that others published, run against our tables and patches. They are no part of the repository: they lie
 * beside it, or where KEELSON_PUBLIC_TESTS says (tests/data/README.md); without them the cases are skipped. */
#include "common/kube/version.h"
#include "tests/test.h"

#include "apiserver/fields/patch/patch.h"
#include "apiserver/fields/proto.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/request/protobuf.h"
#include "apiserver/verbs/admission/pod_security.h"
#include "common/buf.h"
#include "common/encoding/yaml.h"

#include <glob.h>
#include <stdio.h>

static const char *public_tests(void)
{
    const char *folder = getenv("KEELSON_PUBLIC_TESTS");
    return folder != NULL ? folder : "../shared/data/public-tests";
}

static bool file_read(const char *path, struct buf *out)
{
    char piece[65536];
    FILE *f = fopen(path, "r");
    if (f == NULL)
        return false;
    for (size_t n; (n = fread(piece, 1, sizeof piece, f)) > 0;)
        buf_append(out, piece, n);
    assert_ok(fclose(f));
    return true;
}

/* Messages that no request of a client carries to us as a body, so that no table decodes them. */
static const char *const no_bodies[] = {
    "admission.k8s.io.v1.AdmissionReview",
    "apidiscovery.k8s.io.v2.APIGroupDiscovery",
    "core.v1.APIGroup",
    "core.v1.APIVersions",
    "core.v1.CreateOptions",
    "core.v1.GetOptions",
    "core.v1.ListOptions",
    "core.v1.NodeProxyOptions",
    "core.v1.PatchOptions",
    "core.v1.PodAttachOptions",
    "core.v1.PodExecOptions",
    "core.v1.PodLogOptions",
    "core.v1.PodPortForwardOptions",
    "core.v1.PodProxyOptions",
    "core.v1.PodStatusResult",
    "core.v1.RangeAllocation",
    "core.v1.SerializedReference",
    "core.v1.ServiceProxyOptions",
    "core.v1.Status",
    "core.v1.UpdateOptions",
    "core.v1.WatchEvent",
};

static const struct type *type_of(const struct proto_envelope *e)
{
    struct slice version = e->api_version, group = SLICE("");
    if (memchr(version.data, '/', version.size) != NULL)
        group = slice_cut(&version, '/');
    if (slice_is(e->kind, "DeleteOptions"))
        return &type_delete_options;
    const struct kind *k = kinds_find_name(group, version, e->kind);
    return k == NULL ? NULL : k->type;
}

static void canonical(const struct type *t, const struct json *tree, const char *path, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *v = NULL;
    struct err why;
    buf_reset(out);
    if (schema_decode(d, t, tree, NULL, &v, &why) != 0)
        fail_msg("%s: %s", path, why.message);
    json_print_pretty(v, out);
    json_doc_free(d);
}

/* Shows the first line in which the two texts differ. */
static bool same(const char *path, const struct buf *json, const struct buf *proto)
{
    struct slice a = buf_slice(json), b = buf_slice(proto);
    if (slice_equal(a, b))
        return true;
    struct slice left = {0}, right = {0};
    while ((a.size > 0 || b.size > 0) && slice_equal(left, right)) {
        left = slice_cut(&a, '\n');
        right = slice_cut(&b, '\n');
    }
    print_error("%s: JSON has %.*s, protobuf %.*s\n", path, SLICE_ARGS(left), SLICE_ARGS(right));
    return false;
}

/* The canonical form drops the fields of disabled features. This shows that they are decoded too. */
static bool encodes_again(const struct type *t, const struct json *decoded, struct slice message, const char *path)
{
    struct buf text = {0}, again = {0};
    json_print(decoded, &text);
    assert_true(proto_encode(t, buf_slice(&text), NULL, &again));
    buf_release(&text);
    const bool equal = slice_equal(buf_slice(&again), message);
    if (!equal)
        print_error("%s: decoding loses something\n", path);
    buf_release(&again);
    return equal;
}

/* "…/core.v1.Pod.json" and its protobuf beside it hold one object; true when both read as the same,
 * and the JSON of the current release is encoded as those very bytes. */
static bool pair_is_one_object(const char *path, bool current, size_t *tableless)
{
    char proto_path[1024];
    struct buf text = {0}, wire = {0}, left = {0}, right = {0};
    struct proto_envelope e;
    struct json *from_json = NULL, *from_proto = NULL;
    struct json_doc *d = json_doc_new();
    struct err why;
    bool good = true;
    (void)snprintf(proto_path, sizeof proto_path, "%.*s.pb", (int)(strlen(path) - strlen(".json")), path);
    assert_true(file_read(path, &text) && file_read(proto_path, &wire));
    if (proto_open(buf_slice(&wire), &e, &why) != 0)
        fail_msg("%s: %s", proto_path, why.message);
    const struct type *t = type_of(&e);
    if (t == NULL) {
        const char *name = strrchr(path, '/') + 1;
        size_t i = 0;
        while (i < ARRAY_LEN(no_bodies) && strncmp(name, no_bodies[i], strlen(name) - strlen(".json")) != 0)
            i++;
        if (i == ARRAY_LEN(no_bodies))
            print_error("%s: no table\n", name);
        good = i < ARRAY_LEN(no_bodies);
        ++*tableless;
    } else {
        if (json_parse(d, buf_slice(&text), &from_json, &why) != 0)
            fail_msg("%s: %s", path, why.message);
        if (proto_decode(d, t, e.raw, &from_proto, &why) != 0)
            fail_msg("%s: %s", proto_path, why.message);
        json_set_string(d, from_proto, "kind", e.kind); /* they stand in the envelope */
        json_set_string(d, from_proto, "apiVersion", e.api_version);
        canonical(t, from_json, path, &left);
        canonical(t, from_proto, proto_path, &right);
        good = same(path, &left, &right) && (!current || encodes_again(t, from_proto, e.raw, proto_path));
    }
    buf_reset(&left);
    if (current && (protobuf_response(buf_slice(&text), &left) ? !slice_equal(buf_slice(&left), buf_slice(&wire))
                                                               : t != NULL && t != &type_delete_options)) {
        print_error("%s: encoded differently\n", path);
        good = false;
    }
    buf_release(&text);
    buf_release(&wire);
    buf_release(&left);
    buf_release(&right);
    json_doc_free(d);
    return good;
}

static void check_pairs(int minor)
{
    char pattern[1024];
    glob_t found;
    size_t differing = 0, tableless = 0;
    (void)snprintf(pattern, sizeof pattern, "%s/serialization-1.%d/*.json", public_tests(), minor);
    if (glob(pattern, 0, NULL, &found) != 0)
        skip();
    for (size_t i = 0; i < found.gl_pathc; i++)
        differing += !pair_is_one_object(found.gl_pathv[i], minor == KUBE_MINOR_NUMBER, &tableless);
    assert_int_equal(differing, 0);
    /* Each of them is needed. 1.37 has no PodStatusResult. */
    assert_int_equal(tableless, ARRAY_LEN(no_bodies) - (minor >= 37));
    globfree(&found);
}

static void serialization_pairs(void **state)
{
    (void)state;
    check_pairs(KUBE_MINOR_NUMBER);
}

/* Clients of that release, and its data in etcd. */
static void older_serialization_pairs(void **state)
{
    (void)state;
    check_pairs(KUBE_MINOR_OLDEST);
}

static void previous_serialization_pairs(void **state)
{
    (void)state;
    check_pairs(KUBE_MINOR_NUMBER - 1);
}

/* Errors of the standard that Kubernetes does not make: clients rely on it. */
static bool is_taken_all_the_same(struct slice error)
{
    return slice_is(error, "missing 'value' parameter") || slice_is(error, "Out of bounds (lower)");
}

static bool patch_case_holds(struct json_doc *d, const struct json *one)
{
    struct json *result = NULL;
    struct err why = {0};
    const struct json *expected = json_get(one, "expected");
    int code = patch_json(d, json_get(one, "doc"), json_get(one, "patch"), &result, &why);
    if (code == 0 && is_taken_all_the_same(json_string_at(one, "error")))
        return true;
    if (json_get(one, "error") != NULL ? code != 0 : code == 0 && (expected == NULL || json_equal(result, expected)))
        return true;
    struct buf text = {0};
    json_print(one, &text);
    print_error("%.*s: %s\n", SLICE_ARGS(buf_slice(&text)), code != 0 ? why.message : "another result");
    buf_release(&text);
    return false;
}

static void json_patch_cases(void **state)
{
    (void)state;
    static const char *const files[] = {"tests.json", "spec_tests.json"};
    size_t failed = 0, run = 0;
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        char path[1024];
        struct buf text = {0};
        struct json *cases = NULL;
        struct json_doc *d = json_doc_new();
        (void)snprintf(path, sizeof path, "%s/json-patch/%s", public_tests(), files[i]);
        if (!file_read(path, &text)) {
            json_doc_free(d);
            skip();
        }
        assert_ok(json_parse(d, buf_slice(&text), &cases, NULL));
        struct json_iterator each = json_iterate(cases);
        while (json_next(&each)) {
            if (json_bool_at(each.value, "disabled", false)) /* by its authors */
                continue;
            failed += !patch_case_holds(d, each.value);
            run++;
        }
        json_doc_free(d);
        buf_release(&text);
    }
    assert_int_equal(failed, 0);
    assert_true(run > 100);
}

/* The pods that each level of the Pod Security Standards takes and refuses, in each version up to ours. */
static size_t security_cases(enum security_level level, const char *name, int version, bool good)
{
    char pattern[1024];
    glob_t files;
    (void)snprintf(pattern, sizeof pattern, "%s/pod-security/%s/v1.%d/%s/*.yaml", public_tests(), name, version,
                   good ? "pass" : "fail");
    if (glob(pattern, 0, NULL, &files) != 0)
        return 0;
    for (size_t i = 0; i < files.gl_pathc; i++) {
        struct buf yaml = {0}, text = {0}, why = {0};
        struct json_doc *d = json_doc_new();
        struct json *tree = NULL, *pod = NULL;
        assert_true(file_read(files.gl_pathv[i], &yaml));
        assert_ok(yaml_to_json(buf_slice(&yaml), &text, NULL));
        assert_ok(json_parse(d, buf_slice(&text), &tree, NULL));
        assert_ok(schema_decode(d, kind_pod.type, tree, NULL, &pod, NULL));
        schema_default(d, kind_pod.type, pod);
        if (security_allows((struct security_policy){level, version}, pod, true, &why) != good)
            fail_msg("%s: %s", files.gl_pathv[i], good ? why.data : "is taken");
        buf_release(&yaml);
        buf_release(&text);
        buf_release(&why);
        json_doc_free(d);
    }
    size_t n = files.gl_pathc;
    globfree(&files);
    return n;
}

static void pod_security_cases(void **state)
{
    (void)state;
    size_t run = 0;
    for (int version = 0; version <= KUBE_MINOR_NUMBER; version++) {
        for (int good = 0; good < 2; good++) {
            run += security_cases(SECURITY_BASELINE, "baseline", version, good == 1);
            run += security_cases(SECURITY_RESTRICTED, "restricted", version, good == 1);
        }
    }
    if (run == 0)
        skip();
    print_message("%zu decisions on pods\n", run);
    assert_true(run > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(serialization_pairs),          cmocka_unit_test(older_serialization_pairs),
        cmocka_unit_test(previous_serialization_pairs), cmocka_unit_test(json_patch_cases),
        cmocka_unit_test(pod_security_cases),
    };
    return RUN_TESTS(tests);
}
