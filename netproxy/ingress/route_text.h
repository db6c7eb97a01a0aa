/* Rules of an HTTPRoute as words of HAProxy's configuration: pure. What stands in them is their users' and is quoted;
 * what HAProxy cannot do, or could not read, is refused with the field's path: nothing of a rule is left out in
 * silence. */
#ifndef NETPROXY_INGRESS_ROUTE_TEXT_H
#define NETPROXY_INGRESS_ROUTE_TEXT_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct route_match {
    size_t path_bytes;  /* of the prefix, without a '/' at its end */
    bool exact, method; /* the path is exact; a method is asked for */
    size_t headers, parameters;
};

/* Appends for one element of rules[].matches the definitions of tests that all must hold, each named `name` and a
 * number:
 * `*ret_tests` of them. NULL matches everything. ERR_INVALID. */
int route_match(const struct json *match, const char *name, struct buf *out, size_t *ret_tests, struct route_match *ret,
                struct err *reterr);

/* Appends rules[].filters as lines of a backend's section. `prefix_bytes`: of the path that the rule matches by.
 * `*ret_answers`: one of them answers by itself, and needs no pod. ERR_INVALID. */
int route_filters(const struct json *filters, size_t prefix_bytes, struct buf *out, bool *ret_answers,
                  struct err *reterr);

/* ERR_INVALID names a member of `object` that is not among `known`, words with blanks between them. */
int route_check_members(const struct json *object, const char *known, const char *path, struct err *reterr);

/* One word that stands for these bytes; `in_format`: where '%' begins a variable. False: no word can. */
bool route_quote(struct slice text, bool in_format, struct buf *out);

#endif
