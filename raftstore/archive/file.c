/* The blocks of an archive's file: a head, compressed records, and the file's own name; see file.h. */
#include "common/base.h"
#include "raftstore/archive/file.h"

#include <lz4.h>
#include <unistd.h>

#include "common/crypto/sha256.h"

#define BLOCK_BYTES (256 * 1024)          /* a block ends after so many bytes of records */
#define PLAIN_BYTES_MAX (8 * 1024 * 1024) /* such a block, and one more record with two values of the largest size */

/* The directory above the archive is private, and an API server's user must be able to read the files. */
const struct sealed_format archive_format = {"keelson change 1", "a file of keelson's archive",
                                             4 + LZ4_COMPRESSBOUND(PLAIN_BYTES_MAX), 0644};

_Static_assert(SHA256_SIZE == SEALED_KEY_SIZE, "a hash is a key");

struct archive_key archive_key_of(const uint8_t backup_key[SEALED_KEY_SIZE])
{
    struct archive_key key;
    sha256_hmac(slice_of(backup_key, SEALED_KEY_SIZE), SLICE("keelson archive"), key.bytes);
    return key;
}

/* --- writing --- */

int archive_writer_begin(struct archive_writer *w, const char *directory, const struct archive_key *key,
                         struct slice head, struct err *reterr)
{
    ASSERT(head.size <= ARCHIVE_HEAD_BYTES_MAX);
    *w = (struct archive_writer){.file.format = &archive_format, .path = mem_printf("%s/" ARCHIVE_PART, directory)};
    memcpy(w->file.key, key->bytes, sizeof key->bytes);
    const int rv = sealed_file_create(&w->file, w->path, reterr);
    return rv == 0 ? sealed_file_put(&w->file, head, false, reterr) : rv;
}

static int flush(struct archive_writer *w, struct err *reterr)
{
    if (w->records.size == 0)
        return 0;
    ASSERT(w->records.size <= PLAIN_BYTES_MAX);
    const int bound = LZ4_compressBound((int)w->records.size);
    buf_reset(&w->packed);
    buf_append_be32(&w->packed, (uint32_t)w->records.size);
    buf_reserve(&w->packed, (size_t)bound);
    const int size =
        LZ4_compress_default(w->records.data, w->packed.data + w->packed.size, (int)w->records.size, bound);
    ASSERT(size > 0);
    w->packed.size += (size_t)size;
    w->plain_bytes += w->records.size;
    w->bytes += w->packed.size;
    buf_reset(&w->records);
    return sealed_file_put(&w->file, buf_slice(&w->packed), false, reterr);
}

int archive_writer_add(struct archive_writer *w, const struct change *c, struct err *reterr)
{
    ASSERT(w->path != NULL);

    change_pack(c, &w->records);
    if (w->records.size > PLAIN_BYTES_MAX)
        return err_set(reterr, ERR_TOO_LARGE, "a change at revision %lld is too large for the archive",
                       (long long)c->kv.mod_revision);
    return w->records.size >= BLOCK_BYTES ? flush(w, reterr) : 0;
}

int archive_writer_end(struct archive_writer *w, const struct archive_entry *e, struct err *reterr)
{
    ASSERT(w->path != NULL);

    char name[ARCHIVE_NAME_MAX];
    archive_entry_name(e, name);
    const int rv = flush(w, reterr);
    return rv == 0 ? sealed_file_put(&w->file, slice_str(name), true, reterr) : rv;
}

void archive_writer_release(struct archive_writer *w)
{
    sealed_file_close(&w->file);
    if (w->path != NULL)
        (void)unlink(w->path); /* a finished file has another name */
    mem_free(w->path);
    buf_release(&w->records);
    buf_release(&w->packed);
    *w = (struct archive_writer){0};
}

/* --- reading --- */

static int damaged(const struct archive_reader *r, const char *why, struct err *reterr)
{
    return err_set(reterr, ERR_CORRUPT, "%s is damaged: %s", r->path, why);
}

int archive_reader_open(struct archive_reader *r, const char *path, const struct archive_entry *e,
                        const struct archive_key *key, struct err *reterr)
{
    *r = (struct archive_reader){.file.format = &archive_format, .entry = *e, .path = mem_strdup(path)};
    memcpy(r->file.key, key->bytes, sizeof key->bytes);
    int rv = sealed_file_open(&r->file, r->path, reterr);
    if (rv == 0)
        rv = sealed_file_take(&r->file, &r->head, reterr);
    return rv == 0 && (r->file.ended || r->head.size > ARCHIVE_HEAD_BYTES_MAX) ? damaged(r, "it has no head", reterr)
                                                                               : rv;
}

static int take_block(struct archive_reader *r, struct err *reterr)
{
    char name[ARCHIVE_NAME_MAX];
    buf_reset(&r->packed);
    const int rv = sealed_file_take(&r->file, &r->packed, reterr);
    if (rv != 0)
        return rv;
    if (r->file.ended) {
        archive_entry_name(&r->entry, name);
        return slice_is(buf_slice(&r->packed), name) ? 0 : damaged(r, "it was written under another name", reterr);
    }
    const uint32_t size = r->packed.size > 4 ? be32_at(r->packed.data) : 0;
    if (size == 0 || size > PLAIN_BYTES_MAX)
        return damaged(r, "a block has an invalid size", reterr);
    buf_reset(&r->records);
    buf_reserve(&r->records, size);
    if (LZ4_decompress_safe(r->packed.data + 4, r->records.data, (int)r->packed.size - 4, (int)size) != (int)size)
        return damaged(r, "a block cannot be decompressed", reterr);
    r->rest = unpack_of(slice_of(r->records.data, size));
    return 0;
}

int archive_reader_next(struct archive_reader *r, struct change *ret, struct err *reterr)
{
    const int rv = r->rest.in.size == 0 && !r->file.ended ? take_block(r, reterr) : 0;
    if (rv != 0 || r->rest.in.size == 0)
        return rv;
    if (!change_unpack(&r->rest, ret) || (ret->is_difference && !r->entry.has_differences))
        return damaged(r, "a record is malformed", reterr);
    const int64_t revision = ret->kv.mod_revision;
    if (revision > r->entry.last ||
        (r->entry.is_base ? ret->is_delete : revision <= r->entry.after || revision < r->revision))
        return damaged(r, "a record is out of order, or the file was renamed", reterr);
    r->revision = revision;
    return 1;
}

void archive_reader_release(struct archive_reader *r)
{
    sealed_file_close(&r->file);
    mem_free(r->path);
    buf_release(&r->head);
    buf_release(&r->packed);
    buf_release(&r->records);
    *r = (struct archive_reader){0};
}

int archive_file_check(const char *path, const struct archive_entry *e, const struct archive_key *key,
                       struct err *reterr)
{
    struct archive_reader r;
    struct change unused;
    int rv = archive_reader_open(&r, path, e, key, reterr);
    while (rv >= 0 && (rv = archive_reader_next(&r, &unused, reterr)) == 1) {
    }
    archive_reader_release(&r);
    return rv;
}

int archive_file_head(const struct archive_index *x, const struct archive_entry *e, const struct archive_key *key,
                      struct json_doc *d, struct json **ret, struct err *reterr)
{
    struct archive_reader r;
    SCOPED_TEXT char *path = archive_entry_path(x, e);
    int rv = archive_reader_open(&r, path, e, key, reterr);
    if (rv == 0 && json_parse(d, buf_slice(&r.head), ret, NULL) != 0)
        rv = damaged(&r, "its head is not JSON", reterr);
    archive_reader_release(&r);
    return rv;
}
