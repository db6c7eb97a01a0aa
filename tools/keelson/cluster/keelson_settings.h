/* What an installed cluster was told about its certificates and backups, in seconds; and kubeconfigs. */
#ifndef TOOLS_KEELSON_SETTINGS_H
#define TOOLS_KEELSON_SETTINGS_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"

#define CERTIFICATE_S_MIN 60
#define CERTIFICATE_S_MAX (10 * 365 * 86400) /* as long as the authorities are */
#define CERTIFICATE_S_DEFAULT (365 * 86400)
#define BACKUP_S_MIN 10
#define BACKUP_S_MAX (365 * 86400)
#define BACKUP_S_DEFAULT (6 * 3600)

#define POD_NETWORK_DEFAULT "auto"
#define POD_NETWORK_IPV6 "routes" /* tunnels are between addresses of IPv4 */
#define POD_NETWORK_HELP                                                                                               \
    "how pods reach other hosts: auto (routes within a subnet, VXLAN otherwise), routes, vxlan, wireguard, or none "   \
    "(use /etc/cni/net.d); must be the same on all hosts"

#define ROTATION_KEYS "keelson/exchange/" /* store prefix through which a witness takes part in a CA rotation */

/* --- keelson_plan.c --- */
bool pod_network_is(const char *text); /* one that there is */
struct kubeconfig {
    const char *endpoint, *user; /* endpoint: HOST:PORT */
    struct slice ca, certificate, key;
};
void plan_kubeconfig(const struct kubeconfig *k, struct buf *out);

#endif
