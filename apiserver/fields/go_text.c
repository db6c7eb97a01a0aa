/* Prints JSON values in Go's notation. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "common/mem.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static void map_text(const struct json *v, struct buf *out)
{
    struct sorted_member *members = members_sorted(v);
    buf_append_str(out, "map[");
    for (size_t k = 0; k < json_size(v); k++) {
        buf_printf(out, "%s%.*s:", k == 0 ? "" : " ", SLICE_ARGS(members[k].key));
        go_text(members[k].value, out);
    }
    buf_append_char(out, ']');
    mem_free(members);
}

void go_text(const struct json *v, struct buf *out)
{
    switch (json_type(v)) {
    case JSON_NONE:
    case JSON_NULL: buf_append_str(out, "<nil>"); break;
    case JSON_STRING: buf_append_slice(out, json_string(v)); break;
    case JSON_OBJECT: map_text(v, out); break;
    case JSON_ARRAY:
        buf_append_char(out, '[');
        for (struct json_iterator i = json_iterate(v); json_next(&i);) {
            buf_append_str(out, i.position == 1 ? "" : " ");
            go_text(i.value, out);
        }
        buf_append_char(out, ']');
        break;
    default: json_print(v, out);
    }
}

const char *go_type_word(const struct json *v)
{
    static const char *const words[] = {
        [JSON_NONE] = "null",     [JSON_NULL] = "null",   [JSON_BOOL] = "bool",    [JSON_NUMBER] = "number",
        [JSON_STRING] = "string", [JSON_ARRAY] = "array", [JSON_OBJECT] = "object"};
    return words[json_type(v)];
}

void go_float(double value, struct buf *out)
{
    char text[32]; /* "d.ddde+XX" */
    for (int precision = 0; precision <= 16; precision++) {
        (void)snprintf(text, sizeof text, "%.*e", precision, fabs(value)); /* fits */
        if (strtod(text, NULL) == fabs(value))
            break;
    }
    char *end = strchr(text, 'e');
    const int exponent = (int)strtol(end + 1, NULL, 10);
    *end = '\0';
    buf_append_str(out, value < 0 ? "-" : "");
    if (exponent < -6 || exponent >= 21) {
        buf_printf(out, "%se%+d", text, exponent);
        return;
    }
    if (text[1] == '.')
        memmove(text + 1, text + 2, strlen(text + 2) + 1);
    const int count = (int)strlen(text);
    for (int i = MIN(exponent, 0); i < MAX(count, exponent + 1); i++) {
        buf_append_char(out, i >= 0 && i < count ? text[i] : '0');
        if (i == exponent && i + 1 < count)
            buf_append_char(out, '.');
    }
}

static bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

struct slice go_trim(struct slice text)
{
    while (text.size > 0 && is_space(text.data[0]))
        text = slice_from(text, 1);
    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    return text;
}
