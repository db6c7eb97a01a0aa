#include "common/base.h"

#include "tests/samples/samples.h"

#include "apiserver/kinds/kinds.h"
#include "common/decimal.h"
#include "common/text_file.h"

#define SMALLEST "tests/differential/requests/smallest.txt"
#define TYPES_DEEP_MAX 32

/* --- templates --- */

struct numbers {
    unsigned first, count, now;
};

static struct slice numbered(struct slice text, unsigned n, struct buf *out)
{
    buf_reset(out);
    buf_append(out, "", 0);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '#')
            buf_printf(out, "%u", n);
        else if (text.data[i] == '~')
            buf_printf(out, "%u.%u", n / 250, n % 250 + 1);
        else
            buf_append_char(out, text.data[i]);
    return buf_slice(out);
}

/* How often a marker such as "*" or "*16" repeats something. 0: `v` is no such marker. */
static unsigned repetitions(const struct json *v, struct slice marker, unsigned count)
{
    const struct slice text = json_string(v);
    unsigned fixed;
    if (!slice_has_prefix(text, marker))
        return 0;
    return text.size == marker.size                                             ? count
           : decimal_parse_strict(slice_from(text, marker.size), 10000, &fixed) ? fixed
                                                                                : 0;
}

static struct json *expand(struct json_doc *d, const struct json *v, struct numbers n, struct buf *text)
{
    const bool array = json_type(v) == JSON_ARRAY;
    const unsigned kilobytes = repetitions(v, SLICE("$$"), n.count);
    if (kilobytes > 0) {
        buf_reset(text);
        buf_printf(text, "%0*d", (int)kilobytes * 1024, 0);
        return json_new_string(d, buf_slice(text));
    }
    if (json_type(v) == JSON_STRING) {
        const struct slice s = numbered(json_string(v), n.now, text);
        return slice_has_prefix(s, SLICE("=")) ? json_new_number(d, slice_from(s, 1)) : json_new_string(d, s);
    }
    if (!array && json_type(v) != JSON_OBJECT)
        return json_copy(d, v);
    struct json *out = array ? json_new_array(d) : json_new_object(d);
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const unsigned times = array ? repetitions(i.value, SLICE("*"), n.count) : n.count;
        const bool repeats = array ? times > 0 && json_next(&i) : slice_has_prefix(i.key, SLICE("*"));
        for (unsigned k = 0; k < (repeats ? times : 1); k++) {
            const struct numbers inner = {n.first, n.count, repeats ? n.first + k : n.now};
            struct json *one = expand(d, i.value, inner, text);
            if (array)
                json_append(out, one);
            else
                json_set_slice(d, out, numbered(slice_from(i.key, repeats), inner.now, text), one);
        }
    }
    return out;
}

struct json *sample_expand(struct json_doc *d, const struct json *template, unsigned first, unsigned count)
{
    struct buf text = {0};
    struct json *object = expand(d, template, (struct numbers){first, count, 1}, &text);
    buf_release(&text);
    return object;
}

/* --- data files --- */

static struct json *parse(struct samples *s, struct slice quoted)
{
    char *text = arena_strdup(&s->arena, quoted);
    struct json *v = NULL;
    struct err why;
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    if (json_parse(s->doc, slice_str(text), &v, &why) != 0)
        PANIC("%s: %s", text, why.message);
    return v;
}

static struct slice read_file(struct samples *s, const char *path)
{
    struct buf text = {0};
    struct err why;
    if (text_file_read(path, &text, &why) != 0)
        PANIC("%s", why.message);
    const struct slice kept = arena_slice(&s->arena, buf_slice(&text));
    buf_release(&text);
    return kept;
}

static bool next_line(struct slice *rest, struct slice *ret)
{
    while (rest->size > 0) {
        *ret = slice_cut(rest, '\n');
        if (ret->size > 0 && ret->data[0] != '#')
            return true;
    }
    return false;
}

static struct sample_request *read_requests(struct samples *s, const char *path)
{
    struct sample_request *first = NULL, **last = &first;
    for (struct slice rest = read_file(s, path), line; next_line(&rest, &line); last = &(*last)->next) {
        *last = arena_alloc(&s->arena, sizeof **last);
        (*last)->method = arena_strdup(&s->arena, slice_cut(&line, ' '));
        (*last)->path = arena_strdup(&s->arena, slice_cut(&line, ' '));
        (*last)->body = parse(s, line);
    }
    return first;
}

static void read_values(struct samples *s)
{
    for (struct slice rest = read_file(s, "tests/samples/values.txt"), line; next_line(&rest, &line);) {
        const struct slice key = slice_cut(&line, ' ');
        if (map_put(&s->values, key, parse(s, line)) != NULL)
            PANIC("values.txt has %.*s twice", SLICE_ARGS(key));
    }
}

/* --- values of fields --- */

static struct json *listed_value(const struct samples *s, struct json_doc *d, const char *type, const char *sign,
                                 const char *field)
{
    char *key = mem_printf("%s%s%s", type, sign, field);
    struct json *v = json_copy(d, map_get(&s->values, slice_str(key)));
    mem_free(key);
    return v;
}

static struct json *listed_field(const struct samples *s, struct json_doc *d, const struct type *owner,
                                 const struct field *f)
{
    struct json *v = listed_value(s, d, owner->name, ".", f->name);
    if (v == NULL)
        v = listed_value(s, d, "", ".", f->name);
    return f->type == FIELD_OBJECT && json_type(v) != JSON_OBJECT ? NULL : v; /* such as "status" */
}

static struct json *element_of(const struct samples *s, struct json_doc *d, const struct type *owner,
                               const struct field *f);

static void add_required(const struct samples *s, struct json_doc *d, const struct type *t, struct json *out)
{
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        const bool is_key = strcmp(f->name, "name") == 0 || strcmp(f->name, "type") == 0;
        if (f->flags & FIELD_INLINE)
            add_required(s, d, f->object, out);
        else if (f->shape != FIELD_ONE && (f->flags & FIELD_REQUIRED))
            json_set(d, out, f->name, sample_expand(d, sample_field(s, d, t, f), 1, 1));
        else if (f->shape == FIELD_ONE && (is_key || (f->flags & FIELD_REQUIRED)))
            json_set(d, out, f->name, element_of(s, d, t, f));
    }
}

static struct json *value_of_type(const struct samples *s, struct json_doc *d, const struct field *f)
{
    switch (f->type) {
    case FIELD_STRING: return json_new_str(d, f->one_of != NULL ? f->one_of[0] : "s#");
    case FIELD_BOOL: return json_new_bool(d, true);
    case FIELD_BYTES: return json_new_str(d, "YQ==");
    case FIELD_QUANTITY: return json_new_str(d, "#");
    case FIELD_TIME: return json_new_str(d, "2025-11-21T00:00:00Z");
    case FIELD_MICRO_TIME: return json_new_str(d, "2025-11-21T00:00:00.000000Z");
    case FIELD_DURATION: return json_new_str(d, "#s");
    case FIELD_RAW:
    case FIELD_FREE: return json_new_object(d);
    case FIELD_OBJECT: break;
    default: return json_new_str(d, "=#");
    }
    struct json *object = listed_value(s, d, f->object->name, "", "");
    if (object == NULL)
        add_required(s, d, f->object, object = json_new_object(d));
    return object;
}

/* Of a field that is no map. */
static struct json *element_of(const struct samples *s, struct json_doc *d, const struct type *owner,
                               const struct field *f)
{
    struct json *v = listed_field(s, d, owner, f);
    return v != NULL ? v : value_of_type(s, d, f);
}

struct json *sample_field(const struct samples *s, struct json_doc *d, const struct type *owner, const struct field *f)
{
    if (f->shape == FIELD_ONE)
        return element_of(s, d, owner, f);
    if (f->shape == FIELD_LIST) {
        struct json *list = json_new_array(d);
        json_append(list, json_new_str(d, "*"));
        json_append(list, element_of(s, d, owner, f));
        return list;
    }
    struct json *map = listed_field(s, d, owner, f);
    if (map == NULL)
        json_set(d, map = json_new_object(d), f->type == FIELD_QUANTITY ? "*example.com/r#" : "*k#",
                 value_of_type(s, d, f));
    return map;
}

/* --- the walk over the tables --- */

struct step {
    const struct type *owner;
    const struct field *field;
};

struct walk {
    struct samples *s;
    const struct kind *kind;
    const struct sample_request *smallest;
    struct step path[TYPES_DEEP_MAX];
    size_t depth;
    struct map seen; /* the last two fields of paths: a type is grown once for each field that has it */
};

static void add_sample(struct samples *s, struct sample one)
{
    s->all = mem_realloc(s->all, (s->count + 1) * sizeof *s->all);
    s->all[s->count++] = one;
}

/* The object that the field of `at` leads to, made if necessary. `next` will be set in it. */
static struct json *descend(struct samples *s, struct json *object, const struct step *at, const struct field *next)
{
    const struct field *f = at->field;
    struct json *old = json_get(object, f->name), *inner = listed_value(s, s->doc, f->object->name, ">", next->name);
    struct json_iterator first = json_iterate(old);
    if (inner == NULL)
        inner = listed_value(s, s->doc, f->object->name, ">", "");
    if (inner == NULL && old != NULL && (f->shape == FIELD_ONE || json_next(&first)))
        return f->shape == FIELD_ONE ? old : first.value;
    if (inner == NULL)
        inner = f->shape == FIELD_MAP ? value_of_type(s, s->doc, f) : element_of(s, s->doc, at->owner, f);
    struct json *value = f->shape == FIELD_ONE    ? inner
                         : f->shape == FIELD_LIST ? json_new_array(s->doc)
                                                  : json_new_object(s->doc);
    if (f->shape == FIELD_LIST)
        json_append(value, inner);
    else if (f->shape == FIELD_MAP)
        json_set(s->doc, value, "k", inner);
    (void)json_remove(object, f->name); /* so that `inner` itself is in the tree */
    json_set(s->doc, object, f->name, value);
    return inner;
}

static void grow_last_field(struct walk *w)
{
    struct samples *s = w->s;
    const struct step *last = &w->path[w->depth - 1];
    struct json *template = json_copy(s->doc, w->smallest->body), *object = template;
    char version[API_VERSION_MAX];
    const char *name = arena_printf(&s->arena, "%s/%s ", kinds_api_version(w->kind, version), w->kind->name);
    for (const struct step *at = w->path; at < last; at++) {
        object = descend(s, object, at, at[1].field);
        name = arena_printf(&s->arena, "%s%s.", name, at->field->name);
    }
    struct json *grown = sample_field(s, s->doc, last->owner, last->field);
    struct json_iterator old = json_iterate(json_get(object, last->field->name));
    while (last->field->shape == FIELD_MAP && json_next(&old)) /* a selector may need them */
        json_set_slice(s->doc, grown, old.key, json_copy(s->doc, old.value));
    json_set(s->doc, object, last->field->name, grown);
    add_sample(s, (struct sample){arena_printf(&s->arena, "%s%s", name, last->field->name), w->kind, w->smallest->path,
                                  template, NULL});
}

static bool is_new(struct walk *w)
{
    const struct field *key[] = {w->path[w->depth - 1].field, w->depth > 1 ? w->path[w->depth - 2].field : NULL};
    return map_put(&w->seen, slice_of(key, sizeof key), w) == NULL;
}

/* Schemas contain schemas. The inside of a pod's spec is grown in the Pod itself, not again in each template. */
static bool goes_into(const struct walk *w, const struct type *owner, const struct field *f)
{
    for (size_t i = 0; i < w->depth; i++)
        if (w->path[i].owner == f->object)
            return false;
    return f->type == FIELD_OBJECT && (w->kind == &kind_pod || strcmp(owner->name, "PodSpec") != 0);
}

static void walk_type(struct walk *w, const struct type *t)
{
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->flags & FIELD_INLINE) {
            walk_type(w, f->object);
            continue;
        }
        ASSERT(w->depth < TYPES_DEEP_MAX);
        w->path[w->depth++] = (struct step){t, f};
        if (f->shape != FIELD_ONE && is_new(w))
            grow_last_field(w);
        if (goes_into(w, t, f))
            walk_type(w, f->object);
        w->depth--;
    }
}

const struct kind *sample_kind(const struct json *object)
{
    char version[API_VERSION_MAX];
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++)
        if (slice_is(json_string_at(object, "kind"), (*k)->name) &&
            slice_is(json_string_at(object, "apiVersion"), kinds_api_version(*k, version)))
            return *k;
    return NULL;
}

static const struct sample_request *request_for(const struct sample_request *r, const struct kind *k)
{
    while (r != NULL && sample_kind(r->body) != k)
        r = r->next;
    return r;
}

static void walk_kinds(struct samples *s)
{
    const struct sample_request *own = read_requests(s, "tests/samples/kinds.txt"),
                                *smallest = read_requests(s, SMALLEST);
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        struct walk w = {
            .s = s, .kind = *k, .smallest = request_for(request_for(own, *k) != NULL ? own : smallest, *k)};
        if (w.smallest == NULL && kinds_has_verb((*k)->verbs, "create"))
            PANIC("neither " SMALLEST " nor tests/samples/kinds.txt has a %s", (*k)->name);
        if (w.smallest != NULL)
            walk_type(&w, (*k)->type);
        map_release(&w.seen);
    }
}

static void read_combinations(struct samples *s, const char *file)
{
    struct sample_request *before = NULL, *previous = NULL;
    for (struct sample_request *r = read_requests(s, file); r != NULL; r = r->next) {
        if (r->method[0] != '@') {
            before = before == NULL ? r : before;
            previous = r;
            continue;
        }
        if (before != NULL)
            previous->next = NULL;
        add_sample(s, (struct sample){r->method + 1, sample_kind(r->body), r->path, r->body, before});
        before = NULL;
    }
}

void samples_load(struct samples *ret)
{
    *ret = (struct samples){.doc = json_doc_new()};
    read_values(ret);
    ret->cluster = read_requests(ret, "tests/samples/cluster.txt");
    walk_kinds(ret);
    ret->neighbours = read_requests(ret, "tests/samples/neighbours.txt");
    read_combinations(ret, "tests/samples/combinations.txt");
}

void samples_load_products(struct samples *s) { read_combinations(s, "tests/samples/products.txt"); }

void samples_release(struct samples *s)
{
    json_doc_free(s->doc);
    arena_clear(&s->arena);
    map_release(&s->values);
    mem_free(s->all);
}
