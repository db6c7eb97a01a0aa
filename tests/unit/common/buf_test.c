/* Texts that are printed into buffers, and the checksum of frames and files. */
#include "tests/test.h"

#include "common/buf.h"
#include "common/encoding/wire/frame.h"

#include <inttypes.h>
#include <stdio.h>

static void numbers_are_what_a_format_makes(void **state)
{
    static const int64_t numbers[] = {0, 9, 10, -1, -10, 1234567890123, INT64_MAX, INT64_MIN};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        char room[DECIMAL_TEXT_SIZE], wanted[32];
        const int size = snprintf(wanted, sizeof wanted, "%" PRId64, numbers[i]);
        const struct slice text = decimal_text(numbers[i], room);
        assert_string_equal(text.data, wanted);
        assert_int_equal(text.size, size);
    }
}

static void a_format_of_any_length_is_appended(void **state)
{
    (void)state;
    for (int width = 1; width < 1100; width++) {
        struct buf b = {0};
        buf_append_str(&b, "<");
        buf_printf(&b, "%*d", width, 7);
        assert_int_equal(b.size, 1 + width);
        assert_int_equal(strspn(b.data + 1, " "), width - 1);
        assert_string_equal(b.data + width, "7");
        buf_release(&b);
    }
}

static uint32_t crc_bit_by_bit(uint32_t crc, const uint8_t *bytes, size_t size)
{
    crc = ~crc;
    for (size_t i = 0; i < size * 8; i++)
        crc = crc >> 1 ^ (((crc ^ (uint32_t)bytes[i / 8] >> i % 8) & 1) != 0 ? 0x82f63b78u : 0);
    return ~crc;
}

/* What is stored has these sums: they may never change. */
static void checksums_of_every_length(void **state)
{
    uint8_t bytes[2500];
    (void)state;
    assert_int_equal(crc32c(0, "123456789", 9), 0xe3069283u);
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 2654435761u >> 13);
    for (uint32_t size = 0; size + 8 < sizeof bytes; size++)
        assert_int_equal(crc32c(size, bytes + size % 8, size), crc_bit_by_bit(size, bytes + size % 8, size));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_what_a_format_makes),
        cmocka_unit_test(a_format_of_any_length_is_appended),
        cmocka_unit_test(checksums_of_every_length),
    };
    return RUN_TESTS(tests);
}
