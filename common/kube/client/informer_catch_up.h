/* Brings an informer's cache up to a known version, for a standby that becomes the leader. informer.c implements it. */
#ifndef COMMON_KUBE_CLIENT_INFORMER_CATCH_UP_H
#define COMMON_KUBE_CLIENT_INFORMER_CATCH_UP_H

#include "common/base.h"

struct informer;

/* Calls `reached` with the informer's `arg` once, as soon as the cache is synced and has every change up to `version`.
 * That may be inside this call. The store must have that version already, and the informer must not be fed.
 *
 * A cache that is behind restarts its watch, because the old one may lead to a dead server. The new watch asks for a
 * bookmark. If the server sends none, the informer lists again. */
void informer_catch_up(struct informer *i, uint64_t version, void (*reached)(void *arg));

#endif
