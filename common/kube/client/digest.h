/* For those who keep little of many objects: writes JSON text from pieces of another one (json_scan.h). Each call puts
 * the comma that it needs. Names are given with their quotes. */
#ifndef COMMON_KUBE_CLIENT_DIGEST_H
#define COMMON_KUBE_CLIENT_DIGEST_H

#include "common/base.h"
#include "common/buf.h"

/* What comes next is a member or an element of its own. */
void digest_separate(struct buf *out);
/* A member with the value as it stands there; nothing when there is none. */
void digest_put(struct buf *out, const char *name, struct slice value);
/* `bracket` is '{' or '['; who opens closes. */
void digest_open(struct buf *out, const char *name, char bracket);
/* Begins an object with what every cache needs of its metadata, which stay open for more. */
void digest_begin(struct buf *out, struct slice name, struct slice uid, struct slice version);
/* A list that keeps of each element of `list` one member, and no elements without it. */
void digest_elements(struct buf *out, const char *name, struct slice list, const char *path, const char *member);

#endif
