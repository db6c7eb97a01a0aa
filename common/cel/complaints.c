/* Collects and prints the errors of the parser and the checker; see ast.h. */
#include "common/base.h"

#include "common/cel/ast.h"
#include "common/encoding/utf8.h"

#include <stdio.h>

void cel_complain(struct complaints *c, uint32_t position, const char *format, ...)
{
    char text[ERR_MESSAGE_MAX];
    va_list arguments;
    if (c->count == COMPLAINTS_MAX)
        return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* cut when longer */
    va_end(arguments);
    size_t at = c->count++;
    for (; at > 0 && c->list[at - 1].position > position; at--)
        c->list[at] = c->list[at - 1];
    c->list[at] = (struct complaint){position, arena_strdup(c->arena, cel_whole_characters(text))};
}

#define SHOWN_MAX 1000 /* characters of a line; a caret beyond them is useless */

static void complaint_print(const struct complaint *one, struct slice text, struct buf *out)
{
    size_t begin = 0, at = 0;
    uint32_t line = 1, column = 0;
    for (uint32_t left = one->position; left > 0 && at < text.size; left--) {
        column++;
        if (text.data[at] == '\n') {
            begin = at + 1;
            line++;
            column = 0;
        }
        at++;
        while (at < text.size && utf8_continues(text.data[at]))
            at++;
    }
    struct slice rest = slice_from(text, begin);
    buf_printf(out, "ERROR: <input>:%u:%u: %s", line, column + 1, one->text);
    size_t end = slice_find(rest, '\n');
    if (end > SHOWN_MAX || column > SHOWN_MAX)
        return;
    buf_printf(out, "\n | %.*s\n | ", (int)end, rest.data);
    for (uint32_t i = 0; i < column; i++)
        buf_append_char(out, '.');
    buf_append_char(out, '^');
}

void complaints_print(struct complaints *c, struct slice text, struct buf *out)
{
    for (size_t i = 0; i < c->count; i++) {
        if (i > 0)
            buf_append_char(out, '\n');
        complaint_print(&c->list[i], text, out);
    }
}
