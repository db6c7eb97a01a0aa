/* Caches the responses of upstream DNS servers, including negative ones, for their TTL and at most 30 seconds. Two
 * queries match if all bytes except the ID are equal. Pure. dns.c calls it. */
#ifndef NETPROXY_DNS_DNS_CACHE_H
#define NETPROXY_DNS_DNS_CACHE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/list.h"
#include "common/map.h"

#define DNS_CACHE_RESPONSES_MAX 4096
#define DNS_CACHE_RESPONSE_BYTES_MAX 4096
#define DNS_CACHE_S_MAX 30

struct dns_cache {
    struct map responses; /* transport and query → struct kept * */
    struct list oldest;   /* list of struct kept, oldest first */
    uint64_t hits, hits_of_nothing;
};

void dns_cache_init(struct dns_cache *c);
void dns_cache_release(struct dns_cache *c);
/* `tcp` is part of the key, because a TCP response may be larger. */
void dns_cache_put(struct dns_cache *c, bool tcp, struct slice question, struct slice response, uint64_t now_ms);
/* False: not cached, or expired. The response gets the query's ID and the remaining TTLs. */
bool dns_cache_get(struct dns_cache *c, bool tcp, struct slice question, uint64_t now_ms, struct buf *out);

#endif
