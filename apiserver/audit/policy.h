/* Kubernetes' audit Policy (--audit-policy-file), for audit.c. The first matching rule sets a request's level. Pure. */
#ifndef APISERVER_AUDIT_POLICY_H
#define APISERVER_AUDIT_POLICY_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

struct audit_policy;

enum audit_level { AUDIT_NONE, AUDIT_METADATA, AUDIT_REQUEST, AUDIT_RESPONSE };
enum audit_stage { AUDIT_RECEIVED, AUDIT_STARTED, AUDIT_COMPLETE, AUDIT_PANIC, AUDIT_STAGES };
extern const char *const audit_level_names[], *const audit_stage_names[AUDIT_STAGES];

struct audit_choice {
    enum audit_level level;
    bool omitted[AUDIT_STAGES];
    bool omits_managed; /* metadata.managedFields of objects */
};

/* ERR_BAD_REQUEST names the rule and what is wrong. */
int audit_policy_parse(struct slice yaml, struct audit_policy **ret, struct err *reterr);
void audit_policy_free(struct audit_policy *p); /* accepts NULL */

/* `u` is NULL for an unauthenticated request. If no rule matches, nothing is logged. */
struct audit_choice audit_policy_choose(const struct audit_policy *p, const struct user *u, const struct attributes *a);

#endif
