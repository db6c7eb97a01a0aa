/* IPv4 and IPv6 addresses as numbers, and ranges of them. Pure. */
#ifndef COMMON_IP_H
#define COMMON_IP_H

#include "common/base.h"

#define IP_TEXT_MAX 46
#define IP_NETWORK_TEXT_MAX (IP_TEXT_MAX + 6)

enum ip_family { IP_V4, IP_V6, IP_FAMILIES };

struct ip {
    uint8_t size;      /* 4 or 16; 0: no address */
    uint8_t bytes[16]; /* in network order; those beyond `size` are 0 */
};

/* Both ends are inclusive and of the same family. */
struct ip_range {
    struct ip first, last;
};

/* Accepts IPv4 in canonical form and IPv6 in any form, but no zone and no IPv4-mapped address. */
bool ip_read(struct slice text, struct ip *ret);
bool ip_read_any(struct slice text, struct ip *ret);       /* also accepts IPv4-mapped addresses */
bool ip_is_mapped(const struct ip *a);                     /* ::ffff:10.0.0.1 */
void ip_print(const struct ip *a, char text[IP_TEXT_MAX]); /* in canonical form */
/* Reads a CIDR such as "10.0.0.0/8". Host bits are ignored. */
bool ip_network_read(struct slice text, struct ip_range *ret);
unsigned ip_network_bits(const struct ip_range *network); /* the prefix length */
void ip_network_print(const struct ip_range *network, char text[IP_NETWORK_TEXT_MAX]);

static inline enum ip_family ip_family(const struct ip *a) { return a->size == 16 ? IP_V6 : IP_V4; }
static inline unsigned ip_family_bits(enum ip_family f) { return f == IP_V6 ? 128 : 32; }
const char *ip_family_name(enum ip_family f); /* "IPv4", as Kubernetes has it */

int ip_order(const struct ip *a, const struct ip *b); /* IPv4 first */
bool ip_range_has(const struct ip_range *r, const struct ip *a);
bool ip_is_of_one_link(const struct ip *a); /* a link-local IPv6 address */

/* Prints "host:port", with brackets around an IPv6 address. */
void ip_host_port(struct slice host, unsigned port, char *text, size_t size);

/* Adds `by` to the address, and wraps around at the end. */
struct ip ip_plus(struct ip a, uint64_t by);
struct ip ip_minus(struct ip a, uint64_t by);
/* `to` minus `from`, saturated at UINT64_MAX. Both have the same family, and `from` is not greater. */
uint64_t ip_distance(const struct ip *from, const struct ip *to);

/* IPv4 as a number in host order. */
struct ip ip_of_v4(uint32_t number);
uint32_t ip_to_v4(const struct ip *a); /* 0: not IPv4 */

/* A network is divided into equal subnets of prefix length `bits`, at most 32 more than its own. They are numbered
 * from 0. An address has the number of its subnet. */
uint32_t ip_part_number(const struct ip_range *network, unsigned bits, const struct ip *a);
struct ip_range ip_part(const struct ip_range *network, unsigned bits, uint32_t number);

#endif
