/* Prunes and merges the OpenAPI 2 documents of aggregated servers. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/extension_openapi.h"
#include "common/map.h"
#include "common/mem.h"

#define GVK "x-kubernetes-group-version-kind"

/* A section of the document that $ref can point to. */
static const struct section {
    const char *name, *prefix;
} sections[] = {{"definitions", "#/definitions/"}, {"parameters", "#/parameters/"}};
#define SECTIONS ARRAY_LEN(sections)

static struct slice referred(struct slice reference, size_t *ret_section)
{
    for (size_t s = 0; s < SECTIONS; s++) {
        struct slice prefix = slice_str(sections[s].prefix);
        if (slice_has_prefix(reference, prefix)) {
            *ret_section = s;
            return slice_from(reference, prefix.size);
        }
    }
    return (struct slice){NULL, 0};
}

static void index_members(const struct json *object, struct map *ret)
{
    struct json_iterator i = json_iterate(object);
    while (json_next(&i))
        (void)map_put(ret, i.key, i.value); /* the last duplicate wins */
}

/* --- the paths of one version --- */

/* Definitions refer to each other, so the unvisited ones are kept in a work list. */
struct pruning {
    struct json_doc *d;
    struct map all[SECTIONS]; /* not referenced so far */
    struct json *kept[SECTIONS];
    const struct json **waiting;
    size_t count, capacity;
};

static void keep(struct pruning *p, struct slice reference)
{
    size_t s = 0;
    struct slice name = referred(reference, &s);
    const struct json *v = name.data == NULL ? NULL : map_remove(&p->all[s], name);
    if (v == NULL)
        return;
    if (p->count == p->capacity) {
        p->capacity = p->capacity == 0 ? 64 : p->capacity * 2;
        p->waiting = mem_realloc(p->waiting, p->capacity * sizeof *p->waiting);
    }
    p->waiting[p->count++] = v;
    json_add_slice(p->d, p->kept[s], name, json_share(p->d, v)); /* each is kept once */
}

static void look_through(struct pruning *p, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        if (json_type(i.value) == JSON_STRING && slice_is(i.key, "$ref"))
            keep(p, json_string(i.value));
        else if (json_type(i.value) == JSON_OBJECT || json_type(i.value) == JSON_ARRAY)
            look_through(p, i.value);
    }
}

static struct json *own_paths(struct json_doc *d, const struct extension *e, const struct json *paths)
{
    struct json *own = json_new_object(d);
    struct json_iterator i = json_iterate(paths);
    SCOPED_TEXT char *prefix = mem_printf("/apis/%.*s/%.*s/", SLICE_ARGS(e->group), SLICE_ARGS(e->version));
    while (json_next(&i))
        if (slice_has_prefix(i.key, slice_str(prefix)))
            json_set_slice(d, own, i.key, json_share(d, i.value));
    return own;
}

int extension_take_openapi_v2(struct extension *e, struct slice response)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL, *out = json_new_object(d);
    struct pruning p = {.d = d};
    int code =
        json_parse(d, response, &tree, NULL) == 0 && slice_is(json_string_at(tree, "swagger"), "2.0") ? 0 : ERR_FORMAT;
    bytes_unref(e->openapi_v2);
    e->openapi_v2 = NULL;
    for (size_t s = 0; code == 0 && s < SECTIONS; s++) {
        index_members(json_get(tree, sections[s].name), &p.all[s]);
        p.kept[s] = json_new_object(d);
    }
    struct json *paths = code == 0 ? own_paths(d, e, json_get(tree, "paths")) : NULL;
    look_through(&p, paths);
    while (p.count > 0)
        look_through(&p, p.waiting[--p.count]);
    if (json_size(paths) > 0) {
        json_set(d, out, "paths", paths);
        for (size_t s = 0; s < SECTIONS; s++)
            json_set(d, out, sections[s].name, p.kept[s]);
        SCOPED(buf_release) struct buf text = {0};
        json_print(out, &text);
        e->openapi_v2 = bytes_new(buf_slice(&text));
    }
    for (size_t s = 0; s < SECTIONS; s++)
        map_release(&p.all[s]);
    mem_free(p.waiting);
    return code;
}

/* --- put together --- */

struct adding {
    struct json_doc *d;
    struct map there[SECTIONS], coming[SECTIONS], renamed[SECTIONS]; /* renamed: old name → new name */
};

/* Compares two definitions, ignoring their group, version and kind. */
static bool same_type(struct json_doc *d, const struct json *a, const struct json *b)
{
    if (json_equal(a, b))
        return true;
    if (json_get(a, GVK) == NULL && json_get(b, GVK) == NULL)
        return false;
    struct json *x = json_share(d, a), *y = json_share(d, b);
    (void)json_remove(x, GVK); /* one of them may have none */
    (void)json_remove(y, GVK);
    return json_equal(x, y);
}

static void join_kinds(struct json_doc *d, struct json *there, const struct json *more)
{
    struct json_iterator i = json_iterate(json_get(more, GVK));
    while (json_next(&i)) {
        struct json_iterator k = json_iterate(json_get(there, GVK));
        bool known = false;
        while (!known && json_next(&k))
            known = json_equal(k.value, i.value);
        if (known)
            continue;
        member_append(d, there, GVK, json_share(d, i.value));
    }
}

/* A name that is unused, or already has the same definition. */
static char *other_name(struct adding *a, size_t s, struct slice name, const struct json *v)
{
    for (unsigned n = 2;; n++) {
        char *other = mem_printf("%.*s_v%u", SLICE_ARGS(name), n);
        const struct json *there = map_get(&a->there[s], slice_str(other));
        if (there != NULL ? same_type(a->d, there, v) : map_get(&a->coming[s], slice_str(other)) == NULL)
            return other;
        mem_free(other);
    }
}

static void choose_names(struct adding *a, size_t s, const struct json *more)
{
    struct json_iterator i = json_iterate(more);
    while (json_next(&i)) {
        const struct json *there = map_get(&a->there[s], i.key);
        if (there != NULL && !same_type(a->d, there, i.value))
            (void)map_put(&a->renamed[s], i.key, other_name(a, s, i.key, i.value)); /* names are unique */
    }
}

static void point_to_names(struct adding *a, struct json *v)
{
    struct json *reference = json_get(v, "$ref");
    size_t s = 0;
    struct slice name =
        json_type(reference) == JSON_STRING ? referred(json_string(reference), &s) : (struct slice){NULL, 0};
    const char *other = name.data == NULL ? NULL : map_get(&a->renamed[s], name);
    if (other != NULL) {
        SCOPED_TEXT char *text = mem_printf("%s%s", sections[s].prefix, other);
        json_set_str(a->d, v, "$ref", text);
    }
    struct json_iterator i = json_iterate(v);
    while (json_next(&i))
        if (json_type(i.value) == JSON_OBJECT || json_type(i.value) == JSON_ARRAY)
            point_to_names(a, i.value);
}

static void add_section(struct adding *a, size_t s, struct json *to, const struct json *more)
{
    struct json_iterator i = json_iterate(more);
    while (json_next(&i)) {
        const char *other = map_get(&a->renamed[s], i.key);
        struct slice name = other == NULL ? i.key : slice_str(other);
        struct json *there = map_get(&a->there[s], name);
        if (there == NULL)
            json_add_slice(a->d, to, name, json_share(a->d, i.value));
        else
            join_kinds(a->d, there, i.value);
    }
}

static void adding_release(struct adding *a)
{
    for (size_t s = 0; s < SECTIONS; s++) {
        const struct map_entry *e;
        for (size_t i = 0; (e = map_next(&a->renamed[s], &i)) != NULL;)
            mem_free(e->value);
        map_release(&a->there[s]);
        map_release(&a->coming[s]);
        map_release(&a->renamed[s]);
    }
}

void openapi_v2_add(struct json_doc *d, struct json *document, struct json *more)
{
    struct adding a = {.d = d};
    for (size_t s = 0; s < SECTIONS; s++) {
        index_members(json_get(document, sections[s].name), &a.there[s]);
        index_members(json_get(more, sections[s].name), &a.coming[s]);
        choose_names(&a, s, json_get(more, sections[s].name));
    }
    point_to_names(&a, more);
    for (size_t s = 0; s < SECTIONS; s++)
        if (json_size(json_get(more, sections[s].name)) > 0)
            add_section(&a, s, json_ensure_object(d, document, sections[s].name), json_get(more, sections[s].name));
    members_fill(d, json_ensure_object(d, document, "paths"), json_get(more, "paths"));
    adding_release(&a);
}
