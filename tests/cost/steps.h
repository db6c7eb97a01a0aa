/* Counts steps: the basic blocks of code built with CONFIG=cost, and the bytes that it passes to libc's functions for
 * memory and strings. heap.c adds heap memory, and libraries.c RE2. The count does not depend on the machine's
 * load. */
#ifndef TESTS_COST_STEPS_H
#define TESTS_COST_STEPS_H

#include "common/base.h"

#define STEPS_SITES (1 << 18) /* a site is 16 bytes of code */

struct steps {
    uint64_t total;
    int64_t allocated, held, peak; /* bytes of the heap: all, those not freed, and the most of those */
    uint32_t at[STEPS_SITES];
};

void steps_begin(struct steps *into); /* adds to it until steps_end */
void steps_end(void);
void steps_add(const void *caller, size_t steps);
void steps_add_bytes(int64_t bytes); /* negative: freed */
/* Prints the functions that were on the stack when the site was last busy. */
void steps_print_callers(size_t site);

#endif
