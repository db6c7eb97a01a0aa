/* Encryption at rest as a codec of the store's client (raftstore/api/client.h). main.c creates it from a
 * configuration file, which is reloaded when it changes. */
#ifndef APISERVER_VAULT_H
#define APISERVER_VAULT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "raftstore/api/client.h"

struct vault;

#define VAULT_LOOK_MS 1000
#define VAULT_MISSED_MAX 16 /* prefixes; with more of them all count as missed */

/* `file` is borrowed. With `reloads`, it is watched for changes. An invalid new version is logged, and the old keys
 * stay in use. */
int vault_new(struct env *env, const char *file, bool reloads, struct vault **ret, struct err *reterr);
/* Calls `again` when the keys change after a value failed to decrypt, so that caches can list again. */
void vault_on_keys(struct vault *v, void (*again)(void *arg), void *arg); /* accepts NULL */
/* True if a value below /registry/PREFIX/ failed to decrypt with the current keys. The cache of that resource is
 * then incomplete. */
bool vault_misses(const struct vault *v, const char *prefix); /* false for NULL */
const struct store_codec *vault_codec(const struct vault *v); /* NULL for NULL */
void vault_stop(struct vault *v);                             /* stops watching the file; accepts NULL */
void vault_free(struct vault *v);                             /* after the store's client; accepts NULL */

#endif
