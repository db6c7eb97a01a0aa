/* Lets pod traffic through an iptables host firewall, such as Docker's or ufw's. An accept in another table cannot
 * override their drop, so the chains KEELSON-FORWARD and KEELSON-INPUT go into the firewall's own table. They come
 * after the administrator's rules and before the default. NetworkPolicies still apply, because they drop in their
 * own table. netproxy.c calls this. */
#ifndef NETPROXY_SERVICES_FIREWALL_H
#define NETPROXY_SERVICES_FIREWALL_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/uv/uv_netfilter.h"

struct firewall;

/* What one IP family needs. */
struct firewall_needs {
    const char *cidr;        /* range of all pods; NULL: they do not have this family */
    const char *dns_address; /* NULL: the cluster DNS does not listen in this family */
    unsigned dns_port;
};

/* Pure: appends the input for `iptables-restore --noflush` that completes `listing`, the output of `iptables -S`.
 * Appends nothing if it is complete. `rewrite`: write our chains even if they have the right number of rules. */
void firewall_changes(const struct firewall_needs *needs, struct slice listing, bool rewrite, struct buf *out);

/* `kernel` and the strings of `needs` are borrowed until it is closed. */
struct firewall *firewall_new(struct env *env, struct netfilter *kernel,
                              const struct firewall_needs needs[IP_FAMILIES]);
/* Call it when the kernel's rules have changed. It runs no program if the host has no such firewall, or if the
 * firewall's chains are unchanged. */
void firewall_check(struct firewall *f);
/* The rules stay. */
void firewall_close(struct firewall *f, void (*closed)(void *arg), void *arg);

/* Removes the chains from every firewall. A variant that fails does not stop the others. `done` is never called inside
 * this call. */
void firewall_remove(struct env *env, void (*done)(void *arg), void *arg);

#endif
