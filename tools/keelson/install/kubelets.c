/* What commands say about kubelets; see kubelets.h. */
#include "common/base.h"
#include "tools/keelson/install/kubelets.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/pki_csr.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "common/kube/config_file.h"
#include "tools/keelson/install/install.h"

#define KUBELET_KUBECONFIG "/etc/kubernetes/kubelet.conf"
#define EXPIRY_WARNING_S (30 * 86400)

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
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    (void)api_request(a, "GET", "/api/v1/nodes?limit=5000", NULL, d, &list, &(struct err){0}); /* it is only advice */
    const bool applies = !c->trial && kubelets_exist(json_get(list, "items"));
    json_doc_free(d);

    if (applies && install_is_founder(c))
        (void)printf("note: do not run keelson join on a node with a kubelet. It returns once the server in "
                     "its " KUBELET_KUBECONFIG " leads to a current master: " AFTER_THE_MOVE "\n");
    if (applies && plan_tunnels_to_pods(c) && !kubelet_is_here())
        (void)printf("warning: this master is no Node, so it reaches webhooks only if it has routes to the pods. Run "
                     "kubeadm join here, without --control-plane: " AFTER_THE_MOVE "\n");
}

void kubelets_advise_on_leaving(const struct cluster *c)
{
    struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    char own[80];
    plan_api_address(&c->members[0], own, sizeof own);
    (void)config_file_read(d, KUBELET_KUBECONFIG, &config, NULL); /* most masters have none */

    if (slice_has_suffix(json_string_at(json_element(json_get(config, "clusters"), 0), "cluster.server"),
                         slice_str(own)))
        (void)printf("warning: this host's kubelet uses the API at %s. Unless a master returns here, put the cluster's "
                     "address into " KUBELET_KUBECONFIG ", and restart the kubelet\n",
                     own);
    json_doc_free(d);
}

void kubelets_warn_of_expiry(const struct cluster *c)
{
    struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    struct buf pem = {0};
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
    buf_release(&pem);
    json_doc_free(d);
}
