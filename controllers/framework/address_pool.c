/* The address pool of load balancers; see address_pool.h. */
#include "common/base.h"

#include "controllers/framework/address_pool.h"

/* "FIRST-LAST", "NETWORK/BITS" or one address. */
static bool parse_range(struct slice text, struct ip_range *ret)
{
    const size_t dash = slice_find(text, '-'), slash = slice_find(text, '/');
    struct ip first;
    if (!ip_read(slice_of(text.data, MIN(dash, slash)), &first))
        return false;
    *ret = (struct ip_range){first, first};
    if (dash < text.size)
        return ip_read(slice_from(text, dash + 1), &ret->last) && first.size == ret->last.size &&
               ip_order(&first, &ret->last) <= 0;
    return slash == text.size || (ip_network_read(text, ret) && ip_order(&first, &ret->first) == 0);
}

int address_pool_parse(struct slice text, struct address_pool *ret, struct err *reterr)
{
    struct address_pool p = {.count = 0};
    uint64_t addresses = 0;
    while (text.size > 0) {
        struct slice one = slice_cut(&text, ',');
        if (p.count == ADDRESS_RANGES_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "--load-balancer-addresses: more than %d ranges",
                           ADDRESS_RANGES_MAX);
        if (!parse_range(one, &p.ranges[p.count]))
            return err_set(reterr, ERR_BAD_REQUEST,
                           "--load-balancer-addresses: '%.*s' is not FIRST-LAST, a CIDR or an IP address",
                           SLICE_ARGS(one));
        addresses += MIN(ip_distance(&p.ranges[p.count].first, &p.ranges[p.count].last), (uint64_t)ADDRESSES_MAX) + 1;
        p.count++;
    }
    if (addresses == 0 || addresses > ADDRESSES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--load-balancer-addresses: the pool must have 1 to %d addresses",
                       ADDRESSES_MAX);
    *ret = p;
    return 0;
}

bool address_pool_has(const struct address_pool *p, const struct ip *address)
{
    for (size_t i = 0; i < p->count; i++)
        if (ip_range_has(&p->ranges[i], address))
            return true;
    return false;
}

bool address_pool_has_family(const struct address_pool *p, enum ip_family family)
{
    for (size_t i = 0; i < p->count; i++)
        if (ip_family(&p->ranges[i].first) == family)
            return true;
    return false;
}
