/* Applies Service rules with iptables, for `--proxy-mode iptables`, `userspace` and `ipvs`. One transaction per
 * table writes the dispatch rules of all Services, and the chains of those that changed. netproxy.c owns it. */
#ifndef NETPROXY_SERVICES_IPTABLES_H
#define NETPROXY_SERVICES_IPTABLES_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/uv/uv_netfilter.h"
#include "netproxy/services/rule_table.h"

#define IPTABLES_LISTING_BYTES_MAX (64 * 1024 * 1024) /* about a million rules or endpoints */

struct iptables;

extern const char iptables_remove_script[];    /* a shell script that removes the rules of all three modes */
extern const char iptables_hand_over_script[]; /* the same, but it leaves those of kube-proxy */

struct iptables_options {
    struct env *env;
    const char *cidr; /* range of the pods; copied */
    bool hides_pods;
    const struct map *balancer_ips;  /* see iptables_hide_host; read at each commit */
    const struct map *abandoned;     /* that of api_failover.h; read at each commit */
    struct relays *relays;           /* for the userspace mode; otherwise NULL */
    const char *scheduler, *node_ip; /* for the ipvs mode (ipvs_rules.h); copied; otherwise NULL */
    void (*committed)(void *arg, int status, const struct err *why);
    void (*lost)(void *arg); /* iptables_check found rules missing; the state is now "not loaded" */
    void *arg;
};

struct iptables *iptables_new(const struct iptables_options *o);
bool iptables_loaded(const struct iptables *t);
/* True once a minute in the ipvs mode: the owner must commit. That compares the servers, addresses and sysctls with the
 * kernel's, and deletes the real servers whose connections have ended. */
bool iptables_unload_if_draining(struct iptables *t);
/* A rule_table_changed_fn; `iptables` is the struct iptables. Changes while it is not loaded need not be reported. */
void iptables_change(void *iptables, const struct rule *before, const struct rule *after);
/* `committed` follows. The table must not change until then. */
void iptables_commit(struct iptables *t, const struct rule_table *b);
/* Call it when the packet filter has changed. It checks in the background that the built-in chains still jump to ours,
 * and a few seconds later that ours have the rules that were written. A commit may start meanwhile. */
void iptables_check(struct iptables *t, struct netfilter *kernel);
/* Removes the rules of an earlier netproxy in this mode. `committed` follows. */
void iptables_remove(struct iptables *t);
/* The rules stay. */
void iptables_close(struct iptables *t, void (*closed)(void *arg), void *arg);

#endif
