/* One KMS v2 plugin, on its Unix socket. The plugin wraps a seed of this process once for each of its keys, and
 * unwraps each seed of a stored value once. Values are encrypted and decrypted here, without a call. vault.c creates
 * it, and providers.c passes it the values. */
#ifndef APISERVER_KMS_H
#define APISERVER_KMS_H

#include "apiserver/encryption/envelope.h"
#include "common/base.h"
#include "common/env/env.h"

struct kms;

#define KMS_POLL_MS 20000
#define KMS_WRITE_MS 180000 /* a seed encrypts for this long after the plugin has last named its key */
#define KMS_HOLD_MS 1000    /* the store's client waits this long for a silent plugin */
#define KMS_SEEDS_MAX 65536

struct kms_settings {
    const char *name, *socket;
    unsigned timeout_ms;
};

/* Copies the settings. `changed` is called when kms_ready may have become true. */
struct kms *kms_new(struct env *env, const struct kms_settings *s, void (*changed)(void *arg), void *arg);
void kms_close(struct kms *k, void (*closed)(void *arg)); /* with the `arg` of kms_new */
/* If `s` is for the same plugin, takes its timeout, asks for the plugin's status at once, and returns true. */
bool kms_reconfigure(struct kms *k, const struct kms_settings *s);
bool kms_healthy(const struct kms *k);
struct slice kms_key_id(const struct kms *k); /* it encrypts under that key; empty: there is none yet */

const char *kms_refusal(const struct kms *k); /* why nothing can be encrypted now; NULL: it can */
void kms_seal(const struct kms *k, const uint8_t fresh[ENVELOPE_RANDOM_SIZE], struct slice key, struct slice value,
              struct buf *out);

/* `sealed` is a stored value without its prefix. False: its seed is being unwrapped, and waiting is worthwhile. */
bool kms_ready(struct kms *k, struct slice sealed);
bool kms_is_unwrapping(const struct kms *k); /* `changed` follows the call that is in flight */
/* ERR_CORRUPT, or ERR_UNAVAILABLE while the seed is unknown. Sets *ret_outdated if the plugin has a newer key. */
int kms_open(struct kms *k, struct slice key, struct slice sealed, struct buf *out, bool *ret_outdated);

#endif
