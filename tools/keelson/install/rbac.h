/* How permissions.c and kubeadm.c write roles and bindings, in YAML. */
#ifndef TOOLS_KEELSON_INSTALL_RBAC_H
#define TOOLS_KEELSON_INSTALL_RBAC_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

#define RBAC "/apis/rbac.authorization.k8s.io/v1/"
#define BINDINGS RBAC "clusterrolebindings"
#define SYSTEM_BINDINGS RBAC "namespaces/kube-system/rolebindings"

#define BINDING(name, kind, role, subjects)                                                                            \
    "{metadata: {name: '" name "'}, subjects: [" subjects "], roleRef: {kind: " kind ", name: '" role "'}}"
#define GROUP(name) "{kind: Group, name: '" name "'}"

struct json *object_of(struct json_doc *d, const char *yaml); /* `yaml` must be valid */
int kubeadm_publish(struct api *a, const struct cluster *c, struct err *reterr);

#endif
