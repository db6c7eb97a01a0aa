/* Hashes and verifies passwords; see password.h. Only bcrypt's variant "2b" treats every password as Go's does,
 * although Go calls its variant "2a". */
#include "common/base.h"

#include "common/crypto/password.h"

#include "common/mem.h"

#include <crypt.h>

#define VARIANT_AT 2 /* the letter in "$2a$" */

static bool of_alphabet(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '/';
}

bool password_is_hash(struct slice text)
{
    const char *t = text.data;
    if (text.size != PASSWORD_HASH_BYTES || t[0] != '$' || t[1] != '2' || t[3] != '$' || t[6] != '$' ||
        (t[2] != 'a' && t[2] != 'b' && t[2] != 'y'))
        return false;
    bool good = t[4] >= '0' && t[4] <= '3' && t[5] >= '0' && t[5] <= '9';
    for (size_t i = 7; i < text.size; i++)
        good &= of_alphabet(t[i]);
    return good;
}

/* The hash of `password` with the variant, cost and salt that `setting` begins with. */
static bool run(struct slice password, const char *setting, char ret_hash[PASSWORD_HASH_BYTES + 1])
{
    SCOPED_TEXT char *text = mem_slice_dup(password);
    struct crypt_data *data = NEW(struct crypt_data);
    const char *made = crypt_r(text, setting, data);
    const bool good = made != NULL && strlen(made) == PASSWORD_HASH_BYTES;
    if (good)
        memcpy(ret_hash, made, PASSWORD_HASH_BYTES + 1);
    explicit_bzero(text, password.size);
    explicit_bzero(data, sizeof *data);
    mem_free(data);
    return good;
}

static bool has_zero(struct slice s) { return s.size > 0 && memchr(s.data, '\0', s.size) != NULL; }

int password_hash(struct slice password, const uint8_t salt[PASSWORD_SALT_BYTES],
                  char ret_hash[PASSWORD_HASH_BYTES + 1], struct err *reterr)
{
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    if (password.size > PASSWORD_BYTES_MAX)
        return err_set(reterr, ERR_INVALID, "bcrypt: password length exceeds %d bytes", PASSWORD_BYTES_MAX);
    if (has_zero(password))
        return err_set(reterr, ERR_INVALID, "a password must not contain a NUL byte");
    if (crypt_gensalt_rn("$2b$", PASSWORD_COST, (const char *)salt, PASSWORD_SALT_BYTES, setting, sizeof setting) ==
            NULL ||
        !run(password, setting, ret_hash))
        return err_set(reterr, ERR_INTERNAL, "the system's crypt() does not support bcrypt");
    ret_hash[VARIANT_AT] = 'a';
    return 0;
}

bool password_fits(struct slice password, struct slice hash)
{
    char setting[PASSWORD_HASH_BYTES + 1], made[PASSWORD_HASH_BYTES + 1];
    unsigned differ = 0;
    if (!password_is_hash(hash) || has_zero(password))
        return false;
    memcpy(setting, hash.data, PASSWORD_HASH_BYTES);
    setting[PASSWORD_HASH_BYTES] = '\0';
    setting[VARIANT_AT] = 'b';
    if (!run(password, setting, made))
        return false;
    for (size_t i = 0; i < PASSWORD_HASH_BYTES; i++) /* in constant time */
        differ |= (unsigned char)(made[i] ^ setting[i]);
    return differ == 0;
}
