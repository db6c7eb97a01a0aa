/* Lets pod traffic through a host firewall that iptables holds, as Docker's and ufw's are. An accept in another table
 * cannot overrule their drop, so the chains KEELSON-FORWARD and KEELSON-INPUT go into the firewall's own table. They
 * come after the administrator's rules and before the default. NetworkPolicies still apply: they drop in their own
 * table. Driven by netproxy.c. */
#ifndef NETPROXY_SERVICES_FIREWALL_H
#define NETPROXY_SERVICES_FIREWALL_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/uv/uv_netfilter.h"

struct firewall;

/* What one IP family needs. */
struct firewall_needs {
    const char *cidr;        /* of all pods; NULL: they do not have this family */
    const char *dns_address; /* NULL: the cluster DNS does not listen in this family */
    unsigned dns_port;
};

/* Pure: appends the input for `iptables-restore --noflush` that completes `listing`, the output of `iptables -S`.
 * Appends nothing if it is complete. `rewrite`: write our chains even if they have the right number of rules. */
void firewall_changes(const struct firewall_needs *needs, struct slice listing, bool rewrite, struct buf *out);

/* `kernel` and the texts of `needs` are borrowed until it is closed. */
struct firewall *firewall_new(struct env *env, struct netfilter *kernel,
                              const struct firewall_needs needs[IP_FAMILIES]);
/* To be called when the kernel's rules have changed. Runs no program while the host has no such firewall, or while the
 * firewall's chains are as they were. */
void firewall_check(struct firewall *f);
/* The rules stay. */
void firewall_close(struct firewall *f, void (*closed)(void *arg), void *arg);

/* Removes the chains from every firewall. A variant that fails does not stop the others. `done` is never called inside
 * this call. */
void firewall_remove(struct env *env, void (*done)(void *arg), void *arg);

#endif
