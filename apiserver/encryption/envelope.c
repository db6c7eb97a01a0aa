/* Reads and writes EncryptedObject; see envelope.h. */
#include "common/base.h"

#include "apiserver/encryption/envelope.h"
#include "common/crypto/cipher.h"
#include "common/crypto/sha256.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/err.h"
#include "common/map.h"

#define INFO_SIZE 32
#define ANNOTATIONS_BYTES_MAX ((size_t)64 * 1024) /* Kubernetes' 32 KiB, and their framing */
_Static_assert(ENVELOPE_RANDOM_SIZE == INFO_SIZE + CIPHER_GCM_NONCE_SIZE, "the info and the nonce");

enum { DATA = 1, KEY_ID, WRAPPED, ANNOTATION, TYPE };
enum { DECRYPT_WRAPPED = 1, DECRYPT_KEY_ID = 3, DECRYPT_ANNOTATION = 4 };
enum { ENCRYPTED_WRAPPED = 1, ENCRYPTED_KEY_ID, ENCRYPTED_ANNOTATION };

bool envelope_read(struct slice message, struct envelope *ret)
{
    struct envelope e = {.message = message};
    struct proto_reader r = proto_reader(message);
    struct proto_field f;
    size_t annotation_bytes = 0;
    uint64_t type = 0;
    while (proto_next(&r, &f)) {
        if (f.number <= TYPE && f.wire != (f.number == TYPE ? PROTO_VARINT : PROTO_BYTES))
            return false;
        switch (f.number) {
        case DATA: e.data = f.bytes; break;
        case KEY_ID: e.key_id = f.bytes; break;
        case WRAPPED: e.wrapped = f.bytes; break;
        case TYPE: type = f.value; break;
        case ANNOTATION:
            e.annotations_sum += hash_bytes(f.bytes);
            annotation_bytes += f.bytes.size + 2;
            break;
        default: break;
        }
    }
    e.has_seed = type == 1;
    *ret = e;
    return !r.bad && type <= 1 && annotation_bytes <= ANNOTATIONS_BYTES_MAX && e.key_id.size > 0 &&
           e.key_id.size <= ENVELOPE_FIELD_MAX && e.wrapped.size > 0 && e.wrapped.size <= ENVELOPE_FIELD_MAX;
}

void envelope_identify(const struct envelope *e, struct buf *out)
{
    buf_append_be64(out, e->annotations_sum);
    proto_put_bytes(out, KEY_ID, e->key_id);
    proto_put_bytes(out, WRAPPED, e->wrapped);
}

void envelope_question(const struct envelope *e, struct buf *out)
{
    struct proto_field f;
    proto_put_bytes(out, DECRYPT_WRAPPED, e->wrapped);
    proto_put_bytes(out, DECRYPT_KEY_ID, e->key_id);
    for (struct proto_reader r = proto_reader(e->message); proto_next(&r, &f);)
        if (f.number == ANNOTATION)
            proto_add_bytes(out, DECRYPT_ANNOTATION, f.bytes);
}

bool envelope_trailer(struct slice response, struct buf *out)
{
    static const unsigned numbers[] = {
        [ENCRYPTED_WRAPPED] = WRAPPED, [ENCRYPTED_KEY_ID] = KEY_ID, [ENCRYPTED_ANNOTATION] = ANNOTATION};
    struct proto_reader r = proto_reader(response);
    struct proto_field f;
    while (proto_next(&r, &f))
        if (f.wire == PROTO_BYTES && f.number > 0 && f.number < ARRAY_LEN(numbers))
            proto_add_bytes(out, numbers[f.number], f.bytes);
    proto_put_uint(out, TYPE, 1);
    return !r.bad;
}

/* HKDF-Expand (RFC 5869) for a key of one block. */
static void derive(struct slice seed, const void *info, uint8_t ret[SHA256_SIZE])
{
    uint8_t input[INFO_SIZE + 1];
    memcpy(input, info, INFO_SIZE);
    input[INFO_SIZE] = 1;
    sha256_hmac(seed, slice_of(input, sizeof input), ret);
}

void envelope_seal(struct slice trailer, struct slice seed, const uint8_t fresh[ENVELOPE_RANDOM_SIZE], struct slice key,
                   struct slice value, struct buf *out)
{
    uint8_t derived[SHA256_SIZE];
    derive(seed, fresh, derived);
    const size_t mark = proto_begin(out, DATA);
    buf_append(out, fresh, ENVELOPE_RANDOM_SIZE);
    cipher_gcm_seal(slice_of(derived, sizeof derived), fresh + INFO_SIZE, key, value, out);
    proto_end(out, mark);
    buf_append_slice(out, trailer);
    explicit_bzero(derived, sizeof derived);
}

int envelope_open(const struct envelope *e, struct slice secret, struct slice key, struct buf *out)
{
    const size_t info_size = e->has_seed ? INFO_SIZE : 0;
    uint8_t derived[SHA256_SIZE];
    if (e->data.size < info_size + CIPHER_GCM_NONCE_SIZE ||
        (e->has_seed ? secret.size < ENVELOPE_SEED_SIZE : !cipher_key_fits(secret)))
        return ERR_CORRUPT;
    if (e->has_seed) {
        derive(secret, e->data.data, derived);
        secret = slice_of(derived, sizeof derived);
    }
    const int code = cipher_gcm_open(secret, (const uint8_t *)e->data.data + info_size, key,
                                     slice_from(e->data, info_size + CIPHER_GCM_NONCE_SIZE), out);
    explicit_bzero(derived, sizeof derived);
    return code;
}
