/* The driver: caches → what changed → model → book → backend and zone, one service after the other, a share of each
 * turn.
 *
 *   preparing ──▶ serving ──▶ closing
 *   (the machine's settings, one command after the other; a failed one is tried again)
 *
 * The cluster's DNS address is a local address of every node, so a query never leaves the node. A table of its own
 * translates the queries before a host port or another Service proxy can take them. Their port changes only if another
 * program has or needs port 53, because firewalls and other network plugins' policies see the translated port.
 *
 * What a disabled part has left on the host is removed while preparing.
 *
 * Other programs flush the kernel's rules, and reset addresses, routes and sysctls. repairs.c restores what is missing. */
#include "common/base.h"

#include "common/closing.h"
#include "common/ip.h"
#include "common/kube/client/client_tls.h"
#include "common/kube/client/share.h"
#include "common/kube/network_parts.h"
#include "common/kube/policy_gate.h"
#include "common/mem.h"
#include "common/transition.h"
#include "common/uv/uv_host_probe.h"
#include "common/uv/uv_route_changes.h"
#include "netproxy/services/announcer.h"
#include "netproxy/services/api_failover.h"
#include "netproxy/services/backend.h"
#include "netproxy/services/rule_table.h"
#include "netproxy/dns/dns.h"
#include "netproxy/dns/dns_config.h"
#include "netproxy/dns/dns_endpoint.h"
#include "netproxy/dns/dns_probe.h"
#include "netproxy/dns/dns_process.h"
#include "netproxy/handover.h"
#include "netproxy/host_settings.h"
#include "netproxy/parts.h"
#include "netproxy/services/firewall.h"
#include "netproxy/policy/enforcer.h"
#include "netproxy/services/health_ports.h"
#include "netproxy/services/iptables.h"
#include "netproxy/services/model.h"
#include "netproxy/services/node_balancer.h"
#include "netproxy/netproxy.h"
#include "netproxy/repairs.h"
#include "netproxy/state.h"
#include "netproxy/services/relays.h"
#include "netproxy/routes/routes.h"
#include "netproxy/routes/tunnel_guard.h"
#include "netproxy/services/service_ranges.h"
#include "netproxy/services/view.h"
#include "netproxy/services/warnings.h"
#include "netproxy/services/changed_services.h"

#include <stdio.h>

#define TRANSACTION_ELEMENTS 256 /* no more services are added to one that has so many */

static enum ip_family family_of(const char *address) { return strchr(address, ':') == NULL ? IP_V4 : IP_V6; }

static bool has_part(const struct netproxy *n, enum part part) { return (n->disabled & part) == 0; }

/* --- this node as an endpoint of the Service kube-dns --- */

static void dns_client_changed(void *arg, struct slice address, bool is_node)
{
    const struct netproxy *n = arg;
    if (n->dns != NULL)
        dns_process_allow(n->dns, address, is_node);
}

static void serve_dns_endpoint(const struct netproxy *n)
{
    if (n->dns == NULL || n->dns_endpoint == NULL)
        return;
    dns_process_serve_cluster(n->dns, n->dns_endpoint_listen, family_of(n->dns_address) == IP_V6 ? n->cidr6 : n->cidr);
    dns_client_changed((void *)n, slice_str(n->dns_address), true); /* the source of this node's own queries */
    dns_endpoint_repeat(n->dns_endpoint);
}

static void watch_nodes(struct netproxy *n);

/* The node goes on responding when it is no longer listed, because proxies learn that later. */
static void follow_dns_endpoints(struct netproxy *n, const struct json *const *slices, size_t count)
{
    char *address = n->dns_endpoint_address;
    struct err why;
    if (n->dns_endpoint != NULL || !dns_endpoint_find(slices, count, n->node_name, address))
        return;
    ip_host_port(slice_str(address), DNS_ENDPOINT_PORT, n->dns_endpoint_listen, sizeof n->dns_endpoint_listen);
    watch_nodes(n);
    n->dns_endpoint = dns_endpoint_new(informer_objects(n->nodes), dns_client_changed, n);
    serve_dns_endpoint(n);
    if (!has_part(n, PART_SERVICE_PROXY) && netproxy_redirect_dns(n, &why) != 0)
        log_warn(n->env->log, "the host's own DNS queries go through the other Service proxy", "reason=\"%s\"", why.message);
    if (n->is_dns_endpoint != NULL)
        n->is_dns_endpoint(n->arg, address);
}

/* --- caches → rules and names --- */

static void nothing_changed(void *arg, const struct rule *before, const struct rule *after)
{
    (void)arg, (void)before, (void)after;
}

static void iptables_changed(void *arg, const struct rule *before, const struct rule *after)
{
    const struct netproxy *n = arg;
    iptables_change(n->iptables, before, after);
    backend_note_flows(n->stacks[0].backend, before, after);
}

static bool in_iptables(const struct netproxy *n, const struct stack *s) { return n->by_iptables && s->family == IP_V4; }

static bool is_loaded(const struct netproxy *n, const struct stack *s)
{
    return in_iptables(n, s) ? iptables_loaded(n->iptables) : backend_loaded(s->backend);
}

static bool are_loaded(const struct netproxy *n)
{
    for (size_t i = 0; i < n->stack_count && has_part(n, PART_SERVICE_PROXY); i++)
        if (!is_loaded(n, &n->stacks[i]))
            return false;
    return true;
}

/* While nothing is loaded the kernel gets all of the book later. */
static void put_rules(struct netproxy *n, struct stack *s, struct slice key, const struct json *service,
                      const struct json *const *slices, size_t slice_count)
{
    struct rules rules;
    struct model_input in = {
        .services = &service,
        .service_count = service != NULL,
        .slices = slices,
        .slice_count = slice_count,
        .node_name = n->node_name,
        .skip_address = n->dns_address[0] == '\0' || s->family != family_of(n->dns_address) ? NULL : n->dns_address,
        .zone = n->node_zone,
        .family = s->family,
        .on_node = &n->node_balancer.served,
    };
    model_rules(&in, &rules);
    if (slice_is(key, API_FAILOVER_SERVICE))
        api_failover_filter(n->failover, s->family, &rules);
    rule_table_put(&s->book, key, &rules,
             !is_loaded(n, s)    ? nothing_changed
             : in_iptables(n, s) ? iptables_changed
                                 : backend_change,
             in_iptables(n, s) ? (void *)n : s->backend);
}

static void choose_node_ports(struct netproxy *n, struct slice key, const struct object *o, const struct json *service)
{
    const uint16_t taken = node_balancer_put(&n->node_balancer, key, service);
    if (taken == 0)
        return;
    SCOPED_TEXT char *message = mem_printf("A program on the node %s uses port %u, so that node does not serve it. Stop the program, or choose another port.",
                               n->node_name, taken);
    log_warn(n->env->log, "a program of the host uses a port of a LoadBalancer Service", "service=%s port=%u", o->key, taken);
    warnings_post(&n->warnings, o, &(struct warning){"v1", "Service", "PortConflict", message});
}

static void update_service(struct netproxy *n, struct slice key, const struct changed_service *s)
{
    struct json_doc *d = json_doc_new_in(&n->pool);
    const struct json *service = s->service == NULL ? NULL : model_adopt_source_ranges(d, object_tree(s->service, d));
    const struct json **slices = mem_alloc((s->slice_count + 1) * sizeof *slices);
    for (size_t i = 0; i < s->slice_count; i++)
        slices[i] = object_tree(s->slices[i], d);
    if (has_part(n, PART_SERVICE_PROXY))
        choose_node_ports(n, key, s->service, service);
    for (size_t i = 0; i < n->stack_count && has_part(n, PART_SERVICE_PROXY); i++)
        put_rules(n, &n->stacks[i], key, service, slices, s->slice_count);
    if (n->dns_address[0] != '\0' && slice_is(key, "kube-system/kube-dns"))
        follow_dns_endpoints(n, slices, s->slice_count);
    if (n->dns != NULL)
        dns_process_put(n->dns, key, s);
    announcer_put(n->announcer, key, service);
    if (has_part(n, PART_SERVICE_PROXY))
        health_ports_put(n->health_ports, key, service, slices, s->slice_count);
    mem_free(slices);
    json_doc_free(d);
}

static void forget(struct timer *t)
{
    struct netproxy *n = container_of(t, struct netproxy, forget);
    struct share share = share_begin(n->env);
    bool more = false;
    for (size_t i = 0; i < n->stack_count; i++) {
        bool its;
        do
            its = backend_forget(n->stacks[i].backend);
        while (its && !share_is_over(&share));
        more = more || its;
    }
    if (more)
        loop_timer_start(&n->env->loop, &n->forget, 0);
}

static int hand_over(struct netproxy *n, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < n->stack_count; i++)
        rv = handover_apply(&n->stacks[i].handover, reterr);
    return rv;
}

/* What a proxy of the other mode has left would go on translating. The handover table has masqueraded until now. */
static void remove_others(struct netproxy *n)
{
    struct backend *backend = n->stacks[0].backend;
    struct err why;
    n->others_removed = true;
    if (!has_part(n, PART_SERVICE_PROXY))
        return;
    if (hand_over(n, &why) != 0)
        log_error(n->env->log, "cannot remove the rules of disabled parts", "reason=\"%s\"", why.message);
    if (!n->by_iptables && netfilter_has_chain(backend_kernel(backend), IP_V4, "nat", "KUBE-POSTROUTING")) {
        n->committing = true;
        iptables_remove(n->iptables);
    } else if (n->by_iptables && backend_is_there(backend) && backend_remove(backend, &why) != 0) {
        log_warn(n->env->log, "cannot remove the rules of another proxy mode", "reason=\"%s\"", why.message);
    }
}

/* `more`: there are services that have not been looked at. */
static void committed(struct netproxy *n, int status, const struct err *why, bool more)
{
    if (status == 0) {
        n->applied = n->applied || !more;
        n->updated_ms = clock_wall_ms(&n->env->clock);
        n->retry_ms = NETPROXY_RETRY_MIN_MS;
        loop_timer_start(&n->env->loop, &n->forget, 0);
        if (!more)
            announcer_sync(n->announcer); /* not before there are rules for what comes */
        api_failover_applied(n->failover);
        if (!more && !n->others_removed)
            remove_others(n);
        return;
    }
    n->applied = false;
    n->last = *why;
    log_error(n->env->log, "cannot apply the Service rules", "reason=\"%s\" retry_ms=%u", why->message, n->retry_ms);
    loop_timer_start(&n->env->loop, &n->settle, n->retry_ms);
    n->retry_ms = MIN(n->retry_ms * 2, (unsigned)NETPROXY_RETRY_MAX_MS);
}

static void iptables_committed(void *arg, int status, const struct err *why)
{
    struct netproxy *n = arg;
    n->committing = false;
    if (n->by_iptables) {
        backend_flows_noted(n->stacks[0].backend);
        committed(n, status, why, false);
    } else if (status != 0) {
        log_warn(n->env->log, "cannot remove the rules of another proxy mode", "reason=\"%s\"", why->message);
    }
    if ((changed_services_any(&n->watched) || !are_loaded(n) || n->has_new_addresses) && !timer_armed(&n->settle))
        loop_timer_start(&n->env->loop, &n->settle, 0);
}

static int commit_nftables(const struct netproxy *n, struct stack *s, struct err *reterr)
{
    if (!backend_loaded(s->backend)) {
        backend_begin(s->backend);
        rule_table_each(&s->book, backend_change, s->backend);
    }
    backend_set_balancer_ips(s->backend, announcer_added(n->announcer, s->family));
    return backend_commit(s->backend, reterr);
}

static void commit(struct netproxy *n, bool more)
{
    struct stack *first = &n->stacks[0];
    struct err why;
    int rv = 0;
    n->syncs++;
    n->has_new_addresses = false;
    n->synced_ms = clock_monotonic_ms(&n->env->clock);
    for (size_t i = n->by_iptables ? 1 : 0; rv == 0 && i < n->stack_count && has_part(n, PART_SERVICE_PROXY); i++)
        rv = commit_nftables(n, &n->stacks[i], &why);
    if (!n->by_iptables || rv != 0) {
        committed(n, rv, &why, more);
        return;
    }
    if (!iptables_loaded(n->iptables))
        rule_table_each(&first->book, backend_note_flows, first->backend);
    n->committing = true;
    iptables_commit(n->iptables, &first->book);
}

/* Nothing of an earlier proxy serves on this machine, and nothing of this one. */
static bool is_new(struct netproxy *n)
{
    bool is = !n->by_iptables && has_part(n, PART_SERVICE_PROXY);
    for (size_t i = 0; is && i < n->stack_count; i++) {
        const struct stack *s = &n->stacks[i];
        is = !backend_loaded(s->backend) && s->book.services.size == 0 && !backend_is_there(s->backend);
    }
    return is;
}

static size_t pending(const struct netproxy *n)
{
    size_t elements = 0;
    for (size_t i = 0; i < n->stack_count; i++)
        elements += backend_pending(n->stacks[i].backend);
    return elements;
}

/* What the kernel holds changes with each share. Rules that an earlier proxy has left are replaced when all services
 * are known, in one long turn: until then they serve. The tables of iptables get all at once, whenever it is. */
static void update(struct timer *t)
{
    struct netproxy *n = container_of(t, struct netproxy, settle);
    if (n->committing) /* it goes on after that */
        return;
    if (is_new(n))
        commit(n, true);
    struct share share = share_begin(n->env);
    struct changed_service s;
    struct slice key;
    do {
        if (!changed_services_next(&n->watched, &key, &s))
            break;
        update_service(n, key, &s);
    } while (!share_is_over(&share) && pending(n) < TRANSACTION_ELEMENTS);
    bool more = changed_services_any(&n->watched);
    if (more && (n->by_iptables || !are_loaded(n))) {
        loop_timer_start(&n->env->loop, &n->settle, 0);
        return;
    }
    if (n->dns != NULL && !more)
        dns_process_complete(n->dns);
    commit(n, more);
    if (more && are_loaded(n))
        loop_timer_start(&n->env->loop, &n->settle, 0);
}

void netproxy_start_update(struct netproxy *n)
{
    if (n->unsynced > 0 || n->state != NETPROXY_SERVING || timer_armed(&n->settle))
        return;
    uint64_t since_ms =
        clock_monotonic_ms(&n->env->clock) - n->synced_ms; /* the first after a quiet time goes at once */
    loop_timer_start(&n->env->loop, &n->settle, since_ms >= NETPROXY_SETTLE_MS ? 0 : NETPROXY_SETTLE_MS - since_ms);
}

static void warn_of_excess(struct netproxy *n, const struct object *service)
{
    static const struct warning warning = {"v1", "Service", "TooManyAddresses",
                                           "The Service has too many external addresses or source ranges for its number of ports, "
                                           "so only the first ones are served. Split it into several Services."};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (model_service_exceeds(model_adopt_source_ranges(d, object_tree(service, d)))) {
        log_warn(n->env->log, "only the first external addresses of a Service are served", "service=%s", service->key);
        warnings_post(&n->warnings, service, &warning);
    }
}

static void synced(void *arg)
{
    struct netproxy *n = arg;
    if (--n->unsynced == 0 && n->state == NETPROXY_SERVING)
        loop_timer_start(&n->env->loop, &n->settle, 0);
}

static void update_all(void *arg)
{
    struct netproxy *n = arg;
    changed_services_all(&n->watched);
    netproxy_start_update(n);
}

/* The view keeps no other taint than ToBeDeletedByClusterAutoscaler. */
static bool is_leaving(const struct json *node)
{
    return json_at(node, "metadata.deletionTimestamp") != NULL || json_size(json_at(node, "spec.taints")) > 0;
}

static void node_changed(void *arg, struct object *old, struct object *new)
{
    struct netproxy *n = arg;
    struct slice zone = new == NULL ? (struct slice){0} : object_label(new, SLICE("topology.kubernetes.io/zone"));
    struct json_doc *d = json_doc_new();
    const struct json *node = new == NULL ? NULL : object_tree(new, d);
    const bool moved = node_balancer_set_node(&n->node_balancer, node);
    n->node_is_leaving = node == NULL ? old != NULL : is_leaving(node);
    json_doc_free(d);
    if (!moved && slice_equal(zone, slice_str(n->node_zone)))
        return;
    mem_free(n->node_zone);
    n->node_zone = zone.size == 0 ? NULL : mem_slice_dup(zone);
    update_all(n);
}

static void any_node_changed(void *arg, struct object *old, struct object *new)
{
    struct netproxy *n = arg;
    if (n->routes != NULL)
        routes_node_changed(n->routes, old, new);
    if (n->dns_endpoint != NULL)
        dns_endpoint_node_changed(n->dns_endpoint, old, new);
    if (n->needs_node && n->node == NULL && slice_is((new != NULL ? new : old)->name, n->node_name))
        node_changed(n, old, new);
}

static void nodes_synced(void *arg)
{
    struct netproxy *n = arg;
    if (n->routes != NULL)
        routes_nodes_synced(n->routes);
    if (n->awaits_nodes)
        synced(n);
}

static void watch_nodes(struct netproxy *n)
{
    if (n->nodes != NULL)
        return;
    n->open++;
    n->nodes = view_informer_new(n->client, &(struct informer_options){.path = "/api/v1/nodes",
                                                                       .reduce = netproxy_reduce_node,
                                                                       .changed = any_node_changed,
                                                                       .synced = nodes_synced,
                                                                       .arg = n});
}

/* The Node is followed only once it is needed: each watch of each node costs the apiservers memory. At the start it is
 * awaited, because the first commit replaces an earlier netproxy's rules. */
static void learn_node(struct netproxy *n)
{
    const bool is_awaited = n->unsynced > 0 && (n->nodes == NULL || !informer_synced(n->nodes));
    n->needs_node = true;
    n->unsynced += is_awaited;
    if (n->nodes != NULL) {
        n->awaits_nodes = is_awaited;
        node_changed(n, NULL, informer_get(n->nodes, slice_str(n->node_name)));
        return;
    }
    SCOPED_TEXT char *itself = mem_printf("metadata.name=%s", n->node_name);
    n->open++;
    n->node = view_informer_new(n->client, &(struct informer_options){.path = "/api/v1/nodes",
                                                                      .field_selector = itself,
                                                                      .reduce = netproxy_reduce_node,
                                                                      .changed = node_changed,
                                                                      .synced = is_awaited ? synced : NULL,
                                                                      .arg = n});
}

static void learn_node_for(struct netproxy *n, const struct object *o, const char *sign)
{
    if (!n->needs_node && o != NULL && memmem(o->json->data, o->json->size, sign, strlen(sign)) != NULL)
        learn_node(n);
}

bool netproxy_node_is_leaving(struct netproxy *n)
{
    if (!n->needs_node && n->state == NETPROXY_SERVING && !n->routes_only)
        learn_node(n);
    return n->node_is_leaving;
}

static void service_changed(void *arg, struct object *old, struct object *new)
{
    struct netproxy *n = arg;
    if (new != NULL && new->json->size > MODEL_SMALL_SERVICE_BYTES)
        warn_of_excess(n, new);
    changed_services_put_service(&n->watched, old, new);
    learn_node_for(n, new, NODE_BALANCER_CONDITION);
    learn_node_for(n, new, "\"loadBalancerSourceRanges\"");
    learn_node_for(n, new, MODEL_RANGES_ANNOTATION);
    netproxy_start_update(n);
}

static void slice_changed(void *arg, struct object *old, struct object *new)
{
    struct netproxy *n = arg;
    changed_services_put_slice(&n->watched, old, new);
    learn_node_for(n, new, "\"hints\"");
    netproxy_start_update(n);
}

static bool is_applied(void *arg) { return ((const struct netproxy *)arg)->applied; }

/* --- the DNS and the firewall --- */

struct backend *netproxy_dns_backend(const struct netproxy *n)
{
    return n->stacks[n->stacks[0].family == family_of(n->dns_address) ? 0 : n->stack_count - 1].backend;
}

int netproxy_redirect_dns(struct netproxy *n, struct err *reterr)
{
    loop_timer_start(&n->env->loop, &n->forget, 0);
    return backend_redirect_dns(netproxy_dns_backend(n), n->dns_address, n->dns_port, n->dns_served, n->dns_endpoint_address,
                                reterr);
}

static void upstreams_list(const struct netproxy *n, const char *ret[DNS_UPSTREAMS_MAX])
{
    const struct dns_servers *all = &n->upstreams.servers;
    for (size_t i = 0, count = 0; i < all->count; i++)
        if (strcmp(all->addresses[i], n->dns_own) != 0) /* a host's resolv.conf may name it, to resolve Services */
            ret[count++] = all->addresses[i];
}

void netproxy_follow_resolv_conf(struct netproxy *n)
{
    const char *list[DNS_UPSTREAMS_MAX] = {0};
    if (n->dns == NULL || !dns_process_serves(n->dns) || !dns_upstreams_refresh(&n->upstreams))
        return;

    upstreams_list(n, list);
    if (list[0] == NULL) /* the host now relies on the cluster DNS, and so on its former servers */
        return;
    log_info(n->env->log, "the host's name servers have changed", "first=%s", list[0]);
    dns_process_set_upstreams(n->dns, list);
}

static void open_firewall(struct netproxy *n)
{
    struct firewall_needs needs[IP_FAMILIES] = {[IP_V4] = {.cidr = n->cidr}, [IP_V6] = {.cidr = n->cidr6}};
    if (n->dns_address[0] != '\0') {
        needs[family_of(n->dns_address)].dns_address = n->dns_address;
        needs[family_of(n->dns_address)].dns_port = n->dns_served;
    }
    n->firewall = firewall_new(n->env, backend_kernel(n->stacks[0].backend), needs);
    n->open++;
}

/* --- watching the API --- */

static void describe_node(struct netproxy *n)
{
    struct policy_node node = {.is_covered = n->covers_node, .relays = n->node_ip != NULL && n->ipvs_scheduler == NULL};
    if (ip_read(slice_str(n->dns_address), &node.dns)) /* then pods have its family */
        (void)ip_network_read(slice_str(ip_family(&node.dns) == IP_V6 ? n->cidr6 : n->cidr), &node.pods);
    if (n->enforcer != NULL)
        enforcer_set_node(n->enforcer, &node);
}

static void enforce_policies(struct netproxy *n)
{
    struct backend *backends[IP_FAMILIES];
    if (!has_part(n, PART_NETWORK_POLICY))
        return;
    for (size_t i = 0; i < n->stack_count; i++)
        backends[i] = n->stacks[i].backend;
    n->enforcer = enforcer_new(n->env, n->client, backends, n->stack_count, n->node_name);
    n->open++;
    if (n->route_mode != ROUTE_MODE_NONE)
        enforcer_expect_bridge(n->enforcer);
    describe_node(n);
}

void netproxy_confirm(struct netproxy *n, bool covers_node)
{
    const bool waited = n->is_provisional && n->state == NETPROXY_SERVING;
    n->is_provisional = false;
    n->covers_node = covers_node;
    describe_node(n);
    if (!waited)
        return;
    enforce_policies(n);
    synced(n);
}

static void addresses_listed(void *arg)
{
    struct netproxy *n = arg;
    n->has_new_addresses = true;
    netproxy_start_update(n);
}

static void masters_changed(void *arg)
{
    struct netproxy *n = arg;
    changed_services_mark(&n->watched, SLICE(API_FAILOVER_SERVICE));
    netproxy_start_update(n);
}

static void watch_api(struct netproxy *n)
{
    const bool needs_slices = has_part(n, PART_SERVICE_PROXY) || has_part(n, PART_DNS);
    n->unsynced = 1u + needs_slices + n->is_provisional;
    n->open += 6u + needs_slices;
    warnings_init(&n->warnings, n->env, n->client);
    n->node_balancer = (struct node_balancer){.env = n->env, .changed = update_all, .arg = n};
    node_balancer_init(&n->node_balancer);
    if (n->node_ip != NULL)
        log_warn(n->env->log, "in this proxy mode, NetworkPolicies see the node's address instead of the address of a Service's client", "node=%s", n->node_name);
    if (n->node_ip != NULL && n->ipvs_scheduler == NULL)
        n->relays = relays_new(&(struct relays_options){
            .env = n->env, .uv = n->uv, .cidr = n->cidr, .node_ip = n->node_ip, .hides_pods = n->masquerades});
    n->failover = api_failover_new(&(struct api_failover_options){
        .env = n->env, .tls = kube_client_tls(n->client), .relays = n->relays, .changed = masters_changed, .arg = n});
    n->announcer = announcer_new(
        n->env, n->node_name,
        (struct announcer_link){neighbor_announce, neighbor_device, host_has_address, addresses_listed, n});
    n->iptables = iptables_new(&(struct iptables_options){
        .balancer_ips = announcer_added(n->announcer, IP_V4), .abandoned = api_failover_abandoned(n->failover),
        .env = n->env, .cidr = n->cidr, .hides_pods = n->masquerades, .relays = n->relays, .node_ip = n->node_ip, .scheduler = n->ipvs_scheduler, .committed = iptables_committed, .lost = repairs_reload_services, .arg = n});
    n->health_ports = health_ports_new(&(struct health_ports_options){
        .env = n->env, .uv = n->uv, .node_name = n->node_name, .healthy = is_applied, .arg = n, .ipv6 = n->cidr6 != NULL});
    if (n->by_iptables && n->stack_count > 1)
        log_warn(n->env->log, "this proxy mode supports only IPv4: using nftables for IPv6 Services", "table=\"ip6 kube-proxy\"");
    if (!n->is_provisional)
        enforce_policies(n);
    if (n->opens_firewall)
        open_firewall(n);
    n->inspected_ms = clock_monotonic_ms(&n->env->clock);
    loop_timer_start(&n->env->loop, &n->inspect, 0);
    if (n->route_mode != ROUTE_MODE_NONE) {
        watch_nodes(n);
        n->routes = routes_new(&(struct routes_options){
            .env = n->env, .client = n->client, .nodes = n->nodes, .mode = n->route_mode, .cluster_cidr = n->cluster_cidr, .node_name = n->node_name,
            .keeper = n->keeper, .repairs = repairs_note, .arg = n});
        n->open++;
    }
    if (has_part(n, PART_SERVICE_PROXY)) {
        n->ranges = service_ranges_new(n->env, n->client, n->keeper);
        n->open++;
    }
    n->services = view_informer_new(n->client, &(struct informer_options){.path = "/api/v1/services",
                                                                          .reduce = netproxy_reduce_service,
                                                                          .changed = service_changed,
                                                                          .synced = synced,
                                                                          .arg = n});
    if (!needs_slices)
        return;
    n->slices = view_informer_new(n->client, &(struct informer_options){.path = "/apis/discovery.k8s.io/v1/endpointslices",
                                                                        .reduce = netproxy_reduce_endpoint_slice,
                                                                        .changed = slice_changed,
                                                                        .synced = synced,
                                                                        .arg = n});
}

/* --- preparing --- */

static void dns_configured(void *arg)
{
    struct netproxy *n = arg;
    if (n->dns != NULL)
        dns_process_forward(n->dns, dns_config_data(n->dns_config));
}

/* Once the DNS port is known, which the firewall must let in. */
static void start_serving(struct netproxy *n)
{
    if (n->state != NETPROXY_PREPARING)
        return;
    n->state = NETPROXY_SERVING;
    n->last = (struct err){0};
    log_info(n->env->log, "serving", "dns=%s upstreams=%zu", n->dns_address[0] == '\0' ? "none" : n->dns_listen,
             n->upstreams.servers.count);
    watch_api(n);
    if (n->dns_address[0] != '\0') {
        n->dns_config = dns_config_new(n->client, n->domain, n->dns_own, dns_configured, n);
        n->open++;
    }
    if (n->dns_address[0] != '\0' && has_part(n, PART_SERVICE_PROXY)) {
        n->dns_probe = dns_probe_new(n->env, n->dns_address, n->domain);
        n->open++;
    }
    if (n->dns_address[0] != '\0' && n->has_dns_address != NULL)
        n->has_dns_address(n->arg);
}

static void dns_listening(void *arg)
{
    struct netproxy *n = arg;
    n->dns_trouble = (struct err){0};
    if (n->dns_served != n->dns_preferred)
        log_warn(n->env->log, "another program uses the DNS port: queries to the cluster DNS are redirected", "listen=%s", n->dns_listen);
    start_serving(n);
    dns_configured(n);
    serve_dns_endpoint(n);
    update_all(n);
}

/* A DNS server that cannot listen is retried, and does not hold up the rules of Services. */
static void dns_failed(struct netproxy *n, const struct err *why)
{
    n->dns_trouble = *why;
    log_error(n->env->log, "the cluster DNS cannot listen", "reason=\"%s\" retry_ms=%d", why->message, NETPROXY_RETRY_MIN_MS);
    loop_timer_start(&n->env->loop, &n->again, NETPROXY_RETRY_MIN_MS);
    start_serving(n);
}

static void serve_dns(struct netproxy *n, unsigned port);

static void dns_exited(void *arg, const struct err *why)
{
    struct netproxy *n = arg;
    n->dns = NULL;
    n->open--;
    if (why->code == ERR_ADDRESS_IN_USE && n->dns_served != DNS_ENDPOINT_PORT)
        serve_dns(n, DNS_ENDPOINT_PORT);
    else
        dns_failed(n, why);
}

static void serve_dns(struct netproxy *n, unsigned port)
{
    struct dns_process_options o = {.server = {.listen = n->dns_listen, .domain = n->domain},
                                    .own = n->dns_own,
                                    .address = n->dns_address,
                                    .listening = dns_listening,
                                    .exited = dns_exited,
                                    .arg = n};
    struct err why;
    ip_host_port(slice_str(n->dns_address), port, n->dns_listen, sizeof n->dns_listen);
    upstreams_list(n, o.server.upstreams);
    n->dns_served = port;
    if (netproxy_redirect_dns(n, &why) != 0) {
        dns_failed(n, &why);
        return;
    }
    n->dns = dns_process_new(n->env, &o);
    n->open++;
}

static void try_again(struct netproxy *n, const struct err *why)
{
    n->last = *why;
    log_error(n->env->log, "cannot prepare the host's network", "reason=\"%s\" retry_ms=%d", why->message, NETPROXY_RETRY_MIN_MS);
    loop_timer_start(&n->env->loop, &n->again, NETPROXY_RETRY_MIN_MS);
}

static void settings_applied(void *arg, const struct err *why)
{
    struct netproxy *n = arg;
    if (n->state == NETPROXY_SERVING) {
        if (why != NULL)
            log_error(n->env->log, "cannot restore a setting of the host", "reason=\"%s\"", why->message);
    } else if (why != NULL) {
        try_again(n, why);
    } else if (n->dns_address[0] != '\0') {
        serve_dns(n, n->dns_preferred);
    } else {
        start_serving(n);
    }
}

/* A Service proxy that returns needs the handover table until it has its own rules (remove_others). */
static int remove_disabled(struct netproxy *n, struct err *reterr)
{
    int rv = (n->returning & PART_SERVICE_PROXY) != 0 ? 0 : hand_over(n, reterr);
    for (size_t i = 0; rv == 0 && i < n->stack_count && !has_part(n, PART_DNS); i++)
        rv = backend_remove_dns(n->stacks[i].backend, reterr);
    if (rv == 0 && !has_part(n, PART_SERVICE_PROXY))
        rv = service_ranges_remove(n->keeper, reterr);
    if (rv == 0 && n->route_mode == ROUTE_MODE_NONE)
        rv = tunnel_guard_remove(n->keeper, reterr);
    return rv;
}

/* The guard of loopback addresses must be there before route_localnet. */
static void prepare(struct netproxy *n)
{
    struct err why;
    if (remove_disabled(n, &why) != 0 || (n->cidr != NULL && backend_guard_loopback(n->stacks[0].backend, &why) != 0))
        try_again(n, &why);
    else
        host_settings_apply(n->settings);
}

static void prepare_again(struct timer *t)
{
    struct netproxy *n = container_of(t, struct netproxy, again);
    if (n->state == NETPROXY_PREPARING)
        prepare(n);
    else
        serve_dns(n, n->dns_served);
}

/* --- the component --- */

static void free_all(struct netproxy *n)
{
    relays_free(n->relays);
    dns_endpoint_free(n->dns_endpoint);
    for (size_t i = 0; i < n->stack_count; i++) {
        backend_free(n->stacks[i].backend);
        rule_table_release(&n->stacks[i].book);
    }
    changed_services_release(&n->watched);
    mem_pool_release(&n->pool);
    route_changes_free(n->links);
    nft_keeper_unref(n->keeper);
    mem_free(n->node_name);
    mem_free(n->node_zone);
    mem_free(n->cluster_cidr);
    mem_free(n->cidr);
    mem_free(n->cidr6);
    mem_free(n->node_ip);
    mem_free(n->ipvs_scheduler);
    mem_free(n->domain);
    mem_free(n->dns_address);
    mem_free(n->former_dns_address);
    mem_free(n);
}

static void end_if_closed(struct netproxy *n)
{
    if (n->state != NETPROXY_CLOSING || n->open > 0)
        return;
    const struct closing closing = n->close;
    free_all(n);
    closing_end(closing);
}

static int make_stacks(const char *cluster_cidr, struct stack stacks[IP_FAMILIES], size_t *ret_count, struct err *reterr)
{
    struct stack made[IP_FAMILIES] = {{.backend = NULL}};
    struct slice rest = slice_str(cluster_cidr);
    int rv = 0;
    do {
        SCOPED_TEXT char *cidr = mem_slice_dup(slice_trim(slice_cut(&rest, ',')));
        struct backend *b = NULL;
        rv = backend_new(cidr, &b, reterr);
        if (rv == 0 && made[backend_family(b)].backend != NULL) {
            rv = err_set(reterr, ERR_BAD_REQUEST, "--cluster-cidr %s: at most one CIDR per IP family is allowed", cluster_cidr);
            backend_free(b);
        } else if (rv == 0) {
            made[backend_family(b)] = (struct stack){.family = backend_family(b), .backend = b};
        }
    } while (rv == 0 && rest.data != NULL);
    if (rv != 0) {
        backend_free(made[IP_V4].backend);
        backend_free(made[IP_V6].backend);
        return rv;
    }
    *ret_count = 0;
    for (size_t i = 0; i < IP_FAMILIES; i++)
        if (made[i].backend != NULL)
            stacks[(*ret_count)++] = made[i];
    if (*ret_count > 1)
        backend_share_keeper(stacks[1].backend, stacks[0].backend);
    return 0;
}

/* Of the list, that of the family; NULL: there is none. */
static char *cidr_of(const char *cluster_cidr, enum ip_family family)
{
    for (struct slice rest = slice_str(cluster_cidr); rest.size > 0;) {
        const struct slice one = slice_trim(slice_cut(&rest, ','));
        if ((slice_find(one, ':') < one.size) == (family == IP_V6))
            return mem_slice_dup(one);
    }
    return NULL;
}

/* What pods of IPv6 alone cannot have. */
static int check_families(const struct netproxy_options *o, struct err *reterr)
{
    SCOPED_TEXT char *four = cidr_of(o->cluster_cidr, IP_V4), *six = cidr_of(o->cluster_cidr, IP_V6);
    const bool has[IP_FAMILIES] = {[IP_V4] = four != NULL, [IP_V6] = six != NULL};
    struct ip address;
    int rv = 0;
    if (o->dns_address[0] != '\0' && !ip_read(slice_str(o->dns_address), &address))
        rv = err_set(reterr, ERR_BAD_REQUEST, "--dns-address '%s' is not an IP address", o->dns_address);
    else if (o->dns_address[0] != '\0' && !has[ip_family(&address)])
        rv = err_set(reterr, ERR_BAD_REQUEST, "--dns-address %s: pods have no %s (--cluster-cidr %s)", o->dns_address,
                     ip_family_name(ip_family(&address)), o->cluster_cidr);
    else if (!has[IP_V4] && strcmp(o->mode, "nftables") != 0)
        rv = err_set(reterr, ERR_BAD_REQUEST, "--proxy-mode %s requires IPv4, but pods are IPv6-only (--cluster-cidr %s): use nftables",
                     o->mode, o->cluster_cidr);
    return rv;
}

/* A master without pods needs no packet rule and no DNS: its apiserver connects to pods' own addresses. */
static int routes_only_new(struct env *env, const struct netproxy_options *o, struct netproxy **ret, struct err *reterr)
{
    struct ip address;
    struct ip_range network;
    char text[IP_TEXT_MAX];
    enum route_mode route_mode;
    int rv = route_mode_parse(o->pod_network, &route_mode, reterr);
    if (rv != 0)
        return rv;
    if (!ip_read(slice_str(o->master_ip), &address))
        return err_set(reterr, ERR_BAD_REQUEST, "--master-ip '%s' is not an IP address", o->master_ip);
    if (route_mode == ROUTE_MODE_NONE)
        return err_set(reterr, ERR_BAD_REQUEST, "--master-ip requires --pod-network");
    struct slice rest = slice_str(o->cluster_cidr);
    do {
        if (!ip_network_read(slice_trim(slice_cut(&rest, ',')), &network))
            return err_set(reterr, ERR_BAD_REQUEST, "--cluster-cidr '%s' is not a CIDR such as 10.244.0.0/16", o->cluster_cidr);
    } while (rest.size > 0);
    ip_print(&address, text);
    struct netproxy *n = NEW(struct netproxy);
    *n = (struct netproxy){.env = env, .client = o->client, .state = NETPROXY_SERVING, .routes_only = true, .open = 1};
    timer_init(&n->settle, update);
    timer_init(&n->forget, forget);
    timer_init(&n->again, prepare_again);
    timer_init(&n->inspect, repairs_inspect);
    n->links = route_changes_new(ROUTE_VXLAN_DEVICE);
    n->keeper = nft_keeper_new();
    repairs_adopt_guards(n, o->holder);
    loop_timer_start(&env->loop, &n->inspect, ROUTES_INSPECT_MS);
    watch_nodes(n);
    n->routes = routes_new(&(struct routes_options){
        .env = env, .client = o->client, .nodes = n->nodes, .mode = route_mode, .cluster_cidr = o->cluster_cidr, .master_address = text,
        .keeper = n->keeper, .repairs = repairs_note, .arg = n});
    *ret = n;
    return 0;
}

int netproxy_new(struct env *env, const struct netproxy_options *o, struct netproxy **ret, struct err *reterr)
{
    if (o->master_ip != NULL)
        return routes_only_new(env, o, ret, reterr);
    const bool ipvs = strcmp(o->mode, "ipvs") == 0, relays = strcmp(o->mode, "userspace") == 0;
    if (!relays && !ipvs && strcmp(o->mode, "nftables") != 0 && strcmp(o->mode, "iptables") != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--proxy-mode '%s' must be nftables, iptables, ipvs or userspace", o->mode);
    if ((relays || ipvs) && (o->node_ip == NULL || !model_ipv4(slice_str(o->node_ip))))
        return err_set(reterr, ERR_BAD_REQUEST, "--proxy-mode %s requires --node-ip, an IPv4 address of this node", o->mode);
    if (ipvs && o->ipvs_scheduler[strspn(o->ipvs_scheduler, "abcdefghijklmnopqrstuvwxyz")] != '\0')
        return err_set(reterr, ERR_BAD_REQUEST, "--ipvs-scheduler '%s' must be rr, lc, sh or another scheduler of ipvsadm", o->ipvs_scheduler);
    struct stack stacks[IP_FAMILIES];
    size_t stack_count = 0;
    enum route_mode route_mode;
    int rv = route_mode_parse(o->pod_network, &route_mode, reterr);
    if (rv == 0)
        rv = check_families(o, reterr);
    if (rv == 0)
        rv = make_stacks(o->cluster_cidr, stacks, &stack_count, reterr);
    if (rv != 0)
        return rv;
    struct netproxy *n = NEW(struct netproxy);
    n->env = env;
    n->client = o->client;
    n->uv = o->uv;
    memcpy(n->stacks, stacks, sizeof stacks);
    n->stack_count = stack_count;
    n->has_dns_address = o->has_dns_address;
    n->is_dns_endpoint = o->is_dns_endpoint;
    n->arg = o->arg;
    n->disabled = o->disabled;
    n->returning = o->returning;
    n->is_provisional = o->is_provisional;
    n->node_name = mem_strdup(o->node_name);
    n->cidr = cidr_of(o->cluster_cidr, IP_V4);
    n->cidr6 = cidr_of(o->cluster_cidr, IP_V6);
    n->by_iptables = strcmp(o->mode, "nftables") != 0 && has_part(n, PART_SERVICE_PROXY);
    n->node_ip = n->by_iptables && (relays || ipvs) ? mem_strdup(o->node_ip) : NULL;
    n->ipvs_scheduler = ipvs ? mem_strdup(o->ipvs_scheduler) : NULL;
    n->domain = mem_strdup(o->cluster_domain);
    n->dns_address = mem_strdup(has_part(n, PART_DNS) ? o->dns_address : "");
    if (!has_part(n, PART_DNS) && o->dns_address[0] != '\0')
        n->former_dns_address = mem_printf("%s/%u", o->dns_address, ip_family_bits(family_of(o->dns_address)));
    n->dns_port = o->dns_port;
    n->dns_preferred = o->frees_dns_port ? DNS_ENDPOINT_PORT : o->dns_port;
    struct ip dns_address;
    if (ip_read(slice_str(o->dns_address), &dns_address)) {
        char usual[IP_TEXT_MAX];
        ip_print(&dns_address, usual);
        ip_host_port(slice_str(usual), o->dns_port, n->dns_own, sizeof n->dns_own);
    }
    n->opens_firewall = o->open_firewall;
    n->upstreams = o->upstreams;
    (void)dns_upstreams_refresh(&n->upstreams); /* the options are as old as the process */
    n->covers_node = o->covers_node;
    n->route_mode = route_mode;
    n->cluster_cidr = mem_strdup(o->cluster_cidr);
    n->masquerades = o->masquerade || route_mode != ROUTE_MODE_NONE;
    for (size_t i = 0; i < stack_count && n->masquerades; i++) /* as only nodes know them */
        backend_hide_pods(stacks[i].backend);
    for (size_t i = 0; i < stack_count && !has_part(n, PART_SERVICE_PROXY); i++)
        backend_beside_other_proxy(stacks[i].backend);
    for (size_t i = 0; i < stack_count; i++)
        n->stacks[i].handover = (struct handover){
            .backend = stacks[i].backend,
            .disabled = o->disabled,
            .masqueraded_pods = !n->masquerades ? NULL : stacks[i].family == IP_V6 ? n->cidr6 : n->cidr};
    n->retry_ms = NETPROXY_RETRY_MIN_MS;
    timer_init(&n->settle, update);
    timer_init(&n->forget, forget);
    timer_init(&n->again, prepare_again);
    timer_init(&n->inspect, repairs_inspect);
    n->links = route_changes_new(ROUTE_VXLAN_DEVICE);
    n->keeper = nft_keeper_ref(backend_keeper(stacks[0].backend));
    repairs_adopt_guards(n, o->holder);
    n->settings = host_settings_new(&(struct host_settings_options){
        .env = env, .cidr = n->cidr, .cidr6 = n->cidr6, .dns_address = n->dns_address, .former_dns_address = n->former_dns_address,
        .encrypts = route_mode == ROUTE_MODE_WIREGUARD, .hands_over = !has_part(n, PART_SERVICE_PROXY), .conntrack = o->conntrack,
        .applied = settings_applied, .arg = n});
    n->open++;
    prepare(n);
    *ret = n;
    return 0;
}

static bool lacks_dns(const struct netproxy *n) { return n->dns_address[0] != '\0' && (n->dns == NULL || !dns_process_serves(n->dns)); }

static bool is_dns_silent(const struct netproxy *n) { return n->dns_probe != NULL && dns_probe_fails(n->dns_probe); }

static const char *policy_problem(const struct netproxy *n) { return n->enforcer == NULL ? NULL : enforcer_problem(n->enforcer); }

bool netproxy_ready(const struct netproxy *n)
{
    return n->routes_only ? routes_ready(n->routes, NULL)
                          : n->applied && !lacks_dns(n) && !is_dns_silent(n) && policy_problem(n) == NULL;
}

void netproxy_ask(struct netproxy *n, struct http_exchange *x, const struct policy_gate_key *signer)
{
    SCOPED(buf_release) struct buf reason = {0};
    if (n->enforcer != NULL) {
        enforcer_ask(n->enforcer, x, signer);
    } else if (!has_part(n, PART_NETWORK_POLICY) && !n->is_provisional) {
        policy_gate_respond(signer, x, 200, "ok");
    } else {
        netproxy_waits(n, &reason);
        http_respond(x, 503, NULL, 0, buf_slice(&reason), NULL);
    }
}

bool netproxy_has_rules(const struct netproxy *n) { return n->applied; }
int64_t netproxy_updated_ms(const struct netproxy *n) { return n->updated_ms; }

void netproxy_waits(const struct netproxy *n, struct buf *out)
{
    if (n->routes_only)
        (void)routes_ready(n->routes, out);
    else if (n->state == NETPROXY_PREPARING)
        buf_printf(out, "preparing the host's network%s%s", n->last.code == 0 ? "" : " failed: ",
                   n->last.code == 0 ? "" : n->last.message);
    else if (n->dns_trouble.code != 0)
        buf_printf(out, "the cluster DNS cannot listen: %s", n->dns_trouble.message);
    else if (is_dns_silent(n))
        buf_printf(out, "the cluster DNS does not answer queries on %s", n->dns_own);
    else if (n->unsynced > 0)
        buf_append_str(out, "Services and EndpointSlices have not been listed yet");
    else if (n->applied && policy_problem(n) != NULL)
        buf_printf(out, "NetworkPolicies are not enforced: %s", policy_problem(n));
    else if (n->applied)
        buf_append_str(out, "the DNS process has not read all Services yet");
    else
        buf_printf(out, "the packet rules are not in the kernel yet%s%s", n->last.code == 0 ? "" : ", which rejects them: ",
                   n->last.code == 0 ? "" : n->last.message);
}

void netproxy_metrics(const struct netproxy *n, struct buf *out)
{
    struct backend_figures f = {.transactions = 0};
    size_t rules = 0;
    for (size_t i = 0; i < n->stack_count; i++) {
        const struct backend_figures one = backend_figures(n->stacks[i].backend);
        f.transactions += one.transactions;
        f.failures += one.failures;
        f.flows_forgotten += one.flows_forgotten;
        f.elements += one.elements;
        f.last_changed += one.last_changed;
        rules += n->stacks[i].book.claims.size;
    }
    buf_printf(
        out,
        "# TYPE keelson_netproxy_rules gauge\nkeelson_netproxy_rules %zu\n"
        "# TYPE keelson_netproxy_elements gauge\nkeelson_netproxy_elements %zu\n"
        "# TYPE keelson_netproxy_last_changed gauge\nkeelson_netproxy_last_changed %zu\n"
        "# TYPE keelson_netproxy_syncs_total counter\nkeelson_netproxy_syncs_total %llu\n"
        "# TYPE keelson_netproxy_transactions_total counter\nkeelson_netproxy_transactions_total %llu\n"
        "# TYPE keelson_netproxy_failures_total counter\nkeelson_netproxy_failures_total %llu\n"
        "# TYPE keelson_netproxy_udp_flows_forgotten_total counter\nkeelson_netproxy_udp_flows_forgotten_total %llu\n"
        "# TYPE keelson_netproxy_load_balancer_addresses gauge\nkeelson_netproxy_load_balancer_addresses %zu\n"
        "# TYPE keelson_netproxy_node_routes gauge\nkeelson_netproxy_node_routes %zu\n"
        "# TYPE keelson_netproxy_node_tunnels gauge\nkeelson_netproxy_node_tunnels %zu\n",
        rules, f.elements, f.last_changed, (unsigned long long)n->syncs,
        (unsigned long long)f.transactions, (unsigned long long)f.failures, (unsigned long long)f.flows_forgotten,
        n->announcer == NULL ? 0 : announcer_held(n->announcer), n->routes == NULL ? 0 : routes_held(n->routes),
        n->routes == NULL ? 0 : routes_tunnels(n->routes));
    buf_printf(out, "# TYPE keelson_netproxy_repairs_total counter\nkeelson_netproxy_repairs_total %llu\n", (unsigned long long)n->repairs);
    buf_printf(out,
               "# TYPE keelson_netproxy_disabled gauge\nkeelson_netproxy_disabled{part=\"dns\"} %d\n"
               "keelson_netproxy_disabled{part=\"serviceProxy\"} %d\nkeelson_netproxy_disabled{part=\"networkPolicy\"} %d\n",
               !has_part(n, PART_DNS), !has_part(n, PART_SERVICE_PROXY), !has_part(n, PART_NETWORK_POLICY));
    if (n->enforcer != NULL)
        enforcer_metrics(n->enforcer, out);
    if (n->dns != NULL)
        dns_process_metrics(n->dns, out);
    if (n->dns_config != NULL)
        dns_config_metrics(n->dns_config, out);
}

static void part_closed(void *arg)
{
    struct netproxy *n = arg;
    n->open--;
    end_if_closed(n);
}

void netproxy_close(struct netproxy *n, void (*closed)(void *arg), void *arg)
{
    closing_begin(&n->close, closed, arg);
    TRANSITION(n->state, FROM(NETPROXY_PREPARING, NETPROXY_SERVING), NETPROXY_CLOSING);
    loop_timer_stop(&n->env->loop, &n->settle);
    loop_timer_stop(&n->env->loop, &n->again);
    loop_timer_stop(&n->env->loop, &n->forget);
    loop_timer_stop(&n->env->loop, &n->inspect);
    if (n->firewall != NULL)
        firewall_close(n->firewall, part_closed, n);
    if (n->services != NULL) {
        node_balancer_release(&n->node_balancer);
        warnings_close(&n->warnings, part_closed, n);
        informer_close(n->services, part_closed, n);
        if (n->slices != NULL)
            informer_close(n->slices, part_closed, n);
        if (n->node != NULL)
            informer_close(n->node, part_closed, n);
        announcer_close(n->announcer, part_closed, n);
        api_failover_close(n->failover, part_closed, n);
        if (n->enforcer != NULL)
            enforcer_close(n->enforcer, part_closed, n);
        health_ports_close(n->health_ports, part_closed, n);
        iptables_close(n->iptables, part_closed, n);
    }
    if (n->ranges != NULL)
        service_ranges_close(n->ranges, part_closed, n);
    if (n->routes != NULL)
        routes_close(n->routes, part_closed, n);
    if (n->nodes != NULL)
        informer_close(n->nodes, part_closed, n);
    if (n->dns_config != NULL)
        dns_config_close(n->dns_config, part_closed, n);
    if (n->dns != NULL) {
        dns_process_close(n->dns, part_closed, n);
        n->dns = NULL;
    }
    if (n->dns_probe != NULL)
        dns_probe_close(n->dns_probe, part_closed, n);
    if (n->settings != NULL)
        host_settings_close(n->settings, part_closed, n);
}
