/* What servers outside have answered, that there is nothing included: kept as long as it says itself, and at most half
 * a minute. A question is the same when its bytes are, but for its number. Pure. */
#ifndef NETPROXY_DNS_DNS_CACHE_H
#define NETPROXY_DNS_DNS_CACHE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/list.h"
#include "common/map.h"

#define DNS_CACHE_ANSWERS_MAX 4096
#define DNS_CACHE_ANSWER_BYTES_MAX 4096
#define DNS_CACHE_S_MAX 30

struct dns_cache {
    struct map answers; /* transport and question → struct kept * */
    struct list oldest; /* of struct kept, by their coming */
    uint64_t hits, hits_of_nothing;
};

void dns_cache_init(struct dns_cache *c);
void dns_cache_release(struct dns_cache *c);
/* `tcp`: such an answer may be larger. */
void dns_cache_put(struct dns_cache *c, bool tcp, struct slice question, struct slice answer, uint64_t now_ms);
/* False: it is not known, or no more. The answer has the number of the question, and times as they are now. */
bool dns_cache_get(struct dns_cache *c, bool tcp, struct slice question, uint64_t now_ms, struct buf *out);

#endif
