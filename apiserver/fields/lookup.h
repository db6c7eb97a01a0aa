/* Lookups in JSON lists for validation, defaulting and patches. A short list is scanned and a long one is hashed, so
 * short lists allocate nothing. The list is borrowed and must not change meanwhile. */
#ifndef APISERVER_LOOKUP_H
#define APISERVER_LOOKUP_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/kube/fields.h"
#include "common/map.h"

#define LOOKUP_FEW 16

/* Copies the members of `from` that `to` lacks. */
void members_fill(struct json_doc *d, struct json *to, const struct json *from);

/* A copy in which only the members of the root and of its metadata may be set or removed. The rest is shared. */
struct json *object_shallow_copy(struct json_doc *d, const struct json *object);
/* Sets `to`'s member to `from`'s, or removes it if `from` has none. The strings are shared. */
void member_keep(struct json_doc *d, struct json *to, const struct json *from, const char *name);
/* The same, if `to` has no such member: a client that does not know a field must not erase it. */
void member_keep_omitted(struct json_doc *d, struct json *to, const struct json *from, const char *name);
/* Appends to the list `name`, which is made if `to` has none. */
void member_append(struct json_doc *d, struct json *to, const char *name, struct json *value);
/* Sets a string member, unless the string is empty. */
void member_set_nonempty(struct json_doc *d, struct json *to, const char *name, struct slice value);

/* The json_size members of an object, sorted by key. The caller frees the array. */
struct sorted_member {
    struct slice key;
    const struct json *value;
};
struct sorted_member *members_sorted(const struct json *object);

bool list_allows(const struct json *list, struct slice text); /* it has the string, or "*" */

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

/* The same for borrowed strings. Zero-initialised is empty. */
struct names {
    struct slice few[LOOKUP_FEW];
    size_t count;
    struct map many;
};
bool names_add(struct names *n, struct slice name); /* false: it is there */
bool names_have(const struct names *n, struct slice name);
void names_release(struct names *n);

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
