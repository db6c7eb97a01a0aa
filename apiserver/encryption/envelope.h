/* Kubernetes' stored format of KMS v2, the protobuf message EncryptedObject, for kms.c. Pure.
 *
 *   1 data: info (32) · nonce (12) · ciphertext · tag (16)    AES-256-GCM under HKDF-Expand(seed, info)
 *   2 key ID · 3 wrapped seed · 4 annotations · 5 type        the trailer, which all values of a seed share
 *
 * With the older type 0, field 3 wraps the AES key itself, and the data has no info. */
#ifndef APISERVER_ENVELOPE_H
#define APISERVER_ENVELOPE_H

#include "common/base.h"
#include "common/buf.h"

#define ENVELOPE_SEED_SIZE 32
#define ENVELOPE_RANDOM_SIZE 44 /* info and nonce */
#define ENVELOPE_FIELD_MAX 1024 /* bytes of a key ID or a wrapped seed */

/* Borrows from the message. */
struct envelope {
    struct slice message, data, key_id, wrapped;
    bool has_seed;
    uint64_t annotations_sum; /* independent of their order, which varies between the values of one seed */
};

/* Reads a stored message or a trailer. False: it is malformed, or exceeds Kubernetes' limits. */
bool envelope_read(struct slice message, struct envelope *ret);
/* Appends bytes that are the same for all values of one seed. */
void envelope_identify(const struct envelope *e, struct buf *out);
/* Appends the fields of the plugin's DecryptRequest, except its uid. */
void envelope_question(const struct envelope *e, struct buf *out);
/* Appends the trailer for the plugin's EncryptResponse. False: the response is malformed. */
bool envelope_trailer(struct slice response, struct buf *out);

/* `key` is the store's key, which is authenticated. */
void envelope_seal(struct slice trailer, struct slice seed, const uint8_t fresh[ENVELOPE_RANDOM_SIZE], struct slice key,
                   struct slice value, struct buf *out);
/* `secret` is the unwrapped seed or AES key. ERR_CORRUPT. */
int envelope_open(const struct envelope *e, struct slice secret, struct slice key, struct buf *out);

#endif
