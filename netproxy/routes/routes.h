/* Keeps the ways to the pods of other nodes as the Nodes and this machine's links have it (ways.h). Routes carry a
 * protocol number of their own, so that what an earlier proxy has left is known, and nobody else's is touched. */
#ifndef NETPROXY_ROUTES_ROUTES_H
#define NETPROXY_ROUTES_ROUTES_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "netproxy/routes/ways.h"

struct routes;

struct routes_options {
    struct env *env;
    struct kube_client *client;
    enum ways_mode mode;
    const char *cluster_cidr;   /* "10.244.0.0/16", or one network per family with ',' */
    const char *node_name;      /* of a node; else NULL */
    const char *master_address; /* of a master without pods, which has no Node; else NULL */
};

/* Texts are copied. */
struct routes *routes_new(const struct routes_options *o);
/* False until the kernel's routes have matched the Nodes once; appends the reason to `why`, which may be NULL. */
bool routes_ready(const struct routes *r, struct buf *why);
size_t routes_held(const struct routes *r);
size_t routes_tunnels(const struct routes *r); /* how many of them */
/* The routes stay, as the rules do. */
void routes_close(struct routes *r, void (*closed)(void *arg), void *arg);

#endif
