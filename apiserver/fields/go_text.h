/* Prints values as Go's %v does, for messages that imitate Kubernetes: map[labels:map[a:b] list:[1 x]]. */
#ifndef APISERVER_GO_TEXT_H
#define APISERVER_GO_TEXT_H

#include "apiserver/fields/check.h"
#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/go_float.h"
#include "common/encoding/json.h"

void go_text(const struct json *v, struct buf *out);
/* The type of a value as Go's JSON decoder names it in errors. */
const char *go_type_word(const struct json *v);

struct slice go_trim(struct slice text); /* as strings.TrimSpace: line breaks go too */

/* As check_fail_at, for a value or a list of the type `t`. Kubernetes shows the JSON of its internal struct, which has
 * capitalized names and every member. */
void check_fail_struct(struct check *c, const char *field, enum check_kind kind, const struct type *t,
                       const struct json *bad, const char *text);

bool go_is_integer(const struct json *number); /* by its text: 3.0 and 1e3 are not */
/* The number as Go prints it after reading it into a float64. NULL: it is too large. */
struct json *go_double(struct json_doc *d, const struct json *number);
/* The same where no type is known, so that Go takes an int64 if it can. */
struct json *go_number(struct json_doc *d, const struct json *number);
/* `v` with all numbers as go_number gives them. It is copied only if one changes. NULL: one is too large. */
struct json *go_numbers(struct json_doc *d, struct json *v);

#endif
