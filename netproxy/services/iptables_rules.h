/* Pure: the rules in force as text for iptables-restore, by the names that kube-proxy gives to chains, which people and
 * their scripts look for: KUBE-SERVICES, KUBE-SVC-…, KUBE-SEP-…
 *
 *   KUBE-SERVICES ─▶ KUBE-SVC-… ─▶ KUBE-SEP-… one of its endpoints
 *        ├─────────▶ KUBE-EXT-… from outside ─▶ KUBE-SVC-…, or KUBE-SVL-… this node's endpoints alone
 *        │               ▲ KUBE-FW-… some clients only
 *        └─▶ KUBE-NODEPORTS ─▶ KUBE-EXT-… */
#ifndef NETPROXY_SERVICES_IPTABLES_RULES_H
#define NETPROXY_SERVICES_IPTABLES_RULES_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"
#include "netproxy/services/book.h"

/* Zero-initialised but for `cidr` it knows of no chain. */
struct iptables_rules {
    const char *cidr;   /* of the pods; borrowed */
    bool hides_pods;    /* they speak to what is no pod in the name of their node */
    struct map changed; /* "namespace/service:port protocol": its chains are to be written */
    struct map
        chains; /* the same → names of its chains in the kernel, a space behind each; "": those of no single port */
};

void iptables_rules_release(struct iptables_rules *r);
/* A book_changed_fn; `rules` is the struct iptables_rules. */
void iptables_rules_change(void *rules, const struct rule *before, const struct rule *after);
/* Before the first rules: chains that an earlier proxy has left, a space behind each. */
void iptables_rules_left(struct iptables_rules *r, struct slice names);
/* All chains that are common to services, and of the services' own those that changed. The kernel has it all then. */
void iptables_rules_write(struct iptables_rules *r, const struct book *b, struct buf *out);

/* "KUBE-SVC-NPX46M4PTMTKRN6Y" for "default/kubernetes:https" and "tcp"; `endpoint` "" or "10.0.0.1:6443". */
void iptables_chain_name(const char *kind, const char *port, const char *protocol, const char *endpoint, char ret[32]);

#endif
