/* JSON paths as definitions of custom resources have them: `.spec.a`, `.metadata.annotations.a\.b`, `['a.b']`, `[0]`,
 * `[-1]`,
 * `[*]`, `[?(@.type=="Ready")]`. Pure. */
#ifndef APISERVER_JSON_PATH_H
#define APISERVER_JSON_PATH_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define JSON_PATH_STEPS_MAX 64

/* ERR_INVALID with what is wrong. */
int json_path_check(struct slice path, struct err *reterr);

/* Every value that the path leads to, in order; none for a path that is wrong. */
void json_path_each(struct slice path, const struct json *v, void (*each)(void *arg, const struct json *v), void *arg);

/* Is it names only (".spec.replicas")? Then they stand in `out`, joined by dots, as json_at takes them. */
bool json_path_simple(struct slice path, struct buf *out);

#endif
