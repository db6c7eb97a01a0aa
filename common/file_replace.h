/* Replaces files in one step, for every program. Other processes see the whole new file or the earlier one. The caller
 * says whether the file must survive a power cut. Errors name the path. */
#ifndef COMMON_FILE_REPLACE_H
#define COMMON_FILE_REPLACE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

/* What a power cut may do to a file that was just written. */
enum file_durability {
    FILE_VOLATILE,   /* for about 30 seconds it may leave the file empty */
    FILE_WRITE_SOON, /* the same for a moment: the write to the disk starts at once, and the caller does not wait */
    FILE_DURABLE,    /* nothing. The caller waits for the disk, so it must not be on an event loop */
};

/* The umask does not change `mode`. */
int file_replace(const char *path, struct slice content, unsigned mode, enum file_durability durability,
                 struct err *reterr);
/* The name under which `path` is prepared. No key of a ConfigMap or Secret can have it. The caller frees it. */
char *file_temporary_name(const char *path);

/* The steps of a durable replacement, for a directory or for a file that is written in parts. */
int file_sync(const char *path, struct err *reterr);
int file_sync_parent(const char *path, struct err *reterr);
int file_rename(const char *from, const char *to, struct err *reterr); /* within a directory, which it syncs */

#endif
