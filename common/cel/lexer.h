/* The tokens of an expression. The parser reads them. */
#ifndef COMMON_CEL_LEXER_H
#define COMMON_CEL_LEXER_H

#include "common/cel/ast.h"

enum token_kind {
    TOKEN_END,
    TOKEN_BAD, /* an error was reported */
    TOKEN_NAME,
    TOKEN_QUOTED_NAME, /* `between backquotes`, after a dot only */
    TOKEN_VALUE,       /* a literal; an int keeps its digits, because its sign is a separate token */
    TOKEN_SIGN,        /* operators and brackets: `text` */
};

struct token {
    enum token_kind kind;
    uint32_t position;
    struct slice text;
    struct cel_value value;
};

struct lexer {
    struct slice text;
    size_t at;
    uint32_t position;
    struct complaints *complaints;
};

/* `text` is well-formed UTF-8. */
struct token lexer_next(struct lexer *l);

#endif
