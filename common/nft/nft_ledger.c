/* Hashes the parts of messages that the kernel returns unchanged; see nft_ledger.h. It renumbers registers, adds
 * defaults and counts packets, so a rule's hash has only its expressions' names, values, sets and verdicts. */
#include "common/base.h"

#include "common/buf.h"
#include "common/mem.h"
#include "common/nft/nft_ledger.h"

#include <libmnl/libmnl.h>
#include <libnftnl/common.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

/* --- attributes --- */

/* Removes the first attribute from `list`. */
static bool next_attribute(struct slice *list, uint16_t *ret_type, struct slice *ret)
{
    const struct nlattr *a = (const void *)list->data;
    if (list->size == 0 || !mnl_attr_ok(a, (int)list->size))
        return false;

    *ret_type = mnl_attr_get_type(a);
    *ret = slice_of(mnl_attr_get_payload(a), mnl_attr_get_payload_len(a));
    *list = slice_from(*list, MIN((size_t)MNL_ALIGN(a->nla_len), list->size));
    return true;
}

static struct slice attribute(struct slice list, uint16_t wanted)
{
    struct slice payload;
    for (uint16_t type; next_attribute(&list, &type, &payload);)
        if (type == wanted)
            return payload;
    return SLICE("");
}

static struct slice attributes(const struct nlmsghdr *m)
{
    const char *first = mnl_nlmsg_get_payload_offset(m, sizeof(struct nfgenmsg));
    return slice_of(first, (size_t)((const char *)m + m->nlmsg_len - first));
}

static struct slice text(struct slice payload) { return slice_of(payload.data, slice_find(payload, '\0')); }

struct slice nft_message_text(const struct nlmsghdr *m, uint16_t type) { return text(attribute(attributes(m), type)); }

/* It is the first of nft(8)'s notes, after a byte of type and one of size. */
struct slice nft_message_comment(const struct nlmsghdr *table)
{
    const struct slice notes = attribute(attributes(table), NFTA_TABLE_USERDATA);
    return text(slice_from(notes, MIN(notes.size, 2u)));
}

uint32_t nft_message_number(const struct nlmsghdr *m, uint16_t type)
{
    const struct slice payload = attribute(attributes(m), type);
    return payload.size == sizeof(uint32_t) ? be32_at((const void *)payload.data) : 0;
}

/* A dump also has handles, positions and statistics, which the kernel refuses in a request. */
static bool is_definition(unsigned message, uint16_t type)
{
    switch (message) {
    case NFT_MSG_NEWCHAIN: return type <= NFTA_CHAIN_TYPE && type != NFTA_CHAIN_HANDLE && type != NFTA_CHAIN_USE;
    case NFT_MSG_NEWRULE: return type <= NFTA_RULE_EXPRESSIONS && type != NFTA_RULE_HANDLE;
    case NFT_MSG_NEWSET: return type <= NFTA_SET_USERDATA;
    default: return type <= NFTA_SET_ELEM_LIST_ELEMENTS;
    }
}

void nft_message_to_request(const struct nlmsghdr *m, struct buf *out)
{
    const unsigned message = NFNL_MSG_TYPE(m->nlmsg_type);
    const struct nfgenmsg *general = mnl_nlmsg_get_payload(m);
    buf_reserve(out, m->nlmsg_len + sizeof(struct nlattr) + sizeof(uint32_t));
    struct nlmsghdr *request = nftnl_nlmsg_build_hdr(out->data + out->size, (uint16_t)message, general->nfgen_family,
                                                     NLM_F_CREATE | (message == NFT_MSG_NEWRULE ? NLM_F_APPEND : 0), 0);

    struct slice list = attributes(m), payload;
    for (uint16_t type; next_attribute(&list, &type, &payload);)
        if (is_definition(message, type))
            mnl_attr_put(request, type, payload.size, payload.data);
    if (message == NFT_MSG_NEWSET) /* it is required, and only anonymous sets are found by it */
        mnl_attr_put_u32(request, NFTA_SET_ID, 0);
    out->size += request->nlmsg_len;
}

/* --- hashes --- */

/* Never 0, so that it can be a map's value. */
static uint64_t mix(uint64_t sum, uint64_t value)
{
    sum = (sum * 31 + value) * 0x9e3779b97f4a7c15u;
    return (sum ^ sum >> 32) | 1;
}

static uint64_t mix_attribute(uint64_t sum, struct slice list, uint16_t type)
{
    return mix(sum, hash_bytes(attribute(list, type)));
}

/* A value or a verdict. */
static uint64_t mix_data(uint64_t sum, struct slice list, uint16_t type)
{
    const struct slice data = attribute(list, type), verdict = attribute(data, NFTA_DATA_VERDICT);
    sum = mix_attribute(sum, data, NFTA_DATA_VALUE);
    return mix_attribute(mix_attribute(sum, verdict, NFTA_VERDICT_CODE), verdict, NFTA_VERDICT_CHAIN);
}

static uint64_t mix_expression(uint64_t sum, struct slice expression)
{
    const struct slice name = text(attribute(expression, NFTA_EXPR_NAME)), data = attribute(expression, NFTA_EXPR_DATA);
    sum = mix(sum, hash_bytes(name));
    if (slice_is(name, "cmp"))
        return mix_data(mix_attribute(sum, data, NFTA_CMP_OP), data, NFTA_CMP_DATA);
    if (slice_is(name, "immediate"))
        return mix_data(sum, data, NFTA_IMMEDIATE_DATA);
    if (slice_is(name, "bitwise"))
        return mix_data(sum, data, NFTA_BITWISE_MASK);
    if (slice_is(name, "payload"))
        return mix_attribute(sum, data, NFTA_PAYLOAD_OFFSET);
    if (slice_is(name, "lookup") && !slice_has_prefix(attribute(data, NFTA_LOOKUP_SET), SLICE("__")))
        return mix_attribute(sum, data, NFTA_LOOKUP_SET);
    return sum;
}

/* --- messages --- */

static void take_chain(struct nft_ledger *l, const struct nlmsghdr *m)
{
    const struct slice name = nft_message_text(m, NFTA_CHAIN_NAME), hook = attribute(attributes(m), NFTA_CHAIN_HOOK);
    const bool drops =
        attribute(attributes(m), NFTA_CHAIN_POLICY).size > 0 && nft_message_number(m, NFTA_CHAIN_POLICY) == NF_DROP;
    const uint64_t sum = mix_attribute(mix_attribute(drops, hook, NFTA_HOOK_HOOKNUM), hook, NFTA_HOOK_PRIORITY);

    if (map_get(&l->chains, name) == NULL)
        map_put(&l->chains, name, (void *)(uintptr_t)sum);
}

static void take_rule(struct nft_ledger *l, const struct nlmsghdr *m)
{
    const struct slice chain = nft_message_text(m, NFTA_RULE_CHAIN);
    struct slice list = attribute(attributes(m), NFTA_RULE_EXPRESSIONS), expression;
    uint64_t sum = mix((uintptr_t)map_get(&l->chains, chain), 0);

    for (uint16_t type; next_attribute(&list, &type, &expression);)
        sum = mix_expression(sum, expression);
    map_put(&l->chains, chain, (void *)(uintptr_t)sum);
}

static void take_set(struct nft_ledger *l, const struct nlmsghdr *m)
{
    const struct slice name = nft_message_text(m, NFTA_SET_NAME);
    if ((nft_message_number(m, NFTA_SET_FLAGS) & (NFT_SET_ANONYMOUS | NFT_SET_EVAL | NFT_SET_TIMEOUT)) == 0 &&
        map_get(&l->sets, name) == NULL)
        map_put(&l->sets, name, NEW(struct map));
}

static void take_elements(struct nft_ledger *l, const struct nlmsghdr *m, bool adds)
{
    struct map *set = map_get(&l->sets, nft_message_text(m, NFTA_SET_ELEM_LIST_SET));
    struct slice list = attribute(attributes(m), NFTA_SET_ELEM_LIST_ELEMENTS), element;

    for (uint16_t type; set != NULL && next_attribute(&list, &type, &element);) {
        const uint64_t key = mix_data(mix_data(0, element, NFTA_SET_ELEM_KEY), element, NFTA_SET_ELEM_KEY_END);
        if (adds)
            map_put(set, slice_of(&key, sizeof key), (void *)(uintptr_t)mix_data(0, element, NFTA_SET_ELEM_DATA));
        else
            (void)map_remove(set, slice_of(&key, sizeof key)); /* a number */
    }
}

static void set_free(struct map *set)
{
    if (set != NULL)
        map_release(set);
    mem_free(set);
}

void nft_ledger_take(struct nft_ledger *l, const struct nlmsghdr *m)
{
    const unsigned type = NFNL_MSG_TYPE(m->nlmsg_type);
    if (type == NFT_MSG_NEWCHAIN)
        take_chain(l, m);
    else if (type == NFT_MSG_DELCHAIN)
        (void)map_remove(&l->chains, nft_message_text(m, NFTA_CHAIN_NAME)); /* a number */
    else if (type == NFT_MSG_NEWRULE)
        take_rule(l, m);
    else if (type == NFT_MSG_NEWSET)
        take_set(l, m);
    else if (type == NFT_MSG_DELSET)
        set_free(map_remove(&l->sets, nft_message_text(m, NFTA_SET_NAME)));
    else if (type == NFT_MSG_NEWSETELEM || type == NFT_MSG_DELSETELEM)
        take_elements(l, m, type == NFT_MSG_NEWSETELEM);
}

/* The order of the entries does not count. */
static uint64_t sum_of_hashes(const struct map *hashes)
{
    const struct map_entry *e;
    uint64_t sum = 0;
    for (size_t at = 0; (e = map_next(hashes, &at)) != NULL;)
        sum += mix(hash_bytes(map_key(e)), (uintptr_t)e->value);
    return sum;
}

uint64_t nft_ledger_sum(const struct nft_ledger *l)
{
    const struct map_entry *e;
    uint64_t sum = sum_of_hashes(&l->chains);
    for (size_t at = 0; (e = map_next(&l->sets, &at)) != NULL;)
        sum += mix(hash_bytes(map_key(e)), sum_of_hashes(e->value));
    return sum;
}

void nft_ledger_release(struct nft_ledger *l)
{
    MAP_RELEASE_WITH(&l->sets, set_free);
    map_release(&l->chains);
}
