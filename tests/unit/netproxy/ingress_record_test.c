/* Whole passes of the ingress: a namespace keeps its host through mistakes, and through caches that lag. */
#include "tests/test.h"

#include "common/encoding/yaml.h"
#include "netproxy/ingress/model/claim_order.h"
#include "netproxy/ingress/pass.h"

#define BOTH "owner serves a.b.test\\nstranger serves a.b.test\\n"
#define INHERITED "owner inherits a.b.test x infra\\n"
#define WILDCARD "owner inherits *.b.test x owner\\n"
#define RULES "rules: [{host: a.b.test}]"
#define ROUTE "hostnames: [a.b.test], parentRefs: [{name: x}]"
#define LISTENER(fields) "spec: {gatewayClassName: x, listeners: [{name: l, " fields "}]}"
#define PLAIN LISTENER("port: 80, protocol: HTTP")
#define SHARED(from) LISTENER("port: 80, protocol: HTTP, hostname: '*.b.test', allowedRoutes: {namespaces: " from "}")
#define ROUTE_TO(parent) "spec: {rules: [{}], hostnames: [a.b.test], parentRefs: [" parent "]}"

static struct pass p;

static void add_text(enum input_kind kind, const char *yaml)
{
    struct buf json = {0};
    struct object *o = NULL;

    assert_ok(yaml_to_json(slice_str(yaml), &json, NULL));
    assert_ok(object_new(buf_slice(&json), &o, NULL));
    object_unref(map_remove(&p.snapshot.objects[kind], slice_str(o->key)));
    map_put(&p.snapshot.objects[kind], slice_str(o->key), o);
    buf_release(&json);
}

#define ADD(kind, namespace, rest)                                                                                     \
    add_text(kind, "{metadata: {name: x, namespace: " namespace ", uid: u, resourceVersion: '7'}, " rest "}")
#define RECORD(lines, seen)                                                                                            \
    add_text(INPUT_CLAIMS,                                                                                             \
             "{metadata: {name: " INGRESS_CLAIMS_NAME ", namespace: kube-system, resourceVersion: '20'},"              \
             "data: {claims: \"" lines "\", seen: '" seen "'}}")

static int begin(UNUSED void **state)
{
    static const struct config_options options = {
        .directory = "/state",
        .address = "0.0.0.0",
        .http_port = 80,
        .https_port = 443,
        .header_bytes = 32768,
        .user = "",
        .proxies = "",
        .proxy_protocol = "",
        .access_log = "",
        .metrics = "",
        .secret = "0123456789abcdef0123456789abcdeffedcba9876543210fedcba9876543210"};

    p = (struct pass){.config = &options, .doc = json_doc_new()};
    for (size_t k = 0; k < INPUT_KINDS; k++)
        p.versions[k] = 10;

    add_text(INPUT_INGRESS_CLASSES, "{metadata: {name: x, annotations: {" INGRESS_ISOLATES_ANNOTATION ": 'true'}},"
                                    "spec: {controller: " INGRESS_CONTROLLER "}}");
    add_text(INPUT_GATEWAY_CLASSES, "{metadata: {name: x}, spec: {controllerName: " INGRESS_CONTROLLER "}}");
    ADD(INPUT_INGRESSES, "stranger", "spec: {ingressClassName: x, " RULES "}");
    RECORD(BOTH, "10 0 0 0 0");
    return 0;
}

static int end(UNUSED void **state)
{
    pass_release(&p);
    return 0;
}

static void expect_same_record(void)
{
    pass_run(&p);
    assert_null(p.claims_record);
}

static void expect_owner(const char *namespace)
{
    const struct host_owner *owner = host_owners_find(&p.model.owners, SLICE("a.b.test"));
    assert_non_null(owner);
    assert_slice_equal(json_string_at(owner->object, "metadata.namespace"), namespace);
}

static void a_deleted_object_loses_its_line(UNUSED void **state)
{
    pass_run(&p);
    assert_slice_equal(json_string_at(p.claims_record, "data.claims"), "stranger serves a.b.test\n");
    assert_slice_equal(json_string_at(p.claims_record, "data.seen"), "7 0 0 0 0");
}

static void a_lagging_cache_removes_no_line(UNUSED void **state)
{
    p.versions[INPUT_INGRESSES] = 9;
    expect_same_record();
    expect_owner("owner");
}

static void an_unlisted_kind_removes_no_line(UNUSED void **state)
{
    p.versions[INPUT_HTTP_ROUTES] = 0;
    expect_same_record();
    expect_owner("owner");
}

static void an_unseen_record_is_not_overwritten(UNUSED void **state)
{
    MAP_RELEASE_WITH(&p.snapshot.objects[INPUT_CLAIMS], object_unref);
    pass_run(&p);
    assert_non_null(p.claims_record);
    assert_null(json_get(p.claims_record, "data"));
}

static void a_newer_record_is_not_overwritten(UNUSED void **state)
{
    pass_run(&p);
    assert_slice_equal(json_string_at(p.claims_record, "metadata.resourceVersion"), "20");
}

static void a_deleted_class_keeps_the_host(UNUSED void **state)
{
    ADD(INPUT_INGRESSES, "owner", "spec: {ingressClassName: nginx, " RULES "}");
    expect_same_record();
    expect_owner("owner");
}

static void a_missing_certificate_keeps_the_host(UNUSED void **state)
{
    ADD(INPUT_GATEWAYS, "owner", LISTENER("port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: gone}]}"));
    ADD(INPUT_HTTP_ROUTES, "owner", "spec: {rules: [{}], " ROUTE "}");
    expect_same_record();
    expect_owner("owner");
}

static void a_rejected_route_keeps_the_host(UNUSED void **state)
{
    ADD(INPUT_GATEWAYS, "owner", PLAIN);
    ADD(INPUT_HTTP_ROUTES, "owner", "spec: {rules: [{unknown: 1}], " ROUTE "}");
    expect_same_record();
    expect_owner("owner");
}

static void a_detached_route_keeps_its_line_and_gets_none(UNUSED void **state)
{
    ADD(INPUT_HTTP_ROUTES, "owner", "spec: {rules: [{}], " ROUTE "}");
    ADD(INPUT_HTTP_ROUTES, "third", "spec: {rules: [{}], " ROUTE "}");
    expect_same_record();
    expect_owner("owner");
}

static void an_early_wildcard_cannot_grow(UNUSED void **state)
{
    RECORD("third serves *.test\\n" BOTH, "");
    ADD(INPUT_INGRESSES, "owner", "spec: {ingressClassName: x, " RULES "}");
    ADD(INPUT_GATEWAYS, "third", PLAIN);
    ADD(INPUT_HTTP_ROUTES, "third", "spec: {rules: [{}], hostnames: ['*.test'], parentRefs: [{name: x}]}");
    pass_run(&p);
    expect_owner("owner");
}

static void an_unlisted_wildcard_keeps_its_hosts(UNUSED void **state)
{
    RECORD("junk\\nthird serves\\nthird serves *.test\\nowner routes *.test\\nstranger serves a.b.test\\n", "");
    p.versions[INPUT_HTTP_ROUTES] = 0;
    expect_same_record();
    expect_owner("owner");
}

static void a_detached_route_still_shares_its_host(UNUSED void **state)
{
    RECORD("infra listens *.b.test\\n" BOTH "third serves a.b.test\\n", "");
    ADD(INPUT_GATEWAYS, "infra", SHARED("{from: All}"));
    ADD(INPUT_HTTP_ROUTES, "owner", ROUTE_TO("{name: typo, namespace: infra}"));
    ADD(INPUT_HTTP_ROUTES, "third", ROUTE_TO("{name: x, namespace: infra}"));
    expect_same_record();
    expect_owner("owner");
    assert_int_equal(p.gateways.match_count, 1);
}

static void add_inheriting_route(const char *spec)
{
    char *route = mem_printf("{metadata: {name: x, namespace: owner}, spec: {rules: [{}], %s}}", spec);

    RECORD("infra listens a.b.test\\n" BOTH, "");
    ADD(INPUT_GATEWAYS, "infra",
        LISTENER("port: 80, protocol: HTTP, hostname: a.b.test}, {name: other, port: 80, protocol: HTTP"));
    add_text(INPUT_HTTP_ROUTES, route);
    mem_free(route);
}

static void a_detached_route_keeps_its_listeners_host(void **state)
{
    static const char *const specs[] = {
        "parentRefs: [{namespace: infra, name: x}]", /* which does not allow it */
        "parentRefs: [{namespace: infra, name: x, sectionName: typo}]",
        "parentRefs: [{namespace: infra, name: x, port: 81}]",
        "parentRefs: [{name: first}, {namespace: infra, name: typo}]",
        "parentRefs: [{namespace: infra, name: typo}], hostnames: ['*.test']",
    };

    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        begin(state);
        add_inheriting_route(specs[i]);
        expect_same_record();
        expect_owner("owner");
        end(state);
    }
}

static void a_route_that_moves_releases_its_listeners_host(void **state)
{
    static const char *const specs[] = {
        "parentRefs: [{namespace: infra, name: x, sectionName: other}]",
        "parentRefs: [{namespace: infra, name: x}], hostnames: [c.test]",
        "parentRefs: [{namespace: elsewhere, name: x}], hostnames: [c.test]",
        "parentRefs: [{group: '', kind: Service, name: x}]",
    };

    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        begin(state);
        add_inheriting_route(specs[i]);
        RECORD("infra listens a.b.test\\n" BOTH INHERITED, "");
        pass_run(&p);
        expect_owner("stranger");
        end(state);
    }
}

#define THIRD "third serves a.b.test\\n"
#define RIVAL "third listens a.b.test\\n"
#define OPEN_LISTENER LISTENER("port: 80, protocol: HTTP, hostname: a.b.test, allowedRoutes: {namespaces: {from: All}}")
#define INHERITS_FROM(parent) "spec: {rules: [{}], parentRefs: [" parent "]}"

static void an_inherited_host_is_recorded(UNUSED void **state)
{
    RECORD("infra listens a.b.test\\n" BOTH INHERITED, "");
    ADD(INPUT_GATEWAYS, "infra", OPEN_LISTENER);
    ADD(INPUT_HTTP_ROUTES, "owner", INHERITS_FROM("{namespace: infra, name: x}"));
    expect_same_record();
}

static void an_orphan_keeps_its_host_from_a_rival_listener(UNUSED void **state)
{
    RECORD("infra listens a.b.test\\n" RIVAL BOTH THIRD INHERITED, "");
    ADD(INPUT_GATEWAYS, "infra", PLAIN);
    ADD(INPUT_HTTP_ROUTES, "owner", INHERITS_FROM("{namespace: infra, name: x, sectionName: deleted}"));
    ADD(INPUT_GATEWAYS, "third", OPEN_LISTENER);
    ADD(INPUT_HTTP_ROUTES, "third", ROUTE_TO("{name: x}"));
    pass_run(&p);
    expect_owner("owner");
    assert_int_equal(p.gateways.match_count, 0);

    const char *record = json_string_at(p.claims_record, "data.claims").data;
    assert_non_null(strstr(record, "owner inherits"));
    assert_null(strstr(record, "infra listens"));
}

static void an_orphan_still_shares_its_host_with_its_gateway(UNUSED void **state)
{
    RECORD(BOTH "infra listens a.b.test\\n" RIVAL THIRD INHERITED, "");
    ADD(INPUT_GATEWAYS, "infra", OPEN_LISTENER);
    ADD(INPUT_GATEWAYS, "third", OPEN_LISTENER);
    ADD(INPUT_HTTP_ROUTES, "owner", INHERITS_FROM("{namespace: typo, name: x}"));
    ADD(INPUT_HTTP_ROUTES, "third", ROUTE_TO("{namespace: infra, name: x}"));
    expect_same_record();
    expect_owner("owner");
    assert_int_equal(p.gateways.match_count, 1);
}

static void an_orphan_keeps_its_line_beside_an_ingress(UNUSED void **state)
{
    RECORD(BOTH INHERITED, "");
    ADD(INPUT_INGRESSES, "owner", "spec: {ingressClassName: x, " RULES "}");
    ADD(INPUT_HTTP_ROUTES, "owner", INHERITS_FROM("{namespace: infra, name: deleted}"));
    expect_same_record();
}

static void a_detached_route_stays_recorded_as_inheriting(UNUSED void **state)
{
    add_inheriting_route("parentRefs: [{namespace: infra, name: x}]");
    RECORD("infra listens a.b.test\\n" BOTH INHERITED, "");
    expect_same_record();
}

static void an_orphan_prefers_a_gateway_that_exists(UNUSED void **state)
{
    RECORD("infra listens a.b.test\\n" BOTH THIRD "owner inherits a.b.test x gone\\n" INHERITED, "");
    ADD(INPUT_GATEWAYS, "infra", OPEN_LISTENER);
    ADD(INPUT_HTTP_ROUTES, "owner", INHERITS_FROM("{namespace: infra, name: typo}, {namespace: gone, name: x}"));
    ADD(INPUT_HTTP_ROUTES, "third", ROUTE_TO("{namespace: infra, name: x}"));
    expect_same_record();
    assert_int_equal(p.gateways.match_count, 1);
}

static void an_orphan_gets_no_host_of_another_route(UNUSED void **state)
{
    RECORD(BOTH RIVAL "owner inherits a.b.test deleted infra\\nowner inherits a.b.test x\\nowner inherits\\n", "");
    ADD(INPUT_GATEWAYS, "third", OPEN_LISTENER);
    ADD(INPUT_HTTP_ROUTES, "owner", INHERITS_FROM("{name: missing}"));
    pass_run(&p);
    expect_owner("stranger");
}

static void naming_a_gateway_gives_none_of_its_hosts(UNUSED void **state)
{
    RECORD(
        "owner listens *.b.test\\nowner routes *.b.test\\nthird serves a.b.test\\nstranger serves a.b.test\\n" WILDCARD,
        "");
    ADD(INPUT_GATEWAYS, "owner", SHARED("{from: Same}"));
    ADD(INPUT_HTTP_ROUTES, "owner", "spec: {rules: [{}], parentRefs: [{name: x}]}");
    ADD(INPUT_HTTP_ROUTES, "third", ROUTE_TO("{name: x, namespace: owner}"));
    expect_same_record();
    expect_owner("owner");
}

static void a_rejected_route_holds_no_host_of_a_foreign_gateway(UNUSED void **state)
{
    RECORD(
        "owner listens *.b.test\\nowner routes *.b.test\\nthird serves a.b.test\\nstranger serves a.b.test\\n" WILDCARD,
        "");
    ADD(INPUT_GATEWAYS, "owner", SHARED("{from: Same}"));
    ADD(INPUT_HTTP_ROUTES, "owner", "spec: {rules: [{}], parentRefs: [{name: x}]}");
    ADD(INPUT_HTTP_ROUTES, "third",
        "spec: {rules: [{unknown: 1}], hostnames: [a.b.test], parentRefs: [{name: x, namespace: owner}]}");
    expect_same_record();
    expect_owner("owner");
}

static void a_route_that_yields_to_a_listener_has_no_line(UNUSED void **state)
{
    RECORD("owner listens *.b.test\\nthird serves a.b.test\\n" BOTH, "");
    ADD(INPUT_GATEWAYS, "owner", SHARED("{from: Same}"));
    ADD(INPUT_GATEWAYS, "third", PLAIN);
    ADD(INPUT_HTTP_ROUTES, "owner", ROUTE_TO("{name: x}"));
    ADD(INPUT_HTTP_ROUTES, "third", ROUTE_TO("{name: x}"));
    pass_run(&p);
    expect_owner("owner");
    assert_slice_equal(json_string_at(p.claims_record, "data.claims"),
                       "owner listens *.b.test\nowner serves a.b.test\nstranger serves a.b.test\n");
}

static void a_refusal_on_one_node_removes_no_line(UNUSED void **state)
{
    static char reason[] = "HAProxy refuses it";

    RECORD("owner listens *.b.test\\nowner routes *.b.test\\nstranger serves a.b.test\\n" WILDCARD, "");
    ADD(INPUT_GATEWAYS, "owner", SHARED("{from: Same}"));
    ADD(INPUT_HTTP_ROUTES, "owner", "spec: {rules: [{}], parentRefs: [{name: x}]}");
    map_put(&p.excluded, SLICE("u"), reason);
    expect_same_record();
    expect_owner("owner");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_deleted_object_loses_its_line, begin, end),
        cmocka_unit_test_setup_teardown(a_lagging_cache_removes_no_line, begin, end),
        cmocka_unit_test_setup_teardown(an_unlisted_kind_removes_no_line, begin, end),
        cmocka_unit_test_setup_teardown(an_unseen_record_is_not_overwritten, begin, end),
        cmocka_unit_test_setup_teardown(a_newer_record_is_not_overwritten, begin, end),
        cmocka_unit_test_setup_teardown(a_deleted_class_keeps_the_host, begin, end),
        cmocka_unit_test_setup_teardown(a_missing_certificate_keeps_the_host, begin, end),
        cmocka_unit_test_setup_teardown(a_rejected_route_keeps_the_host, begin, end),
        cmocka_unit_test_setup_teardown(a_detached_route_keeps_its_line_and_gets_none, begin, end),
        cmocka_unit_test_setup_teardown(an_early_wildcard_cannot_grow, begin, end),
        cmocka_unit_test_setup_teardown(an_unlisted_wildcard_keeps_its_hosts, begin, end),
        cmocka_unit_test_setup_teardown(a_detached_route_still_shares_its_host, begin, end),
        cmocka_unit_test(a_detached_route_keeps_its_listeners_host),
        cmocka_unit_test(a_route_that_moves_releases_its_listeners_host),
        cmocka_unit_test_setup_teardown(an_inherited_host_is_recorded, begin, end),
        cmocka_unit_test_setup_teardown(an_orphan_keeps_its_host_from_a_rival_listener, begin, end),
        cmocka_unit_test_setup_teardown(an_orphan_still_shares_its_host_with_its_gateway, begin, end),
        cmocka_unit_test_setup_teardown(an_orphan_keeps_its_line_beside_an_ingress, begin, end),
        cmocka_unit_test_setup_teardown(a_detached_route_stays_recorded_as_inheriting, begin, end),
        cmocka_unit_test_setup_teardown(an_orphan_prefers_a_gateway_that_exists, begin, end),
        cmocka_unit_test_setup_teardown(an_orphan_gets_no_host_of_another_route, begin, end),
        cmocka_unit_test_setup_teardown(naming_a_gateway_gives_none_of_its_hosts, begin, end),
        cmocka_unit_test_setup_teardown(a_rejected_route_holds_no_host_of_a_foreign_gateway, begin, end),
        cmocka_unit_test_setup_teardown(a_route_that_yields_to_a_listener_has_no_line, begin, end),
        cmocka_unit_test_setup_teardown(a_refusal_on_one_node_removes_no_line, begin, end),
    };
    return RUN_TESTS(tests);
}
