/* Joins commands into lines; see command_lines.h. */
#include "common/base.h"

#include "netproxy/ingress/model/command_lines.h"

void command_lines_append(struct buf *out, const char *text)
{
    const char *end = out->size == 0 ? NULL : memrchr(out->data, '\n', out->size);
    const size_t line = end == NULL ? out->size : (size_t)(out->data + out->size - end);
    if (out->size > 0)
        buf_append_char(out, line + strlen(text) + 2 > COMMAND_LINE_BYTES_MAX ? '\n' : ';');
    buf_append_str(out, text);
}
