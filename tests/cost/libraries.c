/* Counts the work of RE2 by the size of its programs. Built without
 * instrumentation. The linker sends the calls here (see the Makefile). */
#include "common/base.h"

#include "common/cel/regex.h"
#include "tests/cost/steps.h"

#define INSTRUCTION_STEPS 100
#define INSTRUCTIONS_MAX 170000 /* where RE2 gives up */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
__typeof__(regex_new) __real_regex_new, __wrap_regex_new;
__typeof__(regex_find) __real_regex_find, __wrap_regex_find;
__typeof__(regex_matches) __real_regex_matches, __wrap_regex_matches;

struct regex *__wrap_regex_new(const char *pattern, size_t size, enum regex_room room, char *why, size_t why_size)
{
    struct regex *made = __real_regex_new(pattern, size, room, why, why_size);
    const size_t instructions = made != NULL                       ? regex_size(made)
                                : strstr(why, "too large") != NULL ? INSTRUCTIONS_MAX
                                                                   : 1;
    steps_add(__builtin_return_address(0), instructions * INSTRUCTION_STEPS);
    return made;
}

bool __wrap_regex_find(const struct regex *regex, const char *text, size_t size, size_t from, size_t *begin,
                       size_t *end)
{
    steps_add(__builtin_return_address(0), regex_search_work(regex, size - from));
    return __real_regex_find(regex, text, size, from, begin, end);
}

bool __wrap_regex_matches(const struct regex *regex, const char *text, size_t size)
{
    steps_add(__builtin_return_address(0), regex_search_work(regex, size));
    return __real_regex_matches(regex, text, size);
}
/* NOLINTEND(bugprone-reserved-identifier) */
