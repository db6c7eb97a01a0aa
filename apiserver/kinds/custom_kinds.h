/* The kinds that a definition of a custom resource makes: rows like those of kinds.h, one for each version. Pure. */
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

/* Counted; its parts live as long. */
struct custom_kinds {
    unsigned references;
    struct arena arena;
    struct json_doc *doc; /* of the webhook's clientConfig; NULL: there is none */
    size_t stored, count; /* stored: index of the version that objects are kept in */
    struct custom_kind list[];
};

/* NULL: nothing that could be served (no version is stored). */
struct custom_kinds *custom_kinds_new(const struct json *definition);
struct custom_kinds *custom_kinds_ref(struct custom_kinds *k);
void custom_kinds_unref(struct custom_kinds *k); /* NULL is fine */

/* As strcmp, the better version first: v10, v2, v1, v11beta2, v3beta1, v12alpha1, and then the others by their names.
 */
int custom_version_order(const char *a, const char *b);

#endif
