/* Maps the host ports of one sandbox while it runs; see host_ports.h. */
#include "common/base.h"
#include "nodeagent/host/host_ports.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>

#include "common/encoding/json.h"
#include "common/kube/fields.h"
#include "common/nft/conntrack.h"
#include "common/nft/nft_rule.h"
#include "common/nft/nft_socket.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#define AFTER_SERVICES (NFT_AT_DSTNAT + 1) /* also after those of iptables, and after another network's portmap */
#define MASQUERADE 0x2000                  /* the bit of the connection mark that asks for it */
#define LOOPBACK_V4 "127.0.0.0/8"

/* The pod in one family. */
struct target {
    struct ip address;                   /* none: it lacks this family */
    char neighbors[IP_NETWORK_TEXT_MAX]; /* the clients that it would respond to directly, including itself */
};

struct mapping {
    struct ip host; /* none: every address of the node */
    uint8_t protocol;
    uint16_t host_port, pod_port;
};

/* --- the plan --- */

static struct target target_read(const struct json *plan, enum ip_family family)
{
    struct target t = {};
    struct ip address;
    for (struct slice rest = json_string_at(plan, "addresses"); rest.size > 0;)
        if (ip_read(slice_cut(&rest, ','), &address) && ip_family(&address) == family)
            t.address = address;
    if (t.address.size == 0)
        return t;

    struct ip_range network, neighbors = {t.address, t.address};
    for (struct slice rest = json_string_at(plan, "podCIDRs"); rest.size > 0;)
        if (ip_network_read(slice_cut(&rest, ','), &network) && ip_range_has(&network, &t.address))
            neighbors = network;
    ip_network_print(&neighbors, t.neighbors);
    return t;
}

static uint8_t protocol_number(struct slice name)
{
    if (slice_is(name, "udp"))
        return NFT_UDP;
    return slice_is(name, "sctp") ? NFT_SCTP : NFT_TCP;
}

/* False: its hostIP is not of that family. As with portmap, "0.0.0.0" and "::" stand for the addresses of one family. */
static bool mapping_read(const struct json *port, enum ip_family family, struct mapping *ret)
{
    const struct slice text = json_string_at(port, "hostIP");
    struct ip host = {};
    if (text.size > 0 && (!ip_read(text, &host) || ip_family(&host) != family))
        return false;

    const bool is_any = ip_order(&host, &(struct ip){.size = host.size}) == 0;
    *ret = (struct mapping){.host = is_any ? (struct ip){} : host,
                            .protocol = protocol_number(json_string_at(port, "protocol")),
                            .host_port = (uint16_t)json_int_at(port, "hostPort", 0),
                            .pod_port = (uint16_t)json_int_at(port, "containerPort", 0)};
    return true;
}

/* --- the tables --- */

static void rule_for(struct nft_batch *b, const struct mapping *m)
{
    nft_rule(b, "ports");
    if (m->host.size > 0)
        nft_if_address(b, NFT_DADDR, &(struct ip_range){m->host, m->host});
    nft_if_number(b, NFT_L4PROTO, NFT_IS, m->protocol);
    nft_if_number(b, NFT_DPORT, NFT_IS, m->host_port);
}

static void mark_clients(struct nft_batch *b, const struct mapping *m, const char *clients)
{
    rule_for(b, m);
    nft_if_network(b, NFT_SADDR, NFT_IS, clients);
    nft_do_mark(b, MASQUERADE);
    nft_rule_end(b);
}

static void add_mapping(struct nft_batch *b, const struct target *t, const struct mapping *m)
{
    mark_clients(b, m, t->neighbors);
    if (b->family == IP_V4)
        mark_clients(b, m, LOOPBACK_V4);
    rule_for(b, m);
    nft_then_dnat(b, &t->address, m->pod_port);
}

/* Another host could send to 127.0.0.1, and IPv6 cannot route from ::1. */
static void add_entry(struct nft_batch *b, const char *chain, enum nft_hook hook)
{
    nft_add_base_chain(b, chain, "nat", hook, AFTER_SERVICES);
    nft_rule(b, chain);
    if (b->family == IP_V6 || hook == NFT_PREROUTING)
        nft_if_network(b, NFT_DADDR, NFT_IS_NOT, b->family == IP_V6 ? "::1/128" : LOOPBACK_V4);
    nft_if_bits(b, NFT_CONNECTION_MARK, CONNTRACK_MARK_SERVICE, 0);
    nft_if_local(b, NFT_DADDR);
    nft_then_jump(b, "ports");
}

static void add_table(struct nft_batch *b, const struct json *plan, const struct target *t)
{
    struct mapping m;
    nft_add_owned_table(b, json_string_at(plan, "pod").data);
    nft_add_chain(b, "ports");
    for (struct json_iterator i = json_iterate(json_get(plan, "ports")); json_next(&i);)
        if (mapping_read(i.value, b->family, &m))
            add_mapping(b, t, &m);
    add_entry(b, "prerouting", NFT_PREROUTING);
    add_entry(b, "output", NFT_OUTPUT);

    nft_add_base_chain(b, "postrouting", "nat", NFT_POSTROUTING, NFT_AT_SRCNAT);
    nft_rule(b, "postrouting");
    nft_if_address(b, NFT_DADDR, &(struct ip_range){t->address, t->address});
    nft_if_bits(b, NFT_CONNECTION_MARK, MASQUERADE, MASQUERADE);
    nft_then_masquerade(b, false);
}

/* The name has the sandbox's process, so a sandbox cannot get two holders. Its last space keeps a saved ruleset
 * loadable, and the saved table from staying: see nft_keeper.h. */
static int tables_add(struct nft_socket *s, const struct json *plan, const struct target targets[IP_FAMILIES],
                      struct err *reterr)
{
    const int64_t sandbox = json_int_at(plan, "sandbox", 0);
    SCOPED_TEXT char *name = mem_printf("kube-ports-%d ", sandbox > 0 ? (int)sandbox : getpid());
    SCOPED(nft_batch_release) struct nft_batch b = {.table = name};
    for (b.family = 0; b.family < IP_FAMILIES; b.family++)
        if (targets[b.family].address.size > 0)
            add_table(&b, plan, &targets[b.family]);

    const int error = nft_socket_transact(s, buf_slice(&b.messages));
    return error == 0 ? 0
                      : err_set_errno(reterr, error, "nf_tables refused the table %.*s", (int)strlen(name) - 1, name);
}

/* --- flows: a UDP client that keeps sending stays with what its first packet has reached --- */

static int flows_redirect(const struct json *plan, const struct target *t, struct err *reterr)
{
    SCOPED(conntrack_work_release) struct conntrack_work work = {.family = ip_family(&t->address)};
    struct mapping m;
    for (struct json_iterator i = json_iterate(json_get(plan, "ports")); json_next(&i);) {
        if (!mapping_read(i.value, work.family, &m) || m.protocol != NFT_UDP)
            continue;
        conntrack_service(&work.changes, &m.host, m.host_port);
        conntrack_endpoint(&work.changes, &(struct conntrack_flow){m.host, t->address, m.host_port, m.pod_port}, true);
    }

    size_t forgotten;
    int rv = 1;
    while (rv > 0)
        rv = conntrack_work_step(&work, &forgotten);
    return rv == 0 ? 0 : err_set(reterr, rv, "cannot delete earlier UDP flows: the kernel needs nf_conntrack_netlink");
}

static bool is_target(void *target, const struct ip *address)
{
    return ip_order(address, &((const struct target *)target)->address) == 0;
}

/* They would reach the next pod with that address. The clients of TCP ports notice by themselves. */
static void flows_forget(const struct json *plan, struct target *t)
{
    SCOPED(conntrack_work_release) struct conntrack_work work = {.family = ip_family(&t->address)};
    bool more = json_find(json_get(plan, "ports"), "protocol", SLICE("udp")) != NULL;
    while (more)
        more = conntrack_work_sweep(&work, is_target, t) > 0;
}

/* --- the process --- */

static int hold(const struct json *plan, struct target targets[IP_FAMILIES], struct nft_socket *s, int sandbox,
                int signals)
{
    SCOPED_FD const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    (void)setsid(); /* a child leads no group, so this succeeds */
    (void)prctl(PR_SET_NAME, HOST_PORTS_COMMAND, 0, 0, 0);
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        (void)dup2(null, fd); /* the agent reads until its pipes are closed */

    struct pollfd ends[] = {{.fd = sandbox, .events = POLLIN}, {.fd = signals, .events = POLLIN}};
    while (poll(ends, ARRAY_LEN(ends), -1) < 0 && errno == EINTR) {
    }

    nft_socket_release(s);
    for (enum ip_family f = 0; f < IP_FAMILIES; f++)
        if (targets[f].address.size > 0)
            flows_forget(plan, &targets[f]);
    return 0;
}

/* Returns in both processes. */
static int map(const struct json *plan, struct err *reterr)
{
    struct target targets[IP_FAMILIES] = {target_read(plan, IP_V4), target_read(plan, IP_V6)};
    const pid_t sandbox_pid = (pid_t)json_int_at(plan, "sandbox", 0);
    SCOPED_FD const int sandbox = sandbox_pid > 0 ? (int)syscall(SYS_pidfd_open, sandbox_pid, 0) : -1;
    if (sandbox_pid > 0 && sandbox < 0)
        return err_set_errno(reterr, errno, "watch the sandbox's process %d", sandbox_pid);

    sigset_t term;
    (void)sigemptyset(&term);
    (void)sigaddset(&term, SIGTERM);
    SCOPED_FD const int signals = sigprocmask(SIG_BLOCK, &term, NULL) == 0 ? signalfd(-1, &term, SFD_CLOEXEC) : -1;
    if (signals < 0)
        return err_set_errno(reterr, errno, "signalfd");

    SCOPED(nft_socket_release) struct nft_socket s = {};
    int rv = tables_add(&s, plan, targets, reterr);
    for (enum ip_family f = 0; f < IP_FAMILIES && rv == 0; f++)
        rv = targets[f].address.size > 0 ? flows_redirect(plan, &targets[f], reterr) : 0;
    if (rv != 0)
        return rv;

    const pid_t holder = fork();
    if (holder <= 0)
        return holder == 0 ? hold(plan, targets, &s, sandbox, signals) : err_set_errno(reterr, errno, "fork");

    SCOPED_TEXT char *number = mem_printf("%d", holder);
    rv = host_write_file(json_string_at(plan, "pidFile").data, slice_str(number), 0640, reterr);
    if (rv != 0)
        (void)kill(holder, SIGKILL); /* no agent would find it */
    return rv;
}

int host_ports_main(int argc, char **argv)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *plan;
    struct err err;
    if (argc != 2 || json_parse(d, slice_str(argv[1]), &plan, NULL) != 0 || json_string_at(plan, "pod").size == 0 ||
        json_string_at(plan, "pidFile").size == 0)
        return 2;
    if (map(plan, &err) == 0)
        return 0;

    (void)fprintf(stderr, "%s\n", err.message);
    return 1;
}
