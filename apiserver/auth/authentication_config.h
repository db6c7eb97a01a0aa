/* Reads Kubernetes' AuthenticationConfiguration (--authentication-config) for settings.c: OIDC issuers with claim
 * mappings, and anonymous access. CEL expressions are rejected. */
#ifndef APISERVER_AUTHENTICATION_CONFIG_H
#define APISERVER_AUTHENTICATION_CONFIG_H

#include "apiserver/auth/settings.h"
#include "common/base.h"
#include "common/err.h"

/* Adds to `s`, and allocates strings in its arena. ERR_BAD_REQUEST names the field; also the errors of
 * text_file_read and tls_new. */
int authentication_config_read(const char *file, struct auth_settings *s, struct err *reterr);
int authentication_config_parse(struct slice yaml, struct auth_settings *s, struct err *reterr);

#endif
