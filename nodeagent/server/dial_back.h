/* The node's side of reverse tunnels (common/kube/reverse_tunnel.h). It waits for the API servers' dial requests, and
 * joins a new connection to the agent's own port for each. */
#ifndef NODEAGENT_SERVER_DIAL_BACK_H
#define NODEAGENT_SERVER_DIAL_BACK_H

#include "common/base.h"

struct dial_back;
struct kube_client;
struct tls;

struct dial_back_options {
    struct kube_client *client;
    struct tls *tls;    /* the client's; a reference is taken */
    const char *node;   /* copied, like `listen` */
    const char *listen; /* the numeric "host:port" of the agent's server */
};

struct dial_back *dial_back_new(const struct dial_back_options *o);
void dial_back_close(struct dial_back *b, void (*closed)(void *arg), void *arg); /* `b` may be NULL */

#endif
