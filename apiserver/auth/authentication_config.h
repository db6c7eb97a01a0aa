/* --authentication-config: Kubernetes' AuthenticationConfiguration, as far as it names issuers by claims; CEL
 * expressions in it are refused. Also who may be anonymous. */
#ifndef APISERVER_AUTHENTICATION_CONFIG_H
#define APISERVER_AUTHENTICATION_CONFIG_H

#include "apiserver/auth/settings.h"
#include "common/base.h"
#include "common/err.h"

/* Adds to `s`, whose memory keeps the texts. ERR_BAD_REQUEST names the field; errors of text_file_read and tls_new. */
int authentication_config_read(const char *file, struct auth_settings *s, struct err *reterr);
int authentication_config_parse(struct slice yaml, struct auth_settings *s, struct err *reterr);

#endif
