/* Forwards to the store's client library. Programs outside this repository include it by this path. */
#ifndef RAFTSTORE_API_CLIENT_H
#define RAFTSTORE_API_CLIENT_H

#include "raftstore/client/client.h"

#endif
