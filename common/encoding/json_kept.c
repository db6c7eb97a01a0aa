/* Checks lookups in reduced objects; see json_kept.h. */
#include "common/base.h"

#include "common/encoding/json_kept.h"

/* A text or a value of which only a part is kept. */
struct mark {
    const void *address;
    const struct map *paths;
    struct mark *next; /* the next in the same document, whose own mark is the first */
    char prefix[];     /* "spec.containers." */
};

/* A static, because neither texts nor values have space for a mark. Caches stay on their thread. */
static _Thread_local struct map marks;
static char whole, partial; /* the values in a map of paths */

static struct mark *mark_of(const void *address)
{
    return marks.size == 0 ? NULL : map_get(&marks, slice_of(&address, sizeof address));
}

static struct mark *mark_new(const void *address, const struct map *paths, struct slice prefix)
{
    struct mark *m = mem_zalloc(sizeof *m + prefix.size + 1);
    m->address = address;
    m->paths = paths;
    memcpy(m->prefix, prefix.data, prefix.size);
    const void *before = map_put(&marks, slice_of(&address, sizeof address), m);
    ASSERT(before == NULL);
    return m;
}

void json_kept_add(struct map *paths, struct slice path)
{
    for (size_t i = 0; i < path.size; i++)
        if (path.data[i] == '.')
            (void)map_put(paths, slice_of(path.data, i), &partial); /* many paths share it */
    (void)map_put(paths, path, &whole);
}

void json_kept_begin(const char *text, const struct map *paths) { (void)mark_new(text, paths, SLICE("")); }

static void mark_tree(struct mark *doc, const struct map *paths, const struct json *v, struct buf *prefix)
{
    const size_t size = prefix->size;
    if (json_type(v) != JSON_OBJECT) {
        for (struct json_iterator i = json_iterate(v); json_next(&i);)
            mark_tree(doc, paths, i.value, prefix);
        return;
    }
    struct mark *m = mark_new(v, paths, buf_slice(prefix));
    m->next = doc->next;
    doc->next = m;
    for (struct json_iterator i = json_iterate(v); json_next(&i); prefix->size = size) {
        buf_append_slice(prefix, i.key);
        if (json_type(i.value) == JSON_STRING || map_get(paths, buf_slice(prefix)) != &partial)
            continue;
        buf_append_char(prefix, '.');
        mark_tree(doc, paths, i.value, prefix);
    }
}

void json_kept_parsed(const char *text, const struct json_doc *d, const struct json *tree)
{
    const struct mark *source = mark_of(text);
    struct buf prefix = {0};
    if (source == NULL)
        return;
    buf_reserve(&prefix, 1);
    mark_tree(mark_of(d) != NULL ? mark_of(d) : mark_new(d, NULL, SLICE("")), source->paths, tree, &prefix);
    buf_release(&prefix);
}

void json_kept_end(const void *text_or_doc)
{
    for (struct mark *m = mark_of(text_or_doc), *next; m != NULL; m = next) {
        next = m->next;
        mem_free(map_remove(&marks, slice_of(&m->address, sizeof m->address)));
    }
}

void json_kept_check(const void *text_or_value, struct slice path)
{
    const struct mark *m = mark_of(text_or_value);
    struct buf full = {0};
    if (m == NULL)
        return;
    buf_append_str(&full, m->prefix);
    buf_append_slice(&full, path);
    bool kept = map_get(m->paths, buf_slice(&full)) != NULL;
    for (size_t i = 0; i < full.size && !kept; i++)
        kept = full.data[i] == '.' && map_get(m->paths, slice_of(full.data, i)) == &whole;
    if (!kept)
        PANIC("%s is read from an object whose reduction does not keep it", full.data);
    buf_release(&full);
}
