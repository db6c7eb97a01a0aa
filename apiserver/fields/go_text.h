/* Prints values as Go's %v does, for messages that imitate Kubernetes: map[labels:map[a:b] list:[1 x]]. */
#ifndef APISERVER_GO_TEXT_H
#define APISERVER_GO_TEXT_H

#include "apiserver/fields/check.h"
#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

void go_text(const struct json *v, struct buf *out);
/* The type of a value as Go's JSON decoder names it in errors. */
const char *go_type_word(const struct json *v);

/* A finite float64 as encoding/json prints it: the fewest digits that give it back. */
void go_float(double value, struct buf *out);

struct slice go_trim(struct slice text); /* as strings.TrimSpace: line breaks go too */

/* As check_fail_at, for a value or a list of the type `t`. Kubernetes shows the JSON of its internal struct, which has
 * capitalized names and every member. */
void check_fail_struct(struct check *c, const char *field, enum check_kind kind, const struct type *t,
                       const struct json *bad, const char *text);

#endif
