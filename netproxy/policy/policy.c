/* Parses NetworkPolicies; see policy.h. */
#include "common/base.h"

#include "common/encoding/json.h"
#include "common/mem.h"
#include "netproxy/services/model.h"
#include "netproxy/policy/policy.h"

#include <stdlib.h>

/* --- networks --- */

static void add_addresses(struct policy_rule *r, const struct ip *first, const struct ip *last)
{
    if (ip_order(first, last) > 0)
        return;
    r->addresses = mem_realloc(r->addresses, (r->address_count + 1) * sizeof *r->addresses);
    r->addresses[r->address_count++] = (struct ip_range){*first, *last};
}

static int address_order(const void *a, const void *b)
{
    return ip_order(&((const struct ip_range *)a)->first, &((const struct ip_range *)b)->first);
}

static bool read_network(const struct json *v, enum ip_family family, struct ip_range *ret)
{
    return ip_network_read(json_string(v), ret) && ip_family(&ret->first) == family;
}

/* Adds the ranges of a CIDR that remain without its exceptions, which may be nested. */
static void read_block(const struct json *block, enum ip_family family, struct policy_rule *ret)
{
    struct json_iterator i = json_iterate(json_get(block, "except"));
    struct ip_range all, *except = mem_alloc((json_size(json_get(block, "except")) + 1) * sizeof *except);
    size_t count = 0;
    while (json_next(&i))
        count += read_network(i.value, family, &except[count]);
    if (read_network(json_get(block, "cidr"), family, &all)) {
        struct ip from = all.first;
        bool more = true; /* addresses remain from `from` on */
        qsort(except, count, sizeof *except, address_order);
        for (size_t k = 0; k < count && more && ip_order(&except[k].first, &all.last) <= 0; k++) {
            if (ip_order(&except[k].first, &from) > 0) {
                const struct ip last = ip_minus(except[k].first, 1);
                add_addresses(ret, &from, &last);
            }
            more = ip_order(&except[k].last, &all.last) < 0;
            if (more && ip_order(&except[k].last, &from) >= 0)
                from = ip_plus(except[k].last, 1);
        }
        if (more)
            add_addresses(ret, &from, &all.last);
    }
    mem_free(except);
}

/* --- rules --- */

static int read_peer(const struct json *peer, enum ip_family family, struct policy_rule *ret, struct err *reterr)
{
    const struct json *namespaces = json_get(peer, "namespaceSelector"), *pods = json_get(peer, "podSelector");
    int rv = 0;
    if (json_get(peer, "ipBlock") != NULL) {
        read_block(json_get(peer, "ipBlock"), family, ret);
        return 0;
    }
    ret->peers = mem_realloc(ret->peers, (ret->peer_count + 1) * sizeof *ret->peers);
    struct policy_peer *p = &ret->peers[ret->peer_count++];
    *p = (struct policy_peer){.own_namespace = namespaces == NULL};
    if (namespaces != NULL)
        rv = selector_from_json(namespaces, &p->namespaces, reterr);
    if (rv == 0 && pods != NULL)
        rv = selector_from_json(pods, &p->pods, reterr);
    return rv;
}

uint8_t policy_protocol(struct slice text)
{
    return slice_is(text, "UDP") ? POLICY_UDP : slice_is(text, "SCTP") ? POLICY_SCTP : POLICY_TCP;
}

static void read_port(const struct json *v, struct policy_rule *ret)
{
    const struct json *port = json_get(v, "port");
    struct policy_port p = {.protocol = policy_protocol(json_string_at(v, "protocol")), .last = UINT16_MAX};
    if (json_type(port) == JSON_STRING) {
        p.name = mem_slice_dup(json_string(port));
    } else if (port != NULL) {
        p.first = (uint16_t)json_int_or(port, 0);
        p.last = (uint16_t)json_int_at(v, "endPort", p.first);
    }
    ret->ports = mem_realloc(ret->ports, (ret->port_count + 1) * sizeof *ret->ports);
    ret->ports[ret->port_count++] = p;
}

static int read_rule(const struct json *rule, const char *peers_field, enum ip_family family, struct policy_rule *ret,
                     struct err *reterr)
{
    struct json_iterator peers = json_iterate(json_get(rule, peers_field)),
                         ports = json_iterate(json_get(rule, "ports"));
    int rv = 0;
    *ret = (struct policy_rule){.everybody = json_size(json_get(rule, peers_field)) == 0};
    while (rv == 0 && json_next(&peers))
        rv = read_peer(peers.value, family, ret, reterr);
    while (json_next(&ports))
        read_port(ports.value, ret);
    return rv;
}

/* --- policies --- */

static bool names(const struct json *types, const char *direction)
{
    struct json_iterator i = json_iterate(types);
    while (json_next(&i))
        if (slice_is(json_string(i.value), direction))
            return true;
    return false;
}

static void release_rule(struct policy_rule *r)
{
    for (size_t i = 0; i < r->peer_count; i++) {
        selector_release(&r->peers[i].namespaces);
        selector_release(&r->peers[i].pods);
    }
    for (size_t i = 0; i < r->port_count; i++)
        mem_free(r->ports[i].name);
    mem_free(r->peers);
    mem_free(r->addresses);
    mem_free(r->ports);
}

static void release_rules(struct policy *p)
{
    for (size_t direction = 0; direction < POLICY_DIRECTIONS; direction++) {
        for (size_t i = 0; i < p->directions[direction].count; i++)
            release_rule(&p->directions[direction].rules[i]);
        mem_free(p->directions[direction].rules);
        p->directions[direction].rules = NULL;
        p->directions[direction].count = 0;
    }
}

int policy_read(const struct json *object, enum ip_family family, struct policy *ret, struct err *reterr)
{
    static const struct {
        const char *type, *rules, *peers_field;
    } directions[POLICY_DIRECTIONS] = {{"Ingress", "ingress", "from"}, {"Egress", "egress", "to"}};
    const struct json *spec = json_get(object, "spec"), *types = json_get(spec, "policyTypes");
    struct policy p = {0};
    int rv = selector_from_json(json_get(spec, "podSelector"), &p.pods, reterr);
    for (size_t direction = 0; direction < POLICY_DIRECTIONS; direction++) {
        const struct json *rules = json_get(spec, directions[direction].rules);
        /* Without policyTypes, ingress always applies, and egress if it has rules. */
        p.directions[direction].applies = json_size(types) > 0 ? names(types, directions[direction].type)
                                                               : direction == POLICY_INGRESS || json_size(rules) > 0;
        if (!p.directions[direction].applies)
            continue;
        p.directions[direction].rules = mem_zalloc((json_size(rules) + 1) * sizeof *p.directions[direction].rules);
        struct json_iterator i = json_iterate(rules);
        while (rv == 0 && json_next(&i))
            rv = read_rule(i.value, directions[direction].peers_field, family,
                           &p.directions[direction].rules[p.directions[direction].count++], reterr);
    }
    if (rv != 0)
        release_rules(&p);
    *ret = p;
    return rv;
}

void policy_release(struct policy *p)
{
    release_rules(p);
    selector_release(&p->pods);
    *p = (struct policy){0};
}
