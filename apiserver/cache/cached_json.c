/* The JSON of a cached object, for the watch cache. It is kept uncompressed while it is in demand, and compressed
 * afterwards. */
#include "common/base.h"

#include "apiserver/cache/watch_cache.h"
#include "common/encoding/compressor.h"
#include "common/mem.h"

#define PACKED_BYTES_MIN 512

struct packed_json {
    struct dictionary *dictionary;
    uint32_t size;
    char bytes[];
};

void cached_json_copy(const struct cached *o, char *to)
{
    if (o->json != NULL)
        memcpy(to, o->json->data, o->json_size);
    else
        dictionary_read(o->packed->dictionary, slice_of(o->packed->bytes, o->packed->size), to, o->json_size);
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
    struct dictionary *dictionary;
    if (o->packed != NULL || o->json_size < PACKED_BYTES_MIN)
        return;
    struct slice packed = compressor_run(c, bytes_slice(o->json), o->json_size / 4 * 3, &dictionary);
    if (packed.size == 0)
        return;
    o->packed = mem_alloc(sizeof *o->packed + packed.size);
    *o->packed = (struct packed_json){dictionary, (uint32_t)packed.size};
    memcpy(o->packed->bytes, packed.data, packed.size);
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
    if (o->packed != NULL)
        dictionary_unref(o->packed->dictionary);
    mem_free(o->packed);
}
