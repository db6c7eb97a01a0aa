/* Expands the macros, for the parser: has, the loops with one or two variables, optMap, optFlatMap, sortBy and cel.bind. */
#include "common/base.h"

#include "common/cel/parser.h"

static const struct {
    const char *name;
    size_t variables, arguments; /* with the variables */
    enum loop_kind loop;
    bool filter; /* one more argument comes before the last */
} loops[] = {
    {"all", 1, 2, LOOP_ALL, false},
    {"exists", 1, 2, LOOP_EXISTS, false},
    {"exists_one", 1, 2, LOOP_EXISTS_ONE, false},
    {"existsOne", 1, 2, LOOP_EXISTS_ONE, false},
    {"map", 1, 2, LOOP_LIST, false},
    {"map", 1, 3, LOOP_LIST, true},
    {"filter", 1, 2, LOOP_LIST, true},
    {"all", 2, 3, LOOP_ALL, false},
    {"exists", 2, 3, LOOP_EXISTS, false},
    {"existsOne", 2, 3, LOOP_EXISTS_ONE, false},
    {"exists_one", 2, 3, LOOP_EXISTS_ONE, false},
    {"transformList", 2, 3, LOOP_LIST, false},
    {"transformList", 2, 4, LOOP_LIST, true},
    {"transformMap", 2, 3, LOOP_MAP, false},
    {"transformMap", 2, 4, LOOP_MAP, true},
    {"transformMapEntry", 2, 3, LOOP_MAP_ENTRY, false},
    {"transformMapEntry", 2, 4, LOOP_MAP_ENTRY, true},
};

static bool variable(struct parser *p, const struct node *n, struct slice *ret)
{
    if (n->kind != NODE_NAME || n->absolute) {
        cel_complain(p->complaints, n->position, "argument must be a simple name");
        return false;
    }
    *ret = n->name;
    return true;
}

static struct node *has(struct parser *p, const struct node *call)
{
    const struct node *field = call->children[0];
    if (field->kind != NODE_SELECT || field->optional) {
        cel_complain(p->complaints, field->position, "invalid argument to has() macro");
        return NULL;
    }
    struct node *n = node_new(p, NODE_HAS, call->position, 1);
    n->name = field->name;
    n->children[0] = field->children[0];
    return n;
}

static struct node *loop(struct parser *p, const struct node *call, size_t row)
{
    struct node *n = node_new(p, NODE_LOOP, call->position, 3);
    size_t variables = loops[row].variables;
    n->loop = loops[row].loop;
    n->children[0] = call->children[0];
    for (size_t i = 0; i < variables; i++)
        if (!variable(p, call->children[1 + i], &n->variables[i]))
            return NULL;
    if (variables == 2 && slice_equal(n->variables[0], n->variables[1])) {
        cel_complain(p->complaints, call->children[2]->position, "duplicate variable name: %.*s",
                     SLICE_ARGS(n->variables[1]));
        return NULL;
    }
    n->children[2] = call->children[call->count - 1];
    if (loops[row].filter && slice_is(call->name, "filter")) { /* keeps the elements themselves */
        n->children[1] = n->children[2];
        n->children[2] = call->children[1];
    } else if (loops[row].filter) {
        n->children[1] = call->children[call->count - 2];
    }
    return n;
}

static struct node *let(struct parser *p, const struct node *call)
{
    struct node *n = node_new(p, NODE_LET, call->position, 2);
    n->optional = slice_is(call->name, "optFlatMap");
    n->children[0] = call->children[0];
    n->children[1] = call->children[2];
    return variable(p, call->children[1], &n->variables[0]) ? n : NULL;
}

static struct node *bind(struct parser *p, const struct node *call)
{
    struct node *n = node_new(p, NODE_BIND, call->position, 2);
    const struct node *name = call->children[1];
    if (name->kind != NODE_NAME || name->absolute) {
        cel_complain(p->complaints, name->position, "cel.bind() variable names must be simple identifiers");
        return NULL;
    }
    n->variables[0] = name->name;
    n->children[0] = call->children[2];
    n->children[1] = call->children[3];
    return n;
}

#define SORT_INPUT SLICE("@__sortBy_input__")

static struct node *sort_input(struct parser *p, uint32_t position)
{
    struct node *n = node_new(p, NODE_NAME, position, 0);
    n->name = SORT_INPUT;
    return n;
}

/* list.sortBy(e, key) is cel.bind(input, list, input.@sortByAssociatedKeys(input.map(e, key))). */
static struct node *sort_by(struct parser *p, const struct node *call)
{
    struct node *n = node_new(p, NODE_BIND, call->position, 2), *sort = node_new(p, NODE_CALL, call->position, 2),
                *keys = node_new(p, NODE_LOOP, call->position, 3);
    keys->loop = LOOP_LIST;
    keys->children[0] = sort_input(p, call->position);
    keys->children[2] = call->children[2];
    sort->name = SLICE("@sortByAssociatedKeys");
    sort->member = true;
    sort->children[0] = sort_input(p, call->position);
    sort->children[1] = keys;
    n->variables[0] = SORT_INPUT;
    n->children[0] = call->children[0];
    n->children[1] = sort;
    if (!variable(p, call->children[1], &keys->variables[0]) || node_done(p, keys) == NULL)
        return NULL;
    return node_done(p, sort) == NULL ? NULL : n;
}

struct node *macro_expand(struct parser *p, struct node *call)
{
    if (!call->member)
        return slice_is(call->name, "has") && call->count == 1 ? has(p, call) : call;
    if ((slice_is(call->name, "optMap") || slice_is(call->name, "optFlatMap")) && call->count == 3)
        return let(p, call);
    if (slice_is(call->name, "sortBy") && call->count == 3)
        return sort_by(p, call);
    if (p->bindings && slice_is(call->name, "bind") && call->count == 4 && call->children[0]->kind == NODE_NAME &&
        slice_is(call->children[0]->name, "cel"))
        return bind(p, call);
    for (size_t i = 0; i < ARRAY_LEN(loops); i++)
        if (call->count == loops[i].arguments + 1 && slice_is(call->name, loops[i].name))
            return loop(p, call, i);
    return call;
}
