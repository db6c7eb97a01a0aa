/* Prints JSON values in Go's notation. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "common/mem.h"

#include <stdlib.h>

struct member {
    struct slice key;
    const struct json *value;
};

static int by_key(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    return slice_compare(x->key, y->key);
}

static void map_text(const struct json *v, struct buf *out)
{
    struct member *members = mem_alloc((json_size(v) + 1) * sizeof *members);
    struct json_iterator i = json_iterate(v);
    size_t n = 0;
    while (json_next(&i))
        members[n++] = (struct member){i.key, i.value};
    qsort(members, n, sizeof *members, by_key);
    buf_append_str(out, "map[");
    for (size_t k = 0; k < n; k++) {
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
