/* Time for commands that block, and that have no event loop. */
#ifndef TOOLS_KEELSON_PROCESS_CLOCK_H
#define TOOLS_KEELSON_PROCESS_CLOCK_H

#include "common/base.h"

uint64_t monotonic_ms(void);
void sleep_ms(unsigned ms);

#endif
