/* Prints the active rules for iptables-restore. Chains have kube-proxy's names, which operators and their scripts
 * expect. Pure. iptables.c calls this.
 *
 *   KUBE-SERVICES ─▶ KUBE-SVC-… (a Service port) ─▶ KUBE-SEP-… (an endpoint)
 *        ├─────────▶ KUBE-EXT-… (external traffic) ─▶ KUBE-SVC-…, or KUBE-SVL-… (local endpoints only)
 *        ├─────────▶ KUBE-FW-… (source ranges) ─▶ KUBE-EXT-…
 *        └─────────▶ KUBE-NODEPORTS ─▶ KUBE-EXT-… */
#ifndef NETPROXY_SERVICES_IPTABLES_RULES_H
#define NETPROXY_SERVICES_IPTABLES_RULES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "netproxy/services/rule_table.h"

/* Set `cidr` and zero the rest. */
struct iptables_rules {
    const char *cidr;               /* range of the pods; borrowed */
    bool hides_pods;                /* masquerade traffic from pods to other destinations */
    const struct map *balancer_ips; /* see iptables_hide_host; borrowed */
    struct map changed;             /* the ports to rewrite, by "namespace/service:port protocol" */
    struct map chains; /* same keys → names of their chains, each followed by a space; key "": unassigned */
};

void iptables_rules_release(struct iptables_rules *r);
/* A rule_table_changed_fn; `rules` is the struct iptables_rules. */
void iptables_rules_change(void *rules, const struct rule *before, const struct rule *after);
/* Before the first write: records the chains of an earlier netproxy. Each name is followed by a space. */
void iptables_rules_adopt(struct iptables_rules *r, struct slice names);
/* Appends all shared chains, and the per-Service chains that changed. It assumes that the kernel accepts them. */
void iptables_rules_write(struct iptables_rules *r, const struct rule_table *b, struct buf *out);

/* Appends rules of the table `filter` that keep the host's own servers from responding on the keys of `addresses`,
 * which may be NULL. `chain` must get only new connections. Pings and translated connections still pass. */
void iptables_hide_host(const struct map *addresses, const char *chain, struct buf *out);

/* "KUBE-SVC-NPX46M4PTMTKRN6Y" for "default/kubernetes:https" and "tcp"; `endpoint` "" or "10.0.0.1:6443". */
void iptables_chain_name(const char *kind, const char *port, const char *protocol, const char *endpoint, char ret[32]);

/* The `nat` chain for packets that belong to a Service although they are not translated, and its rules. */
#define IPTABLES_NO_HOST_PORT "KUBE-NO-HOST-PORT"
void iptables_no_host_port(struct buf *out);

#endif
