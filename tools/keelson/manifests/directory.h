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
 *   changed    when it was last written or renamed, in Unix seconds
 *   parents    the directory_identity of each directory above it, as a list of numbers */
struct json *directory_list(struct json_doc *d, const char *directory);
int directory_read(const char *path, struct buf *out, struct err *reterr);

/* Returns an object whose keys are this process's mount points. It is empty if they cannot be read. */
struct json *directory_mounts(struct json_doc *d);
/* The one of them that holds the file; empty: the root, or unknown. */
struct slice directory_mount_of(const struct json *mounts, const char *path);
/* Appends the nearest directory above `path` that may exist. */
void directory_nearest(const char *path, struct buf *out);
/* Changes when another directory takes the path, but not with its entries. 0: unknown. */
int64_t directory_identity(const char *path);
bool directory_contains(struct slice directory, struct slice path); /* compares only the texts */

#endif
