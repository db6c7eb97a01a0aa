/* Prints the rules of an HTTPRoute in HAProxy's syntax. Their text comes from users and is quoted. Anything that
 * HAProxy cannot do or parse is rejected with the field's path, so no part of a rule is silently ignored. Pure.
 * gateway.c calls this. */
#ifndef NETPROXY_INGRESS_ROUTE_TEXT_H
#define NETPROXY_INGRESS_ROUTE_TEXT_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct route_match {
    size_t path_bytes;  /* size of the prefix, without a trailing '/' */
    bool exact, method; /* the path is exact; the method is matched */
    size_t headers, parameters;
};

/* Appends the ACLs for one element of rules[].matches, all of which must hold. Each is named `name` plus a number,
 * and `*ret_tests` is their count. NULL matches everything. ERR_INVALID. */
int route_match(const struct json *match, const char *name, struct buf *out, size_t *ret_tests, struct route_match *ret,
                struct err *reterr);

/* Appends rules[].filters as lines of a backend section. `prefix_bytes` is the length of the matched path prefix.
 * `*ret_responds` is set if a filter responds itself, so that no pod is needed. ERR_INVALID. */
int route_filters(const struct json *filters, size_t prefix_bytes, struct buf *out, bool *ret_responds,
                  struct err *reterr);

/* ERR_INVALID names a member of `object` that is not in `known`, a space-separated list. */
int route_check_members(const struct json *object, const char *known, const char *path, struct err *reterr);

/* Appends the bytes as one quoted word. `in_format`: '%' would begin a variable there. False: they cannot be quoted. */
bool route_quote(struct slice text, bool in_format, struct buf *out);

#endif
