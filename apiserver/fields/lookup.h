/* Lookups in JSON lists for validation, defaulting and patches. A short list is scanned and a long one is hashed, so
 * short lists allocate nothing. The list is borrowed and must not change meanwhile. */
#ifndef APISERVER_LOOKUP_H
#define APISERVER_LOOKUP_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/map.h"

#define LOOKUP_FEW 16

/* Copies the members of `from` that `to` lacks. */
void members_fill(struct json_doc *d, struct json *to, const struct json *from);

/* The set of a list's values, compared as by json_equal. */
struct values {
    const struct json *list;
    struct map many;
};
void values_init(struct values *v, const struct json *list); /* NULL is an empty list */
bool values_have(const struct values *v, const struct json *value);
void values_release(struct values *v);

/* The values seen so far. Zero-initialised is empty. */
struct seen {
    struct map texts;
    struct buf text;
};
bool seen_before(struct seen *s, const struct json *value); /* also adds the value */
bool seen_text_before(struct seen *s, struct slice text);
void seen_release(struct seen *s);

/* Indexes the elements of a list by one string member. The first duplicate wins. */
struct elements {
    const struct json *list;
    const char *key;
    struct map many;
};
void elements_init(struct elements *e, const struct json *list, const char *key); /* NULL has none */
struct json *elements_get(const struct elements *e, struct slice text);
void elements_release(struct elements *e);

/* Two values have the same text if and only if they are equal. */
void value_text(const struct json *value, struct buf *out);

#endif
