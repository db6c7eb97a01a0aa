/* Limits and defaults of an installed cluster's settings, with durations in seconds, and the text of kubeconfigs.
 * The commands and keelson_plan.c share them. */
#ifndef TOOLS_KEELSON_SETTINGS_H
#define TOOLS_KEELSON_SETTINGS_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"

#define CERTIFICATE_S_MIN 60
#define CERTIFICATE_S_MAX (10 * 365 * 86400) /* the validity of the CAs */
#define CERTIFICATE_S_DEFAULT (365 * 86400)
#define BACKUP_S_MIN 10
#define BACKUP_S_MAX (365 * 86400)
#define BACKUP_S_DEFAULT (6 * 3600)

#define POD_NETWORK_DEFAULT "auto"
#define POD_NETWORK_IPV6 "routes" /* tunnels need IPv4 addresses */
#define POD_NETWORK_HELP                                                                                               \
    "how pods reach other hosts: auto (routes within a subnet, VXLAN otherwise), routes, vxlan, wireguard, or none "   \
    "(use /etc/cni/net.d); must be the same on all hosts"

#define ROTATION_KEYS "keelson/exchange/" /* store prefix through which a witness takes part in a CA rotation */

/* --- keelson_plan.c --- */
bool pod_network_is(const char *text); /* true for a valid mode */
struct kubeconfig {
    const char *endpoint, *user; /* endpoint: HOST:PORT */
    struct slice ca, certificate, key;
};
void plan_kubeconfig(const struct kubeconfig *k, struct buf *out);

#endif
