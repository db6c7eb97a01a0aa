/* Writes and reads the frames of a tunnel; see tunnel_frames.h. */
#include "common/base.h"
#include "common/http/tunnel_frames.h"

struct slice tunnel_frame_head(uint32_t size, char ret_head[TUNNEL_FRAME_HEAD_BYTES])
{
    for (size_t i = 0; i < TUNNEL_FRAME_HEAD_BYTES; i++)
        ret_head[i] = (char)(size >> 8 * (TUNNEL_FRAME_HEAD_BYTES - 1 - i));
    return slice_of(ret_head, TUNNEL_FRAME_HEAD_BYTES);
}

struct slice tunnel_frames_next(struct tunnel_frames *f, struct slice *bytes)
{
    for (; f->head_read < TUNNEL_FRAME_HEAD_BYTES; f->head_read++) {
        if (bytes->size == 0)
            return SLICE("");
        f->left = f->left << 8 | (uint8_t)bytes->data[0];
        *bytes = slice_from(*bytes, 1);
    }
    f->ended = f->left == 0;
    const struct slice piece = slice_of(bytes->data, MIN(bytes->size, (size_t)f->left));
    *bytes = slice_from(*bytes, piece.size);
    f->left -= (uint32_t)piece.size;
    if (f->left == 0 && !f->ended)
        f->head_read = 0;
    return piece;
}
