/* Writes the pages of a bbolt database; see writer.h. A level buffers items until the next one would not fit into their
 * page. A branch then holds its last item back, because bbolt requires two children for every branch. */
#include "common/base.h"
#include "common/encoding/bolt/layout.h"
#include "common/encoding/bolt/writer.h"
#include "common/mem.h"

#define FREE_PAGE 2  /* an empty free list */
#define FIRST_PAGE 3 /* the first page of data */
#define LEAF_PAGES_MAX 16

static void item_push(struct bolt_level *l, struct bolt_item item)
{
    ARRAY_GROW(l->items, l->count, l->capacity, 16);
    l->items[l->count++] = item;
}

static void put_element(struct buf *out, const struct bolt_item *i, bool leaf, size_t text)
{
    if (leaf)
        put_little(out, i->page, 4);
    put_little(out, text, 4);
    put_little(out, i->key_size, 4);
    put_little(out, leaf ? i->value_size : i->page, leaf ? 4 : 8);
}

static void put_head(struct buf *out, uint64_t page, enum page_kind kind, size_t count, uint64_t more)
{
    put_little(out, page, 8);
    put_little(out, kind, 2);
    put_little(out, count, 2);
    put_little(out, more, 4);
}

static void fill_page(const struct bolt_writer *w, size_t begin)
{
    const size_t size = w->out->size - begin, rest = (w->page_bytes - size % w->page_bytes) % w->page_bytes;
    buf_reserve(w->out, rest);
    memset(w->out->data + w->out->size, 0, rest);
    w->out->size += rest;
}

/* The texts of the first `n` items are at the start of l->texts. */
static void print_page(const struct bolt_writer *w, const struct bolt_level *l, size_t n, bool leaf, uint64_t page,
                       uint64_t more)
{
    struct buf *out = w->out;
    size_t begin = out->size, texts = 0;
    put_head(out, page, leaf ? PAGE_LEAF : PAGE_BRANCH, n, more);
    for (size_t i = 0; i < n; i++) { /* an offset counts from its element */
        put_element(out, &l->items[i], leaf, (n - i) * ELEMENT_BYTES + texts);
        texts += l->items[i].key_size + l->items[i].value_size;
    }
    buf_append(out, l->texts.data, texts);
    fill_page(w, begin);
}

static void tree_put(struct bolt_writer *w, struct bolt_tree *t, size_t level, struct slice key, struct slice value,
                     uint64_t page);

/* The first `n` items of a level become a page, and an item of the level above. */
static void write_page(struct bolt_writer *w, struct bolt_tree *t, size_t level, size_t n)
{
    struct bolt_level *l = &t->levels[level];
    size_t bytes = PAGE_HEAD_BYTES, texts = 0;
    for (size_t i = 0; i < n; i++) {
        bytes += ELEMENT_BYTES + l->items[i].key_size + l->items[i].value_size;
        texts += l->items[i].key_size + (w->measuring ? 0 : l->items[i].value_size);
    }
    const uint64_t page = w->next_page, pages = (bytes + w->page_bytes - 1) / w->page_bytes;
    w->next_page += pages;
    if (!w->measuring)
        print_page(w, l, n, level == 0, page, pages - 1);
    ASSERT(level + 1 < BOLT_HEIGHT_MAX);
    tree_put(w, t, level + 1, slice_of(l->texts.data, n == 0 ? 0 : l->items[0].key_size), SLICE(""), page);
    buf_consume(&l->texts, texts);
    if (l->count > n)
        memmove(l->items, l->items + n, (l->count - n) * sizeof l->items[0]);
    l->count -= n;
    l->bytes -= bytes - PAGE_HEAD_BYTES;
    l->wrote = true;
}

/* A leaf with values larger than a page takes several values and several pages, so that little space is wasted. */
static bool is_full(const struct bolt_writer *w, const struct bolt_level *l, size_t more, bool leaf)
{
    const size_t size = PAGE_HEAD_BYTES + l->bytes, rest = (w->page_bytes - size % w->page_bytes) % w->page_bytes;
    return more > rest && (!leaf || rest <= size / 8 || size >= LEAF_PAGES_MAX * w->page_bytes);
}

static void tree_put(struct bolt_writer *w, struct bolt_tree *t, size_t level, struct slice key, struct slice value,
                     uint64_t page)
{
    struct bolt_level *l = &t->levels[level];
    const size_t bytes = ELEMENT_BYTES + key.size + value.size, kept = level == 0 ? 0 : 1;
    if (l->count > 2 * kept && is_full(w, l, bytes, level == 0))
        write_page(w, t, level, l->count - kept);
    ASSERT(key.size <= UINT32_MAX && value.size <= UINT32_MAX);
    item_push(l, (struct bolt_item){(uint32_t)key.size, (uint32_t)value.size, page});
    l->bytes += bytes;
    buf_append_slice(&l->texts, key);
    if (!w->measuring)
        buf_append_slice(&l->texts, value);
}

/* Writes the buffered items, empties the tree and returns its root page. */
static uint64_t tree_end(struct bolt_writer *w, struct bolt_tree *t)
{
    size_t level = 0;
    do
        write_page(w, t, level, t->levels[level].count);
    while (t->levels[++level].wrote || t->levels[level].count > 1);
    uint64_t root = t->levels[level].items[0].page;
    for (size_t i = 0; i <= level; i++) {
        t->levels[i].count = t->levels[i].bytes = 0;
        t->levels[i].wrote = false;
        buf_reset(&t->levels[i].texts);
    }
    return root;
}

static void put_meta(struct bolt_writer *w, uint64_t page)
{
    const size_t begin = w->out->size, meta = begin + PAGE_HEAD_BYTES;
    put_head(w->out, page, PAGE_META, 0, 0);
    put_little(w->out, META_MAGIC, 4);
    put_little(w->out, META_VERSION, 4);
    put_little(w->out, w->page_bytes, 8);
    put_little(w->out, w->root_page, 8);
    put_little(w->out, 0, 8);
    put_little(w->out, FREE_PAGE, 8);
    put_little(w->out, w->page_count, 8);
    put_little(w->out, page, 8); /* the transaction */
    put_little(w->out, meta_sum(w->out->data + meta), 8);
    fill_page(w, begin);
}

void bolt_measure(struct bolt_writer *w, size_t page_bytes)
{
    w->page_bytes = page_bytes;
    w->measuring = true;
    w->next_page = FIRST_PAGE;
}

void bolt_put(struct bolt_writer *w, struct slice key, struct slice value)
{
    tree_put(w, &w->bucket, 0, key, value, 0);
}

void bolt_end_bucket(struct bolt_writer *w, struct slice name)
{
    SCOPED(buf_release) struct buf bucket = {0};
    put_little(&bucket, tree_end(w, &w->bucket), 8);
    put_little(&bucket, 0, 8);
    tree_put(w, &w->buckets, 0, name, buf_slice(&bucket), 1);
}

uint64_t bolt_write(struct bolt_writer *w)
{
    ASSERT(w->measuring);
    w->root_page = tree_end(w, &w->buckets);
    w->page_count = w->next_page;
    w->measuring = false;
    w->next_page = FIRST_PAGE;
    put_meta(w, 0);
    put_meta(w, 1);
    const size_t begin = w->out->size;
    put_head(w->out, FREE_PAGE, PAGE_FREE, 0, 0);
    fill_page(w, begin);
    return w->page_count * w->page_bytes;
}

void bolt_end(struct bolt_writer *w)
{
    uint64_t root = tree_end(w, &w->buckets);
    ASSERT(root == w->root_page);
    ASSERT(w->next_page == w->page_count);
}

void bolt_writer_release(struct bolt_writer *w)
{
    for (size_t i = 0; i < BOLT_HEIGHT_MAX; i++) {
        mem_free(w->bucket.levels[i].items);
        buf_release(&w->bucket.levels[i].texts);
        mem_free(w->buckets.levels[i].items);
        buf_release(&w->buckets.levels[i].texts);
    }
    *w = (struct bolt_writer){0};
}
