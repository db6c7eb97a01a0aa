/* What only the mutations of an admission policy may use: the types of their literals, and jsonpatch.escapeKey. */
#include "common/base.h"

#include "common/cel/functions.h"

static const struct cel_type text = {.kind = CEL_STRING}, any = {.kind = CEL_DYN};
static const struct cel_field operation_fields[] = {
    {"op", NULL, &text}, {"path", NULL, &text}, {"from", NULL, &text}, {"value", NULL, &any}};
static const struct cel_type operation = {
    .kind = CEL_OBJECT, .name = "JSONPatch", .fields = operation_fields, .fields_count = ARRAY_LEN(operation_fields)};

const struct cel_type *cel_patch_type(struct arena *arena, struct slice name)
{
    if (slice_is(name, operation.name))
        return &operation;
    if (!slice_is(name, "Object") && !slice_has_prefix(name, SLICE("Object.")))
        return NULL;
    const struct cel_type t = {.kind = CEL_OBJECT, .name = arena_strdup(arena, name), .open = true};
    return arena_dup(arena, &t, sizeof t);
}

/* RFC 6901, section 3. */
static struct cel_value escape_key(struct cel_run *r, const struct cel_value *a)
{
    struct buf out = {0};
    for (size_t i = 0; i < a[0].text.size; i++) {
        const char *c = &a[0].text.data[i];
        cel_append(r, &out, *c == '~' ? SLICE("~0") : *c == '/' ? SLICE("~1") : slice_of(c, 1));
    }
    return cel_string_take(r, &out);
}

const struct cel_function cel_patches[] = {
    {"jsonpatch.escapeKey", "(string) string", escape_key, COST_TEXT},
    {0},
};
