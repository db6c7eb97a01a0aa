/* Reads a container's log on while its shim writes and rotates it (N.log, N.log.1 …): a file that was rotated away is
 * read to its end before the next newer one is begun. */
#ifndef NODEAGENT_SERVER_LOG_READER_H
#define NODEAGENT_SERVER_LOG_READER_H

#include "common/base.h"
#include "common/buf.h"

struct log_reader {
    char *path;      /* N.log */
    uint64_t inode;  /* of the file that is being read; 0: none yet */
    uint64_t offset; /* in it */
};

/* At the last `tail_lines` whole lines of the newest file; -1: at its beginning. Takes nothing of `path`. */
void log_reader_open(struct log_reader *r, const char *path, int64_t tail_lines);
void log_reader_close(struct log_reader *r);
/* Appends at most `bytes_max` bytes of one file. How many: 0 where there is no more for now. `ret_next`: they begin a
 * file, and what was read of the one before is over, a half line at its end too. */
size_t log_reader_read(struct log_reader *r, size_t bytes_max, struct buf *out, bool *ret_next);

#endif
