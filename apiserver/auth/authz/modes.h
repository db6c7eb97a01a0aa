/* The authorization modes, in the order of --authorization-mode or --authorization-config. The first one with an
 * opinion decides. authz.c calls this. */
#ifndef APISERVER_MODES_H
#define APISERVER_MODES_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

/* Parses a list such as "Node,RBAC", which is also the default for NULL. ERR_BAD_REQUEST with Kubernetes' message
 * for an unknown or duplicate mode, or an empty list. */
int modes_parse(const char *text, struct modes *ret, struct err *reterr);
/* Appends a mode. A Webhook gets empty settings, which the caller fills in. NULL: no such type, or too many modes. */
struct mode *modes_add(struct modes *m, struct slice type);
void modes_release(struct modes *m);
bool modes_have(const struct modes *m, const char *name);
/* A type other than Webhook that only one of the two has, or NULL. */
const char *modes_difference(const struct modes *a, const struct modes *b);

/* `r` gets the reasons, and the caller releases it. DECISION_LATER: u->asked->missing has to arrive first. */
enum decision modes_decide(const struct authorizer *z, const struct user *u, const struct attributes *a,
                           struct ruling *r);

#endif
