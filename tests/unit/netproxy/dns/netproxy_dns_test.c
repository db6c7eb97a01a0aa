#include "tests/test.h"

#include "common/err.h"
#include "netproxy/dns/dns.h"
#include "netproxy/dns/dns_cache.h"
#include "netproxy/dns/dns_config.h"
#include "netproxy/dns/dns_records.h"
#include "netproxy/dns/dns_wire.h"
#include "netproxy/dns/dns_zone.h"

#include <stdio.h>

static const char services_text[] =
    "[{\"metadata\":{\"name\":\"web\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"10.96.0.5\",\"ports\":[{\"name\":"
    "\"http\",\"port\":80}]}},"
    "{\"metadata\":{\"name\":\"db\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"None\"}},"
    "{\"metadata\":{\"name\":\"out\",\"namespace\":\"ns\"},\"spec\":{\"type\":\"ExternalName\",\"externalName\":"
    "\"example.org.\"}},"
    "{\"metadata\":{\"name\":\"in\",\"namespace\":\"ns\"},\"spec\":{\"type\":\"ExternalName\",\"externalName\":\"web."
    "ns.svc.cluster.local\"}},"
    "{\"metadata\":{\"name\":\"idle\",\"namespace\":\"quiet\"},\"spec\":{\"clusterIP\":\"None\"}},"
    "{\"metadata\":{\"name\":\"Bad Name\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"10.96.0.6\"}},5]";
static const char slices_text[] =
    "[{\"metadata\":{\"name\":\"db-1\",\"namespace\":\"ns\",\"labels\":{\"kubernetes.io/"
    "service-name\":\"db\"}},\"addressType\":\"IPv4\","
    "\"ports\":[{\"name\":\"sql\",\"port\":5432,\"protocol\":\"TCP\"}],\"endpoints\":["
    "{\"addresses\":[\"10.244.1.2\"],\"hostname\":\"db-0\"},{\"addresses\":[\"10.244.2.3\"]},"
    "{\"addresses\":[\"10.244.2.4\"],\"conditions\":{\"ready\":false}}]}]";

struct fixture {
    struct json_doc *doc;
    struct dns_zone zone;
    const struct dns_record *found[8];
    size_t count;
};

static size_t elements(const struct json *array, const struct json *ret[8])
{
    size_t n = 0;
    struct json_iterator i = json_iterate(array);
    while (json_next(&i))
        ret[n++] = i.value;
    return n;
}

static int setup(void **state)
{
    struct fixture *f = NEW(struct fixture);
    struct json *services, *slices;
    const struct json *service_list[8], *slice_list[8];
    f->doc = json_doc_new();
    assert_ok(json_parse(f->doc, slice_str(services_text), &services, NULL));
    assert_ok(json_parse(f->doc, slice_str(slices_text), &slices, NULL));
    size_t s = elements(services, service_list), e = elements(slices, slice_list);
    dns_zone_init(&f->zone, "cluster.local");
    for (size_t i = 0; i < s; i++) {
        char key[32];
        snprintf(key, sizeof key, "%zu", i);
        bool has_slices = slice_is(json_string_at(service_list[i], "metadata.name"), "db");
        dns_zone_put(&f->zone, slice_str(key), service_list[i], slice_list, has_slices ? e : 0);
    }
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    dns_zone_release(&f->zone);
    json_doc_free(f->doc);
    mem_free(f);
    return 0;
}

static enum dns_outcome ask(struct fixture *f, const char *name, unsigned type)
{
    return dns_zone_find(&f->zone, name, type, f->found, ARRAY_LEN(f->found), &f->count);
}

static void cluster_addresses(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(ask(f, "web.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 1);
    assert_string_equal(f->found[0]->data, "10.96.0.5");
    assert_int_equal(ask(f, "web.ns.svc.cluster.local", DNS_AAAA), DNS_FOUND);
    assert_int_equal(f->count, 0);
    assert_int_equal(ask(f, "_http._tcp.web.ns.svc.cluster.local", DNS_SRV), DNS_FOUND);
    assert_string_equal(f->found[0]->data, "0 100 80 web.ns.svc.cluster.local");
    assert_int_equal(ask(f, "5.0.96.10.in-addr.arpa", DNS_PTR), DNS_FOUND);
    assert_string_equal(f->found[0]->data, "web.ns.svc.cluster.local");
}

static void headless(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(ask(f, "db.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 2);
    assert_int_equal(ask(f, "db-0.db.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_string_equal(f->found[0]->data, "10.244.1.2");
    assert_int_equal(ask(f, "10-244-2-3.db.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 1);
    assert_int_equal(ask(f, "_sql._tcp.db.ns.svc.cluster.local", DNS_SRV), DNS_FOUND);
    assert_int_equal(f->count, 2);
    assert_string_equal(f->found[0]->data, "0 50 5432 db-0.db.ns.svc.cluster.local");
}

static void what_is_not_there(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(ask(f, "nope.ns.svc.cluster.local", DNS_A), DNS_NO_NAME);
    assert_int_equal(ask(f, "web.ns.svc.cluster.local.ns.svc.cluster.local", DNS_A), DNS_NO_NAME);
    assert_int_equal(ask(f, "ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 0);
    assert_int_equal(ask(f, "example.org", DNS_A), DNS_FOREIGN);
    assert_int_equal(ask(f, "notcluster.local", DNS_A), DNS_FOREIGN);
    assert_int_equal(ask(f, "4.3.2.1.in-addr.arpa", DNS_PTR), DNS_FOREIGN);
}

static void headless_without_ready_pods(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(ask(f, "idle.quiet.svc.cluster.local", DNS_A), DNS_NO_NAME);
    assert_int_equal(ask(f, "quiet.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(ask(f, "10-244-2-4.db.ns.svc.cluster.local", DNS_A), DNS_NO_NAME);
}

static void pod_names(void **state)
{
    struct fixture *f = *state;
    static const char *const wrong[] = {"10-244-1.ns.pod.cluster.local", "10-244-1-256.ns.pod.cluster.local",
                                        "web.ns.pod.cluster.local", "x.y.z.10-244-1-2.ns.pod.cluster.local",
                                        "10-244-1-2.pod.cluster.local"};
    assert_int_equal(ask(f, "10-244-1-2.ns.pod.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 1);
    assert_string_equal(f->found[0]->name, "10-244-1-2.ns.pod.cluster.local");
    assert_string_equal(f->found[0]->data, "10.244.1.2");
    assert_int_equal(ask(f, "10-244-1-2.ns.pod.cluster.local", DNS_AAAA), DNS_FOUND);
    assert_int_equal(f->count, 0);
    assert_int_equal(ask(f, "10-244-1-2.ns.pod.example.org", DNS_A), DNS_FOREIGN);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_int_equal(ask(f, wrong[i], DNS_A), DNS_NO_NAME);
}

/* A Service has a record of each family that it has, and so have its pods. */
static void both_families(void **state)
{
    struct fixture *f = *state;
    static const char text[] =
        "[{\"metadata\":{\"name\":\"both\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"10.96.0.7\",\"clusterIPs\":["
        "\"10.96.0.7\",\"fd00:10:96::7\"],\"ports\":[{\"name\":\"http\",\"port\":80}]}},"
        "{\"metadata\":{\"name\":\"pods\",\"namespace\":\"ns\"},\"spec\":{\"clusterIP\":\"None\"}},"
        "{\"addressType\":\"IPv6\",\"endpoints\":[{\"addresses\":[\"fd00:10:244:1::2\"]}]}]";
    struct json *all;
    assert_ok(json_parse(f->doc, slice_str(text), &all, NULL));
    const struct json *slice = json_element(all, 2);
    dns_zone_put(&f->zone, SLICE("both"), json_element(all, 0), NULL, 0);
    dns_zone_put(&f->zone, SLICE("pods"), json_element(all, 1), &slice, 1);
    static const struct {
        const char *name;
        unsigned type;
        const char *data; /* NULL: no such record */
    } rows[] = {
        {"both.ns.svc.cluster.local", DNS_A, "10.96.0.7"},
        {"both.ns.svc.cluster.local", DNS_AAAA, "fd00:10:96::7"},
        {"_http._tcp.both.ns.svc.cluster.local", DNS_SRV, "0 50 80 both.ns.svc.cluster.local"},
        {"7.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.6.9.0.0.0.1.0.0.0.0.d.f.ip6.arpa", DNS_PTR, "both.ns.svc.cluster.local"},
        {"pods.ns.svc.cluster.local", DNS_AAAA, "fd00:10:244:1::2"},
        {"pods.ns.svc.cluster.local", DNS_A, NULL},
        {"fd00-10-244-1--2.pods.ns.svc.cluster.local", DNS_AAAA, "fd00:10:244:1::2"},
        {"fd00-10-244-1--9.ns.pod.cluster.local", DNS_AAAA, "fd00:10:244:1::9"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(ask(f, rows[i].name, rows[i].type), DNS_FOUND);
        assert_int_equal(f->count, rows[i].data == NULL ? 0 : 1);
        if (f->count == 1)
            assert_string_equal(f->found[0]->data, rows[i].data);
    }
}

/* What CoreDNS has beyond the specification. The values are those of tests/differential/dns. */
static void beyond_the_specification(void **state)
{
    struct fixture *f = *state;
    struct json *slices, *services;
    size_t count;
    assert_ok(json_parse(f->doc, slice_str(slices_text), &slices, NULL));
    assert_ok(json_parse(f->doc, slice_str(services_text), &services, NULL));
    const struct json *twice[] = {json_element(slices, 0), json_element(slices, 0)};
    assert_int_equal(ask(f, "db.ns.svc.cluster.local", DNS_SRV), DNS_FOUND);
    assert_int_equal(f->count, 2);
    assert_string_equal(f->found[1]->data, "0 50 5432 10-244-2-3.db.ns.svc.cluster.local");
    const struct dns_record *const *additional = dns_zone_additional(&f->zone, &count);
    assert_int_equal(count, 2);
    assert_string_equal(additional[0]->name, "db-0.db.ns.svc.cluster.local");
    assert_string_equal(additional[0]->data, "10.244.1.2");
    assert_int_equal(ask(f, "web.ns.svc.cluster.local", DNS_SRV), DNS_FOUND);
    assert_string_equal(f->found[0]->data, "0 100 80 web.ns.svc.cluster.local");

    dns_zone_put(&f->zone, SLICE("0"), json_element(services, 0), twice, ARRAY_LEN(twice)); /* web gets db's pods */
    assert_int_equal(ask(f, "db-0.web.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 1);
    assert_int_equal(ask(f, "10-244-2-3.web.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_string_equal(f->found[0]->data, "10.244.2.3");
    assert_int_equal(ask(f, "3.2.244.10.in-addr.arpa", DNS_PTR), DNS_FOUND);
    assert_int_equal(f->count, 2);
    dns_zone_put(&f->zone, SLICE("1"), NULL, NULL, 0);
    assert_int_equal(ask(f, "3.2.244.10.in-addr.arpa", DNS_PTR), DNS_FOUND);
    assert_int_equal(f->count, 1);
    assert_string_equal(f->found[0]->data, "10-244-2-3.web.ns.svc.cluster.local");
}

static void aliases(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(ask(f, "out.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 1);
    assert_int_equal(f->found[0]->type, DNS_CNAME);
    assert_string_equal(f->found[0]->data, "example.org");
    assert_int_equal(ask(f, "in.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 2);
    assert_string_equal(f->found[1]->data, "10.96.0.5");
}

/* What a service had is gone with it, and only that; a zone without services keeps nothing. */
static void services_come_and_go(void **state)
{
    struct fixture *f = *state;
    dns_zone_put(&f->zone, SLICE("0"), NULL, NULL, 0);
    assert_int_equal(ask(f, "web.ns.svc.cluster.local", DNS_A), DNS_NO_NAME);
    assert_int_equal(ask(f, "5.0.96.10.in-addr.arpa", DNS_PTR), DNS_FOREIGN);
    assert_int_equal(ask(f, "db.ns.svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->count, 2);
    for (char key[2] = "1"; key[0] <= '9'; key[0]++)
        dns_zone_put(&f->zone, slice_str(key), NULL, NULL, 0);
    assert_int_equal(ask(f, "ns.svc.cluster.local", DNS_A), DNS_NO_NAME);
    assert_int_equal(ask(f, "svc.cluster.local", DNS_A), DNS_FOUND);
    assert_int_equal(f->zone.names.size + f->zone.namespaces.size + f->zone.addresses.size, 0);
}

/* --- messages --- */

#define QUERY                                                                                                          \
    "\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x03"                                                             \
    "wEb\x02"                                                                                                          \
    "ns\x00\x00\x01\x00\x01"

#define QUERY_EDNS_1000                                                                                                \
    "\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x01\x03"                                                             \
    "wEb\x02"                                                                                                          \
    "ns\x00\x00\x01\x00\x01\x00\x00\x29\x03\xe8\x00\x00\x00\x00\x00\x00"

static void messages(void **state)
{
    (void)state;
    struct dns_question q;
    enum dns_code code;
    struct buf out = {0};
    const struct dns_record one = {"web.ns", DNS_A, "10.96.0.5"};
    const struct dns_record *many[1];
    struct slice query = SLICE(QUERY);
    assert_ok(dns_wire_parse(query, &q, &code));
    assert_string_equal(q.name, "web.ns");
    assert_int_equal(q.type, DNS_A);
    assert_int_equal(q.answer_bytes, 512);
    many[0] = &one;
    assert_ok(dns_wire_answer(query, DNS_OK, many, 1, NULL, 512, &out));
    assert_memory_equal(out.data, "\x12\x34\x85\x80\x00\x01\x00\x01", 8);
    assert_memory_equal(out.data + 13, "wEb", 3);
    assert_memory_equal(out.data + out.size - 4, "\x0a\x60\x00\x05", 4);
    buf_release(&out);
}

/* An answer of 100 addresses: `kept` of them fit into what the client takes. */
static void cut_to(struct slice query, size_t bytes_max, unsigned kept, size_t bytes)
{
    char data[100][16];
    struct dns_record records[ARRAY_LEN(data)];
    const struct dns_record *many[ARRAY_LEN(data)];
    struct buf out = {0};
    for (size_t i = 0; i < ARRAY_LEN(data); i++) {
        snprintf(data[i], sizeof data[i], "10.244.1.%zu", i);
        records[i] = (struct dns_record){"web.ns", DNS_A, data[i]};
        many[i] = &records[i];
    }
    assert_ok(dns_wire_answer(query, DNS_OK, many, ARRAY_LEN(many), NULL, bytes_max, &out));
    assert_int_equal(out.size, bytes);
    assert_int_equal((uint8_t)out.data[2] & 0x02, kept < ARRAY_LEN(data) ? 0x02 : 0);
    assert_int_equal(be16_at(out.data + 6), kept);
    const char last[] = {10, (char)244, 1, (char)(kept - 1)};
    size_t edns = be16_at(out.data + 10) == 1 ? 11 : 0;
    assert_memory_equal(out.data + out.size - edns - 4, last, 4);
    if (edns > 0)
        assert_memory_equal(out.data + out.size - edns, "\x00\x00\x29\x04\xd0", 5);
    buf_release(&out);
}

/* The question alone takes 24 bytes, each address 16, the record of EDNS 11. */
static void large_answers(void **state)
{
    (void)state;
    struct dns_question q;
    enum dns_code code;
    struct slice plain = SLICE(QUERY), edns = SLICE(QUERY_EDNS_1000);
    cut_to(plain, 512, 30, 24 + 30 * 16);
    assert_ok(dns_wire_parse(edns, &q, &code));
    assert_int_equal(q.answer_bytes, 1000);
    cut_to(edns, q.answer_bytes, 60, 24 + 60 * 16 + 11);
    cut_to(plain, 65535, 100, 24 + 100 * 16);
}

static void damaged_messages(void **state)
{
    (void)state;
    struct dns_question q;
    enum dns_code code;
    struct buf out = {0};
    char text[sizeof QUERY];
    for (size_t n = 0; n < sizeof QUERY - 1; n++)
        assert_int_not_equal(dns_wire_parse(slice_of(QUERY, n), &q, &code), 0);
    for (size_t at = 0; at < sizeof QUERY - 1; at++)
        for (unsigned bit = 0; bit < 8; bit++) {
            memcpy(text, QUERY, sizeof text);
            text[at] = (char)(text[at] ^ (1 << bit));
            int rv = dns_wire_parse(slice_of(text, sizeof QUERY - 1), &q, &code);
            if (rv == 0)
                assert_ok(dns_wire_answer(slice_of(text, sizeof QUERY - 1), DNS_NXDOMAIN, NULL, 0, NULL, 512, &out));
            else if (rv == ERR_INVALID)
                dns_wire_refuse(slice_of(text, sizeof QUERY - 1), code, &out);
        }
    text[2] = (char)0x81;
    assert_int_equal(dns_wire_parse(slice_of(text, sizeof QUERY - 1), &q, &code), ERR_BAD_REQUEST);
    buf_release(&out);
}

/* Whatever comes: no byte beyond the message is read, which the sanitizers see, and what is answered fits. */
static void any_bytes(void **state)
{
    (void)state;
    static const struct dns_record one = {"web.ns", DNS_A, "10.96.0.5"};
    const struct dns_record *many[] = {&one};
    struct buf out = {0};
    uint32_t random = 1;
    unsigned read = 0;
    for (unsigned i = 0; i < 100000; i++) {
        struct slice from = i % 2 == 0 ? SLICE(QUERY) : SLICE(QUERY_EDNS_1000);
        struct dns_question q;
        enum dns_code code;
        char *text = mem_dup(from.data, from.size); /* of its own: its end is guarded */
        for (unsigned changes = i % 5; changes > 0; changes--) {
            random = random * 1664525 + 1013904223;
            text[(random >> 8) % from.size] = (char)(random >> 24);
        }
        const struct slice packet = slice_of(text, from.size - i % 3);
        read += dns_wire_parse(packet, &q, &code) == 0;
        if (dns_wire_answer(packet, DNS_OK, many, 1, NULL, 512, &out) == 0)
            assert_in_range(out.size, packet.size - 11, 512);
        if (dns_wire_lifetime(packet) > 0)
            assert_true(packet.size > DNS_HEADER_BYTES);
        buf_reset(&out);
        buf_append_slice(&out, packet);
        dns_wire_age(&out, 1);
        mem_free(text);
    }
    assert_in_range(read, 1000, 99000);
    buf_release(&out);
}

/* --- the specification of Kubernetes, 1.1.0, by its sections, as a client reads the bytes --- */

/* A name with all that it refers to; what follows it where it stands. */
static size_t read_text(struct slice m, size_t at, struct buf *out)
{
    size_t end = 0;
    for (unsigned hops = 0; (uint8_t)m.data[at] != 0;) {
        const uint8_t size = (uint8_t)m.data[at];
        if (size >= 0xc0) {
            end = end == 0 ? at + 2 : end;
            at = be16_at(m.data + at) & 0x3fff;
            assert_true(++hops < 10);
            continue;
        }
        buf_printf(out, "%.*s.", (int)size, m.data + at + 1);
        at += 1 + (size_t)size;
        assert_true(at < m.size);
    }
    return end == 0 ? at + 1 : end;
}

static size_t read_record(struct slice m, size_t at, struct buf *out)
{
    at = read_text(m, at, out);
    const char *r = m.data + at, *data = r + 10;
    const size_t size = be16_at(r + 8);
    assert_int_equal(be16_at(r + 2), 1);
    assert_int_equal(be32_at(r + 4), DNS_TTL_S);
    switch (be16_at(r)) {
    case DNS_A:
        assert_int_equal(size, 4);
        buf_printf(out, " A %u.%u.%u.%u", (uint8_t)data[0], (uint8_t)data[1], (uint8_t)data[2], (uint8_t)data[3]);
        break;
    case DNS_SRV:
        buf_printf(out, " SRV %u ", be16_at(data + 4));
        assert_int_equal(read_text(m, at + 16, out), at + 10 + size);
        break;
    case DNS_TXT: buf_printf(out, " TXT %.*s", data[0], data + 1); break;
    case DNS_SOA: buf_append_str(out, " SOA"); break;
    default:
        buf_append_str(out, be16_at(r) == DNS_PTR ? " PTR " : be16_at(r) == DNS_CNAME ? " CNAME " : " ? ");
        assert_int_equal(read_text(m, at + 10, out), at + 10 + size);
    }
    buf_append_char(out, '\n');
    return at + 10 + size;
}

static void ask_bytes(struct fixture *f, const char *name, unsigned type, struct buf *out)
{
    struct buf query = {0}, answer = {0};
    struct slice rest = slice_str(name);
    struct dns_question q;
    enum dns_code code;
    buf_append(&query, "\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00", 12);
    while (rest.size > 0) {
        struct slice label = slice_cut(&rest, '.');
        buf_append_char(&query, (char)label.size);
        buf_append_slice(&query, label);
    }
    buf_append(&query, (char[]){0, 0, (char)type, 0, 1}, 5);
    assert_ok(dns_wire_parse(buf_slice(&query), &q, &code));
    const enum dns_outcome outcome = ask(f, q.name, q.type);
    const struct dns_record *soa = &f->zone.soa;
    assert_ok(dns_wire_answer(buf_slice(&query), outcome == DNS_NO_NAME ? DNS_NXDOMAIN : DNS_OK, f->found, f->count,
                              f->count == 0 ? soa : NULL, 512, &answer));
    buf_append_str(out, (answer.data[3] & 15) == DNS_NXDOMAIN ? "NXDOMAIN\n" : "");
    size_t at = query.size;
    for (unsigned n = be16_at(answer.data + 6) + be16_at(answer.data + 8); n > 0; n--)
        at = read_record(buf_slice(&answer), at, out);
    assert_int_equal(at, answer.size);
    buf_release(&query);
    buf_release(&answer);
}

static void specification(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *section, *name;
        enum dns_type type;
        const char *answer;
    } rows[] = {
        {"2.1 letters in any case", "WEB.ns.SVC.cluster.local", DNS_A, "WEB.ns.SVC.cluster.local. A 10.96.0.5\n"},
        {"2.2 schema version", "dns-version.cluster.local", DNS_TXT, "dns-version.cluster.local. TXT 1.1.0\n"},
        {"2.3.1 address", "web.ns.svc.cluster.local", DNS_A, "web.ns.svc.cluster.local. A 10.96.0.5\n"},
        {"2.3.1 no IPv6 address", "web.ns.svc.cluster.local", DNS_AAAA, "cluster.local. SOA\n"},
        {"2.3.2 named port", "_http._tcp.web.ns.svc.cluster.local", DNS_SRV,
         "_http._tcp.web.ns.svc.cluster.local. SRV 80 web.ns.svc.cluster.local.\n"},
        {"2.3.2 no such port", "_sql._tcp.web.ns.svc.cluster.local", DNS_SRV, "NXDOMAIN\ncluster.local. SOA\n"},
        {"2.3.2 other protocol", "_http._udp.web.ns.svc.cluster.local", DNS_SRV, "NXDOMAIN\ncluster.local. SOA\n"},
        {"2.3.3 reverse", "5.0.96.10.in-addr.arpa", DNS_PTR, "5.0.96.10.in-addr.arpa. PTR web.ns.svc.cluster.local.\n"},
        {"2.4.1 headless", "db.ns.svc.cluster.local", DNS_A,
         "db.ns.svc.cluster.local. A 10.244.1.2\ndb.ns.svc.cluster.local. A 10.244.2.3\n"},
        {"2.4.1 hostname", "db-0.db.ns.svc.cluster.local", DNS_A, "db-0.db.ns.svc.cluster.local. A 10.244.1.2\n"},
        {"2.4.1 no hostname", "10-244-2-3.db.ns.svc.cluster.local", DNS_A,
         "10-244-2-3.db.ns.svc.cluster.local. A 10.244.2.3\n"},
        {"2.4.1 nobody is ready", "idle.quiet.svc.cluster.local", DNS_A, "NXDOMAIN\ncluster.local. SOA\n"},
        {"2.4.2 ports of endpoints", "_sql._tcp.db.ns.svc.cluster.local", DNS_SRV,
         "_sql._tcp.db.ns.svc.cluster.local. SRV 5432 db-0.db.ns.svc.cluster.local.\n"
         "_sql._tcp.db.ns.svc.cluster.local. SRV 5432 10-244-2-3.db.ns.svc.cluster.local.\n"},
        {"2.4.3 reverse", "2.1.244.10.in-addr.arpa", DNS_PTR,
         "2.1.244.10.in-addr.arpa. PTR db-0.db.ns.svc.cluster.local.\n"},
        {"2.5 external name", "out.ns.svc.cluster.local", DNS_A, "out.ns.svc.cluster.local. CNAME example.org.\n"},
        {"2.5 of the cluster's own", "in.ns.svc.cluster.local", DNS_A,
         "in.ns.svc.cluster.local. CNAME web.ns.svc.cluster.local.\nweb.ns.svc.cluster.local. A 10.96.0.5\n"},
        {"2.6 pod", "10-3-0-1.ns.pod.cluster.local", DNS_A, "10-3-0-1.ns.pod.cluster.local. A 10.3.0.1\n"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf answer = {0};
        ask_bytes(f, rows[i].name, rows[i].type, &answer);
        if (!slice_is(buf_slice(&answer), rows[i].answer))
            fail_msg("%s: %s is answered\n%s, not\n%s", rows[i].section, rows[i].name, answer.data, rows[i].answer);
        buf_release(&answer);
    }
}

/* --- what others have answered --- */

#define SOA_OF_60_S "ns.example.org host.example.org 1 2 3 4 60" /* the record itself may be kept for DNS_TTL_S */

static void kept_answers(void **state)
{
    (void)state;
    static const struct dns_record soa = {"web.ns", DNS_SOA, SOA_OF_60_S}, address = {"web.ns", DNS_A, "192.0.2.1"};
    const struct dns_record *many[] = {&address};
    struct slice query = SLICE(QUERY);
    struct buf nothing = {0}, one = {0}, got = {0};
    struct dns_cache c;
    dns_cache_init(&c);
    assert_ok(dns_wire_answer(query, DNS_NXDOMAIN, NULL, 0, &soa, 512, &nothing));
    assert_ok(dns_wire_answer(query, DNS_OK, many, 1, NULL, 512, &one));
    assert_int_equal(dns_wire_lifetime(buf_slice(&nothing)), DNS_TTL_S);
    assert_int_equal(dns_wire_lifetime(buf_slice(&one)), DNS_TTL_S);
    for (size_t n = 0; n < one.size; n++) /* damaged ones are not kept */
        assert_int_equal(dns_wire_lifetime(slice_of(one.data, n)), 0);
    dns_cache_put(&c, false, query, buf_slice(&nothing), 1000);
    assert_false(dns_cache_get(&c, true, query, 1000, &got));
    assert_true(dns_cache_get(&c, false, query, 3500, &got));
    assert_int_equal(got.size, nothing.size);
    assert_int_equal(be32_at(got.data + query.size + 6),
                     DNS_TTL_S - 2); /* behind a reference to the name, type and class */
    assert_int_equal(c.hits_of_nothing, 1);
    assert_false(dns_cache_get(&c, false, query, 1000 + DNS_TTL_S * 1000, &got));
    assert_int_equal(c.responses.size, 0);
    assert_ok(dns_wire_answer(query, DNS_SERVER_FAILED, NULL, 0, NULL, 512, &nothing));
    assert_int_equal(dns_wire_lifetime(buf_slice(&nothing)), 5); /* as in CoreDNS */
    assert_ok(dns_wire_answer(query, DNS_REFUSED, NULL, 0, &soa, 512, &nothing));
    dns_cache_put(&c, false, query, buf_slice(&nothing), 1000);
    assert_int_equal(c.responses.size, 0);
    for (unsigned i = 0; i <= DNS_CACHE_RESPONSES_MAX; i++) { /* the oldest one goes */
        char other[sizeof QUERY];
        memcpy(other, QUERY, sizeof other);
        memcpy(other + 13, &i, 2);
        dns_cache_put(&c, false, slice_of(other, sizeof QUERY - 1), buf_slice(&one), 1000);
    }
    assert_int_equal(c.responses.size, DNS_CACHE_RESPONSES_MAX);
    dns_cache_release(&c);
    buf_release(&nothing);
    buf_release(&one);
    buf_release(&got);
}

/* As `cache 30` in the Corefile of kubeadm. */
static void a_response_is_cached_for_its_ttl_and_at_most_30_seconds(UNUSED void **state)
{
    static const struct dns_record address = {"web.ns", DNS_A, "192.0.2.1"};
    static const uint32_t ttls_s[] = {1, 29, 30, 31, 86'400};
    const struct slice query = SLICE(QUERY);
    struct buf response = {}, got = {};
    struct dns_cache c;
    dns_cache_init(&c);
    assert_ok(dns_wire_answer(query, DNS_OK, (const struct dns_record *[]){&address}, 1, NULL, 512, &response));

    for (size_t i = 0; i < ARRAY_LEN(ttls_s); i++) {
        const uint64_t until_ms = MIN(ttls_s[i], 30u) * 1000;
        memcpy(response.data + query.size + 6, &(uint32_t){htobe32(ttls_s[i])}, 4);
        dns_cache_put(&c, false, query, buf_slice(&response), 0);
        assert_true(dns_cache_get(&c, false, query, until_ms - 1, &got));
        assert_false(dns_cache_get(&c, false, query, until_ms, &got));
    }
    dns_cache_release(&c);
    buf_release(&response);
    buf_release(&got);
}

static void resolv_conf(void **state)
{
    (void)state;
    char found[DNS_UPSTREAMS_MAX][64];
    assert_int_equal(
        dns_upstreams_read(
            SLICE("search x\nnameserver 10.0.0.2\nnameserver\tfe80::1\nnameserver fe80::1%eth0\n#nameserver 1.1.1.1\n"
                  "nameserver 10.0.0.3 # x\nnameserver FD00:0::2"),
            found),
        3);
    assert_string_equal(found[0], "10.0.0.2:53");
    assert_string_equal(found[1], "10.0.0.3:53");
    assert_string_equal(found[2], "[fd00::2]:53");
}

static void upstream_flag(void **state)
{
    (void)state;
    char found[DNS_UPSTREAMS_MAX][64];
    size_t count = 9;
    struct err err;
    static const char *const wrong[] = {"x",
                                        "10.0.0.2:0",
                                        "10.0.0.2:65536",
                                        "10.0.0.2:5a",
                                        "10.0.0.2:999999",
                                        "[::1",
                                        "[::1]:0",
                                        "[::1]53:",
                                        "[10.0.0.2:53",
                                        "fe80::1%eth0",
                                        "10.0.0.1,10.0.0.2,10.0.0.3,10.0.0.4",
                                        ","};
    assert_ok(dns_upstreams_parse(SLICE(""), found, &count, &err));
    assert_int_equal(count, 0);
    assert_ok(dns_upstreams_parse(SLICE("10.0.0.2,10.0.0.3:5353"), found, &count, &err));
    assert_int_equal(count, 2);
    assert_string_equal(found[0], "10.0.0.2:53");
    assert_string_equal(found[1], "10.0.0.3:5353");
    assert_ok(dns_upstreams_parse(SLICE("fd00::2,[fd00::3],[fd00::4]:5353"), found, &count, &err));
    assert_int_equal(count, 3);
    assert_string_equal(found[0], "[fd00::2]:53");
    assert_string_equal(found[1], "[fd00::3]:53");
    assert_string_equal(found[2], "[fd00::4]:5353");
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_int_equal(dns_upstreams_parse(slice_str(wrong[i]), found, &count, &err), ERR_BAD_REQUEST);
}

static int configure(const char *key, const char *value, struct dns_forwarding *ret, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *data = json_new_object(d);
    json_set_str(d, data, key, value);
    int rv = dns_config_parse(data, "cluster.local", "10.96.0.10:53", ret, reterr);
    json_doc_free(d);
    return rv;
}

static void configuration(void **state)
{
    (void)state;
    static const struct {
        const char *key, *value, *message;
    } wrong[] = {
        {"stubdomains", "{}", "stubdomains: unknown key"},
        {"stubDomains", "corp.example: 10.0.0.2", "stubDomains: "},
        {"stubDomains", "[\"10.0.0.2\"]", "a map of at most"},
        {"stubDomains", "{\"corp.example\": \"10.0.0.2\"}", "'corp.example': must be a list of at most 3"},
        {"stubDomains", "{\"corp.example\": []}", "the domain has no server"},
        {"stubDomains", "{\"corp.example\": [\"ns.corp.example\"]}", "'ns.corp.example' is not an address"},
        {"stubDomains", "{\"corp.example\": [5]}", "is not an address"},
        {"stubDomains", "{\"*.corp.example\": [\"10.0.0.2\"]}", "not a valid domain name"},
        {"stubDomains", "{\".\": [\"10.0.0.2\"]}", "not a valid domain name"},
        {"stubDomains", "{\"a.b\": [\"10.0.0.2\"], \"A.b.\": [\"10.0.0.3\"]}", "listed twice"},
        {"stubDomains", "{\"svc.cluster.local\": [\"10.0.0.2\"]}", "never forwarded"},
        {"upstreamNameservers", "[\"10.96.0.10\"]", "the cluster DNS itself"},
        {"upstreamNameservers", "[\"10.0.0.1\", \"10.0.0.2\", \"10.0.0.3\", \"10.0.0.4\"]", "at most 3"},
    };
    struct dns_forwarding forwarding;
    struct err why;
    assert_ok(configure("stubDomains", "{\"Corp.Example.\": [\"10.0.0.2\", \"[fd00::2]:5353\"]}\n", &forwarding, &why));
    const struct dns_servers *servers = map_get(&forwarding.stubs, SLICE("corp.example"));
    assert_non_null(servers);
    assert_int_equal(servers->count, 2);
    assert_string_equal(servers->addresses[0], "10.0.0.2:53");
    dns_forwarding_release(&forwarding);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        assert_int_equal(configure(wrong[i].key, wrong[i].value, &forwarding, &why), ERR_BAD_REQUEST);
        if (strstr(why.message, wrong[i].message) == NULL)
            fail_msg("%s: %s", wrong[i].value, why.message);
    }
}

static void expect_records(struct fixture *f, const char *name, unsigned type, const char *wanted)
{
    struct buf text = {0};
    assert_int_equal(ask(f, name, type), DNS_FOUND);
    buf_printf(&text, "%s", "");
    for (size_t i = 0; i < f->count; i++)
        buf_printf(&text, "%s%s", i > 0 ? " " : "", f->found[i]->data);
    assert_string_equal(text.data, wanted);
    buf_release(&text);
}

/* tests/differential/dns compares `hosts` with CoreDNS' plugin. */
static void own_records(void **state)
{
    struct fixture *f = *state;
    struct dns_records records = {0};
    struct dns_forwarding forwarding;
    struct err why;
    struct json *data = json_new_object(f->doc);
    json_set_str(f->doc, data, "hosts",
                 "192.0.2.10 nas.example Files.Example. # comment\r\n\n192.0.2.256 bad.example\n192.0.2.11\tnas.example nas.example\n"
                 "192.0.2.12 half.example *.example\n192.0.2.13 web.ns.svc.cluster.local\n192.0.2.14\n2001:db8::10 six.example");
    json_set_str(f->doc, data, "aliases",
                 "shop.example web.ns.svc.cluster.local\nfirst.example second.example\nsecond.example nas.example\n"
                 "a.example b.example\nb.example a.example\nnas.example elsewhere.example\nip.example 192.0.2.1\nalone.example\n");
    assert_ok(dns_config_parse(data, "cluster.local", "10.96.0.10:53", &forwarding, NULL));
    assert_int_equal(dns_records_parse(&records, data, "cluster.local", &why), ERR_BAD_REQUEST);
    assert_non_null(strstr(why.message, "7 invalid lines: hosts, line 3: '192.0.2.256' is not an IP address; hosts, line 5: '*.example'"));
    f->zone.records = &records;
    expect_records(f, "nas.example", DNS_A, "192.0.2.10 192.0.2.11");
    expect_records(f, "six.example", DNS_AAAA, "2001:db8::10");
    expect_records(f, "six.example", DNS_A, "");
    expect_records(f, "10.2.0.192.in-addr.arpa", DNS_PTR, "nas.example files.example");
    expect_records(f, "web.ns.svc.cluster.local", DNS_A, "10.96.0.5");
    expect_records(f, "shop.example", DNS_A, "web.ns.svc.cluster.local 10.96.0.5");
    expect_records(f, "first.example", DNS_A, "second.example nas.example 192.0.2.10 192.0.2.11");
    expect_records(f, "first.example", DNS_CNAME, "second.example");
    expect_records(f, "a.example", DNS_A, "b.example a.example");
    assert_int_equal(ask(f, "half.example", DNS_A), DNS_FOREIGN);
    assert_int_equal(ask(f, "below.nas.example", DNS_A), DNS_FOREIGN);
    dns_records_release(&records);
}

static void too_many_records(void **state)
{
    struct fixture *f = *state;
    struct dns_records records = {0};
    struct buf lines = {0};
    struct err why;
    struct json *data = json_new_object(f->doc);
    for (int i = 0; i <= DNS_RECORDS_MAX; i++)
        buf_printf(&lines, "0.0.0.0 name-%d.example\n", i);
    json_set_string(f->doc, data, "hosts", buf_slice(&lines));
    assert_int_equal(dns_records_parse(&records, data, "cluster.local", &why), ERR_BAD_REQUEST);
    assert_non_null(strstr(why.message, "1 invalid line: hosts, line 5001: there are more than 5000 records"));
    assert_int_equal(records.names.size, DNS_RECORDS_MAX);
    dns_records_release(&records);
    buf_release(&lines);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(cluster_addresses, setup, teardown),
        cmocka_unit_test_setup_teardown(headless, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_not_there, setup, teardown),
        cmocka_unit_test_setup_teardown(headless_without_ready_pods, setup, teardown),
        cmocka_unit_test_setup_teardown(pod_names, setup, teardown),
        cmocka_unit_test_setup_teardown(both_families, setup, teardown),
        cmocka_unit_test_setup_teardown(aliases, setup, teardown),
        cmocka_unit_test_setup_teardown(services_come_and_go, setup, teardown),
        cmocka_unit_test_setup_teardown(beyond_the_specification, setup, teardown),
        cmocka_unit_test(configuration),
        cmocka_unit_test_setup_teardown(own_records, setup, teardown),
        cmocka_unit_test_setup_teardown(too_many_records, setup, teardown),
        cmocka_unit_test(messages),
        cmocka_unit_test(large_answers),
        cmocka_unit_test(damaged_messages),
        cmocka_unit_test(any_bytes),
        cmocka_unit_test(kept_answers),
        cmocka_unit_test(a_response_is_cached_for_its_ttl_and_at_most_30_seconds),
        cmocka_unit_test_setup_teardown(specification, setup, teardown),
        cmocka_unit_test(resolv_conf),
        cmocka_unit_test(upstream_flag),
    };
    return RUN_TESTS(tests);
}
