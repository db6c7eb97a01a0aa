/* ValidatingAdmissionPolicy: rules that people write as expressions, bound to what they are for. */
#ifndef APISERVER_ADMISSION_POLICY_H
#define APISERVER_ADMISSION_POLICY_H

#include "apiserver/verbs/admission/review.h"

/* 0, or the first refusal; warnings are noted (`notes` may be NULL), and what is for the audit log is remarked. */
int admission_policies(const struct review *q, struct strict *notes, const struct remarks *remarks, struct failure *f);

#endif
