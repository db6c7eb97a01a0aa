/* Addresses and networks of both families. */
#include "tests/test.h"

#include "common/ip.h"

static const char *shown(const char *text)
{
    static char out[IP_TEXT_MAX];
    struct ip a;
    if (!ip_read(slice_str(text), &a))
        return "no";
    ip_print(&a, out);
    return out;
}

static void test_addresses(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"10.0.255.1", "10.0.255.1"}, {"0.0.0.0", "0.0.0.0"},
        {"10.0.256.1", "no"},         {"10.0.1", "no"},
        {"10.0.0.01", "no"},          {"10.0.0.1.", "no"},
        {" 10.0.0.1", "no"},          {"", "no"},
        {"FD00:0:0::01", "fd00::1"},  {"::", "::"},
        {"fd00::1%eth0", "no"},       {"::ffff:10.0.0.1", "no"},
        {"fd00::1::2", "no"},         {"fd00:1:2:3:4:5:6:7:8", "no"},
        {"1.1.1.1 }", "no"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_string_equal(shown(rows[i][0]), rows[i][1]);
}

static void test_networks(void **state)
{
    (void)state;
    static const struct {
        const char *text, *network, *last;
    } rows[] = {
        {"10.0.0.7/29", "10.0.0.0/29", "10.0.0.7"},
        {"0.0.0.0/0", "0.0.0.0/0", "255.255.255.255"},
        {"10.0.0.7/32", "10.0.0.7/32", "10.0.0.7"},
        {"fd00:10:96::/112", "fd00:10:96::/112", "fd00:10:96::ffff"},
        {"fd00::1/127", "fd00::/127", "fd00::1"},
        {"::/0", "::/0", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"},
        {"10.0.0.0/33", NULL, NULL},
        {"10.0.0.0", NULL, NULL},
        {"fd00::/129", NULL, NULL},
        {"10.0.0.0/08", NULL, NULL},
        {"10.0.0.0/", NULL, NULL},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct ip_range r;
        char text[IP_NETWORK_TEXT_MAX];
        assert_int_equal(ip_network_read(slice_str(rows[i].text), &r), rows[i].network != NULL);
        if (rows[i].network == NULL)
            continue;
        ip_network_print(&r, text);
        assert_string_equal(text, rows[i].network);
        ip_print(&r.last, text);
        assert_string_equal(text, rows[i].last);
        assert_true(ip_range_has(&r, &r.first) && ip_range_has(&r, &r.last));
    }
}

static void test_parts(void **state)
{
    (void)state;
    static const struct {
        const char *network;
        unsigned bits;
        uint32_t number;
        const char *part;
    } rows[] = {
        {"10.244.0.0/16", 24, 0, "10.244.0.0/24"},       {"10.244.0.0/16", 24, 255, "10.244.255.0/24"},
        {"10.244.0.0/16", 26, 5, "10.244.1.64/26"},      {"fd00:10:244::/48", 64, 3, "fd00:10:244:3::/64"},
        {"fd00:10:244::/48", 48, 0, "fd00:10:244::/48"}, {"fd00::/32", 64, 0x10002, "fd00:0:1:2::/64"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct ip_range network;
        char text[IP_NETWORK_TEXT_MAX];
        assert_true(ip_network_read(slice_str(rows[i].network), &network));
        const struct ip_range part = ip_part(&network, rows[i].bits, rows[i].number);
        ip_network_print(&part, text);
        assert_string_equal(text, rows[i].part);
        assert_int_equal(ip_part_number(&network, rows[i].bits, &part.last), rows[i].number);
    }
}

static void test_numbers(void **state)
{
    (void)state;
    static const struct {
        const char *from;
        uint64_t by;
        const char *to;
    } rows[] = {
        {"10.0.0.255", 1, "10.0.1.0"},
        {"10.96.0.0", 65534, "10.96.255.254"},
        {"fd00::ffff", 1, "fd00::1:0"},
        {"fd00::", UINT64_C(1) << 40, "fd00::100:0:0"},
        {"fd00::ff:ffff:ffff:ffff:ffff", 2, "fd00::100:0:0:0:1"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct ip from = {0}, to = {0}, made;
        assert_true(ip_read(slice_str(rows[i].from), &from) && ip_read(slice_str(rows[i].to), &to));
        made = ip_plus(from, rows[i].by);
        assert_int_equal(ip_order(&made, &to), 0);
        made = ip_minus(to, rows[i].by);
        assert_int_equal(ip_order(&made, &from), 0);
        assert_int_equal(ip_distance(&from, &to), rows[i].by);
    }
    struct ip_range all;
    assert_true(ip_network_read(SLICE("fd00::/48"), &all));
    assert_int_equal(ip_distance(&all.first, &all.last), UINT64_MAX);
    struct ip four, six;
    assert_true(ip_read(SLICE("255.0.0.1"), &four) && ip_read(SLICE("::1"), &six));
    assert_true(ip_order(&four, &six) < 0 && ip_order(&six, &four) > 0);
    assert_false(ip_range_has(&all, &four));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_addresses),
        cmocka_unit_test(test_networks),
        cmocka_unit_test(test_parts),
        cmocka_unit_test(test_numbers),
    };
    return RUN_TESTS(tests);
}
