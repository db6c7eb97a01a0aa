/* IP addresses and ranges; see ip.h. */
#include "common/base.h"

#include "common/ip.h"
#include "common/decimal.h"

#include <arpa/inet.h>
#include <stdio.h>

bool ip_is_mapped(const struct ip *a)
{
    static const uint8_t head[12] = {[10] = 0xff, [11] = 0xff};
    return a->size == 16 && memcmp(a->bytes, head, sizeof head) == 0;
}

bool ip_read_any(struct slice text, struct ip *ret)
{
    struct ip a = {.size = 0};
    char copy[IP_TEXT_MAX];
    if (text.size == 0 || text.size >= sizeof copy || memchr(text.data, '\0', text.size) != NULL)
        return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    if (inet_pton(AF_INET, copy, a.bytes) == 1)
        a.size = 4;
    else if (inet_pton(AF_INET6, copy, a.bytes) == 1)
        a.size = 16;
    if (a.size > 0)
        *ret = a;
    return a.size > 0;
}

bool ip_read(struct slice text, struct ip *ret)
{
    struct ip a;
    if (!ip_read_any(text, &a) || ip_is_mapped(&a))
        return false;
    *ret = a;
    return true;
}

void ip_print(const struct ip *a, char text[IP_TEXT_MAX])
{
    ASSERT(a->size > 0);
    (void)inet_ntop(a->size == 4 ? AF_INET : AF_INET6, a->bytes, text, IP_TEXT_MAX); /* it fits */
}

/* --- networks --- */

/* All addresses that begin with the first `bits` of `a`. */
static struct ip_range network_around(const struct ip *a, unsigned bits)
{
    struct ip_range r = {*a, *a};
    for (unsigned i = 0; i < a->size; i++) {
        const unsigned kept = bits > i * 8 ? MIN(bits - i * 8, 8u) : 0;
        const uint8_t inside = (uint8_t)(0xff >> kept);
        r.first.bytes[i] &= (uint8_t)~inside;
        r.last.bytes[i] |= inside;
    }
    return r;
}

bool ip_network_read(struct slice text, struct ip_range *ret)
{
    struct slice rest = text, address = slice_cut(&rest, '/');
    struct ip a;
    unsigned bits;
    if (!ip_read(address, &a) || !decimal_parse_strict(rest, a.size * 8u, &bits))
        return false;
    *ret = network_around(&a, bits);
    return true;
}

unsigned ip_network_bits(const struct ip_range *n)
{
    unsigned bits = 0;
    while (bits < n->first.size * 8u && ((n->first.bytes[bits / 8] ^ n->last.bytes[bits / 8]) & 0x80 >> bits % 8) == 0)
        bits++;
    return bits;
}

void ip_network_print(const struct ip_range *n, char text[IP_NETWORK_TEXT_MAX])
{
    char address[IP_TEXT_MAX];
    ip_print(&n->first, address);
    (void)snprintf(text, IP_NETWORK_TEXT_MAX, "%s/%u", address, ip_network_bits(n)); /* it fits */
}

uint32_t ip_part_number(const struct ip_range *network, unsigned bits, const struct ip *a)
{
    uint32_t number = 0;
    for (unsigned bit = ip_network_bits(network); bit < bits; bit++)
        number = number << 1 | (a->bytes[bit / 8] >> (7 - bit % 8) & 1);
    return number;
}

struct ip_range ip_part(const struct ip_range *network, unsigned bits, uint32_t number)
{
    struct ip a = network->first;
    for (unsigned bit = bits; number > 0; number >>= 1) {
        ASSERT(bit > ip_network_bits(network));
        bit--;
        a.bytes[bit / 8] |= (uint8_t)((number & 1) << (7 - bit % 8));
    }
    return network_around(&a, bits);
}

/* --- numbers --- */

const char *ip_family_name(enum ip_family f) { return f == IP_V6 ? "IPv6" : "IPv4"; }

int ip_order(const struct ip *a, const struct ip *b)
{
    return a->size != b->size ? (a->size > b->size) - (a->size < b->size) : memcmp(a->bytes, b->bytes, sizeof a->bytes);
}

bool ip_range_has(const struct ip_range *r, const struct ip *a)
{
    return a->size == r->first.size && ip_order(&r->first, a) <= 0 && ip_order(a, &r->last) <= 0;
}

struct ip ip_of_v4(uint32_t n)
{
    return (struct ip){4, {(uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n}};
}

uint32_t ip_to_v4(const struct ip *a)
{
    return a->size != 4
               ? 0
               : (uint32_t)a->bytes[0] << 24 | (uint32_t)a->bytes[1] << 16 | (uint32_t)a->bytes[2] << 8 | a->bytes[3];
}

struct ip ip_plus(struct ip a, uint64_t by)
{
    for (unsigned i = a.size; i > 0 && by > 0; i--) {
        const uint64_t sum = a.bytes[i - 1] + (by & 0xff);
        a.bytes[i - 1] = (uint8_t)sum;
        by = (by >> 8) + (sum >> 8);
    }
    return a;
}

struct ip ip_minus(struct ip a, uint64_t by)
{
    for (unsigned i = a.size; i > 0 && by > 0; i--) {
        const unsigned low = (unsigned)(by & 0xff), borrows = a.bytes[i - 1] < low;
        a.bytes[i - 1] = (uint8_t)(a.bytes[i - 1] - low);
        by = (by >> 8) + borrows;
    }
    return a;
}

uint64_t ip_distance(const struct ip *from, const struct ip *to)
{
    uint64_t distance = 0;
    int borrow = 0;
    for (unsigned i = from->size; i > 0; i--) {
        const unsigned place = from->size - i;
        int digit = to->bytes[i - 1] - from->bytes[i - 1] - borrow;
        borrow = digit < 0;
        digit += borrow * 256;
        if (place >= sizeof distance && digit > 0)
            return UINT64_MAX;
        if (place < sizeof distance)
            distance |= (uint64_t)digit << place * 8;
    }
    return distance;
}

bool ip_is_of_one_link(const struct ip *a)
{
    return a->size == 16 && a->bytes[0] == 0xfe && (a->bytes[1] & 0xc0) == 0x80;
}

void ip_host_port(struct slice host, unsigned port, char *text, size_t size)
{
    (void)snprintf(text, size, slice_find(host, ':') < host.size ? "[%.*s]:%u" : "%.*s:%u", SLICE_ARGS(host), port);
}
