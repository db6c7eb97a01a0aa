/* Splits and quotes words; see rsctl_words.h. */
#include "common/base.h"
#include "common/encoding/json.h"
#include "tools/rsctl/rsctl_words.h"

#include <ctype.h>

static const char escape_letters[] = "abfnrtv\\\"", escaped_bytes[] = "\a\b\f\n\r\t\v\\\"";

static const char *find(const char *set, char c) { return c == '\0' ? NULL : strchr(set, c); }

static char take(struct slice *s)
{
    const char c = s->data[0];
    *s = slice_from(*s, 1);
    return c;
}

static bool take_number(struct slice *s, size_t digits, unsigned base, uint32_t *ret)
{
    static const char all[] = "0123456789abcdef";
    for (*ret = 0; digits > 0; digits--) {
        const char *digit = s->size == 0 ? NULL : find(all, (char)tolower((unsigned char)take(s)));
        if (digit == NULL || digit >= all + base)
            return false;
        *ret = *ret * base + (uint32_t)(digit - all);
    }
    return true;
}

static bool append_utf8(struct buf *out, uint32_t point)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    if (point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff))
        return false;
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    buf_append_char(out, (char)(leads[more] | point >> 6 * more));
    while (more-- > 0)
        buf_append_char(out, (char)(0x80 | (point >> 6 * more & 0x3f)));
    return true;
}

/* Decodes what follows a backslash, which is not empty. False: Go has no such escape, and nothing was appended. */
static bool take_escape(struct slice *s, struct buf *out)
{
    const char *letter = find(escape_letters, s->data[0]);
    const int kind = isdigit((unsigned char)s->data[0]) ? '0' : (unsigned char)take(s);
    uint32_t value = UINT32_MAX;
    if (kind == 'u' || kind == 'U')
        return take_number(s, kind == 'u' ? 4 : 8, 16, &value) && append_utf8(out, value);
    if (letter != NULL)
        value = (uint8_t)escaped_bytes[letter - escape_letters];
    if ((kind == 'x' && !take_number(s, 2, 16, &value)) || (kind == '0' && !take_number(s, 3, 8, &value)) ||
        value > UINT8_MAX)
        return false;
    buf_append_char(out, (char)value);
    return true;
}

static bool take_quoted(struct words *w, char quote, struct buf *out)
{
    while (w->rest.size > 0) {
        const char c = take(&w->rest);
        struct slice after = w->rest;
        if (c == quote)
            return true;
        if (c != '\\' || quote != '"' || after.size == 0)
            buf_append_char(out, c);
        else if (take_escape(&after, out))
            w->rest = after;
        else if (w->syntax == WORDS_SHELL)
            buf_append_char(out, take(&w->rest));
        else
            return false;
    }
    return false;
}

static bool at_stop(const struct words *w, const char *stops)
{
    return w->rest.size == 0 || isspace((unsigned char)w->rest.data[0]) || find(stops, w->rest.data[0]) != NULL;
}

static bool take_shell_word(struct words *w, const char *stops, struct buf *out)
{
    bool ok = true;
    while (ok && !at_stop(w, stops)) {
        const char c = take(&w->rest);
        if (c == '"' || c == '\'') {
            ok = take_quoted(w, c, out);
        } else if (c == '\\' && w->rest.size > 0) {
            const char next = take(&w->rest);
            buf_append(out, next == 'n' ? "\n" : &next, 1);
        } else {
            buf_append_char(out, c);
        }
    }
    return ok;
}

static bool take_word(struct words *w, const char *stops, struct buf *out)
{
    const char first = w->rest.data[0];
    /* JSON keeps its quotes in either syntax, and a flag such as --lease="7" has no use for them in either. */
    if (slice_has_prefix(w->rest, SLICE("--")) || (w->syntax == WORDS_SHELL && first != '{' && first != '['))
        return take_shell_word(w, stops, out);
    if (first == '"' || first == '\'')
        return take_quoted(w, take(&w->rest), out);
    while (!at_stop(w, stops))
        buf_append_char(out, take(&w->rest));
    return true;
}

bool words_more(struct words *w)
{
    while (w->rest.size > 0 && isspace((unsigned char)w->rest.data[0]))
        w->rest = slice_from(w->rest, 1);
    return w->rest.size > 0;
}

bool words_next(struct words *w, const char *stops, struct slice *ret)
{
    SCOPED(buf_release) struct buf word = {0};
    const bool ok = words_more(w) && !at_stop(w, stops) && take_word(w, stops, &word);
    *ret = slice_of(arena_strdup(w->arena, buf_slice(&word)), word.size);
    return ok;
}

void words_quote(struct buf *out, struct slice bytes)
{
    const bool is_text = json_utf8(bytes);
    buf_append_char(out, '"');
    for (size_t i = 0; i < bytes.size; i++) {
        const char *special = find(escaped_bytes, bytes.data[i]);
        const uint8_t c = (uint8_t)bytes.data[i];
        if (special != NULL)
            buf_printf(out, "\\%c", escape_letters[special - escaped_bytes]);
        else if (c < ' ' || c == 0x7f || (c > 0x7f && !is_text))
            buf_printf(out, "\\x%02x", c);
        else
            buf_append_char(out, (char)c);
    }
    buf_append_char(out, '"');
}
