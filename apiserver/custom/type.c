/* Creates the type of a custom resource, and parses its schema at first use. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/lookup.h"
#include "common/encoding/gzip.h"
#include "common/encoding/json_threads.h"

#define PACKED_BYTES_MIN 4096

static void pack(struct custom_type *x, struct slice text)
{
    SCOPED(buf_release) struct buf out = {0};
    x->text_size = text.size;
    if (text.size >= PACKED_BYTES_MIN) {
        struct gzip *g = gzip_new();
        gzip_write(g, text, true, &out);
        gzip_free(g);
        text = buf_slice(&out);
    }
    buf_append_slice(&x->packed, text); /* allocates the exact size */
}

struct json *custom_schema_read(const struct custom_type *x, struct json_doc *d)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *schema = NULL;
    bool packed = x->text_size >= PACKED_BYTES_MIN;
    int code = packed ? gzip_read(buf_slice(&x->packed), x->text_size, &text) : 0;
    if (code == 0)
        code = json_parse(d, buf_slice(packed ? &text : &x->packed), &schema, NULL);
    ASSERT(code == 0); /* our own bytes */
    return schema;
}

/* Descriptions are two thirds of most schemas. */
static void drop_descriptions(struct json *schema)
{
    static const char *const inner[] = {"items", "additionalProperties", "not"}, *const lists[] = {"properties",
                                                                                                   "allOf", "anyOf",
                                                                                                   "oneOf"};
    (void)json_remove(schema, "description"); /* it may not be there */
    for (size_t i = 0; i < ARRAY_LEN(inner); i++)
        if (json_type(json_get(schema, inner[i])) == JSON_OBJECT)
            drop_descriptions(json_get(schema, inner[i]));
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        struct json_iterator each = json_iterate(json_get(schema, lists[i]));
        while (json_next(&each))
            drop_descriptions(each.value);
    }
}

struct custom_parsed {
    struct json_doc *doc;
    const struct json *schema;
    struct arena arena;
    const struct field *fields;
};

/* A tree uses the least memory when it is parsed from text. */
static struct custom_parsed *parsed_new(const struct custom_type *x)
{
    struct custom_parsed *p = NEW(struct custom_parsed);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = custom_schema_read(x, d), *schema = NULL;
    SCOPED(buf_release) struct buf text = {0};
    drop_descriptions(all);
    json_print(all, &text);
    p->doc = json_doc_new();
    int code = json_parse(p->doc, buf_slice(&text), &schema, NULL);
    ASSERT(code == 0);
    json_freeze(schema);
    p->schema = schema;
    p->fields = custom_table(&p->arena, schema, x->metadata, true);
    return p;
}

static void parsed_free(struct custom_parsed *p)
{
    if (p == NULL)
        return;
    json_doc_free(p->doc);
    arena_clear(&p->arena);
    mem_free(p);
}

static const struct custom_parsed *parsed_of(struct custom_type *x)
{
    struct custom_parsed *first = x->parsed;
    if (first != NULL)
        return first;
    struct custom_parsed *own = parsed_new(x);
    if (atomic_compare_exchange_strong(&x->parsed, &first, own))
        return own;
    parsed_free(own); /* another thread was faster */
    return first;
}

const struct json *custom_schema(struct custom_type *x) { return parsed_of(x)->schema; }
static const struct field *fields_of(const struct type *t) { return parsed_of(custom_type_of(t))->fields; }
bool custom_may_have_rules(const struct type *t) { return custom_type_of(t)->may_have_rules; }

static void check_object(const struct type *t, struct check *c, const struct json *v, const struct json *old)
{
    struct custom_type *x = custom_type_of(t);
    c->custom = true;
    schema_check_member(c, x->wrapper, "metadata", v);
    custom_validate(x->compiled, custom_schema(x), c, v, old, true);
}

static void warn_of_finalizers(struct strict *notes, const struct json *v, const struct json *old)
{
    static const char *const standard[] = {"kubernetes", "orphan", "foregroundDeletion"};
    struct values before;
    values_init(&before, json_at(old, "metadata.finalizers"));
    for (struct json_iterator i = json_iterate(json_at(v, "metadata.finalizers")); json_next(&i);) {
        const struct slice name = json_string(i.value);
        bool fine = slice_find(name, '/') < name.size || values_have(&before, i.value);
        for (size_t k = 0; k < ARRAY_LEN(standard); k++)
            fine |= slice_is(name, standard[k]);
        if (!fine)
            strict_note(notes,
                        mem_printf("metadata.finalizers: \"%.*s\": prefer a domain-qualified finalizer name %sto "
                                   "avoid accidental conflicts with other finalizer writers",
                                   SLICE_ARGS(name), slice_find(name, '.') < name.size ? "including a path (/) " : ""));
    }
    values_release(&before);
}

static void warn(const struct type *t, struct strict *notes, const struct json *v, const struct json *old)
{
    struct custom_type *x = custom_type_of(t);
    struct check c = {.custom = true};
    if (old != NULL)
        custom_validate_unchanged(x->compiled, custom_schema(x), &c, v, old);
    for (size_t i = 0; i < c.count; i++)
        strict_note(notes,
                    mem_printf("%s: %s", *c.errors[i].path == '\0' ? "<nil>" : c.errors[i].path, c.errors[i].body));
    check_clear(&c);
    warn_of_finalizers(notes, v, old);
}

static const struct type_rules rules = {.fields = fields_of,
                                        .decode = custom_decode,
                                        .fill = custom_fill,
                                        .drop_nulls = custom_drop_nulls,
                                        .check = check_object,
                                        .warn = warn,
                                        .publish = custom_publish};

static const struct type *wrapper_new(struct custom_type *x)
{
    struct type *t = arena_alloc(&x->arena, sizeof *t);
    struct field *f = arena_alloc(&x->arena, 2 * sizeof *f);
    f[0] = (struct field){.name = "metadata", .type = FIELD_OBJECT, .object = x->metadata, .flags = FIELD_ALWAYS};
    *t = (struct type){.name = x->type.name, .fields = f};
    return t;
}

struct type *custom_type_new(const struct custom_options *o)
{
    struct custom_type *x = NEW(struct custom_type);
    struct buf text = {0};
    if (o->schema == NULL)
        buf_append_str(&text, "{\"x-kubernetes-preserve-unknown-fields\":true}");
    else
        json_print(o->schema, &text);
    pack(x, buf_slice(&text));
    x->may_have_rules = strstr(text.data, "x-kubernetes-validations") != NULL;
    buf_release(&text);
    x->group = arena_strdup(&x->arena, slice_str(o->group));
    x->version = arena_strdup(&x->arena, slice_str(o->version));
    x->metadata = o->metadata;
    x->compiled = NEW(struct custom_compiled);
    x->compiled->metadata = o->metadata;
    x->type = (struct type){.name = arena_strdup(&x->arena, slice_str(o->kind)), .rules = &rules};
    x->type.rest = o->schema == NULL || custom_keeps(o->schema) ? type_free.rest : NULL;
    x->wrapper = wrapper_new(x);
    return &x->type;
}

void custom_compiled_release(struct custom_compiled *c)
{
    shared_map_release(&c->patterns, custom_pattern_free);
    shared_map_release(&c->rules, custom_rules_free);
    shared_map_release(&c->enums, custom_enum_free);
}

void custom_type_free(struct type *t)
{
    if (t == NULL)
        return;
    struct custom_type *x = custom_type_of(t);
    custom_compiled_release(x->compiled);
    mem_free(x->compiled);
    parsed_free(x->parsed);
    buf_release(&x->packed);
    arena_clear(&x->arena);
    mem_free(x);
}
