/* What an error of keelson's API client quotes of a plain response. */
#include "tests/test.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/cluster/api.c"
/* NOLINTEND(bugprone-suspicious-include) */

void sleep_ms(UNUSED unsigned ms) { fail(); } /* only api_await calls it */

static void an_error_starts_at_the_first_failed_check(UNUSED void **state)
{
    static const char failed[] = "[-]etcd failed: reason withheld\n[-]shutdown failed: reason withheld\n";
    struct buf text = {0};
    for (int i = 0; i < 40; i++)
        buf_append_str(&text, "[+]ping ok\n");
    assert_int_equal(excerpt_of(buf_slice(&text)).size, 300);
    buf_append_str(&text, failed);
    assert_true(slice_is(excerpt_of(buf_slice(&text)), failed));
    assert_true(slice_is(excerpt_of(slice_str(failed)), failed));
    assert_int_equal(excerpt_of((struct slice){0}).size, 0);
    buf_release(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_error_starts_at_the_first_failed_check)};
    return RUN_TESTS(tests);
}
