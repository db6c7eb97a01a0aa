/* Types of custom resources, built at run time from the openAPIV3Schema of a CRD. The generic code (fields/kind.h)
 * uses them like built-in types. Decoding, defaulting and validation go through struct type_rules, and the field
 * table only describes ownership. Pure. Any number of threads may use a type at once. */
#ifndef APISERVER_CUSTOM_CUSTOM_H
#define APISERVER_CUSTOM_CUSTOM_H

#include "apiserver/fields/check.h"
#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/encoding/json.h"

#define SELECTABLE_FIELDS_MAX 8 /* as in Kubernetes */

struct custom_options {
    const char *group, *version, *kind; /* copied */
    const struct type *metadata;        /* ObjectMeta; outlives the type */
    const struct json *schema;          /* copied; NULL: all fields are kept and none is validated */
};

/* `schema` has passed custom_schema_check, or an older release stored it. Its invalid parts have no effect. */
struct type *custom_type_new(const struct custom_options *o);
void custom_type_free(struct type *t);            /* accepts NULL */
bool custom_may_have_rules(const struct type *t); /* false: validation runs no CEL. It does not parse the schema. */

/* Checks what the schema's own field table cannot: missing types, rules that do not compile, and invalid defaults.
 * Errors are reported at the current path of `c`. */
void custom_schema_check(struct check *c, const struct json *schema);
/* Appends a line for each rule that does not compile. Only an imported CRD can have one. */
void custom_skipped_rules(const struct json *schema, struct buf *out);
/* Checks a version's selectableFields against its schema, which may be NULL. */
void custom_selectable_check(struct check *c, const struct json *list, const struct json *schema);
/* Requires that a keyword of the schema has this value. `cause` ends the message. */
void custom_expect_word(struct check *c, const struct json *schema, const char *keyword, const char *value,
                        const char *cause);
bool custom_is_keyword(struct slice name); /* CEL reserves it */

bool custom_format_is_known(struct slice type, struct slice format); /* an unknown one validates nothing */

#endif
