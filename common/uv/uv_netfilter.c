/* Queries netfilter over netlink and socket options; see uv_netfilter.h. */
#include "common/base.h"

#include "common/buf.h"
#include "common/mem.h"
#include "common/uv/uv_netfilter.h"

#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#define RESPONSE_BYTES 32768 /* the kernel fills no larger datagram of a dump */
#define QUESTION_BYTES 1024
#define DUMP_TRIES 5

/* IPT_SO_GET_INFO and struct ipt_getinfo, which are the same for IPv6. Their headers clash with the C library's. */
#define LEGACY_GET_INFO 64
struct legacy_info {
    char name[32];
    unsigned valid_hooks, hook_entry[NF_INET_NUMHOOKS], underflow[NF_INET_NUMHOOKS], entries, size;
};

struct netfilter {
    struct mnl_socket *socket;
    uint32_t sequence;
    uint64_t seen;
    bool has_seen;
};

struct question {
    unsigned type; /* NFT_MSG_GET… */
    enum ip_family family;
    const char *table, *chain; /* NULL: not part of it */
    uint16_t chain_attribute;
    unsigned wanted; /* the attribute of each response that is summed */
    bool dump, bridge;
};

static uint64_t mix(uint64_t sum, uint64_t value) { return (sum ^ value) * 1099511628211u + 1; }

static bool send_question(struct netfilter *n, const struct question *q)
{
    _Alignas(struct nlmsghdr) char bytes[QUESTION_BYTES] = {0};
    struct nlmsghdr *m = mnl_nlmsg_put_header(bytes);
    struct nfgenmsg *general = mnl_nlmsg_put_extra_header(m, sizeof *general);
    m->nlmsg_type = (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | q->type);
    m->nlmsg_flags = NLM_F_REQUEST | (q->dump ? NLM_F_DUMP : 0);
    m->nlmsg_seq = ++n->sequence;
    general->nfgen_family = q->family == IP_V6 ? NFPROTO_IPV6 : NFPROTO_IPV4;
    if (q->bridge)
        general->nfgen_family = NFPROTO_BRIDGE;
    /* Chains and rules name their table by the same number. */
    if (q->table != NULL && !mnl_attr_put_strz_check(m, sizeof bytes, NFTA_TABLE_NAME, q->table))
        return false;
    if (q->chain != NULL && !mnl_attr_put_strz_check(m, sizeof bytes, q->chain_attribute, q->chain))
        return false;
    return mnl_socket_sendto(n->socket, m, m->nlmsg_len) >= 0;
}

struct sum {
    unsigned wanted;
    uint64_t value;
};

static int add_attribute(const struct nlattr *a, void *arg)
{
    struct sum *sum = arg;
    if (mnl_attr_get_type(a) == sum->wanted)
        sum->value =
            mix(sum->value, mnl_attr_get_payload_len(a) == sizeof(uint64_t) ? be64_at(mnl_attr_get_payload(a))
                                                                            : be32_at(mnl_attr_get_payload(a)));
    return MNL_CB_OK;
}

static int add_message(const struct nlmsghdr *m, void *sum)
{
    return mnl_attr_parse(m, sizeof(struct nfgenmsg), add_attribute, sum);
}

/* The kernel has queued its response when send returns, and the next part of a dump when recv returns. False: another
 * program's transaction interrupted the dump. */
static bool read_sum(struct netfilter *n, struct sum *sum)
{
    SCOPED_TEXT char *bytes = mem_alloc(RESPONSE_BYTES);
    bool whole = true;
    sum->value = 0;
    for (ssize_t size; (size = mnl_socket_recvfrom(n->socket, bytes, RESPONSE_BYTES)) > 0;)
        if (mnl_cb_run(bytes, (size_t)size, n->sequence, 0, add_message, sum) < 0 && errno == EINTR)
            whole = false;
    return whole;
}

static uint64_t ask(struct netfilter *n, const struct question *q)
{
    struct sum sum = {.wanted = q->wanted};
    if (n->socket == NULL)
        n->socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
    for (unsigned i = 0; i < DUMP_TRIES && n->socket != NULL && send_question(n, q) && !read_sum(n, &sum); i++)
        ;
    return sum.value;
}

uint64_t netfilter_table(struct netfilter *n, enum ip_family family, const char *table)
{
    return ask(
        n, &(struct question){.type = NFT_MSG_GETTABLE, .family = family, .table = table, .wanted = NFTA_TABLE_HANDLE});
}

bool netfilter_has_chain(struct netfilter *n, enum ip_family family, const char *table, const char *chain)
{
    return ask(n, &(struct question){NFT_MSG_GETCHAIN, family, table, chain, NFTA_CHAIN_NAME, NFTA_CHAIN_HANDLE, false,
                                     false}) != 0;
}

/* Rule handles are counted per table, so a table that was created again may repeat them. */
uint64_t netfilter_rules(struct netfilter *n, enum ip_family family, const char *table, const char *chain)
{
    const uint64_t sum = ask(
        n, &(struct question){NFT_MSG_GETRULE, family, table, chain, NFTA_RULE_CHAIN, NFTA_RULE_HANDLE, true, false});
    return sum == 0 ? 0 : mix(sum, netfilter_table(n, family, table));
}

bool netfilter_has_bridge_table(struct netfilter *n, const char *table)
{
    const struct question q = {.type = NFT_MSG_GETTABLE, .table = table, .wanted = NFTA_TABLE_HANDLE, .bridge = true};
    return ask(n, &q) != 0;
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

struct netfilter *netfilter_new(void) { return NEW(struct netfilter); }

void netfilter_free(struct netfilter *n)
{
    if (n != NULL && n->socket != NULL)
        (void)mnl_socket_close(n->socket); /* only asked */
    mem_free(n);
}
