/* Generates, prints and parses backup keys; see backup_key.h. */
#include "common/base.h"
#include "tools/keelson/pki/backup_key.h"

#include <errno.h>
#include <sys/random.h>

#include "common/hex.h"

void archive_key_print(const uint8_t key[ARCHIVE_KEY_SIZE], char ret[ARCHIVE_KEY_TEXT])
{
    hex_print(key, ARCHIVE_KEY_SIZE, ret);
}

int archive_key_make(char ret[ARCHIVE_KEY_TEXT], struct err *reterr)
{
    uint8_t key[ARCHIVE_KEY_SIZE];
    if (getrandom(key, sizeof key, 0) != (ssize_t)sizeof key)
        return err_set_errno(reterr, errno, "ask for random numbers");
    archive_key_print(key, ret);
    return 0;
}

bool key_from_hex(struct slice text, uint8_t *ret, size_t size)
{
    return hex_is_lower(text) && hex_parse(text, ret, size);
}

int archive_key_parse(struct slice text, uint8_t ret[ARCHIVE_KEY_SIZE], struct err *reterr)
{
    while (text.size > 0 && text.data[text.size - 1] == '\n')
        text.size--;
    return key_from_hex(text, ret, ARCHIVE_KEY_SIZE)
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "not a backup key: a key has 64 lower-case hexadecimal digits");
}
