/* IP families of Services on clusters with one network for their addresses, and with two: what is filled in, what is
 * refused, and what changes when the policy does. */
static const char *networks; /* of the apiserver of the test */
#define FIXTURE_SERVICE_NETWORKS networks

#include "tests/support/api/api_expect.h"

#include "apiserver/kinds/network/service_networks.h"

#define SERVICES "/api/v1/namespaces/default/services"
#define MAKE(NAME, SPEC) "POST " SERVICES, "{'metadata':{'name':'" NAME "'},'spec':{" SPEC "'ports':[{'port':80}]}}"
#define PATCH(NAME, SPEC) "PATCH " SERVICES "/" NAME, "{'spec':{" SPEC "}}"
#define SHOW(NAME) "GET " SERVICES "/" NAME, ""
#define V4 "10.96.0.0/16"
#define V6 "fd00:10:96::/112"

static int setup_both(void **state)
{
    networks = V4 "," V6;
    return setup(state);
}

static int setup_v6_first(void **state)
{
    networks = V6 "," V4;
    return setup(state);
}

static int setup_v4(void **state)
{
    networks = V4;
    return setup(state);
}

static int setup_v6(void **state)
{
    networks = V6;
    return setup(state);
}

static void test_both(void **state)
{
    static const struct expectation rows[] = {
        {SHOW("kubernetes"), 200, "'clusterIPs':['10.96.0.1']"},
        {MAKE("usual", ""), 201, "'ipFamilies':['IPv4']"},
        {SHOW("usual"), 200, "'ipFamilyPolicy':'SingleStack'"},
        {MAKE("prefers", "'ipFamilyPolicy':'PreferDualStack',"), 201, "'ipFamilies':['IPv4','IPv6']"},
        {SHOW("prefers"), 200, "','fd00:10:96::"},
        {MAKE("turned", "'ipFamilyPolicy':'RequireDualStack','ipFamilies':['IPv6'],"), 201,
         "'clusterIP':'fd00:10:96::"},
        {SHOW("turned"), 200, "'ipFamilies':['IPv6','IPv4']"},
        {MAKE("six", "'ipFamilies':['IPv6'],"), 201, "'ipFamilies':['IPv6']"},
        {MAKE("asks", "'clusterIP':'fd00:10:96::20',"), 201, "'clusterIPs':['fd00:10:96::20']"},
        {SHOW("asks"), 200, "'ipFamilies':['IPv6']"},
        {MAKE("again", "'clusterIP':'fd00:10:96:0::0020',"), 422,
         "failed to allocate IP fd00:10:96::20: provided IP is already allocated"},
        {MAKE("asks-two", "'ipFamilyPolicy':'PreferDualStack','clusterIPs':['fd00:10:96::21','10.96.0.21'],"), 201,
         "'clusterIP':'fd00:10:96::21'"},
        {MAKE("headless", "'clusterIP':'None','ipFamilyPolicy':'PreferDualStack','selector':{'a':'b'},"), 201,
         "'ipFamilies':['IPv4','IPv6']"},
        /* Refused. */
        {MAKE("bad", "'ipFamilies':['IPv4','IPv6'],"), 422, "when multiple IP families are specified"},
        {MAKE("bad", "'clusterIPs':['10.96.0.30','fd00:10:96::30'],"), 422, "when multiple cluster IPs are specified"},
        {MAKE("bad", "'clusterIPs':['10.96.0.30','10.96.0.31'],"), 422,
         "may specify no more than one IP for each IP family"},
        {MAKE("bad", "'clusterIPs':['None','fd00:10:96::30'],"), 422, "must be the first and only value"},
        {MAKE("bad", "'ipFamilies':['IPv4'],'clusterIP':'fd00:10:96::30',"), 422,
         "expected an IPv4 value as indicated by `ipFamilies[0]`"},
        {MAKE("bad", "'ipFamilies':['IPv6','IPv6'],"), 422, "spec.ipFamilies[1]: Duplicate value: \\'IPv6\\'"},
        {MAKE("bad", "'clusterIP':'fd00:10:97::1',"), 422, "the provided network does not match the current range"},
        {MAKE("bad", "'clusterIP':'fd00:10:96::',"), 422, "does not match the current range"},
        {MAKE("bad", "'clusterIP':'::ffff:10.96.0.9',"), 422, "must not be an IPv4-mapped IPv6 address"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

/* The second address comes and goes with the policy, and with nothing else. */
static void test_changes(void **state)
{
    static const struct expectation rows[] = {
        {MAKE("s", "'clusterIP':'10.96.0.40',"), 201, "'ipFamilies':['IPv4']"},
        {PATCH("s", "'ipFamilyPolicy':'PreferDualStack'"), 200, "'clusterIPs':['10.96.0.40','fd00:10:96::"},
        {PATCH("s", "'ipFamilyPolicy':'RequireDualStack'"), 200, "'ipFamilies':['IPv4','IPv6']"},
        {PATCH("s", "'ipFamilies':['IPv4']"), 422, "to release the secondary IP family"},
        {PATCH("s", "'clusterIPs':['10.96.0.40']"), 422, "to release the secondary cluster IP"},
        {PATCH("s", "'ipFamilies':['IPv6','IPv4']"), 422,
         "spec.ipFamilies[0]: Invalid value: [\\'IPv6\\',\\'IPv4\\']: may not change once set"},
        {PATCH("s", "'clusterIPs':['10.96.0.40','fd00:10:96::41']"), 422, "spec.clusterIPs[1]: Invalid value: ["},
        {PATCH("s", "'ipFamilyPolicy':'SingleStack'"), 200, "'clusterIPs':['10.96.0.40']"},
        {PATCH("s", "'ipFamilyPolicy':'PreferDualStack','ipFamilies':['IPv4','IPv6'],'clusterIPs':['10.96.0.40','fd00:"
                    "10:96::42']"),
         200, "'clusterIPs':['10.96.0.40','fd00:10:96::42']"},
        {MAKE("other", "'clusterIP':'fd00:10:96::42',"), 422, "provided IP is already allocated"},
        /* Who knows one address only means both. */
        {"PUT " SERVICES "/s", "{'metadata':{'name':'s'},'spec':{'clusterIP':'10.96.0.40','ports':[{'port':81}]}}", 200,
         "'clusterIPs':['10.96.0.40','fd00:10:96::42']"},
        {"PUT " SERVICES "/s", "{'metadata':{'name':'s'},'spec':{'ports':[{'port':82}]}}", 200,
         "'ipFamilies':['IPv4','IPv6']"},
        {"PUT " SERVICES "/s?dryRun=All",
         "{'metadata':{'name':'s'},'spec':{'type':'ExternalName','externalName':'a.b','clusterIP':'10.96.0.40'}}", 200,
         "'spec':{'type':'ExternalName'"},
        {PATCH("s", "'type':'ExternalName','externalName':'a.b'"), 200, "'externalName':'a.b'"},
        {MAKE("other", "'clusterIP':'fd00:10:96::42',"), 201, "'clusterIP':'fd00:10:96::42'"},
        {PATCH("s", "'type':'ClusterIP','ipFamilyPolicy':'RequireDualStack'"), 200, "'ipFamilies':['IPv4','IPv6']"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void test_v6_first(void **state)
{
    static const struct expectation rows[] = {
        {SHOW("kubernetes"), 200, "'clusterIPs':['fd00:10:96::1']"},
        {MAKE("usual", ""), 201, "'ipFamilies':['IPv6']"},
        {MAKE("prefers", "'ipFamilyPolicy':'PreferDualStack',"), 201, "'ipFamilies':['IPv6','IPv4']"},
        {MAKE("asks", "'ipFamilyPolicy':'PreferDualStack','clusterIP':'10.96.0.50',"), 201,
         "'ipFamilies':['IPv4','IPv6']"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void test_v4(void **state)
{
    static const struct expectation rows[] = {
        {MAKE("usual", ""), 201, "'ipFamilies':['IPv4']"},
        {MAKE("prefers", "'ipFamilyPolicy':'PreferDualStack',"), 201,
         "'ipFamilyPolicy':'PreferDualStack','clusterIPs':['10.96."},
        {PATCH("prefers", "'selector':{'a':'b'}"), 200, "'ipFamilies':['IPv4']"},
        {MAKE("any", "'clusterIP':'None',"), 201,
         "'ipFamilyPolicy':'RequireDualStack','clusterIPs':['None'],'ipFamilies':['IPv4','IPv6']"},
        {PATCH("any", "'sessionAffinity':'ClientIP'"), 200, "'ipFamilies':['IPv4','IPv6']"},
        {MAKE("bad", "'ipFamilyPolicy':'RequireDualStack',"), 422,
         "this cluster is not configured for dual-stack services"},
        {MAKE("bad", "'ipFamilies':['IPv6'],"), 422,
         "spec.ipFamilies[0]: Invalid value: \\'IPv6\\': not configured on this cluster"},
        {MAKE("bad", "'clusterIP':'fd00::1',"), 422, "IPv6 is not configured on this cluster"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void test_v6(void **state)
{
    static const struct expectation rows[] = {
        {SHOW("kubernetes"), 200, "'clusterIPs':['fd00:10:96::1']"},
        {MAKE("usual", ""), 201, "'ipFamilies':['IPv6']"},
        {MAKE("bad", "'ipFamilies':['IPv4'],"), 422, "not configured on this cluster"},
        {MAKE("bad", "'clusterIP':'10.96.0.9',"), 422, "IPv4 is not configured on this cluster"},
    };
    expect_all(*state, rows, ARRAY_LEN(rows));
}

static void test_flag(void **state)
{
    static const char *const rows[][2] = {
        {V4, NULL},
        {V6 "," V4, NULL},
        {"", "is not a CIDR"},
        {"10.96.0.0", "is not a CIDR"},
        {V4 ",", "is not a CIDR"},
        {V4 ",10.97.0.0/16", "are in the same IP family"},
        {V4 "," V6 ",10.97.0.0/16", "one CIDR of each IP family"},
        {"10.0.0.0/8", "too large; the largest IPv4 range is a /12"},
        {"fd00::/64", "too large; the largest IPv6 range is a /108"},
        {"10.96.0.0/30", "fewer than 8 addresses"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct service_networks n;
        struct err why = {.code = 0};
        const int code = service_networks_parse(rows[i][0], &n, &why);
        assert_int_equal(code, rows[i][1] == NULL ? 0 : ERR_BAD_REQUEST);
        if (rows[i][1] != NULL && strstr(why.message, rows[i][1]) == NULL)
            fail_msg("%s: wanted %s, got %s", rows[i][0], rows[i][1], why.message);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_flag),
        cmocka_unit_test_setup_teardown(test_both, setup_both, teardown),
        cmocka_unit_test_setup_teardown(test_changes, setup_both, teardown),
        cmocka_unit_test_setup_teardown(test_v6_first, setup_v6_first, teardown),
        cmocka_unit_test_setup_teardown(test_v4, setup_v4, teardown),
        cmocka_unit_test_setup_teardown(test_v6, setup_v6, teardown),
    };
    return RUN_TESTS(tests);
}
