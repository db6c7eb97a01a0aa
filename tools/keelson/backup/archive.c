/* The encrypted file format of backups; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <errno.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

static const char magic[] = "keelson backup 1";
#define MAGIC_SIZE (sizeof magic - 1)
#define SALT_SIZE 8

_Static_assert(SALT_SIZE + sizeof(uint32_t) == CIPHER_GCM_NONCE_SIZE, "a salt and a number are a nonce");

/* --- blocks --- */

static void next_nonce(struct archive *a)
{
    const uint32_t number = a->number++;
    for (size_t i = 0; i < sizeof number; i++)
        a->nonce[SALT_SIZE + i] = (uint8_t)(number >> (24 - 8 * i));
}

static struct slice key_of(const struct archive *a) { return slice_of((const char *)a->key, sizeof a->key); }
static struct slice about(bool last) { return slice_str(last ? "the last block" : "a block"); }

static int write_error(const struct archive *a, struct err *reterr)
{
    return err_set_errno(reterr, errno != 0 ? errno : EIO, "write %s", a->path);
}

int archive_create(struct archive *a, const char *path, struct err *reterr)
{
    a->path = path;
    a->number = 0;
    a->file = fopen(path, "we");
    if (a->file == NULL || fchmod(fileno(a->file), 0600) != 0)
        return write_error(a, reterr);
    if (getrandom(a->nonce, SALT_SIZE, 0) != SALT_SIZE)
        return err_set_errno(reterr, errno, "ask for random numbers");
    return fwrite(magic, 1, MAGIC_SIZE, a->file) == MAGIC_SIZE && fwrite(a->nonce, 1, SALT_SIZE, a->file) == SALT_SIZE
               ? 0
               : write_error(a, reterr);
}

int archive_put(struct archive *a, struct slice block, bool last, struct err *reterr)
{
    struct buf sealed = {0};
    uint8_t size[4];
    ASSERT(block.size <= ARCHIVE_BLOCK);
    ASSERT(a->number < UINT32_MAX); /* a nonce must never repeat */
    next_nonce(a);
    cipher_gcm_seal(key_of(a), a->nonce, about(last), block, &sealed);
    for (size_t i = 0; i < sizeof size; i++)
        size[i] = (uint8_t)(sealed.size >> (24 - 8 * i));
    bool written = fwrite(size, 1, sizeof size, a->file) == sizeof size &&
                   fwrite(sealed.data, 1, sealed.size, a->file) == sealed.size &&
                   (!last || (fflush(a->file) == 0 && fsync(fileno(a->file)) == 0));
    int rv = written ? 0 : write_error(a, reterr);
    buf_release(&sealed);
    return rv;
}

int archive_open(struct archive *a, const char *path, struct err *reterr)
{
    char begin[MAGIC_SIZE];
    a->path = path;
    a->number = 0;
    a->ended = false;
    a->file = fopen(path, "re");
    if (a->file == NULL)
        return err_set_errno(reterr, errno, "read %s", path);
    return fread(begin, 1, MAGIC_SIZE, a->file) == MAGIC_SIZE && memcmp(begin, magic, MAGIC_SIZE) == 0 &&
                   fread(a->nonce, 1, SALT_SIZE, a->file) == SALT_SIZE
               ? 0
               : err_set(reterr, ERR_FORMAT, "%s is not a keelson backup", path);
}

int archive_take(struct archive *a, struct buf *out, struct err *reterr)
{
    uint8_t size[4];
    size_t length = 0;
    struct buf sealed = {0};
    ASSERT(!a->ended);
    if (fread(size, 1, sizeof size, a->file) == sizeof size)
        length = (size_t)size[0] << 24 | (size_t)size[1] << 16 | (size_t)size[2] << 8 | size[3];
    int rv = length >= CIPHER_GCM_TAG_SIZE && length <= ARCHIVE_BLOCK + CIPHER_GCM_TAG_SIZE ? 0 : ERR_CORRUPT;
    if (rv == 0) {
        buf_reserve(&sealed, length);
        sealed.size = fread(sealed.data, 1, length, a->file);
        rv = sealed.size == length ? 0 : ERR_CORRUPT;
    }
    next_nonce(a);
    if (rv == 0 && cipher_gcm_open(key_of(a), a->nonce, about(false), buf_slice(&sealed), out) != 0) {
        rv = cipher_gcm_open(key_of(a), a->nonce, about(true), buf_slice(&sealed), out);
        a->ended = rv == 0;
    }
    buf_release(&sealed);
    if (rv == 0)
        return 0;
    return err_set(reterr, ERR_CORRUPT,
                   a->number == 1 ? "cannot decrypt %s: the key is wrong, or the file is corrupt"
                                  : "%s is corrupt or truncated",
                   a->path);
}

void archive_close(struct archive *a)
{
    if (a->file != NULL)
        (void)fclose(a->file); /* the data is already synced, or will be discarded */
    a->file = NULL;
}
