/* Reads Kubernetes' AuthorizationConfiguration (--authorization-config): the authorizers in their order, with the
 * settings of each webhook. settings.c calls this at the start, and servers.c when the file changes. */
#ifndef APISERVER_AUTHORIZATION_CONFIG_H
#define APISERVER_AUTHORIZATION_CONFIG_H

#include "apiserver/auth/authz/authz.h"
#include "common/base.h"
#include "common/err.h"

/* Also reads the webhooks' kubeconfig files. An error names the file and the field. The caller calls modes_release. */
int authorization_config_read(const char *file, struct modes *ret, struct err *reterr);

#endif
