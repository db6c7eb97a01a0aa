/* Forwards a released include path, for programs that use the client library of raftstore. */
#ifndef COMMON_ENV_RELEASED_H
#define COMMON_ENV_RELEASED_H

#include "common/env/env.h"

#endif
