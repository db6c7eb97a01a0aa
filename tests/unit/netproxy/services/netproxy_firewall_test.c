/* Where netproxy puts its chains in a host's iptables firewall. The listings are in the form of `iptables -S`. */
#include "tests/test.h"

#include "netproxy/services/firewall.h"

#define OWN_RULES                                                                                                      \
    "-A KEELSON-FORWARD -s 10.244.0.0/16 -j ACCEPT\n-A KEELSON-FORWARD -d 10.244.0.0/16 -j ACCEPT\n"                   \
    "-A KEELSON-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT\n"
#define INPUT_DONE "-A INPUT -j KEELSON-INPUT\n"
#define JUMP "-A FORWARD -j KEELSON-FORWARD\n"
#define WRITTEN(lines) "*filter\n:KEELSON-FORWARD - [0:0]\n" OWN_RULES lines "COMMIT\n"

static void places(void **state)
{
    (void)state;
    static const struct firewall_needs needs = {.cidr = "10.244.0.0/16"};
    static const struct {
        const char *listing, *changes;
    } rows[] = {
        {"-P FORWARD DROP\n" INPUT_DONE "-A FORWARD -j DOCKER-USER\n", WRITTEN("-I FORWARD 2 -j KEELSON-FORWARD\n")},
        {INPUT_DONE "-A FORWARD -j DOCKER-USER\n" JUMP OWN_RULES, ""},
        /* A drop with a condition is the administrator's decision. One without is the default. */
        {INPUT_DONE "-A FORWARD -d 10.1.0.0/16 -j DROP\n-A FORWARD -j REJECT --reject-with icmp-host-prohibited\n",
         WRITTEN("-I FORWARD 2 -j KEELSON-FORWARD\n")},
        /* ufw was enabled later. */
        {INPUT_DONE JUMP "-A FORWARD -j ufw-before-forward\n-A FORWARD -j ufw-after-logging-forward\n" OWN_RULES,
         WRITTEN("-D FORWARD -j KEELSON-FORWARD\n-I FORWARD 2 -j KEELSON-FORWARD\n")},
        /* A saved firewall was loaded on top; our chain was flushed. */
        {INPUT_DONE JUMP JUMP OWN_RULES,
         WRITTEN("-D FORWARD -j KEELSON-FORWARD\n-D FORWARD -j KEELSON-FORWARD\n-I FORWARD 1 -j KEELSON-FORWARD\n")},
        {INPUT_DONE JUMP, WRITTEN("-D FORWARD -j KEELSON-FORWARD\n-I FORWARD 1 -j KEELSON-FORWARD\n")},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf out = {0};
        buf_append(&out, "", 0);
        firewall_changes(&needs, slice_str(rows[i].listing), false, &out);
        assert_string_equal(out.data, rows[i].changes);
        buf_release(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(places)};
    return RUN_TESTS(tests);
}
