/* Asks the API server on this process's host whether it has lost the store. If it has, while other API servers work, the
 * host's link is probably sick. A leader there can still renew its Lease through those, but does hardly any work. */
#ifndef COMMON_KUBE_CLIENT_OWN_SERVER_H
#define COMMON_KUBE_CLIENT_OWN_SERVER_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct own_server;

/* Reports with kube_client_set_cut_off to `client`, which must outlive it. `o` has only that server as its endpoint. */
struct own_server *own_server_new(struct kube_client *client, const struct kube_client_options *o);
void own_server_close(struct own_server *s, void (*closed)(void *arg), void *arg);

#endif
