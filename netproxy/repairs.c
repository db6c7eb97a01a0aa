/* Compares the host with what each part has written, and lets that part write it again; see repairs.h. */
#include "common/base.h"
#include "netproxy/repairs.h"

#include "common/nft/nft_holder.h"
#include "common/uv/uv_route_changes.h"
#include "netproxy/dns/dns_probe.h"
#include "netproxy/dns/dns_process.h"
#include "netproxy/host_settings.h"
#include "netproxy/policy/enforcer.h"
#include "netproxy/services/announcer.h"
#include "netproxy/services/firewall.h"
#include "netproxy/services/iptables.h"
#include "netproxy/state.h"

void repairs_note(void *arg, const char *what)
{
    struct netproxy *n = arg;
    n->repairs++;
    log_warn(n->env->log, "another program has removed or changed rules: restoring them", "rules=\"%s\"", what);
}

void repairs_reload_services(void *arg)
{
    struct netproxy *n = arg;
    repairs_note(n, "Services");
    n->applied = false;
    loop_timer_start(&n->env->loop, &n->settle, 0);
}

/* Tables that are gone are filled as on a new node, a time slice at a time. One that is still there is replaced whole. */
static void repair_services(struct netproxy *n)
{
    bool any = false, all_gone = !n->by_iptables;
    for (size_t i = 0; i < n->stack_count; i++) {
        struct backend *b = n->stacks[i].backend;
        const bool damaged = backend_is_damaged(b, BACKEND_SERVICES);
        if (damaged)
            backend_unload(b);
        any = any || damaged;
        all_gone = all_gone && damaged && !backend_is_there(b);
    }
    for (size_t i = 0; all_gone && i < n->stack_count; i++)
        rule_table_release(&n->stacks[i].book);
    if (all_gone)
        changed_services_all(&n->watched);
    if (any)
        repairs_reload_services(n);
}

/* Only the API has what these tables are made from, and it may be down for long. */
void repairs_adopt_guards(const struct netproxy *n, const struct nft_holder *holder)
{
    struct err why;
    if (holder != NULL && nft_keeper_adopt(n->keeper, nft_holder_socket(holder), &why) != 0)
        log_error(n->env->log, "cannot lock a table of an earlier netproxy", "reason=\"%s\"", why.message);
}

/* The tables that are written whole: the adopted ones, and the guards of loopback addresses, Service ranges and tunnels. */
static int restore_tables(struct netproxy *n, struct err *reterr)
{
    const char *table;
    int rv;
    nft_keeper_inspect(n->keeper);
    while ((rv = nft_keeper_restore(n->keeper, &table, reterr)) == 0 && table != NULL)
        repairs_note(n, table);
    return rv;
}

static void inspect_rules(struct netproxy *n)
{
    struct backend *first = n->stacks[0].backend;
    struct err why;
    int rv = restore_tables(n, &why);
    if (rv == 0 && backend_is_damaged(netproxy_dns_backend(n), BACKEND_DNS)) {
        repairs_note(n, "DNS port");
        rv = netproxy_redirect_dns(n, &why);
    }
    for (size_t i = 0; rv == 0 && i < n->stack_count; i++)
        if (handover_is_damaged(&n->stacks[i].handover)) {
            repairs_note(n, "disabled parts");
            rv = handover_apply(&n->stacks[i].handover, &why);
        }
    if (n->enforcer != NULL && enforcer_repair(n->enforcer))
        repairs_note(n, "network policies");
    repair_services(n);

    if (netfilter_changed(backend_kernel(first))) {
        if (n->by_iptables)
            iptables_check(n->iptables, backend_kernel(first));
        if (n->firewall != NULL)
            firewall_check(n->firewall);
    }
    if (rv != 0)
        log_error(n->env->log, "cannot restore the Service rules", "reason=\"%s\" retry_ms=%d", why.message,
                  NETPROXY_RETRY_MIN_MS);
    n->inspects_again = rv != 0;
}

static bool can_probe_dns(const struct netproxy *n)
{
    return n->dns_probe != NULL && n->dns != NULL && dns_process_serves(n->dns);
}

static void inspect_host(struct netproxy *n)
{
    const bool links_changed = route_changes_take(n->links);
    n->inspected_ms = clock_monotonic_ms(&n->env->clock);
    if (n->routes != NULL)
        routes_inspect(n->routes, links_changed);
    if (n->routes_only)
        return;

    if (links_changed && announcer_repair(n->announcer))
        repairs_note(n, "load balancer addresses");
    for (const char *lost; (lost = host_settings_take_lost(n->settings)) != NULL;)
        repairs_note(n, lost);
    if (host_settings_are_due(n->settings))
        host_settings_apply(n->settings);

    netproxy_follow_resolv_conf(n);
    if (can_probe_dns(n))
        dns_probe_send(n->dns_probe, n->dns_own);
    if (iptables_unload_if_draining(n->iptables))
        netproxy_start_update(n);
}

void repairs_inspect(struct timer *t)
{
    struct netproxy *n = container_of(t, struct netproxy, inspect);
    struct err why;
    if (n->routes_only) {
        if (restore_tables(n, &why) != 0)
            log_error(n->env->log, "cannot guard the tunnels", "reason=\"%s\" retry_ms=%d", why.message,
                      ROUTES_INSPECT_MS);
        inspect_host(n);
        loop_timer_start(&n->env->loop, t, ROUTES_INSPECT_MS);
        return;
    }

    inspect_rules(n);
    if (n->enforcer != NULL)
        enforcer_inspect(n->enforcer);
    if (clock_monotonic_ms(&n->env->clock) - n->inspected_ms >= ROUTES_INSPECT_MS)
        inspect_host(n);
    else if (can_probe_dns(n) && !dns_probe_has_begun(n->dns_probe))
        dns_probe_send(n->dns_probe, n->dns_own);
    loop_timer_start(&n->env->loop, t, n->inspects_again ? NETPROXY_RETRY_MIN_MS : NETFILTER_POLL_MS);
}
