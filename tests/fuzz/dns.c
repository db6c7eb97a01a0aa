/* DNS: the zone from users' Services, a pod's query, and an upstream server's response. The input is a 16-bit size and
 * a query, a 16-bit size and a response, and then JSON: a list of a Service and its EndpointSlices. */
#include "tests/fuzz/fuzz.h"

#include "netproxy/dns/dns_cache.h"
#include "netproxy/dns/dns_wire.h"

#include <stdlib.h>

#define DOMAIN "cluster.local"
#define TCP_BYTES 65535
#define SLICES_MAX 16

/* A copy of exactly that size, so that the sanitizer sees a read beyond the message. */
static struct slice take_message(struct slice *rest)
{
    const size_t head = MIN(rest->size, (size_t)2);
    const size_t size = head < 2 ? 0 : MIN((size_t)be16_at(rest->data), rest->size - head);
    char *copy = malloc(MAX(size, (size_t)1));
    ASSERT(copy != NULL);
    if (size > 0)
        memcpy(copy, rest->data + head, size);
    *rest = slice_from(*rest, head + size);
    return slice_of(copy, size);
}

static void put_service(struct dns_zone *zone, const char *key, struct slice text)
{
    struct json_doc *d = json_doc_new();
    const struct json *slices[SLICES_MAX];
    struct json *list;
    size_t count = 0;
    if (json_parse(d, text, &list, NULL) == 0 && json_type(list) == JSON_ARRAY && json_size(list) > 0) {
        for (; count + 1 < json_size(list) && count < SLICES_MAX; count++)
            slices[count] = json_element(list, count + 1);
        dns_zone_put(zone, slice_str(key), json_element(list, 0), slices, count);
    }
    json_doc_free(d);
}

static void check_response(struct slice query, const struct buf *response, size_t bytes_max)
{
    ASSERT(response->size >= DNS_HEADER_BYTES);
    ASSERT(response->size <= bytes_max);
    ASSERT(memcmp(response->data, query.data, 2) == 0);
    ASSERT(((uint8_t)response->data[2] & 0x80) != 0);
}

static void forward(struct slice query, struct slice upstream, const struct dns_record *const *aliases, size_t count)
{
    struct dns_cache cache;
    struct buf out = {0};
    const enum dns_verdict verdict = dns_wire_judge(query, upstream, true);
    if (verdict == DNS_CUT) {
        dns_wire_cut(upstream, &out);
        check_response(query, &out, DNS_PLAIN_BYTES);
    }
    if (upstream.size < DNS_HEADER_BYTES) /* dns.c drops it */
        return;
    dns_cache_init(&cache);
    dns_cache_put(&cache, false, query, upstream, 0);
    if (dns_cache_get(&cache, false, query, 2000, &out))
        ASSERT(out.size == upstream.size);
    dns_cache_release(&cache);
    buf_reset(&out);
    if (count > 0 && aliases[count - 1]->type == DNS_CNAME &&
        dns_wire_follow(query, aliases[count - 1]->data, &out) == 0) {
        buf_reset(&out);
        if (dns_wire_join(query, aliases, count, upstream, TCP_BYTES, &out) == 0)
            check_response(query, &out, TCP_BYTES);
    }
    buf_release(&out);
}

static void answer(struct dns_zone *zone, struct slice query, const struct dns_question *q, struct slice upstream)
{
    const struct dns_record *found[DNS_ANSWERS_MAX];
    const size_t limits[] = {q->answer_bytes, TCP_BYTES};
    struct buf out = {0};
    size_t count = 0, additional_count;
    ASSERT(strnlen(q->name, sizeof q->name) < sizeof q->name);
    const enum dns_outcome outcome = dns_zone_find(zone, q->name, q->type, found, ARRAY_LEN(found), &count);
    ASSERT(IMPLIES(dns_name_within(q->name, DOMAIN), outcome != DNS_FOREIGN));
    for (size_t i = 0; outcome != DNS_FOREIGN && i < ARRAY_LEN(limits); i++) {
        if (dns_wire_answer(query, DNS_OK, found, count, &zone->soa, limits[i], &out) != 0)
            continue;
        const struct dns_record *const *additional = dns_zone_additional(zone, &additional_count);
        dns_wire_add(additional, additional_count, limits[i], &out);
        check_response(query, &out, limits[i]);
    }
    forward(query, upstream, found, count);
    buf_release(&out);
}

#define WEB                                                                                                            \
    "[{\"metadata\":{\"name\":\"web\",\"namespace\":\"a\"},\"spec\":{\"clusterIP\":\"10.96.0.5\",\"clusterIPs\":["     \
    "\"10.96.0.5\",\"fd00::5\"],\"ports\":[{\"name\":\"http\",\"port\":80,\"protocol\":\"TCP\"}]}}]"
#define HEADLESS                                                                                                       \
    "[{\"metadata\":{\"name\":\"db\",\"namespace\":\"b\"},\"spec\":{\"clusterIP\":\"None\",\"ports\":[{\"name\":"      \
    "\"sql\",\"port\":5432}]}},{\"addressType\":\"IPv4\",\"ports\":[{\"name\":\"sql\",\"port\":5432,\"protocol\":"     \
    "\"TCP\"}],\"endpoints\":[{\"addresses\":[\"10.244.0.5\"],\"hostname\":\"db-0\",\"conditions\":{\"ready\":true}}," \
    "{\"addresses\":[\"10.244.0.6\"]}]}]"
#define ALIAS(target)                                                                                                  \
    "[{\"metadata\":{\"name\":\"db\",\"namespace\":\"b\"},\"spec\":{\"type\":\"ExternalName\",\"externalName\":"       \
    "\"" target "\"}}]"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct slice rest = slice_of(data, size);
    const struct slice query = take_message(&rest), upstream = take_message(&rest);
    struct dns_zone zone;
    struct dns_question q;
    struct buf out = {0};
    enum dns_code code;
    dns_zone_init(&zone, DOMAIN);
    (void)ip_read(SLICE("10.96.0.10"), &zone.server_address);
    put_service(&zone, "b/db", rest);
    if (map_get(&zone.names, SLICE("web.a")) == NULL) /* the API has each name once */
        put_service(&zone, "a/web", SLICE(WEB));
    put_service(&zone, "b/db", rest); /* an update */
    const int parsed = dns_wire_parse(query, &q, &code);
    if (parsed == 0)
        answer(&zone, query, &q, upstream);
    if (parsed == ERR_INVALID && dns_wire_answer(query, code, NULL, 0, NULL, TCP_BYTES, &out) != 0)
        dns_wire_refuse(query, code, &out);
    if (parsed == ERR_INVALID)
        check_response(query, &out, TCP_BYTES);
    dns_zone_put(&zone, SLICE("b/db"), NULL, NULL, 0);
    dns_zone_put(&zone, SLICE("a/web"), NULL, NULL, 0);
    ASSERT(zone.names.size + zone.namespaces.size + zone.addresses.size == 0);
    dns_zone_release(&zone);
    buf_release(&out);
    free((void *)(uintptr_t)query.data);
    free((void *)(uintptr_t)upstream.data);
    return 0;
}

/* --- seeds --- */

static void put_query(const char *name, unsigned type, struct buf *out)
{
    static const char header[] = {0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1};
    const char tail[] = {0, 0, (char)type, 0, 1, /* EDNS: */ 0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0};
    buf_append(out, header, sizeof header);
    for (struct slice rest = slice_str(name); rest.size > 0;) {
        const struct slice label = slice_cut(&rest, '.');
        buf_append_char(out, (char)label.size);
        buf_append_slice(out, label);
    }
    buf_append(out, tail, sizeof tail);
}

static void put_message(const struct buf *message, struct buf *out)
{
    const char size[] = {(char)(message->size >> 8), (char)message->size};
    buf_append(out, size, sizeof size);
    buf_append_slice(out, buf_slice(message));
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const struct dns_record address = {"example.org", DNS_A, "192.0.2.1"}, *const records[] = {&address};
    static const struct dns_record soa = {"org", DNS_SOA, "ns.org mail.org 1 2 3 4 20"};
    static const struct {
        const char *seed, *name;
        unsigned type;
        const char *service;
    } seeds[] = {
        {"address", "web.a.svc." DOMAIN, DNS_AAAA, HEADLESS},
        {"headless", "db.b.svc." DOMAIN, DNS_ANY, HEADLESS},
        {"host", "db-0.db.b.svc." DOMAIN, DNS_A, HEADLESS},
        {"ports", "_sql._tcp.db.b.svc." DOMAIN, DNS_SRV, HEADLESS},
        {"pod", "10-244-0-5.b.pod." DOMAIN, DNS_A, HEADLESS},
        {"reverse", "5.0.244.10.in-addr.arpa", DNS_PTR, HEADLESS},
        {"reverse6", "5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa", DNS_PTR, HEADLESS},
        {"servers", DOMAIN, DNS_NS, HEADLESS},
        {"version", "dns-version." DOMAIN, DNS_TXT, HEADLESS},
        {"alias-in", "db.b.svc." DOMAIN, DNS_A, ALIAS("web.a.svc." DOMAIN)},
        {"alias-loop", "db.b.svc." DOMAIN, DNS_A, ALIAS("db.b.svc." DOMAIN)},
        {"alias-out", "db.b.svc." DOMAIN, DNS_A, ALIAS("example.org")},
        {"foreign", "example.org", DNS_A, ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(seeds); i++) {
        struct buf query = {0}, asked = {0}, response = {0}, input = {0};
        put_query(seeds[i].name, seeds[i].type, &query);
        put_query("example.org", DNS_A, &asked);
        const int code = dns_wire_answer(buf_slice(&asked), DNS_OK, records, i % 2, &soa, TCP_BYTES, &response);
        ASSERT(code == 0);
        put_message(&query, &input);
        put_message(&response, &input);
        buf_append_str(&input, seeds[i].service);
        add(arg, seeds[i].seed, buf_slice(&input));
        buf_release(&query);
        buf_release(&asked);
        buf_release(&response);
        buf_release(&input);
    }
}
