/* netproxy: flags, the real env, run. */
#include "common/base.h"

#include "common/ip.h"
#include "common/kube/client/multiplex.h"
#include "common/kube/client/process.h"
#include "common/kube/network_parts.h"
#include "common/mem.h"
#include "common/nft/nft_holder.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_seed.h"
#include "netproxy/dns/dns_process.h"
#include "netproxy/netproxy.h"
#include "netproxy/runner.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

struct process {
    struct runner *runner;
    const char *node_name, *cluster_cidr, *cluster_domain, *dns_address, *resolv_conf, *dns_upstream, *mode, *pod_network, *node_ip, *ipvs_scheduler;
    const char *master_ip, *health_address, *metrics_address;
    bool masquerade, open_firewall, covers_node, frees_dns_port;
    int64_t dns_port, dns_metrics_port;
    struct conntrack_limits conntrack;
};

static bool ready(void *component) { return runner_ready(((struct process *)component)->runner); }
static bool leaves(void *component) { return runner_node_is_leaving(((struct process *)component)->runner); }
static bool takes_query(void *component, struct http_exchange *x) { return runner_ask(((struct process *)component)->runner, x); }
static void waits(void *component, struct buf *out) { runner_waits(((struct process *)component)->runner, out); }
static void metrics(void *component, struct buf *out) { runner_metrics(((struct process *)component)->runner, out); }

static int start(void *component, struct kube_process *p, struct err *reterr)
{
    struct process *me = component;
    if (me->master_ip != NULL && (me->node_name != NULL || me->masquerade))
        return err_set(reterr, ERR_BAD_REQUEST, "--master-ip is for a master without pods: omit --node-name and --masquerade-pods");
    if (me->node_name == NULL && me->master_ip == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "--node-name is required, to identify this node's endpoints");
    if (me->dns_metrics_port < 0 || me->dns_metrics_port > UINT16_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--dns-metrics-port must be from 0 to 65535");
    if (me->dns_port < 1 || me->dns_port > UINT16_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--dns-port must be from 1 to 65535");
    if (MIN(me->conntrack.per_core, me->conntrack.min) < 0 || MAX(me->conntrack.per_core, me->conntrack.min) > CONNTRACK_ENTRIES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--conntrack-max-per-core and --conntrack-min must be from 0 to %d", CONNTRACK_ENTRIES_MAX);
    uv_env_add_proc(p->uv);
    kube_client_multiplex(p->client);
    struct netproxy_options o = {
        .client = p->client,
        .uv = p->uv,
        .node_name = me->node_name,
        .cluster_cidr = me->cluster_cidr,
        .cluster_domain = me->cluster_domain,
        .dns_address = me->dns_address,
        .dns_port = (unsigned)me->dns_port,
        .frees_dns_port = me->frees_dns_port,
        .mode = me->mode,
        .node_ip = me->node_ip,
        .ipvs_scheduler = me->ipvs_scheduler,
        .pod_network = me->pod_network,
        .master_ip = me->master_ip,
        .masquerade = me->masquerade,
        .open_firewall = me->open_firewall,
        .covers_node = me->covers_node,
        .conntrack = me->conntrack,
    };
    const int rv = me->master_ip != NULL ? 0 : dns_upstreams_init(&o.upstreams, me->resolv_conf, slice_str(me->dns_upstream), reterr);
    const struct runner_options all = {p, o, me->health_address, me->metrics_address, (unsigned)me->dns_metrics_port};
    return rv != 0 ? rv : runner_new(&all, &me->runner, reterr);
}

static void close_proxy(void *component, void (*closed)(void *arg), void *arg)
{
    runner_close(((struct process *)component)->runner, closed, arg);
}

static void stop(void *uv) { uv_env_stop(uv); }

/* The default address of an IPv6-only cluster is removed too, unless `dns_address` is another one. */
static int clean_up(const char *dns_address)
{
    struct buf script = {0};
    struct ip address;
    if (!ip_read(slice_str(dns_address), &address)) {
        (void)fprintf(stderr, "netproxy: --dns-address '%s' is not an IP address\n", dns_address);
        return 2;
    }
    struct uv_env *uv = uv_env_new("netproxy", LOG_WARN);
    struct err why;
    if (nft_holder_end(&why) != 0)
        log_warn(uv_env_env(uv)->log, "cannot delete the locked tables", "reason=\"%s\"", why.message);
    uv_env_add_proc(uv);
    netproxy_cleanup_rules(uv_env_env(uv), stop, uv);
    uv_env_run(uv, NULL, NULL);
    uv_env_free(uv);
    netproxy_cleanup_script(dns_address, ip_family(&address) == IP_V6 ? dns_address : "fd00:10:96::a", &script);
    (void)execlp("sh", "sh", "-c", script.data, NULL);
    (void)fprintf(stderr, "netproxy: sh: %s\n", strerror(errno));
    return 1;
}

int main(int argc, char **argv)
{
    uv_seed_tables();
    struct process me = {
        .cluster_cidr = "10.244.0.0/16",
        .cluster_domain = "cluster.local",
        .dns_address = "10.96.0.10",
        .dns_port = 53,
        .dns_metrics_port = 9153,
        .resolv_conf = "/etc/resolv.conf",
        .dns_upstream = "",
        .mode = "nftables",
        .ipvs_scheduler = "rr",
        .pod_network = "",
        .health_address = "127.0.0.1:10256",
        .metrics_address = "127.0.0.1:10249",
        .open_firewall = true,
        .covers_node = true,
        .conntrack = {.per_core = 32768, .min = 131072, .established_ms = 24 * 3600 * 1000, .close_wait_ms = 3600 * 1000},
    };
    bool cleanup = false; /* it asks for nothing else, so it is not among the others' */
    const struct flag flags[] = {
        {"node-name", FLAG_TEXT, &me.node_name, "name of this node", 0, NULL},
        {"cluster-cidr", FLAG_TEXT, &me.cluster_cidr, "CIDR of all pods, or two comma-separated CIDRs for dual-stack; other sources are masqueraded", 0, NULL},
        {"cluster-domain", FLAG_TEXT, &me.cluster_domain, "DNS domain of the cluster", 0, NULL},
        {"dns-address", FLAG_TEXT, &me.dns_address, "IP address on which this node serves the cluster DNS; if empty, DNS is disabled",
         0, NULL},
        {"dns-port", FLAG_INT, &me.dns_port, "port of the cluster DNS", 0, NULL},
        {"free-dns-port", FLAG_BOOL, &me.frees_dns_port,
         "leave --dns-port to a resolver that starts later: listen on port 10253, and redirect the cluster's queries there", 0, NULL},
        {"dns-metrics-port", FLAG_INT, &me.dns_metrics_port, "port of /metrics on --dns-address; 0 disables it", 0, NULL},
        {"resolv-conf", FLAG_TEXT, &me.resolv_conf, "file with the upstream DNS servers for names outside the cluster; if empty, none is read", 0, NULL},
        {"dns-upstream", FLAG_TEXT, &me.dns_upstream, "comma-separated upstream DNS servers that replace those of --resolv-conf: ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT", 0,
         "KEELSON_DNS_UPSTREAM"},
        {"proxy-mode", FLAG_TEXT, &me.mode, "implementation of Services: nftables, iptables (with kube-proxy's chain names), ipvs, or userspace (netproxy relays the connections)", 0,
         "KEELSON_PROXY_MODE"},
        {"node-ip", FLAG_TEXT, &me.node_ip, "IP address of this node, for --proxy-mode userspace and ipvs", 0, NULL},
        {"ipvs-scheduler", FLAG_TEXT, &me.ipvs_scheduler, "IPVS scheduling algorithm, such as rr, lc or sh", 0, NULL},
        {"pod-network", FLAG_TEXT, &me.pod_network,
         "transport to the pods of other nodes: auto (routes within a subnet, VXLAN between subnets), routes, vxlan or wireguard; if unset, another program must provide it", 0, NULL},
        {"masquerade-pods", FLAG_BOOL, &me.masquerade,
         "masquerade traffic from pods to destinations outside --cluster-cidr; --pod-network implies it", 0, NULL},
        {"open-firewall", FLAG_BOOL, &me.open_firewall,
         "accept pod traffic before the default DROP of an iptables firewall, such as Docker's or ufw's", 0, "KEELSON_OPEN_FIREWALL"},
        {"policies-cover-node", FLAG_BOOL, &me.covers_node,
         "apply egress policies to the pod's own node, too; default: true; installed hosts follow the setting policiesCoverNode", 0,
         "KEELSON_POLICIES_COVER_NODE"},
        {"conntrack-max-per-core", FLAG_INT, &me.conntrack.per_core,
         "entries per CPU core to which the connection tracking table is enlarged; 0 leaves its size", 0, NULL},
        {"conntrack-min", FLAG_INT, &me.conntrack.min, "minimum number of entries to which that table is enlarged", 0, NULL},
        {"conntrack-tcp-timeout-established", FLAG_MS, &me.conntrack.established_ms,
         "how long an idle TCP connection is tracked; 0 leaves the kernel's value", 0, NULL},
        {"conntrack-tcp-timeout-close-wait", FLAG_MS, &me.conntrack.close_wait_ms,
         "how long a half-closed TCP connection is tracked; 0 leaves the kernel's value", 0, NULL},
        {"healthz-bind-address", FLAG_TEXT, &me.health_address, "address on which a node serves /healthz and /livez in kube-proxy's form; if empty, none", 0, NULL},
        {"metrics-bind-address", FLAG_TEXT, &me.metrics_address, "address on which a node serves /proxyMode and /metrics; if empty, none", 0, NULL},
        {"master-ip", FLAG_TEXT, &me.master_ip,
         "IP address of a master without pods, on which netproxy maintains only the routes of --pod-network, and no Service rules or DNS", 0, NULL},
        {"cleanup", FLAG_BOOL, &cleanup, "remove netproxy's rules, routes and addresses from this host, and exit; must be the first flag, and only --dns-address ADDRESS may follow", 0, NULL},
        {0},
    };
    if (argc == 1 && strcmp(argv[0], NFT_HOLDER_NAME) == 0)
        return nft_holder_main();
    if (argc > 1 && strcmp(argv[1], DNS_CHILD_FLAG) == 0)
        return dns_child_main(argc, argv);
    if (argc == 2 && strcmp(argv[1], "--cleanup") == 0)
        return clean_up(me.dns_address);
    if (argc == 4 && strcmp(argv[1], "--cleanup") == 0 && strcmp(argv[2], "--dns-address") == 0)
        return clean_up(argv[3]);
    const struct kube_process_spec spec = {
        .component = "netproxy",
        .counterpart = "kube-proxy",
        .usage = "netproxy: implements Services, NetworkPolicies and the cluster DNS on one node\nusage: netproxy --node-name NAME --apiservers URL,URL --ca FILE --cert FILE --key FILE",
        .listen_http = "0.0.0.0:10256",
        .spare_port = NETPROXY_SPARE_HEALTH_PORT,
        .flags = flags,
        .start = start,
        .ready = ready,
        .waits = waits,
        .leaves = leaves,
        .takes_query = takes_query,
        .metrics = metrics,
        .close = close_proxy,
    };
    return kube_process_main(&spec, &me, argc, argv);
}
