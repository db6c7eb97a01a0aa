/* Reads and writes PEM blocks; see pem.h. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/encoding/pem.h"

#define DASHES "-----"
#define LINE_BYTES 48 /* 64 characters */

static bool is_space(char c) { return c == ' ' || c == '\t' || c == '\r'; }

static struct slice next_line(struct slice *rest)
{
    struct slice line = slice_cut(rest, '\n');
    while (line.size > 0 && is_space(line.data[line.size - 1]))
        line.size--;
    return line;
}

static bool is_boundary(struct slice line, struct slice start, struct slice *ret_type)
{
    if (!slice_has_prefix(line, start) || !slice_has_suffix(slice_from(line, start.size), SLICE(DASHES)))
        return false;

    *ret_type = slice_of(line.data + start.size, line.size - start.size - strlen(DASHES));
    return true;
}

static void add_digits(struct buf *digits, struct slice line)
{
    for (size_t i = 0; i < line.size; i++)
        if (!is_space(line.data[i]))
            buf_append_char(digits, line.data[i]);
}

/* base64_decode also takes the alphabet of URLs, and text without padding. */
static bool decode(struct slice digits, struct buf *ret)
{
    buf_reset(ret);
    return digits.size % 4 == 0 && slice_find(digits, '-') == digits.size && slice_find(digits, '_') == digits.size &&
           base64_decode(digits, ret) == 0;
}

bool pem_next(struct slice *rest, struct pem_block *ret)
{
    SCOPED(buf_release) struct buf digits = {0};
    bool is_open = false;

    while (rest->size > 0) {
        const struct slice line = next_line(rest);
        struct slice type;

        if (is_boundary(line, SLICE(DASHES "BEGIN "), &ret->type)) {
            is_open = true;
            ret->has_headers = false;
            buf_reset(&digits);
        } else if (is_open && is_boundary(line, SLICE(DASHES "END "), &type)) {
            is_open = false;
            if (slice_equal(type, ret->type) && decode(buf_slice(&digits), &ret->bytes))
                return true;
        } else if (is_open && digits.size == 0 && slice_find(line, ':') < line.size) {
            ret->has_headers = true;
        } else if (is_open) {
            add_digits(&digits, line);
        }
    }
    return false;
}

void pem_block_release(struct pem_block *b) { buf_release(&b->bytes); }

void pem_append(struct buf *out, const char *type, struct slice bytes)
{
    buf_printf(out, DASHES "BEGIN %s" DASHES "\n", type);
    for (size_t at = 0; at < bytes.size; at += LINE_BYTES) {
        base64_append(out, slice_of(bytes.data + at, MIN(bytes.size - at, (size_t)LINE_BYTES)));
        buf_append_char(out, '\n');
    }
    buf_printf(out, DASHES "END %s" DASHES "\n", type);
}
