/* The JSON of a cached object, for the watch cache. It is kept uncompressed while it is in demand, and compressed
 * afterwards. */
#include "common/base.h"

#include "apiserver/cache/watch_cache.h"
#include "common/encoding/compressor.h"

#define PACKED_BYTES_MIN 512

void cached_json_copy(const struct cached *o, char *to)
{
    if (o->json != NULL)
        memcpy(to, o->json->data, o->json_size);
    else
        packed_text_read(o->packed, to);
}

struct bytes *cached_json(const struct cached *o)
{
    if (o->json != NULL)
        return bytes_ref(o->json);
    struct bytes *json = bytes_alloc(o->json_size);
    cached_json_copy(o, json->data);
    return json;
}

void cached_pack(struct cached *o, struct compressor *c)
{
    if (o->packed != NULL || o->json_size < PACKED_BYTES_MIN)
        return;
    o->packed = packed_text_new(c, bytes_slice(o->json), o->json_size / 4 * 3);
    cached_close(o);
}

void cached_close(struct cached *o)
{
    if (o->packed == NULL)
        return;
    bytes_unref(o->json);
    o->json = NULL;
}

void cached_json_release(struct cached *o)
{
    bytes_unref(o->json);
    packed_text_free(o->packed);
}
