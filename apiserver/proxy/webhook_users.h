/* The credentials that the API server shows to admission webhooks: the users of one kubeconfig, each named after the
 * hosts that it is for. write/webhooks.c adds them to its calls. */
#ifndef APISERVER_WEBHOOK_USERS_H
#define APISERVER_WEBHOOK_USERS_H

#include "apiserver/proxy/webhook_server.h"

struct webhook_users;

/* An error names the file and the user. */
int webhook_users_read(const char *file, struct webhook_users **ret, struct err *reterr);
void webhook_users_free(struct webhook_users *u); /* accepts NULL */

/* Gives a found server the credentials for its host, if there are any. `u` may be NULL. Returns the errors of tls_new. */
int webhook_users_apply(struct webhook_users *u, struct webhook_server *s, struct err *reterr);

#endif
