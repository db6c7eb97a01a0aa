/* See image_tar.h. Offsets and keywords are those of POSIX pax(1). */
#include "common/base.h"
#include "nodeagent/image_tar.h"

#define BLOCK_BYTES 512
#define PIECE_BYTES 65536
#define SPARSE_EXTENTS_MAX 65536
#define XATTR_PREFIX "SCHILY.xattr."

static int take(struct image_tar *t, void *into, size_t size, struct err *reterr)
{
    return t->read(t->arg, into, size) == size ? 0 : err_set(reterr, ERR_CORRUPT, "the archive is truncated");
}

static int take_contents(struct image_tar *t, void *into, size_t size, struct err *reterr)
{
    if ((int64_t)size > t->left_bytes)
        return err_set(reterr, ERR_CORRUPT, "a sparse file is larger than its entry");
    t->left_bytes -= (int64_t)size;
    return take(t, into, size, reterr);
}

static int skip(struct image_tar *t, struct err *reterr)
{
    char piece[BLOCK_BYTES];
    int rv = 0;
    while (rv == 0 && t->left_bytes > 0)
        rv = take_contents(t, piece, (size_t)MIN(t->left_bytes, BLOCK_BYTES), reterr);
    /* Some builders, umoci among them, do not pad the last file. */
    (void)t->read(t->arg, piece, (size_t)t->padding_bytes);
    t->padding_bytes = 0;
    return rv;
}

static void contents_begin(struct image_tar *t, int64_t size)
{
    t->left_bytes = size;
    t->padding_bytes = (BLOCK_BYTES - size % BLOCK_BYTES) % BLOCK_BYTES;
}

/* --- numbers: -1 stands for an invalid one --- */

static int64_t digits(struct slice text, int base)
{
    int64_t value = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] >= '0' + base || value > INT64_MAX / 16)
            return -1;
        value = value * base + (text.data[i] - '0');
    }
    return value;
}

/* Octal, or GNU's base 256. */
static int64_t number(const char *field, size_t size)
{
    if ((field[0] & 0x80) == 0)
        return digits(slice_trim(slice_of(field, strnlen(field, size))), 8);
    int64_t value = field[0] & 0x3f;
    for (size_t i = 1; i < size; i++) {
        if ((field[0] & 0x40) != 0 || value > INT64_MAX / 512)
            return -1;
        value = value * 256 + (unsigned char)field[i];
    }
    return value;
}

/* --- headers --- */

/* Old programs summed signed bytes. */
static bool checksum_fits(const char *block)
{
    int64_t as_unsigned = 0, as_signed = 0;
    for (size_t i = 0; i < BLOCK_BYTES; i++) {
        const int byte = i >= 148 && i < 156 ? ' ' : (unsigned char)block[i];
        as_unsigned += byte;
        as_signed += byte < 128 ? byte : byte - 256;
    }
    const int64_t stated = number(block + 148, 8);
    return stated == as_unsigned || stated == as_signed;
}

static void header_read(struct image_tar *t, const char *block, struct image_tar_entry *e)
{
    const bool has_prefix = memcmp(block + 257, "ustar", 6) == 0 && block[345] != '\0';
    *e = (struct image_tar_entry){
        .name =
            arena_printf(&t->arena, "%.*s%s%.100s", has_prefix ? 155 : 0, block + 345, has_prefix ? "/" : "", block),
        .link = arena_printf(&t->arena, "%.100s", block + 157),
        .mode = number(block + 100, 8),
        .uid = number(block + 108, 8),
        .gid = number(block + 116, 8),
        .size_bytes = number(block + 124, 12),
        .mtime_s = number(block + 136, 12),
        .major = number(block + 329, 8),
        .minor = number(block + 337, 8),
    };
}

/* The headers that precede an entry and override its fields. */
struct extensions {
    struct slice pax, name, link;
    int64_t sparse_bytes;
    bool sparse_unknown;
};

static void pax_apply(struct image_tar *t, struct slice key, struct slice value, struct extensions *x,
                      struct image_tar_entry *e)
{
    if (slice_has_prefix(key, SLICE(XATTR_PREFIX))) {
        struct image_tar_xattr *a = arena_alloc(&t->arena, sizeof *a);
        *a = (struct image_tar_xattr){arena_strdup(&t->arena, slice_from(key, strlen(XATTR_PREFIX))), value, e->xattrs};
        e->xattrs = a;
    } else if (value.size == 0) {
        return; /* the field of the header counts */
    } else if (slice_is(key, "path")) {
        e->name = arena_strdup(&t->arena, value);
    } else if (slice_is(key, "linkpath")) {
        e->link = arena_strdup(&t->arena, value);
    } else if (slice_is(key, "size")) {
        e->size_bytes = digits(value, 10);
    } else if (slice_is(key, "uid")) {
        e->uid = digits(value, 10);
    } else if (slice_is(key, "gid")) {
        e->gid = digits(value, 10);
    } else if (slice_is(key, "mtime")) {
        e->mtime_s = digits(slice_cut(&value, '.'), 10);
        value.size = MIN(value.size, (size_t)9);
        e->mtime_ns = MAX(digits(value, 10), 0);
        for (size_t i = value.size; i < 9; i++)
            e->mtime_ns *= 10;
    } else if (slice_is(key, "GNU.sparse.name")) {
        x->name = value;
    } else if (slice_is(key, "GNU.sparse.realsize")) {
        x->sparse_bytes = digits(value, 10);
        t->sparse = true;
    } else if (slice_is(key, "GNU.sparse.numblocks")) {
        x->sparse_unknown = true;
    }
}

/* Records are "LENGTH KEY=VALUE\n". */
static int pax_read(struct image_tar *t, struct extensions *x, struct image_tar_entry *e, struct err *reterr)
{
    for (struct slice rest = x->pax; rest.size > 0;) {
        const size_t blank = slice_find(rest, ' ');
        const int64_t size = digits(slice_of(rest.data, blank), 10);
        if (size < (int64_t)blank + 3 || size > (int64_t)rest.size || rest.data[size - 1] != '\n')
            return err_set(reterr, ERR_CORRUPT, "invalid pax header");
        struct slice value = slice_of(rest.data + blank + 1, (size_t)size - blank - 2);
        const struct slice key = slice_cut(&value, '=');
        pax_apply(t, key, value, x, e);
        rest = slice_from(rest, (size_t)size);
    }
    return 0;
}

static int extension_read(struct image_tar *t, const char *block, struct extensions *x, struct err *reterr)
{
    const int64_t size = number(block + 124, 12);
    if (size < 0 || size > IMAGE_TAR_HEADER_BYTES_MAX || t->arena.total > (size_t)4 * IMAGE_TAR_HEADER_BYTES_MAX)
        return err_set(reterr, ERR_CORRUPT, "an extended header is larger than %d bytes", IMAGE_TAR_HEADER_BYTES_MAX);
    contents_begin(t, size);
    if (block[156] == 'g') /* ignored, as by containerd */
        return 0;
    char *text = arena_alloc(&t->arena, (size_t)size + 1);
    *(block[156] == 'x' ? &x->pax : block[156] == 'L' ? &x->name : &x->link) = slice_of(text, (size_t)size);
    return take_contents(t, text, (size_t)size, reterr);
}

static int entry_read(struct image_tar *t, const char *block, struct extensions *x, struct image_tar_entry *e,
                      struct err *reterr)
{
    header_read(t, block, e);
    int rv = pax_read(t, x, e, reterr);
    if (rv < 0)
        return rv;
    if (x->name.size > 0)
        e->name = arena_strdup(&t->arena, x->name);
    if (x->link.size > 0)
        e->link = arena_strdup(&t->arena, x->link);
    char type = block[156];
    if (type == '\0' || type == '7')
        type = slice_has_suffix(slice_str(e->name), SLICE("/")) ? IMAGE_TAR_DIRECTORY : IMAGE_TAR_FILE;
    if (type == 'S' || x->sparse_unknown)
        return err_set(reterr, ERR_CORRUPT, "%.200s: sparse files are supported in the pax format 1.0 only", e->name);
    if (type < IMAGE_TAR_FILE || type > IMAGE_TAR_FIFO)
        return err_set(reterr, ERR_CORRUPT, "%.200s: unknown entry type %d", e->name, (unsigned char)type);
    const bool is_device = type == IMAGE_TAR_CHAR || type == IMAGE_TAR_BLOCK;
    if (e->mode < 0 || e->uid < 0 || e->gid < 0 || e->uid >= UINT32_MAX || e->gid >= UINT32_MAX || e->size_bytes < 0 ||
        x->sparse_bytes < 0 || (is_device && (e->major < 0 || e->minor < 0)))
        return err_set(reterr, ERR_CORRUPT, "%.200s: invalid number in the header", e->name);
    e->type = (enum image_tar_type)type;
    e->mtime_s = MAX(e->mtime_s, 0);
    contents_begin(t, type == IMAGE_TAR_FILE ? e->size_bytes : 0);
    if (t->sparse)
        e->size_bytes = x->sparse_bytes;
    return 1;
}

int image_tar_next(struct image_tar *t, struct image_tar_entry *ret, struct err *reterr)
{
    static const char zeros[BLOCK_BYTES];
    struct extensions x = {0};
    image_tar_release(t);
    t->sparse = false;
    for (;;) {
        char block[BLOCK_BYTES];
        int rv = skip(t, reterr);
        if (rv < 0)
            return rv;
        const size_t size = t->read(t->arg, block, sizeof block);
        if (memcmp(block, zeros, size) == 0)
            return 0;
        if (size < sizeof block || !checksum_fits(block))
            return err_set(reterr, ERR_CORRUPT, "not a tar archive, or a damaged one");
        if (block[156] == '\0' || strchr("xgLK", block[156]) == NULL)
            return entry_read(t, block, &x, ret, reterr);
        if ((rv = extension_read(t, block, &x, reterr)) < 0)
            return rv;
    }
}

/* --- contents --- */

static int line_number(struct image_tar *t, int64_t *ret, struct err *reterr)
{
    char line[20];
    for (size_t size = 0; size < sizeof line; size++) {
        int rv = take_contents(t, line + size, 1, reterr);
        if (rv < 0)
            return rv;
        if (line[size] == '\n' && (*ret = digits(slice_of(line, size), 10)) >= 0)
            return 0;
    }
    return err_set(reterr, ERR_CORRUPT, "invalid map of a sparse file");
}

/* The map is a count, then an offset and a size for each extent, one number a line, padded to a block. */
static int extents_read(struct image_tar *t, int64_t **ret, int64_t *ret_count, struct err *reterr)
{
    char padding[BLOCK_BYTES];
    const int64_t before = t->left_bytes;
    int rv = line_number(t, ret_count, reterr);
    if (rv < 0)
        return rv;
    if (*ret_count > SPARSE_EXTENTS_MAX)
        return err_set(reterr, ERR_CORRUPT, "a sparse file has more than %d extents", SPARSE_EXTENTS_MAX);
    *ret = arena_alloc(&t->arena, 2 * (size_t)*ret_count * sizeof **ret);
    for (int64_t i = 0; i < 2 * *ret_count && rv == 0; i++)
        rv = line_number(t, *ret + i, reterr);
    const size_t rest = (size_t)(BLOCK_BYTES - (before - t->left_bytes) % BLOCK_BYTES) % BLOCK_BYTES;
    return rv < 0 ? rv : take_contents(t, padding, rest, reterr);
}

int image_tar_contents(struct image_tar *t, int (*write)(void *arg, int64_t offset, struct slice bytes), void *arg,
                       struct err *reterr)
{
    char piece[PIECE_BYTES];
    int64_t whole[] = {0, t->left_bytes}, *extents = whole, count = 1;
    int rv = t->sparse ? extents_read(t, &extents, &count, reterr) : 0;
    for (int64_t i = 0; i < count && rv == 0; i++)
        for (int64_t done = 0; done < extents[2 * i + 1] && rv == 0; done += PIECE_BYTES) {
            const size_t size = (size_t)MIN(extents[2 * i + 1] - done, PIECE_BYTES);
            rv = take_contents(t, piece, size, reterr);
            if (rv == 0)
                rv = write(arg, extents[2 * i] + done, slice_of(piece, size));
        }
    return rv;
}

void image_tar_release(struct image_tar *t) { arena_clear(&t->arena); }
