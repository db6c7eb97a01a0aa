/* Turns TOML into a JSON tree; see toml.h. */
#include "common/base.h"
#include "nodeagent/image/toml.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/buf.h"

#define DEPTH_MAX 16

struct reader {
    struct json_doc *doc;
    struct slice rest;
    unsigned depth;
};

static struct json *read_value(struct reader *r);

static bool take(struct reader *r, const char *text)
{
    const bool is_next = slice_has_prefix(r->rest, slice_str(text));
    if (is_next)
        r->rest = slice_from(r->rest, strlen(text));
    return is_next;
}

static void skip_blanks(struct reader *r)
{
    while (take(r, " ") || take(r, "\t") || take(r, "\r"))
        continue;
    if (take(r, "#"))
        r->rest = slice_from(r->rest, slice_find(r->rest, '\n'));
}

static void skip_lines(struct reader *r)
{
    do
        skip_blanks(r);
    while (take(r, "\n"));
}

static struct slice read_word(struct reader *r, struct slice punctuation)
{
    struct slice word = {r->rest.data, 0};
    while (word.size < r->rest.size && (isalnum((unsigned char)word.data[word.size]) ||
                                        slice_find(punctuation, word.data[word.size]) < punctuation.size))
        word.size++;
    r->rest = slice_from(r->rest, word.size);
    return word;
}

/* Returns 0 for an escape that is not supported. */
static char read_escape(struct reader *r)
{
    static const char *const escapes[][2] = {{"\"", "\""}, {"\\", "\\"}, {"n", "\n"}, {"t", "\t"}, {"r", "\r"}};
    for (size_t i = 0; i < ARRAY_LEN(escapes); i++)
        if (take(r, escapes[i][0]))
            return escapes[i][1][0];
    if (!take(r, "u00") || r->rest.size < 2)
        return 0;

    char digits[] = {r->rest.data[0], r->rest.data[1], 0}, *end;
    const unsigned long code = strtoul(digits, &end, 16);
    r->rest = slice_from(r->rest, 2);
    return (char)(*end == '\0' && code < 128 ? code : 0);
}

static const char *take_quote(struct reader *r)
{
    static const char *const quotes[] = {"\"\"\"", "'''", "\"", "'"};
    for (size_t i = 0; i < ARRAY_LEN(quotes); i++)
        if (take(r, quotes[i]))
            return quotes[i];
    return NULL;
}

static struct json *read_string(struct reader *r, const char *quote)
{
    const bool has_lines = quote[1] != '\0';
    struct buf text = {0};
    bool is_closed;
    if (has_lines && !take(r, "\r\n"))
        (void)take(r, "\n");

    while (!(is_closed = take(r, quote)) && r->rest.size > 0 && (has_lines || r->rest.data[0] != '\n')) {
        char c = r->rest.data[0];
        r->rest = slice_from(r->rest, 1);
        if (c == '\\' && quote[0] == '"')
            c = read_escape(r);
        if (c == 0)
            break;
        buf_append_char(&text, c);
    }

    const bool is_valid = is_closed && json_utf8(buf_slice(&text));
    struct json *string = is_valid ? json_new_str(r->doc, text.size == 0 ? "" : text.data) : NULL;
    buf_release(&text);
    return string;
}

static const char *read_name(struct reader *r)
{
    skip_blanks(r);
    const char *quote = take_quote(r);
    const struct slice name = quote != NULL ? json_string(read_string(r, quote)) : read_word(r, SLICE("-_"));
    skip_blanks(r);

    char *lower = json_doc_alloc(r->doc, name.size + 1);
    for (size_t i = 0; i < name.size; i++)
        lower[i] = (char)tolower((unsigned char)name.data[i]);
    lower[name.size] = '\0';
    return name.size == 0 ? NULL : lower;
}

/* The name of an array of tables means its last table. */
static struct json *enter(struct reader *r, struct json *table, const char *name)
{
    if (json_get(table, name) == NULL)
        json_set(r->doc, table, name, json_new_object(r->doc));
    struct json *inner = json_get(table, name);
    if (json_type(inner) == JSON_ARRAY && json_size(inner) > 0)
        inner = json_element(inner, json_size(inner) - 1);
    return json_type(inner) == JSON_OBJECT ? inner : NULL;
}

/* Returns the last part of a dotted key, and moves `*table` along the others. */
static const char *read_key(struct reader *r, struct json **table)
{
    const char *name = read_name(r);
    for (unsigned depth = 0; name != NULL && take(r, "."); depth++) {
        *table = enter(r, *table, name);
        name = *table == NULL || depth == DEPTH_MAX ? NULL : read_name(r);
    }
    return name;
}

static bool read_pair(struct reader *r, struct json *table)
{
    const char *name = read_key(r, &table);
    struct json *value = name != NULL && json_get(table, name) == NULL && take(r, "=") ? read_value(r) : NULL;
    if (value != NULL)
        json_set(r->doc, table, name, value);
    return value != NULL;
}

static bool read_element(struct reader *r, struct json *array)
{
    struct json *value = read_value(r);
    if (value != NULL)
        json_append(array, value);
    return value != NULL;
}

static struct json *read_list(struct reader *r, struct json *list, const char *end,
                              bool (*read_item)(struct reader *r, struct json *list))
{
    if (++r->depth > DEPTH_MAX)
        return NULL;
    for (skip_lines(r); !take(r, end); skip_lines(r)) {
        if (!read_item(r, list))
            return NULL;
        skip_lines(r);
        if (!take(r, ",") && !slice_has_prefix(r->rest, slice_str(end)))
            return NULL;
    }
    r->depth--;
    return list;
}

static struct json *read_value(struct reader *r)
{
    skip_blanks(r);
    const char *quote = take_quote(r);
    if (quote != NULL)
        return read_string(r, quote);
    if (take(r, "["))
        return read_list(r, json_new_array(r->doc), "]", read_element);
    if (take(r, "{"))
        return read_list(r, json_new_object(r->doc), "}", read_pair);

    const struct slice word = read_word(r, SLICE("+-_.:"));
    if (slice_is(word, "true") || slice_is(word, "false"))
        return json_new_bool(r->doc, slice_is(word, "true"));
    return word.size > 0 && !isalpha((unsigned char)word.data[0]) ? json_new_null(r->doc) : NULL;
}

static struct json *read_header(struct reader *r, struct json *table)
{
    const bool is_array = take(r, "[");
    const char *name = read_key(r, &table);
    if (name == NULL || !take(r, is_array ? "]]" : "]"))
        return NULL;

    if (is_array && json_get(table, name) == NULL)
        json_set(r->doc, table, name, json_new_array(r->doc));
    if (is_array != (json_type(json_get(table, name)) == JSON_ARRAY))
        return NULL;
    if (is_array)
        json_append(json_get(table, name), json_new_object(r->doc));
    return enter(r, table, name);
}

int toml_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    struct reader r = {.doc = d, .rest = text};
    struct json *table = *ret = json_new_object(d);
    (void)take(&r, "\xef\xbb\xbf"); /* a byte order mark */

    for (skip_lines(&r); r.rest.size > 0; skip_lines(&r)) {
        const bool is_valid = take(&r, "[") ? (table = read_header(&r, *ret)) != NULL : read_pair(&r, table);
        skip_blanks(&r);
        if (is_valid && (r.rest.size == 0 || take(&r, "\n")))
            continue;

        size_t line = 1;
        for (size_t i = 0; i < text.size - r.rest.size; i++)
            line += text.data[i] == '\n';
        return err_set(reterr, ERR_INVALID, "line %zu is not valid TOML", line);
    }
    return 0;
}
