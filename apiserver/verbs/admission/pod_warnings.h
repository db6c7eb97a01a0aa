/* Kubernetes' warnings about valid but suspicious settings in pods, templates and volumes. The write path returns
 * them. Pure. */
#ifndef APISERVER_POD_WARNINGS_H
#define APISERVER_POD_WARNINGS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "common/base.h"
#include "common/encoding/json.h"

/* The messages are Kubernetes'. */
void object_warnings(const struct kind *kind, const struct json *object, struct strict *notes);

#endif
