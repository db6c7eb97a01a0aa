/* The kinds of a CRD, for the registry: one row like those of kinds.h for each version. Pure. */
#ifndef APISERVER_CUSTOM_KINDS_H
#define APISERVER_CUSTOM_KINDS_H

#include "apiserver/fields/kind.h"
#include "common/base.h"
#include "common/encoding/json.h"
#include "common/mem.h"

struct custom_kind {
    struct kind kind;
    bool served;
};

/* Reference-counted. It owns its parts. */
struct custom_kinds {
    unsigned references;
    bool is_unlisted; /* the CRD is not established: its objects are served, but discovery omits them */
    struct arena arena;
    struct json_doc *doc; /* memory for the webhook's clientConfig; NULL: there is none */
    size_t stored, count; /* stored: index of the storage version */
    struct custom_kind list[];
};

/* NULL if the CRD has no storage version. */
struct custom_kinds *custom_kinds_new(const struct json *definition);
struct custom_kinds *custom_kinds_ref(struct custom_kinds *k);
void custom_kinds_unref(struct custom_kinds *k); /* accepts NULL */

/* As strcmp, with the preferred version first: v10, v2, v1, v11beta2, v3beta1, v12alpha1, then other names
 * alphabetically. */
int custom_version_order(const char *a, const char *b);

#endif
