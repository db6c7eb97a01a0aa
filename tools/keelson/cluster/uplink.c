/* The machine's rules and settings for a cluster of `keelson up`; see uplink.h. */
#include "common/base.h"
#include "tools/keelson/cluster/uplink.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/iptables_chain.h"
#include "common/mem.h"
#include "common/nft/nft_rule.h"
#include "common/uv/uv_netfilter.h"
#include "tools/keelson/process/distribution.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define IP_FORWARD "/proc/sys/net/ipv4/ip_forward"
#define IPV4_CONF "/proc/sys/net/ipv4/conf/"
#define IPV6_FORWARDING "/proc/sys/net/ipv6/conf/all/forwarding"
#define FORWARDING_TABLE "keelson-forwarding"
#define BRIDGES "kn??????br" /* plan_bridge of any cluster */

static void table_delete(struct nft_batch *b)
{
    struct err err;
    nft_delete_table(b);
    if (nft_batch_commit(b, &err) != 0)
        (void)fprintf(stderr, "keelson: warning: %s\n", err.message);
}

/* --- IP forwarding, which all clusters of the machine share --- */

static bool sysctl_is_on(const char *path)
{
    SCOPED(buf_release) struct buf text = {0};
    return text_file_read(path, &text, NULL) == 0 && text.data[0] != '0';
}

static int sysctl_set(const char *path, bool on, struct err *reterr)
{
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    const int rv = fd >= 0 && write(fd, on ? "1" : "0", 1) == 1 ? 0 : err_set_errno(reterr, errno, "write %s", path);
    if (fd >= 0)
        (void)close(fd);
    return rv;
}

/* Locks the network namespace against other keelson commands until the descriptor is closed, and names the file that
 * holds its earlier settings. Like those settings, the file does not survive a reboot. */
static int settings_lock(char *ret_path, size_t size)
{
    struct stat st = {0};
    const int fd = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &st) == 0)
        (void)flock(fd, LOCK_EX); /* continue even without the lock */
    (void)snprintf(ret_path, size, "/run/keelson-forwarding-%llu", (unsigned long long)st.st_ino);
    return fd;
}

static unsigned bridges_count(void)
{
    struct if_nameindex *all = if_nameindex();
    unsigned count = 0;
    for (const struct if_nameindex *i = all; i != NULL && i->if_name != NULL; i++)
        count += fnmatch(BRIDGES, i->if_name, 0) == 0;
    if (all != NULL)
        if_freenameindex(all);
    return count;
}

/* Writing ip_forward also overwrites accept_redirects and each interface's own forwarding. A line is "0|1 PATH". */
static int settings_save(const char *file, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    glob_t found;
    buf_printf(&text, "0 " IP_FORWARD "\n%d " IPV4_CONF "all/accept_redirects\n",
               sysctl_is_on(IPV4_CONF "all/accept_redirects"));
    if (glob(IPV4_CONF "*/forwarding", 0, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc; i++)
            buf_printf(&text, "%d %s\n", sysctl_is_on(found.gl_pathv[i]), found.gl_pathv[i]);
        globfree(&found);
    }
    return file_write_durably(file, buf_slice(&text), 0600, reterr);
}

static void settings_restore(const char *file)
{
    SCOPED(buf_release) struct buf text = {0};
    if (text_file_read(file, &text, NULL) != 0) { /* forwarding was on before */
        return;
    }
    for (struct slice rest = buf_slice(&text); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        const bool on = slice_is(slice_cut(&line, ' '), "1");
        SCOPED_TEXT char *path = mem_slice_dup(line);
        (void)sysctl_set(path, on, NULL); /* the interface may be gone */
    }
    table_delete(&(struct nft_batch){.table = FORWARDING_TABLE});
    (void)unlink(file);
}

/* With ip_forward the machine would also route between its own networks, such as the LAN and a VPN. This drops that
 * traffic for the interfaces in `saved` that did not forward. Later interfaces, such as Docker's, are not affected.
 * Nor is traffic within one interface, because br_netfilter shows a bridge's frames to this hook. */
static int transit_drop(struct slice saved, struct err *reterr)
{
    struct nft_batch b = {.table = FORWARDING_TABLE};
    nft_replace_table(&b, "these interfaces did not forward before keelson up");
    nft_add_set(&b, &(struct nft_set){.name = "closed", .key = NFT_KEY(NFT_IIF)});
    nft_add_set(&b, &(struct nft_set){.name = "same", .key = NFT_KEY(NFT_IIF, NFT_OIF)});
    nft_add_base_chain(&b, "forward", "filter", NFT_FORWARD, NFT_AT_FILTER);
    nft_rule(&b, "forward");
    nft_if_in(&b, NFT_KEY(NFT_IIF), NFT_IS, "closed");
    nft_if_in(&b, NFT_KEY(NFT_OIF), NFT_IS, "closed");
    nft_if_in(&b, NFT_KEY(NFT_IIF, NFT_OIF), NFT_IS_NOT, "same");
    nft_then_drop(&b);
    while (saved.size > 0) {
        const struct slice line = slice_cut(&saved, '\n'), prefix = SLICE("0 " IPV4_CONF);
        if (!slice_has_prefix(line, prefix) || !slice_has_suffix(line, SLICE("/forwarding")))
            continue;
        struct slice rest = slice_from(line, prefix.size);
        SCOPED_TEXT char *name = mem_slice_dup(slice_cut(&rest, '/'));
        const uint32_t index = if_nametoindex(name), twice[] = {index, index};
        if (index != 0 && fnmatch(BRIDGES, name, 0) != 0) {
            nft_add_element(&b, "closed", slice_of(&index, sizeof index), (struct slice){0}, (struct nft_value){0});
            nft_add_element(&b, "same", slice_of(twice, sizeof twice), (struct slice){0}, (struct nft_value){0});
        }
    }
    return nft_batch_commit(&b, reterr);
}

static int forwarding_enable(struct err *reterr)
{
    char file[64];
    const int lock = settings_lock(file, sizeof file);
    const bool was_on = sysctl_is_on(IP_FORWARD);
    SCOPED(buf_release) struct buf saved = {0};
    int rv = was_on ? 0 : settings_save(file, reterr);
    if (rv == 0 && text_file_read(file, &saved, NULL) == 0)
        rv = transit_drop(buf_slice(&saved), reterr);
    if (rv == 0 && !was_on)
        rv = sysctl_set(IP_FORWARD, true, reterr);
    (void)close(lock);
    return rv;
}

/* --- NAT --- */

static int nat_make(const struct cluster *c, const char *bridge, struct err *reterr)
{
    char table[32], network[IP_NETWORK_TEXT_MAX];
    struct nft_batch b = {.table = table, .inet = true};
    (void)snprintf(table, sizeof table, "keelson-%s", c->tag);
    nft_replace_table(&b, "outbound traffic of a cluster of keelson up");
    nft_add_base_chain(&b, "postrouting", "nat", NFT_POSTROUTING, NFT_AT_SRCNAT);
    for (enum ip_family family = 0; family < IP_FAMILIES; family++) {
        b.family = family;
        (void)snprintf(network, sizeof network, family == IP_V4 ? "172.30.%u.0/24" : "fd00:172:30:%u::/64",
                       c->local.subnet);
        nft_rule(&b, "postrouting");
        nft_if_network(&b, NFT_SADDR, NFT_IS, network);
        nft_if_interface(&b, NFT_OIFNAME, NFT_IS_NOT, bridge);
        nft_if_interface(&b, NFT_OIFNAME, NFT_IS_NOT, "lo");
        nft_then_masquerade(&b, false);
    }
    /* A VPN or a cloud's network may have a smaller MTU than the bridge. */
    nft_add_base_chain(&b, "forward", "filter", NFT_FORWARD, NFT_AT_MANGLE);
    for (enum nft_field side = NFT_IIFNAME; side <= NFT_OIFNAME; side++) {
        nft_rule(&b, "forward");
        nft_if_interface(&b, side, NFT_IS, bridge);
        nft_then_clamp_mss(&b);
    }
    return nft_batch_commit(&b, reterr);
}

/* --- the machine's firewall --- */

/* False if the variant holds no firewall. It gets no rules then, because iptables would leave its tables behind. */
static bool firewall_list(const struct iptables_variant *v, struct buf *out)
{
    return (!v->legacy || netfilter_legacy(v->family, "filter") != 0) &&
           host_output(out, NULL, v->list, "-w", "-S", NULL) == 0 && out->size > 0 &&
           (strstr(out->data, " DROP") != NULL || strstr(out->data, "\n-A ") != NULL);
}

/* Docker and ufw drop in these hooks, and no rule of another table can overrule that. */
static void firewall_changes(const struct cluster *c, struct slice listing, bool accept, struct buf *out)
{
    static const char *const hooks[] = {"FORWARD", "INPUT"};
    char bridge[16], own[32];
    plan_bridge(c, bridge, sizeof bridge);
    for (size_t i = 0; i < ARRAY_LEN(hooks); i++) {
        SCOPED(buf_release) struct buf rules = {0};
        (void)snprintf(own, sizeof own, "KEELSON-%s-%s", c->tag, hooks[i]);
        buf_printf(&rules, "-A %s -i %s -j ACCEPT\n", own, bridge);
        if (strcmp(hooks[i], "FORWARD") == 0)
            buf_printf(&rules, "-A %s -o %s -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n", own, bridge);
        if (accept)
            iptables_chain_put(listing, hooks[i], own, buf_slice(&rules), false, out);
        else
            iptables_chain_remove(listing, hooks[i], own, out);
    }
}

/* Adds the cluster's chains to every firewall, or removes them. A variant that fails does not stop the others. */
static int firewall_set(const struct cluster *c, bool accept, struct err *reterr)
{
    int rv = 0;
    for (const struct iptables_variant *v = iptables_variants; v < iptables_variants + IPTABLES_VARIANTS; v++) {
        SCOPED(buf_release) struct buf listing = {0}, changes = {0};
        if ((v->family == IP_V4 || c->ipv6 || c->dual_stack) && firewall_list(v, &listing))
            firewall_changes(c, buf_slice(&listing), accept, &changes);
        if (changes.size > 0) {
            const int status =
                host_run(reterr, "sh", "-c", "printf '*filter\\n%sCOMMIT\\n' \"$1\" | \"$0\" -w --noflush", v->restore,
                         changes.data, NULL);
            rv = status != 0 ? status : rv;
        }
    }
    return rv;
}

/* --- DNS --- */

static bool resolver_is_on_loopback(void)
{
    SCOPED(buf_release) struct buf text = {0};
    bool found = false;
    (void)text_file_read("/etc/resolv.conf", &text, NULL); /* without one there is nothing to relay to */
    for (struct slice rest = buf_slice(&text); !found && rest.size > 0;) {
        const struct slice line = slice_trim(slice_cut(&rest, '\n'));
        found = slice_has_prefix(line, SLICE("nameserver")) &&
                slice_has_prefix(slice_trim(slice_from(line, strlen("nameserver"))), SLICE("127."));
    }
    return found;
}

bool uplink_wants_dns_relay(void)
{
    if (!resolver_is_on_loopback())
        return false;
    if (access(KEELSON_DNSMASQ, X_OK) == 0)
        return true;
    (void)fprintf(stderr,
                  "keelson: warning: the cluster cannot resolve outside names: this machine's DNS server is on "
                  "loopback, and " KEELSON_DNSMASQ " is missing: %s\n",
                  install_advice("dnsmasq-base", (char[INSTALL_ADVICE_MAX]){0}));
    return false;
}

static int commit_in(const char *netns, struct nft_batch *b, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("/run/netns/%s", netns);
    const int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC), other = open(path, O_RDONLY | O_CLOEXEC);
    int rv =
        own >= 0 && other >= 0 && setns(other, CLONE_NEWNET) == 0 ? 0 : err_set_errno(reterr, errno, "enter %s", path);
    if (rv == 0) {
        rv = nft_batch_commit(b, reterr);
        if (setns(own, CLONE_NEWNET) != 0)
            PANIC("cannot return to the machine's network namespace");
    }
    nft_batch_release(b);
    (void)close(own);
    (void)close(other);
    return rv;
}

/* Members read the machine's resolv.conf, but its loopback address is their own. A relay is needed in addition to this
 * rule, because systemd-resolved ignores queries that arrive on another interface. */
static int dns_redirect(const struct cluster *c, const struct member *m, struct err *reterr)
{
    char name[64];
    plan_netns(c, m, name, sizeof name);
    struct nft_batch b = {.table = "keelson-dns"};
    nft_replace_table(&b, "relays queries to the machine's DNS server");
    nft_add_base_chain(&b, "output", "nat", NFT_OUTPUT, NFT_AT_DSTNAT - 10);
    nft_rule(&b, "output");
    nft_if_network(&b, NFT_DADDR, NFT_IS, "127.0.0.0/8");
    nft_if_one_of(&b, NFT_L4PROTO, NFT_BYTES(NFT_TCP, NFT_UDP));
    nft_if_number(&b, NFT_DPORT, NFT_IS, 53);
    nft_then_dnat(&b, &(struct ip){.bytes = {172, 30, (uint8_t)c->local.subnet, 254}, .size = 4},
                  KEELSON_DNS_RELAY_PORT);
    nft_add_base_chain(&b, "postrouting", "nat", NFT_POSTROUTING, NFT_AT_SRCNAT);
    nft_rule(&b, "postrouting");
    nft_if_network(&b, NFT_SADDR, NFT_IS, "127.0.0.0/8");
    nft_if_interface(&b, NFT_OIFNAME, NFT_IS, "eth0");
    nft_then_masquerade(&b, false);
    nft_add_loopback_guard(&b);
    int rv = commit_in(name, &b, reterr);
    if (rv == 0)
        rv =
            host_run(reterr, "ip", "netns", "exec", name, "sysctl", "-qw", "net.ipv4.conf.eth0.route_localnet=1", NULL);
    return rv;
}

/* --- all of it --- */

void uplink_open(const struct cluster *c)
{
    char bridge[16];
    struct err err;
    const bool ipv6 = c->ipv6 || c->dual_stack;
    plan_bridge(c, bridge, sizeof bridge);
    int rv = nat_make(c, bridge, &err);
    if (rv == 0 && !c->ipv6)
        rv = forwarding_enable(&err);
    if (rv == 0)
        rv = firewall_set(c, true, &err);
    for (size_t i = 0; rv == 0 && c->local.dns_relay && i < c->member_count; i++)
        if (c->members[i].kind != MEMBER_BALANCE)
            rv = dns_redirect(c, &c->members[i], &err);
    if (rv != 0)
        (void)fprintf(stderr, "keelson: warning: the cluster may not reach anything outside this machine: %s\n",
                      err.message);
    /* With IPv6 forwarding a machine ignores router advertisements, and may lose its own default route. */
    if (ipv6 && !sysctl_is_on(IPV6_FORWARDING))
        (void)printf("the cluster cannot reach other hosts over IPv6 until you set net.ipv6.conf.all.forwarding=1\n");
}

void uplink_close(const struct cluster *c)
{
    char bridge[16], table[32], file[64];
    struct err err;
    plan_bridge(c, bridge, sizeof bridge);
    (void)snprintf(table, sizeof table, "keelson-%s", c->tag);
    table_delete(&(struct nft_batch){.table = table, .inet = true});
    if (firewall_set(c, false, &err) != 0)
        (void)fprintf(stderr, "keelson: warning: cannot remove the cluster's chains from the firewall: %s\n",
                      err.message);
    const int lock = settings_lock(file, sizeof file);
    (void)host_run(NULL, "ip", "link", "del", bridge, NULL);
    if (bridges_count() == 0)
        settings_restore(file);
    (void)close(lock);
}
