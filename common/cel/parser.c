/* The parser, by precedence climbing. Each bracket, argument and ternary is one level of recursion; chains of
 * operators need none. The recursion and the tree's height are limited, so code that walks the tree may recurse too. */
#include "common/base.h"

#include "common/cel/parser.h"

#include <errno.h>
#include <stdlib.h>

static struct node *expression(struct parser *p);

struct node *node_new(struct parser *p, enum node_kind kind, uint32_t position, size_t count)
{
    struct node *n = arena_alloc(p->arena, sizeof *n);
    n->kind = kind;
    n->position = position;
    n->count = count;
    n->children = count == 0 ? NULL : arena_alloc(p->arena, count * sizeof *n->children);
    return n;
}

struct node *node_done(struct parser *p, struct node *n)
{
    for (size_t i = 0; i < n->count; i++)
        if (n->children[i] != NULL)
            n->height = MAX(n->height, n->children[i]->height + 1);
    if (n->height <= CEL_HEIGHT_MAX)
        return n;
    cel_complain(p->complaints, n->position, "expression recursion limit exceeded: %d", CEL_HEIGHT_MAX);
    return NULL;
}

static void next(struct parser *p) { p->token = lexer_next(&p->lexer); }

static bool is_sign(const struct parser *p, const char *sign)
{
    return p->token.kind == TOKEN_SIGN && slice_is(p->token.text, sign);
}

static bool take(struct parser *p, const char *sign)
{
    bool there = is_sign(p, sign);
    if (there)
        next(p);
    return there;
}

/* Reports only the first syntax error, because later tokens are read out of step. `extra`: the token is merely
 * superfluous. */
static struct node *unexpected_token(struct parser *p, const char *expected, bool extra)
{
    if (p->token.kind != TOKEN_BAD && p->complaints->count == 0)
        cel_complain(p->complaints, p->token.position, "Syntax error: %s input '%.*s' expecting %s",
                     extra ? "extraneous" : "mismatched",
                     (int)(p->token.kind == TOKEN_END ? 5 : MIN(p->token.text.size, (size_t)100)),
                     p->token.kind == TOKEN_END ? "<EOF>" : p->token.text.data, expected);
    return NULL;
}

static struct node *unexpected(struct parser *p, const char *expected) { return unexpected_token(p, expected, false); }

/* Comma-separated expressions up to `close`. A trailing comma is allowed. */
struct items {
    struct node **list;
    bool *optional;
    size_t count, capacity;
};

static void items_add(struct parser *p, struct items *items, struct node *n, bool optional)
{
    if (items->count == items->capacity) {
        struct items more = {.count = items->count, .capacity = MAX(items->capacity * 2, (size_t)4)};
        more.list = arena_alloc(p->arena, more.capacity * sizeof *more.list);
        more.optional = arena_alloc(p->arena, more.capacity * sizeof *more.optional);
        if (items->count > 0) {
            memcpy(more.list, items->list, items->count * sizeof *more.list);
            memcpy(more.optional, items->optional, items->count * sizeof *more.optional);
        }
        *items = more;
    }
    items->list[items->count] = n;
    items->optional[items->count++] = optional;
}

static struct node *items_node(struct parser *p, enum node_kind kind, uint32_t position, const struct items *items)
{
    struct node *n = node_new(p, kind, position, 0);
    n->children = items->list;
    n->count = items->count;
    n->optional_items = items->optional;
    return n;
}

static struct node *list(struct parser *p)
{
    struct items items = {0};
    uint32_t position = p->token.position;
    next(p);
    while (!is_sign(p, "]")) {
        bool optional = take(p, "?");
        struct node *item = expression(p);
        if (item == NULL)
            return NULL;
        items_add(p, &items, item, optional);
        if (!take(p, ",") && !is_sign(p, "]"))
            return unexpected(p, "']'");
    }
    next(p);
    return node_done(p, items_node(p, NODE_LIST, position, &items));
}

/* {key: value}, or {field: value} after a message name. */
static struct node *map(struct parser *p, enum node_kind kind)
{
    struct items items = {0};
    uint32_t position = p->token.position;
    next(p);
    while (!is_sign(p, "}")) {
        bool optional = take(p, "?");
        struct node *key = NULL;
        if (kind == NODE_MAP) {
            key = expression(p);
        } else if (p->token.kind == TOKEN_NAME || p->token.kind == TOKEN_QUOTED_NAME) {
            key = node_new(p, NODE_VALUE, p->token.position, 0);
            key->value = cel_string(p->token.text);
            next(p);
        }
        if (key == NULL || !take(p, ":"))
            return unexpected(p, "':'");
        struct node *value = expression(p);
        if (value == NULL)
            return NULL;
        items_add(p, &items, key, optional);
        items_add(p, &items, value, optional);
        if (!take(p, ",") && !is_sign(p, "}"))
            return unexpected(p, "'}'");
    }
    next(p);
    return node_done(p, items_node(p, kind, position, &items));
}

/* Parses from "(" on. `target` is the receiver, or NULL. */
static struct node *call(struct parser *p, struct node *target, struct slice name, bool absolute)
{
    struct items items = {0};
    uint32_t position = p->token.position;
    if (target != NULL)
        items_add(p, &items, target, false);
    next(p);
    while (!is_sign(p, ")")) {
        struct node *argument = expression(p);
        if (argument == NULL)
            return NULL;
        items_add(p, &items, argument, false);
        if (!is_sign(p, ")") && !take(p, ","))
            return unexpected(p, "')'");
    }
    next(p);
    struct node *n = items_node(p, NODE_CALL, position, &items);
    n->name = name;
    n->member = target != NULL;
    n->absolute = absolute;
    n = macro_expand(p, n);
    return n == NULL ? NULL : node_done(p, n);
}

static bool is_reserved(struct slice name)
{
    static const char *const words[] = {"as",        "break",  "const",  "continue", "else",  "for",
                                        "function",  "if",     "import", "let",      "loop",  "package",
                                        "namespace", "return", "var",    "void",     "while", "in"};
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (slice_is(name, words[i]))
            return true;
    return false;
}

static struct node *literal(struct parser *p, uint32_t position, struct cel_value v)
{
    struct node *n = node_new(p, NODE_VALUE, position, 0);
    n->value = v;
    next(p);
    return n;
}

static struct node *name(struct parser *p, bool absolute)
{
    struct token t = p->token;
    if (!absolute && (slice_is(t.text, "true") || slice_is(t.text, "false")))
        return literal(p, t.position, cel_bool(t.text.size == 4));
    if (!absolute && slice_is(t.text, "null"))
        return literal(p, t.position, cel_null());
    if (is_reserved(t.text)) {
        cel_complain(p->complaints, t.position, "Syntax error: reserved identifier: %.*s", SLICE_ARGS(t.text));
        return NULL;
    }
    next(p);
    if (is_sign(p, "("))
        return call(p, NULL, t.text, absolute);
    struct node *n = node_new(p, NODE_NAME, t.position, 0);
    n->name = t.text;
    n->absolute = absolute;
    return n;
}

/* Parses the current digits as an int. The sign is passed in, because -2⁶³ has no positive counterpart. */
static struct node *whole_number(struct parser *p, uint32_t position, bool negative)
{
    char *digits = arena_strdup(p->arena, p->token.text);
    bool hex = p->token.text.size > 1 && (digits[1] | 0x20) == 'x';
    errno = 0;
    uint64_t v = strtoull(digits, NULL, hex ? 16 : 10);
    if (errno == ERANGE || v > (uint64_t)INT64_MAX + negative) {
        cel_complain(p->complaints, position, "invalid int literal");
        return NULL;
    }
    return literal(p, position, cel_int(negative ? (int64_t)-v : (int64_t)v));
}

static struct node *primary(struct parser *p)
{
    if (p->token.kind == TOKEN_VALUE)
        return p->token.value.kind == CEL_INT ? whole_number(p, p->token.position, false)
                                              : literal(p, p->token.position, p->token.value);
    if (p->token.kind == TOKEN_NAME)
        return name(p, false);
    if (take(p, "."))
        return p->token.kind == TOKEN_NAME ? name(p, true) : unexpected(p, "IDENTIFIER");
    if (take(p, "(")) {
        struct node *n = expression(p);
        return n == NULL ? NULL : take(p, ")") ? n : unexpected(p, "')'");
    }
    if (is_sign(p, "["))
        return list(p);
    if (is_sign(p, "{"))
        return map(p, NODE_MAP);
    return unexpected(p,
                      "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, "
                      "BYTES, IDENTIFIER}");
}

static struct node *selected(struct parser *p, struct node *operand, uint32_t position)
{
    bool optional = take(p, "?");
    struct token t = p->token;
    if (t.kind != TOKEN_NAME && t.kind != TOKEN_QUOTED_NAME)
        return unexpected(p, "IDENTIFIER");
    if (slice_is(t.text, "in") || slice_is(t.text, "true") || slice_is(t.text, "false") || slice_is(t.text, "null"))
        return unexpected(p, "IDENTIFIER");
    next(p);
    if (is_sign(p, "(") && !optional && t.kind == TOKEN_NAME)
        return call(p, operand, t.text, false);
    struct node *n = node_new(p, NODE_SELECT, position, 1);
    n->children[0] = operand;
    n->name = t.text;
    n->optional = optional;
    return node_done(p, n);
}

static bool names_a_type(const struct node *n)
{
    while (n->kind == NODE_SELECT)
        n = n->children[0];
    return n->kind == NODE_NAME;
}

/* "a.b.c" for a node that names_a_type. */
static struct slice type_name(struct parser *p, const struct node *n)
{
    size_t size = n->name.size;
    for (const struct node *at = n; at->kind == NODE_SELECT; at = at->children[0])
        size += at->children[0]->name.size + 1;
    char *text = arena_alloc(p->arena, size + 1), *end = text + size;
    for (; n->kind == NODE_SELECT; n = n->children[0]) {
        end -= n->name.size;
        memcpy(end, n->name.data, n->name.size);
        *--end = '.';
    }
    memcpy(text, n->name.data, n->name.size);
    return (struct slice){text, size};
}

/* Parses what follows an operand: selections, member calls and indexes. */
static struct node *member(struct parser *p, struct node *n)
{
    while (n != NULL) {
        uint32_t position = p->token.position;
        if (take(p, ".")) {
            n = selected(p, n, position);
        } else if (take(p, "[")) {
            struct node *index = node_new(p, NODE_INDEX, position, 2);
            index->optional = take(p, "?");
            index->children[0] = n;
            index->children[1] = expression(p);
            n = index->children[1] == NULL ? NULL : take(p, "]") ? node_done(p, index) : unexpected(p, "']'");
        } else if (is_sign(p, "{") && names_a_type(n)) {
            struct node *type = n;
            n = map(p, NODE_MESSAGE);
            if (n != NULL)
                n->name = type_name(p, type);
        } else {
            break;
        }
    }
    return n;
}

static struct node *operator_node(struct parser *p, const char *function, uint32_t position, struct node *a,
                                  struct node *b)
{
    struct node *n = node_new(p, NODE_CALL, position, b == NULL ? 1 : 2);
    n->name = slice_str(function);
    n->children[0] = a;
    if (b != NULL)
        n->children[1] = b;
    return node_done(p, n);
}

/* Signs in a row cancel out in pairs: "--x" is x. */
static struct node *unary(struct parser *p)
{
    struct token first = p->token;
    const char *sign = is_sign(p, "-") ? "-" : is_sign(p, "!") ? "!" : NULL;
    size_t n = 0;
    if (sign == NULL)
        return member(p, primary(p));
    while (n < 2 * CEL_TEXT_MAX && take(p, sign))
        n++;
    bool odd = n % 2 == 1;
    if (sign[0] == '-' && odd && p->token.kind == TOKEN_VALUE && p->token.value.kind == CEL_INT)
        return member(p, whole_number(p, first.position, true));
    if (sign[0] == '-' && odd && p->token.kind == TOKEN_VALUE && p->token.value.kind == CEL_DOUBLE)
        return member(p, literal(p, first.position, cel_double(-p->token.value.real)));
    struct node *operand = member(p, primary(p));
    return operand == NULL || !odd ? operand
                                   : operator_node(p, sign[0] == '-' ? "-_" : "!_", first.position, operand, NULL);
}

static const struct {
    const char *sign, *function;
    int level;
} operators[] = {
    {"||", "_||_", 1}, {"&&", "_&&_", 2}, {"==", "_==_", 3}, {"!=", "_!=_", 3}, {"<", "_<_", 3},
    {"<=", "_<=_", 3}, {">", "_>_", 3},   {">=", "_>=_", 3}, {"in", "@in", 3},  {"+", "_+_", 4},
    {"-", "_-_", 4},   {"*", "_*_", 5},   {"/", "_/_", 5},   {"%", "_%_", 5},
};

static const char *operator_at(const struct parser *p, int *ret_level)
{
    for (size_t i = 0; i < ARRAY_LEN(operators); i++) {
        if ((p->token.kind == TOKEN_SIGN || p->token.kind == TOKEN_NAME) &&
            slice_is(p->token.text, operators[i].sign)) {
            *ret_level = operators[i].level;
            return operators[i].function;
        }
    }
    return NULL;
}

static struct node *binary(struct parser *p, int level);

/* a && b && c is one node, so the tree stays flat for any number of operands. */
static struct node *logical(struct parser *p, struct node *first, int level)
{
    struct items items = {0};
    uint32_t position = p->token.position;
    items_add(p, &items, first, false);
    while (take(p, level == 1 ? "||" : "&&")) {
        struct node *term = binary(p, level + 1);
        if (term == NULL)
            return NULL;
        items_add(p, &items, term, false);
    }
    return node_done(p, items_node(p, level == 1 ? NODE_OR : NODE_AND, position, &items));
}

static struct node *binary(struct parser *p, int level)
{
    struct node *left = unary(p);
    const char *function;
    int found;
    while (left != NULL && (function = operator_at(p, &found)) != NULL && found >= level) {
        uint32_t position = p->token.position;
        if (found <= 2) {
            left = logical(p, left, found);
            continue;
        }
        next(p);
        struct node *right = binary(p, found + 1);
        left = right == NULL ? NULL : operator_node(p, function, position, left, right);
    }
    return left;
}

static struct node *ternary(struct parser *p)
{
    struct node *condition = binary(p, 1);
    uint32_t position = p->token.position;
    if (condition == NULL || !take(p, "?"))
        return condition;
    struct node *n = node_new(p, NODE_IF, position, 3);
    n->children[0] = condition;
    if ((n->children[1] = binary(p, 1)) == NULL)
        return NULL;
    if (!take(p, ":"))
        return unexpected(p, "':'");
    n->children[2] = expression(p);
    return n->children[2] == NULL ? NULL : node_done(p, n);
}

static struct node *expression(struct parser *p)
{
    if (p->depth == CEL_HEIGHT_MAX) {
        cel_complain(p->complaints, p->token.position, "expression recursion limit exceeded: %d", CEL_HEIGHT_MAX);
        return NULL;
    }
    p->depth++;
    struct node *n = ternary(p);
    p->depth--;
    return n;
}

struct node *cel_parse(struct arena *arena, struct slice text, bool bindings, struct complaints *complaints)
{
    struct parser p = {.arena = arena,
                       .complaints = complaints,
                       .lexer = {.text = text, .complaints = complaints},
                       .bindings = bindings};
    size_t length = cel_text_length(text);
    if (length > CEL_TEXT_MAX || !json_utf8(text)) {
        cel_complain(complaints, 0,
                     length > CEL_TEXT_MAX ? "expression code point size exceeds limit: size: %zu, limit %d"
                                           : "the expression is not UTF-8 (%zu characters, at most %d)",
                     length, CEL_TEXT_MAX);
        return NULL;
    }
    next(&p);
    struct node *n = expression(&p);
    if (n != NULL && p.token.kind != TOKEN_END) {
        struct lexer ahead = p.lexer;
        n = unexpected_token(&p, "<EOF>", lexer_next(&ahead).kind == TOKEN_END);
    }
    ASSERT(n != NULL || complaints->count > 0);
    return complaints->count > 0 ? NULL : n;
}
