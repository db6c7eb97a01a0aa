/* Pure: keeps a chain of accept rules in a host firewall that iptables holds, for netproxy and for `keelson up`. The
 * jump to the chain comes after the administrator's rules and before the default, so an explicit drop still applies.
 *
 * `listing` is the output of `iptables -S`, `hook` a built-in chain, and `own` the chain that it jumps to. The
 * functions append lines of the table `filter` for `iptables-restore --noflush`, and nothing if there is nothing to
 * change. */
#ifndef COMMON_IPTABLES_CHAIN_H
#define COMMON_IPTABLES_CHAIN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/ip.h"

#define IPTABLES_VARIANTS 4

/* Docker may use one variant and ufw the other one. A packet has to pass both. */
struct iptables_variant {
    const char *list, *restore; /* programs */
    enum ip_family family;
    bool legacy; /* listing its table creates it: ask netfilter_legacy first */
};
extern const struct iptables_variant iptables_variants[IPTABLES_VARIANTS];

/* `rules`: "-A" lines of `own`. `rewrite`: write them even if the chain has as many rules already. */
void iptables_chain_put(struct slice listing, const char *hook, const char *own, struct slice rules, bool rewrite,
                        struct buf *out);
void iptables_chain_remove(struct slice listing, const char *hook, const char *own, struct buf *out);

#endif
