/* Follows a container's log while the shim writes and rotates it (N.log, N.log.1 …). A rotated file is read to its
 * end before the next newer one. server.c calls this. */
#ifndef NODEAGENT_SERVER_LOG_READER_H
#define NODEAGENT_SERVER_LOG_READER_H

#include "common/base.h"
#include "common/buf.h"
#include "nodeagent/host/host_hold.h"

struct log_reader {
    char *path;      /* N.log */
    uint64_t inode;  /* identifies the file that is being read; 0: none yet */
    uint64_t offset; /* in that file */
    uint64_t left;   /* bytes until the end of a tail that is not followed; otherwise UINT64_MAX */

    uint64_t newlines_to_seek; /* backwards from the offset, until the tail begins */
    struct host_hold held;     /* that file, because a deleted pod's last lines are gone within milliseconds */
};

/* Starts at the last `tail_lines` complete lines of the newest file; -1: at its beginning. `path` is copied. */
void log_reader_open(struct log_reader *r, const char *path, int64_t tail_lines, bool follow);
void log_reader_close(struct log_reader *r);
/* Takes one short step towards the beginning of the tail. Reading may begin once this returns false. */
bool log_reader_seek(struct log_reader *r);
/* Appends at most `bytes_max` bytes of one file, and returns their number; 0: no more data for now. `ret_next` is
 * set if they begin a new file, which also ends an incomplete line of the previous one. */
size_t log_reader_read(struct log_reader *r, size_t bytes_max, struct buf *out, bool *ret_next);

#endif
