/* The variable `authorizer`, through which an expression checks a user's permissions. The caller supplies the
 * function that decides. */
#ifndef COMMON_CEL_AUTHORIZER_H
#define COMMON_CEL_AUTHORIZER_H

#include "common/cel/value.h"

/* The access to check. Parts that the expression does not name are empty. */
struct cel_access {
    struct slice account_namespace, account_name; /* for a service account; empty: the user of the request */
    struct slice path;                            /* for a non-resource request */
    struct slice group, resource, subresource, namespace, name;
    struct slice field_selector, label_selector; /* as written */
    struct slice verb;
};

/* Texts are copied and may be NULL. */
struct cel_decision {
    bool allowed;
    const char *reason;
    const char *error; /* the check itself failed */
};

struct cel_authorizer {
    void (*decide)(void *impl, const struct cel_access *access, struct cel_decision *ret);
    void *impl;
};

/* Values for the variables `authorizer` and `authorizer.requestResource`. Their types are
 * "kubernetes.authorization.Authorizer" and "….ResourceCheck" (cel_type_named). The authorizer and the texts of
 * `access` must outlive the run. */
struct cel_value cel_authorizer_value(struct cel_run *r, const struct cel_authorizer *authorizer);
struct cel_value cel_resource_check_value(struct cel_run *r, const struct cel_authorizer *authorizer,
                                          const struct cel_access *access);

#endif
