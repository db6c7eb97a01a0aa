/* Encryption at rest as a codec of the store's client (raftstore/api/client.h). main.c creates it from a
 * configuration file, which is reloaded when it changes. */
#ifndef APISERVER_VAULT_H
#define APISERVER_VAULT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/metrics.h"
#include "raftstore/api/client.h"

struct vault;

#define VAULT_MISSED_MAX 16 /* prefixes; with more of them all count as missed */

/* `file` is borrowed. With `reloads`, it is watched for changes. An invalid new version is logged, and the old keys
 * stay in use. They also stay until the KMS plugins that a new version adds are healthy. */
int vault_new(struct env *env, const char *file, bool reloads, struct vault **ret, struct err *reterr);
struct vault_readers {
    /* The keys have changed after a value failed to decrypt, so caches must list again. False: that is not possible
     * yet; the kinds then stay missed, and the call is repeated. */
    bool (*list_again)(void *arg);
    void (*resume)(void *arg); /* the codec's `ready` may have become true */
    void *arg;
};
void vault_on_keys(struct vault *v, const struct vault_readers *readers); /* accepts a NULL `v` */
void vault_metrics(struct vault *v, struct metrics *m);                   /* NULL `m` unregisters; accepts NULL */
bool vault_has_kms(const struct vault *v);                                /* false for NULL */
bool vault_healthy(const struct vault *v);                                /* all KMS plugins are; true for NULL */
/* True if a value below /registry/PREFIX/ failed to decrypt with the current keys. The cache of that resource is
 * then incomplete. */
bool vault_misses(const struct vault *v, const char *prefix); /* false for NULL */
/* Decrypts a value from the archive with the current keys, or with those that `head`, the head of its file, lists.
 * Returns `stored` if it is not encrypted or no key fits. Sets *ret_waits while a KMS plugin is asked. Accepts NULL. */
struct slice vault_open_archived(struct vault *v, struct slice key, struct slice stored, struct slice head,
                                 struct arena *arena, bool *ret_waits);
const struct store_codec *vault_codec(const struct vault *v); /* NULL for NULL */
/* After the store's client has closed. Frees the vault, and then calls `closed`. Accepts NULL. */
void vault_close(struct vault *v, void (*closed)(void *arg), void *arg);

#endif
