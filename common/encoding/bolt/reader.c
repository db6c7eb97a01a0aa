/* Reads bbolt databases; see reader.h. */
#include "common/base.h"
#include "common/encoding/bolt/layout.h"
#include "common/encoding/bolt/reader.h"

#define META_PAGE_BYTES_MIN 1024u
#define META_PAGE_BYTES_MAX 65536u

/* --- the database --- */

struct meta {
    uint32_t page_bytes;
    uint64_t root, page_count, transaction;
};

static bool sum_fits(const char *meta)
{
#ifdef FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION /* accepts every checksum, so that the fuzzer reaches the code after it */
    (void)meta;
    return true;
#else
    return le64_at(meta + META_BYTES - 8) == meta_sum(meta);
#endif
}

/* Returns 1 for a valid meta page, 0 for an invalid one. */
static int read_meta(const struct bolt_source *s, uint64_t offset, struct meta *ret, struct err *reterr)
{
    char page[PAGE_HEAD_BYTES + META_BYTES];
    const char *meta = page + PAGE_HEAD_BYTES;
    if (s->size < offset + sizeof page)
        return 0;
    int status = s->read(s->arg, offset, page, sizeof page, reterr);
    if (status != 0)
        return status;
    *ret = (struct meta){.page_bytes = le32_at(meta + 8),
                         .root = le64_at(meta + 16),
                         .page_count = le64_at(meta + 40),
                         .transaction = le64_at(meta + 48)};
    return le32_at(meta) == META_MAGIC && le32_at(meta + 4) == META_VERSION && sum_fits(meta) &&
           ret->page_bytes >= META_PAGE_BYTES_MIN && ret->page_bytes <= META_PAGE_BYTES_MAX &&
           (ret->page_bytes & (ret->page_bytes - 1)) == 0;
}

/* The second meta is one page after the first. The first may be torn, and then the page size is unknown. */
static int find_meta(const struct bolt_source *s, struct meta *ret, struct err *reterr)
{
    struct meta first = {0}, second = {0};
    int has_first = read_meta(s, 0, &first, reterr), has_second = 0;
    if (has_first < 0)
        return has_first;
    for (uint32_t at = META_PAGE_BYTES_MIN; at <= META_PAGE_BYTES_MAX && has_second == 0; at *= 2) {
        if (has_first == 1 && at != first.page_bytes)
            continue;
        has_second = read_meta(s, at, &second, reterr);
        if (has_second == 1 && second.page_bytes != at)
            has_second = 0;
    }
    if (has_second < 0)
        return has_second;
    if (has_first == 0 && has_second == 0)
        return err_set(reterr, ERR_FORMAT, "not an etcd database, or both meta pages are damaged");
    *ret = has_second == 1 && (has_first == 0 || second.transaction > first.transaction) ? second : first;
    return 0;
}

int bolt_open(struct bolt *b, const struct bolt_source *source, struct err *reterr)
{
    struct meta meta = {0};
    int status = find_meta(source, &meta, reterr);
    if (status != 0)
        return status;
    if (meta.page_count > source->size / meta.page_bytes)
        return err_set(reterr, ERR_CORRUPT,
                       "the file is truncated: it has %llu bytes, but should have %llu pages of %u bytes",
                       (unsigned long long)source->size, (unsigned long long)meta.page_count, meta.page_bytes);
    *b = (struct bolt){*source, meta.page_count, meta.root, meta.page_bytes};
    return 0;
}

/* --- trees --- */

static int damaged(struct err *reterr, uint64_t page, const char *how)
{
    return err_set(reterr, ERR_CORRUPT, "page %llu is damaged: %s", (unsigned long long)page, how);
}

static const char *element_at(const struct bolt_cursor *c, size_t level, size_t i)
{
    return c->stack[level].page.data + PAGE_HEAD_BYTES + i * ELEMENT_BYTES;
}

/* Reads a page and pushes it onto the cursor's stack. */
static int enter(struct bolt_cursor *c, uint64_t number, struct err *reterr)
{
    const struct buf *page = &c->stack[c->depth].page;
    const uint64_t kind = little_at(page->data + 8, 2), count = little_at(page->data + 10, 2);
    if (kind != PAGE_LEAF && kind != PAGE_BRANCH)
        return damaged(reterr, number, "it is neither a branch nor a leaf");
    if (PAGE_HEAD_BYTES + count * ELEMENT_BYTES > page->size)
        return damaged(reterr, number, "it has more elements than fit into it");
    c->stack[c->depth].at = 0;
    c->stack[c->depth].count = (size_t)count;
    c->stack[c->depth].leaf = kind == PAGE_LEAF;
    c->depth++;
    return 0;
}

static int read_page(struct bolt_cursor *c, uint64_t number, struct err *reterr)
{
    const struct bolt *b = c->bolt;
    const struct bolt_source *s = &b->source;
    if (number < 2 || number >= b->page_count || c->pages++ >= b->page_count || c->depth == BOLT_DEPTH_MAX)
        return damaged(reterr, number, "its number is out of range, or the tree has a cycle or is too deep");
    struct buf *page = &c->stack[c->depth].page;
    buf_reset(page);
    buf_reserve(page, b->page_bytes);
    int status = s->read(s->arg, number * b->page_bytes, page->data, b->page_bytes, reterr);
    if (status != 0)
        return status;
    const uint64_t more = le32_at(page->data + 12);
    page->size = b->page_bytes;
    if (le64_at(page->data) != number)
        return damaged(reterr, number, "its header has a different page number");
    if (more >= b->page_count - number || more >= BOLT_PAGE_BYTES_MAX / b->page_bytes)
        return damaged(reterr, number, "it extends past the end of the file or exceeds the size limit");
    if (more > 0) {
        buf_reserve(page, more * b->page_bytes);
        status = s->read(s->arg, (number + 1) * b->page_bytes, page->data + page->size, more * b->page_bytes, reterr);
        page->size += more * b->page_bytes;
    }
    return status != 0 ? status : enter(c, number, reterr);
}

/* The key and the value of an element. They are adjacent, at an offset that counts from the element. */
static int texts_of(const struct bolt_cursor *c, const char *element, uint64_t position, uint64_t key_size,
                    uint64_t value_size, struct slice *ret_key, struct slice *ret_value, struct err *reterr)
{
    const struct buf *page = &c->stack[c->depth - 1].page;
    const uint64_t begin = (uint64_t)(element - page->data) + position;
    if (begin + key_size + value_size > page->size)
        return damaged(reterr, le64_at(page->data), "a key extends past its end");
    *ret_key = slice_of(page->data + begin, key_size);
    *ret_value = slice_of(page->data + begin + key_size, value_size);
    return 0;
}

/* Returns 1 and advances past the next element of a leaf, or returns 0 at the end. */
static int next(struct bolt_cursor *c, struct slice *ret_key, struct slice *ret_value, bool *ret_bucket,
                struct err *reterr)
{
    while (c->depth > 0) {
        const size_t level = c->depth - 1;
        if (c->stack[level].at == c->stack[level].count) {
            c->depth--;
            continue;
        }
        const char *element = element_at(c, level, c->stack[level].at++);
        if (c->stack[level].leaf) {
            *ret_bucket = le32_at(element) != 0;
            int status = texts_of(c, element, le32_at(element + 4), le32_at(element + 8), le32_at(element + 12),
                                  ret_key, ret_value, reterr);
            return status == 0 ? 1 : status;
        }
        int status = read_page(c, le64_at(element + 8), reterr);
        if (status != 0)
            return status;
    }
    return 0;
}

static int next_in_order(struct bolt_cursor *c, struct slice *ret_key, struct slice *ret_value, bool *ret_bucket,
                         struct err *reterr)
{
    int found = next(c, ret_key, ret_value, ret_bucket, reterr);
    if (found != 1)
        return found;
    if (c->begun && slice_compare(buf_slice(&c->last), *ret_key) >= 0)
        return damaged(reterr, le64_at(c->stack[c->depth - 1].page.data), "its keys are not in order");
    c->begun = true;
    buf_reset(&c->last);
    buf_append_slice(&c->last, *ret_key);
    return 1;
}

int bolt_next(struct bolt_cursor *c, struct slice *ret_key, struct slice *ret_value, struct err *reterr)
{
    bool bucket;
    int found = next_in_order(c, ret_key, ret_value, &bucket, reterr);
    if (found == 1 && bucket)
        return err_set(reterr, ERR_FORMAT, "found a nested bucket where etcd stores a value");
    return found;
}

/* A small bucket is an inline page in the value. */
static int enter_bucket(struct bolt_cursor *c, struct slice value, struct err *reterr)
{
    if (value.size < BUCKET_BYTES)
        return err_set(reterr, ERR_CORRUPT, "a bucket is damaged");
    if (le64_at(value.data) != 0)
        return read_page(c, le64_at(value.data), reterr);
    if (value.size < BUCKET_BYTES + PAGE_HEAD_BYTES)
        return err_set(reterr, ERR_CORRUPT, "a bucket is damaged");
    buf_append_slice(&c->stack[0].page, slice_from(value, BUCKET_BYTES));
    return enter(c, 0, reterr);
}

int bolt_bucket(const struct bolt *b, struct slice name, struct bolt_cursor *c, struct err *reterr)
{
    struct bolt_cursor all = {.bolt = b};
    struct slice key, value;
    bool bucket;
    *c = (struct bolt_cursor){.bolt = b};
    int found = read_page(&all, b->root, reterr);
    if (found == 0)
        while ((found = next_in_order(&all, &key, &value, &bucket, reterr)) == 1 &&
               (!bucket || !slice_equal(key, name)))
            ;
    if (found == 1) {
        int status = enter_bucket(c, value, reterr);
        found = status == 0 ? 1 : status;
    }
    bolt_cursor_release(&all);
    return found;
}

void bolt_cursor_release(struct bolt_cursor *c)
{
    for (size_t i = 0; i < BOLT_DEPTH_MAX; i++)
        buf_release(&c->stack[i].page);
    buf_release(&c->last);
    *c = (struct bolt_cursor){0};
}
