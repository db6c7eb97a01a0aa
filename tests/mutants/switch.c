/* Switches generated faults at run time. All processes of a test share one file with search.py. Its path is compiled
 * in, and it is mapped before main, so a process may drop its environment and its privileges. */
#include "tests/mutants/switch.h"

#include <fcntl.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#define SLOTS 65536 /* as in sites.py */

extern const char mutant_switches_path[];

static volatile struct {
    bool on[SLOTS], reached[SLOTS];
} *switches;

/* A process that cannot see the file, as in a container, has no faults and reaches no site. */
__attribute__((constructor)) static void map_switches(void)
{
    const int fd = open(mutant_switches_path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return;

    void *mapped = mmap(NULL, sizeof *switches, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped != MAP_FAILED)
        switches = mapped;
    (void)close(fd); /* the mapping stays */
}

bool mutant_is_on(unsigned slot)
{
    if (switches == NULL)
        return false;

    switches->reached[slot] = true;
    return switches->on[slot];
}
