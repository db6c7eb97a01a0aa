/* The objects that `kubeadm join` reads and the permissions that its tokens need, so that Kubernetes' own kubelet can
 * join as a node. permissions_publish calls it. */
#include "common/base.h"
#include "tools/keelson/install/rbac.h"

#include "common/kube/version.h"
#include "common/mem.h"

#define CONFIGMAPS "/api/v1/namespaces/kube-system/configmaps"
#define ROLE_OF_KUBEADM_INIT RBAC "namespaces/kube-system/roles/kubeadm:nodes-kubeadm-config"
#define NO_PROXY "\nproxy: {disabled: true}\n"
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
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map = json_new_object(d);
    SCOPED(buf_release) struct buf body = {0};
    json_set_str(d, json_ensure_object(d, map, "metadata"), "name", name);
    json_set_str(d, json_ensure_object(d, map, "data"), key, text);
    json_print(map, &body);
    const int rv = api_make(a, CONFIGMAPS, body.data, reterr);
    mem_free(text);
    return rv;
}

/* Calico's operator searches the text for "podSubnet: RANGE", so it has block style and no quotes. */
static char *with_networking(const struct cluster *c, struct slice configuration)
{
    char pods[RANGES_TEXT_MAX], services[RANGES_TEXT_MAX];
    return mem_printf("%.*snetworking:\n  dnsDomain: %s\n  podSubnet: %s\n  serviceSubnet: %s\n",
                      SLICE_ARGS(configuration), plan_domain(c), plan_ranges(c, RANGE_PODS, pods),
                      plan_ranges(c, RANGE_SERVICES, services));
}

/* A ConfigMap from before 1.2.0, as in a backup, may have no ranges. They are appended unless the text was edited. */
static int add_networking(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *map, *response;
    int status = api_request(a, "GET", CONFIGMAPS "/kubeadm-config", NULL, d, &map, reterr);
    const struct slice old = json_string_at(map, "data.ClusterConfiguration");
    if (slice_has_suffix(old, SLICE(NO_PROXY)) && strstr(old.data, "networking") == NULL) {
        SCOPED_TEXT char *text = with_networking(c, old);
        json_set_str(d, json_get(map, "data"), "ClusterConfiguration", text);
        status = api_request(a, "PUT", CONFIGMAPS "/kubeadm-config", map, d, &response, reterr);
    }
    return status == 409 ? 0 : api_result(status, reterr); /* another master has done it */
}

/* A cluster that began on kubeadm has its own. Its administrator may have deleted one, to approve nodes by hand. */
static int ensure_permissions(struct api *a, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const int status = api_text(a, ROLE_OF_KUBEADM_INIT, NULL, reterr);

    int rv = status == 404 ? 0 : api_result(status, reterr);
    for (size_t i = 0; status == 404 && rv == 0 && i < ARRAY_LEN(permissions); i++)
        rv = api_ensure(a, permissions[i].path, object_of(d, permissions[i].object), reterr);

    return rv;
}

int kubeadm_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    char dns[IP_TEXT_MAX];
    int rv = ensure_permissions(a, reterr);
    if (rv == 0)
        rv = make_map(a, "kubeadm-config", "ClusterConfiguration",
                      with_networking(c, SLICE("apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
                                               "kubernetesVersion: " KUBE_PLAIN_VERSION NO_PROXY)),
                      reterr);
    if (rv == 0)
        rv = add_networking(a, c, reterr);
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
