/* The fast path of stored.h, for values that an API server has written. Pure. */
#ifndef APISERVER_STORED_SCAN_H
#define APISERVER_STORED_SCAN_H

#include "apiserver/fields/kind.h"

/* True if stored_normalize would accept `value` and leave it unchanged. False says nothing. */
bool stored_is_normal(const struct kind *k, struct slice key, struct slice value);

#endif
