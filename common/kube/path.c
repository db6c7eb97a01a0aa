/* Builds request paths; see path.h. */
#include "common/base.h"

#include "common/env/http.h"
#include "common/kube/path.h"

#include <stdarg.h>

/* The server decodes a path before it splits it, and refuses a NUL, so these two are encoded twice. So is a name that
 * would select the collection or its parent. No object has a '%' in its name, so the server responds with 404. */
static void append_segment(struct buf *path, struct slice name)
{
    if (name.size == 0 || slice_is(name, ".") || slice_is(name, ".."))
        buf_append_str(path, "%25");
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] == '/' || name.data[i] == '\0')
            buf_printf(path, "%%25%02X", (unsigned)name.data[i]);
        else if (name.data[i] == ':')
            buf_append_char(path, ':');
        else
            http_percent_encode(slice_of(name.data + i, 1), path);
    }
}

static void append(struct buf *path, const char *format, va_list args)
{
    bool in_query = false;
    for (const char *at = format; *at != '\0'; at++) {
        if (*at != '%' || *++at == '%') {
            in_query |= *at == '?';
            buf_append_char(path, *at);
            continue;
        }
        struct slice value;
        if (*at == 's') {
            value = slice_str(va_arg(args, const char *));
        } else {
            ASSERT(strncmp(at, ".*s", 3) == 0);
            at += 2;
            value.size = (size_t)va_arg(args, int);
            value.data = va_arg(args, const char *);
        }
        if (in_query)
            http_percent_encode(value, path);
        else
            append_segment(path, value);
    }
}

void kube_path_append(struct buf *path, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    append(path, format, args);
    va_end(args);
}

char *kube_path(const char *format, ...)
{
    struct buf path = {0};
    va_list args;
    va_start(args, format);
    append(&path, format, args);
    va_end(args);
    return path.data;
}
