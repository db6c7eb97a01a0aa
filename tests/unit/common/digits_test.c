/* Decimal and hexadecimal digits, at their limits. */
#include "tests/test.h"

#include "common/decimal.h"
#include "common/hex.h"

static void test_decimal(void **state)
{
    (void)state;
    unsigned n = 0;
    assert_int_equal(decimal_parse(SLICE("007"), 7), 7);
    assert_int_equal(decimal_parse(SLICE("8"), 7), -1);
    assert_int_equal(decimal_parse(SLICE("0"), -1), -1);
    assert_int_equal(decimal_parse(SLICE(""), 7), -1);
    assert_int_equal(decimal_parse(SLICE("+1"), 7), -1);
    assert_int_equal(decimal_parse(SLICE("9223372036854775807"), INT64_MAX), INT64_MAX);
    assert_int_equal(decimal_parse(SLICE("9223372036854775808"), INT64_MAX), -1);
    assert_true(decimal_parse_strict(SLICE("255"), 255, &n) && n == 255);
    assert_true(decimal_parse_strict(SLICE("0"), 255, &n) && n == 0);
    assert_false(decimal_parse_strict(SLICE("256"), 255, &n));
    assert_false(decimal_parse_strict(SLICE("01"), 255, &n));
}

static void test_hexadecimal(void **state)
{
    (void)state;
    uint8_t bytes[2];
    char text[5];
    assert_true(hex_parse(SLICE("0aFf"), bytes, 2));
    hex_print(bytes, 2, text);
    assert_string_equal(text, "0aff");
    assert_true(hex_is_lower(SLICE("0aff")));
    assert_false(hex_is_lower(SLICE("0aFf")));
    assert_false(hex_is_lower(SLICE("0a\0f")));
    assert_false(hex_parse(SLICE("0af"), bytes, 1));
    assert_false(hex_parse(SLICE("0g"), bytes, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_decimal),
        cmocka_unit_test(test_hexadecimal),
    };
    return RUN_TESTS(tests);
}
