/* Writes reduced copies of objects; see reduce.h. */
#include "common/base.h"

#include "common/kube/client/reduce.h"

#include "common/encoding/compressor.h"
#include "common/encoding/json_kept.h"
#include "common/encoding/json_scan.h"
#include "common/kube/object.h"

struct reduce_source {
    const struct reduction *table;
    const struct slice *values; /* by field */
    unsigned inherited;         /* traits */
};

struct slice reduce_value(const struct reduce_source *s, const char *path)
{
    for (size_t i = 0; i < s->table->count; i++)
        if (s->table->fields[i].path == path) /* compilers merge equal literals, but need not */
            return s->values[i];
    for (size_t i = 0; i < s->table->count; i++)
        if (strcmp(s->table->fields[i].path, path) == 0)
            return s->values[i];
    PANIC("the reduction has no field %s", path);
}

bool reduce_contains(const struct reduce_source *s, const char *path, const char *text)
{
    const struct slice value = reduce_value(s, path);
    return value.size > 0 && memmem(value.data, value.size, text, strlen(text)) != NULL;
}

bool reduce_inherits(const struct reduce_source *s, unsigned trait) { return (s->inherited & trait) != 0; }

/* --- writing: every value is followed by a comma, which the closing bracket replaces --- */

static void close_with(char bracket, struct buf *out)
{
    if (out->data[out->size - 1] == ',')
        out->data[out->size - 1] = bracket;
    else
        buf_append_char(out, bracket);
}

/* Appends "NAME":VALUE and one more character. */
static void put_member(struct slice name, struct slice value, char last, struct buf *out)
{
    buf_reserve(out, name.size + value.size + 4);
    char *at = out->data + out->size;
    *at++ = '"';
    at = mempcpy(at, name.data, name.size);
    *at++ = '"';
    *at++ = ':';
    at = mempcpy(at, value.data, value.size);
    *at++ = last;
    out->size = (size_t)(at - out->data);
}

/* Closes and opens objects to get from one parent, such as "spec.resources.", to another. */
static void change_parent(struct slice from, struct slice to, struct buf *out)
{
    size_t shared = 0;
    for (size_t i = 0; i < from.size && i < to.size && from.data[i] == to.data[i]; i++)
        shared = from.data[i] == '.' ? i + 1 : shared;
    for (size_t i = shared; i < from.size; i++)
        if (from.data[i] == '.') {
            close_with('}', out);
            buf_append_char(out, ',');
        }
    for (struct slice rest = slice_from(to, shared); rest.size > 0;)
        put_member(slice_cut(&rest, '.'), SLICE(""), '{', out);
}

static bool put_object(const struct reduction *d, struct slice json, unsigned traits, struct buf *out);

/* These return false if nothing is kept. */
static bool put_elements(const struct reduction *d, struct slice list, unsigned traits, struct buf *out)
{
    struct slice one;
    buf_append_char(out, '[');
    const size_t before = out->size;
    for (size_t at = 0; json_pick_element(list, &at, &one);)
        if (put_object(d, one, traits, out))
            buf_append_char(out, ',');
    close_with(']', out);
    return out->size > before + 1;
}

static bool put_keys(const char *const *keys, struct slice map, struct buf *out)
{
    struct slice name, value;
    buf_append_char(out, '{');
    const size_t before = out->size;
    for (size_t at = 0; json_pick_member(map, &at, &name, &value);)
        for (const char *const *key = keys; *key != NULL; key++)
            if (slice_is(json_unquoted(name), *key))
                put_member(json_unquoted(name), value, ',', out);
    close_with('}', out);
    return out->size > before + 1;
}

static void put_reduced(const struct reduce_source *s, size_t field, struct slice name, unsigned traits,
                        struct buf *out)
{
    const struct reduce_field *f = &s->table->fields[field];
    const struct slice value = s->values[field];
    const size_t before = out->size;
    bool kept = true;
    put_member(name, SLICE(""), '\0', out);
    out->size--;
    if (f->write != NULL)
        f->write(s, value, out);
    else if (f->keys != NULL)
        kept = put_keys(f->keys, value, out);
    else
        kept = (value.data[0] == '[' ? put_elements : put_object)(f->of, value, traits, out);
    if (kept)
        buf_append_char(out, ',');
    else
        out->size = before;
}

static void put_fields(const struct reduce_source *s, unsigned traits, struct buf *out)
{
    struct slice open = SLICE("");
    for (size_t i = 0; i < s->table->count; i++) {
        const struct reduce_field *f = &s->table->fields[i];
        if (s->values[i].size == 0 || (f->when != 0 && (f->when & traits) == 0))
            continue;
        const char *dot = strrchr(f->path, '.');
        const struct slice parent = slice_of(f->path, dot == NULL ? 0 : (size_t)(dot + 1 - f->path));
        const struct slice name = slice_str(f->path + parent.size);
        if (!slice_equal(open, parent))
            change_parent(open, parent, out);
        open = parent;
        if (f->write != NULL || f->keys != NULL || (f->of != NULL && (f->whole & traits) == 0))
            put_reduced(s, i, name, traits, out);
        else
            put_member(name, s->values[i], ',', out);
    }
    if (open.size > 0)
        change_parent(open, SLICE(""), out);
}

/* For the checks of sanitized builds, since caches know only the function that calls reduce_write. */
static _Thread_local const struct reduction *last_applied;

#define IS_ROOT (1u << 28)

static bool put_picked(const struct reduction *d, struct slice json, unsigned traits, struct slice *values,
                       struct buf *out)
{
    const char *paths[JSON_PICK_MAX] __attribute__((uninitialized));
    const struct reduce_source s = {d, values, traits};
    ASSERT(d->count > 0 && d->count <= JSON_PICK_MAX);
    for (size_t i = 0; i < d->count; i++)
        paths[i] = d->fields[i].path;
    if (json_pick(json, paths, d->count, values, NULL) != 0)
        return false;
    traits |= d->traits == NULL ? 0 : d->traits(&s);
    if (traits & REDUCE_DROP)
        return false;
    if (traits & REDUCE_WHOLE) {
        if (traits & IS_ROOT)
            object_without_managers(json, out);
        else
            buf_append_slice(out, json);
        return true;
    }
    buf_append_char(out, '{');
    if (d->kind != NULL) {
        buf_append_str(out, "\"kind\":\"");
        buf_append_str(out, d->kind);
        buf_append_str(out, "\",\"apiVersion\":\"v1\",");
    }
    put_fields(&s, traits & ~IS_ROOT, out);
    close_with('}', out);
    if (JSON_KEPT_CHECKS)
        last_applied = d; /* the root's is the last */
    return true;
}

static bool put_object(const struct reduction *d, struct slice json, unsigned traits, struct buf *out)
{
    struct slice values[JSON_PICK_MAX]
        __attribute__((uninitialized)); /* clearing them costs as much as a small element */
    return put_picked(d, json, traits, values, out);
}

bool reduce_write_picking(const struct reduction *d, struct slice json, struct slice *ret_values, struct buf *out)
{
    return put_picked(d, json, IS_ROOT, ret_values, out);
}

bool reduce_write(const struct reduction *d, struct slice json, struct buf *out)
{
    const bool is_object = put_object(d, json, IS_ROOT, out);
    if (!is_object)
        buf_append_slice(out, json);
    out->data[out->size] = '\0';
    return is_object;
}

/* --- the kept paths --- */

static void list_paths(const struct reduction *d, struct buf *path, struct map *ret)
{
    const size_t parent = path->size;
    for (const struct reduce_field *f = d->fields; f < d->fields + d->count; f++) {
        if (f->when == REDUCE_NEVER)
            continue;
        path->size = parent;
        buf_printf(path, "%s.", f->path);
        const size_t size = path->size;
        for (const char *const *key = f->keys; key != NULL && *key != NULL; key++, path->size = size) {
            buf_append_str(path, *key);
            json_kept_add(ret, buf_slice(path));
        }
        if (f->of != NULL && f->whole == 0)
            list_paths(f->of, path, ret);
        else if (f->keys == NULL)
            json_kept_add(ret, slice_of(path->data, size - 1));
    }
}

static const struct map *paths_of(const struct reduction *d)
{
    static _Thread_local struct map known; /* a table's address → its paths; they last as long as the table */
    const uintptr_t address = (uintptr_t)d;
    struct map *paths = map_get(&known, slice_of(&address, sizeof address));
    struct buf path = {0};
    if (paths != NULL)
        return paths;
    paths = NEW(struct map);
    if (d->kind != NULL) {
        json_kept_add(paths, SLICE("kind"));
        json_kept_add(paths, SLICE("apiVersion"));
    }
    list_paths(d, &path, paths);
    buf_release(&path);
    (void)map_put(&known, slice_of(&address, sizeof address), paths); /* it was not there */
    return paths;
}

int reduce_object(void (*reduce)(struct slice json, struct buf *out), struct slice json, struct buf *scratch,
                  struct object **ret, struct err *reterr)
{
    if (JSON_KEPT_CHECKS)
        last_applied = NULL;
    buf_reset(scratch);
    (reduce != NULL ? reduce : object_without_managers)(json, scratch);
    const int code = object_new(buf_slice(scratch), ret, reterr);
    if (JSON_KEPT_CHECKS && code == 0 && last_applied != NULL)
        json_kept_begin((*ret)->json->data, paths_of(last_applied));
    return code;
}

int outline_object(void (*outline)(struct slice json, struct buf *out), struct compressor *c, struct slice json,
                   struct buf *scratch, struct object **ret, struct err *reterr)
{
    buf_reset(scratch);
    object_without_managers(json, scratch);
    const bool is_valid = json_check(buf_slice(scratch), NULL) == 0;
    struct packed_text *packed = is_valid ? packed_text_new(c, buf_slice(scratch), scratch->size / 2) : NULL;
    if (packed == NULL)
        return object_new(buf_slice(scratch), ret, reterr);
    const int code = reduce_object(outline, json, scratch, ret, reterr);
    if (code == 0)
        (*ret)->packed = packed;
    else
        packed_text_free(packed);
    return code;
}
