/* Encryption at rest (--encryption-provider-config), for vault.c. The file and the stored format are Kubernetes':
 * k8s:enc:PROVIDER:v1:KEYNAME: followed by the ciphertext. The first key encrypts, and all keys decrypt. The values of
 * a KMS provider go through kms.h; the rest is pure. */
#ifndef APISERVER_PROVIDERS_H
#define APISERVER_PROVIDERS_H

#include "apiserver/encryption/kms.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

struct providers;

#define PROVIDERS_RULES_MAX 32
#define PROVIDERS_KEYS_MAX 64                     /* keys per rule, all providers together */
#define PROVIDERS_NONCE_SIZE ENVELOPE_RANDOM_SIZE /* the most that a provider needs */

/* Parses the YAML. ERR_BAD_REQUEST names an invalid field; also the error of secretbox_init. */
int providers_parse(struct slice yaml, struct providers **ret, struct err *reterr);
void providers_free(struct providers *p); /* accepts NULL */
/* Logs and counts the names without effect. Kubernetes refuses such a file, but earlier releases have accepted it. */
size_t providers_warn(const struct providers *p, struct log *log);

/* Gives each KMS provider its plugin, which must outlive `p`. Call it before any of the functions below. */
void providers_bind(struct providers *p, struct kms *(*find)(void *arg, const struct kms_settings *s), void *arg);
void providers_print_kms_keys(const struct providers *p, struct buf *out); /* the IDs of those that encrypt */
/* These two are the functions of struct store_codec. */
const char *providers_refusal(const struct providers *p, struct slice key);
bool providers_ready(const struct providers *p, struct slice key, struct slice stored);

/* Appends the ciphertext to store under a key. False: the value is stored unencrypted. `nonce` must be random and
 * unique. */
bool providers_seal(const struct providers *p, struct slice key, struct slice value,
                    const uint8_t nonce[PROVIDERS_NONCE_SIZE], struct buf *out);

enum opened {
    OPENED_AS_IT_IS, /* it is not encrypted, and nothing was appended */
    OPENED,          /* the value was appended */
    OPENED_NOT,      /* no configured key decrypts it */
};
/* *ret_outdated: providers_seal would now use another key, or would start or stop encrypting it. */
enum opened providers_open(const struct providers *p, struct slice key, struct slice stored, struct buf *out,
                           bool *ret_outdated);
/* The key's resource, such as "deployments.apps", if Kubernetes would refuse its plaintext; otherwise NULL. The caller
 * frees it. */
char *providers_without_identity(const struct providers *p, struct slice key);

#endif
