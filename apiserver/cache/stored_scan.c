/* Scans stored JSON; see stored_scan.h. Checks syntax and types in one pass, without a tree. It accepts a subset of
 * what schema.c prints: no white space, fields in table order, and sorted maps. Each scan_ function returns the
 * position after what it has accepted, or NULL. */
#include "common/base.h"

#include "apiserver/cache/stored_scan.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/stored_text.h"
#include "common/env/clock.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

#include <endian.h>

#define DEPTH_MAX (JSON_DEPTH_MAX / 2)
#define INT32_DIGITS 9 /* so many digits always fit */
#define INT64_DIGITS 18

/* The text has a '\0' at its end, which nothing accepts, so no function needs its size. */
struct scan {
    unsigned depth;
    bool has_non_ascii, has_version;
    const struct type *root, *metadata; /* root NULL: a custom resource */
    struct slice kind, api_version, name, namespace;
    struct buf quantity;
};

static const struct field any = {.name = "", .type = FIELD_RAW};

static const char *scan_value(struct scan *s, const char *p, const struct field *f);

static struct slice between_quotes(const char *from, const char *to)
{
    return slice_of(from + 1, (size_t)(to - from) - 2);
}

static const char *scan_word(const char *p, const char *word)
{
    for (; *word != '\0'; word++, p++)
        if (*p != *word)
            return NULL;
    return p;
}

/* Skips words of eight bytes without a quote, backslash, control character or non-ASCII byte. */
static const char *skip_plain(const char *p)
{
    const uint64_t ones = UINT64_MAX / 0xff;
    for (uint64_t w;; p += sizeof w) {
        memcpy(&w, p, sizeof w);
        w = le64toh(w);
        const uint64_t special =
            (w | (w - ones * ' ') | ((w ^ ones * '"') - ones) | ((w ^ ones * '\\') - ones)) & ones * 0x80;
        if (special != 0)
            return p + __builtin_ctzll(special) / 8;
    }
}

static const char *scan_string(struct scan *s, const char *p)
{
    if (*p != '"')
        return NULL;
    while (*(p = skip_plain(p + 1)) != '"') {
        if (*p == '\\' && (p[1] == '"' || p[1] == '\\' || p[1] == 'n' || p[1] == 't' || p[1] == 'r'))
            p++;
        else if ((unsigned char)*p >= 0x80)
            s->has_non_ascii = true;
        else
            return NULL;
    }
    return p + 1;
}

static const char *scan_integer(const char *p, size_t digits_max)
{
    size_t n = 0;
    if (*p == '0')
        return p + 1;
    p += *p == '-';
    while (p[n] >= '0' && p[n] <= '9')
        n++;
    return n > 0 && n <= digits_max && *p != '0' ? p + n : NULL;
}

static bool is_base64(struct slice text)
{
    size_t n = text.size;
    while (n > 0 && n + 2 > text.size && text.data[n - 1] == '=')
        n--;
    return text.size % 4 == 0 &&
           strspn(text.data, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") == n;
}

static bool is_quantity(struct scan *s, const struct field *f, struct slice text)
{
    struct quantity q;
    if (quantity_parse(text, &q, NULL) != 0)
        return false;
    if (f->shape == FIELD_MAP)
        quantity_round_milli(&q);
    buf_reset(&s->quantity);
    quantity_print(q, &s->quantity);
    return slice_equal(text, buf_slice(&s->quantity));
}

static bool is_time(const struct field *f, struct slice text)
{
    char printed[TIME_TEXT_MAX];
    int64_t us;
    if (time_parse(text, &us) != 0)
        return false;
    time_format(us, f->type == FIELD_MICRO_TIME ? 6 : 0, printed);
    return slice_is(text, printed);
}

static const char *scan_formatted(struct scan *s, const char *p, const struct field *f)
{
    const char *end = scan_string(s, p);
    if (end == NULL)
        return NULL;
    const struct slice text = between_quotes(p, end);
    const bool good = f->type == FIELD_BYTES      ? is_base64(text)
                      : f->type == FIELD_QUANTITY ? is_quantity(s, f, text)
                                                  : is_time(f, text);
    return good ? end : NULL;
}

static const char *scan_list(struct scan *s, const char *p, const struct field *f)
{
    if (*p != '[' || ++s->depth > DEPTH_MAX)
        return NULL;
    p = p[1] == ']' ? p + 1 : scan_value(s, p + 1, f);
    while (p != NULL && *p == ',')
        p = scan_value(s, p + 1, f);
    s->depth--;
    return p != NULL && *p == ']' ? p + 1 : NULL;
}

static const char *scan_object(struct scan *s, const char *p, const struct type *t);

/* Sorted keys cannot repeat. Decoding leaves the raw values of built-in kinds as they are, so those need no order. */
static const char *scan_map(struct scan *s, const char *p, const struct field *f)
{
    const bool sorted = f != &any || s->root == NULL;
    struct slice last = {NULL, 0};
    if (*p != '{' || ++s->depth > DEPTH_MAX)
        return NULL;
    p += p[1] == '}';
    for (bool more = *p == '{'; more; more = p != NULL && *p == ',') {
        const char *end = scan_string(s, ++p);
        if (end == NULL || *end != ':')
            return NULL;
        const struct slice key = between_quotes(p, end);
        if ((sorted && last.data != NULL && slice_compare(last, key) >= 0) ||
            (f != &any && memchr(key.data, '\\', key.size) != NULL))
            return NULL;
        last = key;
        p = s->depth == 1 && slice_is(key, "metadata") ? scan_object(s, end + 1, s->metadata)
                                                       : scan_value(s, end + 1, f);
    }
    s->depth--;
    return p != NULL && *p == '}' ? p + 1 : NULL;
}

static const char *scan_any(struct scan *s, const char *p)
{
    switch (*p) {
    case '{': return p[1] == '}' ? p + 2 : scan_map(s, p, &any);
    case '[': return scan_list(s, p, &any);
    case '"': return scan_string(s, p);
    case 't': return scan_word(p, "true");
    case 'f': return scan_word(p, "false");
    case 'n': return scan_word(p, "null");
    default: return scan_integer(p, INT64_DIGITS);
    }
}

static const char *scan_value(struct scan *s, const char *p, const struct field *f)
{
    switch (f->type) {
    case FIELD_STRING:
    case FIELD_DURATION: return scan_string(s, p);
    case FIELD_OBJECT: return scan_object(s, p, f->object);
    case FIELD_BOOL: return scan_word(p, *p == 't' ? "true" : "false");
    case FIELD_INT32: return scan_integer(p, INT32_DIGITS);
    case FIELD_INT64:
    case FIELD_DOUBLE: return scan_integer(p, INT64_DIGITS);
    case FIELD_INT_OR_STRING: return *p == '"' ? scan_string(s, p) : scan_integer(p, INT32_DIGITS);
    case FIELD_BYTES:
    case FIELD_QUANTITY:
    case FIELD_TIME:
    case FIELD_MICRO_TIME: return scan_formatted(s, p, f);
    case FIELD_RAW: return *p == 'n' && f != &any ? NULL : scan_any(s, p);
    default: return NULL;
    }
}

/* Decoding drops most empty values, and prints an absent time, list or map as null if it is always present. */
static const char *scan_field(struct scan *s, const char *p, const struct field *f)
{
    const bool always = (f->flags & FIELD_ALWAYS) != 0, is_one = f->shape == FIELD_ONE;
    if (*p == 'n')
        return always && (!is_one || f->type == FIELD_TIME || f->type == FIELD_MICRO_TIME) ? scan_word(p, "null")
                                                                                           : NULL;
    const char *end = is_one ? scan_value(s, p, f) : f->shape == FIELD_LIST ? scan_list(s, p, f) : scan_map(s, p, f);
    if (end == NULL || (end - p > 2 && *p != 'f'))
        return end;
    const bool empty = !is_one || *p == 'f' || *p == '"' || *p == '[' || (*p == '0' && f->type != FIELD_INT_OR_STRING);
    const bool kept =
        always ? is_one : (f->flags & (FIELD_POINTER | FIELD_ZERO | FIELD_REQUIRED | FIELD_KEEPS_NULL)) != 0;
    return !empty || kept ? end : NULL;
}

static void note_identity(struct scan *s, const struct field *f, struct slice text)
{
    if (strcmp(f->name, s->depth == 1 ? "kind" : "name") == 0)
        *(s->depth == 1 ? &s->kind : &s->name) = text;
    else if (strcmp(f->name, s->depth == 1 ? "apiVersion" : "namespace") == 0)
        *(s->depth == 1 ? &s->api_version : &s->namespace) = text;
    else if (strcmp(f->name, "resourceVersion") == 0)
        s->has_version = true;
}

/* `p` is at the brace `open` or after a member. */
static const char *scan_members(struct scan *s, const char *p, const char *open, const struct type *t)
{
    const bool identifies = s->depth == 1 || (s->depth == 2 && t == s->metadata);
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->name[0] != p[2] && (f->flags & (FIELD_INLINE | FIELD_ALWAYS)) == 0)
            continue;
        const char *end = (p == open || *p == ',') && p[1] == '"' ? scan_word(p + 2, f->name) : NULL;
        if ((f->flags & FIELD_INLINE) != 0) {
            p = scan_members(s, p, open, f->object);
        } else if (end != NULL && end[0] == '"' && end[1] == ':' && f->since != SINCE_DISABLED) {
            p = scan_field(s, end + 2, f);
            if (identifies && p != NULL && end[2] == '"')
                note_identity(s, f, between_quotes(end + 2, p));
        } else if ((f->flags & FIELD_ALWAYS) != 0) {
            return NULL;
        }
        if (p == NULL)
            return NULL;
    }
    return p;
}

static const char *scan_object(struct scan *s, const char *p, const struct type *t)
{
    if (*p != '{' || t->rules != NULL || ++s->depth > DEPTH_MAX)
        return NULL;
    const char *end = scan_members(s, p, p, t);
    s->depth--;
    end = end == p ? p + 1 : end;
    return end != NULL && *end == '}' ? end + 1 : NULL;
}

static bool is_identified(const struct scan *s, const struct kind *k, struct slice key)
{
    char version[API_VERSION_MAX];
    if (key.size == 0 || memchr(key.data, '\\', key.size) != NULL) /* the names still have their escapes */
        return false;
    const struct slice namespace = k->namespaced ? slice_cut(&key, '/') : SLICE("");
    return key.size > 0 && memchr(key.data, '/', key.size) == NULL && (namespace.size > 0) == k->namespaced &&
           slice_equal(key, s->name) && slice_equal(namespace, s->namespace) &&
           (s->root == NULL || (slice_is(s->kind, k->name) && slice_is(s->api_version, kinds_api_version(k, version))));
}

bool stored_is_normal(const struct kind *k, struct slice key, struct slice value)
{
    if (value.size == 0 || stored_text_lacks_escapes(k, value))
        return false;
    k = kinds_stored(k);
    struct scan s = {.root = k->versions == NULL ? k->type : NULL,
                     .metadata = schema_field(kind_namespace.type, SLICE("metadata"))->object};
    SCOPED_TEXT char *text = mem_alloc(value.size + sizeof(uint64_t)); /* skip_plain reads whole words */
    memcpy(text, value.data, value.size);
    memset(text + value.size, 0, sizeof(uint64_t));
    const char *end = s.root != NULL ? scan_object(&s, text, s.root) : scan_map(&s, text, &any);
    const bool normal = end == text + value.size && !s.has_version && is_identified(&s, k, key) &&
                        (!s.has_non_ascii || json_utf8(value));
    buf_release(&s.quantity);
    return normal;
}
