/* What the files openapi*.c share. Private to them. */
#ifndef APISERVER_OPENAPI_PARTS_H
#define APISERVER_OPENAPI_PARTS_H

#include "apiserver/discovery/openapi.h"
#include "apiserver/discovery/openapi_names.h"
#include "common/map.h"

struct openapi {
    struct json_doc *d;
    const struct published_types *types;
    bool v3; /* else 2.0 */
    bool *used; /* by the types' places */
    struct json *schemas;
    struct map built_in; /* the names in `schemas` that no CRD has chosen */
};

/* {"$ref": …} of a type, whose schema and all that it needs is added to `schemas`. */
struct json *openapi_reference(struct openapi *o, const struct published *p);
struct json *openapi_reference_named(struct openapi *o, const char *name);
/* The same for the list of a kind, for Status, and for the body of a patch. */
struct json *openapi_list_reference(struct openapi *o, const struct kind *k);
struct json *openapi_status_reference(struct openapi *o);
struct json *openapi_patch_reference(struct openapi *o);
struct json *openapi_gvk(struct openapi *o, const char *group, const char *version, const char *kind);

/* openapi_paths.c: the paths of one kind into `paths`. */
void openapi_paths(struct openapi *o, const struct kind *k, struct json *paths);

#endif
