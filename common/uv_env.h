/* Forwards a released include path, for programs that use the client library of raftstore. */
#ifndef COMMON_UV_ENV_RELEASED_H
#define COMMON_UV_ENV_RELEASED_H

#include "common/uv/uv_env.h"

#endif
