/* `netproxy --cleanup`, which removes netproxy's rules, routes and addresses. main.c calls this. */
#include "common/base.h"

#include "common/kube/policy_gate.h"
#include "common/nft/nft_batch.h"
#include "netproxy/handover.h"
#include "netproxy/services/announcer.h"
#include "netproxy/services/firewall.h"
#include "netproxy/services/iptables.h"
#include "netproxy/netproxy.h"
#include "netproxy/policy/bridge_nft.h"
#include "netproxy/routes/tunnel_guard.h"
#include "netproxy/services/service_ranges.h"

#define SYSCTL_WAIT_MS 10000

struct cleanup {
    struct env *env;
    struct proc_run run;
    void (*done)(void *arg);
    void *arg;
};

/* Pods that were killed leave the devices of CNI's bandwidth plugin. */
static const char plugins_remove_script[] =
    "for d in $(ip -o link show type ifb | grep -oE ' bwp[0-9a-f]+'); do ip link del $d; done\n";

static void delete_table(const struct cleanup *c, struct nft_batch b)
{
    struct err why;
    nft_delete_table(&b);
    if (nft_batch_commit(&b, &why) != 0)
        log_warn(c->env->log, "cannot delete a table", "reason=\"%s\"", why.message);
}

static void delete_tables(struct proc_run *run, int status, const struct proc_exit *exit)
{
    static const char *const tables[] = {"kube-proxy",          "kube-policies-1", "kube-policies-2",
                                         "kube-proxy-localnet", "kube-proxy-dns",  HANDOVER_TABLE};
    struct cleanup *c = container_of(run, struct cleanup, run);
    (void)status, (void)exit; /* without sysctl, no netproxy has set the value */
    for (enum ip_family family = 0; family < IP_FAMILIES; family++)
        for (size_t i = 0; i < ARRAY_LEN(tables); i++)
            delete_table(c, (struct nft_batch){.family = family, .table = tables[i]});
    delete_table(c, (struct nft_batch){.inet = true, .table = SERVICE_RANGES_TABLE});
    delete_table(c, (struct nft_batch){.inet = true, .table = TUNNEL_GUARD_TABLE});

    struct nft_batch b = {.table = BRIDGE_NFT_TABLE, .bridge = true};
    nft_delete_table(&b);
    (void)nft_batch_commit(&b, NULL); /* a kernel may lack tables for bridges */
    policy_gate_withdraw();

    buf_release(&run->output);
    buf_release(&run->errors);
    firewall_remove(c->env, c->done, c->arg);
    mem_free(c);
}

/* route_localnet is turned off before the table that protects loopback addresses is deleted. */
void netproxy_cleanup_rules(struct env *env, void (*done)(void *arg), void *arg)
{
    static const char *const argv[] = {"sysctl", "-qw", "net.ipv4.conf.all.route_localnet=0", NULL};
    struct cleanup *c = NEW(struct cleanup);
    *c = (struct cleanup){.env = env, .done = done, .arg = arg};
    c->run = (struct proc_run){
        .argv = argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = SYSCTL_WAIT_MS, .done = delete_tables};
    proc_run(&env->proc, &c->run);
}

void netproxy_cleanup_script(const char *dns_address, const char *dns_address6, struct buf *out)
{
    buf_printf(out,
               "exec 2>/dev/null\n"
               "ip link del " ROUTE_VXLAN_DEVICE "\n"
               "ip link del " ROUTE_WIREGUARD_DEVICE "\n"
               "while ip rule del table " ROUTE_POD_TABLE "; do :; done\n"
               "while ip -6 rule del table " ROUTE_POD_TABLE "; do :; done\n"
               "ip -o -6 addr show | awk '/ metric " ANNOUNCER_METRIC
               " / { print \"addr del\", $4, \"dev\", $2 }' | ip -force -batch -\n"
               "ip route flush proto " ROUTE_PROTOCOL "\n"
               "ip -6 route flush proto " ROUTE_PROTOCOL "\n"
               "ip addr flush dev lo label lo:balanced\n"
               "ip addr del %s/32 dev lo\n"
               "ip addr del %s/128 dev lo\n",
               dns_address, dns_address6);
    buf_append_str(out, plugins_remove_script);
    buf_append_str(out, "iptables-save | grep -q '^:KUBE-' || exit 0\n");
    buf_append_str(out, iptables_remove_script);
}
