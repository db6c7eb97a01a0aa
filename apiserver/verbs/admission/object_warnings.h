/* Kubernetes' warnings about valid but suspicious settings. The write path returns them. Pure. */
#ifndef APISERVER_OBJECT_WARNINGS_H
#define APISERVER_OBJECT_WARNINGS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"

/* `object` may be a client's body without defaults. The messages are Kubernetes'. */
void object_warnings(const struct kind *kind, const struct json *object, struct strict *notes);

#endif
