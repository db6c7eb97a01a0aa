/* Counts what happens inside libraries: all heap memory, and the work of RE2 by the size of its programs. Built without
 * instrumentation. The linker sends the calls here (see the Makefile). */
#include "common/base.h"

#include "common/cel/regex.h"
#include "tests/cost/steps.h"

#include <malloc.h>

#define INSTRUCTION_STEPS 100
#define INSTRUCTIONS_MAX 170000 /* where RE2 gives up */

/* NOLINTBEGIN(bugprone-reserved-identifier,readability-inconsistent-declaration-parameter-name) */
void *__libc_malloc(size_t size), *__libc_calloc(size_t count, size_t size), *__libc_realloc(void *memory, size_t size);
void __libc_free(void *memory);

static void *counted(void *memory, size_t before)
{
    steps_add_bytes((int64_t)malloc_usable_size(memory) - (int64_t)before);
    return memory;
}

void *malloc(size_t size) { return counted(__libc_malloc(size), 0); }
void *calloc(size_t count, size_t size) { return counted(__libc_calloc(count, size), 0); }

void *realloc(void *memory, size_t size)
{
    const size_t before = malloc_usable_size(memory);
    return counted(__libc_realloc(memory, size), before);
}

void free(void *memory)
{
    steps_add_bytes(-(int64_t)malloc_usable_size(memory));
    __libc_free(memory);
}

__typeof__(regex_new) __real_regex_new, __wrap_regex_new;
__typeof__(regex_find) __real_regex_find, __wrap_regex_find;
__typeof__(regex_matches) __real_regex_matches, __wrap_regex_matches;

struct regex *__wrap_regex_new(const char *pattern, size_t size, char *why, size_t why_size)
{
    struct regex *made = __real_regex_new(pattern, size, why, why_size);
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
/* NOLINTEND(bugprone-reserved-identifier,readability-inconsistent-declaration-parameter-name) */
