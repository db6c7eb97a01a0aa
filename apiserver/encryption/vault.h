/* Encryption of what stands in the store: the codec of the store's client (raftstore/api/client.h) over the providers
 * of a file, which is read again when it changes. */
#ifndef APISERVER_VAULT_H
#define APISERVER_VAULT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "raftstore/api/client.h"

struct vault;

#define VAULT_LOOK_MS 1000
#define VAULT_MISSED_MAX 16 /* prefixes; with more of them all count as missed */

/* `file` is borrowed; `reloads`: follow its changes. A changed one that cannot be used is logged, and the old keys
 * stay. */
int vault_new(struct env *env, const char *file, bool reloads, struct vault **ret, struct err *reterr);
/* `again` is called when other keys are there after some value could not be opened: whoever keeps what it has read
 * reads it anew. */
void vault_on_keys(struct vault *v, void (*again)(void *arg), void *arg); /* NULL is fine */
/* A value below /registry/PREFIX/ could not be opened with the keys that are there: whoever kept what he read does not
 * have all. */
bool vault_misses(const struct vault *v, const char *prefix); /* false for NULL */
const struct store_codec *vault_codec(const struct vault *v); /* NULL for NULL */
void vault_stop(struct vault *v);                             /* looks no more; NULL is fine */
void vault_free(struct vault *v);                             /* after the store's client; NULL is fine */

#endif
