/* The runtime state of authentication and authorization: the modes and the clients of remote servers. apiserver.c
 * calls these. */
#ifndef APISERVER_SERVERS_H
#define APISERVER_SERVERS_H

#include "common/base.h"

struct apiserver;
struct auth_settings;

void auth_make(struct apiserver *a, const struct auth_settings *s); /* `s` NULL: the defaults */
void auth_close(struct apiserver *a);                               /* a->finish runs when no call is in flight */
bool auth_open(const struct apiserver *a);
void auth_free(struct apiserver *a);

#endif
