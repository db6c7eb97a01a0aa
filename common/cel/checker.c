/* The type checker: one bottom-up walk. It gives each node its type, each name its slot, and each call the overloads
 * that fit its arguments. In unchecked mode every type is dyn, and an error becomes an error value in the tree. */
#include "common/base.h"

#include "common/cel/checker.h"
#include "common/cel/regex.h"
#include "common/cel/text.h"
#include "common/cel/unify.h"

#define OVERLOADS_MAX 32
#define PATTERNS_SIZE_MAX 200000 /* instructions of all constant patterns; each takes a few MB at most */
#define PATTERN_SIZE 200         /* the minimum charge for a pattern */

struct local {
    struct slice name;
    const struct cel_type *type;
    uint32_t slot;
    const struct local *outer;
};

struct checker {
    struct arena *arena;
    const struct cel_options *options;
    struct complaints *complaints;
    struct unify types;
    const struct local *locals;
    uint32_t depth; /* number of locals */
    struct checked *result;
    size_t patterns_size;
    struct cel_run constants; /* makes values that live as long as the program */
};

static const struct cel_type *check(struct checker *c, struct node *n);

static const struct cel_type *dyn(void) { return cel_type_plain(CEL_DYN); }

static struct slice type_text(struct checker *c, const struct cel_type *t)
{
    SCOPED(buf_release) struct buf out = {0};
    cel_type_print(unify_resolve(&c->types, t, false), &out);
    return arena_slice(c->arena, buf_slice(&out));
}

/* The error type fits everywhere, so that one mistake is reported once. */
static const struct cel_type *wrong(struct checker *c, struct node *n, const char *format, struct slice what)
{
    if (!c->options->unchecked) {
        cel_complain(c->complaints, n->position, format, SLICE_ARGS(what)); /* NOLINT: formats of this file */
        return cel_type_plain(CEL_ERROR);
    }
    n->kind = NODE_VALUE;
    n->value = cel_error(arena_printf(c->arena, format, SLICE_ARGS(what)));
    return dyn();
}

static const struct cel_type *mismatch(struct checker *c, struct node *n, const struct cel_type *expected,
                                       const struct cel_type *found)
{
    struct slice a = type_text(c, expected), b = type_text(c, found);
    cel_complain(c->complaints, n->position, "expected type '%.*s' but found '%.*s'", SLICE_ARGS(a), SLICE_ARGS(b));
    return cel_type_plain(CEL_ERROR);
}

static bool assign(struct checker *c, const struct cel_type *to, const struct cel_type *from)
{
    size_t mark = unify_mark(&c->types);
    if (c->options->unchecked || unify_assign(&c->types, to, from))
        return true;
    unify_undo_to(&c->types, mark);
    return false;
}

/* Names. */

/* Returns "a.b.c" for a chain of selections that starts with a name. Empty for any other node, or if a loop variable
 * shadows the name. */
static struct slice dotted(struct checker *c, const struct node *n)
{
    size_t size = 0;
    const struct node *at = n;
    for (; at->kind == NODE_SELECT && !at->optional; at = at->children[0])
        size += at->name.size + 1;
    if (at->kind != NODE_NAME)
        return (struct slice){0};
    for (const struct local *l = c->locals; l != NULL && !at->absolute; l = l->outer)
        if (slice_equal(l->name, at->name))
            return (struct slice){0};
    size += at->name.size + at->absolute;
    char *text = arena_alloc(c->arena, size + 1), *end = text + size;
    for (at = n; at->kind == NODE_SELECT; at = at->children[0]) {
        end -= at->name.size;
        memcpy(end, at->name.data, at->name.size);
        *--end = '.';
    }
    memcpy(text + at->absolute, at->name.data, at->name.size);
    if (at->absolute)
        text[0] = '.';
    return (struct slice){text, size};
}

/* Tries the name in the container, then in each enclosing container, then unqualified. A leading dot allows only the
 * last. */
static bool next_candidate(struct checker *c, struct slice name, size_t *step, struct slice *ret)
{
    struct slice container = slice_str(c->options->container);
    size_t parts = container.size > 0;
    if (name.size > 0 && name.data[0] == '.') {
        *ret = slice_from(name, 1);
        return (*step)++ == 0;
    }
    for (size_t i = 0; i < container.size; i++)
        parts += container.data[i] == '.';
    if (*step > parts)
        return false;
    for (size_t i = 0; i < *step; i++) {
        while (container.size > 0 && container.data[container.size - 1] != '.')
            container.size--;
        container.size -= container.size > 0;
    }
    ++*step;
    *ret = container.size == 0
               ? name
               : slice_str(arena_printf(c->arena, "%.*s.%.*s", SLICE_ARGS(container), SLICE_ARGS(name)));
    return true;
}

/* Turns the node into the variable or type of that name, if there is one. */
static const struct cel_type *global_name(struct checker *c, struct node *n, struct slice name)
{
    struct slice candidate;
    for (size_t step = 0; next_candidate(c, name, &step, &candidate);) {
        for (size_t i = 0; i < c->options->variables_count; i++) {
            const struct cel_variable *v = &c->options->variables[i];
            if (!slice_is(candidate, v->name))
                continue;
            n->kind = NODE_NAME;
            n->place = PLACE_VARIABLE;
            n->slot = (uint32_t)i;
            return v->type == NULL || c->options->unchecked ? dyn() : v->type;
        }
        const struct cel_type *type;
        if (cel_type_named(candidate, &type)) {
            struct cel_type *of = arena_alloc(c->arena, sizeof *of);
            *of = (struct cel_type){.kind = CEL_TYPE, .parameters = {type}};
            n->kind = NODE_VALUE;
            n->value = cel_type_value(type);
            return c->options->unchecked ? dyn() : of;
        }
    }
    return NULL;
}

static const struct cel_type *undeclared(struct checker *c, struct node *n, struct slice name)
{
    struct slice container = slice_str(c->options->container);
    struct slice what = slice_str(arena_printf(c->arena, "'%.*s' (in container '%.*s')", SLICE_ARGS(name),
                                               (int)container.size, container.size == 0 ? "" : container.data));
    return wrong(c, n, "undeclared reference to %.*s", what);
}

static const struct cel_type *check_name(struct checker *c, struct node *n)
{
    for (const struct local *l = c->locals; l != NULL && !n->absolute; l = l->outer) {
        if (slice_equal(l->name, n->name)) {
            n->place = PLACE_LOCAL;
            n->slot = l->slot;
            return l->type;
        }
    }
    const struct cel_type *t = global_name(c, n, dotted(c, n));
    return t != NULL ? t : undeclared(c, n, n->name);
}

/* Selections. */

static const struct cel_type *member_type(struct checker *c, struct node *n, const struct cel_type *t)
{
    t = unify_resolve(&c->types, t, false);
    switch (t->kind) {
    case CEL_UNKNOWN: (void)assign(c, dyn(), t); return dyn();
    case CEL_DYN:
    case CEL_ERROR: return t;
    case CEL_MAP: return t->parameters[1];
    case CEL_OPTIONAL: return member_type(c, n, t->parameters[0]);
    case CEL_OBJECT: {
        const struct cel_field *field = cel_type_field(t, n->name);
        return field != NULL ? field->type : t->open ? dyn() : wrong(c, n, "undefined field '%.*s'", n->name);
    }
    default: return wrong(c, n, "type '%.*s' does not support field selection", type_text(c, t));
    }
}

/* A member of an optional is an optional as well. */
static const struct cel_type *wrapped(struct checker *c, const struct node *n, const struct cel_type *operand,
                                      const struct cel_type *result)
{
    bool optional = n->optional || unify_resolve(&c->types, operand, false)->kind == CEL_OPTIONAL;
    return optional && result->kind != CEL_ERROR && !c->options->unchecked ? cel_type_optional(c->arena, result)
                                                                           : result;
}

static const struct cel_type *check_select(struct checker *c, struct node *n)
{
    struct slice name = dotted(c, n);
    const struct cel_type *t = name.size == 0 ? NULL : global_name(c, n, name);
    if (t != NULL)
        return t;
    const struct cel_type *operand = check(c, n->children[0]);
    return wrapped(c, n, operand, member_type(c, n, operand));
}

static const struct cel_type *check_has(struct checker *c, struct node *n)
{
    (void)member_type(c, n, check(c, n->children[0]));
    return cel_type_plain(CEL_BOOL);
}

static const struct cel_type *no_overload(struct checker *c, struct node *n, const char *name,
                                          const struct cel_type **types, size_t count, bool member)
{
    SCOPED(buf_release) struct buf out = {0};
    for (size_t i = 0; i < count; i++) {
        struct slice t = type_text(c, types[i]);
        buf_append_str(&out, i == 0 ? (member ? "" : "(") : i == 1 && member ? ".(" : ", ");
        buf_append_slice(&out, t);
    }
    buf_append_str(&out, count == 0 ? "()" : member && count == 1 ? ".()" : ")");
    struct slice what = slice_str(arena_printf(c->arena, "'%s' applied to '%.*s'", name, SLICE_ARGS(buf_slice(&out))));
    return wrong(c, n, "found no matching overload for %.*s", what);
}

static const struct cel_type *check_index(struct checker *c, struct node *n)
{
    const struct cel_type *operand = check(c, n->children[0]), *key = check(c, n->children[1]);
    const struct cel_type *t = unify_resolve(&c->types, operand, false);
    if (t->kind == CEL_OPTIONAL)
        t = unify_resolve(&c->types, t->parameters[0], false);
    if (t->kind == CEL_UNKNOWN || t->kind == CEL_DYN || t->kind == CEL_ERROR)
        return wrapped(c, n, operand, dyn());
    if (t->kind == CEL_LIST && assign(c, cel_type_plain(CEL_INT), key))
        return wrapped(c, n, operand, t->parameters[0]);
    if (t->kind == CEL_MAP && assign(c, t->parameters[0], key))
        return wrapped(c, n, operand, t->parameters[1]);
    return no_overload(c, n, n->optional ? "_[?_]" : "_[_]", (const struct cel_type *[]){operand, key}, 2, false);
}

/* Calls. */

struct matching {
    struct checker *c;
    bool member;
    const struct cel_type **arguments;
    size_t count, found;
    struct overload list[OVERLOADS_MAX];
    const struct cel_type *result;
};

static bool signature_read(struct checker *c, const struct cel_function *f, struct overload *ret, bool *ret_member)
{
    const struct cel_type *parameters[CEL_ARGUMENTS_MAX];
    struct cel_type_letters letters = {.fresh = unify_fresh, .arg = &c->types};
    struct slice text = slice_str(f->signature);
    *ret = (struct overload){.function = f};
    *ret_member = text.data[0] == '.';
    text = slice_from(text, *ret_member ? 2 : 1);
    while (text.size > 0 && text.data[0] != ')' && ret->count < CEL_ARGUMENTS_MAX) {
        if ((parameters[ret->count++] = cel_type_parse(c->arena, &text, &letters)) == NULL)
            return false;
        if (text.size > 0 && text.data[0] == ',')
            text = slice_from(text, 1);
    }
    if (text.size == 0 || text.data[0] != ')')
        return false;
    text = slice_from(text, 1);
    ret->result = cel_type_parse(c->arena, &text, &letters);
    ret->parameters = arena_dup(c->arena, parameters, ret->count * sizeof *parameters);
    return ret->result != NULL;
}

static void match(void *arg, const struct cel_function *f)
{
    struct matching *m = arg;
    struct overload o;
    bool member;
    bool read = signature_read(m->c, f, &o, &member);
    ASSERT(read); /* signatures are constants, also the callers' */
    if (member != m->member || o.count != m->count)
        return;
    size_t mark = unify_mark(&m->c->types);
    for (size_t i = 0; i < o.count && !m->c->options->unchecked; i++) {
        if (!unify_assign(&m->c->types, o.parameters[i], m->arguments[i])) {
            unify_undo_to(&m->c->types, mark);
            return;
        }
    }
    ASSERT(m->found < OVERLOADS_MAX);
    m->list[m->found++] = o;
    const struct cel_type *result = unify_resolve(&m->c->types, o.result, false);
    if (m->result == NULL)
        m->result = result;
    else if (!cel_type_equal(m->result, result))
        m->result = dyn();
}

static bool is_text(const struct node *n) { return n->kind == NODE_VALUE && n->value.kind == CEL_STRING; }

/* Compiles the pattern and stores it in the call. False if it is invalid. */
static bool pattern_keep(struct checker *c, struct node *n, struct slice pattern)
{
    char why[200];
    n->regex = regex_new(pattern.data, pattern.size, REGEX_ORDINARY, why, sizeof why);
    if (n->regex == NULL) {
        c->patterns_size += PATTERNS_SIZE_MAX / 8; /* it may have taken as long as the largest one */
        return false;
    }
    n->next_regex = c->result->regexes;
    c->result->regexes = n;
    c->patterns_size += regex_size(n->regex) + PATTERN_SIZE;
    return true;
}

/* Validates literal patterns, durations and timestamps at compile time. */
static const struct cel_type *check_literals(struct checker *c, struct node *n, const struct cel_type *result)
{
    bool good = true;
    if (n->overloads[0].function->cost == COST_REGEX && is_text(n->children[1])) {
        if (c->patterns_size > PATTERNS_SIZE_MAX)
            return wrong(c, n, "the patterns before this %.*s are too large together", n->name);
        good = pattern_keep(c, n, n->children[1]->value.text);
    } else if (n->count == 1 && is_text(n->children[0]) && slice_is(n->name, "timestamp")) {
        good = cel_timestamp_parse(&c->constants, n->children[0]->value.text).kind != CEL_ERROR;
    } else if (n->count == 1 && is_text(n->children[0]) && slice_is(n->name, "duration")) {
        good = cel_duration_parse(&c->constants, n->children[0]->value.text).kind != CEL_ERROR;
    }
    return good || c->options->unchecked ? result : wrong(c, n, "invalid %.*s argument", n->name);
}

static const struct cel_function *extra_functions(const struct checker *c)
{
    return c->options->patches ? cel_patches : c->options->functions;
}

/* "ip.isCanonical(x)" is parsed as a member call, but names a global function. */
static struct slice qualified(struct checker *c, const struct node *n)
{
    struct slice target = n->member ? dotted(c, n->children[0]) : (struct slice){0}, candidate;
    if (target.size == 0)
        return target;
    struct slice name = slice_str(arena_printf(c->arena, "%.*s.%.*s", SLICE_ARGS(target), SLICE_ARGS(n->name)));
    struct matching none = {.c = c, .count = SIZE_MAX};
    for (size_t step = 0; next_candidate(c, name, &step, &candidate);)
        if (cel_functions_named(candidate, extra_functions(c), match, &none))
            return candidate;
    return (struct slice){0};
}

static const struct cel_type *check_call(struct checker *c, struct node *n)
{
    struct slice function = qualified(c, n), candidate;
    const struct cel_type *arguments[CEL_ARGUMENTS_MAX];
    if (function.size > 0) {
        n->name = function;
        n->member = false;
        n->children++;
        n->count--;
    }
    for (size_t i = 0; i < n->count; i++) {
        const struct cel_type *t = check(c, n->children[i]);
        if (i < CEL_ARGUMENTS_MAX)
            arguments[i] = t;
    }
    struct matching m = {.c = c, .member = n->member, .arguments = arguments, .count = n->count};
    struct slice name = n->absolute ? slice_str(arena_printf(c->arena, ".%.*s", SLICE_ARGS(n->name))) : n->name;
    bool known = false;
    for (size_t step = 0; !known && next_candidate(c, name, &step, &candidate);)
        known = cel_functions_named(candidate, extra_functions(c), match, &m);
    if (!known)
        return undeclared(c, n, n->name);
    if (m.found == 0)
        return no_overload(c, n, arena_strdup(c->arena, n->name), arguments, MIN(n->count, (size_t)CEL_ARGUMENTS_MAX),
                           n->member);
    n->overloads = arena_dup(c->arena, m.list, m.found * sizeof *m.list);
    n->overloads_count = m.found;
    c->result->since = MAX(c->result->since, cel_function_since(m.list[0].function)); /* the oldest comes first */
    return check_literals(c, n, c->options->unchecked ? dyn() : m.result);
}

/* Literals. */

static const struct cel_type *join(struct checker *c, struct node *item, const struct cel_type *so_far,
                                   const struct cel_type *more)
{
    if (so_far == NULL)
        return more;
    if (assign(c, so_far, more))
        return unify_wider(so_far, more);
    return c->options->mixed_literals ? dyn() : mismatch(c, item, so_far, more);
}

static const struct cel_type *item_type(struct checker *c, const struct node *n, size_t i)
{
    const struct cel_type *t = check(c, n->children[i]), *inside = unify_fresh(&c->types);
    if (!n->optional_items[i] || c->options->unchecked)
        return t;
    const struct cel_type *optional = cel_type_optional(c->arena, inside);
    return assign(c, optional, t) ? inside : mismatch(c, n->children[i], optional, t);
}

/* Folds a literal of constants into one constant. A duplicate key remains a run-time error. */
static void fold(struct checker *c, struct node *n)
{
    for (size_t i = 0; i < n->count; i++)
        if (n->children[i]->kind != NODE_VALUE || n->optional_items[i] || n->children[i]->value.kind == CEL_ERROR)
            return;
    size_t entries = n->count / 2;
    struct cel_value *items = arena_alloc(c->arena, n->count * sizeof *items);
    for (size_t i = 0; i < n->count; i++)
        items[i] = n->children[i]->value;
    _Static_assert(sizeof(struct cel_entry) == 2 * sizeof(struct cel_value), "an entry is two values");
    n->value = n->kind == NODE_LIST ? cel_list_of(&c->constants, items, n->count)
                                    : cel_map_of(&c->constants, (struct cel_entry *)items, entries);
    n->kind = NODE_VALUE;
}

static const struct cel_type *check_list(struct checker *c, struct node *n)
{
    const struct cel_type *element = NULL;
    for (size_t i = 0; i < n->count; i++)
        element = join(c, n->children[i], element, item_type(c, n, i));
    fold(c, n);
    return cel_type_list(c->arena, element != NULL ? element : unify_fresh(&c->types));
}

static const struct cel_type *check_map(struct checker *c, struct node *n)
{
    const struct cel_type *key = NULL, *value = NULL;
    for (size_t i = 0; i < n->count; i += 2) {
        key = join(c, n->children[i], key, check(c, n->children[i]));
        value = join(c, n->children[i + 1], value, item_type(c, n, i + 1));
    }
    fold(c, n);
    return cel_type_map(c->arena, key != NULL ? key : unify_fresh(&c->types),
                        value != NULL ? value : unify_fresh(&c->types));
}

static const struct cel_type *check_message(struct checker *c, struct node *n)
{
    const struct cel_type *t = c->options->patches ? cel_patch_type(c->arena, n->name) : NULL;
    if (t == NULL)
        return undeclared(c, n, n->name);
    n->value = cel_type_value(t);
    for (size_t i = 0; i < n->count; i += 2) {
        struct node *key = n->children[i];
        const struct cel_field *field = cel_type_field(t, key->value.text);
        const struct cel_type *found = item_type(c, n, i + 1);
        if (field == NULL && !t->open)
            (void)wrong(c, key, "undefined field '%.*s'", key->value.text); /* the literal keeps its type */
        if (field == NULL || assign(c, field->type, found))
            continue;
        const struct slice a = type_text(c, field->type), b = type_text(c, found);
        cel_complain(c->complaints, key->position, "expected type of field '%s' is '%.*s' but provided type is '%.*s'",
                     field->name, SLICE_ARGS(a), SLICE_ARGS(b));
    }
    return t;
}

/* Conditions and loops. */

static const struct cel_type *check_logical(struct checker *c, struct node *n)
{
    const struct cel_type *boolean = cel_type_plain(CEL_BOOL), *before = boolean;
    for (size_t i = 0; i < n->count; i++) {
        const struct cel_type *t = check(c, n->children[i]);
        if (!assign(c, boolean, t))
            return no_overload(c, n, n->kind == NODE_AND ? "_&&_" : "_||_",
                               i == 0 ? (const struct cel_type *[]){t, check(c, n->children[1])}
                                      : (const struct cel_type *[]){before, t},
                               2, false);
        before = t;
    }
    return boolean;
}

static const struct cel_type *check_if(struct checker *c, struct node *n)
{
    const struct cel_type *types[3], *result = unify_fresh(&c->types);
    for (size_t i = 0; i < 3; i++)
        types[i] = check(c, n->children[i]);
    if (assign(c, cel_type_plain(CEL_BOOL), types[0]) && assign(c, result, types[1]) && assign(c, result, types[2]))
        return c->options->unchecked ? dyn() : result;
    return no_overload(c, n, "_?_:_", types, 3, false);
}

static void local_enter(struct checker *c, struct local *l, struct slice name, const struct cel_type *type)
{
    *l = (struct local){
        .name = name, .type = c->options->unchecked ? dyn() : type, .slot = c->depth++, .outer = c->locals};
    c->locals = l;
    c->result->locals = MAX(c->result->locals, c->depth);
}

static void locals_leave(struct checker *c, const struct local *outer, uint32_t n)
{
    c->locals = outer;
    c->depth -= n;
}

/* The types of a loop's variables: index and element for a list, key and value for a map. */
static bool range_types(struct checker *c, struct node *n, const struct cel_type **key, const struct cel_type **value)
{
    const struct cel_type *t = unify_resolve(&c->types, check(c, n->children[0]), false);
    *key = *value = dyn();
    if (t->kind == CEL_UNKNOWN)
        (void)assign(c, dyn(), t);
    if (t->kind == CEL_LIST) {
        *key = cel_type_plain(CEL_INT);
        *value = t->parameters[0];
    } else if (t->kind == CEL_MAP) {
        *key = t->parameters[0];
        *value = t->parameters[1];
        if (n->variables[1].size == 0)
            *value = *key;
    } else if (t->kind != CEL_DYN && t->kind != CEL_UNKNOWN && t->kind != CEL_ERROR && !c->options->unchecked) {
        (void)wrong(c, n->children[0],
                    "expression of type '%.*s' cannot be range of a comprehension (must be list, map, or dynamic)",
                    type_text(c, t));
        return false;
    }
    return true;
}

static const struct cel_type *loop_result(struct checker *c, struct node *n, const struct cel_type *key,
                                          const struct cel_type *body)
{
    switch (n->loop) {
    case LOOP_ALL:
    case LOOP_EXISTS:
    case LOOP_EXISTS_ONE:
        return assign(c, cel_type_plain(CEL_BOOL), body) ? cel_type_plain(CEL_BOOL)
                                                         : mismatch(c, n->children[2], cel_type_plain(CEL_BOOL), body);
    case LOOP_LIST: return cel_type_list(c->arena, body);
    case LOOP_MAP: return cel_type_map(c->arena, key, body);
    case LOOP_MAP_ENTRY: break;
    }
    const struct cel_type *map = cel_type_map(c->arena, unify_fresh(&c->types), unify_fresh(&c->types));
    return assign(c, map, body) ? map : mismatch(c, n->children[2], map, body);
}

static const struct cel_type *check_loop(struct checker *c, struct node *n)
{
    const struct local *outer = c->locals;
    const struct cel_type *key, *value, *boolean = cel_type_plain(CEL_BOOL);
    struct local variables[2];
    uint32_t count = n->variables[1].size > 0 ? 2 : 1;
    if (!range_types(c, n, &key, &value))
        return cel_type_plain(CEL_ERROR);
    n->variables_at = c->depth;
    local_enter(c, &variables[0], n->variables[0], count == 2 ? key : value);
    if (count == 2)
        local_enter(c, &variables[1], n->variables[1], value);
    const struct cel_type *filter = n->children[1] == NULL ? boolean : check(c, n->children[1]);
    const struct cel_type *result = assign(c, boolean, filter) ? loop_result(c, n, key, check(c, n->children[2]))
                                                               : mismatch(c, n->children[1], boolean, filter);
    locals_leave(c, outer, count);
    return c->options->unchecked ? dyn() : result;
}

static const struct cel_type *check_let(struct checker *c, struct node *n)
{
    const struct local *outer = c->locals;
    const struct cel_type *inside = unify_fresh(&c->types), *optional = cel_type_optional(c->arena, inside);
    const struct cel_type *operand = check(c, n->children[0]);
    struct local variable;
    if (!assign(c, optional, operand))
        return mismatch(c, n->children[0], optional, operand);
    n->variables_at = c->depth;
    local_enter(c, &variable, n->variables[0], unify_resolve(&c->types, inside, false));
    const struct cel_type *body = check(c, n->children[1]);
    locals_leave(c, outer, 1);
    if (!n->optional)
        return cel_type_optional(c->arena, body);
    optional = cel_type_optional(c->arena, unify_fresh(&c->types));
    return assign(c, optional, body) ? optional : mismatch(c, n->children[1], optional, body);
}

static const struct cel_type *check_bind(struct checker *c, struct node *n)
{
    const struct local *outer = c->locals;
    const struct cel_type *value = check(c, n->children[0]);
    struct local variable;
    n->variables_at = c->depth;
    local_enter(c, &variable, n->variables[0], value);
    const struct cel_type *body = check(c, n->children[1]);
    locals_leave(c, outer, 1);
    return body;
}

static const struct cel_type *type_of(struct checker *c, struct node *n)
{
    if (unify_exhausted(&c->types))
        return dyn();
    switch (n->kind) {
    case NODE_VALUE: return c->options->unchecked ? dyn() : cel_type_plain(n->value.kind);
    case NODE_NAME: return check_name(c, n);
    case NODE_SELECT: return check_select(c, n);
    case NODE_HAS: return check_has(c, n);
    case NODE_INDEX: return check_index(c, n);
    case NODE_CALL: return check_call(c, n);
    case NODE_LIST: return check_list(c, n);
    case NODE_MAP: return check_map(c, n);
    case NODE_MESSAGE: return check_message(c, n);
    case NODE_AND:
    case NODE_OR: return check_logical(c, n);
    case NODE_IF: return check_if(c, n);
    case NODE_LOOP: return check_loop(c, n);
    case NODE_LET: return check_let(c, n);
    case NODE_BIND: return check_bind(c, n);
    }
    return dyn();
}

static const struct cel_type *check(struct checker *c, struct node *n) { return n->type = type_of(c, n); }

/* Resolves the types that were still unknown when their node was checked. */
static void settle(struct checker *c, struct node *n)
{
    n->type = unify_resolve(&c->types, n->type, true);
    for (size_t i = 0; i < n->count; i++)
        if (n->children[i] != NULL && n->children[i]->type != NULL) /* parts of a qualified name have no type */
            settle(c, n->children[i]);
}

void cel_check(struct arena *arena, struct node *root, const struct cel_options *options, struct complaints *complaints,
               struct checked *ret)
{
    struct checker c = {
        .arena = arena,
        .options = options,
        .complaints = complaints,
        .types = {.arena = arena},
        .result = ret,
        .constants = {.arena = arena, .cost_max = UINT64_MAX, .bytes_max = SIZE_MAX, .work_max = SIZE_MAX}};
    const struct cel_type *t = check(&c, root);
    if (unify_exhausted(&c.types))
        cel_complain(complaints, root->position, "the expression is too complex to be checked");
    ret->type = options->unchecked ? dyn() : unify_resolve(&c.types, t, true);
    if (options->estimated && complaints->count == 0)
        settle(&c, root);
}
