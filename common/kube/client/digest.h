/* Writes JSON text from pieces of another text (json_scan.h), for caches that keep only a few fields of many
 * objects. Each call adds the comma that it needs. Names are passed with their quotes. */
#ifndef COMMON_KUBE_CLIENT_DIGEST_H
#define COMMON_KUBE_CLIENT_DIGEST_H

#include "common/base.h"
#include "common/buf.h"

/* Starts a new member or element. */
void digest_separate(struct buf *out);
/* Appends a member with the value verbatim, or nothing if the value is empty. */
void digest_put(struct buf *out, const char *name, struct slice value);
/* `bracket` is '{' or '['. The caller closes it. */
void digest_open(struct buf *out, const char *name, char bracket);
/* Starts an object with the metadata that every cache needs, and leaves `metadata` open. */
void digest_begin(struct buf *out, struct slice name, struct slice uid, struct slice version);
/* Appends a list with one member of each element of `list`. Elements without that member are left out. */
void digest_elements(struct buf *out, const char *name, struct slice list, const char *path, const char *member);

#endif
