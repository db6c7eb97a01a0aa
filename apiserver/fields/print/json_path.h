/* The JSON paths of CRD columns, selectable fields and scale subresources: `.spec.a`, `.metadata.annotations.a\.b`,
 * `['a.b']`, `[0]`, `[-1:]`, `[0,2]`, `[*]`, `..name`, `[?(@.type=="Ready")]`, `[?(@.port>80)]`. Pure. */
#ifndef APISERVER_JSON_PATH_H
#define APISERVER_JSON_PATH_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define JSON_PATH_STEPS_MAX 64

/* ERR_INVALID with the reason. */
int json_path_check(struct slice path, struct err *reterr);

/* The first value that the path selects. NULL: there is none, the path is invalid, or the search takes too long. */
const struct json *json_path_first(struct slice path, const struct json *v);

/* True if the path has only names (".spec.replicas"). `out` then gets it in the form of json_at. */
bool json_path_simple(struct slice path, struct buf *out);

#endif
