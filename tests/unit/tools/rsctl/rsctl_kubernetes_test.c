/* What an import learns of a Kubernetes cluster, and which of its versions can stop it. */
#include "tests/test.h"

/* rsctl is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/rsctl/rsctl_kms.c"
#include "tools/rsctl/rsctl_kubernetes.c"
#include "tools/rsctl/rsctl_origin.c"
/* NOLINTEND(bugprone-suspicious-include) */

#include "raftstore/state/mvcc.h"

#define SECRET "/registry/secrets/default/s"

void rsctl_note(const char *format, ...) { fail_msg("%s", format); }

static bool take(struct conversion *c, const char *key, const char *value)
{
    return conversion_take(c, &(struct kv){.key = slice_str(key), .value = slice_str(value)});
}

static void only_a_live_encrypted_value_is_refused(void **state UNUSED)
{
    struct conversion c = {0};
    struct state_import t;
    state_import_init(&t);
    state_import_pass(&t, 7);

    assert_false(take(&c, SECRET, "k8s:enc:aescbc:v1:key:x"));
    assert_int_equal(conversion_check(&c, NULL), ERR_FORMAT);
    assert_true(take(&c, SECRET, "{}"));
    assert_ok(conversion_check(&c, NULL));

    assert_ok(conversion_finish(&c, &t, NULL));
    assert_int_equal(mvcc_compact_revision(t.mvcc), 7);
    assert_true(state_import_has(&t, SLICE(RELEASE_KEY), 7));

    state_import_release(&t);
    conversion_release(&c);
}

static void k3s_is_described_by_its_nodes(void **state UNUSED)
{
    struct conversion c = {0};
    struct json_doc *d = json_doc_new();
    assert_true(take(&c, API_SERVICE, "{\"spec\":{\"clusterIPs\":[\"10.43.0.1\"]}}"));
    assert_true(take(&c, NODES "agent",
                     "{\"spec\":{\"podCIDRs\":[\"10.42.3.0/24\"]},"
                     "\"status\":{\"nodeInfo\":{\"kubeletVersion\":\"v1.32.1+k3s1\"}}}"));
    assert_slice_equal(json_string_at(conversion_survey(&c, d), "settings.clusterCIDR"), "10.42.0.0/16");

    assert_true(take(&c, NODES "server",
                     "{\"metadata\":{\"annotations\":{\"k3s.io/node-args\":"
                     "\"[\\\"server\\\",\\\"--cluster-cidr\\\",\\\"10.40.0.0/14\\\"]\"}},"
                     "\"status\":{\"nodeInfo\":{\"kubeletVersion\":\"v1.33.4+k3s1\"}}}"));
    const struct json *survey = conversion_survey(&c, d);
    assert_slice_equal(json_string_at(survey, "distribution"), "k3s");
    assert_int_equal(json_int_at(survey, "minor", 0), 33);
    assert_slice_equal(json_string_at(survey, "settings.clusterCIDR"), "10.40.0.0/14");
    assert_slice_equal(json_string_at(survey, "settings.serviceCIDR"), "10.43.0.0/16");

    json_doc_free(d);
    conversion_release(&c);
}

#define DEFINITION(rule)                                                                                               \
    "{\"apiVersion\":\"apiextensions.k8s.io/v1beta1\",\"kind\":\"CustomResourceDefinition\",\"spec\":{"                \
    "\"versions\":[{\"name\":\"v1\"}],\"validation\":{\"openAPIV3Schema\":{\"type\":\"object\",\"properties\":{"       \
    "\"a\":{\"type\":\"array\",\"items\":{\"type\":\"integer\",\"x-kubernetes-validations\":[{\"rule\":\"" rule        \
    "\"}]}}}}}}}"

static void a_rule_that_does_not_compile_counts_as_dropped(void **state UNUSED)
{
    struct conversion c = {0};
    struct json_doc *d = json_doc_new();
    assert_true(take(&c, DEFINITIONS "a.example.com", DEFINITION("self > oldSelf")));
    assert_true(take(&c, DEFINITIONS "b.example.com", DEFINITION("novel(self)")));

    const struct json *dropped = json_get(conversion_survey(&c, d), "dropped");
    const struct json *group = json_get(dropped, "the validation rule \"novel(self)\", which does not compile, and "
                                                 "refuses all new values until you rewrite it");
    assert_int_equal(json_size(dropped), 1);
    assert_slice_equal(json_string(json_element(json_get(group, "examples"), 0)), DEFINITIONS "b.example.com");

    json_doc_free(d);
    conversion_release(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_live_encrypted_value_is_refused),
        cmocka_unit_test(k3s_is_described_by_its_nodes),
        cmocka_unit_test(a_rule_that_does_not_compile_counts_as_dropped),
    };
    return RUN_TESTS(tests);
}
