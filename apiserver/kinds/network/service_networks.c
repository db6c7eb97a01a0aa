/* Parses --service-cluster-ip-range. */
#include "common/base.h"

#include "apiserver/kinds/network/service_networks.h"

#include <stdio.h>

#define INSIDE_BITS_MAX 20 /* as in Kubernetes: a million addresses */
#define ADDRESSES_MIN 8

static int parse_one(struct slice text, struct service_network *ret, struct err *reterr)
{
    struct service_network n = {
        .range = {.prefix = "serviceips/", .word = "ClusterIP", .component = "ipallocator-repair-controller"}};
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
    n.range.shown = family == IP_V6 ? "Cluster IP [IPv6]:" : "Cluster IP [IPv4]:";
    (void)snprintf(n.range.outside, sizeof n.range.outside, "the configured service CIDR %s", n.text); /* it fits */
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
    const uint32_t behind_first = (uint32_t)ip_distance(&n->all.first, &n->all.last);
    return ip_family(&n->all.first) == IP_V4 ? behind_first - 1 : behind_first;
}

void service_network_address(const struct service_network *n, uint32_t at, char text[IP_TEXT_MAX])
{
    const struct ip address = ip_plus(n->all.first, 1 + (uint64_t)at);
    ip_print(&address, text);
}

bool service_network_has(const struct service_network *n, const struct ip *address)
{
    const uint64_t at = ip_range_has(&n->all, address) ? ip_distance(&n->all.first, address) : 0;
    return at > 0 && at <= service_network_size(n);
}
