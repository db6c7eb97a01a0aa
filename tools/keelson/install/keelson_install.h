/* What init and join do alike to a host. */
#ifndef TOOLS_KEELSON_INSTALL_H
#define TOOLS_KEELSON_INSTALL_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"
#include "tools/keelson/cluster/keelson_api.h"

struct install_options {
    const char *directory, *host, *address; /* host, address: NULL: as the machine says */
    const char *pod_network;                /* NULL: as usual, or as the masters say */
    bool master, node, witness;
    bool ipv6; /* of several addresses, one of IPv6 is meant */
};

/* Takes the folder and plans the host. 1: an earlier command has begun, or finished, and `c` is what it planned. */
int install_begin(const struct install_options *o, struct cluster *c, struct err *reterr);

/* /readyz is good a moment before the apiserver lists itself in the Service kubernetes, which joining hosts read. */
int install_await_masters(struct api *a, struct err *reterr);

/* The addresses of all masters, as the API tells them, into `apiservers`, and their stores' into `stores`. */
int install_learn_masters(struct api *a, struct cluster *c, struct err *reterr);

/* The Node, and the addresses that the controllers give its pods. */
int install_claim_pods(struct api *a, struct cluster *c, struct err *reterr);

/* Starts all processes of the host and waits until the master serves, the node is Ready, the witness votes. */
int install_start(struct cluster *c, struct err *reterr);

/* After the other masters were lost: starts this host so that it never uses them again, removes what joining hosts
 * learn of them, and waits until the API names only this master. */
int install_start_alone(struct cluster *c, struct err *reterr);

/* rsctl, when it only works on files here, must not look for the certificates of another cluster. */
void install_clear_rsctl_env(void);

/* Publishes what other hosts need to join, and prints what to type there. */
int install_finish(struct cluster *c, struct err *reterr);

/* Creates a token, and prints the `keelson join` command that uses it. `a` is an administrator. */
int install_print_join(struct api *a, const struct cluster *c, bool master, unsigned valid_s, struct err *reterr);
/* Where hosts that join find the cluster's authority, which `a` is an administrator of. */
int install_publish_ca(struct api *a, const struct cluster *c, struct err *reterr);

/* An administrator's connection to the master on this host. NULL: the certificate cannot be read. */
struct api *install_admin(const struct cluster *c, struct tls **ret_tls, struct err *reterr);

#endif
