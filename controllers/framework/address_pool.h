/* The IPv4 addresses for LoadBalancer Services, from --load-balancer-addresses. */
#ifndef CONTROLLERS_FRAMEWORK_ADDRESS_POOL_H
#define CONTROLLERS_FRAMEWORK_ADDRESS_POOL_H

#include "common/base.h"
#include "common/err.h"

#define ADDRESS_RANGES_MAX 64
#define ADDRESSES_MAX 65536
#define ADDRESS_TEXT_MAX 16

struct address_range {
    uint32_t first, last;
};

struct address_pool {
    struct address_range ranges[ADDRESS_RANGES_MAX];
    size_t count;
};

/* "10.9.0.10-10.9.0.50,10.9.1.0/28,10.9.0.7". ERR_BAD_REQUEST names the part that is wrong. */
int address_pool_parse(struct slice text, struct address_pool *ret, struct err *reterr);
bool address_pool_has(const struct address_pool *p, uint32_t address);

/* A numeric IPv4 address in canonical form. */
bool address_parse(struct slice text, uint32_t *ret);
void address_print(uint32_t address, char text[ADDRESS_TEXT_MAX]);

#endif
