/* Parses --cluster-cidr and the mask sizes; see pod_networks.h. */
#include "common/base.h"

#include "controllers/framework/pod_networks.h"

#define NODE_NUMBER_BITS_MAX 16 /* 65 536 nodes */

static const unsigned usual_bits[IP_FAMILIES] = {[IP_V4] = 24, [IP_V6] = 64};

static int parse_one(struct slice text, const struct pod_network_sizes *sizes, struct pod_networks *out,
                     struct err *reterr)
{
    struct ip_range all;
    if (!ip_network_read(text, &all))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--cluster-cidr: '%.*s' is not a CIDR such as 10.244.0.0/16 or fd00:10:244::/48",
                       SLICE_ARGS(text));
    const enum ip_family family = ip_family(&all.first);
    const int64_t given = sizes->family_bits[family] != 0 ? sizes->family_bits[family] : sizes->bits,
                  own = ip_network_bits(&all), most = ip_family_bits(family);
    const int64_t bits = given != 0 ? given : MAX(usual_bits[family], own);
    if (bits < own || bits > own + NODE_NUMBER_BITS_MAX || bits >= most)
        return err_set(
            reterr, ERR_BAD_REQUEST,
            "cannot divide %.*s into /%lld subnets for nodes: --node-cidr-mask-size-ipv%s must be %lld to %lld",
            SLICE_ARGS(text), (long long)bits, family == IP_V6 ? "6" : "4", (long long)own,
            (long long)MIN(own + NODE_NUMBER_BITS_MAX, most - 1));
    out->list[out->count].all = all;
    out->list[out->count++].node_bits = (unsigned)bits;
    return 0;
}

int pod_networks_parse(const char *text, const struct pod_network_sizes *sizes, struct pod_networks *ret,
                       struct err *reterr)
{
    struct pod_networks n = {.count = 0};
    struct slice rest = slice_str(text);
    if (slice_find(rest, ',') < rest.size && sizes->bits != 0)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--node-cidr-mask-size is for single-stack clusters; for dual-stack use "
                       "--node-cidr-mask-size-ipv4 and -ipv6");
    do {
        if (n.count == ARRAY_LEN(n.list))
            return err_set(reterr, ERR_BAD_REQUEST, "--cluster-cidr: at most one IPv4 and one IPv6 CIDR are allowed");
        const int code = parse_one(slice_trim(slice_cut(&rest, ',')), sizes, &n, reterr);
        if (code != 0)
            return code;
    } while (rest.data != NULL);
    if (n.count == 2 && n.list[0].all.first.size == n.list[1].all.first.size)
        return err_set(reterr, ERR_BAD_REQUEST, "--cluster-cidr %s: both CIDRs are of the same IP family", text);
    *ret = n;
    return 0;
}
