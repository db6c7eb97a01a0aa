/* Builds, parses and prints types; see type.h. */
#include "common/base.h"

#include "common/cel/type.h"

#define TYPE_DEPTH_MAX 16

static const struct cel_type plain[] = {
    [CEL_DYN] = {.kind = CEL_DYN},
    [CEL_ERROR] = {.kind = CEL_ERROR},
    [CEL_NULL] = {.kind = CEL_NULL},
    [CEL_BOOL] = {.kind = CEL_BOOL},
    [CEL_INT] = {.kind = CEL_INT},
    [CEL_UINT] = {.kind = CEL_UINT},
    [CEL_DOUBLE] = {.kind = CEL_DOUBLE},
    [CEL_STRING] = {.kind = CEL_STRING},
    [CEL_BYTES] = {.kind = CEL_BYTES},
    [CEL_LIST] = {.kind = CEL_LIST, .parameters = {&plain[CEL_DYN]}},
    [CEL_MAP] = {.kind = CEL_MAP, .parameters = {&plain[CEL_DYN], &plain[CEL_DYN]}},
    [CEL_DURATION] = {.kind = CEL_DURATION},
    [CEL_TIMESTAMP] = {.kind = CEL_TIMESTAMP},
    [CEL_TYPE] = {.kind = CEL_TYPE, .parameters = {&plain[CEL_DYN]}},
    [CEL_OPTIONAL] = {.kind = CEL_OPTIONAL, .parameters = {&plain[CEL_DYN]}},
};

/* The name in messages and signatures, the name at run time, and how many parameters follow. */
static const struct {
    enum cel_kind kind;
    const char *name, *runtime;
    size_t parameters;
} names[] = {
    {CEL_DYN, "dyn", "dyn", 0},
    {CEL_ERROR, "!error!", "!error!", 0},
    {CEL_NULL, "null", "null_type", 0},
    {CEL_BOOL, "bool", "bool", 0},
    {CEL_INT, "int", "int", 0},
    {CEL_UINT, "uint", "uint", 0},
    {CEL_DOUBLE, "double", "double", 0},
    {CEL_STRING, "string", "string", 0},
    {CEL_BYTES, "bytes", "bytes", 0},
    {CEL_LIST, "list", "list", 1},
    {CEL_MAP, "map", "map", 2},
    {CEL_DURATION, "duration", "google.protobuf.Duration", 0},
    {CEL_TIMESTAMP, "timestamp", "google.protobuf.Timestamp", 0},
    {CEL_TYPE, "type", "type", 1},
    {CEL_OPTIONAL, "optional_type", "optional_type", 1},
};

const struct cel_type *cel_type_plain(enum cel_kind kind)
{
    ASSERT(kind < ARRAY_LEN(plain));
    return &plain[kind];
}

static struct cel_type *type_new(struct arena *arena, enum cel_kind kind, const struct cel_type *a,
                                 const struct cel_type *b)
{
    struct cel_type *t = arena_alloc(arena, sizeof *t);
    *t = (struct cel_type){.kind = kind, .parameters = {a, b}};
    return t;
}

const struct cel_type *cel_type_list(struct arena *arena, const struct cel_type *element)
{
    return type_new(arena, CEL_LIST, element, NULL);
}

const struct cel_type *cel_type_map(struct arena *arena, const struct cel_type *key, const struct cel_type *value)
{
    return type_new(arena, CEL_MAP, key, value);
}

const struct cel_type *cel_type_optional(struct arena *arena, const struct cel_type *inside)
{
    return type_new(arena, CEL_OPTIONAL, inside, NULL);
}

static bool name_goes_on(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '.';
}

static void skip_blanks(struct slice *s)
{
    while (s->size > 0 && s->data[0] == ' ')
        *s = slice_from(*s, 1);
}

static const struct cel_type *letter_type(struct cel_type_letters *letters, char letter)
{
    if (letters == NULL || letters->fresh == NULL)
        return &plain[CEL_DYN];
    const struct cel_type **at = &letters->letters[letter - 'A'];
    if (*at == NULL)
        *at = letters->fresh(letters->arg);
    return *at;
}

static const struct cel_type *parse(struct arena *arena, struct slice *text, struct cel_type_letters *letters,
                                    unsigned depth)
{
    size_t size = 0;
    skip_blanks(text);
    while (size < text->size && name_goes_on(text->data[size]))
        size++;
    struct slice name = {text->data, size};
    *text = slice_from(*text, size);
    if (size == 0 || depth == TYPE_DEPTH_MAX)
        return NULL;
    if (size == 1 && name.data[0] >= 'A' && name.data[0] <= 'Z')
        return letter_type(letters, name.data[0]);
    bool more = text->size > 0 && text->data[0] == '(';
    size_t row = 0;
    while (row < ARRAY_LEN(names) && !slice_is(name, names[row].name))
        row++;
    if (row < ARRAY_LEN(names) && !more)
        return &plain[names[row].kind];
    struct cel_type *t = type_new(arena, row < ARRAY_LEN(names) ? names[row].kind : CEL_OPAQUE, NULL, NULL);
    if (row == ARRAY_LEN(names))
        t->name = arena_strdup(arena, name);
    if (!more)
        return t;
    for (size_t i = 0; text->size > 0 && text->data[0] != ')'; i++) {
        *text = slice_from(*text, 1);
        if (i == CEL_PARAMETERS_MAX || (t->parameters[i] = parse(arena, text, letters, depth + 1)) == NULL)
            return NULL;
    }
    if (text->size == 0)
        return NULL;
    *text = slice_from(*text, 1);
    return t;
}

const struct cel_type *cel_type_parse(struct arena *arena, struct slice *text, struct cel_type_letters *letters)
{
    return parse(arena, text, letters, 0);
}

/* A field that is named like a keyword is declared as "__namespace__", and may also be selected as "namespace". */
static bool is_escaped_keyword(const struct cel_field *f, struct slice name)
{
    return f->name[0] == '_' && f->key != NULL && slice_is(name, f->key) && strlen(f->name) == name.size + 4 &&
           memcmp(f->name + 2, name.data, name.size) == 0;
}

const struct cel_field *cel_type_field(const struct cel_type *object, struct slice name)
{
    for (size_t i = 0; i < object->fields_count; i++)
        if (slice_is(name, object->fields[i].name) || is_escaped_keyword(&object->fields[i], name))
            return &object->fields[i];
    return NULL;
}

static bool named(enum cel_kind kind) { return kind == CEL_OPAQUE || kind == CEL_OBJECT; }

bool cel_type_equal(const struct cel_type *a, const struct cel_type *b)
{
    if (a == b)
        return true;
    if (a == NULL || b == NULL || a->kind != b->kind || a->number != b->number ||
        (named(a->kind) && strcmp(a->name, b->name) != 0))
        return false;
    for (size_t i = 0; i < CEL_PARAMETERS_MAX; i++)
        if (!cel_type_equal(a->parameters[i], b->parameters[i]))
            return false;
    return true;
}

void cel_type_print(const struct cel_type *t, struct buf *out)
{
    if (t->kind == CEL_UNKNOWN)
        buf_printf(out, "_var%u", t->number);
    else
        buf_append_str(out, named(t->kind) ? t->name : names[t->kind].name);
    for (size_t i = 0; i < CEL_PARAMETERS_MAX && t->parameters[i] != NULL; i++) {
        buf_append_str(out, i == 0 ? "(" : ", ");
        cel_type_print(t->parameters[i], out);
        if (i + 1 == CEL_PARAMETERS_MAX || t->parameters[i + 1] == NULL)
            buf_append_char(out, ')');
    }
}

const char *cel_type_name(const struct cel_type *t)
{
    return named(t->kind) ? t->name : t->kind == CEL_UNKNOWN ? "dyn" : names[t->kind].runtime;
}

bool cel_type_named(struct slice name, const struct cel_type **ret)
{
    static const struct cel_type opaque[] = {
        {.kind = CEL_OPAQUE, .name = "net.IP"},
        {.kind = CEL_OPAQUE, .name = "net.CIDR"},
        {.kind = CEL_OPAQUE, .name = "kubernetes.URL"},
        {.kind = CEL_OPAQUE, .name = "kubernetes.Quantity"},
        {.kind = CEL_OPAQUE, .name = "kubernetes.Semver"},
        {.kind = CEL_OPAQUE, .name = "kubernetes.NamedFormat"},
        {.kind = CEL_OPAQUE, .name = "kubernetes.authorization.Authorizer"},
        {.kind = CEL_OPAQUE, .name = "kubernetes.authorization.ResourceCheck"},
    };
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (names[i].kind != CEL_ERROR && names[i].kind != CEL_DYN && slice_is(name, names[i].runtime)) {
            *ret = &plain[names[i].kind];
            return true;
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(opaque); i++) {
        if (slice_is(name, opaque[i].name)) {
            *ret = &opaque[i];
            return true;
        }
    }
    return false;
}
