/* The rules of services in the tables of iptables, for machines and people that count on them (`--proxy-mode
 * iptables`, `userspace` or `ipvs`). One transaction a table has the ways to all services, and the chains of those that
 * changed. */
#ifndef NETPROXY_SERVICES_IPTABLES_H
#define NETPROXY_SERVICES_IPTABLES_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/uv/uv_netfilter.h"
#include "netproxy/services/book.h"

struct iptables;

extern const char iptables_remove_script[]; /* for sh: takes away what any proxy has left */

struct iptables_options {
    struct env *env;
    const char *cidr; /* of the pods; copied */
    bool hides_pods;
    struct relays *relays;           /* of the userspace mode, which then have the connections; NULL: rules alone */
    const char *scheduler, *node_ip; /* of the ipvs mode (ipvs_rules.h); copied. NULL: rules alone */
    void (*committed)(void *arg, int status, const struct err *why);
    void (*lost)(void *arg); /* iptables_check has found rules missing: it is no longer loaded */
    void *arg;
};

struct iptables *iptables_new(const struct iptables_options *o);
bool iptables_loaded(const struct iptables *t);
/* A book_changed_fn; `iptables` is the struct iptables. What changes while it is not loaded need not be told. */
void iptables_change(void *iptables, const struct rule *before, const struct rule *after);
/* `committed` follows; until then the book stays as it is. */
void iptables_commit(struct iptables *t, const struct book *b);
/* Checks in the background that the built-in chains still jump to ours, if they have changed since the last check. A
 * commit may begin meanwhile. */
void iptables_check(struct iptables *t, struct netfilter *kernel);
/* Takes away what a proxy of this mode has left. `committed` follows. */
void iptables_remove(struct iptables *t);
/* The rules stay. */
void iptables_close(struct iptables *t, void (*closed)(void *arg), void *arg);

#endif
