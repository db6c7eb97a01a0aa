/* The authentication and authorization kinds, for the table in kinds.c, and the types and hooks that they share. */
#ifndef APISERVER_KINDS_AUTH_AUTH_H
#define APISERVER_KINDS_AUTH_AUTH_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_certificatesigningrequest, kind_clusterrole, kind_clusterrolebinding,
    kind_clustertrustbundle, kind_localsubjectaccessreview, kind_podcertificaterequest, kind_role, kind_rolebinding,
    kind_selfsubjectaccessreview, kind_selfsubjectreview, kind_selfsubjectrulesreview, kind_serviceaccount,
    kind_subjectaccessreview, kind_tokenrequest, kind_tokenreview;

/* access_types.c */
extern const struct type type_resource_attributes, type_non_resource_attributes, type_subject_access_review_status,
    type_subject_access_review_spec, type_user_info;
extern const struct field fields_access_review[]; /* shared by SubjectAccessReview and LocalSubjectAccessReview */

/* rbac_types.c */
extern const struct type type_policy_rule, type_role_ref, type_subject;
extern const struct field fields_any_role_binding[]; /* shared by RoleBinding and ClusterRoleBinding */
extern const struct column role_columns[], binding_columns[];
void check_policy_rules(struct check *c, const struct json *rules, bool namespaced);
void check_role_ref(struct check *c, const struct json *v, bool namespaced);
void check_role_ref_update(struct check *c, const struct json *object, const struct json *old);
void binding_row(const struct json *o, const struct column_now *now, struct cells *out);
void role_row(const struct json *o, const struct column_now *now, struct cells *out);

#endif
