/* What keelson doctor concludes from a firewall's listing. tests/long/network/host_networks.sh has the real ufw and nft. */
#include "tests/test.h"

/* keelson is a program, not a library. NOLINTNEXTLINE(bugprone-suspicious-include) */
#include "tools/keelson/health/firewall.c"

#define PODS "10.244.0.0/16"
#define CLOSED                                                                                                         \
    ":INPUT DROP [0:0]\n:FORWARD ACCEPT [0:0]\n-A INPUT -i lo -j ACCEPT\n-A INPUT -m conntrack --ctstate "             \
    "RELATED,ESTABLISHED -j ACCEPT\n"
#define NATIVE(rules)                                                                                                  \
    "table inet filter {\n\tchain in {\n\t\ttype filter hook input priority filter; policy drop;\n\t\tiif \"lo\" "     \
    "accept\n" rules "\t}\n}\n"

/* The chains that matter of what firewalld 1.3 writes. Its policies accept, and its last rules reject. */
#define FIREWALLD(input_zones, forward_zones, ports)                                                                   \
    "table inet firewalld {\n\tchain filter_INPUT {\n\t\ttype filter hook input priority filter + 10; policy "         \
    "accept;\n"                                                                                                        \
    "\t\tct status dnat accept\n\t\tiifname \"lo\" accept\n\t\tjump filter_INPUT_ZONES\n\t\treject with icmpx "        \
    "admin-prohibited\n\t}\n"                                                                                          \
    "\tchain filter_FORWARD {\n\t\ttype filter hook forward priority filter + 10; policy accept;\n"                    \
    "\t\tjump filter_FORWARD_ZONES\n\t\treject with icmpx admin-prohibited\n\t}\n"                                     \
    "\tchain filter_INPUT_ZONES {\n" input_zones "\t\tgoto filter_IN_public\n\t}\n"                                    \
    "\tchain filter_FORWARD_ZONES {\n" forward_zones "\t\tgoto filter_FWD_public\n\t}\n"                               \
    "\tchain filter_IN_public_allow {\n\t\ttcp dport 22 accept\n" ports "\t}\n}\n"

static void listings(void **state)
{
    (void)state;
    static const struct {
        const char *listing;
        bool store, dns, forwarding; /* blocked: 2380/tcp from hosts, 53/udp from pods */
    } rows[] = {
        {"", false, false, false},
        {":INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\n-A INPUT -s 192.0.2.1/32 -j DROP\n", false, false, false},
        {":INPUT ACCEPT [0:0]\n:FORWARD DROP [0:0]\n-A INPUT -j REJECT --reject-with icmp-host-prohibited\n", true,
         true, true},
        {":FORWARD DROP [0:0]\n-A KEELSON-FORWARD -s " PODS " -j ACCEPT\n", false, false, false},
        {CLOSED, true, true, false},
        {CLOSED "-A INPUT -p tcp -m multiport --dports 22,2379:2381 -j ACCEPT\n", false, true, false},
        {CLOSED "-A INPUT -p udp -m udp --dport 2380 -j ACCEPT\n-A INPUT -p tcp -m tcp --dport 23800 -j ACCEPT\n", true,
         true, false},
        {CLOSED "-A ufw-user-input -s 10.0.0.0/24 -j ACCEPT\n", false, true, false},
        {CLOSED "-A INPUT -i cni0 -j ACCEPT\n-A ufw-user-output -p tcp -m tcp --dport 2380 -j ACCEPT\n", true, false,
         false},
        {NATIVE(""), true, true, false},
        {NATIVE("\t\tip saddr 10.0.0.0/24 tcp dport { 22, 2379-2380 } accept\n\t\tudp dport 53 accept\n"), false, false,
         false},
        {FIREWALLD("", "", ""), true, true, true},
        {FIREWALLD("\t\tip saddr " PODS " goto filter_IN_trusted\n", "\t\tip saddr " PODS " goto filter_FWD_trusted\n",
                   "\t\ttcp dport 2380 accept\n"),
         false, false, false},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct slice listing = slice_str(rows[i].listing);
        if (firewall_blocks_port(listing, PODS, "tcp", 2380, false) != rows[i].store ||
            firewall_blocks_port(listing, PODS, "udp", 53, true) != rows[i].dns ||
            firewall_blocks_forwarding(listing, PODS) != rows[i].forwarding)
            fail_msg("row %zu:\n%s", i, rows[i].listing);
    }
}

#define MARK_RULE(chain, of)                                                                                           \
    "table ip filter {\n\tchain " chain " {\n\t\t" of " mark and 0x4000 == 0x4000 accept\n\t}\n}\n"

static void saved_rulesets(void **state UNUSED)
{
    assert_true(firewall_has_former_rules(SLICE(MARK_RULE("KEELSON-FORWARD", "ct"))));
    assert_false(firewall_has_former_rules(SLICE(MARK_RULE("KEELSON-FORWARD", "meta"))));
    assert_false(firewall_has_former_rules(SLICE(MARK_RULE("FORWARD", "ct"))));
    assert_true(firewall_has_former_rules(SLICE("table ip6 nat {\n\tchain CNI-HOSTPORT-DNAT {\n\t}\n}\n")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(listings), cmocka_unit_test(saved_rulesets)};
    return RUN_TESTS(tests);
}
