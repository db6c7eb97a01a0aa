/* A cluster with kubelets, as after a move from kubeadm. Its pod network is an add-on, which reaches only Nodes, and
 * keelson manages none of its kubelets. The commands whose procedures differ there call this. */
#ifndef TOOLS_KEELSON_INSTALL_KUBELETS_H
#define TOOLS_KEELSON_INSTALL_KUBELETS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/settings/plan.h"

#define KUBEADM_ADMIN_KUBECONFIG "/etc/kubernetes/admin.conf"
#define AFTER_THE_MOVE "see \"After the move\" in docs/migrate.md"

bool kubelets_exist(const struct json *nodes); /* the items of a list */
bool kubelet_is_here(void);                    /* kubeadm has joined this host */

/* For a new or restored master: prints what it lacks, and what a restore asks of kubelets. `a` is an administrator. */
void kubelets_advise(struct api *a, const struct cluster *c);

/* For a master that leaves: kubeadm points a master's kubelet at that master's own API server. */
void kubelets_advise_on_leaving(const struct cluster *c);
void kubelets_warn_on_ending(void); /* for the last master, before it leaves */
/* Fails while this host's kubelet uses the API at the address that this master gives up. */
int kubelets_check_address(const struct cluster *c, const char *former, struct err *reterr);
/* Fails if a master's change of the settings replaces an add-on that a kubelet's pods need. */
int kubelets_check_network(const struct cluster *c, const struct cluster *wanted, struct err *reterr);
/* Prints a warning for each kubelet that is too old for keelson's own version of Kubernetes. */
void kubelets_warn_of_skew(const struct cluster *c);
/* Prints a warning if this master's admin.conf expires soon. Nothing renews it, and kube-vip may use it. */
void kubelets_warn_of_expiry(const struct cluster *c);

#endif
