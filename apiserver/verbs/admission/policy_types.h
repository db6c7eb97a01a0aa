/* Checks the expressions of a ValidatingAdmissionPolicy against the types of the kinds that it names, for its
 * status.typeChecking. cluster/policy_status.c calls it. Pure. */
#ifndef APISERVER_VERBS_ADMISSION_POLICY_TYPES_H
#define APISERVER_VERBS_ADMISSION_POLICY_TYPES_H

#include "apiserver/fields/kind.h"

/* The value of status.typeChecking for the policy's `spec`. `kinds` are the served ones, NULL-terminated. */
struct json *policy_types_check(struct json_doc *d, const struct json *spec, const struct kind *const *kinds);

#endif
