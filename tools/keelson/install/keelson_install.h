/* The steps of installing a host, which init, join, recover, restore and upgrade share. */
#ifndef TOOLS_KEELSON_INSTALL_H
#define TOOLS_KEELSON_INSTALL_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"
#include "tools/keelson/cluster/keelson_api.h"

struct install_options {
    const char *directory, *host, *address; /* host and address: NULL to detect them */
    const char *pod_network;                /* NULL: the default, or the masters' setting */
    bool master, node, witness;
    bool ipv6; /* detect an IPv6 address */
};

/* Locks the directory and plans the host. Returns 1 if an earlier command started or finished the installation; `c`
 * is then its plan. */
int install_begin(const struct install_options *o, struct cluster *c, struct err *reterr);

/* /readyz succeeds shortly before the apiserver lists itself in the Service kubernetes, which joining hosts read. */
int install_await_masters(struct api *a, struct err *reterr);

/* Reads the masters' addresses from the API, and sets `apiservers` and `stores`. */
int install_learn_masters(struct api *a, struct cluster *c, struct err *reterr);

/* Creates the Node, and waits until the controllers have allocated its pod CIDR. */
int install_claim_pods(struct api *a, struct cluster *c, struct err *reterr);

/* Starts all processes of the host. Waits until its master is ready, its node is Ready, or its witness votes. */
int install_start(struct cluster *c, struct err *reterr);

/* After the other masters were lost: starts this host so that it never uses them again, removes what joining hosts
 * learn of them, and waits until the API names only this master. */
int install_start_alone(struct cluster *c, struct err *reterr);

/* Keeps rsctl from loading another cluster's certificates when it only works on local files. */
void install_clear_rsctl_env(void);

/* Publishes what other hosts need to join, and prints their join commands. */
int install_finish(struct cluster *c, struct err *reterr);

/* Creates a token, and prints the `keelson join` command that uses it. `a` is an administrator. */
int install_print_join(struct api *a, const struct cluster *c, bool master, unsigned valid_s, struct err *reterr);
/* Publishes the cluster's CA for joining hosts. `a` is an administrator. */
int install_publish_ca(struct api *a, const struct cluster *c, struct err *reterr);

/* An administrator's connection to the master on this host. NULL: the certificate cannot be read. */
struct api *install_admin(const struct cluster *c, struct tls **ret_tls, struct err *reterr);

#endif
