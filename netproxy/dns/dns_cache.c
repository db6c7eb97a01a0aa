/* The cache of upstream DNS responses; see dns_cache.h. */
#include "common/base.h"

#include "common/mem.h"
#include "netproxy/dns/dns_cache.h"
#include "netproxy/dns/dns_wire.h"

struct kept {
    struct list link;
    struct buf key;
    struct buf response;
    uint64_t came_ms, until_ms;
    bool nothing; /* a negative response */
};

void dns_cache_init(struct dns_cache *c)
{
    *c = (struct dns_cache){0};
    list_init(&c->oldest);
}

static void forget(struct dns_cache *c, struct kept *k)
{
    (void)map_remove(&c->responses, buf_slice(&k->key)); /* returns `k` */
    list_remove(&k->link);
    buf_release(&k->key);
    buf_release(&k->response);
    mem_free(k);
}

void dns_cache_release(struct dns_cache *c)
{
    LIST_FOR_EACH(at, &c->oldest)
    forget(c, container_of(at, struct kept, link));
    map_release(&c->responses);
}

/* The key is the whole query except its ID. */
static void write_key(bool tcp, struct slice question, struct buf *out)
{
    buf_append_char(out, tcp ? 't' : 'u');
    buf_append_slice(out, slice_from(question, 2));
}

void dns_cache_put(struct dns_cache *c, bool tcp, struct slice question, struct slice response, uint64_t now_ms)
{
    const unsigned seconds = MIN(dns_wire_lifetime(response), (unsigned)DNS_CACHE_S_MAX);
    struct buf key = {0};
    if (seconds == 0 || response.size > DNS_CACHE_RESPONSE_BYTES_MAX || question.size < DNS_HEADER_BYTES)
        return;
    write_key(tcp, question, &key);
    struct kept *k = map_get(&c->responses, buf_slice(&key));
    if (k != NULL)
        forget(c, k);
    else if (c->responses.size >= DNS_CACHE_RESPONSES_MAX)
        forget(c, LIST_FIRST(&c->oldest, struct kept, link));
    k = NEW(struct kept);
    k->key = key;
    buf_append_slice(&k->response, response);
    k->came_ms = now_ms;
    k->until_ms = now_ms + (uint64_t)seconds * 1000;
    k->nothing = dns_wire_is_nothing(response);
    list_push_back(&c->oldest, &k->link);
    map_put(&c->responses, buf_slice(&k->key), k);
}

bool dns_cache_get(struct dns_cache *c, bool tcp, struct slice question, uint64_t now_ms, struct buf *out)
{
    struct buf key = {0};
    write_key(tcp, question, &key);
    struct kept *k = map_get(&c->responses, buf_slice(&key));
    buf_release(&key);
    if (k != NULL && now_ms >= k->until_ms) {
        forget(c, k);
        k = NULL;
    }
    if (k == NULL)
        return false;
    c->hits++;
    c->hits_of_nothing += k->nothing;
    buf_reset(out);
    buf_append_slice(out, buf_slice(&k->response));
    memcpy(out->data, question.data, 2);
    dns_wire_age(out, (unsigned)((now_ms - k->came_ms) / 1000));
    return true;
}
