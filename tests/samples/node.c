#include "common/base.h"

#include "tests/samples/node.h"

#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "netproxy/netproxy.h"
#include "nodeagent/nodeagent.h"

#include <sched.h>
#include <sys/mount.h>

struct sample_node {
    struct sample_node_env env;
    struct nodeagent *agent;
    struct netproxy *proxy;
    struct kube_client *proxy_client;
    struct uv_env *uv; /* of netproxy's health check ports */
    struct timer uv_stop;
    bool stopping;
    unsigned open;
};

/* The agent has fixed paths below these two directories. */
bool sample_node_isolate(void)
{
    if (unshare(CLONE_NEWNET | CLONE_NEWNS) != 0)
        return false;
    return mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("none", "/var/lib", "tmpfs", 0, "size=1g") == 0 &&
           mount("none", "/sys/fs/cgroup", "tmpfs", 0, "size=1m") == 0;
}

static void start_agent(struct sample_node *n)
{
    static const char *const endpoint = SAMPLE_NODE_AGENT;
    const struct nodeagent_options o = {.name = "n1",
                                        .node_ip = "10.0.0.1",
                                        .endpoints = &endpoint,
                                        .endpoint_count = 1,
                                        .root = "/var/lib/agent",
                                        .images = "/var/lib/images",
                                        .pods_max = 99,
                                        .manifests_every_ms = 20000,
                                        .pod_cidr = "10.244.0.0/24",
                                        .cgroup_root = "test",
                                        .self = "nodeagent",
                                        .port = 10250};
    struct err why;
    if (nodeagent_new(&n->env.env, &o, &n->agent, &why) != 0)
        PANIC("the node agent: %s", why.message);
}

static void start_proxy(struct sample_node *n, const char *mode)
{
    static const char *const endpoint = SAMPLE_NODE_PROXY;
    n->uv = uv_env_new("netproxy", LOG_ERROR);
    n->proxy_client = kube_client_new(
        &n->env.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    const struct netproxy_options o = {.client = n->proxy_client,
                                       .uv = n->uv,
                                       .node_name = "n1",
                                       .cluster_cidr = "10.244.0.0/16",
                                       .cluster_domain = "cluster.local",
                                       .dns_address = "",
                                       .mode = mode,
                                       .node_ip = "10.0.0.1",
                                       .ipvs_scheduler = "rr",
                                       .pod_network = ""};
    struct err why;
    if (netproxy_new(&n->env.env, &o, &n->proxy, &why) != 0)
        PANIC("netproxy: %s", why.message);
}

struct sample_node *sample_node_start(struct env *cluster, const char *proxy_mode)
{
    const bool isolated = sample_node_isolate();
    ASSERT(isolated);
    struct sample_node *n = NEW(struct sample_node);
    sample_node_env_init(&n->env, cluster);
    start_agent(n);
    start_proxy(n, proxy_mode);
    return n;
}

void sample_node_set_faults(struct sample_node *n, bool faults) { sample_runtime_set_faults(n->agent, faults); }
size_t sample_node_containers(const struct sample_node *n) { return sample_runtime_containers(n->agent); }

bool sample_node_proxy_works(const struct sample_node *n, struct buf *why)
{
    if (!netproxy_ready(n->proxy)) {
        netproxy_waits(n->proxy, why);
        return false;
    }
    netproxy_metrics(n->proxy, why);
    return strstr(why->data, "\nkeelson_netproxy_failures_total 0\n") != NULL &&
           strstr(why->data, "\nkeelson_netproxy_policy_failures_total 0\n") != NULL;
}

static void part_closed(void *arg) { ((struct sample_node *)arg)->open--; }
static void proxy_closed(void *arg) { kube_client_close(((struct sample_node *)arg)->proxy_client, part_closed, arg); }
static void stop_uv(struct timer *t) { uv_env_stop(container_of(t, struct sample_node, uv_stop)->uv); }

bool sample_node_stop(struct sample_node *n)
{
    if (!n->stopping) {
        n->stopping = true;
        n->open = 2;
        timer_init(&n->uv_stop, stop_uv);
        nodeagent_close(n->agent, part_closed, n);
        netproxy_close(n->proxy, proxy_closed, n);
    }
    loop_timer_start(&uv_env_env(n->uv)->loop, &n->uv_stop, 1);
    uv_env_run(n->uv, NULL, NULL);
    if (n->open > 0)
        return false;
    uv_env_free(n->uv);
    mem_free(n);
    return true;
}
