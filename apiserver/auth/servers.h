/* The runtime state of authentication and authorization: the modes and the clients of remote servers. It follows the
 * two configuration files. apiserver.c creates and closes it. */
#ifndef APISERVER_SERVERS_H
#define APISERVER_SERVERS_H

#include "common/base.h"

struct apiserver;
struct auth_settings;
struct authentication;
struct oidc;

void auth_make(struct apiserver *a, const struct auth_settings *s); /* `s` NULL: the defaults */
void auth_close(struct apiserver *a);                               /* a->finish runs when no call is in flight */
bool auth_open(const struct apiserver *a);
bool auth_is_current(const struct apiserver *a); /* no change of either file is pending or was refused */
void auth_free(struct apiserver *a);

/* What is in use now, until the next event-loop iteration. There is a client for each of its issuers. */
const struct authentication *auth_authentication(const struct apiserver *a);
struct oidc *auth_issuer(const struct apiserver *a, size_t index);

#endif
