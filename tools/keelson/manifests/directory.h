/* Finds and reads the files of a master's directory of manifests. */
#ifndef TOOLS_KEELSON_MANIFESTS_DIRECTORY_H
#define TOOLS_KEELSON_MANIFESTS_DIRECTORY_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

#define DIRECTORY_FILES_MAX 2000 /* all types count, also subdirectories */
#define DIRECTORY_BYTES_MAX (64 * 1024 * 1024)

/* Returns the manifests in the order of their paths, or NULL if the directory does not exist. Names that begin with a
 * dot are ignored, and links are followed. Each element has "path", and either "error" or these:
 *   modified   in Unix seconds
 *   version    a text that changes with the file's content
 *   changed    when it was last written or renamed, in Unix seconds */
struct json *directory_list(struct json_doc *d, const char *directory);
/* ERR_BUSY: a process of this host has the file open for writing, or it no longer has the listing's `version`, which may
 * be NULL. */
int directory_read(const char *path, const char *version, struct buf *out, struct err *reterr);

#endif
