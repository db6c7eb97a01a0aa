/* The evaluator: one function for each kind of node. An error is a value and propagates as the result. The
 * exceptions are &&, ||, all() and exists(), where one deciding operand absorbs errors of the others. Nothing
 * absorbs an exceeded budget. Cost is in Kubernetes' units: 1 for a name, a selection, an index or a plain function,
 * 10 for a new list, and 30 for a new map. A loop costs as much as its expansion with an accumulator. */
#include "common/base.h"

#include "common/cel/eval.h"
#include "common/cel/functions.h"
#include "common/cel/json_value.h"

#include <inttypes.h>
#include <math.h>

#define COST_LIST_MADE 10
#define COST_MAP_MADE 30
#define COST_OBJECT_MADE 40
#define COST_LET 3   /* hasValue(), value() and of() */
#define NODE_WORK 16 /* the work of one node, in bytes (cel_work) */

static struct cel_value eval_name(struct cel_run *r, const struct node *n)
{
    if (!cel_charge(r, 1))
        return cel_ended();
    return n->place == PLACE_LOCAL ? r->locals[n->slot] : r->variables[n->slot];
}

static struct cel_value no_key(struct cel_run *r, const struct cel_value *key)
{
    if (key->kind == CEL_STRING)
        return cel_error_of(r, "no such key: %.*s", SLICE_ARGS(key->text));
    if (key->kind == CEL_INT)
        return cel_error_of(r, "no such key: %" PRId64, key->integer);
    return cel_error("no such key");
}

/* A list index from a number of any kind; -1 if it is not one. */
static int64_t position(const struct cel_value *key)
{
    if (key->kind == CEL_INT)
        return key->integer < 0 ? -1 : key->integer;
    if (key->kind == CEL_UINT)
        return key->natural > INT64_MAX ? -1 : (int64_t)key->natural;
    return key->real >= 0 && key->real < 0x1p53 && trunc(key->real) == key->real ? (int64_t)key->real : -1;
}

/* True: found. False with an error in `*ret`: the lookup is invalid. False with null: not found. */
static bool look_up(struct cel_run *r, const struct cel_value *container, const struct cel_value *key,
                    struct cel_value *ret)
{
    *ret = cel_null();
    if (container->kind == CEL_MAP && container->map->fallback != NULL)
        *ret = *container->map->fallback;
    if (container->kind == CEL_MAP)
        return cel_map_find(r, container->map, *key, ret) || container->map->fallback != NULL;
    if (container->kind != CEL_LIST || (key->kind != CEL_INT && key->kind != CEL_UINT && key->kind != CEL_DOUBLE)) {
        *ret = cel_no_overload();
        return false;
    }
    int64_t at = position(key);
    if (at < 0 && key->kind == CEL_DOUBLE)
        *ret = cel_error("unsupported index value");
    if (at < 0 || (uint64_t)at >= cel_list_size(container->list))
        return false;
    *ret = cel_list_items(r, container->list)[at];
    return true;
}

/* container.key and container[key], and their optional forms. */
static struct cel_value get(struct cel_run *r, struct cel_value container, const struct cel_value *key, bool optional)
{
    struct cel_value found;
    if (container.kind == CEL_OPTIONAL) {
        if (container.inside == NULL)
            return container;
        container = *container.inside;
        optional = true;
    }
    if (look_up(r, &container, key, &found))
        return !optional || found.kind == CEL_ERROR ? found : cel_optional_of(r, found);
    if (found.kind == CEL_ERROR)
        return found;
    if (optional)
        return cel_optional_none();
    return container.kind == CEL_MAP ? no_key(r, key) : cel_error_of(r, "index out of bounds: %" PRId64, position(key));
}

static bool is_path(const struct node *n)
{
    return n->kind == NODE_NAME || n->kind == NODE_SELECT || n->kind == NODE_INDEX;
}

/* A path costs 1 for its name and 1 for each step. It costs 1 more if it does not start with a name. */
static uint64_t step_cost(const struct node *operand) { return is_path(operand) ? 1 : 2; }

/* The name of a path is free if the path is part of another: a key, a branch of a ternary, or the argument of has(). */
static void name_is_free(struct cel_run *r, const struct node *n)
{
    if (is_path(n) && !r->ended && r->cost > 0)
        r->cost--;
}

static struct cel_value eval_select(struct cel_run *r, const struct node *n)
{
    struct cel_value operand = cel_evaluate(r, n->children[0]), key = cel_string(n->name);
    if (operand.kind == CEL_ERROR || !cel_charge(r, step_cost(n->children[0])))
        return r->ended ? cel_ended() : operand;
    if (operand.kind != CEL_MAP && operand.kind != CEL_OPTIONAL)
        return cel_no_overload();
    return get(r, operand, &key, n->optional);
}

static struct cel_value eval_index(struct cel_run *r, const struct node *n)
{
    struct cel_value operand = cel_evaluate(r, n->children[0]);
    if (operand.kind == CEL_ERROR)
        return operand;
    struct cel_value key = cel_evaluate(r, n->children[1]);
    name_is_free(r, n->children[1]);
    if (key.kind == CEL_ERROR || !cel_charge(r, step_cost(n->children[0])))
        return r->ended ? cel_ended() : key;
    return get(r, operand, &key, n->optional);
}

static struct cel_value eval_has(struct cel_run *r, const struct node *n)
{
    struct cel_value operand = cel_evaluate(r, n->children[0]), key = cel_string(n->name), found;
    name_is_free(r, n->children[0]);
    if (operand.kind == CEL_OPTIONAL) {
        if (operand.inside == NULL)
            return cel_bool(false);
        operand = *operand.inside;
    }
    if (operand.kind == CEL_ERROR)
        return operand;
    return operand.kind == CEL_MAP ? cel_bool(look_up(r, &operand, &key, &found)) : cel_no_overload();
}

static bool takes(const struct cel_type *parameter, const struct cel_value *v)
{
    if (parameter->kind == CEL_DYN || parameter->kind == CEL_UNKNOWN)
        return true;
    return parameter->kind == v->kind &&
           (v->kind != CEL_OPAQUE || strcmp(parameter->name, v->opaque.class->type.name) == 0);
}

static const struct cel_function *choose(const struct node *n, const struct cel_value *arguments)
{
    for (size_t i = 0; i < n->overloads_count; i++) {
        const struct overload *o = &n->overloads[i];
        size_t good = 0;
        while (good < o->count && takes(o->parameters[good], &arguments[good]))
            good++;
        if (good == o->count)
            return o->function;
    }
    return NULL;
}

static struct cel_value eval_call(struct cel_run *r, const struct node *n)
{
    struct cel_value arguments[CEL_ARGUMENTS_MAX];
    for (size_t i = 0; i < n->count; i++) {
        arguments[i] = cel_evaluate(r, n->children[i]);
        if (arguments[i].kind == CEL_ERROR)
            return arguments[i];
        if (arguments[i].kind == CEL_STRING || arguments[i].kind == CEL_BYTES)
            (void)cel_work(r, arguments[i].text.size); /* later code notices an ended run */
    }
    const struct cel_function *f = choose(n, arguments);
    if (f == NULL)
        return cel_no_overload();
    if (!cel_charge(r, cel_call_cost(f->cost, arguments)) || !cel_reserve(r, 0))
        return cel_ended();
    r->pattern = n->regex;
    struct cel_value result = f->call(r, arguments);
    return r->ended ? cel_ended() : result;
}

/* Evaluates an item of a literal. False: it is an empty `?item` and is left out. An error replaces the whole
 * literal. */
static bool item(struct cel_run *r, const struct node *n, size_t i, struct cel_value *ret)
{
    *ret = cel_evaluate(r, n->children[i]);
    if (!n->optional_items[i] || ret->kind == CEL_ERROR)
        return true;
    if (ret->kind != CEL_OPTIONAL)
        *ret = cel_no_overload();
    else if (ret->inside != NULL)
        *ret = *ret->inside;
    else
        return false;
    return true;
}

static struct cel_value eval_list(struct cel_run *r, const struct node *n)
{
    struct cel_value *items = arena_alloc(r->arena, n->count * sizeof *items);
    size_t count = 0;
    for (size_t i = 0; i < n->count; i++) {
        count += item(r, n, i, &items[count]);
        if (count > 0 && items[count - 1].kind == CEL_ERROR)
            return items[count - 1];
    }
    return cel_charge(r, COST_LIST_MADE) && cel_reserve(r, 0) ? cel_list_of(r, items, count) : cel_ended();
}

static struct cel_value eval_map(struct cel_run *r, const struct node *n)
{
    struct cel_entry *entries = arena_alloc(r->arena, n->count / 2 * sizeof *entries);
    size_t count = 0;
    for (size_t i = 0; i < n->count; i += 2) {
        struct cel_entry *e = &entries[count];
        e->key = cel_evaluate(r, n->children[i]);
        if (e->key.kind == CEL_ERROR)
            return e->key;
        bool there = item(r, n, i + 1, &e->value);
        if (there && e->value.kind == CEL_ERROR)
            return e->value;
        count += there;
    }
    return cel_charge(r, COST_MAP_MADE) && cel_reserve(r, 0) ? cel_map_of(r, entries, count) : cel_ended();
}

static struct cel_value eval_message(struct cel_run *r, const struct node *n)
{
    struct cel_value v = eval_map(r, n);
    if (v.kind == CEL_MAP)
        v.map->type = n->value.type;
    return cel_charge(r, COST_OBJECT_MADE - COST_MAP_MADE) ? v : cel_ended();
}

/* `decides` is the value that short-circuits: false for &&, true for ||. */
static struct cel_value eval_logical(struct cel_run *r, const struct node *n, bool decides)
{
    struct cel_value result = cel_bool(!decides);
    for (size_t i = 0; i < n->count && !r->ended; i++) {
        struct cel_value v = cel_evaluate(r, n->children[i]);
        if (v.kind == CEL_BOOL && v.boolean == decides)
            return v;
        if (v.kind != CEL_BOOL && result.kind != CEL_ERROR)
            result = v.kind == CEL_ERROR ? v : cel_no_overload();
    }
    return r->ended ? cel_ended() : result;
}

static struct cel_value eval_if(struct cel_run *r, const struct node *n)
{
    struct cel_value condition = cel_evaluate(r, n->children[0]);
    if (condition.kind != CEL_BOOL)
        return condition.kind == CEL_ERROR ? condition : cel_no_overload();
    const struct node *branch = n->children[condition.boolean ? 1 : 2];
    struct cel_value v = cel_evaluate(r, branch);
    name_is_free(r, branch);
    return v;
}

static struct cel_value eval_let(struct cel_run *r, const struct node *n)
{
    struct cel_value operand = cel_evaluate(r, n->children[0]);
    if (operand.kind == CEL_ERROR || (operand.kind == CEL_OPTIONAL && operand.inside == NULL))
        return operand;
    if (operand.kind != CEL_OPTIONAL)
        return cel_no_overload();
    if (!cel_charge(r, COST_LET))
        return cel_ended();
    r->locals[n->variables_at] = *operand.inside;
    struct cel_value body = cel_evaluate(r, n->children[1]);
    if (body.kind == CEL_ERROR || (n->optional && body.kind == CEL_OPTIONAL))
        return body;
    return n->optional ? cel_no_overload() : cel_optional_of(r, body);
}

/* An error is bound like any value, so it matters only if the body uses the name. */
static struct cel_value eval_bind(struct cel_run *r, const struct node *n)
{
    r->locals[n->variables_at] = cel_evaluate(r, n->children[0]);
    return cel_evaluate(r, n->children[1]);
}

/* Loops. */

/* A loop's range and its results so far. */
struct loop_state {
    const struct cel_value *items;   /* for a list */
    const struct cel_entry *entries; /* for a map */
    size_t count;
    struct cel_value *list; /* results, with capacity for all */
    struct cel_entry *map;
    size_t kept;
    struct cel_value error; /* the first unabsorbed error; null: none */
};

static void bind(struct cel_run *r, const struct node *n, const struct loop_state *g, size_t i)
{
    struct cel_value *variables = &r->locals[n->variables_at];
    bool two = n->variables[1].size > 0;
    if (g->entries != NULL)
        variables[0] = g->entries[i].key;
    else
        variables[0] = two ? cel_int((int64_t)i) : g->items[i];
    if (two)
        variables[1] = g->entries != NULL ? g->entries[i].value : g->items[i];
}

/* Takes one element of all(), exists() or exists_one(). True: the result is decided. */
static bool take_predicate(const struct node *n, struct loop_state *g, const struct cel_value *v)
{
    if (v->kind == CEL_BOOL) {
        g->kept += v->boolean;
        return n->loop == LOOP_ALL ? !v->boolean : n->loop == LOOP_EXISTS && v->boolean;
    }
    if (g->error.kind != CEL_ERROR)
        g->error = v->kind == CEL_ERROR ? *v : cel_no_overload();
    return n->loop == LOOP_EXISTS_ONE;
}

/* Adds one element to the resulting list or map. False on an error, which is in `g->error`. */
static bool collect(struct cel_run *r, const struct node *n, struct loop_state *g, const struct cel_value *v)
{
    if (v->kind == CEL_ERROR) {
        g->error = *v;
    } else if (n->loop == LOOP_LIST) {
        g->list[g->kept++] = *v;
    } else if (n->loop == LOOP_MAP) {
        g->map[g->kept++] = (struct cel_entry){r->locals[n->variables_at], *v};
    } else if (v->kind == CEL_MAP && cel_map_size(v->map) == 1) {
        g->map[g->kept++] = *cel_map_entries(r, v->map);
    } else {
        g->error = cel_error("transformMapEntry: one entry is needed for each element");
    }
    return g->error.kind != CEL_ERROR;
}

static bool is_test(const struct node *n) { return n->loop <= LOOP_EXISTS_ONE; }

/* The cost of one iteration besides its expressions: that of the accumulator in Kubernetes' macro expansion. */
static uint64_t element_cost(const struct node *n, const struct cel_value *v)
{
    switch (n->loop) {
    case LOOP_ALL: return 3;
    case LOOP_EXISTS: return 4;
    case LOOP_EXISTS_ONE: return v->kind == CEL_BOOL && v->boolean ? 2 : 0;
    case LOOP_LIST: return COST_LIST_MADE + 2;
    case LOOP_MAP: return 3;
    case LOOP_MAP_ENTRY: return 2;
    }
    return 1;
}

/* False: the filter rejects the element, or there is an error in `g->error`. */
static bool passes_filter(struct cel_run *r, const struct node *n, struct loop_state *g)
{
    if (n->children[1] == NULL)
        return true;
    struct cel_value v = cel_evaluate(r, n->children[1]);
    if (v.kind != CEL_BOOL)
        g->error = v.kind == CEL_ERROR ? v : cel_no_overload();
    return v.kind == CEL_BOOL && v.boolean;
}

/* Iterates over the range. False if the loop stopped early. */
static bool loop_over(struct cel_run *r, const struct node *n, struct loop_state *g)
{
    for (size_t i = 0; i < g->count; i++) {
        bind(r, n, g, i);
        if (!passes_filter(r, n, g)) {
            if (g->error.kind == CEL_ERROR)
                return false;
            continue;
        }
        struct cel_value v = cel_evaluate(r, n->children[2]);
        uint64_t cost = element_cost(n, &v);
        if (!cel_charge(r, cost))
            return false;
        if (is_test(n) ? !take_predicate(n, g, &v) : collect(r, n, g, &v))
            continue;
        if (i + 1 < g->count && n->loop <= LOOP_EXISTS)
            (void)cel_charge(r, cost - 1); /* cel-go stops only at the next element's condition */
        return false;
    }
    return true;
}

static struct cel_value eval_loop(struct cel_run *r, const struct node *n)
{
    struct cel_value range = cel_evaluate(r, n->children[0]);
    struct loop_state g = {.error = cel_null()};
    if (range.kind != CEL_LIST && range.kind != CEL_MAP)
        return range.kind == CEL_ERROR ? range : cel_no_overload();
    g.count = cel_size(&range);
    if (!cel_charge(r, n->loop == LOOP_EXISTS_ONE ? 2 : 1) || !cel_reserve(r, g.count * sizeof(struct cel_entry)))
        return cel_ended();
    if (range.kind == CEL_LIST)
        g.items = cel_list_items(r, range.list);
    else
        g.entries = cel_map_entries(r, range.map);
    if (n->loop == LOOP_LIST)
        g.list = arena_alloc(r->arena, g.count * sizeof *g.list);
    else if (!is_test(n))
        g.map = arena_alloc(r->arena, g.count * sizeof *g.map);
    bool whole = loop_over(r, n, &g);
    if (r->ended)
        return cel_ended();
    if (!whole && (n->loop == LOOP_ALL || n->loop == LOOP_EXISTS))
        return cel_bool(n->loop == LOOP_EXISTS);
    if (g.error.kind == CEL_ERROR)
        return g.error;
    if (is_test(n))
        return cel_bool(n->loop == LOOP_EXISTS_ONE ? g.kept == 1 : n->loop == LOOP_ALL);
    return n->loop == LOOP_LIST ? cel_list_of(r, g.list, g.kept) : cel_map_of(r, g.map, g.kept);
}

struct cel_value cel_evaluate(struct cel_run *r, const struct node *n)
{
    if (!cel_work(r, NODE_WORK))
        return cel_ended();
    switch (n->kind) {
    case NODE_VALUE: return n->value;
    case NODE_NAME: return eval_name(r, n);
    case NODE_SELECT: return eval_select(r, n);
    case NODE_HAS: return eval_has(r, n);
    case NODE_INDEX: return eval_index(r, n);
    case NODE_CALL: return eval_call(r, n);
    case NODE_LIST: return eval_list(r, n);
    case NODE_MAP: return eval_map(r, n);
    case NODE_AND:
    case NODE_OR: return eval_logical(r, n, n->kind == NODE_OR);
    case NODE_IF: return eval_if(r, n);
    case NODE_LOOP: return eval_loop(r, n);
    case NODE_LET: return eval_let(r, n);
    case NODE_BIND: return eval_bind(r, n);
    case NODE_MESSAGE: return eval_message(r, n);
    }
    return cel_no_overload();
}
