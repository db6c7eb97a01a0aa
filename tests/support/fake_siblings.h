/* The views that sibling processes have of their shared memory, all in one process. Forked children share it too. */
#ifndef TESTS_SUPPORT_FAKE_SIBLINGS_H
#define TESTS_SUPPORT_FAKE_SIBLINGS_H

#include "common/base.h"
#include "common/siblings.h"

#include <sys/mman.h>

#define FAKE_SIBLINGS 3

struct fake_siblings {
    struct siblings views[FAKE_SIBLINGS];
    unsigned wakes[FAKE_SIBLINGS];
};

static inline void fake_siblings_wake(void *impl, size_t process) { ((struct fake_siblings *)impl)->wakes[process]++; }

static inline void fake_siblings_init(struct fake_siblings *f)
{
    void *memory = mmap(NULL, siblings_bytes(FAKE_SIBLINGS), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    ASSERT(memory != MAP_FAILED);
    *f = (struct fake_siblings){.wakes = {0}};
    for (size_t i = 0; i < FAKE_SIBLINGS; i++)
        f->views[i] = (struct siblings){
            .own = i, .count = FAKE_SIBLINGS, .memory = memory, .wake = fake_siblings_wake, .impl = f};
}

static inline void fake_siblings_release(struct fake_siblings *f)
{
    const int rv = munmap(f->views[0].memory, siblings_bytes(FAKE_SIBLINGS));
    ASSERT(rv == 0);
}

#endif
