/* Reduces JSON text to the fields that a table lists, for caches that keep a little of many objects. The result has the
 * object's shape. In sanitized builds, a lookup of a field that the table does not list is a failed assertion. */
#ifndef COMMON_KUBE_CLIENT_REDUCE_H
#define COMMON_KUBE_CLIENT_REDUCE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

struct reduce_source; /* the object or element that is being reduced */
struct compressor;
struct object;

/* Traits of a source. A table defines its own in the lower bits, and nested tables inherit those. */
#define REDUCE_DROP (1u << 31)  /* the element is left out */
#define REDUCE_WHOLE (1u << 30) /* it is kept whole, except for managedFields */
#define REDUCE_NEVER (1u << 29) /* no source has it: for a field that only the table's own functions read */

/* Fields with the same parent are adjacent. A list or map of which nothing is kept is left out. */
struct reduce_field {
    const char *path;           /* "spec.nodeName" */
    unsigned when;              /* it is kept if the source has one of these traits; 0: always */
    unsigned whole;             /* with one of these, `of` does not apply */
    const struct reduction *of; /* reduces the value, or each element of a list */
    const char *const *keys;    /* for a map: those to keep, ended by NULL */
    void (*write)(const struct reduce_source *s, struct slice value, struct buf *out); /* appends another value */
};

struct reduction {
    const struct reduce_field *fields;
    size_t count;
    const char *kind;                                  /* written with the apiVersion "v1"; NULL: neither is kept */
    unsigned (*traits)(const struct reduce_source *s); /* may be NULL */
};

#define REDUCE_FIELDS(array) .fields = (array), .count = ARRAY_LEN(array)
/* clang-format off */
#define REDUCE_IDENTITY \
    {.path = "metadata.name"}, {.path = "metadata.namespace"}, {.path = "metadata.uid"}, {.path = "metadata.resourceVersion"}
/* clang-format on */

/* False: the text is no object. It is then appended as it is, so that its reader reports the error. */
bool reduce_write(const struct reduction *d, struct slice json, struct buf *out);
/* Also returns the JSON text of each of the table's fields. False: the text is no object, and nothing is appended. */
bool reduce_write_picking(const struct reduction *d, struct slice json, struct slice *ret_values, struct buf *out);
/* The JSON text of a field in the source's table; empty: absent. */
struct slice reduce_value(const struct reduce_source *s, const char *path);
bool reduce_contains(const struct reduce_source *s, const char *path, const char *text);
bool reduce_inherits(const struct reduce_source *s, unsigned trait); /* from an enclosing source */

/* object_new of what `reduce` keeps. If that is NULL, it keeps all but managedFields. `scratch` is overwritten. */
int reduce_object(void (*reduce)(struct slice json, struct buf *out), struct slice json, struct buf *scratch,
                  struct object **ret, struct err *reterr);
/* The same for an object that is needed whole, but seldom. It keeps what `outline` does, and all but managedFields
 * compressed, for object_tree and object_text. An object that compresses badly is kept as it is. */
int outline_object(void (*outline)(struct slice json, struct buf *out), struct compressor *c, struct slice json,
                   struct buf *scratch, struct object **ret, struct err *reterr);

#endif
