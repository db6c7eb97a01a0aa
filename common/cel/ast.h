/* The syntax tree of an expression. The parser builds it and expands macros. The checker then resolves names, types
 * and overloads in place. After that the tree is immutable. */
#ifndef COMMON_CEL_AST_H
#define COMMON_CEL_AST_H

#include "common/cel/value.h"

/* Limits of an expression, as in Kubernetes. */
#define CEL_TEXT_MAX 100000 /* characters */
#define CEL_HEIGHT_MAX 250  /* depth of the tree, and of nested brackets */

enum node_kind {
    NODE_VALUE,
    NODE_NAME,
    NODE_SELECT, /* operand */
    NODE_HAS,    /* has(): tests for a member of the operand */
    NODE_INDEX,  /* operand, key */
    NODE_CALL,   /* arguments; with `member` the first is the receiver */
    NODE_LIST,
    NODE_MAP,     /* key, value, key, value, … */
    NODE_MESSAGE, /* Name{field: value}: field name, value, … */
    NODE_AND,     /* two or more operands, as for NODE_OR */
    NODE_OR,
    NODE_IF,   /* condition, then, else */
    NODE_LOOP, /* range, filter or NULL, body */
    NODE_LET,  /* optMap and optFlatMap: an optional and a body */
    NODE_BIND, /* cel.bind: a value and a body */
};

enum loop_kind { LOOP_ALL, LOOP_EXISTS, LOOP_EXISTS_ONE, LOOP_LIST, LOOP_MAP, LOOP_MAP_ENTRY };

enum node_place { PLACE_VARIABLE, PLACE_LOCAL };

struct cel_function;

/* One overload to which a call may resolve. */
struct overload {
    const struct cel_function *function;
    const struct cel_type **parameters;
    const struct cel_type *result;
    size_t count;
};

struct node {
    enum node_kind kind;
    uint32_t position; /* in characters, from 0 */
    uint32_t height;
    bool member;   /* the call has a receiver: a.f(b) */
    bool optional; /* `.?name` and `[?key]`; of a LET: the result is an optional already */
    bool absolute; /* a name with a dot before it */
    struct slice name;
    struct cel_value value;
    struct node **children;
    size_t count;
    bool *optional_items; /* for lists and maps: `?item`; NULL: none */

    enum loop_kind loop;
    struct slice variables[2]; /* for a loop, LET or BIND; the second may be empty */
    uint32_t variables_at;     /* the slot of the first variable */

    enum node_place place; /* for a name */
    uint32_t slot;
    const struct cel_type *type;
    struct overload *overloads;
    size_t overloads_count;
    struct regex *regex; /* for a call whose pattern is constant; the program frees it */
    struct node *next_regex;
};

/* An error of the parser or the checker. Errors are kept in the order in which they are found. */
struct complaint {
    uint32_t position;
    const char *text;
};

#define COMPLAINTS_MAX 20

struct complaints {
    struct arena *arena;
    struct complaint list[COMPLAINTS_MAX];
    size_t count;
};

/* Errors beyond the limit are dropped. */
void cel_complain(struct complaints *c, uint32_t position, const char *format, ...) PRINTF_ARGS(3, 4);
/* Prints the errors by position, each with its line of `text` and a caret, as cel-go does. */
void complaints_print(struct complaints *c, struct slice text, struct buf *out);

#endif
