/* The rule of threads: reference counts, metrics, the log, clocks, random numbers, timers and deferred calls belong to
 * the event loop. A job may not use them, even while it happens to run on the loop's thread. Tests without threads
 * therefore find a violation too. */
#ifndef COMMON_LOOP_ONLY_H
#define COMMON_LOOP_ONLY_H

#include "common/base.h"

extern _Thread_local bool thread_is_in_job;

#define ASSERT_ON_LOOP() ASSERT(!thread_is_in_job)

#endif
