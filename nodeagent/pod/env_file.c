/* Parses environment files; see env_file.h. */
#include "common/base.h"
#include "nodeagent/pod/env_file.h"

struct reader {
    struct slice rest;
    unsigned line;
};

static struct slice line_next(struct reader *r)
{
    struct slice line = slice_cut(&r->rest, '\n');
    r->line++;
    line.size -= slice_has_suffix(line, SLICE("\r")) ? 1 : 0;
    return line;
}

static bool is_blank(char c) { return c == ' ' || c == '\t'; }

static struct slice blanks_skip(struct slice text)
{
    while (text.size > 0 && is_blank(text.data[0]))
        text = slice_from(text, 1);
    return text;
}

static bool is_comment_or_empty(struct slice text)
{
    text = blanks_skip(text);
    return text.size == 0 || text.data[0] == '#';
}

/* Reads a value that begins with `text` and may span lines. `out` NULL: it is skipped. Returns what is wrong, or NULL. */
static const char *value_read(struct reader *r, struct slice text, struct buf *out)
{
    if (text.size > 0 && is_blank(text.data[0])) /* a shell assigns the empty string */
        return NULL;
    if (!slice_has_prefix(text, SLICE("'")))
        return "value must be enclosed in single quotes";
    for (text = slice_from(text, 1);; text = line_next(r)) {
        const size_t quote = slice_find(text, '\'');
        if (out != NULL)
            buf_append(out, text.data, quote);
        if (quote < text.size)
            return is_comment_or_empty(slice_from(text, quote + 1)) ? NULL : "unexpected content after closing quote";
        if (r->rest.size == 0)
            return "unclosed single quote";
        if (out != NULL)
            buf_append_char(out, '\n');
    }
}

int env_file_value(struct slice text, struct slice key, struct buf *out, struct err *reterr)
{
    for (struct reader r = {.rest = text}; r.rest.size > 0;) {
        const struct slice line = blanks_skip(line_next(&r)), name = slice_of(line.data, slice_find(line, '='));
        if (is_comment_or_empty(line))
            continue;
        const bool is_wanted = slice_equal(name, key);
        const char *fault = name.size == line.size ? "missing '='"
                            : name.size == 0       ? "empty variable name"
                            : is_blank(name.data[name.size - 1])
                                ? "whitespace before '=' is not allowed"
                                : value_read(&r, slice_from(line, name.size + 1), is_wanted ? out : NULL);
        if (fault != NULL)
            return err_set(reterr, ERR_INVALID, "invalid environment variable format at line %u: %s", r.line, fault);
        if (is_wanted)
            break;
    }
    return 0;
}
