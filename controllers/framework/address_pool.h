/* The addresses for LoadBalancer Services, from --load-balancer-addresses. */
#ifndef CONTROLLERS_FRAMEWORK_ADDRESS_POOL_H
#define CONTROLLERS_FRAMEWORK_ADDRESS_POOL_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define ADDRESS_RANGES_MAX 64
#define ADDRESSES_MAX 65536

struct address_pool {
    struct ip_range ranges[ADDRESS_RANGES_MAX];
    size_t count;
    bool unannounced; /* no node is chosen to announce its addresses */
};

/* "10.9.0.10-10.9.0.50,10.9.1.0/28,fd00:9::7". ERR_BAD_REQUEST names the part that is wrong. */
int address_pool_parse(struct slice text, struct address_pool *ret, struct err *reterr);
bool address_pool_has(const struct address_pool *p, const struct ip *address);
bool address_pool_has_family(const struct address_pool *p, enum ip_family family);

#endif
