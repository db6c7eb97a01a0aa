/* What a pod may ask of this node: pure. A setting that would change what the pod is (its rights, its isolation, its files)
 * keeps it waiting; one it can do without is told. Nothing is ignored in silence. */
#ifndef NODEAGENT_POD_SUPPORT_H
#define NODEAGENT_POD_SUPPORT_H

#include "nodeagent/pod/pod_spec.h"

/* Fills p->unsupported and p->unserved with the first setting of each sort, where they are still NULL. */
void pod_support_check(struct pod *p);


/* `allowed` is the value of --allowed-unsafe-sysctls, such as "net.core.somaxconn,kernel.msg*"; NULL: none. */
int pod_sysctls_allowlist_check(const char *allowed, struct err *reterr); /* ERR_BAD_REQUEST names the entry */
/* The reason why the pod cannot have its sysctls, in the kubelet's words, or NULL. */
const char *pod_sysctls_refusal(const struct pod *p, const char *allowed, struct arena *arena);

#endif
