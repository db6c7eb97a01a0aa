/* Types of custom resources, made at run time of the schemas in their definitions (apiextensions.k8s.io/v1,
 * openAPIV3Schema). To the engine such a type is one like the others (kind.h): it reads, fills and judges objects by
 * rules of its own (struct type_rules), and its table says who may own what. Pure. */
#ifndef APISERVER_CUSTOM_CUSTOM_H
#define APISERVER_CUSTOM_CUSTOM_H

#include "apiserver/fields/check.h"
#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/encoding/json.h"

struct custom_options {
    const char *group, *version, *kind; /* copied */
    const struct type *metadata;        /* ObjectMeta; outlives the type */
    const struct json *schema;          /* copied; NULL: everything is kept and nothing judged */
};

/* `schema` was found good by custom_schema_check, or is of an older release: what is wrong in it has no effect. */
struct type *custom_type_new(const struct custom_options *o);
void custom_type_free(struct type *t); /* NULL is fine */

/* What keeps a schema from being used, beyond what its own type says of it: no types, rules that do not compile,
 * defaults that it refuses. Errors stand at the place where `c` is. */
void custom_schema_check(struct check *c, const struct json *schema);

#endif
