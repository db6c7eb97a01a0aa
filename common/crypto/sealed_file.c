/* Writes and reads encrypted files, and their keys as text; see sealed_file.h. */
#include "common/base.h"
#include "common/crypto/sealed_file.h"

#include <errno.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/hex.h"
#include "common/text_file.h"

#define SALT_SIZE 8

_Static_assert(SALT_SIZE + sizeof(uint32_t) == CIPHER_GCM_NONCE_SIZE, "a salt and a number are a nonce");

/* --- blocks --- */

static void next_nonce(struct sealed_file *f)
{
    const uint32_t number = f->number++;
    for (size_t i = 0; i < sizeof number; i++)
        f->nonce[SALT_SIZE + i] = (uint8_t)(number >> (24 - 8 * i));
}

static struct slice key_of(const struct sealed_file *f) { return slice_of((const char *)f->key, sizeof f->key); }
static struct slice about(bool last) { return slice_str(last ? "the last block" : "a block"); }

static int write_error(const struct sealed_file *f, struct err *reterr)
{
    return err_set_errno(reterr, errno != 0 ? errno : EIO, "write %s", f->path);
}

int sealed_file_create(struct sealed_file *f, const char *path, struct err *reterr)
{
    f->path = path;
    f->number = 0;
    f->file = fopen(path, "we");
    if (f->file == NULL || fchmod(fileno(f->file), f->format->mode) != 0)
        return write_error(f, reterr);
    if (getrandom(f->nonce, SALT_SIZE, 0) != SALT_SIZE)
        return err_set_errno(reterr, errno, "ask for random numbers");
    return fwrite(f->format->magic, 1, SEALED_MAGIC_SIZE, f->file) == SEALED_MAGIC_SIZE &&
                   fwrite(f->nonce, 1, SALT_SIZE, f->file) == SALT_SIZE
               ? 0
               : write_error(f, reterr);
}

int sealed_file_put(struct sealed_file *f, struct slice block, bool last, struct err *reterr)
{
    SCOPED(buf_release) struct buf sealed = {0};
    uint8_t size[4];
    ASSERT(block.size <= f->format->block_bytes_max);
    ASSERT(f->number < UINT32_MAX); /* a nonce must never repeat */
    next_nonce(f);
    cipher_gcm_seal(key_of(f), f->nonce, about(last), block, &sealed);
    for (size_t i = 0; i < sizeof size; i++)
        size[i] = (uint8_t)(sealed.size >> (24 - 8 * i));
    bool written = fwrite(size, 1, sizeof size, f->file) == sizeof size &&
                   fwrite(sealed.data, 1, sealed.size, f->file) == sealed.size &&
                   (!last || (fflush(f->file) == 0 && fsync(fileno(f->file)) == 0));
    return written ? 0 : write_error(f, reterr);
}

int sealed_file_open(struct sealed_file *f, const char *path, struct err *reterr)
{
    char begin[SEALED_MAGIC_SIZE];
    f->path = path;
    f->number = 0;
    f->ended = false;
    f->file = fopen(path, "re");
    if (f->file == NULL)
        return err_set_errno(reterr, errno, "read %s", path);
    return fread(begin, 1, SEALED_MAGIC_SIZE, f->file) == SEALED_MAGIC_SIZE &&
                   memcmp(begin, f->format->magic, SEALED_MAGIC_SIZE) == 0 &&
                   fread(f->nonce, 1, SALT_SIZE, f->file) == SALT_SIZE
               ? 0
               : err_set(reterr, ERR_FORMAT, "%s is not %s", path, f->format->noun);
}

int sealed_file_take(struct sealed_file *f, struct buf *out, struct err *reterr)
{
    uint8_t size[4];
    size_t length = 0;
    SCOPED(buf_release) struct buf sealed = {0};
    ASSERT(!f->ended);
    if (fread(size, 1, sizeof size, f->file) == sizeof size)
        length = (size_t)size[0] << 24 | (size_t)size[1] << 16 | (size_t)size[2] << 8 | size[3];
    int rv =
        length >= CIPHER_GCM_TAG_SIZE && length <= f->format->block_bytes_max + CIPHER_GCM_TAG_SIZE ? 0 : ERR_CORRUPT;
    if (rv == 0) {
        buf_reserve(&sealed, length);
        sealed.size = fread(sealed.data, 1, length, f->file);
        rv = sealed.size == length ? 0 : ERR_CORRUPT;
    }
    next_nonce(f);
    if (rv == 0 && cipher_gcm_open(key_of(f), f->nonce, about(false), buf_slice(&sealed), out) != 0) {
        rv = cipher_gcm_open(key_of(f), f->nonce, about(true), buf_slice(&sealed), out);
        f->ended = rv == 0;
    }
    if (rv == 0)
        return 0;
    return err_set(reterr, ERR_CORRUPT,
                   f->number == 1 ? "cannot decrypt %s: the key is wrong, or the file is corrupt"
                                  : "%s is corrupt or truncated",
                   f->path);
}

void sealed_file_close(struct sealed_file *f)
{
    if (f->file != NULL)
        (void)fclose(f->file); /* the data is already synced, or will be discarded */
    f->file = NULL;
}

/* --- keys --- */

void sealed_key_print(const uint8_t key[SEALED_KEY_SIZE], char ret[SEALED_KEY_TEXT])
{
    hex_print(key, SEALED_KEY_SIZE, ret);
}

int sealed_key_make(char ret[SEALED_KEY_TEXT], struct err *reterr)
{
    uint8_t key[SEALED_KEY_SIZE];
    if (getrandom(key, sizeof key, 0) != (ssize_t)sizeof key)
        return err_set_errno(reterr, errno, "ask for random numbers");
    sealed_key_print(key, ret);
    return 0;
}

int sealed_key_parse(struct slice text, uint8_t ret[SEALED_KEY_SIZE], struct err *reterr)
{
    while (text.size > 0 && text.data[text.size - 1] == '\n')
        text.size--;
    return hex_is_lower(text) && hex_parse(text, ret, SEALED_KEY_SIZE)
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "not a backup key: a key has 64 lower-case hexadecimal digits");
}

int sealed_key_read(const char *text, uint8_t ret[SEALED_KEY_SIZE], struct err *reterr)
{
    struct buf file = {0};
    if (sealed_key_parse(slice_str(text), ret, NULL) == 0)
        return 0;
    /* A mistyped key must not be printed as the name of a file. */
    const bool is_name = strpbrk(text, "/.") != NULL ||
                         (strlen(text) < SEALED_KEY_SIZE && text[strspn(text, "0123456789abcdefABCDEF")] != '\0');
    int rv = is_name || access(text, F_OK) == 0 ? text_file_read(text, &file, reterr) : 0;
    if (rv == 0)
        rv = sealed_key_parse(buf_slice(&file), ret, reterr);
    buf_release(&file);
    return rv;
}
