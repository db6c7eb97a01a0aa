/* Calls from worker threads into a libuv loop. */
#ifndef COMMON_UV_LOOP_CALLS_H
#define COMMON_UV_LOOP_CALLS_H

#include "common/env/loop_calls.h"

struct uv_env;

struct loop_calls uv_loop_calls(struct uv_env *uv); /* valid until uv_env_free, before which all jobs must be done */

#endif
