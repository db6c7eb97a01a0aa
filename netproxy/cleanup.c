/* The shell script of `netproxy --cleanup`, which removes netproxy's rules, routes and addresses. main.c runs it. */
#include "common/base.h"

#include "netproxy/services/announcer.h"
#include "netproxy/services/iptables.h"
#include "netproxy/netproxy.h"
#include "netproxy/routes/route_table.h"

/* Pods that were killed leave the rules of CNI's portmap and the devices of its bandwidth plugin. Other users of
 * portmap, such as podman, keep their rules and the shared chains. */
static const char plugins_remove_script[] =
    "for t in iptables ip6tables; do\n"
    "    $t-save | grep -q '^:CNI-HOSTPORT-DNAT ' || continue\n"
    "    $t-save -t nat | awk '\n"
    "        /^-A CNI-HOSTPORT-DNAT .*name: ..keelson.. / { own[$NF]; sub(/^-A/, \"-D\"); print; next }\n"
    "        /^-A CNI-HOSTPORT-DNAT / { others = 1 }\n"
    "        /^-A [A-Z]+ .*-j CNI-HOSTPORT-/ { sub(/^-A/, \"-D\"); jumps = jumps $0 \"\\n\" }\n"
    "        /^:CNI-HOSTPORT-/ { shared[substr($1, 2)] }\n"
    "        BEGIN { print \"*nat\" }\n"
    "        END { if (!others) { printf \"%s\", jumps; for (c in shared) own[c] }\n"
    "            for (c in own) print \"-F \" c; for (c in own) print \"-X \" c; print \"COMMIT\" }' |\n"
    "        $t-restore -w 10 --noflush\n"
    "done\n"
    "for d in $(ip -o link show type ifb | grep -oE ' bwp[0-9a-f]+'); do ip link del $d; done\n";

/* route_localnet is turned off before the table that protects loopback addresses is deleted. */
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
               "ip addr del %s/128 dev lo\n"
               "sysctl -qw net.ipv4.conf.all.route_localnet=0\n"
               "for table in kube-proxy kube-policies-1 kube-policies-2 kube-proxy-localnet kube-proxy-dns; do\n"
               "    nft delete table ip $table\n"
               "    nft delete table ip6 $table\n"
               "done\n",
               dns_address, dns_address6);
    buf_append_str(out, plugins_remove_script);
    buf_append_str(out, "iptables-save | grep -q '^:KUBE-' || exit 0\n");
    buf_append_str(out, iptables_remove_script);
}
