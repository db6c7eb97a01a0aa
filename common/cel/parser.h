/* Parses text into a tree: the grammar of CEL and its macros. cel.c calls it. */
#ifndef COMMON_CEL_PARSER_H
#define COMMON_CEL_PARSER_H

#include "common/cel/lexer.h"

struct parser {
    struct arena *arena;
    struct complaints *complaints;
    struct lexer lexer;
    struct token token; /* the one to be read next */
    unsigned depth;
    bool bindings; /* cel.bind is a macro */
};

/* NULL on a syntax error. */
struct node *cel_parse(struct arena *arena, struct slice text, bool bindings, struct complaints *complaints);

struct node *node_new(struct parser *p, enum node_kind kind, uint32_t position, size_t count);
/* Computes the node's height from its children. */
struct node *node_done(struct parser *p, struct node *n);

/* Returns the call itself if it is not a macro, and NULL if its arguments do not fit the macro. */
struct node *macro_expand(struct parser *p, struct node *call);

#endif
