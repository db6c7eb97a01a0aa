/* Writes reduced copies of objects; see digest.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/client/digest.h"

void digest_separate(struct buf *out)
{
    char last = out->size == 0 ? '{' : out->data[out->size - 1];
    if (last != '{' && last != '[' && last != ':')
        buf_append_char(out, ',');
}

void digest_put(struct buf *out, const char *name, struct slice value)
{
    if (value.size == 0)
        return;
    digest_separate(out);
    buf_append_str(out, name);
    buf_append_char(out, ':');
    buf_append_slice(out, value);
}

void digest_open(struct buf *out, const char *name, char bracket) { digest_put(out, name, slice_of(&bracket, 1)); }

void digest_begin(struct buf *out, struct slice name, struct slice uid, struct slice version)
{
    buf_append_char(out, '{');
    digest_open(out, "\"metadata\"", '{');
    digest_put(out, "\"name\"", name);
    digest_put(out, "\"uid\"", uid);
    digest_put(out, "\"resourceVersion\"", version);
}

void digest_elements(struct buf *out, const char *name, struct slice list, const char *path, const char *member)
{
    struct slice one, value;
    size_t at = 0;
    digest_open(out, name, '[');
    while (json_pick_element(list, &at, &one)) {
        if (json_pick(one, &path, 1, &value, NULL) != 0 || value.size == 0)
            continue;
        digest_separate(out);
        buf_append_char(out, '{');
        digest_put(out, member, value);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}
