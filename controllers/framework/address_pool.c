/* The address pool of load balancers; see address_pool.h. */
#include "common/base.h"

#include "controllers/framework/address_pool.h"
#include "common/decimal.h"
#include "common/ip.h"

#include <stdio.h>

bool address_parse(struct slice text, uint32_t *ret)
{
    struct ip a;
    if (!ip_read(text, &a) || ip_family(&a) != IP_V4)
        return false;
    *ret = ip_to_v4(&a);
    return true;
}

void address_print(uint32_t a, char text[ADDRESS_TEXT_MAX])
{
    (void)snprintf(text, ADDRESS_TEXT_MAX, "%u.%u.%u.%u", a >> 24, a >> 16 & 255, a >> 8 & 255, a & 255); /* fits */
}

/* "FIRST-LAST", "NETWORK/BITS" or one address. */
static bool parse_range(struct slice text, struct address_range *ret)
{
    size_t dash = slice_find(text, '-'), slash = slice_find(text, '/');
    unsigned bits;
    if (!address_parse(slice_of(text.data, MIN(dash, slash)), &ret->first))
        return false;
    if (dash < text.size)
        return address_parse(slice_from(text, dash + 1), &ret->last) && ret->first <= ret->last;
    ret->last = ret->first;
    if (slash == text.size)
        return true;
    if (!decimal_parse_strict(slice_from(text, slash + 1), 32, &bits) || bits == 0)
        return false;
    uint32_t rest = bits == 32 ? 0 : UINT32_MAX >> bits;
    ret->last = ret->first | rest;
    return (ret->first & rest) == 0;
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
                           "--load-balancer-addresses: '%.*s' is not FIRST-LAST, a CIDR or an IPv4 address",
                           SLICE_ARGS(one));
        addresses += (uint64_t)p.ranges[p.count].last - p.ranges[p.count].first + 1;
        p.count++;
    }
    if (addresses == 0 || addresses > ADDRESSES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--load-balancer-addresses: the pool must have 1 to %d addresses",
                       ADDRESSES_MAX);
    *ret = p;
    return 0;
}

bool address_pool_has(const struct address_pool *p, uint32_t address)
{
    for (size_t i = 0; i < p->count; i++)
        if (address >= p->ranges[i].first && address <= p->ranges[i].last)
            return true;
    return false;
}
