/* For a component whose jobs (workers.h) sometimes need the loop's state. Zero-initialised means that jobs run on the
 * loop's thread. */
#ifndef COMMON_ENV_LOOP_CALLS_H
#define COMMON_ENV_LOOP_CALLS_H

#include "common/base.h"

struct loop_calls {
    /* From a job's `run`: calls `fn` on the loop, and blocks the worker until it has returned. */
    void (*call)(void *impl, void (*fn)(void *arg), void *arg);
    void *impl;
};

#endif
