/* The netproxy and the ingress of an installed host have their own users, so that the node's credentials need no more
 * permissions than a kubelet's. So does a node's API load balancer, so that it does not hold the node's key.
 *
 * A node of an older release has only its own certificate. It lacks the label IDENTITIES_LABEL, and the masters bind
 * such nodes to the roles of their netproxy and ingress. A node that removes the label gains nothing: it holds those
 * credentials anyway.
 *
 *   no label ──▶ certificates issued ──▶ processes restarted ──▶ label ──▶ programs replaced ──▶ no label
 *
 * The last step prepares a rollback, which the older `keelson upgrade` cannot do. */
#ifndef TOOLS_KEELSON_INSTALL_IDENTITIES_H
#define TOOLS_KEELSON_INSTALL_IDENTITIES_H

#include "common/base.h"
#include "common/kube/host_names.h"
#include "tools/keelson/settings/plan.h"
#include "tools/keelson/api/api.h"

#define IDENTITIES_LABEL "keelson.io/own-credentials"

/* --- identities.c: every host --- */
/* Gets the certificates of a joining node, which is the user of `a`. Older masters issue none, which is no error. */
void identities_join(struct api *a, const struct cluster *c);
/* The same for a host that has joined. Sets `own_identities`. */
int identities_obtain(struct cluster *c, struct err *reterr);
int64_t identities_due_s(const struct cluster *c); /* the supervisor's task */
int identities_run(const struct cluster *c, struct err *reterr);

/* --- permissions.c: masters; `a` is an administrator --- */
int permissions_publish(struct api *a, const struct cluster *c, struct err *reterr);
/* Fails if admission refuses a dry run of its roles, bindings or ConfigMap. Other failures are left to that call. */
int permissions_try(struct api *a, struct err *reterr);
/* The supervisor's tasks: permissions_publish at its start, and then the bindings of older nodes. */
int64_t permissions_due_s(const struct cluster *c);
int permissions_publish_run(const struct cluster *c, struct err *reterr);
int permissions_follow_run(const struct cluster *c, struct err *reterr);

#endif
