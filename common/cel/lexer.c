/* Splits an expression into tokens; see lexer.h. */
#include "common/base.h"

#include "common/cel/lexer.h"
#include "common/encoding/utf8.h"
#include "common/hex.h"

#include <errno.h>
#include <stdlib.h>

static int look(const struct lexer *l, size_t ahead)
{
    return l->at + ahead < l->text.size ? (unsigned char)l->text.data[l->at + ahead] : -1;
}

/* Advances by `bytes`. The position counts characters. */
static void skip(struct lexer *l, size_t bytes)
{
    for (; bytes > 0 && l->at < l->text.size; bytes--, l->at++)
        l->position += !utf8_continues(l->text.data[l->at]);
}

static bool is_digit(int c) { return c >= '0' && c <= '9'; }
static bool is_letter(int c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }
static void skip_blanks(struct lexer *l)
{
    for (int c; (c = look(l, 0)) != -1;) {
        if (c == '/' && look(l, 1) == '/')
            while (look(l, 0) != -1 && look(l, 0) != '\n')
                skip(l, 1);
        else if (c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f')
            skip(l, 1);
        else
            return;
    }
}

static struct token token_of(const struct lexer *l, enum token_kind kind, size_t begin, uint32_t position)
{
    return (struct token){.kind = kind, .position = position, .text = {l->text.data + begin, l->at - begin}};
}

static struct token bad(struct lexer *l, uint32_t position, const char *what)
{
    cel_complain(l->complaints, position, "%s", what);
    return (struct token){.kind = TOKEN_BAD, .position = position};
}

static struct token number(struct lexer *l)
{
    size_t begin = l->at, digits = 0;
    uint32_t position = l->position;
    bool hex = look(l, 0) == '0' && (look(l, 1) == 'x' || look(l, 1) == 'X') && hex_digit(look(l, 2)) >= 0,
         real = false;
    if (hex)
        skip(l, 2);
    while (hex ? hex_digit(look(l, 0)) >= 0 : is_digit(look(l, 0)))
        skip(l, 1);
    if (!hex && look(l, 0) == '.' && is_digit(look(l, 1))) {
        real = true;
        for (skip(l, 1); is_digit(look(l, 0));)
            skip(l, 1);
    }
    digits = look(l, 1) == '+' || look(l, 1) == '-' ? 2 : 1;
    if (!hex && (look(l, 0) == 'e' || look(l, 0) == 'E') && is_digit(look(l, digits))) {
        real = true;
        for (skip(l, digits); is_digit(look(l, 0));)
            skip(l, 1);
    }
    struct token t = token_of(l, TOKEN_VALUE, begin, position);
    char *copy = arena_strdup(l->complaints->arena, t.text);
    errno = 0;
    if (real) {
        t.value = cel_double(strtod(copy, NULL));
        return errno == ERANGE && (t.value.real > 1 || t.value.real < -1) ? bad(l, position, "invalid double literal")
                                                                          : t;
    }
    t.value = CEL_VALUE_OF(CEL_INT, integer, 0);
    if (look(l, 0) == 'u' || look(l, 0) == 'U') {
        skip(l, 1);
        t.value = cel_uint(strtoull(copy, NULL, hex ? 16 : 10));
        return errno == ERANGE ? bad(l, position, "invalid uint literal") : t;
    }
    return t;
}

static void append_character(struct buf *out, uint32_t c)
{
    char utf8[4];
    size_t n = 0;
    if (c < 0x80) {
        utf8[n++] = (char)c;
    } else if (c < 0x800) {
        utf8[n++] = (char)(0xc0 | c >> 6);
    } else if (c < 0x10000) {
        utf8[n++] = (char)(0xe0 | c >> 12);
        utf8[n++] = (char)(0x80 | (c >> 6 & 0x3f));
    } else {
        utf8[n++] = (char)(0xf0 | c >> 18);
        utf8[n++] = (char)(0x80 | (c >> 12 & 0x3f));
        utf8[n++] = (char)(0x80 | (c >> 6 & 0x3f));
    }
    if (c >= 0x80)
        utf8[n++] = (char)(0x80 | (c & 0x3f));
    buf_append(out, utf8, n);
}

/* Behind a backslash: \n, \x41, \101, A, \U00000041. In bytes a number is a byte, else a character. */
static bool escape(struct lexer *l, bool bytes, struct buf *out)
{
    static const char letters[] = "abfnrtv\\?\"'`", meant[] = "\a\b\f\n\r\t\v\\?\"'`";
    int c = look(l, 0);
    const char *plain = c > 0 ? strchr(letters, c) : NULL;
    size_t digits = c == 'x' || c == 'X' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : 3;
    bool octal = digits == 3;
    uint32_t v = 0;
    if (plain != NULL) {
        buf_append_char(out, meant[plain - letters]);
        skip(l, 1);
        return true;
    }
    if ((octal && (c < '0' || c > '3')) || (bytes && digits > 3))
        return false;
    skip(l, octal ? 0 : 1);
    for (; digits > 0; digits--, skip(l, 1)) {
        int d = hex_digit(look(l, 0));
        if (d < 0 || (octal && d > 7))
            return false;
        v = v * (octal ? 8 : 16) + (uint32_t)d;
    }
    if (v > 0x10ffff || (v >= 0xd800 && v < 0xe000))
        return false;
    if (bytes)
        buf_append_char(out, (char)v);
    else
        append_character(out, v);
    return true;
}

/* Reads a string literal, starting at its first quote. */
static struct token string(struct lexer *l, size_t begin, uint32_t position, bool raw, bool bytes)
{
    int quote = look(l, 0);
    bool triple = look(l, 1) == quote && look(l, 2) == quote;
    struct buf out = {0};
    const char *wrong = NULL;
    skip(l, triple ? 3 : 1);
    for (;;) {
        int c = look(l, 0);
        if (c == -1 || (!triple && (c == '\n' || c == '\r'))) {
            buf_release(&out);
            l->at = begin;
            l->position = position;
            skip(l, l->text.size);
            cel_complain(l->complaints, position, "Syntax error: token recognition error at: '%.*s'",
                         (int)MIN(l->text.size - begin, (size_t)100), l->text.data + begin);
            return (struct token){.kind = TOKEN_BAD, .position = position};
        }
        if (c == quote && (!triple || (look(l, 1) == quote && look(l, 2) == quote)))
            break;
        if (c != '\\' || raw) {
            if (c != '\r' || look(l, 1) != '\n') /* normalizes line ends to \n */
                buf_append_char(&out, (char)(c == '\r' ? '\n' : c));
            skip(l, 1);
            continue;
        }
        skip(l, 1);
        if (!escape(l, bytes, &out)) {
            wrong = "invalid escape in a literal";
            skip(l, 1);
        }
    }
    skip(l, triple ? 3 : 1);
    struct token t = token_of(l, TOKEN_VALUE, begin, position);
    struct slice kept = arena_slice(l->complaints->arena, buf_slice(&out));
    buf_release(&out);
    t.value = bytes ? cel_bytes(kept) : cel_string(kept);
    return wrong != NULL ? bad(l, position, wrong) : t;
}

static struct token word(struct lexer *l)
{
    size_t begin = l->at, prefix = 0;
    uint32_t position = l->position;
    bool raw = false, bytes = false;
    for (; prefix < 2; prefix++) { /* r"", b"", rb"", br"" in any case */
        int c = look(l, prefix) | 0x20;
        if (c == 'r' && !raw)
            raw = true;
        else if (c == 'b' && !bytes)
            bytes = true;
        else
            break;
    }
    if (prefix > 0 && (look(l, prefix) == '"' || look(l, prefix) == '\'')) {
        skip(l, prefix);
        return string(l, begin, position, raw, bytes);
    }
    while (is_letter(look(l, 0)) || is_digit(look(l, 0)))
        skip(l, 1);
    return token_of(l, TOKEN_NAME, begin, position);
}

static struct token quoted_name(struct lexer *l)
{
    uint32_t position = l->position;
    skip(l, 1);
    size_t begin = l->at;
    for (int c; (c = look(l, 0)) != '`'; skip(l, 1))
        if (!is_letter(c) && !is_digit(c) && (c < 1 || strchr("-./ ", c) == NULL))
            return bad(l, position, "Syntax error: token recognition error at: '`'");
    struct token t = token_of(l, TOKEN_QUOTED_NAME, begin, position);
    skip(l, 1);
    return t.text.size > 0 ? t : bad(l, position, "Syntax error: token recognition error at: '``'");
}

struct token lexer_next(struct lexer *l)
{
    static const char *const signs[] = {"==", "!=", "<=", ">=", "&&", "||", "<", ">", "+", "-", "*", "/",
                                        "%",  "!",  "?",  ":",  ",",  ".",  "(", ")", "[", "]", "{", "}"};
    skip_blanks(l);
    int c = look(l, 0);
    if (c == -1)
        return token_of(l, TOKEN_END, l->at, l->position);
    if (is_letter(c))
        return word(l);
    if (is_digit(c) || (c == '.' && is_digit(look(l, 1))))
        return number(l);
    if (c == '"' || c == '\'')
        return string(l, l->at, l->position, false, false);
    if (c == '`')
        return quoted_name(l);
    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        size_t begin = l->at, size = strlen(signs[i]);
        uint32_t position = l->position;
        if (slice_has_prefix(slice_from(l->text, begin), slice_str(signs[i]))) {
            skip(l, size);
            return token_of(l, TOKEN_SIGN, begin, position);
        }
    }
    size_t begin = l->at;
    uint32_t position = l->position;
    do
        skip(l, 1);
    while (utf8_continues((char)look(l, 0)));
    cel_complain(l->complaints, position, "Syntax error: token recognition error at: '%.*s'", (int)(l->at - begin),
                 l->text.data + begin);
    return (struct token){.kind = TOKEN_BAD, .position = position};
}
