/* Prints stored objects; see stored_text.h. */
#include "common/base.h"
#include "apiserver/kinds/stored_text.h"

#include <ctype.h>

static const char *const escapes[][2] = {
    {"&", "\\u0026"}, {"<", "\\u003c"}, {">", "\\u003e"}, {"\u2028", "\\u2028"}, {"\u2029", "\\u2029"}};

bool stored_text_lacks_escapes(const struct kind *k, struct slice json)
{
    for (size_t i = 0; k->has_go_escapes && i < ARRAY_LEN(escapes); i++)
        if (memmem(json.data, json.size, escapes[i][0], strlen(escapes[i][0])) != NULL)
            return true;
    return false;
}

/* Appends the first character or escape of a JSON text as Go writes it, and returns how many bytes it had. */
static size_t append_as_go(struct slice text, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(escapes); i++) {
        if (text.data[0] == escapes[i][0][0] && slice_has_prefix(text, slice_str(escapes[i][0]))) {
            buf_append_str(out, escapes[i][1]);
            return strlen(escapes[i][0]);
        }
    }

    if (text.data[0] != '\\') {
        buf_append_char(out, text.data[0]);
        return 1;
    }

    const size_t size = text.data[1] == 'u' ? 6 : 2;
    ASSERT(size <= text.size);
    for (size_t i = 0; i < size; i++)
        buf_append_char(out, (char)tolower((unsigned char)text.data[i]));
    return size;
}

void stored_text_print(const struct kind *k, const struct json *canonical, struct buf *out)
{
    if (!k->has_go_escapes) {
        json_print(canonical, out);
        return;
    }

    SCOPED(buf_release) struct buf plain = {0};
    json_print(canonical, &plain);
    for (struct slice rest = buf_slice(&plain); rest.size > 0;)
        rest = slice_from(rest, append_as_go(rest, out));
}
