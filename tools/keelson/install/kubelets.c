/* What commands say about kubelets; see kubelets.h. */
#include "common/base.h"
#include "tools/keelson/install/kubelets.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/pki_csr.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "common/kube/config_file.h"
#include "common/kube/version.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/state/files.h"

#define KUBELET_KUBECONFIG "/etc/kubernetes/kubelet.conf"
#define EXPIRY_WARNING_S (30 * 86400)
#define SKEW_MAX 3 /* the minor versions by which Kubernetes lets a kubelet be older than the API */

bool kubelets_exist(const struct json *nodes)
{
    for (struct json_iterator i = json_iterate(nodes); json_next(&i);)
        if (node_has_kubelet(i.value))
            return true;
    return false;
}

bool kubelet_is_here(void) { return access(KUBELET_KUBECONFIG, F_OK) == 0; }

/* Neither case is refused: kubeadm join needs the API, and routes to the pods serve as well as a Node. */
void kubelets_advise(struct api *a, const struct cluster *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    (void)api_request(a, "GET", "/api/v1/nodes?limit=5000", NULL, d, &list, &(struct err){0}); /* it is only advice */
    const bool applies = !c->host.trial && kubelets_exist(json_get(list, "items"));

    if (applies && install_is_founder(c))
        (void)printf("note: do not run keelson join on a node with a kubelet. It returns once the server in "
                     "its " KUBELET_KUBECONFIG " leads to a current master. Then restart that kubelet, or it may "
                     "ignore a pod that it has already finished: " AFTER_THE_MOVE "\n");
    if (applies && plan_tunnels_to_pods(c) && !kubelet_is_here())
        (void)printf("warning: this master is no Node, so it reaches webhooks only if it has routes to the pods. Run "
                     "kubeadm join here, without --control-plane: " AFTER_THE_MOVE "\n");
}

static bool kubelet_uses(const struct member *master)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    char own[80] = "//";
    plan_api_address(master, own + 2, sizeof own - 2);
    (void)config_file_read(d, KUBELET_KUBECONFIG, &config, NULL); /* most masters have none */

    return slice_has_suffix(json_string_at(json_element(json_get(config, "clusters"), 0), "cluster.server"),
                            slice_str(own));
}

void kubelets_advise_on_leaving(const struct cluster *c)
{
    char own[80];
    plan_api_address(&c->members[0], own, sizeof own);
    if (kubelet_uses(&c->members[0]))
        (void)printf("warning: this host's kubelet uses the API at %s. Unless a master returns here, put the cluster's "
                     "address into " KUBELET_KUBECONFIG ", and restart the kubelet\n",
                     own);
}

/* A question would stop the scripts that uninstall the last master. */
void kubelets_warn_on_ending(void)
{
    if (kubelet_is_here())
        (void)printf("warning: this is the only master, so the cluster ends for all Nodes. To bring it back, restore "
                     "its last backup: " AFTER_THE_MOVE "\n");
}

int kubelets_check_address(const struct cluster *c, const char *former, struct err *reterr)
{
    struct member master = c->members[0];
    (void)snprintf(master.address, sizeof master.address, "%s", former);
    if (!kubelet_uses(&master))
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "this host's kubelet uses the API at %s. Put the new address into " KUBELET_KUBECONFIG
                   " and into any --node-ip, restart the kubelet, and run this again: " AFTER_THE_MOVE,
                   former);
}

static int each_node(const struct cluster *c, int (*see)(void *arg, const struct json *node, struct err *why),
                     struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : api_each(a, "/api/v1/nodes?limit=500", see, NULL, reterr);
}

static int refuse_kubelet(UNUSED void *arg, const struct json *node, struct err *why)
{
    if (!node_has_kubelet(node))
        return 0;
    return err_set(why, ERR_CONFLICT,
                   "it does not serve the kubelet of %.*s. Replace all kubelets first: " AFTER_THE_MOVE,
                   SLICE_ARGS(json_string_at(node, "metadata.name")));
}

int kubelets_check_network(const struct cluster *c, const struct cluster *wanted, struct err *reterr)
{
    const bool replaces_add_on = strcmp(wanted->pod_network, "none") != 0 || (c->disable_dns && !wanted->disable_dns);
    if (!cluster_has_master(c) || strcmp(c->pod_network, "none") != 0 || !replaces_add_on)
        return 0;

    const int rv = each_node(c, refuse_kubelet, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "turn on keelson's pod network or DNS");
}

static int warn_of_skew(UNUSED void *arg, const struct json *node, UNUSED struct err *why)
{
    const struct slice version = json_string_at(node, "status.nodeInfo.kubeletVersion");
    if (slice_has_prefix(version, SLICE("v1.")) && strtol(version.data + 3, NULL, 10) < KUBE_MINOR_NUMBER - SKEW_MAX)
        (void)printf("warning: the kubelet of %.*s is %s, and may be at most %d versions behind 1." KUBE_MINOR
                     ": upgrade it, " AFTER_THE_MOVE "\n",
                     SLICE_ARGS(json_string_at(node, "metadata.name")), version.data, SKEW_MAX);
    return 0;
}

void kubelets_warn_of_skew(const struct cluster *c)
{
    struct err why;
    if (each_node(c, warn_of_skew, &why) != 0)
        (void)printf("warning: cannot check the versions of the kubelets: %s\n", why.message);
}

void kubelets_warn_of_expiry(const struct cluster *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    SCOPED(buf_release) struct buf pem = {0};
    int64_t until_s = 0;
    if (c->installed && cluster_has_master(c))
        (void)config_file_read(d, KUBEADM_ADMIN_KUBECONFIG, &config, NULL); /* most masters have none */

    const struct json *user = json_element(json_get(config, "users"), 0);
    if (base64_decode(json_string_at(user, "user.client-certificate-data"), &pem) == 0 && pem.size > 0 &&
        pki_certificate_until(buf_slice(&pem), &until_s, NULL) == 0 && until_s < time(NULL) + EXPIRY_WARNING_S) {
        char until[TIME_TEXT_MAX];
        time_format(until_s * 1000000, 0, until);
        (void)printf("warning: " KUBEADM_ADMIN_KUBECONFIG
                     " is valid only until %s: run kubeadm certs renew admin.conf, "
                     "and restart what uses it, such as kube-vip\n",
                     until);
    }
}
