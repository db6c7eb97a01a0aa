/* Builds the expressions of rules with libnftnl; see nft_rule.h. Each condition or statement loads its operands
 * from the first register on. */
#include "common/base.h"

#include "common/nft/nft_rule.h"

#include <stdio.h> /* for libnftnl */

#include <arpa/inet.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_nat.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/rtnetlink.h>

#define FIRST NFT_REG32_00
#define HASH_SEED 0x6b6e /* without one, each rule would get its own */

enum { ICMP_NO_PORT = 3, ICMPV6_NO_PORT = 4, TCP_SYN = 2, TCP_OPTION_MSS = 2 };

/* --- expressions --- */

struct attribute {
    uint16_t type; /* 0 ends a list */
    uint32_t value;
};

/* Appends an expression to the rule, which owns it. */
static struct nftnl_expr *expression(struct nft_batch *b, const char *name, const struct attribute *list)
{
    struct nftnl_expr *e = nft_allocated(nftnl_expr_alloc(name));
    for (; list->type != 0; list++)
        nftnl_expr_set_u32(e, list->type, list->value);
    nftnl_rule_add_expr(b->rule, e);
    return e;
}

#define EXPRESSION(b, name, ...) expression(b, name, (const struct attribute[]){__VA_ARGS__, {0, 0}})

struct value {
    uint8_t bytes[16];
    uint32_t size;
};

static struct value number_value(const struct nft_batch *b, enum nft_field field, uint32_t number)
{
    struct value v = {.bytes = {(uint8_t)number}, .size = nft_field_layout(field, b->family).bytes};
    if (v.size == sizeof(uint16_t))
        memcpy(v.bytes, &(uint16_t){htons((uint16_t)number)}, v.size);
    else if (v.size == sizeof number)
        memcpy(v.bytes, &number, v.size);
    return v;
}

static struct value address_value(const struct ip *address)
{
    struct value v = {.size = address->size};
    memcpy(v.bytes, address->bytes, v.size);
    return v;
}

static uint32_t protocol_family(const struct nft_batch *b) { return b->family == IP_V6 ? NFPROTO_IPV6 : NFPROTO_IPV4; }

/* The loads return the next free register. */
static uint32_t load_value(struct nft_batch *b, struct value v, uint32_t to)
{
    nftnl_expr_set(EXPRESSION(b, "immediate", {NFTNL_EXPR_IMM_DREG, to}), NFTNL_EXPR_IMM_DATA, v.bytes, v.size);
    return to + nft_padded(v.size) / NFT_REG32_SIZE;
}

static uint32_t load(struct nft_batch *b, enum nft_field field, uint32_t to)
{
    static const uint32_t headers[] = {[NFT_IN_LINK] = NFT_PAYLOAD_LL_HEADER,
                                       [NFT_IN_NETWORK] = NFT_PAYLOAD_NETWORK_HEADER,
                                       [NFT_IN_TRANSPORT] = NFT_PAYLOAD_TRANSPORT_HEADER};
    const struct nft_layout l = nft_field_layout(field, b->family);
    if (l.source < ARRAY_LEN(headers)) {
        EXPRESSION(b, "payload", {NFTNL_EXPR_PAYLOAD_DREG, to}, {NFTNL_EXPR_PAYLOAD_BASE, headers[l.source]},
                   {NFTNL_EXPR_PAYLOAD_OFFSET, l.at}, {NFTNL_EXPR_PAYLOAD_LEN, l.bytes});
    } else if (l.source == NFT_IN_META) {
        EXPRESSION(b, "meta", {NFTNL_EXPR_META_DREG, to}, {NFTNL_EXPR_META_KEY, l.at});
    } else {
        struct nftnl_expr *e = EXPRESSION(b, "ct", {NFTNL_EXPR_CT_DREG, to}, {NFTNL_EXPR_CT_KEY, l.at});
        if (l.source != NFT_IN_CONNECTION)
            nftnl_expr_set_u8(e, NFTNL_EXPR_CT_DIR,
                              l.source == NFT_IN_REPLY ? NFT_DIRECTION_REPLY : NFT_DIRECTION_ORIGINAL);
    }
    return to + nft_padded(l.bytes) / NFT_REG32_SIZE;
}

static uint32_t load_key(struct nft_batch *b, const struct nft_key *key)
{
    uint32_t next = FIRST;
    for (const enum nft_field *f = key->fields; *f != NFT_NO_FIELD; f++)
        next = load(b, *f, next);
    if (!key->hashed)
        return next;
    EXPRESSION(b, "hash", {NFTNL_EXPR_HASH_SREG, FIRST}, {NFTNL_EXPR_HASH_DREG, FIRST},
               {NFTNL_EXPR_HASH_LEN, (next - FIRST) * NFT_REG32_SIZE}, {NFTNL_EXPR_HASH_MODULUS, UINT32_MAX},
               {NFTNL_EXPR_HASH_SEED, HASH_SEED}, {NFTNL_EXPR_HASH_TYPE, NFT_HASH_JENKINS});
    return FIRST + 1;
}

static void load_masked(struct nft_batch *b, enum nft_field field, struct value mask, struct value flipped)
{
    load(b, field, FIRST);
    struct nftnl_expr *e = EXPRESSION(b, "bitwise", {NFTNL_EXPR_BITWISE_SREG, FIRST}, {NFTNL_EXPR_BITWISE_DREG, FIRST},
                                      {NFTNL_EXPR_BITWISE_LEN, mask.size});
    nftnl_expr_set(e, NFTNL_EXPR_BITWISE_MASK, mask.bytes, mask.size);
    nftnl_expr_set(e, NFTNL_EXPR_BITWISE_XOR, flipped.bytes, mask.size);
}

static uint32_t operator_of(enum nft_test test) { return test == NFT_IS ? NFT_CMP_EQ : NFT_CMP_NEQ; }

static void compare(struct nft_batch *b, uint32_t how, struct value v)
{
    struct nftnl_expr *e = EXPRESSION(b, "cmp", {NFTNL_EXPR_CMP_SREG, FIRST}, {NFTNL_EXPR_CMP_OP, how});
    nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, v.bytes, v.size);
}

static void compare_range(struct nft_batch *b, enum nft_field field, struct value first, struct value last)
{
    const bool single = memcmp(first.bytes, last.bytes, first.size) == 0;
    load(b, field, FIRST);
    compare(b, single ? NFT_CMP_EQ : NFT_CMP_GTE, first);
    if (!single)
        compare(b, NFT_CMP_LTE, last);
}

static void look_up(struct nft_batch *b, struct nft_key key, const char *set, struct attribute more)
{
    load_key(b, &key);
    nftnl_expr_set_str(EXPRESSION(b, "lookup", {NFTNL_EXPR_LOOKUP_SREG, FIRST}, more), NFTNL_EXPR_LOOKUP_SET, set);
}

/* --- conditions --- */

void nft_rule(struct nft_batch *b, const char *chain)
{
    ASSERT(b->rule == NULL);
    b->rule = nft_allocated(nftnl_rule_alloc());
    nftnl_rule_set_str(b->rule, NFTNL_RULE_CHAIN, chain);
}

void nft_if_number(struct nft_batch *b, enum nft_field field, enum nft_test test, uint32_t value)
{
    load(b, field, FIRST);
    compare(b, operator_of(test), number_value(b, field, value));
}

void nft_if_family(struct nft_batch *b) { nft_if_number(b, NFT_NFPROTO, NFT_IS, protocol_family(b)); }

void nft_if_between(struct nft_batch *b, enum nft_field field, uint32_t first, uint32_t last)
{
    compare_range(b, field, number_value(b, field, first), number_value(b, field, last));
}

void nft_if_any_bit(struct nft_batch *b, enum nft_field field, uint32_t mask)
{
    load_masked(b, field, number_value(b, field, mask), (struct value){0});
    compare(b, NFT_CMP_NEQ, number_value(b, field, 0));
}

void nft_if_bits(struct nft_batch *b, enum nft_field field, uint32_t mask, uint32_t value)
{
    load_masked(b, field, number_value(b, field, mask), (struct value){0});
    compare(b, NFT_CMP_EQ, number_value(b, field, value));
}

void nft_if_one_of(struct nft_batch *b, enum nft_field field, struct slice values)
{
    const uint32_t id = nft_add_anonymous_set(b, field, values);
    look_up(b, NFT_KEY(field), NFT_ANONYMOUS_SET, (struct attribute){NFTNL_EXPR_LOOKUP_SET_ID, id});
}

void nft_if_interface(struct nft_batch *b, enum nft_field field, enum nft_test test, const char *name)
{
    struct value v = {.size = sizeof v.bytes};
    ASSERT(strlen(name) < v.size);
    memcpy(v.bytes, name, strlen(name) + 1);
    load(b, field, FIRST);
    compare(b, operator_of(test), v);
}

void nft_if_address(struct nft_batch *b, enum nft_field field, const struct ip_range *addresses)
{
    compare_range(b, field, address_value(&addresses->first), address_value(&addresses->last));
}

void nft_if_network(struct nft_batch *b, enum nft_field field, enum nft_test test, const char *cidr)
{
    struct ip_range network;
    ASSERT(ip_network_read(slice_str(cidr), &network) && ip_family(&network.first) == b->family);
    struct value mask = {.size = network.first.size};
    for (size_t i = 0; i < mask.size; i++)
        mask.bytes[i] = (uint8_t)~(network.first.bytes[i] ^ network.last.bytes[i]);
    if (b->inet)
        nft_if_family(b);
    if (ip_order(&network.first, &network.last) == 0)
        load(b, field, FIRST);
    else
        load_masked(b, field, mask, (struct value){0});
    compare(b, operator_of(test), address_value(&network.first));
}

void nft_if_local(struct nft_batch *b, enum nft_field field)
{
    struct value local = {.size = sizeof(uint32_t)};
    memcpy(local.bytes, &(uint32_t){RTN_LOCAL}, local.size);
    EXPRESSION(b, "fib", {NFTNL_EXPR_FIB_DREG, FIRST}, {NFTNL_EXPR_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE},
               {NFTNL_EXPR_FIB_FLAGS, field == NFT_SADDR ? NFTA_FIB_F_SADDR : NFTA_FIB_F_DADDR});
    compare(b, NFT_CMP_EQ, local);
}

void nft_if_in(struct nft_batch *b, struct nft_key key, enum nft_test test, const char *set)
{
    look_up(b, key, set, (struct attribute){NFTNL_EXPR_LOOKUP_FLAGS, test == NFT_IS ? 0 : NFT_LOOKUP_F_INV});
}

/* --- statements --- */

void nft_do_count(struct nft_batch *b) { expression(b, "counter", &(struct attribute){0}); }

void nft_do_packet_mark(struct nft_batch *b, uint32_t mask, uint32_t bits)
{
    const enum nft_field mark = NFT_PACKET_MARK;
    load_masked(b, mark, number_value(b, mark, ~mask), number_value(b, mark, bits));
    EXPRESSION(b, "meta", {NFTNL_EXPR_META_SREG, FIRST}, {NFTNL_EXPR_META_KEY, NFT_META_MARK});
}

void nft_do_mark(struct nft_batch *b, uint32_t bits)
{
    const enum nft_field mark = NFT_CONNECTION_MARK;
    load_masked(b, mark, number_value(b, mark, ~bits), number_value(b, mark, bits));
    EXPRESSION(b, "ct", {NFTNL_EXPR_CT_SREG, FIRST}, {NFTNL_EXPR_CT_KEY, NFT_CT_MARK});
}

static void write_priority(struct nft_batch *b)
{
    EXPRESSION(b, "meta", {NFTNL_EXPR_META_SREG, FIRST}, {NFTNL_EXPR_META_KEY, NFT_META_PRIORITY});
}

void nft_do_tag(struct nft_batch *b, uint32_t priority)
{
    load_value(b, number_value(b, NFT_PRIORITY, priority), FIRST);
    write_priority(b);
}

void nft_do_set_priority(struct nft_batch *b, struct nft_key key, const char *map)
{
    if (map != NULL)
        look_up(b, key, map, (struct attribute){NFTNL_EXPR_LOOKUP_DREG, FIRST});
    else if (key.fields[0] != NFT_NO_FIELD)
        load_key(b, &key);
    else
        load_value(b, number_value(b, NFT_PRIORITY, 0), FIRST);
    write_priority(b);
}

static void verdict(struct nft_batch *b, int code, const char *chain)
{
    struct nftnl_expr *e =
        EXPRESSION(b, "immediate", {NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT}, {NFTNL_EXPR_IMM_VERDICT, (uint32_t)code});
    if (chain != NULL)
        nftnl_expr_set_str(e, NFTNL_EXPR_IMM_CHAIN, chain);
    nft_rule_end(b);
}

void nft_then_accept(struct nft_batch *b) { verdict(b, NF_ACCEPT, NULL); }
void nft_then_drop(struct nft_batch *b) { verdict(b, NF_DROP, NULL); }
void nft_then_return(struct nft_batch *b) { verdict(b, NFT_RETURN, NULL); }
void nft_then_jump(struct nft_batch *b, const char *chain) { verdict(b, NFT_JUMP, chain); }
void nft_then_goto(struct nft_batch *b, const char *chain) { verdict(b, NFT_GOTO, chain); }

void nft_then_look_up(struct nft_batch *b, struct nft_key key, const char *map)
{
    look_up(b, key, map, (struct attribute){NFTNL_EXPR_LOOKUP_DREG, NFT_REG_VERDICT});
    nft_rule_end(b);
}

void nft_then_reject(struct nft_batch *b)
{
    nftnl_expr_set_u8(EXPRESSION(b, "reject", {NFTNL_EXPR_REJECT_TYPE, NFT_REJECT_ICMP_UNREACH}),
                      NFTNL_EXPR_REJECT_CODE, b->family == IP_V6 ? ICMPV6_NO_PORT : ICMP_NO_PORT);
    nft_rule_end(b);
}

void nft_then_reset(struct nft_batch *b)
{
    EXPRESSION(b, "reject", {NFTNL_EXPR_REJECT_TYPE, NFT_REJECT_TCP_RST});
    nft_rule_end(b);
}

void nft_then_masquerade(struct nft_batch *b, bool fully_random)
{
    EXPRESSION(b, "masq", {NFTNL_EXPR_MASQ_FLAGS, fully_random ? NF_NAT_RANGE_PROTO_RANDOM_FULLY : 0});
    nft_rule_end(b);
}

static void dnat(struct nft_batch *b)
{
    EXPRESSION(b, "nat", {NFTNL_EXPR_NAT_TYPE, NFT_NAT_DNAT}, {NFTNL_EXPR_NAT_FAMILY, protocol_family(b)},
               {NFTNL_EXPR_NAT_REG_ADDR_MIN, FIRST},
               {NFTNL_EXPR_NAT_REG_PROTO_MIN, FIRST + ip_family_bits(b->family) / 32});
    nft_rule_end(b);
}

void nft_then_dnat(struct nft_batch *b, const struct ip *address, uint16_t port)
{
    load_value(b, number_value(b, NFT_DPORT, port), load_value(b, address_value(address), FIRST));
    dnat(b);
}

void nft_then_dnat_by(struct nft_batch *b, struct nft_key key, const char *map)
{
    look_up(b, key, map, (struct attribute){NFTNL_EXPR_LOOKUP_DREG, FIRST});
    dnat(b);
}

void nft_then_clamp_mss(struct nft_batch *b)
{
    nft_if_number(b, NFT_L4PROTO, NFT_IS, NFT_TCP);
    nft_if_any_bit(b, NFT_TCP_FLAGS, TCP_SYN);
    EXPRESSION(b, "rt", {NFTNL_EXPR_RT_DREG, FIRST}, {NFTNL_EXPR_RT_KEY, NFT_RT_TCPMSS});
    EXPRESSION(b, "byteorder", {NFTNL_EXPR_BYTEORDER_SREG, FIRST}, {NFTNL_EXPR_BYTEORDER_DREG, FIRST},
               {NFTNL_EXPR_BYTEORDER_OP, NFT_BYTEORDER_HTON}, {NFTNL_EXPR_BYTEORDER_LEN, 2},
               {NFTNL_EXPR_BYTEORDER_SIZE, 2});
    struct nftnl_expr *e =
        EXPRESSION(b, "exthdr", {NFTNL_EXPR_EXTHDR_SREG, FIRST}, {NFTNL_EXPR_EXTHDR_OP, NFT_EXTHDR_OP_TCPOPT},
                   {NFTNL_EXPR_EXTHDR_OFFSET, 2}, {NFTNL_EXPR_EXTHDR_LEN, 2});
    nftnl_expr_set_u8(e, NFTNL_EXPR_EXTHDR_TYPE, TCP_OPTION_MSS);
    nft_rule_end(b);
}

void nft_then_random_priority(struct nft_batch *b, uint32_t first, uint32_t count)
{
    EXPRESSION(b, "numgen", {NFTNL_EXPR_NG_DREG, FIRST}, {NFTNL_EXPR_NG_TYPE, NFT_NG_RANDOM},
               {NFTNL_EXPR_NG_MODULUS, count}, {NFTNL_EXPR_NG_OFFSET, first});
    write_priority(b);
    nft_rule_end(b);
}

void nft_then_store_priority(struct nft_batch *b, struct nft_key key, const char *map, unsigned seconds)
{
    const uint32_t data = load_key(b, &key);
    load(b, NFT_PRIORITY, data);
    struct nftnl_expr *e =
        EXPRESSION(b, "dynset", {NFTNL_EXPR_DYNSET_SREG_KEY, FIRST}, {NFTNL_EXPR_DYNSET_SREG_DATA, data},
                   {NFTNL_EXPR_DYNSET_OP, seconds > 0 ? NFT_DYNSET_OP_UPDATE : NFT_DYNSET_OP_DELETE});
    nftnl_expr_set_str(e, NFTNL_EXPR_DYNSET_SET_NAME, map);
    if (seconds > 0)
        nftnl_expr_set_u64(e, NFTNL_EXPR_DYNSET_TIMEOUT, (uint64_t)seconds * 1000);
    nft_rule_end(b);
}

void nft_add_loopback_guard(struct nft_batch *b)
{
    nft_add_base_chain(b, "input", "filter", NFT_INPUT, NFT_AT_FILTER);
    nft_rule(b, "input");
    nft_if_interface(b, NFT_IIFNAME, NFT_IS_NOT, "lo");
    nft_if_network(b, NFT_DADDR, NFT_IS, "127.0.0.0/8");
    nft_if_bits(b, NFT_CONNECTION_STATE, NFT_STATE_ESTABLISHED | NFT_STATE_RELATED, 0);
    nft_if_bits(b, NFT_CONNECTION_STATUS, NFT_STATUS_DNAT, 0);
    nft_then_drop(b);
}
