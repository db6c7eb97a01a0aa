/* The kinds that extend or configure the API, for the table in kinds.c, and the types and hooks that they share. */
#ifndef APISERVER_KINDS_EXTENSION_EXTENSION_H
#define APISERVER_KINDS_EXTENSION_EXTENSION_H

#include "apiserver/fields/kind.h"

extern const struct kind kind_apiservice, kind_customresourcedefinition, kind_flowschema, kind_mutatingadmissionpolicy,
    kind_mutatingadmissionpolicybinding, kind_mutatingwebhookconfiguration, kind_prioritylevelconfiguration,
    kind_storageversionmigration, kind_validatingadmissionpolicy, kind_validatingadmissionpolicybinding,
    kind_validatingwebhookconfiguration;

/* jsonschema_types.c */
extern const struct type type_json_schema_props;
/* Checks that every value has a type. `place` ends the message: "at the root". */
void check_structural(struct check *c, const struct json *v, const char *place);

/* webhook_types.c */
extern const struct type type_webhook_client_config, type_match_condition, type_rule_with_operations,
    type_match_resources;
extern const char *const failure_policies[], *const match_policies[], *const side_effects[], *const api_extensions[];
extern const struct field fields_webhook_service[];
extern const struct column webhook_columns[];
void check_match_conditions(struct check *c, const struct json *v);
void check_review_versions(struct check *c, const struct json *v);
void check_webhook_name(struct check *c, const struct json *v);
void check_webhook_timeout(struct check *c, const struct json *v);
void webhook_row(const struct json *o, const struct column_now *now, struct cells *out);

#endif
