/* The userspace proxy; see relays.h. */
#include "common/base.h"

#include "common/map.h"
#include "common/mem.h"
#include "common/uv/uv_port_proxy.h"
#include "netproxy/services/relays.h"

#include <stdio.h>

#define CLIENTS_MAX 65536 /* with session affinity, per port */

static const char *const protocols[] = {[RULE_TCP] = "tcp", [RULE_UDP] = "udp", [RULE_SCTP] = "sctp"};

struct relays {
    struct env *env;
    struct uv_env *uv;
    char *cidr, *node_ip;
    struct ip_range pods;
    uint32_t own;
    bool hides_pods;
    struct map ports; /* "tcp 10.96.0.5 80" → struct port * */
};

/* One address and port of a Service, or a node port. */
struct port {
    struct relays *owner;
    struct uv_port_proxy *carry;
    uint16_t number; /* the port that netproxy listens on */
    struct turns turns;
    struct rule_endpoint *endpoints;
    struct ip_range *clients;
    size_t client_count;
    bool external_local, restricted, wanted;
    unsigned affinity_s;
    struct map known; /* address of a client → struct known * */
};

struct known {
    uint32_t address; /* the endpoint that the client was given */
    uint16_t port;
    uint64_t until_ms;
};

static void key_of(const struct rule *r, char ret[80])
{
    (void)snprintf(ret, 80, "%s %s %u", protocols[r->protocol], r->address, r->port);
}

/* --- choosing an endpoint --- */

const struct rule_endpoint *turns_take(struct turns *t, bool only_local)
{
    for (size_t i = 0; i < t->count; i++) {
        const struct rule_endpoint *e = &t->endpoints[t->next++ % t->count];
        if (model_serves(e, only_local))
            return e;
    }
    return NULL;
}

static struct port_proxy_address address_of(const struct rule_endpoint *e)
{
    struct port_proxy_address a = {.port = e->port};
    (void)model_address(slice_str(e->address), &a.address); /* the model has validated it */
    return a;
}

static bool may_come(const struct port *p, uint32_t client)
{
    const struct ip address = ip_of_v4(client);
    bool may = !p->restricted;
    for (size_t i = 0; !may && i < p->client_count; i++)
        may = ip_range_has(&p->clients[i], &address);
    return may;
}

static bool is_inside(const struct relays *r, uint32_t client)
{
    const struct ip address = ip_of_v4(client);
    return ip_range_has(&r->pods, &address) || client == r->own || client >> 24 == 127;
}

static bool is_there(const struct port *p, const struct known *k)
{
    for (size_t i = 0; i < p->turns.count; i++) {
        const struct port_proxy_address a = address_of(&p->endpoints[i]);
        if (a.address == k->address && a.port == k->port)
            return true;
    }
    return false;
}

static void forget_clients(struct port *p, uint64_t now_ms)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->known, &at)) != NULL;) {
        struct known *k = e->value;
        if (k->until_ms <= now_ms) {
            (void)map_remove(&p->known, map_key(e)); /* returns `k` */
            mem_free(k);
        }
    }
}

static void remember(struct port *p, uint32_t client, struct port_proxy_address a, uint64_t now_ms)
{
    const struct slice key = slice_of(&client, sizeof client);
    struct known *k = map_get(&p->known, key);
    if (k == NULL && p->known.size >= CLIENTS_MAX)
        forget_clients(p, now_ms);
    if (k == NULL && p->known.size >= CLIENTS_MAX)
        return; /* the client gets no affinity */
    if (k == NULL) {
        k = NEW(struct known);
        map_put(&p->known, key, k);
    }
    *k = (struct known){a.address, a.port, now_ms + (uint64_t)p->affinity_s * 1000};
}

static bool choose(void *arg, struct port_proxy_address client, unsigned failed, struct port_proxy_address *ret)
{
    struct port *p = arg;
    const uint64_t now_ms = clock_monotonic_ms(&p->owner->env->clock);
    const struct known *k = map_get(&p->known, slice_of(&client.address, sizeof client.address));
    if (failed >= p->turns.count || !may_come(p, client.address))
        return false;
    if (failed == 0 && k != NULL && k->until_ms > now_ms && is_there(p, k)) {
        *ret = (struct port_proxy_address){k->address, k->port};
    } else {
        const struct rule_endpoint *e =
            turns_take(&p->turns, p->external_local && !is_inside(p->owner, client.address));
        if (e == NULL)
            return false;
        *ret = address_of(e);
    }
    if (p->affinity_s > 0)
        remember(p, client.address, *ret, now_ms);
    return true;
}

/* --- ports --- */

static void port_free(struct port *p)
{
    struct map_entry *e;
    uv_port_proxy_free(p->carry);
    for (size_t at = 0; (e = map_next(&p->known, &at)) != NULL;)
        mem_free(e->value);
    map_release(&p->known);
    mem_free(p->endpoints);
    mem_free(p->clients);
    mem_free(p);
}

static struct port *port_new(struct relays *r, const struct rule *rule)
{
    struct port *p = NEW(struct port);
    struct err why;
    p->owner = r;
    const struct port_proxy_options o = {.udp = rule->protocol == RULE_UDP, .choose = choose, .arg = p};
    int rv = rule->protocol == RULE_SCTP
                 ? err_set(&why, ERR_BAD_REQUEST, "the userspace mode does not support SCTP: use nftables or iptables")
                 : uv_port_proxy_new(r->uv, &o, &p->carry, &p->number, &why);
    if (rv != 0)
        log_error(r->env->log, "cannot proxy a Service port", "port=%s reason=\"%s\"", rule->comment, why.message);
    return p;
}

static void *copy(const void *list, size_t bytes)
{
    void *to = mem_alloc(bytes + 1);
    if (bytes > 0)
        memcpy(to, list, bytes);
    return to;
}

static void port_set(struct port *p, const struct rule *rule)
{
    struct rule_endpoint *old = p->endpoints;
    const size_t old_count = p->turns.count;
    mem_free(p->clients);
    p->endpoints = copy(rule->endpoints, rule->endpoint_count * sizeof *old);
    p->turns = (struct turns){p->endpoints, rule->endpoint_count, p->turns.next};
    p->clients = copy(rule->clients, rule->client_count * sizeof *p->clients);
    p->client_count = rule->client_count;
    p->external_local = rule->external_local;
    p->restricted = rule->restricted;
    p->affinity_s = rule->affinity_seconds;
    for (size_t i = 0; i < old_count; i++) {
        const struct port_proxy_address a = address_of(&old[i]);
        if (p->carry != NULL && !is_there(p, &(struct known){.address = a.address, .port = a.port}))
            uv_port_proxy_forget(p->carry, a);
    }
    mem_free(old);
}

void relays_change(void *relays, const struct rule *before, const struct rule *after)
{
    struct relays *r = relays;
    char key[80];
    key_of(after != NULL ? after : before, key);
    struct port *p = map_get(&r->ports, slice_str(key));
    if (after == NULL) {
        (void)map_remove(&r->ports, slice_str(key)); /* returns `p` */
        if (p != NULL)
            port_free(p);
        return;
    }
    if (p == NULL) {
        p = port_new(r, after);
        map_put(&r->ports, slice_str(key), p);
    }
    p->wanted = true;
    port_set(p, after);
}

void relays_replace(struct relays *r, const struct rule_table *b)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&r->ports, &at)) != NULL;)
        ((struct port *)e->value)->wanted = false;
    rule_table_each(b, relays_change, r);
    for (size_t at = 0; (e = map_next(&r->ports, &at)) != NULL;) {
        struct port *p = e->value;
        if (!p->wanted) {
            (void)map_remove(&r->ports, map_key(e)); /* it is `p` */
            port_free(p);
        }
    }
}

/* --- the connections to one endpoint --- */

/* NULL: there is none. */
static struct uv_port_proxy *proxy_of(const struct relays *r, const struct ip *service, uint16_t port)
{
    struct rule rule = {.protocol = RULE_TCP, .port = port};
    char key[80];
    ip_print(service, rule.address);
    key_of(&rule, key);
    const struct port *p = map_get(&r->ports, slice_str(key));
    return p == NULL ? NULL : p->carry;
}

bool relays_have_connections(const struct relays *r, const struct ip *service, uint16_t port, const struct ip *endpoint,
                             uint16_t endpoint_port)
{
    struct uv_port_proxy *proxy = proxy_of(r, service, port);
    const struct port_proxy_address backend = {ip_to_v4(endpoint), endpoint_port};
    return proxy != NULL && uv_port_proxy_connections(proxy, backend, false) > 0;
}

size_t relays_reset(struct relays *r, const struct ip *service, uint16_t port, const struct ip *endpoint,
                    uint16_t endpoint_port)
{
    struct uv_port_proxy *proxy = proxy_of(r, service, port);
    const struct port_proxy_address backend = {ip_to_v4(endpoint), endpoint_port};
    return proxy == NULL ? 0 : uv_port_proxy_connections(proxy, backend, true);
}

/* --- redirect rules --- */

static void write_redirect(const struct relays *r, const struct rule *rule, uint16_t to, struct buf *out)
{
    const char *protocol = protocols[rule->protocol], *kind = rule->address[0] == '\0' ? "NODEPORT" : "PORTALS";
    for (unsigned host = 0; host < 2; host++) {
        buf_printf(out, "-A KUBE-%s-%s", kind, host ? "HOST" : "CONTAINER");
        if (rule->address[0] != '\0')
            buf_printf(out, " -d %s/32", rule->address);
        buf_printf(out, " -p %s -m comment --comment \"%s\" -m %s --dport %u", protocol, rule->comment, protocol,
                   rule->port);
        if (host) /* UDP replies come from that address, not from 127.0.0.1 */
            buf_printf(out, " -j DNAT --to-destination %s:%u\n", r->node_ip, to);
        else
            buf_printf(out, " -j REDIRECT --to-ports %u\n", to);
    }
}

void relays_write(const struct relays *r, const struct rule_table *b, struct buf *out)
{
    struct map_entry *e;
    buf_append_str(out, "*nat\n"
                        ":KUBE-PORTALS-CONTAINER - [0:0]\n:KUBE-PORTALS-HOST - [0:0]\n"
                        ":KUBE-NODEPORT-CONTAINER - [0:0]\n:KUBE-NODEPORT-HOST - [0:0]\n"
                        ":KUBE-POSTROUTING - [0:0]\n");
    for (size_t at = 0; (e = map_next(&b->claims, &at)) != NULL;) {
        char key[80];
        key_of(e->value, key);
        const struct port *p = map_get(&r->ports, slice_str(key));
        if (p != NULL && p->number != 0)
            write_redirect(r, e->value, p->number, out);
    }
    if (r->hides_pods)
        buf_printf(out, "-A KUBE-POSTROUTING -s %s ! -d %s -j MASQUERADE --random-fully\n", r->cidr, r->cidr);
    buf_append_str(out, "COMMIT\n");
}

/* --- life cycle --- */

struct relays *relays_new(const struct relays_options *o)
{
    struct relays *r = NEW(struct relays);
    *r = (struct relays){.env = o->env, .uv = o->uv, .hides_pods = o->hides_pods};
    r->cidr = mem_strdup(o->cidr);
    r->node_ip = mem_strdup(o->node_ip);
    (void)ip_network_read(slice_str(o->cidr), &r->pods); /* both were validated before */
    (void)model_address(slice_str(o->node_ip), &r->own);
    return r;
}

void relays_free(struct relays *r)
{
    struct map_entry *e;
    if (r == NULL)
        return;
    for (size_t at = 0; (e = map_next(&r->ports, &at)) != NULL;)
        port_free(e->value);
    map_release(&r->ports);
    mem_free(r->cidr);
    mem_free(r->node_ip);
    mem_free(r);
}
