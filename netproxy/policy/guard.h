/* Network policies in force on this node. Pods and namespaces are watched, in all of the cluster, while there are
 * policies: any pod may be the other side of a connection. */
#ifndef NETPROXY_POLICY_GUARD_H
#define NETPROXY_POLICY_GUARD_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "netproxy/services/backend.h"

struct guard;

/* `backends`: one of each family that pods have; they outlive it. The name is copied. */
struct guard *guard_new(struct env *env, struct kube_client *client, struct backend *const *backends, size_t count,
                        const char *node_name);
/* Writes its tables again if another program has damaged them; true then. */
bool guard_repair(struct guard *g);
void guard_metrics(const struct guard *g, struct buf *out);
/* The rules stay, as those of services do. */
void guard_close(struct guard *g, void (*closed)(void *arg), void *arg);

#endif
