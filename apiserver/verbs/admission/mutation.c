/* Evaluates mutations; see mutation.h. The messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/verbs/admission/mutation.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/patch/patch.h"
#include "apiserver/fields/typed.h"

#define ATOMICS_BYTES_MAX 4096 /* size of their paths in a message */

enum conditions mutation_conditions(const struct review *q, const struct invocation *v, struct buf *why)
{
    struct evaluation e;
    evaluation_begin(&e, q, v->as, v->params);
    const enum conditions met = review_conditions(&e, json_at(v->policy, "spec.matchConditions"), why);
    evaluation_end(&e);
    return met;
}

/* --- literals --- */

static void path_return(struct buf *path, size_t size)
{
    path->size = size;
    path->data[size] = '\0';
}

/* A literal's type name must be the path of its field: Object.spec for `spec`. Lists and maps add nothing to it. */
static bool names_fit(struct cel_run *r, const struct cel_value *v, struct buf *path, struct buf *why)
{
    const char *name = cel_literal_name(v);
    const size_t size = path->size, count = v->kind == CEL_LIST || v->kind == CEL_MAP ? cel_size(v) : 0;
    bool fit = name == NULL || strcmp(name, path->data) == 0;
    if (!fit)
        buf_printf(
            why,
            "type mismatch: unexpected type name \"%s\", expected \"%s\", which matches field name path from root "
            "Object type",
            name, path->data);
    for (size_t i = 0; i < count && fit; i++) {
        const struct cel_entry *entry = v->kind == CEL_MAP ? &cel_map_entries(r, v->map)[i] : NULL;
        if (name != NULL && entry != NULL)
            buf_printf(path, ".%.*s", SLICE_ARGS(entry->key.text));
        fit = names_fit(r, entry != NULL ? &entry->value : &cel_list_items(r, v->list)[i], path, why);
        path_return(path, size);
    }
    return fit;
}

/* True also if the value is not a literal. It has been converted to JSON, which limits the size of the walk. */
static bool literal_fits(struct cel_run *r, const struct cel_value *v, struct buf *why)
{
    struct buf path = {0};
    if (cel_literal_name(v) == NULL)
        return true;
    buf_append_str(&path, cel_literal_name(v));
    const bool fit = names_fit(r, v, &path, why);
    buf_release(&path);
    return fit;
}

static bool is_literal(const struct cel_value *v, const char *name)
{
    return cel_literal_name(v) != NULL && strcmp(cel_literal_name(v), name) == 0;
}

static struct json *json_of(struct cel_run *r, const struct cel_value *v, struct json_doc *d, struct buf *why)
{
    struct json *json = NULL;
    struct err bad;
    int code = cel_to_json(r, v, d, &json, &bad);
    if (code == 0 && json_depth(json) > JSON_DEPTH_MAX)
        code = err_set(&bad, ERR_INVALID, "it is nested more than %d levels deep", JSON_DEPTH_MAX);
    if (code != 0)
        buf_printf(why, "the expression evaluated to a value that could not marshal to JSON: %s", bad.message);
    return code == 0 ? json : NULL;
}

/* --- ApplyConfiguration --- */

/* A merge would replace an atomic value whole, and so drop what the client has put there. */
struct atomics {
    struct buf path, found;
};

static void find_in_members(struct atomics *a, const struct type *t, const struct json *v);

/* `element`: `v` is an element of the field's list. */
static void find_atomics(struct atomics *a, const struct field *f, bool element, const struct json *v)
{
    const size_t size = a->path.size;
    const bool list = !element && f->shape == FIELD_LIST, map = !element && f->shape == FIELD_MAP,
               object = !list && !map && f->type == FIELD_OBJECT;
    const bool keyed = f->list == LIST_SET || (f->list == LIST_MAP && f->list_keys != NULL);
    if (json_type(v) != (list ? JSON_ARRAY : JSON_OBJECT))
        return;
    if (a->found.size < ATOMICS_BYTES_MAX &&
        ((!element && (f->flags & FIELD_ATOMIC)) || (list && !keyed) || (object && f->object->atomic)))
        buf_printf(&a->found, "%s%s", a->found.size > 0 ? ", " : "", a->path.data);
    if (object)
        find_in_members(a, f->object, v);
    for (struct json_iterator i = json_iterate(list ? v : NULL); json_next(&i);) {
        buf_printf(&a->path, "[%zu]", i.position - 1);
        find_atomics(a, f->element != NULL ? f->element : f, f->element == NULL, i.value);
        path_return(&a->path, size);
    }
}

static void find_in_members(struct atomics *a, const struct type *t, const struct json *v)
{
    const size_t size = a->path.size;
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const struct field *f = schema_field(t, i.key);
        if (f == NULL || f == t->rest)
            continue;
        buf_printf(&a->path, ".%.*s", SLICE_ARGS(i.key));
        find_atomics(a, f, false, i.value);
        path_return(&a->path, size);
    }
}

static bool config_fits(const struct type *t, const struct json *config, struct buf *why)
{
    struct buf complaints = {0};
    struct atomics a = {.found = {0}};
    typed_complaints(t, config, &complaints);
    find_in_members(&a, t, config);
    const bool fits = complaints.size + a.found.size == 0;
    if (complaints.size > 0)
        buf_printf(why, "error applying patch: failed to convert patch object to typed object: %s", complaints.data);
    else if (!fits)
        buf_printf(
            why, "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: %s",
            a.found.data);
    buf_release(&complaints);
    buf_release(&a.path);
    buf_release(&a.found);
    return fits;
}

static const struct json *merge(const struct review *q, struct cel_run *r, const struct cel_value *v,
                                const struct type *t, struct buf *why)
{
    if (!is_literal(v, "Object")) {
        buf_printf(why, "unsupported return type from ApplyConfiguration expression: %s",
                   cel_type_name(cel_type_of(v)));
        return NULL;
    }
    const struct json *config = json_of(r, v, q->d, why);
    if (config == NULL || !literal_fits(r, v, why) || !config_fits(t, config, why))
        return NULL;
    return json_copy(q->d, typed_merge(q->d, t, q->object, config));
}

/* --- JSONPatch --- */

static bool operations_fit(struct cel_run *r, const struct cel_value *v, struct buf *why)
{
    bool fit = v->kind == CEL_LIST;
    for (size_t i = 0; fit && i < cel_list_size(v->list); i++) {
        const struct cel_value *operation = &cel_list_items(r, v->list)[i];
        struct cel_value value;
        fit = is_literal(operation, "JSONPatch");
        if (fit && cel_map_find(r, operation->map, cel_string(SLICE("value")), &value) && !literal_fits(r, &value, why))
            return false;
    }
    if (!fit)
        buf_append_str(why, "type mismatch: JSONPatchType.expression should evaluate to array of JSONPatch");
    return fit;
}

/* A failed `test` is no error: the mutation then changes nothing. */
static const struct json *patch(const struct review *q, struct cel_run *r, const struct cel_value *v, struct buf *why)
{
    struct json *patched = NULL;
    struct err bad;
    const struct json *operations = json_of(r, v, q->d, why);
    if (operations == NULL || !operations_fit(r, v, why))
        return NULL;
    if (patch_json(q->d, q->object, operations, &patched, &bad) == 0)
        return patched;
    if (slice_has_prefix(slice_str(bad.message), SLICE("testing value ")))
        return q->object;
    buf_printf(why, "JSON Patch: %s", bad.message);
    return NULL;
}

/* Each mutation can multiply the size of the object. */
static bool size_fits(const struct json *object, struct buf *why)
{
    SCOPED(buf_release) struct buf text = {0};
    json_print(object, &text);
    const bool fits = text.size <= BODY_BYTES_MAX;
    if (!fits)
        buf_printf(why, "the mutated object is larger than %d bytes", BODY_BYTES_MAX);
    return fits;
}

const struct json *mutation_apply(const struct review *q, const struct invocation *v, const struct json *mutation,
                                  const struct type *t, struct buf *why)
{
    const bool merges = slice_is(json_string_at(mutation, "patchType"), "ApplyConfiguration");
    const struct json *patched = NULL;
    struct evaluation e;
    struct cel_value value;
    evaluation_begin(&e, q, v->as, v->params);
    evaluation_add_variables(&e, json_at(v->policy, "spec.variables"));
    e.patches = true;
    if (evaluate(&e, json_string_at(mutation, merges ? "applyConfiguration.expression" : "jsonPatch.expression"),
                 &value, why))
        patched = merges ? merge(q, &e.run, &value, t, why) : patch(q, &e.run, &value, why);
    evaluation_end(&e);
    return patched != NULL && size_fits(patched, why) ? patched : NULL;
}

/* --- drafts --- */

static void keep_identity(const struct review *q, struct json *o, bool may_rename)
{
    struct json *metadata = json_ensure_object(q->d, o, "metadata");
    const struct json *before = json_get(q->object, "metadata");
    member_keep(q->d, metadata, before, "namespace");
    if (!may_rename)
        member_keep(q->d, metadata, before, "name");
}

int mutation_draft(const struct review *q, const struct mutation_target *t, const struct json *patched,
                   struct json **ret, bool *ret_changed, struct err *reterr)
{
    struct json *o = NULL, *before = NULL;
    int code = schema_decode(q->d, t->kind->type, patched, t->unknown, &o, reterr);
    if (code == 0)
        code = schema_decode(q->d, t->kind->type, q->object, NULL, &before, reterr);
    if (code != 0)
        return code;
    convert_set_version(t->kind, q->d, o);
    keep_identity(q, o, t->may_rename);
    *ret_changed = !json_equal(o, before);
    if (t->kind->to_stored != NULL)
        convert_to_stored(t->kind, q->d, o);
    schema_default(q->d, kind_hub(t->kind)->type, o);
    (void)json_remove(json_get(o, "metadata"), "resourceVersion"); /* a draft has none */
    *ret = o;
    return 0;
}
