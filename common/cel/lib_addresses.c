/* IP addresses and networks: Kubernetes' ip() and cidr(). IPv4-mapped addresses and zones are refused, because two
 * spellings of one address would compare as different. */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/decimal.h"
#include "common/ip.h"

#include <stdio.h>

struct network {
    struct ip address;
    unsigned bits;
};

static bool equal_addresses(const void *a, const void *b) { return memcmp(a, b, sizeof(struct ip)) == 0; }
static bool equal_networks(const void *a, const void *b)
{
    const struct network *x = a, *y = b;
    return equal_addresses(&x->address, &y->address) && x->bits == y->bits;
}

enum verdict { GOOD, BAD, ZONE, MAPPED };

static enum verdict parse(struct slice s, struct ip *ret)
{
    *ret = (struct ip){0};
    if (slice_find(s, ':') != s.size && slice_find(s, '%') != s.size)
        return ZONE;
    if (!ip_read_any(s, ret))
        return BAD;
    return ip_is_mapped(ret) ? MAPPED : GOOD;
}

static enum verdict parse_network(struct slice s, struct network *ret)
{
    struct slice rest = s, address = slice_cut(&rest, '/');
    *ret = (struct network){0};
    enum verdict v = parse(address, &ret->address);
    return v != GOOD ? v : decimal_parse_strict(rest, ret->address.size * 8u, &ret->bits) ? GOOD : BAD;
}

/* Compresses the longest run of two or more zero groups; on a tie, the first. */
static void print_v6(const uint8_t *bytes, struct buf *out)
{
    size_t gap = 8, gap_size = 1;
    for (size_t i = 0; i < 8; i++) {
        size_t n = 0;
        while (i + n < 8 && bytes[(i + n) * 2] == 0 && bytes[(i + n) * 2 + 1] == 0)
            n++;
        if (n > gap_size) {
            gap = i;
            gap_size = n;
        }
    }
    for (size_t i = 0; i < 8; i++) {
        if (i == gap) {
            buf_append_str(out, "::");
            i += gap_size - 1;
            continue;
        }
        buf_printf(out, "%s%x", i == 0 || (gap < 8 && i == gap + gap_size) ? "" : ":",
                   bytes[i * 2] << 8 | bytes[i * 2 + 1]);
    }
}

static void print_address(const void *data, struct buf *out)
{
    const struct ip *a = data;
    if (a->size == 4)
        buf_printf(out, "%d.%d.%d.%d", a->bytes[0], a->bytes[1], a->bytes[2], a->bytes[3]);
    else
        print_v6(a->bytes, out);
}

static void print_network(const void *data, struct buf *out)
{
    const struct network *n = data;
    print_address(&n->address, out);
    buf_printf(out, "/%u", n->bits);
}

static const struct cel_opaque address_class = {
    .type = {.kind = CEL_OPAQUE, .name = "net.IP"}, .equal = equal_addresses, .print = print_address};
static const struct cel_opaque network_class = {
    .type = {.kind = CEL_OPAQUE, .name = "net.CIDR"}, .equal = equal_networks, .print = print_network};

static struct cel_value address_value(struct cel_run *r, struct ip a)
{
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&address_class, arena_dup(r->arena, &a, sizeof a)}};
}

static struct cel_value network_value(struct cel_run *r, struct network n)
{
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&network_class, arena_dup(r->arena, &n, sizeof n)}};
}

/* `what` is "IP address" or "network address". */
static struct cel_value refused(struct cel_run *r, enum verdict v, const char *what, struct slice s)
{
    if (v == ZONE)
        return cel_error_of(r, "%s \"%.*s\" with zone value is not allowed", what, SLICE_ARGS(s));
    if (v == MAPPED)
        return cel_error_of(r, "IPv4-mapped IPv6 address \"%.*s\" is not allowed", SLICE_ARGS(s));
    return cel_error_of(r, "%s \"%.*s\" parse error during conversion from string", what, SLICE_ARGS(s));
}

static struct cel_value ip(struct cel_run *r, const struct cel_value *a)
{
    struct ip v;
    enum verdict verdict = parse(a[0].text, &v);
    return verdict == GOOD ? address_value(r, v) : refused(r, verdict, "IP address", a[0].text);
}

static struct cel_value is_ip(struct cel_run *r UNUSED, const struct cel_value *a)
{
    struct ip v;
    return cel_bool(parse(a[0].text, &v) == GOOD);
}

static struct cel_value is_canonical(struct cel_run *r, const struct cel_value *a)
{
    struct ip v;
    struct buf out = {0};
    enum verdict verdict = parse(a[0].text, &v);
    if (verdict != GOOD)
        return refused(r, verdict, "IP address", a[0].text);
    print_address(&v, &out);
    bool same = slice_equal(buf_slice(&out), a[0].text);
    buf_release(&out);
    return cel_bool(same);
}

static const struct ip *get(const struct cel_value *v) { return v->opaque.data; }
static const struct network *get_network(const struct cel_value *v) { return v->opaque.data; }

static struct cel_value family(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_int(get(&a[0])->size == 4 ? 4 : 6);
}

/* Address classes, by their first bytes. */
static bool unspecified(const struct ip *a)
{
    return a->bytes[0] == 0 && memcmp(a->bytes, a->bytes + 1, a->size - 1u) == 0;
}
static bool loopback(const struct ip *a)
{
    static const uint8_t v6[16] = {[15] = 1};
    return a->size == 4 ? a->bytes[0] == 127 : memcmp(a->bytes, v6, 16) == 0;
}
static bool link_multicast(const struct ip *a)
{
    static const uint8_t v4[3] = {224, 0, 0};
    return a->size == 4 ? memcmp(a->bytes, v4, 3) == 0 : a->bytes[0] == 0xff && (a->bytes[1] & 15) == 2;
}
static bool link_unicast(const struct ip *a)
{
    return a->size == 4 ? a->bytes[0] == 169 && a->bytes[1] == 254
                        : a->bytes[0] == 0xfe && (a->bytes[1] & 0xc0) == 0x80;
}
static bool multicast(const struct ip *a) { return a->size == 4 ? (a->bytes[0] & 0xf0) == 0xe0 : a->bytes[0] == 0xff; }
static bool global_unicast(const struct ip *a)
{
    static const uint8_t broadcast[4] = {255, 255, 255, 255};
    return !(a->size == 4 && memcmp(a->bytes, broadcast, 4) == 0) && !unspecified(a) && !loopback(a) && !multicast(a) &&
           !link_unicast(a);
}

#define TEST(name)                                                                                                     \
    static struct cel_value is_##name(struct cel_run *r UNUSED, const struct cel_value *a)                             \
    {                                                                                                                  \
        return cel_bool(name(get(&a[0])));                                                                             \
    }
TEST(unspecified)
TEST(loopback)
TEST(link_multicast)
TEST(link_unicast)
TEST(global_unicast)

static struct cel_value cidr(struct cel_run *r, const struct cel_value *a)
{
    struct network v;
    enum verdict verdict = parse_network(a[0].text, &v);
    return verdict == GOOD ? network_value(r, v) : refused(r, verdict, "network address", a[0].text);
}

static struct cel_value is_cidr(struct cel_run *r UNUSED, const struct cel_value *a)
{
    struct network v;
    return cel_bool(parse_network(a[0].text, &v) == GOOD);
}

static struct ip masked(struct ip a, unsigned bits)
{
    for (unsigned i = 0; i < a.size; i++) {
        unsigned kept = bits >= (i + 1) * 8 ? 8 : bits > i * 8 ? bits - i * 8 : 0;
        a.bytes[i] &= (uint8_t)(0xff00 >> kept);
    }
    return a;
}

static bool holds(const struct network *n, const struct ip *a)
{
    struct ip x = masked(n->address, n->bits), y = masked(*a, n->bits);
    return n->address.size == a->size && equal_addresses(&x, &y);
}

static struct cel_value contains_ip(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(holds(get_network(&a[0]), get(&a[1])));
}

static struct cel_value contains_ip_text(struct cel_run *r, const struct cel_value *a)
{
    struct ip v;
    enum verdict verdict = parse(a[1].text, &v);
    return verdict == GOOD ? cel_bool(holds(get_network(&a[0]), &v)) : refused(r, verdict, "IP address", a[1].text);
}

static bool holds_network(const struct network *outer, const struct network *inner)
{
    return outer->bits <= inner->bits && holds(outer, &inner->address);
}

static struct cel_value contains_cidr(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_bool(holds_network(get_network(&a[0]), get_network(&a[1])));
}

static struct cel_value contains_cidr_text(struct cel_run *r, const struct cel_value *a)
{
    struct network v;
    enum verdict verdict = parse_network(a[1].text, &v);
    return verdict == GOOD ? cel_bool(holds_network(get_network(&a[0]), &v))
                           : refused(r, verdict, "network address", a[1].text);
}

static struct cel_value network_ip(struct cel_run *r, const struct cel_value *a)
{
    return address_value(r, get_network(&a[0])->address);
}

static struct cel_value network_masked(struct cel_run *r, const struct cel_value *a)
{
    struct network n = *get_network(&a[0]);
    n.address = masked(n.address, n.bits);
    return network_value(r, n);
}

static struct cel_value prefix_length(struct cel_run *r UNUSED, const struct cel_value *a)
{
    return cel_int(get_network(&a[0])->bits);
}

const struct cel_function cel_addresses[] = {
    {"ip", "(string) net.IP", ip, COST_TEXT},
    {"isIP", "(string) bool", is_ip, COST_TEXT},
    {"ip.isCanonical", "(string) bool", is_canonical, COST_TEXT_TWICE},
    {"family", ".(net.IP) int", family, COST_ONE},
    {"isUnspecified", ".(net.IP) bool", is_unspecified, COST_ONE},
    {"isLoopback", ".(net.IP) bool", is_loopback, COST_ONE},
    {"isLinkLocalMulticast", ".(net.IP) bool", is_link_multicast, COST_ONE},
    {"isLinkLocalUnicast", ".(net.IP) bool", is_link_unicast, COST_ONE},
    {"isGlobalUnicast", ".(net.IP) bool", is_global_unicast, COST_ONE},
    {"cidr", "(string) net.CIDR", cidr, COST_TEXT},
    {"isCIDR", "(string) bool", is_cidr, COST_TEXT},
    {"containsIP", ".(net.CIDR, net.IP) bool", contains_ip, COST_ONE},
    {"containsIP", ".(net.CIDR, string) bool", contains_ip_text, COST_SECOND_TEXT},
    {"containsCIDR", ".(net.CIDR, net.CIDR) bool", contains_cidr, COST_ONE},
    {"containsCIDR", ".(net.CIDR, string) bool", contains_cidr_text, COST_SECOND_TEXT},
    {"ip", ".(net.CIDR) net.IP", network_ip, COST_ONE},
    {"masked", ".(net.CIDR) net.CIDR", network_masked, COST_ONE},
    {"prefixLength", ".(net.CIDR) int", prefix_length, COST_ONE},
    {0},
};
