/* Queries netfilter over netlink and socket options; see uv_netfilter.h. */
#include "common/base.h"

#include "common/buf.h"
#include "common/mem.h"
#include "common/uv/uv_netfilter.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>

#define RESPONSE_BYTES 32768 /* the kernel fills no larger datagram of a dump */
#define DUMP_TRIES 5

/* IPT_SO_GET_INFO and struct ipt_getinfo, which are the same for IPv6. Their headers clash with the C library's. */
#define LEGACY_GET_INFO 64
struct legacy_info {
    char name[32];
    unsigned valid_hooks, hook_entry[NF_INET_NUMHOOKS], underflow[NF_INET_NUMHOOKS], entries, size;
};

struct netfilter {
    int fd;
    uint32_t sequence;
    uint64_t seen;
    bool has_seen;
};

struct question {
    unsigned type; /* NFT_MSG_GET… */
    enum ip_family family;
    const char *table, *chain; /* NULL: not part of it */
    unsigned chain_attribute;
    unsigned wanted; /* the attribute of each response that is summed */
    bool dump;
};

static uint64_t mix(uint64_t sum, uint64_t value) { return (sum ^ value) * 1099511628211u + 1; }

static void put_text(struct buf *out, unsigned type, const char *text)
{
    const size_t size = strlen(text) + 1;
    buf_append(out, &(struct nlattr){(uint16_t)(sizeof(struct nlattr) + size), (uint16_t)type}, sizeof(struct nlattr));
    buf_append(out, text, size);
    while (out->size % NLA_ALIGNTO != 0)
        buf_append_char(out, '\0');
}

static bool send_question(struct netfilter *n, const struct question *q)
{
    struct buf out = {0};
    struct nlmsghdr head = {.nlmsg_type = (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | q->type),
                            .nlmsg_flags = NLM_F_REQUEST | (q->dump ? NLM_F_DUMP : 0),
                            .nlmsg_seq = ++n->sequence};
    buf_append(&out, &head, sizeof head);
    buf_append(&out, &(struct nfgenmsg){q->family == IP_V6 ? NFPROTO_IPV6 : NFPROTO_IPV4, NFNETLINK_V0, 0},
               sizeof(struct nfgenmsg));
    if (q->table != NULL)
        put_text(&out, NFTA_TABLE_NAME, q->table); /* chains and rules name their table by the same number */
    if (q->chain != NULL)
        put_text(&out, q->chain_attribute, q->chain);
    head.nlmsg_len = (uint32_t)out.size;
    memcpy(out.data, &head, sizeof head);
    const bool sent = send(n->fd, out.data, out.size, 0) >= 0;
    buf_release(&out);
    return sent;
}

static uint64_t number_in(struct slice attributes, unsigned type)
{
    struct nlattr a;
    for (size_t at = 0; at + sizeof a <= attributes.size; at += (size_t)NLA_ALIGN(a.nla_len)) {
        memcpy(&a, attributes.data + at, sizeof a);
        if (a.nla_len < sizeof a || at + a.nla_len > attributes.size)
            break;
        uint64_t value = 0;
        if ((a.nla_type & NLA_TYPE_MASK) != type)
            continue;
        for (size_t i = sizeof a; i < a.nla_len; i++)
            value = value << 8 | (uint8_t)attributes.data[at + i];
        return value;
    }
    return 0;
}

/* The kernel has queued its response when send returns, and the next part of a dump when recv returns. False: another
 * program's transaction interrupted the dump. */
static bool read_sum(struct netfilter *n, const struct question *q, uint64_t *ret)
{
    const size_t skipped = NLMSG_HDRLEN + sizeof(struct nfgenmsg);
    char *bytes = mem_alloc(RESPONSE_BYTES);
    bool whole = true;
    struct nlmsghdr head;
    *ret = 0;
    for (ssize_t size; (size = recv(n->fd, bytes, RESPONSE_BYTES, MSG_DONTWAIT)) > 0;)
        for (size_t at = 0; at + sizeof head <= (size_t)size; at += NLMSG_ALIGN(head.nlmsg_len)) {
            memcpy(&head, bytes + at, sizeof head);
            if (head.nlmsg_len < sizeof head || at + head.nlmsg_len > (size_t)size)
                break;
            whole = whole && (head.nlmsg_flags & NLM_F_DUMP_INTR) == 0;
            if (head.nlmsg_seq == n->sequence && head.nlmsg_type >= NLMSG_MIN_TYPE && head.nlmsg_len >= skipped)
                *ret = mix(*ret, number_in(slice_of(bytes + at + skipped, head.nlmsg_len - skipped), q->wanted));
        }
    mem_free(bytes);
    return whole;
}

static uint64_t ask(struct netfilter *n, const struct question *q)
{
    uint64_t sum = 0;
    if (n->fd < 0)
        n->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
    for (unsigned i = 0; i < DUMP_TRIES && n->fd >= 0 && send_question(n, q) && !read_sum(n, q, &sum); i++)
        ;
    return sum;
}

uint64_t netfilter_table(struct netfilter *n, enum ip_family family, const char *table)
{
    return ask(
        n, &(struct question){.type = NFT_MSG_GETTABLE, .family = family, .table = table, .wanted = NFTA_TABLE_HANDLE});
}

bool netfilter_has_chain(struct netfilter *n, enum ip_family family, const char *table, const char *chain)
{
    return ask(n, &(struct question){NFT_MSG_GETCHAIN, family, table, chain, NFTA_CHAIN_NAME, NFTA_CHAIN_HANDLE,
                                     false}) != 0;
}

/* Rule handles are counted per table, so a table that was created again may repeat them. */
uint64_t netfilter_rules(struct netfilter *n, enum ip_family family, const char *table, const char *chain)
{
    const uint64_t sum =
        ask(n, &(struct question){NFT_MSG_GETRULE, family, table, chain, NFTA_RULE_CHAIN, NFTA_RULE_HANDLE, true});
    return sum == 0 ? 0 : mix(sum, netfilter_table(n, family, table));
}

static bool legacy_exists(enum ip_family family, const char *table)
{
    char names[256] = "\n", line[40];
    const int fd =
        open(family == IP_V6 ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t size = read(fd, names + 1, sizeof names - 2);
    (void)close(fd); /* only read */
    (void)snprintf(line, sizeof line, "\n%s\n", table);
    return size > 0 && strstr(names, line) != NULL;
}

uint64_t netfilter_legacy(enum ip_family family, const char *table)
{
    struct legacy_info info = {.size = 0};
    socklen_t size = sizeof info;
    if (!legacy_exists(family, table))
        return 0;
    const int fd = socket(family == IP_V6 ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
    if (fd < 0)
        return 0;
    (void)snprintf(info.name, sizeof info.name, "%s", table);
    const int rv = getsockopt(fd, family == IP_V6 ? IPPROTO_IPV6 : IPPROTO_IP, LEGACY_GET_INFO, &info, &size);
    (void)close(fd); /* only asked */
    uint64_t sum = mix(info.entries, info.size);
    for (size_t i = 0; i < NF_INET_NUMHOOKS; i++)
        if ((info.valid_hooks & 1u << i) != 0)
            sum = mix(sum, info.underflow[i]);
    return rv == 0 ? sum : 0;
}

uint64_t netfilter_iptables(struct netfilter *n, enum ip_family family, const char *table)
{
    static const char *const chains[] = {"PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"};
    uint64_t sum = netfilter_legacy(family, table);
    for (size_t i = 0; i < ARRAY_LEN(chains); i++)
        sum = mix(sum, netfilter_rules(n, family, table, chains[i]));
    return sum;
}

bool netfilter_changed(struct netfilter *n)
{
    uint64_t sum = ask(n, &(struct question){.type = NFT_MSG_GETGEN, .wanted = NFTA_GEN_ID});
    for (enum ip_family family = 0; family < IP_FAMILIES; family++)
        sum = mix(mix(sum, netfilter_legacy(family, "filter")), netfilter_legacy(family, "nat"));
    const bool changed = !n->has_seen || sum != n->seen;
    n->seen = sum;
    n->has_seen = true;
    return changed;
}

struct netfilter *netfilter_new(void)
{
    struct netfilter *n = NEW(struct netfilter);
    n->fd = -1;
    return n;
}

void netfilter_free(struct netfilter *n)
{
    if (n != NULL && n->fd >= 0)
        (void)close(n->fd); /* only asked */
    mem_free(n);
}
