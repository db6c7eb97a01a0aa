#include "common/base.h"

#include "common/kube/client/multiplex.h"
#include "common/kube/client/process.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_seed.h"
#include "controllers/controllers.h"

struct process {
    struct controllers *controllers;
    const char *signing_certificate, *signing_key, *signing_duration, *balancer_addresses, *cluster_cidr;
    bool unannounced;
    int64_t finished_pods;
    unsigned node_grace_ms, node_startup_grace_ms;
    bool allocates;
    const char *service_cidrs;
    struct pod_network_sizes node_parts;
};

static int start(void *component, struct kube_process *p, struct err *reterr)
{
    struct process *c = component;
    struct buf ca = {0};
    struct signer signer;
    struct address_pool pool;
    bool signs = c->signing_certificate != NULL || c->signing_key != NULL;
    struct pod_networks pods;
    kube_client_multiplex(p->client); /* a takeover restarts every watch, and must not wait for as many handshakes */
    int code = p->ca == NULL ? 0 : tls_read_pem(p->ca, &ca, reterr);
    if (code == 0 && signs)
        code = signer_init(&signer, c->signing_certificate, c->signing_key, c->signing_duration, reterr);
    if (code == 0 && c->balancer_addresses != NULL)
        code = address_pool_parse(slice_str(c->balancer_addresses), &pool, reterr);
    else if (code == 0 && c->unannounced)
        code = err_set(reterr, ERR_BAD_REQUEST, "--load-balancer-unannounced requires --load-balancer-addresses");
    pool.unannounced = c->unannounced;
    if (code == 0 && c->allocates)
        code = pod_networks_parse(c->cluster_cidr, &c->node_parts, &pods, reterr);
    pods.excluded = c->service_cidrs;
    if (code == 0)
        c->controllers = controllers_new(p->env, &(struct controllers_options){
            .client = p->client, .identity = p->identity, .root_ca = buf_slice(&ca), .signer = signs ? &signer : NULL,
            .pool = c->balancer_addresses != NULL ? &pool : NULL,
            .pod_networks = c->allocates ? &pods : NULL,
            .node_grace_ms = c->node_grace_ms, .node_startup_grace_ms = c->node_startup_grace_ms,
            .lease_ms = p->lease_ms, .renew_ms = p->renew_ms, .retry_ms = p->retry_ms,
            .finished_pods = c->finished_pods > 0 ? c->finished_pods : INT64_MAX});
    if (code == 0 && !signs)
        log_info(p->env->log, "certificate signing is disabled", "missing=--cluster-signing-cert-file");
    buf_release(&ca);
    return code;
}

/* Pods are told whom to trust before anybody shows them a certificate of it. */
static void trust_anew(void *component, struct kube_process *p)
{
    const struct process *c = component;
    struct buf ca = {0};
    struct err why;
    if (tls_read_pem(p->ca, &ca, &why) == 0)
        controllers_trust(c->controllers, buf_slice(&ca));
    else
        log_warn(p->env->log, "cannot read the new CA bundle: pods keep the old one", "why=\"%s\"", why.message);
    buf_release(&ca);
}

static void metrics(void *component, struct buf *out)
{
    const struct process *c = component;
    controllers_metrics(c->controllers, out);
}

static void close_controllers(void *component, void (*closed)(void *arg), void *arg)
{
    const struct process *c = component;
    controllers_close(c->controllers, closed, arg);
}

int main(int argc, char **argv)
{
    uv_seed_tables();
    struct process c = {.signing_duration = "8760h", .cluster_cidr = POD_NETWORKS, .finished_pods = 12500};
    const struct flag flags[] = {
        {"cluster-signing-cert-file", FLAG_TEXT, &c.signing_certificate, "PEM file of the CA that signs approved certificate signing requests", 0, NULL},
        {"cluster-signing-key-file", FLAG_TEXT, &c.signing_key, "PEM file of the signing CA's private key", 0, NULL},
        {"cluster-signing-duration", FLAG_TEXT, &c.signing_duration, "maximum validity of a signed certificate", 0, NULL},
        {"load-balancer-addresses", FLAG_TEXT, &c.balancer_addresses, "address pool for LoadBalancer Services: IPv4 or IPv6 ranges (FIRST-LAST) or CIDRs, separated by commas", 0, NULL},
        {"load-balancer-unannounced", FLAG_BOOL, &c.unannounced, "assign the addresses of LoadBalancer Services, but let no node take them, as in a trial restore", 0, NULL},
        {"allocate-node-cidrs", FLAG_BOOL, &c.allocates, "allocate a pod CIDR from --cluster-cidr to each Node", 0, NULL},
        {"cluster-cidr", FLAG_TEXT, &c.cluster_cidr, "CIDR of the pod network; for dual-stack, two separated by a comma", 0, NULL},
        {"service-cluster-ip-range", FLAG_TEXT, &c.service_cidrs, "CIDRs of the Services, separated by a comma; no Node gets a pod CIDR that overlaps them", 0, NULL},
        {"node-cidr-mask-size", FLAG_INT, &c.node_parts.bits, "prefix length of a Node's pod CIDR in a single-stack cluster (default 24 for IPv4, 64 for IPv6)", 0, NULL},
        {"node-cidr-mask-size-ipv4", FLAG_INT, &c.node_parts.family_bits[IP_V4], "prefix length of a Node's IPv4 pod CIDR (default 24)", 0, NULL},
        {"node-cidr-mask-size-ipv6", FLAG_INT, &c.node_parts.family_bits[IP_V6], "prefix length of a Node's IPv6 pod CIDR (default 64)", 0, NULL},
        {"terminated-pod-gc-threshold", FLAG_INT, &c.finished_pods, "number of terminated pods to keep before the oldest are deleted; 0 keeps all", 0, NULL},
        {"node-monitor-grace-period", FLAG_MS, &c.node_grace_ms, "how long a node may be silent before it is NotReady; nodes report every 10s (default 50s)", 0, "KEELSON_NODE_GRACE_PERIOD"},
        {"node-startup-grace-period", FLAG_MS, &c.node_startup_grace_ms, "how long a new node may be silent before it is NotReady (default 1m)", 0, NULL},
        {0},
    };
    const struct kube_process_spec spec = {
        .component = "controllers",
        .counterpart = "kube-controller-manager",
        .elects = true,
        .usage = "controllers: runs the Kubernetes controllers, which reconcile the cluster with its objects\nusage: controllers --apiservers URL,URL --ca FILE --cert FILE --key FILE",
        .listen_http = "127.0.0.1:10257",
        .flags = flags,
        .start = start,
        .credentials_changed = trust_anew,
        .metrics = metrics,
        .close = close_controllers,
    };
    return kube_process_main(&spec, &c, argc, argv);
}
