/* See compressor.h. Texts are grouped into kinds by their first bytes. One example of each kind is the dictionary
 * for the following texts. It is replaced periodically, because texts change over time, but must serve many texts to
 * be worth its memory. */
#include "common/base.h"

#include "common/encoding/compressor.h"
#include "common/map.h"
#include "common/mem.h"

#include <lz4.h>

#define KINDS 64
#define KIND_BYTES 20         /* {"kind":"Endpoints", and {"kind":"EndpointSli differ */
#define EXAMPLE_BYTES 16384   /* only this prefix is kept: LZ4's table covers no more */
#define TEXTS_PER_EXAMPLE 256 /* fewer: examples take much memory; more: texts grow */
#define REFUSED_MAX 8         /* then only one in this many is tried: noise does not compress */
#define TRIED_EVERY 16

struct dictionary {
    uint32_t references;
    uint32_t size;
    char text[];
};

struct example {
    struct dictionary *dictionary;
    LZ4_stream_t loaded; /* with the dictionary: copied for each text */
    unsigned texts;
    unsigned refused; /* in a row */
};

struct compressor {
    struct example *kinds[KINDS];
    char *out;
    size_t out_size;
};

struct compressor *compressor_new(void) { return NEW(struct compressor); }

void dictionary_unref(struct dictionary *d)
{
    if (d != NULL && --d->references == 0)
        mem_free(d);
}

void compressor_free(struct compressor *c)
{
    if (c == NULL)
        return;
    for (size_t i = 0; i < KINDS; i++) {
        if (c->kinds[i] != NULL)
            dictionary_unref(c->kinds[i]->dictionary);
        mem_free(c->kinds[i]);
    }
    mem_free(c->out);
    mem_free(c);
}

static void example_take(struct example *e, struct slice text)
{
    uint32_t size = (uint32_t)MIN(text.size, (size_t)EXAMPLE_BYTES);
    struct dictionary *d = mem_alloc(sizeof *d + size);
    *d = (struct dictionary){.references = 1, .size = size};
    memcpy(d->text, text.data, size);
    dictionary_unref(e->dictionary);
    e->dictionary = d;
    e->texts = 0;
    (void)LZ4_initStream(&e->loaded, sizeof e->loaded); /* fails only for small or unaligned memory */
    (void)LZ4_loadDict(&e->loaded, d->text, (int)size); /* returns the size that it loaded */
}

static struct example *example_for(struct compressor *c, struct slice text)
{
    struct slice head = slice_of(text.data, MIN(text.size, (size_t)KIND_BYTES));
    struct example **e = &c->kinds[hash_bytes(head) % KINDS];
    if (*e == NULL)
        *e = NEW(struct example);
    if ((*e)->dictionary == NULL || (*e)->texts == TEXTS_PER_EXAMPLE)
        example_take(*e, text);
    (*e)->texts++;
    return *e;
}

struct slice compressor_run(struct compressor *c, struct slice text, size_t max, struct dictionary **ret)
{
    ASSERT(text.size > 0 && text.size <= LZ4_MAX_INPUT_SIZE);
    ASSERT(max <= LZ4_MAX_INPUT_SIZE);
    struct example *e = example_for(c, text);
    if (e->refused >= REFUSED_MAX && e->texts % TRIED_EVERY != 0)
        return (struct slice){NULL, 0};
    if (max > c->out_size) {
        c->out = mem_realloc(c->out, max);
        c->out_size = max;
    }
    LZ4_stream_t work = e->loaded;
    int size = LZ4_compress_fast_continue(&work, text.data, c->out, (int)text.size, (int)max, 1);
    if (size <= 0) {
        e->refused++;
        return (struct slice){NULL, 0};
    }
    if (e->texts > 1) /* the first is its own example */
        e->refused = 0;
    e->dictionary->references++;
    *ret = e->dictionary;
    return slice_of(c->out, (size_t)size);
}

void dictionary_read(const struct dictionary *d, struct slice packed, char *out, size_t size)
{
    int got = LZ4_decompress_safe_usingDict(packed.data, out, (int)packed.size, (int)size, d->text, (int)d->size);
    if (got != (int)size)
        memset(out, 0, size);
}
