/* ValidatingAdmissionPolicy: CEL rules that bindings apply to requests. write/write_review.c calls this. */
#ifndef APISERVER_ADMISSION_POLICY_H
#define APISERVER_ADMISSION_POLICY_H

#include "apiserver/verbs/admission/review.h"

#define STATIC_SUFFIX ".static.k8s.io" /* ends the names in static manifests */

/* Refuses a new object of the API with that suffix, whatever plugins are enabled. */
int admission_reserved_name(const struct admission *a, struct failure *f);
/* Compiles the expressions of a policy or webhook configuration. */
void admission_check_expressions(struct check *c, const struct kind *k, const struct json *object);

/* Returns 0 or the first denial. Adds warnings to `notes` (may be NULL) and audit annotations to `remarks`.
 * The result is void if versions_wait is true afterwards. */
int admission_policies(const struct review *q, struct strict *notes, const struct remarks *remarks, struct failure *f);

#endif
