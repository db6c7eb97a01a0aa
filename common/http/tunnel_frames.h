/* Frames for one direction of a tunnel, so that its end is marked in its bytes. A server drops the unread bytes of a
 * paused connection when its client closes it. A client with much to send therefore marks the end, and lets the server
 * close. A frame is a size of four bytes, most significant first, and so many bytes. The size 0 is the end. Pure. */
#ifndef COMMON_HTTP_TUNNEL_FRAMES_H
#define COMMON_HTTP_TUNNEL_FRAMES_H

#include "common/base.h"

#define TUNNEL_FRAME_HEAD_BYTES 4

/* Zero-initialized is before the first frame. */
struct tunnel_frames {
    uint32_t left;      /* unread bytes of the current frame, or the part of its size that has arrived */
    unsigned head_read; /* bytes of that size */
    bool ended;
};

/* Returns `ret_head` as a slice. */
struct slice tunnel_frame_head(uint32_t size, char ret_head[TUNNEL_FRAME_HEAD_BYTES]);
/* Takes the next piece of content from the front of `bytes`. Empty: `bytes` is used up, or the end has come. */
struct slice tunnel_frames_next(struct tunnel_frames *f, struct slice *bytes);

#endif
