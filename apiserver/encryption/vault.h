/* Encryption at rest as a codec of the store's client (raftstore/client.h). main.c creates it from a
 * configuration file, which is reloaded when it changes. A value that it cannot decrypt is passed on as it is, and
 * readers recognize that with stored_is_encrypted. */
#ifndef APISERVER_VAULT_H
#define APISERVER_VAULT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/metrics.h"
#include "raftstore/client.h"

struct vault;

/* `file` is borrowed. With `reloads`, it is watched for changes. An invalid new version is logged, and the old keys
 * stay in use. They also stay until the KMS plugins that a new version adds are healthy. */
int vault_new(struct env *env, const char *file, bool reloads, struct vault **ret, struct err *reterr);
/* Calls `resume` when the codec's `ready` may have become true. Accepts a NULL `v`. */
void vault_on_keys(struct vault *v, void (*resume)(void *arg), void *arg);
/* Plaintext of a resource without the provider `identity` is read as STORED_REFUSED_PLAINTEXT, except while
 * cluster/migration.c accepts it in order to encrypt it. Both accept NULL. */
void vault_accept_plaintext(struct vault *v, bool accepts);
bool vault_requires_encryption(const struct vault *v, struct slice key); /* it belongs to such a resource */
void vault_metrics(struct vault *v, struct metrics *m);                  /* NULL `m` unregisters; accepts NULL */
bool vault_has_kms(const struct vault *v);                               /* false for NULL */
bool vault_healthy(const struct vault *v);                               /* all KMS plugins are; true for NULL */
bool vault_is_current(const struct vault *v);                            /* its keys are the file's; true for NULL */
const char *vault_digest(const struct vault *v);                         /* identifies the file in use; NULL for NULL */
/* Identifies the keys in use, with those that the KMS plugins have named. "none" for NULL. The caller frees it. */
char *vault_identify_keys(const struct vault *v);
/* Decrypts a value from the archive with the current keys, or with those that `head`, the head of its file, lists.
 * Returns `stored` if it is not encrypted or no key fits. Sets *ret_waits while a KMS plugin is asked. Accepts NULL. */
struct slice vault_open_archived(struct vault *v, struct slice key, struct slice stored, struct slice head,
                                 struct arena *arena, bool *ret_waits);
const struct store_codec *vault_codec(const struct vault *v); /* NULL for NULL */
/* After the store's client has closed. Frees the vault, and then calls `closed`. Accepts NULL. */
void vault_close(struct vault *v, void (*closed)(void *arg), void *arg);

#endif
