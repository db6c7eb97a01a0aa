/* The Ingresses and NetworkPolicies that an upgrade's dry run names. */
#include "tests/test.h"

#include "common/encoding/yaml.h"
#include "common/kube/ingress_nginx.h"

/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/upgrade/review_egress.c"
#include "tools/keelson/upgrade/review_ingresses.c"
/* NOLINTEND(bugprone-suspicious-include) */

static const struct json *parse(struct json_doc *d, const char *yaml)
{
    SCOPED(buf_release) struct buf text = {};
    struct json *value = NULL;
    assert_ok(yaml_to_json(slice_str(yaml), &text, NULL));
    assert_ok(json_parse(d, buf_slice(&text), &value, NULL));
    return value;
}

/* `wanted` is a part of the only line, or NULL if there must be none. */
static void assert_finding(const struct buf *lines, const char *wanted)
{
    if (wanted == NULL) {
        assert_string_equal(lines->size > 0 ? lines->data : "", "");
        return;
    }
    if (lines->size == 0 || strstr(lines->data, wanted) == NULL)
        fail_msg("\"%s\" is not in \"%.*s\"", wanted, SLICE_ARGS(buf_slice(lines)));
    assert_int_equal(slice_find(buf_slice(lines), '\n'), lines->size - 1);
}

/* --- Ingresses --- */

#define CONTROLLER INGRESS_CONTROLLER
#define ISOLATES INGRESS_ISOLATES_ANNOTATION
#define SHARES OWNER_SHARES_ANNOTATION
#define CLASS(annotations, controller)                                                                                 \
    "[{metadata: {name: c, annotations: {" annotations "}}, spec: {controller: " controller "}}]"
#define OURS CLASS("", CONTROLLER)
#define INGRESS(namespace, year, host, annotations)                                                                    \
    "{metadata: {namespace: " namespace ", name: i, creationTimestamp: '" year                                         \
    "-01-01T00:00:00Z', annotations: {" annotations "}}, spec: {ingressClassName: c, rules: [{host: '" host            \
    "'}, {host: '" host "'}]}},"
#define OLD(host, annotations) INGRESS("z", "2020", host, annotations)
#define YOUNG(host, annotations) INGRESS("b", "2021", host, annotations)
#define SHARED "[" YOUNG("a.test", "") OLD("a.test", "") "]"
#define LOST "Ingress b/i: after the upgrade, a.test is not served: it belongs to the Ingress z/i, whose annotation"

static void assert_review(const char *lists, const char *record, const char *finding)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf lines = {};
    SCOPED_TEXT char *all = mem_printf("{namespaces: [{metadata: {name: b}}, {metadata: {name: z}}], %s}", lists);

    review_ingresses(parse(d, all), parse(d, record), &lines);
    assert_finding(&lines, finding);
}

static void the_younger_namespace_loses_a_host_that_is_not_shared(UNUSED void **state)
{
    static const struct {
        const char *classes, *ingresses, *finding;
    } cases[] = {
        {OURS, SHARED, LOST},
        {CLASS(ISOLATES ": 'true'", CONTROLLER), SHARED, NULL},
        {CLASS("", NGINX_CONTROLLER), SHARED, NULL},
        {CLASS(NGINX_CLASS_ANNOTATION ": 'true'", NGINX_CONTROLLER), SHARED, LOST},
        {OURS, "[" OLD("a.test", SHARES ": 'a, b'") YOUNG("a.test", "") "]", NULL},
        {OURS, "[" OLD("a.test", SHARES ": '*'") YOUNG("a.test", "") "]", NULL},
        {OURS, "[" OLD("a.test", SHARES ": bb") YOUNG("a.test", SHARES ": '*'") "]", LOST},
        {OURS, "[" OLD("a.test", "") INGRESS("z", "2021", "a.test", "") YOUNG("b.test", "") "]", NULL},
        {OURS, "[" OLD("", "") YOUNG("", "") "]", NULL},
        {OURS, "[" OLD("*.test", "") YOUNG("a.test", "") "]", LOST},
        {OURS, "[" OLD("*.test", "") YOUNG("a.b.test", "") "]", NULL},
        {OURS, "[" OLD("a.test", "") YOUNG("*.test", "") "]", NULL},
        {OURS, "[" OLD("a.test", "") YOUNG("b.test", NGINX_PREFIX "server-alias: 'c.test, A.test'") "]", LOST},
        {OURS, "[" OLD("www.a.test", NGINX_PREFIX "from-to-www-redirect: 'true'") YOUNG("a.test", "") "]", LOST},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        SCOPED_TEXT char *lists = mem_printf("ingressclasses: %s, ingresses: %s", cases[i].classes, cases[i].ingresses);
        assert_review(lists, "{}", cases[i].finding);
    }
}

static void routes_and_a_former_record_count(UNUSED void **state)
{
    assert_review("ingressclasses: " OURS ", ingresses: " SHARED, "{data: {claims: 'b serves a.test', seen: ''}}",
                  "Ingress z/i: after the upgrade, a.test is not served: it belongs to the Ingress b/i");
    assert_review(
        "ingressclasses: " OURS ", ingresses: [" YOUNG(
            "a.test", "") "],"
                          "gatewayclasses: [{metadata: {name: c}, spec: {controllerName: " CONTROLLER "}}],"
                          "gateways: [{metadata: {namespace: z, name: g},"
                          "            spec: {gatewayClassName: c, listeners: [{name: l, port: 80, protocol: HTTP}]}}],"
                          "httproutes: [{metadata: {namespace: z, name: r, creationTimestamp: '2020-01-01T00:00:00Z'},"
                          "              spec: {parentRefs: [{name: g}], hostnames: ['*.test'], rules: [{}]}}]",
        "{}", "Ingress b/i: after the upgrade, a.test is not served: it belongs to the route z/r");
}

/* --- NetworkPolicies --- */

#define POLICY(namespace, selector, rules)                                                                             \
    "{metadata: {namespace: " namespace ", name: p}, spec: {podSelector: {" selector                                   \
    "}, policyTypes: [Egress], egress: [" rules "]}},"
#define ONLY(rules) "[" POLICY("a", "", rules) "]"
#define TO_API "{to: [{ipBlock: {cidr: 192.0.2.0/24}}], ports: [{port: 6443}]},"
#define TO_DNS(peer, port) "{to: [{" peer "}], ports: [{protocol: UDP, port: " port "}]},"
#define CORE_DNS "namespaceSelector: {matchLabels: {name: system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}"
#define WEB "matchLabels: {app: web}"
#define NO_DNS "a/p: its pods would lose the cluster DNS, "
#define NO_API "a/p: its pods would lose the API on a master, "
#define NEITHER "a/p: its pods would lose the cluster DNS and the API on a master, "

static void a_policy_is_named_until_it_allows_the_dns_and_the_api(UNUSED void **state)
{
    static const struct {
        const char *policies, *finding;
    } cases[] = {
        {ONLY(""), NEITHER},
        {ONLY("{}"), NULL},
        {"[{spec: {policyTypes: [Ingress]}}]", NULL},
        {ONLY(TO_API), NO_DNS},
        {ONLY(TO_DNS(CORE_DNS, "53")), NO_API},
        {ONLY(TO_API TO_DNS(CORE_DNS, "dns")), NULL},
        {ONLY(TO_API TO_DNS(CORE_DNS, "54")), NO_DNS},
        {ONLY(TO_API TO_DNS(CORE_DNS, "50, endPort: 53")), NULL},
        {ONLY(TO_API "{ports: [{port: 53}]}"), NO_DNS}, /* TCP */
        {ONLY(TO_API TO_DNS("podSelector: {}", "53")), NO_DNS},
        {ONLY(TO_API TO_DNS("namespaceSelector: {matchLabels: {name: other}}", "53")), NO_DNS},
        {ONLY(TO_API TO_DNS("namespaceSelector: {}, podSelector: {" WEB "}", "53")), NO_DNS},
        {ONLY(TO_API TO_DNS("ipBlock: {cidr: 10.96.0.10/32}", "53")), NULL},
        {ONLY(TO_API TO_DNS("ipBlock: {cidr: 10.244.0.0/16}", "53")), NULL},
        {ONLY("{to: [{namespaceSelector: {}}]}"), NO_API},
        {ONLY("{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.0.0.0/8]}}]}"), NO_DNS},
        {"[" POLICY("a", WEB, "") POLICY("a", "", "{}") "]", NULL},
        {"[" POLICY("a", WEB, "") POLICY("a", WEB, "{}") "]", NULL},
        {"[" POLICY("a", "", "") POLICY("a", WEB, "{}") "]", NEITHER},
        {"[" POLICY("a", "", "") POLICY("b", "", "{}") "]", NEITHER},
    };
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct review_servers servers = {.system_labels = parse(d, "{name: system}"), .api_count = 1, .api_port = 6443};
    assert_true(ip_read(SLICE("10.96.0.10"), &servers.dns) && ip_read(SLICE("192.0.2.1"), &servers.apis[0]) &&
                ip_network_read(SLICE("10.244.0.0/16"), &servers.pods));

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        SCOPED(buf_release) struct buf lines = {};
        review_egress(parse(d, cases[i].policies), &servers, &lines);
        assert_finding(&lines, cases[i].finding);
    }

    SCOPED(buf_release) struct buf lines = {};
    review_egress(parse(d, ONLY("")), &(struct review_servers){}, &lines); /* another DNS, and masters without pods */
    assert_finding(&lines, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_younger_namespace_loses_a_host_that_is_not_shared),
        cmocka_unit_test(routes_and_a_former_record_count),
        cmocka_unit_test(a_policy_is_named_until_it_allows_the_dns_and_the_api),
    };
    return RUN_TESTS(tests);
}
