/* Reports all heap memory, also that of libraries, to steps_add_bytes. Built without instrumentation. */
#include "common/base.h"

#include "tests/cost/steps.h"

#include <malloc.h>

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
/* NOLINTEND(bugprone-reserved-identifier,readability-inconsistent-declaration-parameter-name) */
