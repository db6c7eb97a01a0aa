/* Prints values as Go's %v does, for messages that imitate Kubernetes: map[labels:map[a:b] list:[1 x]]. */
#ifndef APISERVER_GO_TEXT_H
#define APISERVER_GO_TEXT_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"

void go_text(const struct json *v, struct buf *out);
/* The type of a value as Go's JSON decoder names it in errors. */
const char *go_type_word(const struct json *v);

/* A finite float64 as encoding/json prints it: the fewest digits that give it back. */
void go_float(double value, struct buf *out);

struct slice go_trim(struct slice text); /* as strings.TrimSpace: line breaks go too */

#endif
