/* Indents a JSON stream. */
#include "common/base.h"

#include "apiserver/request/pretty.h"

static void line(const struct pretty *p, struct buf *out)
{
    buf_append_char(out, '\n');
    for (size_t i = 0; i < p->depth; i++)
        buf_append_str(out, "  ");
}

static void string_char(struct pretty *p, char c)
{
    if (p->escaped)
        p->escaped = false;
    else if (c == '\\')
        p->escaped = true;
    else
        p->in_string = c != '"';
}

void pretty_write(struct pretty *p, struct slice piece, struct buf *out)
{
    for (size_t i = 0; i < piece.size; i++) {
        char c = piece.data[i];
        if (p->in_string) {
            string_char(p, c);
            buf_append_char(out, c);
            continue;
        }
        bool closes = c == '}' || c == ']';
        if (closes)
            p->depth -= p->depth > 0 ? 1 : 0;
        if (p->opened != closes && c != '\n') /* an empty container stays on its line */
            line(p, out);
        p->opened = c == '{' || c == '[';
        p->depth += p->opened ? 1 : 0;
        p->in_string = c == '"';
        buf_append_char(out, c);
        if (c == ',')
            line(p, out);
        else if (c == ':')
            buf_append_char(out, ' ');
    }
}
