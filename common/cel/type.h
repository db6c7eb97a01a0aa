/* CEL's types, as variables declare them, the checker infers them and type() returns them. They are immutable, and
 * static or in an arena. Types are compared by structure, not by address. */
#ifndef COMMON_CEL_TYPE_H
#define COMMON_CEL_TYPE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/mem.h"

enum cel_kind {
    CEL_DYN, /* types only: any value */
    CEL_ERROR,
    CEL_NULL,
    CEL_BOOL,
    CEL_INT,
    CEL_UINT,
    CEL_DOUBLE,
    CEL_STRING,
    CEL_BYTES,
    CEL_LIST,
    CEL_MAP,
    CEL_DURATION,
    CEL_TIMESTAMP,
    CEL_TYPE,
    CEL_OPTIONAL,
    CEL_OPAQUE,  /* a type of a library or the caller, identified by name */
    CEL_OBJECT,  /* types only: a JSON object with declared members */
    CEL_UNKNOWN, /* types only: not inferred yet; `number` identifies it */
};

struct cel_type;

/* A member of an object. Its name in expressions differs from its JSON key if the key is not an identifier. */
struct cel_field {
    const char *name;
    const char *key; /* NULL: the same */
    const struct cel_type *type;
};

#define CEL_PARAMETERS_MAX 3

struct cel_type {
    enum cel_kind kind;
    const char *name;                                      /* for objects and opaque types */
    const struct cel_type *parameters[CEL_PARAMETERS_MAX]; /* a list's element type; a map's key and value types */
    const struct cel_field *fields;
    size_t fields_count;
    bool open;                    /* for an object: every field exists, and is dyn */
    bool omits_nulls;             /* for an object: a member that is null counts as absent */
    bool unordered;               /* for a list: it is a set, or has keys */
    const char *const *list_keys; /* the fields that identify its elements, NULL-terminated; NULL: none */
    unsigned number;
    uint64_t size_max;  /* the largest cel_size that the schema allows; 0 if not applicable */
    uint64_t bytes_min; /* size of the shortest value as JSON */
};

/* The type of a kind. The parameters of lists, maps, optionals and types are dyn. */
const struct cel_type *cel_type_plain(enum cel_kind kind);
const struct cel_type *cel_type_list(struct arena *arena, const struct cel_type *element);
const struct cel_type *cel_type_map(struct arena *arena, const struct cel_type *key, const struct cel_type *value);
const struct cel_type *cel_type_optional(struct arena *arena, const struct cel_type *inside);

/* Reads a type such as "map(string, list(int))" from the front of `*text`, as cel_type_print writes it. A single
 * capital letter is a type parameter. It resolves to its entry in `letters`, which `fresh` creates if it is missing;
 * without `fresh` it is dyn. An unknown name is an opaque type. NULL if the text is not a type or is nested too
 * deeply. */
struct cel_type_letters {
    const struct cel_type *(*fresh)(void *arg);
    void *arg;
    const struct cel_type *letters[26];
};
const struct cel_type *cel_type_parse(struct arena *arena, struct slice *text, struct cel_type_letters *letters);

const struct cel_field *cel_type_field(const struct cel_type *object, struct slice name); /* NULL: none */
bool cel_type_equal(const struct cel_type *a, const struct cel_type *b);
void cel_type_print(const struct cel_type *t, struct buf *out); /* as the checker's messages name it */
const char *cel_type_name(const struct cel_type *t);            /* as string(type(x)) gives it: without parameters */
/* The type with that name, in `*ret`; false: there is none. */
bool cel_type_named(struct slice name, const struct cel_type **ret);

#endif
