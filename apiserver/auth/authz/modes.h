/* The authorization modes, in the order of --authorization-mode. The first one with an opinion decides. authz.c
 * calls this. */
#ifndef APISERVER_MODES_H
#define APISERVER_MODES_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

/* Parses a list such as "Node,RBAC", which is also the default for NULL. ERR_BAD_REQUEST with Kubernetes' message
 * for an unknown or duplicate mode, or an empty list. */
int modes_parse(const char *text, struct modes *ret, struct err *reterr);
bool modes_have(const struct modes *m, const char *name);

/* `r` gets the reasons, and the caller releases it. DECISION_LATER: u->asked->missing has to arrive first. */
enum decision modes_decide(const struct authorizer *z, const struct user *u, const struct attributes *a,
                           struct ruling *r);

#endif
