#include "common/base.h"

#include "common/encoding/json.h"
#include "common/encoding/json_budget.h"
#include "common/encoding/json_kept.h"
#include "common/encoding/json_threads.h"
#include "common/encoding/utf8.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/table_hash.h"

#include <stdio.h>
#include <stdlib.h>

#include <yyjson.h>

#if YYJSON_VERSION_HEX != 0x000A00
#error "common/encoding/json.c is written for yyjson 0.10.0: it edits the library's tags and rings of values directly"
#endif

#define BLOCK_FIRST 2048 /* of a document's memory; each further one is larger, up to BLOCK_MOST */
#define BLOCK_MOST 65536
#define BLOCK_ALIGN 16

/* For the rare or recursive half of a function, so that the common half needs no stack frame. */
#define OUT_OF_LINE __attribute__((noinline))
#define IN_LINE inline __attribute__((always_inline))

struct block {
    struct block *next;
    size_t size;
    _Alignas(BLOCK_ALIGN) char bytes[];
};

/* `struct json` is yyjson's mutable value, never defined here; a document is yyjson's together with the memory that all
 * of it comes from, which is freed whole. Numbers are kept raw. */
struct json_doc {
    yyjson_mut_doc *values; /* NULL until the first is made */
    yyjson_alc memory;
    struct block *blocks;
    size_t used;           /* bytes of the first block */
    struct mem_pool *pool; /* of blocks of its size; NULL: blocks are the heap's, as large as it takes */
    struct work_budget *budget;
    bool is_scratch;
};

#define POOLED_BYTES (MEM_BLOCK_BYTES - offsetof(struct block, bytes))

static size_t rounded(size_t size) { return (size + BLOCK_ALIGN - 1) & ~(size_t)(BLOCK_ALIGN - 1); }

static void charge(struct json_doc *d, size_t size)
{
    (void)work_budget_spend(d->budget, size, d->is_scratch ? 0 : size); /* the job looks between its steps */
}

void json_doc_charge(struct json_doc *d, struct work_budget *b) { d->budget = b; }

struct json_doc *json_doc_new_scratch(void)
{
    struct json_doc *d = json_doc_new();
    d->budget = work_budget_current();
    d->is_scratch = true;
    return d;
}

static struct block *block_new(struct json_doc *d, size_t need)
{
    size_t next = d->blocks == NULL ? BLOCK_FIRST : MIN(MAX(d->blocks->size * 2, (size_t)BLOCK_FIRST), (size_t)BLOCK_MOST);
    bool pooled = d->pool != NULL && need <= POOLED_BYTES;
    size_t size = pooled ? POOLED_BYTES : d->pool != NULL ? need : MAX(next, need);
    struct block *b = pooled ? mem_pool_take(d->pool) : mem_alloc(sizeof *b + size);
    *b = (struct block){.next = d->blocks, .size = size};
    charge(d, size);
    return b;
}

/* For what is parsed, which is often kept for long and never grows: a block of just the size that it takes. */
static void make_room(struct json_doc *d, size_t size)
{
    if (d->pool != NULL || (d->blocks != NULL && d->blocks->size - d->used >= size))
        return;
    struct block *b = mem_alloc(sizeof *b + size);
    *b = (struct block){.next = d->blocks, .size = size};
    charge(d, size);
    d->blocks = b;
    d->used = 0;
}

static void *take(void *context, size_t size)
{
    struct json_doc *d = context;
    size_t need = rounded(size);
    if (d->blocks == NULL || d->blocks->size - d->used < need) {
        d->blocks = block_new(d, need);
        d->used = 0;
    }
    void *memory = d->blocks->bytes + d->used;
    d->used += need;
    return memory;
}

void *json_doc_alloc(struct json_doc *d, size_t size) { return memset(take(d, size), 0, size); }

static void *take_more(void *context, void *memory, size_t old_size, size_t size)
{
    void *moved = take(context, size);
    memcpy(moved, memory, MIN(old_size, size));
    return moved;
}

static void leave(void *context, void *memory) /* all of it goes with the document */
{
    (void)context;
    (void)memory;
}

static yyjson_mut_val *val(const struct json *v) { return (yyjson_mut_val *)(uintptr_t)v; }
static struct json *json(yyjson_mut_val *v) { return (struct json *)v; }

static yyjson_mut_doc *doc(struct json_doc *d)
{
    if (d->values == NULL)
        d->values = yyjson_mut_doc_new(&d->memory);
    if (d->values == NULL)
        PANIC("out of memory for a JSON document");
    return d->values;
}

static struct json *made(yyjson_mut_val *v)
{
    if (v == NULL)
        PANIC("out of memory for a JSON value");
    return json(v);
}

struct json_doc *json_doc_new(void)
{
    struct json_doc *d = NEW(struct json_doc);
    d->memory = (yyjson_alc){take, take_more, leave, d};
    return d;
}

void json_doc_free(struct json_doc *d)
{
    if (JSON_KEPT_CHECKS)
        json_kept_end(d);
    while (d != NULL && d->blocks != NULL) {
        struct block *next = d->blocks->next;
        if (d->pool != NULL && d->blocks->size == POOLED_BYTES)
            mem_pool_give(d->pool, d->blocks);
        else
            mem_free(d->blocks);
        d->blocks = next;
    }
    mem_free(d);
}

struct json_doc *json_doc_new_in(struct mem_pool *pool)
{
    struct json_doc *d = json_doc_new();
    d->pool = pool;
    return d;
}

void json_doc_move(struct json_doc *d, struct mem_pool *pool)
{
    if (d->pool != NULL)
        d->pool = pool;
}

/* --- the index of a large object ---
 *
 * The library's values have no space for an index, so the first key carries it: the key's bytes are moved behind a pointer
 * to the index, and a reserved bit of its tag says so. The table is filled by the first lookup. */

#define UNINDEXED_MEMBERS_MAX 48
#define KEY_HAS_INDEX ((uint64_t)0x80)
_Static_assert((KEY_HAS_INDEX & YYJSON_RESERVED_MASK) == KEY_HAS_INDEX, "the library ignores the bit");

struct slot {
    yyjson_mut_val *key;    /* NULL: free */
    yyjson_mut_val *before; /* the key before it in the ring; not kept up to date for the first key */
};

struct member_index {
    struct json_doc *doc;
    struct slot *slots;
    size_t capacity; /* a power of two, at least twice the number of members while `filled` */
    bool filled;
    bool repeats; /* a key occurs twice; the table has the first */
};

static size_t length(const yyjson_mut_val *v) { return (size_t)(v->tag >> YYJSON_TAG_BIT); }
static struct slice key_text(const yyjson_mut_val *key) { return slice_of(key->uni.str, length(key)); }
static yyjson_mut_val *next_key(const yyjson_mut_val *key) { return key->next->next; }
static yyjson_mut_val *first_key(const yyjson_mut_val *object) { return next_key(object->uni.ptr); }

/* NULL: the object is small. */
static struct member_index *index_of(const yyjson_mut_val *object)
{
    struct member_index *x = NULL;
    if (length(object) > UNINDEXED_MEMBERS_MAX && (first_key(object)->tag & KEY_HAS_INDEX) != 0)
        memcpy(&x, first_key(object)->uni.str - sizeof(void *), sizeof(void *));
    return x;
}

static void index_attach(struct member_index *x, yyjson_mut_val *key)
{
    char *bytes = json_doc_alloc(x->doc, sizeof(void *) + length(key) + 1);
    memcpy(bytes, &x, sizeof(void *));
    key->uni.str = memcpy(bytes + sizeof(void *), key->uni.str, length(key));
    key->tag |= KEY_HAS_INDEX;
}

OUT_OF_LINE static void index_new(struct json_doc *d, yyjson_mut_val *object)
{
    struct member_index *x = json_doc_alloc(d, sizeof *x);
    x->doc = d;
    index_attach(x, first_key(object));
}

static inline void index_if_large(struct json_doc *d, yyjson_mut_val *v)
{
    if (length(v) > UNINDEXED_MEMBERS_MAX && yyjson_mut_is_obj(v))
        index_new(d, v);
}

static size_t home_slot(const struct member_index *x, struct slice key)
{
    return (size_t)table_hash(key) & (x->capacity - 1);
}

/* The slot that has the key, or the free one where it would go. */
static struct slot *slot_of(const struct member_index *x, struct slice key)
{
    size_t at = home_slot(x, key);
    while (x->slots[at].key != NULL && !slice_equal(key_text(x->slots[at].key), key))
        at = (at + 1) & (x->capacity - 1);
    return &x->slots[at];
}

OUT_OF_LINE static void index_put(struct member_index *x, yyjson_mut_val *key, yyjson_mut_val *before)
{
    struct slot *s = slot_of(x, key_text(key));
    if (s->key == NULL)
        *s = (struct slot){key, before};
    else
        x->repeats = true;
}

static void index_fill(struct member_index *x, const yyjson_mut_val *object)
{
    if (x->capacity < 2 * length(object)) {
        for (x->capacity = 1; x->capacity < 3 * length(object);)
            x->capacity *= 2;
        x->slots = take(x->doc, x->capacity * sizeof *x->slots);
    }
    memset(x->slots, 0, x->capacity * sizeof *x->slots);
    x->filled = true;
    x->repeats = false;
    yyjson_mut_val *before = object->uni.ptr;
    for (size_t n = length(object); n > 0; n--, before = next_key(before))
        index_put(x, next_key(before), before);
}

static struct slot *index_find(struct member_index *x, const yyjson_mut_val *object, struct slice key)
{
    if (!x->filled)
        index_fill(x, object);
    return slot_of(x, key);
}

/* Linear probing: later keys that could not take the slot move back into it. */
static void index_free_slot(struct member_index *x, struct slot *s)
{
    const size_t mask = x->capacity - 1;
    size_t hole = (size_t)(s - x->slots);
    for (size_t at = (hole + 1) & mask; x->slots[at].key != NULL; at = (at + 1) & mask)
        if (((at - home_slot(x, key_text(x->slots[at].key))) & mask) >= ((at - hole) & mask)) {
            x->slots[hole] = x->slots[at];
            hole = at;
        }
    x->slots[hole].key = NULL;
}

static inline void add_member(struct json_doc *d, yyjson_mut_val *object, yyjson_mut_val *key, yyjson_mut_val *value)
{
    struct member_index *x = index_of(object);
    yyjson_mut_val *before = object->uni.ptr;
    yyjson_mut_obj_add(object, key, value);
    if (x == NULL)
        index_if_large(d, object);
    else if (x->filled && x->capacity >= 2 * length(object))
        index_put(x, key, before);
    else
        x->filled = false;
}

/* Removes the member that follows the key `before`. */
static void remove_member(yyjson_mut_val *object, yyjson_mut_val *before)
{
    struct member_index *x = index_of(object);
    yyjson_mut_val *key = next_key(before), *after = next_key(key);
    const bool was_first = before == object->uni.ptr;
    before->next->next = after;
    if (key == object->uni.ptr)
        object->uni.ptr = before;
    object->tag -= (uint64_t)1 << YYJSON_TAG_BIT; /* the length; the library's own removal would search the ring */
    if (x == NULL)
        return;
    if (was_first)
        index_attach(x, after);
    x->filled = x->filled && !x->repeats;
    if (x->filled) {
        index_free_slot(x, slot_of(x, key_text(key)));
        slot_of(x, key_text(after))->before = before;
    }
}

/* For a tree that the library has made. */
static void index_tree(struct json_doc *d, struct json *v)
{
    struct json_iterator i = json_iterate(v);
    index_if_large(d, val(v));
    while (json_next(&i))
        index_tree(d, i.value);
}

void json_freeze(const struct json *v)
{
    struct member_index *x = yyjson_mut_is_obj(val(v)) ? index_of(val(v)) : NULL;
    if (x != NULL && !x->filled)
        index_fill(x, val(v));
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        json_freeze(i.value);
}

/* --- parsing --- */

/* Nesting is bounded, so that everything recursive over a value is bounded too. `levels` more are allowed. The parser's
 * values lie one behind the other, those of `v` up to `end`: where they are few, they cannot be deep. */
static bool too_deep(yyjson_val *v, const yyjson_val *end, size_t levels)
{
    if ((size_t)(end - v) <= levels || !yyjson_is_ctn(v))
        return false;
    if (levels == 0)
        return true;
    yyjson_arr_iter elements = yyjson_arr_iter_with(v);
    for (yyjson_val *item; (item = yyjson_arr_iter_next(&elements)) != NULL;)
        if (too_deep(item, elements.cur, levels - 1))
            return true;
    yyjson_obj_iter members = yyjson_obj_iter_with(v);
    for (yyjson_val *key; (key = yyjson_obj_iter_next(&members)) != NULL;)
        if (too_deep(yyjson_obj_iter_get_val(key), members.cur, levels - 1))
            return true;
    return false;
}

/* `text` may be written to and is followed by YYJSON_PADDING_SIZE zeros: the values' strings stay in it. */
static int read_text(struct json_doc *d, char *text, size_t size, yyjson_doc **ret, struct err *reterr)
{
    yyjson_read_err why;
    const yyjson_alc *memory =
        d->pool == NULL ? NULL : &d->memory; /* what lives long shall not keep what it read with */
    yyjson_doc *parsed = yyjson_read_opts(text, size, YYJSON_READ_NUMBER_AS_RAW | YYJSON_READ_INSITU, memory, &why);
    if (parsed == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "invalid JSON at byte %zu: %s", why.pos, why.msg);
    yyjson_val *root = yyjson_doc_get_root(parsed);
    if (too_deep(root, root + yyjson_doc_get_val_count(parsed), JSON_DEPTH_MAX)) {
        yyjson_doc_free(parsed);
        return err_set(reterr, ERR_BAD_REQUEST, "JSON nested deeper than %d levels", JSON_DEPTH_MAX);
    }
    *ret = parsed;
    return 0;
}

static char *text_of_doc(struct json_doc *d, struct slice text)
{
    make_room(d, rounded(text.size + YYJSON_PADDING_SIZE));
    char *copy = take(d, text.size + YYJSON_PADDING_SIZE);
    if (text.size > 0)
        memcpy(copy, text.data, text.size);
    memset(copy + text.size, 0, YYJSON_PADDING_SIZE);
    return copy;
}

/* One more value of the same type and content. A string or the children of a container are shared. */
static inline yyjson_mut_val *value_like(yyjson_mut_doc *in, uint64_t tag, yyjson_val_uni content)
{
    yyjson_mut_val *v = val(made(yyjson_mut_null(in)));
    v->tag = tag;
    v->uni = content;
    return v;
}

static yyjson_mut_val *adopt_container(struct json_doc *d, yyjson_val *v);

static inline yyjson_mut_val *adopt_value(struct json_doc *d, yyjson_val *v)
{
    return yyjson_is_ctn(v) ? adopt_container(d, v) : value_like(d->values, v->tag, v->uni);
}

/* Recurses, which too_deep has made safe. */
OUT_OF_LINE static yyjson_mut_val *adopt_container(struct json_doc *d, yyjson_val *v)
{
    yyjson_mut_doc *in = d->values;
    yyjson_mut_val *to = val(made(yyjson_is_arr(v) ? yyjson_mut_arr(in) : yyjson_mut_obj(in)));
    yyjson_val *key, *item;
    size_t i, n;
    if (yyjson_is_arr(v)) {
        yyjson_arr_foreach(v, i, n, item)
            yyjson_mut_arr_append(to, adopt_value(d, item));
        return to;
    }
    yyjson_obj_foreach(v, i, n, key, item) {
        yyjson_mut_val *value = adopt_value(d, item);
        yyjson_mut_obj_add(to, value_like(in, key->tag, key->uni), value);
    }
    index_if_large(d, to);
    return to;
}

/* The parsed values as mutable ones of `d`, which share their strings. */
static struct json *adopt(struct json_doc *d, yyjson_doc *parsed)
{
    size_t n = yyjson_doc_get_val_count(parsed);
    if (d->values == NULL) /* one value more is the library's own, which takes room for 16 at least */
        make_room(d, rounded(sizeof *d->values) + rounded(MAX(n + 1, (size_t)16) * sizeof(yyjson_mut_val)));
    (void)yyjson_mut_doc_set_val_pool_size(doc(d), MAX(n, (size_t)15)); /* one allocation; fails only on overflow */
    return json(adopt_value(d, yyjson_doc_get_root(parsed)));
}

int json_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    yyjson_doc *parsed = NULL;
    int code = read_text(d, text_of_doc(d, text), text.size, &parsed, reterr);
    if (code != 0)
        return code;
    *ret = adopt(d, parsed);
    if (JSON_KEPT_CHECKS)
        json_kept_parsed(text.data, d, *ret);
    yyjson_doc_free(parsed);
    return 0;
}

int json_check(struct slice text, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    yyjson_doc *parsed = NULL;
    int code = read_text(d, text_of_doc(d, text), text.size, &parsed, reterr);
    if (code == 0)
        yyjson_doc_free(parsed);
    json_doc_free(d);
    return code;
}

static void copy_path(struct json_doc *d, yyjson_val *from, struct slice path, struct json *to)
{
    struct slice key = slice_cut(&path, '.');
    yyjson_val *v = yyjson_obj_getn(from, key.data, key.size);
    struct json *inner;
    if (v == NULL)
        return;
    if (path.data == NULL) {
        struct json *copy = made(yyjson_val_mut_copy(doc(d), v));
        index_tree(d, copy);
        json_set_slice(d, to, key, copy);
        return;
    }
    inner = json_get_slice(to, key);
    if (inner == NULL) {
        inner = json_new_object(d);
        json_set_slice(d, to, key, inner);
    }
    copy_path(d, v, path, inner);
}

int json_parse_paths(struct json_doc *d, struct slice text, const char *const *paths, size_t n, struct json **ret,
                     struct err *reterr)
{
    yyjson_doc *parsed = NULL;
    int code = read_text(d, text_of_doc(d, text), text.size, &parsed, reterr);
    if (code != 0)
        return code;
    struct json *tree = json_new_object(d);
    for (size_t i = 0; i < n; i++)
        copy_path(d, yyjson_doc_get_root(parsed), slice_str(paths[i]), tree);
    yyjson_doc_free(parsed);
    *ret = tree;
    return 0;
}

enum json_type json_type(const struct json *v)
{
    static const uint8_t types[YYJSON_TYPE_MASK + 1] = {
        [YYJSON_TYPE_NONE] = JSON_NONE,  [YYJSON_TYPE_NULL] = JSON_NULL,  [YYJSON_TYPE_BOOL] = JSON_BOOL,
        [YYJSON_TYPE_RAW] = JSON_NUMBER, [YYJSON_TYPE_NUM] = JSON_NUMBER, [YYJSON_TYPE_STR] = JSON_STRING,
        [YYJSON_TYPE_ARR] = JSON_ARRAY,  [YYJSON_TYPE_OBJ] = JSON_OBJECT};
    return (enum json_type)types[yyjson_mut_get_type(val(v))];
}

bool json_bool(const struct json *v, bool fallback)
{
    return yyjson_mut_is_bool(val(v)) ? yyjson_mut_get_bool(val(v)) : fallback;
}

struct slice json_string(const struct json *v)
{
    if (!yyjson_mut_is_str(val(v)))
        return (struct slice){0};
    return slice_of(yyjson_mut_get_str(val(v)), yyjson_mut_get_len(val(v)));
}

struct slice json_number_text(const struct json *v)
{
    if (!yyjson_mut_is_raw(val(v)))
        return (struct slice){0};
    return slice_of(yyjson_mut_get_raw(val(v)), yyjson_mut_get_len(val(v)));
}

#define NUMBER_DIGITS_MAX 400

/* Shifts the decimal digits of number text by its exponent and reads them as an integer. */
static bool number_to_int(struct slice text, int64_t *ret)
{
    char digits[NUMBER_DIGITS_MAX];
    size_t count = 0, at = 0;
    bool negative = text.size > 0 && text.data[0] == '-';
    long point = -1, exponent = 0;
    for (at = negative; at < text.size && text.data[at] != 'e' && text.data[at] != 'E'; at++) {
        if (text.data[at] == '.')
            point = (long)count;
        else if (count == NUMBER_DIGITS_MAX)
            return false;
        else
            digits[count++] = text.data[at];
    }
    if (point < 0)
        point = (long)count;
    if (at < text.size) {
        char tail[24] = {0};
        if (text.size - at - 1 >= sizeof tail)
            return false;
        memcpy(tail, text.data + at + 1, text.size - at - 1);
        exponent = strtol(tail, NULL, 10);
    }
    bool zero = true;
    for (size_t i = 0; i < count; i++)
        zero = zero && digits[i] == '0';
    if (zero) {
        *ret = 0;
        return true;
    }
    if (exponent > NUMBER_DIGITS_MAX || exponent < -NUMBER_DIGITS_MAX)
        return false;
    point += exponent;
    int64_t v = 0;
    for (long i = 0; i < MAX(point, (long)count); i++) {
        int digit = i < (long)count ? digits[i] - '0' : 0;
        if (i >= point) {
            if (digit != 0)
                return false;
            continue;
        }
        if (__builtin_mul_overflow(v, 10, &v) || __builtin_sub_overflow(v, digit, &v))
            return false;
    }
    if (!negative && v == INT64_MIN)
        return false;
    *ret = negative ? v : -v;
    return true;
}

/* Nearly every number is a few digits and nothing else. */
static bool digits_to_int(struct slice text, int64_t *ret)
{
    int64_t v = 0;
    if (text.size > 18)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        v = v * 10 + (text.data[i] - '0');
    }
    *ret = v;
    return true;
}

bool json_int(const struct json *v, int64_t *ret)
{
    struct slice text = json_number_text(v);
    return text.data != NULL && (digits_to_int(text, ret) || number_to_int(text, ret));
}

int64_t json_int_or(const struct json *v, int64_t fallback)
{
    int64_t i;
    return json_int(v, &i) ? i : fallback;
}

size_t json_size(const struct json *v)
{
    return yyjson_mut_is_ctn(val(v)) ? yyjson_mut_get_len(val(v)) : 0;
}

/* Equality of `size` bytes, at least one. Keys are short: two words that may overlap cover most. */
static inline bool same_bytes(const char *a, const char *b, size_t size)
{
    if (size < 4)
        return a[0] == b[0] && a[size / 2] == b[size / 2] && a[size - 1] == b[size - 1];
    if (size < 8)
        return memcmp(a, b, 4) == 0 && memcmp(a + size - 4, b + size - 4, 4) == 0;
    for (size_t at = 0; at + 8 < size; at += 8)
        if (memcmp(a + at, b + at, 8) != 0)
            return false;
    return memcmp(a + size - 8, b + size - 8, 8) == 0;
}

static IN_LINE yyjson_mut_val *key_search(const yyjson_mut_val *object, struct slice key)
{
    yyjson_mut_val *at = object->uni.ptr;
    for (size_t left = length(object); left > 0; left--) {
        at = next_key(at);
        if (length(at) == key.size && (key.size == 0 || same_bytes(at->uni.str, key.data, key.size)))
            return at;
    }
    return NULL;
}

OUT_OF_LINE static yyjson_mut_val *key_of_large(const yyjson_mut_val *object, struct slice key)
{
    struct member_index *x = index_of(object);
    return x == NULL ? key_search(object, key) : index_find(x, object, key)->key;
}

/* The member's value follows its key in the ring. */
static inline yyjson_mut_val *key_of(const struct json *object, struct slice key)
{
    if (!yyjson_mut_is_obj(val(object)) || key.data == NULL)
        return NULL;
    return length(val(object)) > UNINDEXED_MEMBERS_MAX ? key_of_large(val(object), key) : key_search(val(object), key);
}

static inline struct json *member_of(const struct json *object, struct slice key)
{
    const yyjson_mut_val *found = key_of(object, key);
    return found == NULL ? NULL : json(found->next);
}

struct json *json_get_slice(const struct json *object, struct slice key)
{
    struct json *value = member_of(object, key);
    if (JSON_KEPT_CHECKS && value == NULL && json_type(object) == JSON_OBJECT && key.data != NULL)
        json_kept_check(object, key);
    return value;
}

struct json *json_at(const struct json *v, const char *path)
{
    while (path != NULL && v != NULL) {
        const char *end = strchrnul(path, '.');
        const struct json *parent = v;
        v = json_get_slice(v, slice_of(path, (size_t)(end - path)));
        if (JSON_KEPT_CHECKS && v == NULL && *end == '.')
            json_kept_check(parent, slice_str(path));
        path = *end == '.' ? end + 1 : NULL;
    }
    return json(val(v));
}

struct slice json_string_at(const struct json *v, const char *path) { return json_string(json_at(v, path)); }
int64_t json_int_at(const struct json *v, const char *path, int64_t fallback)
{
    return json_int_or(json_at(v, path), fallback);
}
bool json_bool_at(const struct json *v, const char *path, bool fallback)
{
    return json_bool(json_at(v, path), fallback);
}

struct json_iterator json_iterate(const struct json *v)
{
    struct json_iterator i = {.container = json(val(v)), .limit = json_size(v)};
    if (i.limit > 0)
        i.current = val(v)->uni.ptr;
    return i;
}

bool json_next(struct json_iterator *i)
{
    if (i->position >= i->limit)
        return false;
    yyjson_mut_val *at = i->current;
    i->position++;
    i->previous = at;
    if (yyjson_mut_is_arr(val(i->container))) {
        i->current = at->next;
        i->value = json(at->next);
        return true;
    }
    at = next_key(at);
    i->current = at;
    i->key = key_text(at);
    i->value = json(at->next);
    return true;
}

void json_iterator_remove(struct json_iterator *i)
{
    ASSERT(i->position > 0);
    if (json_type(i->container) == JSON_ARRAY) {
        yyjson_mut_arr_iter it = {i->position, i->limit, i->current, i->previous, val(i->container)};
        yyjson_mut_arr_iter_remove(&it);
        i->current = it.pre; /* not what it says, by which the next element would be passed over */
        i->previous = it.pre;
        i->limit = it.max;
        i->position = it.idx;
        return;
    }
    remove_member(val(i->container), i->previous);
    i->current = i->previous;
    i->limit--;
    i->position--;
}

struct json *json_element(const struct json *array, size_t index)
{
    return json(yyjson_mut_arr_get(val(array), index));
}

struct json *json_new_null(struct json_doc *d) { return made(yyjson_mut_null(doc(d))); }
struct json *json_new_bool(struct json_doc *d, bool v) { return made(yyjson_mut_bool(doc(d), v)); }
struct json *json_new_array(struct json_doc *d) { return made(yyjson_mut_arr(doc(d))); }
struct json *json_new_object(struct json_doc *d) { return made(yyjson_mut_obj(doc(d))); }

struct json *json_new_number(struct json_doc *d, struct slice text)
{
    return made(yyjson_mut_rawncpy(doc(d), text.data, text.size));
}

struct json *json_new_int(struct json_doc *d, int64_t v)
{
    char room[DECIMAL_TEXT_SIZE];
    return json_new_number(d, decimal_text(v, room));
}

/* Length of the UTF-8 sequence at the front of `s`, 0 when it is none (RFC 3629: no overlong forms, no surrogates). */
static size_t utf8_length(struct slice s)
{
    const uint8_t *p = (const uint8_t *)s.data;
    if (p[0] < 0x80)
        return 1;
    size_t n = p[0] >= 0xc2 && p[0] <= 0xdf   ? 2
               : p[0] >= 0xe0 && p[0] <= 0xef ? 3
               : p[0] >= 0xf0 && p[0] <= 0xf4 ? 4
                                              : 0;
    if (n == 0 || s.size < n)
        return 0;
    for (size_t i = 1; i < n; i++)
        if (!utf8_continues(s.data[i]))
            return 0;
    if ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] > 0x9f) || (p[0] == 0xf0 && p[1] < 0x90) ||
        (p[0] == 0xf4 && p[1] > 0x8f))
        return 0;
    return n;
}

static inline bool is_ascii(struct slice s)
{
    uint64_t bits = 0, word;
    uint32_t first, last;
    if (s.size < sizeof first)
        return s.size == 0 || ((s.data[0] | s.data[s.size / 2] | s.data[s.size - 1]) & 0x80) == 0;
    if (s.size < sizeof word) {
        memcpy(&first, s.data, sizeof first);
        memcpy(&last, s.data + s.size - sizeof last, sizeof last);
        return ((first | last) & 0x80808080u) == 0;
    }
    for (size_t at = 0; at + sizeof word < s.size; at += sizeof word) {
        memcpy(&word, s.data + at, sizeof word);
        bits |= word;
    }
    memcpy(&word, s.data + s.size - sizeof word, sizeof word); /* the last one overlaps */
    return ((bits | word) & 0x8080808080808080u) == 0;
}

bool json_utf8(struct slice s)
{
    if (is_ascii(s))
        return true;
    for (size_t n; s.size > 0; s = slice_from(s, n))
        if ((n = utf8_length(s)) == 0)
            return false;
    return true;
}

/* Appends `s` with every invalid byte replaced by U+FFFD; false (and nothing appended) when it is valid as it is. */
static bool utf8_repair(struct slice s, struct buf *out)
{
    size_t at = 0, n;
    while (at < s.size && (n = utf8_length(slice_from(s, at))) != 0)
        at += n;
    if (at >= s.size)
        return false;
    buf_append(out, s.data, at);
    while (at < s.size) {
        n = utf8_length(slice_from(s, at));
        if (n == 0)
            buf_append_str(out, "\xef\xbf\xbd");
        else
            buf_append(out, s.data + at, n);
        at += MAX(n, (size_t)1);
    }
    return true;
}

OUT_OF_LINE static struct json *new_repaired_string(struct json_doc *d, struct slice v)
{
    struct buf repaired = {0};
    if (utf8_repair(v, &repaired))
        v = buf_slice(&repaired);
    struct json *made_string = made(yyjson_mut_strncpy(doc(d), v.data, v.size));
    buf_release(&repaired);
    return made_string;
}

struct json *json_new_string(struct json_doc *d, struct slice v)
{
    return is_ascii(v) ? made(yyjson_mut_strncpy(doc(d), v.size == 0 ? "" : v.data, v.size)) : new_repaired_string(d, v);
}

struct json *json_new_str(struct json_doc *d, const char *v) { return json_new_string(d, slice_str(v)); }

static yyjson_mut_val *duplicate_container(struct json_doc *d, yyjson_mut_val *v, bool whole);

/* `whole`: strings are copied, too. The tag is kept: it tells the writer which strings need no escapes. */
static IN_LINE yyjson_mut_val *duplicate_scalar(yyjson_mut_doc *in, yyjson_mut_val *v, bool whole)
{
    if (!whole || !(yyjson_mut_is_str(v) || yyjson_mut_is_raw(v)))
        return value_like(in, v->tag & ~KEY_HAS_INDEX, v->uni);
    yyjson_mut_val *copy = val(made(yyjson_mut_strncpy(in, v->uni.str, length(v))));
    copy->tag = v->tag & ~KEY_HAS_INDEX;
    return copy;
}

static IN_LINE yyjson_mut_val *duplicate(struct json_doc *d, yyjson_mut_val *v, bool whole)
{
    return yyjson_mut_is_ctn(v) ? duplicate_container(d, v, whole) : duplicate_scalar(doc(d), v, whole);
}

OUT_OF_LINE static yyjson_mut_val *duplicate_container(struct json_doc *d, yyjson_mut_val *v, bool whole)
{
    yyjson_mut_doc *in = doc(d);
    yyjson_mut_val *to = val(made(yyjson_mut_is_arr(v) ? yyjson_mut_arr(in) : yyjson_mut_obj(in)));
    yyjson_mut_val *key, *item;
    size_t i, n;
    if (yyjson_mut_is_arr(v)) {
        yyjson_mut_arr_foreach(v, i, n, item)
            yyjson_mut_arr_append(to, duplicate(d, item, whole));
        return to;
    }
    yyjson_mut_obj_foreach(v, i, n, key, item) {
        yyjson_mut_val *value = duplicate(d, item, whole);
        yyjson_mut_obj_add(to, duplicate_scalar(in, key, whole), value);
    }
    index_if_large(d, to);
    return to;
}

struct json *json_copy(struct json_doc *d, const struct json *v) { return v == NULL ? NULL : json(duplicate(d, val(v), true)); }
struct json *json_share(struct json_doc *d, const struct json *v) { return v == NULL ? NULL : json(duplicate(d, val(v), false)); }

struct json *json_alias(struct json_doc *d, const struct json *v)
{
    return json(value_like(doc(d), val(v)->tag, val(v)->uni));
}

void json_set_slice(struct json_doc *d, struct json *object, struct slice key, struct json *value)
{
    ASSERT(json_type(object) == JSON_OBJECT);
    ASSERT(value != NULL);
    yyjson_mut_val *found = key_of(object, key);
    if (found == NULL) {
        add_member(d, val(object), val(json_new_string(d, key)), val(value));
        return;
    }

    /* The value itself takes the place, as in a new member, because the caller may go on to fill it. */
    val(value)->next = next_key(found);
    found->next = val(value);
}

void json_add_slice(struct json_doc *d, struct json *object, struct slice key, struct json *value)
{
    ASSERT(json_type(object) == JSON_OBJECT);
    ASSERT(value != NULL);
    add_member(d, val(object), val(json_new_string(d, key)), val(value));
}

void json_set(struct json_doc *d, struct json *object, const char *key, struct json *value)
{
    json_set_slice(d, object, slice_str(key), value);
}

void json_add_named(struct json_doc *d, struct json *object, const char *key, size_t size, struct json *value)
{
    ASSERT(json_type(object) == JSON_OBJECT);
    ASSERT(value != NULL);
    add_member(d, val(object), val(made(yyjson_mut_strn(doc(d), key, size))), val(value));
}

void json_set_str(struct json_doc *d, struct json *object, const char *key, const char *value)
{
    json_set(d, object, key, json_new_str(d, value));
}

void json_set_string(struct json_doc *d, struct json *object, const char *key, struct slice value)
{
    json_set(d, object, key, json_new_string(d, value));
}

void json_set_int(struct json_doc *d, struct json *object, const char *key, int64_t value)
{
    json_set(d, object, key, json_new_int(d, value));
}

void json_set_bool(struct json_doc *d, struct json *object, const char *key, bool value)
{
    json_set(d, object, key, json_new_bool(d, value));
}

struct json *json_ensure_object(struct json_doc *d, struct json *object, const char *path)
{
    struct slice rest = slice_str(path);
    struct json *at = object;
    while (rest.data != NULL) {
        struct slice key = slice_cut(&rest, '.');
        struct json *next = json_get_slice(at, key);
        if (json_type(next) != JSON_OBJECT) {
            next = json_new_object(d);
            json_set_slice(d, at, key, next);
        }
        at = next;
    }
    return at;
}

bool json_remove_slice(struct json *object, struct slice key)
{
    const size_t size = json_size(object);
    if (json_get_slice(object, key) == NULL)
        return false;
    struct member_index *x = index_of(val(object));
    if (x != NULL && !x->repeats) {
        const struct slot *s = slot_of(x, key);
        remove_member(val(object), s->key == first_key(val(object)) ? val(object)->uni.ptr : s->before);
        return true;
    }
    struct json_iterator i = json_iterate(object);
    while (json_next(&i))
        if (slice_equal(i.key, key))
            json_iterator_remove(&i);
    return json_size(object) < size;
}

bool json_remove(struct json *object, const char *key) { return json_remove_slice(object, slice_str(key)); }

void json_append(struct json *array, struct json *value)
{
    ASSERT(json_type(array) == JSON_ARRAY);
    ASSERT(value != NULL);
    yyjson_mut_arr_append(val(array), val(value));
}

void json_insert(struct json *array, size_t index, struct json *value)
{
    ASSERT(index <= json_size(array));
    yyjson_mut_arr_insert(val(array), val(value), index);
}

void json_remove_element(struct json *array, size_t index) { (void)yyjson_mut_arr_remove(val(array), index); }

void json_replace_element(struct json *array, size_t index, struct json *value)
{
    ASSERT(index < json_size(array));
    (void)yyjson_mut_arr_replace(val(array), index, val(value));
}

static bool numbers_equal(const struct json *a, const struct json *b)
{
    int64_t x, y;
    if (json_int(a, &x) && json_int(b, &y))
        return x == y;
    return slice_equal(json_number_text(a), json_number_text(b));
}

static bool equal_values(const struct json *a, const struct json *b);

static bool arrays_equal(const struct json *a, const struct json *b)
{
    struct json_iterator i = json_iterate(a), j = json_iterate(b);
    while (json_next(&i) && json_next(&j))
        if (!equal_values(i.value, j.value))
            return false;
    return true;
}

static bool objects_equal(const struct json *a, const struct json *b)
{
    struct json_iterator i = json_iterate(a), j = json_iterate(b);
    bool level = true, equal = true; /* level: in one order so far, so nothing has to be looked up */
    while (equal && json_next(&i)) {
        level = level && json_next(&j) && slice_equal(i.key, j.key);
        const struct json *other = level ? j.value : json_get_slice(b, i.key);
        equal = other != NULL && equal_values(i.value, other);
    }
    return equal;
}

static size_t depth(const yyjson_mut_val *v)
{
    size_t deepest = 0,
           n = yyjson_mut_is_ctn((void *)(uintptr_t)v) ? length(v) : 0;
    bool members = yyjson_mut_is_obj((void *)(uintptr_t)v);
    const yyjson_mut_val *at =
        n == 0 ? NULL : v->uni.ptr; /* the last key or element; the rings' order does not matter */
    for (size_t i = 0; i < n; i++, at = at->next) {
        if (members)
            at = at->next;
        size_t below = yyjson_mut_is_ctn((void *)(uintptr_t)at) ? depth(at) : 0;
        deepest = MAX(deepest, below);
    }
    return yyjson_mut_is_ctn((void *)(uintptr_t)v) ? deepest + 1 : 0;
}

size_t json_depth(const struct json *v) { return v == NULL ? 0 : depth(val(v)); }

static bool same_children(const yyjson_mut_val *a, const yyjson_mut_val *b);

static inline bool same(const yyjson_mut_val *a, const yyjson_mut_val *b)
{
    const uint8_t type = yyjson_mut_get_type((void *)(uintptr_t)a);
    const size_t n = length(a);
    if (type != yyjson_mut_get_type((void *)(uintptr_t)b) || n != length(b))
        return false;
    if (type == YYJSON_TYPE_STR || type == YYJSON_TYPE_RAW)
        return a->uni.str == b->uni.str || memcmp(a->uni.str, b->uni.str, n) == 0; /* shared ones are the same bytes */
    if (type == YYJSON_TYPE_NUM)
        return a->tag == b->tag && a->uni.u64 == b->uni.u64;
    if (type != YYJSON_TYPE_ARR && type != YYJSON_TYPE_OBJ)
        return a->tag == b->tag;
    return n == 0 || a->uni.ptr == b->uni.ptr /* json_alias */ || same_children(a, b);
}

/* Of two containers of one type and size. The rings end at `uni.ptr`: the last element, or the last key, whose value is
 * the ring's end. */
OUT_OF_LINE static bool same_children(const yyjson_mut_val *a, const yyjson_mut_val *b)
{
    const yyjson_mut_val *x = a->uni.ptr, *y = b->uni.ptr;
    for (size_t i = yyjson_mut_is_obj((void *)(uintptr_t)a) ? 2 * length(a) : length(a); i > 0; i--, x = x->next, y = y->next)
        if (!same(x, y))
            return false;
    return true;
}

bool json_same(const struct json *a, const struct json *b) { return a == b || (a != NULL && b != NULL && same(val(a), val(b))); }

static bool equal_values(const struct json *a, const struct json *b)
{
    enum json_type type = json_type(a);
    if (type != json_type(b) || json_size(a) != json_size(b))
        return false;
    switch (type) {
    case JSON_BOOL: return json_bool(a, false) == json_bool(b, false);
    case JSON_NUMBER: return numbers_equal(a, b);
    case JSON_STRING: return slice_equal(json_string(a), json_string(b));
    case JSON_ARRAY: return arrays_equal(a, b);
    case JSON_OBJECT: return objects_equal(a, b);
    default: return true;
    }
}

/* What is compared has mostly been made of one another, and is the same. */
bool json_equal(const struct json *a, const struct json *b) { return json_same(a, b) || equal_values(a, b); }

/* The first key that stood before. */
static bool repeated_key(const struct json *object, struct slice *ret)
{
    struct json_iterator i = json_iterate(object);
    bool found = false;
    while (!found && json_next(&i)) {
        found = json_get_slice(object, i.key) != i.value;
        *ret = i.key;
    }
    return found;
}

/* The path is written on the way back, from its end: nearly always there is none to write. */
static bool find_duplicate(const struct json *v, struct buf *ret_path)
{
    bool array = json_type(v) == JSON_ARRAY;
    struct slice key;
    struct buf step = {0};
    if (!array && json_type(v) != JSON_OBJECT)
        return false;
    bool found = !array && repeated_key(v, &key);
    if (found)
        buf_printf(&step, ".%.*s", SLICE_ARGS(key));
    struct json_iterator i = json_iterate(v);
    while (!found && json_next(&i)) {
        found = find_duplicate(i.value, ret_path);
        if (found && array)
            buf_printf(&step, "[%zu]", i.position - 1);
        else if (found)
            buf_printf(&step, ".%.*s", SLICE_ARGS(i.key));
    }
    if (found) {
        buf_append_slice(&step, buf_slice(ret_path));
        buf_reset(ret_path);
        buf_append_slice(ret_path, buf_slice(&step));
    }
    buf_release(&step);
    return found;
}

bool json_duplicate(const struct json *v, struct buf *ret_path)
{
    bool found = find_duplicate(v, ret_path);
    if (found && ret_path->data[0] == '.')
        buf_consume(ret_path, 1);
    return found;
}

struct telling {
    void (*tell)(void *arg, const char *path);
    void *arg;
    struct buf path;
};

static void tell_duplicates(struct telling *t, const struct json *v)
{
    bool array = json_type(v) == JSON_ARRAY;
    struct map seen = {0};
    struct slice key;
    if (!array && json_type(v) != JSON_OBJECT)
        return;
    bool repeats = !array && repeated_key(v, &key);
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = t->path.size;
        if (array)
            buf_printf(&t->path, "[%zu]", i.position - 1);
        else
            buf_printf(&t->path, "%s%.*s", mark == 0 ? "" : ".", SLICE_ARGS(i.key));
        if (repeats && map_put(&seen, i.key, map_get(&seen, i.key) == NULL ? (void *)&seen : t) == &seen)
            t->tell(t->arg, t->path.data);
        tell_duplicates(t, i.value);
        t->path.size = mark;
        t->path.data[mark] = '\0';
    }
    map_release(&seen);
}

void json_duplicates(const struct json *v, void (*tell)(void *arg, const char *path), void *arg)
{
    struct telling t = {tell, arg, {0}};
    buf_append(&t.path, "", 0);
    tell_duplicates(&t, v);
    buf_release(&t.path);
}

/* A value, and the ones before it under the same key whose members it adds to. */
struct joined {
    const struct json *value;
    struct joined *before;
};

static struct json *join_one(struct json_doc *d, const struct joined *j, bool merges);

/* Every member of the objects in turn, the oldest first, grouped by key: each is looked at once. */
static struct json *join_objects(struct json_doc *d, const struct joined *j, bool merges)
{
    size_t objects = 0, members = 0, at = 0;
    for (const struct joined *x = j; x != NULL; x = x->before) {
        objects++;
        members += json_size(x->value);
    }
    const struct json **order = mem_alloc(objects * sizeof *order);
    struct joined *list = mem_alloc(MAX(members, (size_t)1) * sizeof *list);
    struct map by_key = {0};
    for (const struct joined *x = j; x != NULL; x = x->before)
        order[--objects] = x->value;
    for (; at < members; objects++) {
        struct json_iterator i = json_iterate(order[objects]);
        while (json_next(&i)) {
            struct joined *m = &list[at++], *before = map_put(&by_key, i.key, m);
            bool adds = merges && before != NULL && json_type(before->value) == JSON_OBJECT &&
                        json_type(i.value) == JSON_OBJECT;
            *m = (struct joined){i.value, adds ? before : NULL};
        }
    }
    struct json *out = json_new_object(d);
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&by_key, &i)) != NULL;)
        json_add_slice(d, out, map_key(e), join_one(d, e->value, merges));
    map_release(&by_key);
    mem_free(list);
    mem_free(order);
    return out;
}

static struct json *join_one(struct json_doc *d, const struct joined *j, bool merges)
{
    if (json_type(j->value) == JSON_OBJECT)
        return join_objects(d, j, merges);
    if (json_type(j->value) != JSON_ARRAY)
        return json_copy(d, j->value);
    struct json *out = json_new_array(d);
    struct json_iterator i = json_iterate(j->value);
    while (json_next(&i))
        json_append(out, join_one(d, &(struct joined){i.value, NULL}, merges));
    return out;
}

struct json *json_last_of_each(struct json_doc *d, const struct json *v, bool merges)
{
    return join_one(d, &(struct joined){v, NULL}, merges);
}

/* The writer's memory is the room behind what the buffer holds, so that what it writes is in its place. */
static void *room(void *out, size_t size)
{
    struct buf *b = out;
    buf_reserve(b, size);
    return b->data + b->size;
}

/* Reallocation keeps all of the old memory, what was not appended yet included. */
static void *more_room(void *out, void *was, size_t old_size, size_t size)
{
    (void)was; /* where `room` said */
    (void)old_size;
    return room(out, size);
}

static void no_free(void *out, void *memory)
{
    (void)out;
    (void)memory;
}

void json_print(const struct json *v, struct buf *out)
{
    size_t size;
    yyjson_write_err why;
    const yyjson_alc in_place = {room, more_room, no_free, out};
    if (yyjson_mut_val_write_opts(val(v), YYJSON_WRITE_NOFLAG, &in_place, &size, &why) == NULL)
        PANIC("cannot print a JSON value: %s", why.msg);
    out->size += size;
    out->data[out->size] = '\0';
}

static void new_line(struct buf *out, unsigned depth) { buf_printf(out, "\n%*s", (int)(2 * depth), ""); }

/* Not the library's own: that leaves numbers in arrays, which keep their text, without indentation. The depth is the
 * parser's. */
static void print_deep(const struct json *v, unsigned depth, struct buf *out)
{
    bool object = json_type(v) == JSON_OBJECT;
    if ((!object && json_type(v) != JSON_ARRAY) || json_size(v) == 0) {
        json_print(v, out);
        return;
    }
    buf_append_char(out, object ? '{' : '[');
    struct json_iterator i = json_iterate(v);
    for (bool first = true; json_next(&i); first = false) {
        if (!first)
            buf_append_char(out, ',');
        new_line(out, depth + 1);
        if (object) {
            json_print_string(i.key, out);
            buf_append_str(out, ": ");
        }
        print_deep(i.value, depth + 1, out);
    }
    new_line(out, depth);
    buf_append_char(out, object ? '}' : ']');
}

void json_print_pretty(const struct json *v, struct buf *out) { print_deep(v, 0, out); }

void json_print_string(struct slice s, struct buf *out)
{
    struct buf repaired = {0};
    if (!is_ascii(s) && utf8_repair(s, &repaired))
        s = buf_slice(&repaired);
    size_t done = 0;
    buf_append_char(out, '"');
    for (size_t i = 0; i < s.size; i++) {
        unsigned char c = (unsigned char)s.data[i];
        if (c != '"' && c != '\\' && c >= 0x20)
            continue;
        buf_append(out, s.data + done, i - done);
        done = i + 1;
        if (c == '\n')
            buf_append_str(out, "\\n");
        else
            buf_printf(out, c < 0x20 ? "\\u%04x" : "\\%c", c);
    }
    buf_append_slice(out, slice_from(s, done));
    buf_append_char(out, '"');
    buf_release(&repaired);
}
