/* The pure decisions about a node's pod network: pod IPs, a stale CNI configuration, saved host ports, and netproxy's health. */
#include "tests/test.h"

#include "common/encoding/yaml.h"
#include "nodeagent/node/netproxy_monitor.h"
#include "nodeagent/runtime/cni_config.h"
#include "nodeagent/runtime/portmap_rules.h"

static void a_pod_has_the_first_address_of_each_family(void **state UNUSED)
{
    static const struct {
        const char *result;
        bool ipv6_first;
        const char *expected;
    } rows[] = {
        {"ips: [{address: 10.1.0.2/24}, {address: 10.2.0.2/24}]", false, "10.1.0.2"},
        {"ips: [{address: 'fd00::2/64'}, {address: 'fd01::2/64'}, {address: 10.1.0.2/24}]", false, "10.1.0.2,fd00::2"},
        {"ips: [{address: 10.1.0.2/24}, {address: 'FD00:0::2/64'}, {address: 10.2.0.2/24}]", true, "fd00::2,10.1.0.2"},
        {"{interfaces: [{name: net1}, {name: eth0}], ips: [{address: 10.1.0.2/24, interface: 0}, {address: "
         "10.2.0.2/24, interface: 1}]}",
         false, "10.2.0.2"},
        {"{ip4: {ip: 10.1.0.2/24}, ip6: {ip: 'fd00::2/64'}}", false, "10.1.0.2,fd00::2"},
        {"ips: [{address: nonsense}, {}]", false, ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct json_doc *d = json_doc_new();
        struct buf text = {0};
        struct json *result;
        char addresses[ADDRESSES_TEXT_MAX];
        assert_ok(yaml_to_json(slice_str(rows[i].result), &text, NULL));
        assert_ok(json_parse(d, buf_slice(&text), &result, NULL));
        assert_int_equal(netns_result_addresses(result, rows[i].ipv6_first, addresses), rows[i].expected[0] != '\0');
        assert_string_equal(addresses, rows[i].expected);
        buf_release(&text);
        json_doc_free(d);
    }
}

static void a_stale_configuration_keeps_chained_plugins(void **state UNUSED)
{
    const struct netns_options o = {.root = "/data", .pod_cidr = "10.244.7.0/24", .mtu = 1450};
    struct json_doc *d = json_doc_new();
    struct buf updated = {0};
    const struct slice stale =
        SLICE("{\"name\":\"keelson\",\"plugins\":[{\"type\":\"bridge\",\"mtu\":1234},{\"type\":\"portmap\"},"
              "{\"type\":\"mesh\"}]}");
    json_print(cni_config_updated(&o, stale, d), &updated);
    assert_non_null(strstr(updated.data, "10.244.7.0/24"));
    assert_non_null(strstr(updated.data, "mesh"));
    assert_null(strstr(updated.data, "1234"));
    assert_null(strstr(updated.data, "portmap"));
    assert_null(cni_config_updated(&o, buf_slice(&updated), d));
    assert_null(cni_config_updated(&o, SLICE("{\"name\":\"mine\"}"), d));
    assert_non_null(cni_config_updated(&o, SLICE("{\"na"), d));
    buf_release(&updated);
    json_doc_free(d);
}

#define CHAIN(name, rules) "\tchain " name " { # handle 1\n" rules "\t}\n\n"
#define RULE(text, handle) "\t\t" text " # handle " #handle "\n"
#define NAT_TABLE(target)                                                                                              \
    "table ip6 nat { # handle 9\n" CHAIN("OUTPUT", RULE("jump DOCKER", 2) RULE("jump CNI-HOSTPORT-DNAT", 3))           \
        CHAIN("CNI-HOSTPORT-DNAT", RULE("jump CNI-DN-a", 4) RULE("jump CNI-DN-b", 5))                                  \
            CHAIN("CNI-DN-a", RULE("tcp dport 80 dnat to [fd00:1::2]:80", 6))                                          \
                CHAIN("CNI-DN-b", RULE("tcp dport 81 " target, 7)) CHAIN("DOCKER", "") "}\n"

static void only_the_nodes_saved_ports_are_removed(void **state UNUSED)
{
    static const char only_own[] = "delete rule ip6 nat CNI-HOSTPORT-DNAT handle 4\nflush chain ip6 nat CNI-DN-a\n"
                                   "delete chain ip6 nat CNI-DN-a\n";
    static const char *const rows[][2] = {
        {NAT_TABLE("dnat to [fd00:1::3]:80"),
         "delete rule ip6 nat OUTPUT handle 3\nflush chain ip6 nat CNI-HOSTPORT-DNAT\nflush chain ip6 nat CNI-DN-a\n"
         "flush chain ip6 nat CNI-DN-b\ndelete chain ip6 nat CNI-HOSTPORT-DNAT\ndelete chain ip6 nat CNI-DN-a\n"
         "delete chain ip6 nat CNI-DN-b\n"},
        {NAT_TABLE("dnat to [fd00:2::3]:80"), only_own},
        {NAT_TABLE("xt target \"DNAT\""), only_own},
        {"", ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        SCOPED(buf_release) struct buf commands = {};
        portmap_rules_removal(slice_str(rows[i][0]), "10.244.1.0/24,fd00:1::/64", &commands);
        assert_string_equal(commands.size > 0 ? commands.data : "", rows[i][1]);
    }
}

/* Counts the changes in ten rounds of probes, one a second. */
static unsigned changes(unsigned failures, unsigned successes)
{
    struct netproxy_health h = {0};
    unsigned count = 0;
    for (unsigned i = 0; i < 10 * (failures + successes); i++) {
        const bool was_down = h.down;
        netproxy_health_add(&h, i % (failures + successes) >= failures, 1000);
        count += h.down != was_down;
    }
    return count;
}

static void only_an_outage_of_netproxy_counts(void **state UNUSED)
{
    struct netproxy_health paused = {0};
    assert_int_equal(changes(19, 3), 0);  /* restarts */
    assert_int_equal(changes(20, 3), 20); /* outages */
    assert_int_equal(changes(10, 1), 1);  /* a crash loop */
    netproxy_health_add(&paused, false, 3600000);
    assert_false(paused.down);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pod_has_the_first_address_of_each_family),
        cmocka_unit_test(a_stale_configuration_keeps_chained_plugins),
        cmocka_unit_test(only_the_nodes_saved_ports_are_removed),
        cmocka_unit_test(only_an_outage_of_netproxy_counts),
    };
    return RUN_TESTS(tests);
}
