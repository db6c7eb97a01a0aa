/* Enforces NetworkPolicies on this node; netproxy.c owns it. While any policy exists, it watches all pods and
 * namespaces of the cluster, because any pod may be a peer. */
#ifndef NETPROXY_POLICY_GUARD_H
#define NETPROXY_POLICY_GUARD_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "netproxy/services/backend.h"

struct guard;

/* `backends` has one for each IP family of pods; they must outlive the guard. The name is copied. */
struct guard *guard_new(struct env *env, struct kube_client *client, struct backend *const *backends, size_t count,
                        const char *node_name);
/* Rewrites the tables if another program has changed them, and then returns true. */
bool guard_repair(struct guard *g);
const char *guard_problem(const struct guard *g); /* why the policies are not enforced, or NULL */
void guard_metrics(const struct guard *g, struct buf *out);
/* The rules stay in the kernel, like those of Services. */
void guard_close(struct guard *g, void (*closed)(void *arg), void *arg);

#endif
