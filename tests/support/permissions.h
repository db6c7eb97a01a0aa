/* Skips a unit test for what the machine does not permit. With full privileges, tests/run counts that as a failure. */
#ifndef TESTS_SUPPORT_PERMISSIONS_H
#define TESTS_SUPPORT_PERMISSIONS_H

#include "tests/test.h"

#include <stdio.h>

static inline void skip_unless_permitted(bool is_permitted, const char *what)
{
    if (is_permitted)
        return;
    print_message("# this machine does not permit %s\n", what);
    skip();
}

/* For main, in place of RUN_TESTS. */
static inline int skip_all_unpermitted(const struct CMUnitTest *tests, size_t count, const char *what)
{
    for (size_t i = 0; i < count; i++)
        (void)printf("# this machine does not permit %s\nok %zu # SKIP %s\n", what, i + 1, tests[i].name);
    return 0;
}

#endif
