/* What the validating and the mutating admission policies, and their bindings, have in common. Private to these kinds. */
#ifndef APISERVER_KINDS_EXTENSION_POLICY_PARTS_H
#define APISERVER_KINDS_EXTENSION_POLICY_PARTS_H

#include "apiserver/fields/kind.h"

/* validatingadmissionpolicy.c */
extern const struct type type_param_kind, type_policy_variable;
void check_match_constraints(struct check *c, const struct json *spec);
void policy_row(const struct json *o, const struct column_now *now, struct cells *out);

/* validatingadmissionpolicybinding.c */
extern const struct type type_param_ref;
extern const struct column policy_binding_columns[];
void check_policy_name(struct check *c, const struct json *spec);
void policy_binding_row(const struct json *o, const struct column_now *now, struct cells *out);

/* mutatingadmissionpolicy.c: refuses the operation DELETE in a MatchResources. */
void check_mutating_rules(struct check *c, const struct json *match);

#endif
