/* Forwards a released include path, for programs that use the client library of raftstore. */
#ifndef COMMON_TLS_RELEASED_H
#define COMMON_TLS_RELEASED_H

#include "common/crypto/tls.h"

#endif
