/* Remembers translated values; see proto_memo.h. */
#include "common/base.h"

#include "apiserver/fields/proto_memo.h"

#define JSON_BYTES_MAX (16 * 1024) /* limits the memory, and the copies of nested values */

struct proto_memo_value *proto_memo_at(struct proto_memo *m, const struct field *f, size_t element)
{
    for (size_t i = 0; i < m->count; i++)
        if (m->values[i].field == f && m->values[i].element == element)
            return &m->values[i];

    if (m->count == PROTO_MEMO_VALUES)
        return NULL;
    m->values[m->count] = (struct proto_memo_value){.field = f, .element = element};
    return &m->values[m->count++];
}

void proto_memo_set(struct proto_memo_value *v, struct slice json, struct slice encoded)
{
    ASSERT(json.size > 0);
    const bool shows_its_end = json.data[0] == '[' || json.data[0] == '{'; /* a number may begin a longer one */
    if (!shows_its_end || json.size > JSON_BYTES_MAX)
        return;

    buf_reset(&v->json);
    buf_append_slice(&v->json, json);
    buf_reset(&v->encoded);
    buf_append_slice(&v->encoded, encoded);
}

void proto_memo_release(struct proto_memo *m)
{
    for (size_t i = 0; i < m->count; i++) {
        buf_release(&m->values[i].json);
        buf_release(&m->values[i].encoded);
    }
    m->count = 0;
}
