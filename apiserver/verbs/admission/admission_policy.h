/* ValidatingAdmissionPolicy: CEL rules that bindings apply to requests. write/write_review.c calls this. */
#ifndef APISERVER_ADMISSION_POLICY_H
#define APISERVER_ADMISSION_POLICY_H

#include "apiserver/verbs/admission/review.h"

/* Returns 0 or the first denial. Adds warnings to `notes` (may be NULL) and audit annotations to `remarks`.
 * The result is void if versions_wait is true afterwards. */
int admission_policies(const struct review *q, struct strict *notes, const struct remarks *remarks, struct failure *f);

#endif
