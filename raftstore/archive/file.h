/* Writes and reads one file of the archive; docs/internals/formats.md has its bytes. The calls block, so the supervisor
 * makes them in a task, and an API server in a job. */
#ifndef RAFTSTORE_ARCHIVE_FILE_H
#define RAFTSTORE_ARCHIVE_FILE_H

#include "common/base.h"
#include "common/crypto/sealed_file.h"
#include "common/encoding/json.h"
#include "raftstore/archive/change.h"
#include "raftstore/archive/index.h"

#define ARCHIVE_PART "unfinished" /* the name of the file that is being written */
#define ARCHIVE_HEAD_BYTES_MAX (1024 * 1024)
#define ARCHIVE_BREAKS_MAX 64
#define ARCHIVE_ADDED_BYTES_MAX (512 + ARCHIVE_BREAKS_MAX * ARCHIVE_NAME_MAX) /* to a head: a reading, and breaks */

extern const struct sealed_format archive_format;

/* API servers read the archive. They get this key, which opens neither a backup nor the CAs in it. */
struct archive_key {
    uint8_t bytes[SEALED_KEY_SIZE];
};
struct archive_key archive_key_of(const uint8_t backup_key[SEALED_KEY_SIZE]);

struct archive_writer {
    struct sealed_file file;
    char *path;
    struct buf records, packed;
    uint64_t plain_bytes, bytes; /* so far, before and after compression */
};

/* `head` is a JSON object. Its member "encryption" lists the texts of the API servers' encryption configurations, the
 * current one first. Release the writer in any case, which removes an unfinished file. */
int archive_writer_begin(struct archive_writer *w, const char *directory, const struct archive_key *key,
                         struct slice head, struct err *reterr);
/* Changes come in order of revisions, and those of a base in order of keys. */
int archive_writer_add(struct archive_writer *w, const struct change *c, struct err *reterr);
/* Syncs the file. The caller then renames w->path to the name of `e`. */
int archive_writer_end(struct archive_writer *w, const struct archive_entry *e, struct err *reterr);
void archive_writer_release(struct archive_writer *w);

struct archive_reader {
    struct sealed_file file;
    struct archive_entry entry;
    char *path;
    struct buf head, packed, records;
    struct unpack rest;
    int64_t revision; /* the last change's */
};

/* `path` is copied. Release the reader in any case. Every error names the file. */
int archive_reader_open(struct archive_reader *r, const char *path, const struct archive_entry *e,
                        const struct archive_key *key, struct err *reterr);
/* 1: the next change, borrowed until the next call. 0: the file has ended, and was whole. ERR_CORRUPT. */
int archive_reader_next(struct archive_reader *r, struct change *ret, struct err *reterr);
void archive_reader_release(struct archive_reader *r);

/* Reads a whole file, to find damage. */
int archive_file_check(const char *path, const struct archive_entry *e, const struct archive_key *key,
                       struct err *reterr);
/* Parses only its head, into `d`. */
int archive_file_head(const struct archive_index *x, const struct archive_entry *e, const struct archive_key *key,
                      struct json_doc *d, struct json **ret, struct err *reterr);

#endif
