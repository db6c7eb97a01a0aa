#include "common/base.h"

#include "common/err.h"
#include "common/encoding/gzip.h"
#include "common/mem.h"

#include <isa-l/igzip_lib.h>

#define GZIP_STEP_BYTES (64 * 1024)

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
    } while (g->z.avail_in > 0 || (last && g->z.internal_state.state != ZSTATE_END));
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
