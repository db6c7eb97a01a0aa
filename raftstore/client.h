/* The store's client library for other components and programs; the included header has the contract. */
#ifndef RAFTSTORE_CLIENT_OUTSIDE_H
#define RAFTSTORE_CLIENT_OUTSIDE_H

#include "raftstore/client/client.h"

#endif
