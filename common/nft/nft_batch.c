/* Builds nf_tables changes with libnftnl and libmnl; see nft_batch.h. */
#include "common/base.h"

#include "common/nft/nft_batch.h"
#include "common/nft/nft_keeper.h"
#include "common/nft/nft_socket.h"

#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <libnftnl/udata.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stdio.h>
#include <stdlib.h>

#define LIST_BYTES_MAX 32768 /* bytes of elements per message; an attribute holds twice as much */
#define PART_BYTES_MAX 4096  /* size of a set, a chain, a rule or one element */
#define COMMENT_BYTES_MAX 120

/* How nft(8) encodes the type of a concatenation, and byte orders. */
enum { SHOWN_BITS = 6, SHOWN_HOST_ENDIAN = 1, SHOWN_BIG_ENDIAN = 2 };

void *nft_allocated(void *object)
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

unsigned nft_batch_protocol(const struct nft_batch *b)
{
    if (b->inet || b->bridge)
        return b->inet ? NFPROTO_INET : NFPROTO_BRIDGE;
    return b->family == IP_V6 ? NFPROTO_IPV6 : NFPROTO_IPV4;
}

/* Every message has the table as its first attribute, with the same attribute number. */
static struct nlmsghdr *message(struct nft_batch *b, uint16_t type, uint16_t flags)
{
    b->message = b->messages.size;
    b->type = type;
    b->list = 0;
    struct nlmsghdr *m =
        nftnl_nlmsg_build_hdr((char *)last_message(b), type, (uint16_t)nft_batch_protocol(b), flags, 0);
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

/* --- tables --- */

static void put_comment(struct nftnl_udata_buf *notes, uint8_t type, const char *comment)
{
    char text[COMMENT_BYTES_MAX + 1] = {0};
    memcpy(text, comment, MIN(strlen(comment), sizeof text - 1));
    nftnl_udata_put_strz(notes, type, text);
}

void nft_delete_table(struct nft_batch *b)
{
    finish(b, message(b, NFT_MSG_NEWTABLE, NLM_F_CREATE)); /* so that the deletion cannot fail */
    finish(b, message(b, NFT_MSG_DELTABLE, 0));
}

void nft_replace_table(struct nft_batch *b, const char *comment)
{
    struct nftnl_udata_buf *notes = nft_allocated(nftnl_udata_buf_alloc(NFT_USERDATA_MAXLEN));
    put_comment(notes, NFTNL_UDATA_TABLE_COMMENT, comment);
    nft_delete_table(b);
    struct nlmsghdr *m = message(b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
    mnl_attr_put(m, NFTA_TABLE_USERDATA, nftnl_udata_buf_len(notes), nftnl_udata_buf_data(notes));
    finish(b, m);
    nftnl_udata_buf_free(notes);
}

void nft_add_owned_table(struct nft_batch *b, const char *comment)
{
    nft_replace_table(b, comment);
    struct nlmsghdr *m = last_message(b);
    mnl_attr_put_u32(m, NFTA_TABLE_FLAGS, htonl(NFT_TABLE_F_OWNER));
    finish(b, m);
}

void nft_replace_guard_table(struct nft_batch *b, const char *comment)
{
    const char *table = b->table;
    char copy[NFT_NAME_BYTES], marked[COMMENT_BYTES_MAX + 1];
    nft_locked_name(table, copy);
    b->table = copy;
    nft_delete_table(b); /* a ruleset that was saved as JSON may have brought one without an owner */
    b->table = table;

    (void)snprintf(marked, sizeof marked, NFT_GUARD_MARK "%s", comment); /* a long one is cut */
    nft_replace_table(b, marked);
    struct nlmsghdr *m = last_message(b);
    mnl_attr_put_u32(m, NFTA_TABLE_FLAGS, htonl(NFT_TABLE_F_OWNER));
    finish(b, m);
}

/* --- sets and their elements --- */

struct key_type {
    uint32_t shown, order, bytes;
    uint8_t field_bytes[NFT_REG32_COUNT];
};

static struct key_type key_type(const struct nft_key *key, enum ip_family family)
{
    const bool single = key->fields[1] == NFT_NO_FIELD;
    struct key_type t = {0};
    for (size_t i = 0; key->fields[i] != NFT_NO_FIELD; i++) {
        const struct nft_layout l = nft_field_layout(key->fields[i], family);
        t.shown = t.shown << SHOWN_BITS | l.type;
        t.order = single && l.host_order ? SHOWN_HOST_ENDIAN : SHOWN_BIG_ENDIAN;
        t.bytes += single ? l.bytes : nft_padded(l.bytes);
        t.field_bytes[i] = (uint8_t)l.bytes;
    }
    return t;
}

static void set_notes(struct nftnl_set *set, uint32_t key_order, uint32_t data_order, const char *comment)
{
    struct nftnl_udata_buf *notes = nft_allocated(nftnl_udata_buf_alloc(NFT_USERDATA_MAXLEN));
    nftnl_udata_put_u32(notes, NFTNL_UDATA_SET_KEYBYTEORDER, key_order);
    if (data_order != 0)
        nftnl_udata_put_u32(notes, NFTNL_UDATA_SET_DATABYTEORDER, data_order);
    if (comment != NULL)
        put_comment(notes, NFTNL_UDATA_SET_COMMENT, comment);
    nftnl_set_set_data(set, NFTNL_SET_USERDATA, nftnl_udata_buf_data(notes), nftnl_udata_buf_len(notes));
    nftnl_udata_buf_free(notes);
}

static void add_set(struct nft_batch *b, const struct nft_set *s, uint32_t flags, uint32_t size)
{
    const struct key_type key = key_type(&s->key, b->family), data = key_type(&s->data, b->family);
    const bool is_map = s->verdicts || data.bytes > 0;
    struct nftnl_set *set = nft_allocated(nftnl_set_alloc());
    nftnl_set_set_str(set, NFTNL_SET_NAME, s->name);
    nftnl_set_set_u32(set, NFTNL_SET_FLAGS,
                      flags | (is_map ? NFT_SET_MAP : 0) | (s->ranges ? NFT_SET_INTERVAL | NFT_SET_CONCAT : 0));
    nftnl_set_set_u32(set, NFTNL_SET_KEY_TYPE, key.shown);
    nftnl_set_set_u32(set, NFTNL_SET_KEY_LEN, key.bytes);
    if (is_map)
        nftnl_set_set_u32(set, NFTNL_SET_DATA_TYPE, s->verdicts ? NFT_DATA_VERDICT : data.shown);
    if (data.bytes > 0)
        nftnl_set_set_u32(set, NFTNL_SET_DATA_LEN, data.bytes);
    if (s->ranges)
        nftnl_set_set_data(set, NFTNL_SET_DESC_CONCAT, key.field_bytes, sizeof key.field_bytes);
    if (size > 0)
        nftnl_set_set_u32(set, NFTNL_SET_DESC_SIZE, size);
    nftnl_set_set_u32(set, NFTNL_SET_ID, ++b->sets);
    set_notes(set, key.order, data.order, s->comment);
    struct nlmsghdr *m = message(b, NFT_MSG_NEWSET, NLM_F_CREATE);
    nftnl_set_nlmsg_build_payload(m, set);
    finish(b, m);
    nftnl_set_free(set);
}

void nft_add_set(struct nft_batch *b, const struct nft_set *s)
{
    add_set(b, s, s->dynamic_max > 0 ? NFT_SET_EVAL | NFT_SET_TIMEOUT : 0, s->dynamic_max);
}

uint32_t nft_add_anonymous_set(struct nft_batch *b, enum nft_field field, struct slice values)
{
    add_set(b, &(struct nft_set){.name = NFT_ANONYMOUS_SET, .key = NFT_KEY(field)},
            NFT_SET_ANONYMOUS | NFT_SET_CONSTANT, (uint32_t)values.size);
    for (size_t i = 0; i < values.size; i++)
        nft_add_element(b, NFT_ANONYMOUS_SET, slice_of(values.data + i, 1), (struct slice){0}, (struct nft_value){0});
    struct nlmsghdr *m = last_message(b);
    mnl_attr_put_u32(m, NFTA_SET_ELEM_LIST_SET_ID, htonl(b->sets));
    finish(b, m);
    b->list = 0;
    return b->sets;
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
    struct nftnl_set_elem *e = nft_allocated(nftnl_set_elem_alloc());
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

void nft_add_base_chain(struct nft_batch *b, const char *name, const char *type, enum nft_hook hook, int priority)
{
    struct nlmsghdr *m = message(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
    mnl_attr_put_strz(m, NFTA_CHAIN_NAME, name);
    mnl_attr_put_strz(m, NFTA_CHAIN_TYPE, type);
    struct nlattr *nest = mnl_attr_nest_start(m, NFTA_CHAIN_HOOK);
    mnl_attr_put_u32(m, NFTA_HOOK_HOOKNUM, htonl(hook));
    mnl_attr_put_u32(m, NFTA_HOOK_PRIORITY, htonl((uint32_t)priority));
    mnl_attr_nest_end(m, nest);
    finish(b, m);
}

void nft_rule_end(struct nft_batch *b)
{
    struct nlmsghdr *m = message(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
    nftnl_rule_nlmsg_build_payload(m, b->rule);
    finish(b, m);
    nftnl_rule_free(b->rule);
    b->rule = NULL;
}

/* --- sending --- */

static int transact(struct nft_keeper *keeper, struct slice messages)
{
    if (keeper != NULL)
        return nft_keeper_transact(keeper, messages);

    struct nft_socket socket = {};
    const int rv = nft_socket_transact(&socket, messages);
    nft_socket_release(&socket);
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
    int rv = transact(b->keeper, slice_of(b->messages.data + b->sent, ends[taken - 1] - b->sent));
    b->list = 0;
    b->sent = ends[taken - 1];
    b->ends_sent = taken;
    if (rv != 0 || b->sent == b->messages.size)
        nft_batch_release(b);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "nf_tables refused a change of the table %s", b->table);
}

int nft_batch_commit(struct nft_batch *b, struct err *reterr)
{
    nft_batch_whole(b);
    return nft_batch_send(b, SIZE_MAX, reterr);
}

void nft_batch_release(struct nft_batch *b)
{
    buf_release(&b->messages);
    buf_release(&b->ends);
    b->list = b->sent = b->ends_sent = 0;
}
