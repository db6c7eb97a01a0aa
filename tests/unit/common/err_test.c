/* A wrapped error has the code that its caller names, with and without a message. */
#include "tests/test.h"

#include "common/err.h"

static void wrapping_sets_the_code(void **state)
{
    (void)state;
    struct err e;
    (void)err_set(&e, ERR_BAD_REQUEST, "invalid JSON");
    assert_int_equal(err_wrap(&e, ERR_CORRUPT, "index"), ERR_CORRUPT);
    assert_int_equal(e.code, ERR_CORRUPT);
    assert_string_equal(e.message, "index: invalid JSON");
    assert_int_equal(err_wrap(NULL, ERR_CORRUPT, "index"), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(wrapping_sets_the_code)};
    return RUN_TESTS(tests);
}
