#include "common/base.h"

#include "common/err.h"
#include "common/encoding/gzip.h"
#include "common/mem.h"

#include <isa-l/crc.h>
#include <isa-l/igzip_lib.h>

#define GZIP_STEP_BYTES (64 * 1024)
#define STORED_BYTES_MAX (16 * 1024)

struct gzip {
    struct isal_zstream z;
    uint8_t tables[ISAL_DEF_LVL1_SMALL];
};

struct gzip *gzip_new(void)
{
    struct gzip *g = NEW(struct gzip);
    isal_deflate_init(&g->z);
    g->z.gzip_flag = IGZIP_GZIP;
    g->z.level = 1;
    g->z.level_buf = g->tables;
    g->z.level_buf_size = sizeof g->tables;
    return g;
}

void gzip_free(struct gzip *g) { mem_free(g); }

static uint8_t *step_begin(struct buf *out, uint32_t *ret_space)
{
    buf_reserve(out, GZIP_STEP_BYTES);
    *ret_space = GZIP_STEP_BYTES;
    return (uint8_t *)out->data + out->size;
}

static void step_end(struct buf *out, uint32_t space)
{
    out->size += GZIP_STEP_BYTES - space;
    out->data[out->size] = '\0';
}

/* The library does not write to its input, and computes with the pointer of an empty one too. */
static uint8_t *input_of(struct slice in)
{
    ASSERT(in.size <= UINT32_MAX);
    return (uint8_t *)(uintptr_t)(in.size == 0 ? "" : in.data);
}

void gzip_write(struct gzip *g, struct slice in, bool last, struct buf *out)
{
    g->z.next_in = input_of(in);
    g->z.avail_in = (uint32_t)in.size;
    g->z.end_of_stream = last;

    do {
        g->z.next_out = step_begin(out, &g->z.avail_out);
        const int code = isal_deflate(&g->z);
        ASSERT(code == COMP_OK);
        step_end(out, g->z.avail_out);
    } while (g->z.avail_in > 0 || (last && g->z.internal_state.state != ZSTATE_END) ||
             (g->z.flush == SYNC_FLUSH && g->z.internal_state.state != ZSTATE_NEW_HDR));
}

static void append_little(struct buf *out, uint32_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        buf_append_char(out, (char)(value >> (8 * i)));
}

/* RFC 1951, section 3.2.4. */
static void append_stored(struct buf *out, struct slice in, bool is_last)
{
    append_little(out, is_last, 1);
    append_little(out, (uint32_t)in.size, 2);
    append_little(out, ~(uint32_t)in.size, 2);
    buf_append_slice(out, in);
}

/* The flush ends with an empty stored block, too. */
static void append_compressed(struct buf *out, struct slice in)
{
    struct gzip *g = gzip_new();
    g->z.gzip_flag = IGZIP_DEFLATE;
    g->z.flush = SYNC_FLUSH;
    gzip_write(g, in, false, out);
    gzip_free(g);
}

static void begin_pieces(struct gzip_pieces *g, struct buf *out)
{
    if (!g->has_begun)
        buf_append_slice(out, SLICE("\x1f\x8b\x08\0\0\0\0\0\0\xff"));
    g->has_begun = true;
}

void gzip_piece(struct gzip_pieces *g, struct slice in, struct buf *out)
{
    begin_pieces(g, out);
    g->crc = crc32_gzip_refl(g->crc, input_of(in), in.size);
    g->size += (uint32_t)in.size;
    if (in.size > STORED_BYTES_MAX) {
        append_compressed(out, in);
        return;
    }
    append_stored(out, in, false);
    append_stored(out, SLICE(""), false); /* only an empty block makes Go's reader deliver what it has */
}

void gzip_pieces_end(struct gzip_pieces *g, struct buf *out)
{
    begin_pieces(g, out);
    append_stored(out, SLICE(""), true);
    append_little(out, g->crc, 4);
    append_little(out, g->size, 4);
}

int gzip_read(struct slice in, size_t bytes_max, struct buf *out)
{
    struct inflate_state *z = NEW(struct inflate_state);
    isal_inflate_init(z);
    z->crc_flag = ISAL_GZIP;
    z->next_in = input_of(in);
    z->avail_in = (uint32_t)in.size;

    bool good, ended;
    do {
        z->next_out = step_begin(out, &z->avail_out);
        const int code = isal_inflate(z);
        step_end(out, z->avail_out);
        good = code == ISAL_DECOMP_OK && out->size <= bytes_max;
        ended = z->block_state == ISAL_BLOCK_FINISH;
    } while (good && !ended && z->avail_out == 0);

    mem_free(z);
    return good && ended ? 0 : ERR_BAD_REQUEST;
}
