/* Builds CEL types from the field tables of kinds, and compiles a policy's expressions against them. */
#include "common/base.h"

#include "apiserver/verbs/admission/policy_types.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/verbs/admission/review.h"
#include "common/work_budget.h"

#include <stdlib.h>

#define KINDS_CHECKED_MAX 10 /* as in Kubernetes */
#define WARNING_BYTES_MAX 4096
#define WORK_MAX (20 * WORK_PER_MS) /* the check runs on the event loop */
#define BYTES_MAX ((size_t)32 << 20)

struct types {
    struct arena arena;
    struct map made; /* by the address of a struct type, which may contain itself */
};

static const struct cel_type *object_type(struct types *x, const struct type *t);

static const struct cel_type *element_type(struct types *x, const struct field *f)
{
    switch (f->type) {
    case FIELD_OBJECT: return object_type(x, f->object);
    case FIELD_STRING: return cel_type_plain(CEL_STRING);
    case FIELD_BOOL: return cel_type_plain(CEL_BOOL);
    case FIELD_INT32:
    case FIELD_INT64: return cel_type_plain(CEL_INT);
    case FIELD_DOUBLE: return cel_type_plain(CEL_DOUBLE);
    default: return cel_type_plain(CEL_DYN); /* a policy gets times, bytes and quantities as they are written */
    }
}

static const struct cel_type *field_type(struct types *x, const struct field *f)
{
    const struct cel_type *element = f->element != NULL ? field_type(x, f->element) : element_type(x, f);
    if (f->shape == FIELD_ONE)
        return element;
    return f->shape == FIELD_LIST ? cel_type_list(&x->arena, element)
                                  : cel_type_map(&x->arena, cel_type_plain(CEL_STRING), element);
}

/* Returns the count of the members, and fills `out` if it is not NULL. */
static size_t add_members(struct types *x, const struct type *t, struct cel_field *out)
{
    size_t count = 0;
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->flags & FIELD_INLINE)
            count += add_members(x, f->object, out == NULL ? NULL : out + count);
        else if (out != NULL)
            out[count++] = (struct cel_field){.name = f->name, .type = field_type(x, f)};
        else
            count++;
    }
    return count;
}

static const struct cel_type *object_type(struct types *x, const struct type *t)
{
    const struct slice key = slice_of(&t, sizeof(struct type *));
    struct cel_type *made = map_get(&x->made, key);
    if (made != NULL)
        return made;
    if (t->rest != NULL)
        return cel_type_plain(CEL_DYN);
    const size_t count = add_members(x, t, NULL);
    struct cel_field *fields = arena_alloc(&x->arena, (count + 1) * sizeof *fields);
    made = arena_alloc(&x->arena, sizeof *made);
    *made = (struct cel_type){
        .kind = CEL_OBJECT, .name = *t->name == '\0' ? "object" : t->name, .fields = fields, .fields_count = count};
    (void)map_put(&x->made, key, made); /* the key is new */
    (void)add_members(x, t, fields);    /* the same count */
    return made;
}

/* A list with a wildcard names too many kinds to check. */
static bool names_exactly(const struct json *rule, const char *list, const char *name)
{
    return json_has_slice(json_get(rule, list), slice_str(name)) && !json_has_slice(json_get(rule, list), SLICE("*"));
}

static bool is_named(const struct json *spec, const struct kind *k)
{
    for (struct json_iterator i = json_iterate(json_at(spec, "matchConstraints.resourceRules")); json_next(&i);)
        if (names_exactly(i.value, "resources", k->plural) && names_exactly(i.value, "apiGroups", k->group) &&
            names_exactly(i.value, "apiVersions", k->version))
            return true;
    return false;
}

static int by_name(const void *a, const void *b)
{
    const struct kind *x = *(const struct kind *const *)a, *y = *(const struct kind *const *)b;
    int order = strcmp(x->group, y->group);
    if (order == 0)
        order = strcmp(x->version, y->version);
    return order != 0 ? order : strcmp(x->name, y->name);
}

/* The declarations for one kind. */
struct scope {
    const struct kind *kind;
    struct cel_variable variables[VARIABLES_GIVEN + 1];
    struct cel_type own; /* the type of `variables` */
    struct cel_field fields[VARIABLES_MAX];
    struct cel_program *programs[VARIABLES_MAX];
};

/* NULL if it does not compile. */
static struct cel_program *compile(const struct scope *s, struct slice text, struct buf *errors)
{
    struct cel_program *p = NULL;
    const struct cel_options options = {.variables = s->variables, .variables_count = ARRAY_LEN(s->variables)};
    return cel_compile(text, &options, &p, errors) == 0 ? p : NULL;
}

static void scope_begin(struct scope *s, struct types *x, const struct json *spec, const struct kind *params)
{
    for (size_t i = expressions_declare(s->variables); i-- > 0;) {
        const char *name = s->variables[i].name;
        if (strcmp(name, "object") == 0 || strcmp(name, "oldObject") == 0)
            s->variables[i].type = object_type(x, s->kind->type);
        else if (strcmp(name, "params") == 0 && params != NULL)
            s->variables[i].type = object_type(x, params->type);
    }
    s->own = (struct cel_type){.kind = CEL_OBJECT, .name = "kubernetes.variables", .fields = s->fields};
    s->variables[VARIABLES_GIVEN] = (struct cel_variable){"variables", &s->own};
    for (struct json_iterator i = json_iterate(json_get(spec, "variables"));
         json_next(&i) && i.position <= VARIABLES_MAX;) {
        SCOPED(buf_release) struct buf errors = {0};
        struct cel_program *p = compile(s, json_string_at(i.value, "expression"), &errors);
        s->programs[s->own.fields_count] = p;
        s->fields[s->own.fields_count++] =
            (struct cel_field){.name = arena_strdup(&x->arena, json_string_at(i.value, "name")),
                               .type = p == NULL ? cel_type_plain(CEL_DYN) : cel_program_type(p)};
    }
}

/* Appends the errors of the expression for each kind. */
static void check_expression(const struct scope *scopes, size_t count, struct slice text, struct buf *out)
{
    for (size_t i = 0; i < count && text.size > 0 && out->size < WARNING_BYTES_MAX; i++) {
        const struct kind *k = scopes[i].kind;
        SCOPED(buf_release) struct buf errors = {0};
        struct cel_program *p = compile(&scopes[i], text, &errors);
        if (p == NULL)
            buf_printf(out, "%s%s/%s, Kind=%s: %s\n", out->size > 0 ? "\n" : "", k->group, k->version, k->name,
                       errors.data);
        cel_program_free(p);
    }
}

static struct json *check_validations(struct json_doc *d, const struct json *spec, const struct scope *scopes,
                                      size_t count)
{
    static const char *const members[] = {"expression", "messageExpression"};
    struct json *result = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    bool exceeded = false;
    for (struct json_iterator i = json_iterate(json_get(spec, "validations")); json_next(&i);) {
        for (size_t m = 0; m < ARRAY_LEN(members) && !exceeded; m++) {
            buf_reset(&text);
            check_expression(scopes, count, json_string_at(i.value, members[m]), &text);
            exceeded = work_budget_exceeded(work_budget_current());
            if (exceeded) {
                buf_reset(&text);
                buf_append_str(&text,
                               "the policy is too large: the types of this and later expressions were not checked");
            }
            if (text.size == 0)
                continue;
            struct json *warning = json_new_object(d);
            json_set_string(d, warning, "warning", buf_slice(&text));
            buf_reset(&text);
            buf_printf(&text, "spec.validations[%zu].%s", i.position - 1, members[m]);
            json_set_string(d, warning, "fieldRef", buf_slice(&text));
            member_append(d, result, "expressionWarnings", warning);
        }
    }
    return result;
}

struct json *policy_types_check(struct json_doc *d, const struct json *spec, const struct kind *const *kinds)
{
    const struct kind *named[KINDS_CHECKED_MAX], *params = NULL;
    struct types x = {.made = {0}};
    char version[API_VERSION_MAX];
    size_t count = 0;
    for (const struct kind *const *k = kinds; *k != NULL; k++) {
        if (count < KINDS_CHECKED_MAX && is_named(spec, *k))
            named[count++] = *k;
        if (slice_is(json_string_at(spec, "paramKind.kind"), (*k)->name) &&
            slice_is(json_string_at(spec, "paramKind.apiVersion"), kinds_api_version(*k, version)))
            params = *k;
    }
    qsort(named, count, sizeof(struct kind *), by_name);
    struct work_budget budget = {.work = WORK_MAX, .bytes = BYTES_MAX}, *outer = work_budget_use(&budget);
    struct scope *scopes = arena_alloc(&x.arena, (count + 1) * sizeof *scopes);
    for (size_t i = 0; i < count; i++) {
        scopes[i].kind = named[i];
        scope_begin(&scopes[i], &x, spec, params);
    }
    struct json *result = check_validations(d, spec, scopes, count);
    (void)work_budget_use(outer); /* returns `budget` */
    for (size_t i = 0; i < count; i++)
        while (scopes[i].own.fields_count > 0)
            cel_program_free(scopes[i].programs[--scopes[i].own.fields_count]);
    map_release(&x.made);
    arena_clear(&x.arena);
    return result;
}
