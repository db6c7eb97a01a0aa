/* The JSON paths of CRD columns, selectable fields and scale subresources: `.spec.a`, `.metadata.annotations.a\.b`,
 * `['a.b']`, `[0]`, `[-1]`, `[*]`, `[?(@.type=="Ready")]`. Pure. */
#ifndef APISERVER_JSON_PATH_H
#define APISERVER_JSON_PATH_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define JSON_PATH_STEPS_MAX 64

/* ERR_INVALID with the reason. */
int json_path_check(struct slice path, struct err *reterr);

/* Visits each value that the path selects, in order. An invalid path selects nothing. */
void json_path_each(struct slice path, const struct json *v, void (*each)(void *arg, const struct json *v), void *arg);

/* True if the path has only names (".spec.replicas"). `out` then gets it in the form of json_at. */
bool json_path_simple(struct slice path, struct buf *out);

#endif
