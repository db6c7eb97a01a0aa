/* The objects that `kubeadm join` reads and the permissions that its tokens need, so that Kubernetes' own kubelet can
 * join as a node. permissions_publish calls it. */
#include "common/base.h"
#include "tools/keelson/install/keelson_identities.h"
#include "tools/keelson/install/keelson_rbac.h"

#include "common/kube/version.h"
#include "common/mem.h"

#define CONFIGMAPS "/api/v1/namespaces/kube-system/configmaps"
#define TOKENS GROUP("system:bootstrappers:kubeadm:default-node-token")
#define CERTIFICATE_REQUESTS "system:certificates.k8s.io:certificatesigningrequests"

/* In YAML. Only an administrator can create a token in this group. */
static const struct {
    const char *path, *object;
} permissions[] = {
    {BINDINGS, BINDING("kubeadm:kubelet-bootstrap", "ClusterRole", "system:node-bootstrapper", TOKENS)},
    {BINDINGS,
     BINDING("kubeadm:node-autoapprove-bootstrap", "ClusterRole", CERTIFICATE_REQUESTS ":nodeclient", TOKENS)},
    {RBAC "clusterroles",
     "{metadata: {name: 'kubeadm:get-nodes'}, rules: [{apiGroups: [''], resources: [nodes], verbs: [get]}]}"},
    {BINDINGS, BINDING("kubeadm:get-nodes", "ClusterRole", "kubeadm:get-nodes", TOKENS)},
    {RBAC "namespaces/kube-system/roles",
     "{metadata: {name: 'keelson:kubeadm-join'}, rules: [{apiGroups: [''], resources: [configmaps], "
     "resourceNames: [kubeadm-config, kubelet-config], verbs: [get]}]}"},
    {SYSTEM_BINDINGS,
     BINDING("keelson:kubeadm-join", "Role", "keelson:kubeadm-join", TOKENS "," GROUP("system:nodes"))},
};

/* Takes ownership of `text`. An existing ConfigMap stays as it is, because administrators edit both. */
static int make_map(struct api *a, const char *name, const char *key, char *text, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *map = json_new_object(d);
    struct buf body = {0};
    json_set_str(d, json_ensure_object(d, map, "metadata"), "name", name);
    json_set_str(d, json_ensure_object(d, map, "data"), key, text);
    json_print(map, &body);
    const int rv = api_make(a, CONFIGMAPS, body.data, reterr);
    buf_release(&body);
    json_doc_free(d);
    mem_free(text);
    return rv;
}

int kubeadm_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    char dns[IP_TEXT_MAX];
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(permissions); i++)
        rv = api_ensure(a, permissions[i].path, object_of(d, permissions[i].object), reterr);
    json_doc_free(d);
    if (rv == 0)
        rv = make_map(a, "kubeadm-config", "ClusterConfiguration",
                      mem_printf("apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
                                 "kubernetesVersion: " KUBE_PLAIN_VERSION "\nproxy: {disabled: true}\n"),
                      reterr);
    if (rv == 0) /* kubeadm's own defaults, but API servers verify a kubelet's certificate, so the CA must sign it */
        rv = make_map(a, "kubelet-config", "kubelet",
                      mem_printf("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
                                 "clusterDNS: ['%s']\nclusterDomain: '%s'\nserverTLSBootstrap: true\n"
                                 "authentication: {x509: {clientCAFile: /etc/kubernetes/pki/ca.crt}}\n"
                                 "cgroupDriver: systemd\nhealthzBindAddress: 127.0.0.1\nhealthzPort: 10248\n"
                                 "rotateCertificates: true\nstaticPodPath: /etc/kubernetes/manifests\n",
                                 plan_service_address(c, SERVICE_DNS, dns), plan_domain(c)),
                      reterr);
    return rv;
}
