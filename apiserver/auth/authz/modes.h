/* The authorization modes, in the order in which --authorization-mode names them: the first that has an opinion
 * decides. */
#ifndef APISERVER_MODES_H
#define APISERVER_MODES_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

/* "Node,RBAC"; NULL: these two. ERR_BAD_REQUEST with Kubernetes' text: unknown, named twice, none. */
int modes_parse(const char *text, struct modes *ret, struct err *reterr);
bool modes_have(const struct modes *m, const char *name);

/* What `u` may do: `r` gets the reasons, and is released by the caller. DECISION_LATER: u->asked->missing has to come
 * first. */
enum decision modes_decide(const struct authorizer *z, const struct user *u, const struct attributes *a,
                           struct ruling *r);

#endif
