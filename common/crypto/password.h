/* Hashes passwords with bcrypt, in the format that etcd stores: "$2a$10$", 22 characters of salt and 31 of hash.
 * Only password.c includes <crypt.h>. Pure. A hash takes 50 to 100 ms, so do not call this on an event loop's
 * thread. */
#ifndef COMMON_CRYPTO_PASSWORD_H
#define COMMON_CRYPTO_PASSWORD_H

#include "common/base.h"
#include "common/err.h"

#define PASSWORD_BYTES_MAX 72 /* bcrypt ignores the rest */
#define PASSWORD_SALT_BYTES 16
#define PASSWORD_HASH_BYTES 60
#define PASSWORD_COST 10 /* as etcd has it */

/* ERR_INVALID: the password is too long or has a NUL byte. `ret_hash` is terminated. */
int password_hash(struct slice password, const uint8_t salt[PASSWORD_SALT_BYTES],
                  char ret_hash[PASSWORD_HASH_BYTES + 1], struct err *reterr);
bool password_fits(struct slice password, struct slice hash); /* also false for an invalid hash */
bool password_is_hash(struct slice text);

#endif
