/* The parser of durations: Go's exact syntax, and the wider one for settings. */
#include "tests/test.h"

#include "common/duration.h"
#include "common/kube/cron.h"

static void settings(void **state UNUSED)
{
    static const struct {
        const char *text;
        int64_t ms, s;
    } rows[] = {
        {"1h30m", 5400000, 5400},
        {"90", 90000, 90},
        {"+5", 5000, 5},
        {"0", 0, 0},
        {"0s", 0, 0},
        {"250ms", 250, 1},
        {"1.5s", 1500, 2},
        {"1us", 1, 1},
        {"24h", 86400000, 86400},
        {"", -1, 0},
        {"24h1ms", -1, -1},
        {"-1s", -1, -1},
        {"-1ns", -1, -1},
        {"-5", -1, -1},
        {"1h30", -1, -1},
        {"1.5", -1, -1},
        {"1d", 86400000, 86400},
        {"0d90m", 5400000, 5400},
        {"1d1s", -1, -1},
        {"1d2", -1, -1},
        {"d", -1, -1},
        {"h", -1, -1},
        {"-", -1, -1},
        {" 5s", -1, -1},
        {"99999999999999999999h", -1, -1},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(duration_parse_ms(rows[i].text, 86400000), rows[i].ms);
        assert_int_equal(duration_parse_s(rows[i].text, 86400), rows[i].s);
    }
}

static void go_syntax_needs_a_unit(void **state UNUSED)
{
    int64_t ns;
    assert_true(duration_parse_ns(SLICE("-1.5s"), &ns) && ns == -1500000000);
    assert_true(duration_parse_ns(SLICE("0"), &ns) && ns == 0);
    assert_false(duration_parse_ns(SLICE("90"), &ns));
    assert_false(duration_parse_ns(SLICE(""), &ns));
}

static void cron_intervals(void **state UNUSED)
{
    static const struct {
        const char *text;
        int64_t seconds; /* 0: invalid */
    } rows[] = {{"@every 1.5h", 5400}, {"@every 2500ms", 2}, {"@every 0s", 1}, {"@every 90", 0}, {"@every ", 0}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct cron c = {0};
        assert_int_equal(cron_parse(slice_str(rows[i].text), &c, NULL), rows[i].seconds > 0 ? 0 : ERR_INVALID);
        assert_int_equal(c.every_seconds, rows[i].seconds);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(settings), cmocka_unit_test(go_syntax_needs_a_unit),
                                       cmocka_unit_test(cron_intervals)};
    return RUN_TESTS(tests);
}
