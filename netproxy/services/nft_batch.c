/* Encodes nf_tables changes as netlink messages; see nft_batch.h. */
#include "common/base.h"

#include "netproxy/services/nft_batch.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_tuple_common.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define LIST_BYTES_MAX 32768 /* of elements per message; an attribute holds twice as much */
#define RESPONSE_BYTES 8192
#define COMMENT_BYTES_MAX 120

/* nft(8)'s numbers for key types. The kernel ignores them. */
enum { SHOWN_ADDRESS = 7, SHOWN_ADDRESS6 = 8, SHOWN_SERVICE = 13, SHOWN_BITS = 6 };
/* nft(8)'s user data of a set: the byte order of numeric keys, and a comment. */
enum { NOTE_BYTE_ORDER = 0, NOTE_COMMENT = 7, BYTE_ORDER_BIG = 2 };

/* --- attributes --- */

static void put_padding(struct buf *out)
{
    while (out->size % NLA_ALIGNTO != 0)
        buf_append_char(out, '\0');
}

static size_t put_head(struct buf *out, unsigned type)
{
    size_t at = out->size;
    buf_append(out, &(struct nlattr){.nla_type = (uint16_t)type}, sizeof(struct nlattr));
    return at;
}

static void end_attribute(struct buf *out, size_t at)
{
    uint16_t size = (uint16_t)(out->size - at);
    ASSERT(out->size - at <= UINT16_MAX);
    memcpy(out->data + at + offsetof(struct nlattr, nla_len), &size, sizeof size);
    put_padding(out);
}

static size_t open_nest(struct buf *out, unsigned type) { return put_head(out, type | NLA_F_NESTED); }

static void put(struct buf *out, unsigned type, struct slice value)
{
    size_t at = put_head(out, type);
    buf_append_slice(out, value);
    end_attribute(out, at);
}

static void put_text(struct buf *out, unsigned type, const char *text)
{
    put(out, type, slice_of(text, strlen(text) + 1));
}

static void put_number(struct buf *out, unsigned type, uint32_t value)
{
    uint32_t wire = htonl(value);
    put(out, type, slice_of(&wire, sizeof wire));
}

/* --- messages --- */

static void begin_message(struct buf *out, unsigned type, unsigned flags)
{
    buf_append(out, &(struct nlmsghdr){.nlmsg_type = (uint16_t)type, .nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags)},
               sizeof(struct nlmsghdr));
}

static void put_family(struct buf *out, uint8_t family, uint16_t subsystem)
{
    buf_append(out, &(struct nfgenmsg){family, NFNETLINK_V0, htons(subsystem)}, sizeof(struct nfgenmsg));
}

static void end_message(struct buf *out, size_t at)
{
    uint32_t size = (uint32_t)(out->size - at);
    memcpy(out->data + at + offsetof(struct nlmsghdr, nlmsg_len), &size, sizeof size);
}

/* Every message has the table as its first attribute, with the same attribute number. */
static struct buf *message(struct nft_batch *b, unsigned type, unsigned flags)
{
    b->message = b->messages.size;
    b->type = type;
    b->list = 0;
    begin_message(&b->messages, NFNL_SUBSYS_NFTABLES << 8 | type, flags);
    put_family(&b->messages, b->family == IP_V6 ? NFPROTO_IPV6 : NFPROTO_IPV4, 0);
    put_text(&b->messages, NFTA_TABLE_NAME, b->table);
    return &b->messages;
}

static void finish(struct nft_batch *b) { end_message(&b->messages, b->message); }

void nft_batch_whole(struct nft_batch *b)
{
    if (b->messages.size > b->sent)
        buf_append(&b->ends, &b->messages.size, sizeof b->messages.size);
}

size_t nft_batch_waiting(const struct nft_batch *b) { return b->messages.size - b->sent; }

/* --- sets and their elements --- */

static void put_note(struct buf *out, uint8_t type, struct slice value)
{
    buf_append_char(out, (char)type);
    buf_append_char(out, (char)value.size);
    buf_append_slice(out, value);
}

void nft_add_set(struct nft_batch *b, const char *name, enum nft_key key, bool verdicts, const char *comment)
{
    const uint32_t shown = b->family == IP_V6 ? SHOWN_ADDRESS6 : SHOWN_ADDRESS, bytes = ip_family_bits(b->family) / 8;
    const struct {
        uint32_t shown, bytes;
    } keys[] = {
        [NFT_KEY_ADDRESS] = {shown, bytes},
        [NFT_KEY_ADDRESS_PORT] = {shown << SHOWN_BITS | SHOWN_SERVICE, bytes + 4},
        [NFT_KEY_ADDRESSES] = {shown << SHOWN_BITS | shown, 2 * bytes},
    };
    static const uint32_t order = BYTE_ORDER_BIG;
    struct buf *out = message(b, NFT_MSG_NEWSET, NLM_F_CREATE);
    put_text(out, NFTA_SET_NAME, name);
    put_number(out, NFTA_SET_FLAGS, verdicts ? NFT_SET_MAP : 0);
    put_number(out, NFTA_SET_KEY_TYPE, keys[key].shown);
    put_number(out, NFTA_SET_KEY_LEN, keys[key].bytes);
    if (verdicts) {
        put_number(out, NFTA_SET_DATA_TYPE, NFT_DATA_VERDICT);
        put_number(out, NFTA_SET_DATA_LEN, 0);
    }
    put_number(out, NFTA_SET_ID, ++b->sets);
    size_t notes = put_head(out, NFTA_SET_USERDATA);
    put_note(out, NOTE_BYTE_ORDER, slice_of(&order, sizeof order));
    if (comment != NULL) {
        char text[COMMENT_BYTES_MAX + 1] = {0};
        memcpy(text, comment, MIN(strlen(comment), sizeof text - 1));
        put_note(out, NOTE_COMMENT, slice_of(text, strlen(text) + 1));
    }
    end_attribute(out, notes);
    finish(b);
}

void nft_delete_set(struct nft_batch *b, const char *name)
{
    put_text(message(b, NFT_MSG_DELSET, 0), NFTA_SET_NAME, name);
    finish(b);
}

void nft_write_key(struct slice text, bool last, struct buf *out)
{
    while (text.size > 0) {
        struct slice to = slice_trim(slice_cut(&text, ' ')), one = slice_cut(&to, '-');
        const size_t at = out->size;
        struct ip address;
        char word[16] = {0};
        if (one.size == 0 || slice_is(one, "."))
            continue;
        if (last && to.size > 0)
            one = to;
        memcpy(word, one.data, MIN(one.size, sizeof word - 1));
        if (ip_read(one, &address)) {
            buf_append(out, address.bytes, address.size);
        } else if (strncmp(word, "0x", 2) == 0) {
            const uint32_t mark = (uint32_t)strtoul(word, NULL, 16);
            buf_append(out, &mark, sizeof mark);
        } else if (word[0] >= '0' && word[0] <= '9') {
            const uint16_t port = htons((uint16_t)strtoul(word, NULL, 10));
            buf_append(out, &port, sizeof port);
        } else {
            buf_append_char(out, (char)(strcmp(word, "udp") == 0    ? IPPROTO_UDP
                                        : strcmp(word, "sctp") == 0 ? IPPROTO_SCTP
                                                                    : IPPROTO_TCP));
        }
        while ((out->size - at) % 4 != 0)
            buf_append_char(out, '\0');
    }
}

static void put_verdict(struct buf *out, unsigned type, int code, struct slice chain)
{
    size_t verdict = open_nest(out, type);
    put_number(out, NFTA_VERDICT_CODE, (uint32_t)code);
    if (chain.size > 0)
        put(out, NFTA_VERDICT_CHAIN, chain);
    end_attribute(out, verdict);
}

/* Consecutive elements of one set share a message, so the kernel looks the set up once. */
static void element(struct nft_batch *b, unsigned type, const char *set, struct slice key, struct slice last,
                    struct nft_value value)
{
    struct buf *out = &b->messages;
    size_t ends = b->ends.size / sizeof(size_t);
    if (b->list == 0 || b->type != type || strcmp(b->set, set) != 0 || out->size - b->list > LIST_BYTES_MAX) {
        (void)message(b, type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0);
        put_text(out, NFTA_SET_ELEM_LIST_SET, set);
        b->list = open_nest(out, NFTA_SET_ELEM_LIST_ELEMENTS);
        ASSERT(strlen(set) < sizeof b->set);
        memcpy(b->set, set, strlen(set) + 1);
    } else if (ends > b->ends_sent && ((size_t *)(void *)b->ends.data)[ends - 1] == out->size) {
        b->ends.size -= sizeof(size_t); /* the message continues */
    }
    size_t one = open_nest(out, NFTA_LIST_ELEM), data = open_nest(out, NFTA_SET_ELEM_KEY);
    put(out, NFTA_DATA_VALUE, key);
    end_attribute(out, data);
    if (last.size > 0) {
        data = open_nest(out, NFTA_SET_ELEM_KEY_END);
        put(out, NFTA_DATA_VALUE, last);
        end_attribute(out, data);
    }
    if (value.is != NFT_VALUE_NONE) {
        data = open_nest(out, NFTA_SET_ELEM_DATA);
        if (value.is == NFT_VALUE_DATA)
            put(out, NFTA_DATA_VALUE, value.of);
        else
            put_verdict(out, NFTA_DATA_VERDICT, value.is == NFT_VALUE_JUMP ? NFT_JUMP : NFT_GOTO, value.of);
        end_attribute(out, data);
    }
    end_attribute(out, one);
    end_attribute(out, b->list);
    finish(b);
}

void nft_add_element(struct nft_batch *b, const char *set, struct slice key, struct slice last, struct nft_value value)
{
    element(b, NFT_MSG_NEWSETELEM, set, key, last, value);
}

void nft_delete_element(struct nft_batch *b, const char *set, struct slice key, struct slice last)
{
    element(b, NFT_MSG_DELSETELEM, set, key, last, (struct nft_value){0});
}

/* --- chains and rules --- */

void nft_add_chain(struct nft_batch *b, const char *name)
{
    put_text(message(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE), NFTA_CHAIN_NAME, name);
    finish(b);
}

void nft_delete_chain(struct nft_batch *b, const char *name)
{
    put_text(message(b, NFT_MSG_DELCHAIN, 0), NFTA_CHAIN_NAME, name);
    finish(b);
}

/* Opens the rule's list of expressions. A verdict closes it. */
void nft_rule(struct nft_batch *b, const char *chain)
{
    struct buf *out = message(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
    put_text(out, NFTA_RULE_CHAIN, chain);
    b->list = open_nest(out, NFTA_RULE_EXPRESSIONS);
}

struct expression {
    size_t whole, data;
};

static struct expression begin_expression(struct buf *out, const char *name)
{
    struct expression e = {.whole = open_nest(out, NFTA_LIST_ELEM)};
    put_text(out, NFTA_EXPR_NAME, name);
    e.data = open_nest(out, NFTA_EXPR_DATA);
    return e;
}

static void end_expression(struct buf *out, struct expression e)
{
    end_attribute(out, e.data);
    end_attribute(out, e.whole);
}

static void load_connection(struct buf *out, unsigned what, int direction)
{
    struct expression e = begin_expression(out, "ct");
    uint8_t byte = (uint8_t)direction;
    put_number(out, NFTA_CT_DREG, NFT_REG_1);
    put_number(out, NFTA_CT_KEY, what);
    if (direction >= 0)
        put(out, NFTA_CT_DIRECTION, slice_of(&byte, sizeof byte));
    end_expression(out, e);
}

static void load_packet(struct buf *out, unsigned where, unsigned offset, unsigned bytes, unsigned to)
{
    struct expression e = begin_expression(out, "payload");
    put_number(out, NFTA_PAYLOAD_DREG, to);
    put_number(out, NFTA_PAYLOAD_BASE, where);
    put_number(out, NFTA_PAYLOAD_OFFSET, offset);
    put_number(out, NFTA_PAYLOAD_LEN, bytes);
    end_expression(out, e);
}

static void compare(struct buf *out, unsigned how, struct slice value)
{
    struct expression e = begin_expression(out, "cmp");
    put_number(out, NFTA_CMP_SREG, NFT_REG_1);
    put_number(out, NFTA_CMP_OP, how);
    size_t data = open_nest(out, NFTA_CMP_DATA);
    put(out, NFTA_DATA_VALUE, value);
    end_attribute(out, data);
    end_expression(out, e);
}

static void look_up(struct buf *out, const char *set, bool verdict)
{
    struct expression e = begin_expression(out, "lookup");
    put_text(out, NFTA_LOOKUP_SET, set);
    put_number(out, NFTA_LOOKUP_SREG, NFT_REG_1);
    if (verdict)
        put_number(out, NFTA_LOOKUP_DREG, NFT_REG_VERDICT);
    end_expression(out, e);
}

/* Loads the real address: the source of replies for the server, and the original source for the client. */
static void load_address(struct nft_batch *b, enum nft_side side)
{
    load_connection(&b->messages, b->family == IP_V6 ? NFT_CT_SRC_IP6 : NFT_CT_SRC_IP,
                    side == NFT_CLIENT ? IP_CT_DIR_ORIGINAL : IP_CT_DIR_REPLY);
}

static void compare_range(struct buf *out, struct slice first, struct slice last)
{
    if (slice_equal(first, last)) {
        compare(out, NFT_CMP_EQ, first);
        return;
    }
    compare(out, NFT_CMP_GTE, first);
    compare(out, NFT_CMP_LTE, last);
}

void nft_if_address(struct nft_batch *b, enum nft_side side, const struct ip_range *addresses)
{
    const struct ip *from = &addresses->first, *to = &addresses->last;
    load_address(b, side);
    compare_range(&b->messages, slice_of(from->bytes, from->size), slice_of(to->bytes, to->size));
}

void nft_if_address_in(struct nft_batch *b, enum nft_side side, const char *set)
{
    load_address(b, side);
    look_up(&b->messages, set, false);
}

void nft_if_protocol(struct nft_batch *b, uint8_t protocol)
{
    struct buf *out = &b->messages;
    struct expression e = begin_expression(out, "meta");
    put_number(out, NFTA_META_DREG, NFT_REG_1);
    put_number(out, NFTA_META_KEY, NFT_META_L4PROTO);
    end_expression(out, e);
    compare(out, NFT_CMP_EQ, slice_of(&protocol, sizeof protocol));
}

void nft_if_port(struct nft_batch *b, uint16_t first, uint16_t last)
{
    uint16_t from = htons(first), to = htons(last);
    load_connection(&b->messages, NFT_CT_PROTO_SRC, IP_CT_DIR_REPLY);
    compare_range(&b->messages, slice_of(&from, sizeof from), slice_of(&to, sizeof to));
}

void nft_if_server_in(struct nft_batch *b, const char *set, bool replies)
{
    uint8_t direction = replies ? IP_CT_DIR_REPLY : IP_CT_DIR_ORIGINAL;
    load_connection(&b->messages, NFT_CT_DIRECTION, -1);
    compare(&b->messages, NFT_CMP_EQ, slice_of(&direction, sizeof direction));
    const unsigned bytes = ip_family_bits(b->family) / 8, source = b->family == IP_V6 ? 8 : 12;
    load_packet(&b->messages, NFT_PAYLOAD_NETWORK_HEADER, replies ? source : source + bytes, bytes, NFT_REG_1);
    load_packet(&b->messages, NFT_PAYLOAD_TRANSPORT_HEADER, replies ? 0 : 2, 2, NFT_REG32_00 + bytes / 4);
    look_up(&b->messages, set, false);
}

static void end_rule(struct nft_batch *b)
{
    end_attribute(&b->messages, b->list);
    b->list = 0;
    finish(b);
}

static void then(struct nft_batch *b, int code, struct slice chain)
{
    struct buf *out = &b->messages;
    struct expression e = begin_expression(out, "immediate");
    put_number(out, NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
    size_t data = open_nest(out, NFTA_IMMEDIATE_DATA);
    put_verdict(out, NFTA_DATA_VERDICT, code, chain);
    end_attribute(out, data);
    end_expression(out, e);
    end_rule(b);
}

void nft_then_accept(struct nft_batch *b) { then(b, NF_ACCEPT, (struct slice){NULL, 0}); }
void nft_then_jump(struct nft_batch *b, const char *chain) { then(b, NFT_JUMP, slice_of(chain, strlen(chain) + 1)); }

void nft_then_look_up(struct nft_batch *b, enum nft_side side, const char *map)
{
    load_address(b, side);
    look_up(&b->messages, map, true);
    end_rule(b);
}

/* --- sending --- */

static void put_fence(struct buf *out, unsigned type)
{
    size_t at = out->size;
    begin_message(out, type, 0);
    put_family(out, AF_UNSPEC, NFNL_SUBSYS_NFTABLES);
    end_message(out, at);
}

/* The kernel has processed the batch when the send returns, and it responds only to errors. */
static int first_error(int fd)
{
    char response[RESPONSE_BYTES];
    ssize_t n;
    while ((n = recv(fd, response, sizeof response, MSG_DONTWAIT)) > 0) {
        struct nlmsghdr head;
        int code;
        if ((size_t)n < NLMSG_HDRLEN + sizeof code)
            return EBADMSG;
        memcpy(&head, response, sizeof head);
        memcpy(&code, response + NLMSG_HDRLEN, sizeof code);
        if (head.nlmsg_type == NLMSG_ERROR && code != 0)
            return -code;
    }
    return n < 0 && errno != EAGAIN ? errno : 0;
}

static int transact(struct slice messages)
{
    const int size = (int)MIN(messages.size + RESPONSE_BYTES, (size_t)INT32_MAX / 2);
    struct buf out = {0};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
    if (fd < 0)
        return errno;
    put_fence(&out, NFNL_MSG_BATCH_BEGIN);
    buf_append_slice(&out, messages);
    put_fence(&out, NFNL_MSG_BATCH_END);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size); /* otherwise a large batch is rejected */
    int rv = send(fd, out.data, out.size, 0) < 0 ? errno : first_error(fd);
    buf_release(&out);
    (void)close(fd);
    return rv;
}

int nft_batch_send(struct nft_batch *b, size_t bytes_max, struct err *reterr)
{
    const size_t *ends = (const size_t *)(const void *)b->ends.data, count = b->ends.size / sizeof *ends;
    size_t taken = b->ends_sent;
    if (taken == count)
        return 0;
    while (taken < count && (taken == b->ends_sent || ends[taken] - b->sent <= bytes_max))
        taken++;
    int rv = transact(slice_of(b->messages.data + b->sent, ends[taken - 1] - b->sent));
    b->list = 0;
    b->sent = ends[taken - 1];
    b->ends_sent = taken;
    if (rv != 0 || b->sent == b->messages.size)
        nft_batch_release(b);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "nf_tables refused a change of the table %s", b->table);
}

void nft_batch_release(struct nft_batch *b)
{
    buf_release(&b->messages);
    buf_release(&b->ends);
    b->list = b->sent = b->ends_sent = 0;
}
