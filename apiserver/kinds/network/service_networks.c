/* Parses --service-cluster-ip-range, and adds the ranges of ServiceCIDRs. */
#include "common/base.h"

#include "apiserver/kinds/network/service_networks.h"
#include "common/kube/condition.h"
#include "common/mem.h"

#include <stdio.h>

#define INSIDE_BITS_MAX 20 /* a million addresses; a ServiceCIDR may have more */
#define ADDRESSES_MIN 8
#define CHOSEN_MAX (1u << 24)

static int parse_one(struct slice text, struct service_network *ret, struct err *reterr)
{
    struct service_network n = {
        .range = {.prefix = ADDRESS_KEYS, .word = "ClusterIP", .component = "ipallocator-repair-controller"}};
    if (!ip_network_read(text, &n.all))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--service-cluster-ip-range: '%.*s' is not a CIDR such as 10.96.0.0/16 or fd00:10:96::/112",
                       SLICE_ARGS(text));
    const enum ip_family family = ip_family(&n.all.first);
    const unsigned inside = ip_family_bits(family) - ip_network_bits(&n.all);
    if (inside > INSIDE_BITS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--service-cluster-ip-range: %.*s is too large; the largest %s range is a /%u", SLICE_ARGS(text),
                       ip_family_name(family), ip_family_bits(family) - INSIDE_BITS_MAX);
    if (1u << inside < ADDRESSES_MIN)
        return err_set(reterr, ERR_BAD_REQUEST, "--service-cluster-ip-range: %.*s has fewer than %d addresses",
                       SLICE_ARGS(text), ADDRESSES_MIN);
    ip_network_print(&n.all, n.text);
    n.range.shown = family == IP_V6 ? "Cluster IP [IPv6]: " : "Cluster IP [IPv4]: ";
    (void)snprintf(n.range.outside, sizeof n.range.outside, "any configured Service CIDR"); /* it fits */
    *ret = n;
    return 0;
}

int service_networks_parse(const char *text, struct service_networks *ret, struct err *reterr)
{
    struct service_networks n = {.count = 0};
    struct slice rest = slice_str(text);
    do {
        if (n.count == ARRAY_LEN(n.list))
            return err_set(reterr, ERR_BAD_REQUEST,
                           "--service-cluster-ip-range takes at most one CIDR of each IP family");
        const int code = parse_one(slice_trim(slice_cut(&rest, ',')), &n.list[n.count++], reterr);
        if (code != 0)
            return code;
    } while (rest.data != NULL);
    if (n.count == 2 && n.list[0].all.first.size == n.list[1].all.first.size)
        return err_set(reterr, ERR_BAD_REQUEST, "--service-cluster-ip-range: %s and %s are in the same IP family",
                       n.list[0].text, n.list[1].text);
    *ret = n;
    return service_networks_set_ports(ret, NODE_PORTS_DEFAULT, reterr);
}

int service_networks_set_ports(struct service_networks *n, const char *range, struct err *reterr)
{
    if (!node_ports_read(slice_str(range), &n->ports))
        return err_set(reterr, ERR_BAD_REQUEST, "--service-node-port-range " NODE_PORTS_RULE);

    n->port_keys = (struct claim_range){
        .prefix = PORT_KEYS, .word = "Port", .shown = "Port ", .component = "portallocator-repair-controller"};
    (void)snprintf(n->port_keys.outside, sizeof n->port_keys.outside, "the port range %d-%d", (int)n->ports.first,
                   (int)n->ports.last); /* it fits */
    return 0;
}

const struct service_network *service_network_of(const struct service_networks *n, enum ip_family f)
{
    for (size_t i = 0; i < n->count; i++)
        if (ip_family(&n->list[i].all.first) == f)
            return &n->list[i];
    return NULL;
}

uint32_t service_network_size(const struct service_network *n)
{
    const uint32_t behind_first = (uint32_t)MIN(ip_distance(&n->all.first, &n->all.last), (uint64_t)CHOSEN_MAX);
    return ip_family(&n->all.first) == IP_V4 && behind_first > 0 ? behind_first - 1 : behind_first;
}

void service_network_address(const struct service_network *n, uint32_t at, char text[IP_TEXT_MAX])
{
    const struct ip address = ip_plus(n->all.first, 1 + (uint64_t)at);
    ip_print(&address, text);
}

bool service_network_has(const struct service_network *n, const struct ip *address)
{
    return ip_range_has(&n->all, address) && ip_order(address, &n->all.first) != 0 &&
           (ip_family(address) == IP_V6 || ip_order(address, &n->all.last) != 0);
}

static void add_range(struct service_networks *n, struct slice text, bool closed)
{
    struct service_network added = {.closed = closed};
    if (!ip_network_read(text, &added.all))
        return;
    for (size_t i = 0; i < n->count; i++)
        n->list[i].closed |= closed && slice_is(text, n->list[i].text);
    ip_network_print(&added.all, added.text);
    added.range.prefix = ADDRESS_KEYS;
    n->more[n->more_count++] = added;
}

void service_networks_extend(struct service_networks *n, const struct json *service_cidrs)
{
    mem_free(n->more);
    n->more = service_cidrs == NULL ? NULL : mem_alloc((IP_FAMILIES * json_size(service_cidrs) + 1) * sizeof *n->more);
    n->more_count = 0;
    for (size_t i = 0; i < n->count; i++)
        n->list[i].closed = false;
    for (struct json_iterator o = json_iterate(service_cidrs); json_next(&o);) {
        const bool closed =
            json_at(o.value, "metadata.deletionTimestamp") != NULL ||
            slice_is(json_string_at(condition_find(json_get(o.value, "status"), "Ready"), "status"), "False");
        for (size_t i = 0; i < IP_FAMILIES; i++)
            add_range(n, json_string(json_element(json_at(o.value, "spec.cidrs"), i)), closed);
    }
}

const struct service_network *service_networks_at(const struct service_networks *n, size_t at)
{
    return at < n->count ? &n->list[at] : at - n->count < n->more_count ? &n->more[at - n->count] : NULL;
}

static bool find_address(const struct service_networks *n, const struct ip *address, bool closed_too)
{
    const struct service_network *one;
    for (size_t i = 0; (one = service_networks_at(n, i)) != NULL; i++)
        if ((closed_too || !one->closed) && service_network_has(one, address))
            return true;
    return false;
}

bool service_networks_have(const struct service_networks *n, const struct ip *address)
{
    return find_address(n, address, true);
}

bool service_networks_offer(const struct service_networks *n, const struct ip *address)
{
    return find_address(n, address, false);
}
