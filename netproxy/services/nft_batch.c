/* Builds nf_tables changes with libnftnl and sends them with libmnl; see nft_batch.h. */
#include "common/base.h"

#include "netproxy/services/nft_batch.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <libnftnl/udata.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_tuple_common.h>
#include <linux/netfilter/nf_tables.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>

#define LIST_BYTES_MAX 32768 /* of elements per message; an attribute holds twice as much */
#define PART_BYTES_MAX 4096  /* of a set, a chain, a rule or one element */
#define RESPONSE_BYTES 8192
#define COMMENT_BYTES_MAX 120

/* nft(8) lists keys by these type numbers and this byte order. The kernel ignores them, and no library exports them. */
enum { SHOWN_ADDRESS = 7, SHOWN_ADDRESS6 = 8, SHOWN_SERVICE = 13, SHOWN_BITS = 6, SHOWN_BIG_ENDIAN = 2 };

static void *allocated(void *object)
{
    if (object == NULL)
        PANIC("out of memory");
    return object;
}

/* --- messages --- */

/* The last message, with space for one more part. Call finish after adding it. */
static struct nlmsghdr *last_message(struct nft_batch *b)
{
    buf_reserve(&b->messages, PART_BYTES_MAX);
    return (struct nlmsghdr *)(void *)(b->messages.data + b->message);
}

/* Every message has the table as its first attribute, with the same attribute number. */
static struct nlmsghdr *message(struct nft_batch *b, uint16_t type, uint16_t flags)
{
    b->message = b->messages.size;
    b->type = type;
    b->list = 0;
    struct nlmsghdr *m = nftnl_nlmsg_build_hdr((char *)last_message(b), type,
                                               b->family == IP_V6 ? NFPROTO_IPV6 : NFPROTO_IPV4, flags, 0);
    mnl_attr_put_strz(m, NFTA_TABLE_NAME, b->table);
    return m;
}

static void finish(struct nft_batch *b, const struct nlmsghdr *m)
{
    ASSERT(b->message + m->nlmsg_len <= b->messages.size + PART_BYTES_MAX);
    b->messages.size = b->message + m->nlmsg_len;
}

static void named_message(struct nft_batch *b, uint16_t type, uint16_t flags, uint16_t attribute, const char *name)
{
    struct nlmsghdr *m = message(b, type, flags);
    mnl_attr_put_strz(m, attribute, name);
    finish(b, m);
}

void nft_batch_whole(struct nft_batch *b)
{
    if (b->messages.size > b->sent)
        buf_append(&b->ends, &b->messages.size, sizeof b->messages.size);
}

size_t nft_batch_waiting(const struct nft_batch *b) { return b->messages.size - b->sent; }

/* --- sets and their elements --- */

static void set_notes(struct nftnl_set *set, const char *comment)
{
    struct nftnl_udata_buf *notes = allocated(nftnl_udata_buf_alloc(NFT_USERDATA_MAXLEN));
    char text[COMMENT_BYTES_MAX + 1] = {0};
    nftnl_udata_put_u32(notes, NFTNL_UDATA_SET_KEYBYTEORDER, SHOWN_BIG_ENDIAN);
    if (comment != NULL) {
        memcpy(text, comment, MIN(strlen(comment), sizeof text - 1));
        nftnl_udata_put_strz(notes, NFTNL_UDATA_SET_COMMENT, text);
    }
    nftnl_set_set_data(set, NFTNL_SET_USERDATA, nftnl_udata_buf_data(notes), nftnl_udata_buf_len(notes));
    nftnl_udata_buf_free(notes);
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
    struct nftnl_set *set = allocated(nftnl_set_alloc());
    nftnl_set_set_str(set, NFTNL_SET_NAME, name);
    nftnl_set_set_u32(set, NFTNL_SET_FLAGS, verdicts ? NFT_SET_MAP : 0);
    nftnl_set_set_u32(set, NFTNL_SET_KEY_TYPE, keys[key].shown);
    nftnl_set_set_u32(set, NFTNL_SET_KEY_LEN, keys[key].bytes);
    if (verdicts)
        nftnl_set_set_u32(set, NFTNL_SET_DATA_TYPE, NFT_DATA_VERDICT);
    nftnl_set_set_u32(set, NFTNL_SET_ID, ++b->sets);
    set_notes(set, comment);
    struct nlmsghdr *m = message(b, NFT_MSG_NEWSET, NLM_F_CREATE);
    nftnl_set_nlmsg_build_payload(m, set);
    finish(b, m);
    nftnl_set_free(set);
}

void nft_delete_set(struct nft_batch *b, const char *name) { named_message(b, NFT_MSG_DELSET, 0, NFTA_SET_NAME, name); }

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

static struct nftnl_set_elem *element_new(struct slice key, struct slice last, struct nft_value value)
{
    struct nftnl_set_elem *e = allocated(nftnl_set_elem_alloc());
    ASSERT(MAX(key.size, last.size) <= NFT_KEY_BYTES_MAX);
    nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY, key.data, (uint32_t)key.size);
    if (last.size > 0)
        nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY_END, last.data, (uint32_t)last.size);
    if (value.is == NFT_VALUE_DATA) {
        ASSERT(value.of.size <= NFT_KEY_BYTES_MAX);
        nftnl_set_elem_set(e, NFTNL_SET_ELEM_DATA, value.of.data, (uint32_t)value.of.size);
    } else if (value.is != NFT_VALUE_NONE) {
        nftnl_set_elem_set_u32(e, NFTNL_SET_ELEM_VERDICT, (uint32_t)(value.is == NFT_VALUE_JUMP ? NFT_JUMP : NFT_GOTO));
        nftnl_set_elem_set_str(e, NFTNL_SET_ELEM_CHAIN, value.of.data);
    }
    return e;
}

/* Consecutive elements of one set share a message, so the kernel looks the set up once. */
static void element(struct nft_batch *b, uint16_t type, const char *set, struct slice key, struct slice last,
                    struct nft_value value)
{
    struct buf *out = &b->messages;
    size_t ends = b->ends.size / sizeof(size_t);
    if (b->list == 0 || b->type != type || strcmp(b->set, set) != 0 || out->size - b->list > LIST_BYTES_MAX) {
        named_message(b, type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0, NFTA_SET_ELEM_LIST_SET, set);
        b->list = out->size;
        (void)mnl_attr_nest_start(last_message(b), NFTA_SET_ELEM_LIST_ELEMENTS); /* it is at b->list */
        ASSERT(strlen(set) < sizeof b->set);
        memcpy(b->set, set, strlen(set) + 1);
    } else if (ends > b->ends_sent && ((size_t *)(void *)b->ends.data)[ends - 1] == out->size) {
        b->ends.size -= sizeof(size_t); /* the message continues */
    }
    struct nftnl_set_elem *e = element_new(key, last, value);
    struct nlmsghdr *m = last_message(b);
    nftnl_set_elem_nlmsg_build(m, e, NFTA_LIST_ELEM);
    mnl_attr_nest_end(m, (struct nlattr *)(void *)(out->data + b->list));
    finish(b, m);
    nftnl_set_elem_free(e);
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
    named_message(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE, NFTA_CHAIN_NAME, name);
}

void nft_delete_chain(struct nft_batch *b, const char *name)
{
    named_message(b, NFT_MSG_DELCHAIN, 0, NFTA_CHAIN_NAME, name);
}

void nft_rule(struct nft_batch *b, const char *chain)
{
    ASSERT(b->rule == NULL);
    b->rule = allocated(nftnl_rule_alloc());
    nftnl_rule_set_str(b->rule, NFTNL_RULE_CHAIN, chain);
}

/* Appends an expression to the rule, which owns it. */
static struct nftnl_expr *expression(struct nft_batch *b, const char *name)
{
    struct nftnl_expr *e = allocated(nftnl_expr_alloc(name));
    nftnl_rule_add_expr(b->rule, e);
    return e;
}

static void load_connection(struct nft_batch *b, unsigned what, int direction)
{
    struct nftnl_expr *e = expression(b, "ct");
    nftnl_expr_set_u32(e, NFTNL_EXPR_CT_DREG, NFT_REG_1);
    nftnl_expr_set_u32(e, NFTNL_EXPR_CT_KEY, what);
    if (direction >= 0)
        nftnl_expr_set_u8(e, NFTNL_EXPR_CT_DIR, (uint8_t)direction);
}

static void load_packet(struct nft_batch *b, unsigned where, unsigned offset, unsigned bytes, unsigned to)
{
    struct nftnl_expr *e = expression(b, "payload");
    nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, to);
    nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, where);
    nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, offset);
    nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, bytes);
}

static void compare(struct nft_batch *b, unsigned how, struct slice value)
{
    struct nftnl_expr *e = expression(b, "cmp");
    nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
    nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, how);
    nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, value.data, (uint32_t)value.size);
}

static void look_up(struct nft_batch *b, const char *set, bool verdict)
{
    struct nftnl_expr *e = expression(b, "lookup");
    nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, set);
    nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, NFT_REG_1);
    if (verdict)
        nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_DREG, NFT_REG_VERDICT);
}

/* Loads the real address: the source of replies for the server, and the original source for the client. */
static void load_address(struct nft_batch *b, enum nft_side side)
{
    load_connection(b, b->family == IP_V6 ? NFT_CT_SRC_IP6 : NFT_CT_SRC_IP,
                    side == NFT_CLIENT ? IP_CT_DIR_ORIGINAL : IP_CT_DIR_REPLY);
}

static void compare_range(struct nft_batch *b, struct slice first, struct slice last)
{
    if (slice_equal(first, last)) {
        compare(b, NFT_CMP_EQ, first);
        return;
    }
    compare(b, NFT_CMP_GTE, first);
    compare(b, NFT_CMP_LTE, last);
}

void nft_if_address(struct nft_batch *b, enum nft_side side, const struct ip_range *addresses)
{
    const struct ip *from = &addresses->first, *to = &addresses->last;
    load_address(b, side);
    compare_range(b, slice_of(from->bytes, from->size), slice_of(to->bytes, to->size));
}

void nft_if_address_in(struct nft_batch *b, enum nft_side side, const char *set)
{
    load_address(b, side);
    look_up(b, set, false);
}

void nft_if_protocol(struct nft_batch *b, uint8_t protocol)
{
    struct nftnl_expr *e = expression(b, "meta");
    nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
    nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, NFT_META_L4PROTO);
    compare(b, NFT_CMP_EQ, slice_of(&protocol, sizeof protocol));
}

void nft_if_port(struct nft_batch *b, uint16_t first, uint16_t last)
{
    uint16_t from = htons(first), to = htons(last);
    load_connection(b, NFT_CT_PROTO_SRC, IP_CT_DIR_REPLY);
    compare_range(b, slice_of(&from, sizeof from), slice_of(&to, sizeof to));
}

void nft_if_server_in(struct nft_batch *b, const char *set, bool replies)
{
    uint8_t direction = replies ? IP_CT_DIR_REPLY : IP_CT_DIR_ORIGINAL;
    load_connection(b, NFT_CT_DIRECTION, -1);
    compare(b, NFT_CMP_EQ, slice_of(&direction, sizeof direction));
    const unsigned bytes = ip_family_bits(b->family) / 8, source = b->family == IP_V6 ? 8 : 12;
    load_packet(b, NFT_PAYLOAD_NETWORK_HEADER, replies ? source : source + bytes, bytes, NFT_REG_1);
    load_packet(b, NFT_PAYLOAD_TRANSPORT_HEADER, replies ? 0 : 2, 2, NFT_REG32_00 + bytes / 4);
    look_up(b, set, false);
}

static void end_rule(struct nft_batch *b)
{
    struct nlmsghdr *m = message(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
    nftnl_rule_nlmsg_build_payload(m, b->rule);
    finish(b, m);
    nftnl_rule_free(b->rule);
    b->rule = NULL;
}

static void then(struct nft_batch *b, int code, const char *chain)
{
    struct nftnl_expr *e = expression(b, "immediate");
    nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT);
    nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_VERDICT, (uint32_t)code);
    if (chain != NULL)
        nftnl_expr_set_str(e, NFTNL_EXPR_IMM_CHAIN, chain);
    end_rule(b);
}

void nft_then_accept(struct nft_batch *b) { then(b, NF_ACCEPT, NULL); }
void nft_then_jump(struct nft_batch *b, const char *chain) { then(b, NFT_JUMP, chain); }

void nft_then_look_up(struct nft_batch *b, enum nft_side side, const char *map)
{
    load_address(b, side);
    look_up(b, map, true);
    end_rule(b);
}

/* --- sending --- */

/* The kernel has processed the batch when the send returns, and it responds only to errors. */
static int first_error(struct mnl_socket *socket)
{
    _Alignas(struct nlmsghdr) char response[RESPONSE_BYTES];
    const ssize_t n = mnl_socket_recvfrom(socket, response, sizeof response);
    if (n < 0)
        return errno == EAGAIN ? 0 : errno;
    return mnl_cb_run(response, (size_t)n, 0, 0, NULL, NULL) < 0 ? errno : 0;
}

static int transact(struct slice messages)
{
    const int size = (int)MIN(messages.size + RESPONSE_BYTES, (size_t)INT32_MAX / 2);
    _Alignas(struct nlmsghdr) char fence[PART_BYTES_MAX];
    struct buf out = {0};
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (socket == NULL)
        return errno;
    buf_append(&out, fence, nftnl_batch_begin(fence, 0)->nlmsg_len);
    buf_append_slice(&out, messages);
    buf_append(&out, fence, nftnl_batch_end(fence, 0)->nlmsg_len);
    /* Without these, a large batch is rejected, and an error that quotes a large message is truncated. */
    (void)setsockopt(mnl_socket_get_fd(socket), SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size);
    (void)mnl_socket_setsockopt(socket, NETLINK_CAP_ACK, &(int){1}, sizeof(int));
    const int rv = mnl_socket_sendto(socket, out.data, out.size) < 0 ? errno : first_error(socket);
    buf_release(&out);
    (void)mnl_socket_close(socket);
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
