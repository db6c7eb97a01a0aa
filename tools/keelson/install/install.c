/* Plans, checks and starts an installed host; see install.h. */
#include "common/base.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/membership/obsolete_masters.h"
#include "tools/keelson/membership/retirement.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/install/node_labels.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "common/ip.h"
#include "common/kube/host_names.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_net.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/pki/keys.h"

#define POD_ADDRESSES_MS 120000 /* the controllers may first wait for webhooks that are down */
#define MASTERS_MS 30000
#define SERVES_MS 60000
#define READY_MS 120000
#define LOOK_MS 500
#define START_LOOK_MS 40
#define LISTENS_MS 5000
#define LOG_LINES 20
#define MASTERS_PATH "/api/v1/namespaces/default/endpoints/kubernetes"

/* --- this host's name and address --- */

/* A Node's name is in lower case, whatever the hostname is. */
static int take_host(const char *given, struct cluster *c, struct err *reterr)
{
    char name[256] = "";
    if (given == NULL && gethostname(name, sizeof name - 1) != 0)
        return err_set_errno(reterr, errno, "get the hostname");
    if (given != NULL)
        (void)snprintf(name, sizeof name, "%s", given);
    size_t size = strlen(name);
    bool good = size > 0 && size < sizeof c->host.name && isalnum((unsigned char)name[0]) &&
                isalnum((unsigned char)name[size - 1]);
    for (size_t i = 0; i < size; i++) {
        name[i] = (char)tolower((unsigned char)name[i]);
        good = good && (isalnum((unsigned char)name[i]) || name[i] == '-' || name[i] == '.');
    }
    if (!good || strcmp(name, "localhost") == 0)
        return err_set(
            reterr, ERR_BAD_REQUEST,
            "\"%s\" is not a valid Node name (letters, digits, '-' and '.', at most %zu): choose one with --host", name,
            sizeof c->host.name - 1);
    memcpy(c->host.name, name, size + 1);
    return 0;
}

/* False for a link-local address. */
static bool is_global(const struct sockaddr *a)
{
    return a->sa_family != AF_INET6 ||
           !IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr);
}

static bool address_text(const struct sockaddr *a, char *ret, size_t size)
{
    const void *in = a->sa_family == AF_INET6 ? (const void *)&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr
                                              : &((const struct sockaddr_in *)(const void *)a)->sin_addr;
    return inet_ntop(a->sa_family, in, ret, (socklen_t)size) != NULL;
}

/* Finds the address at which other hosts reach this one: the only one that is neither loopback nor on a container
 * network. */
static int find_address(int family, char *ret, size_t size, struct err *reterr)
{
    struct ifaddrs *all = NULL;
    struct buf others = {0};
    unsigned count = 0;
    if (getifaddrs(&all) != 0)
        return err_set_errno(reterr, errno, "list the addresses of this host");
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        static const char *const inner[] = {"docker", "cni", "veth", "virbr", "br-", "keelson"};
        bool skip = i->ifa_addr == NULL || i->ifa_addr->sa_family != family || !is_global(i->ifa_addr) ||
                    (i->ifa_flags & IFF_LOOPBACK) != 0 || (i->ifa_flags & IFF_UP) == 0;
        for (size_t n = 0; !skip && n < ARRAY_LEN(inner); n++)
            skip = strncmp(i->ifa_name, inner[n], strlen(inner[n])) == 0;
        if (skip)
            continue;
        (void)address_text(i->ifa_addr, ret, size); /* its family was checked */
        buf_printf(&others, "%s%s", count++ > 0 ? ", " : "", ret);
    }
    freeifaddrs(all);
    int rv =
        count == 1 ? 0
        : count == 0
            ? err_set(reterr, ERR_NOT_FOUND,
                      "this host has no address that other hosts can reach: specify one with --address")
            : err_set(reterr, ERR_BAD_REQUEST,
                      "this host has several addresses (%.300s): specify the one that other hosts reach with --address",
                      others.data);
    buf_release(&others);
    return rv;
}

/* Validates the address and converts it to the canonical form that the kernel uses. */
static int take_address(const char *text, char ret[IP_TEXT_MAX], struct err *reterr)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    struct ip ip;
    if (!ip_read(slice_str(text), &ip))
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: must be an IP address of this host", text);
    if (ip_family(&ip) == IP_V4 ? ip.bytes[0] == 127 : memcmp(ip.bytes, loopback6, sizeof loopback6) == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: other hosts cannot reach a loopback address", text);
    if (ip_is_of_one_link(&ip))
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: a link-local address cannot be used", text);
    ip_print(&ip, ret);
    return 0;
}

/* A host without an IPv4 address uses IPv6. */
static int choose_address(const struct install_options *o, char *ret, size_t size, struct err *reterr)
{
    if (o->address != NULL)
        return take_address(o->address, ret, reterr);
    int rv = find_address(o->ipv6 ? AF_INET6 : AF_INET, ret, size, reterr);
    return rv == ERR_NOT_FOUND && !o->ipv6 ? find_address(AF_INET6, ret, size, reterr) : rv;
}

int install_find_address(bool ipv6, char ret[IP_TEXT_MAX], struct err *reterr)
{
    return find_address(ipv6 ? AF_INET6 : AF_INET, ret, IP_TEXT_MAX, reterr);
}

/* True also if that is unknown. A bind would not tell, because some hosts allow it for any address. */
bool install_has_address(const char *address)
{
    struct ifaddrs *all = NULL;
    bool has = getifaddrs(&all) != 0;
    for (const struct ifaddrs *i = all; !has && i != NULL; i = i->ifa_next) {
        char text[IP_TEXT_MAX];
        has = i->ifa_addr != NULL && address_text(i->ifa_addr, text, sizeof text) && strcmp(text, address) == 0;
    }
    if (all != NULL)
        freeifaddrs(all);
    return has;
}

int install_set_address(struct cluster *c, const char *text, struct err *reterr)
{
    char address[IP_TEXT_MAX];
    const int rv = take_address(text, address, reterr);
    if (rv != 0)
        return rv;
    if (!install_has_address(address))
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: this host has no such address", address);
    if ((strchr(address, ':') != NULL) != c->ipv6)
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: this cluster uses IPv%c", address, c->ipv6 ? '6' : '4');
    if (strcmp(address, c->virtual_address) == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: this is the masters' virtual address", address);
    const bool differs = strcmp(address, c->members[0].address) != 0;
    for (struct member *m = c->members; m < c->members + c->member_count; m++)
        if (m->kind != MEMBER_BALANCE)
            (void)snprintf(m->address, sizeof m->address, "%s", address);
    return differs;
}

/* --- ports --- */

static int port_check(const char *address, unsigned port, struct err *reterr)
{
    struct sockaddr_storage in = {0};
    char text[80];
    ip_host_port(slice_str(address), port, text, sizeof text);
    (void)uv_net_address(text, &in, NULL); /* checked before */
    int fd = socket(in.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    int rv = fd >= 0 && bind(fd, (struct sockaddr *)&in, sizeof in) == 0 ? 0 : errno;
    if (fd >= 0)
        (void)close(fd);
    if (rv == EADDRNOTAVAIL)
        return err_set(reterr, ERR_BAD_REQUEST, "--address %s: this host has no such address", address);
    if (rv == EADDRINUSE && port == 10250 && kubelet_is_here())
        return err_set(reterr, ERR_ADDRESS_IN_USE,
                       "this host's kubelet already runs its pods: a node needs no keelson join, and a master no "
                       "--pods. To replace the kubelet with keelson's agent, " AFTER_THE_MOVE);
    if (rv == EADDRINUSE)
        return err_set(reterr, ERR_ADDRESS_IN_USE,
                       "port %u of %s is in use: stop the process that listens there (ss -ltnp 'sport = :%u' shows it)",
                       port, address, port);
    return rv == 0 ? 0 : err_set_errno(reterr, rv, "listen on %s", text);
}

static int ports_check(const struct cluster *c, const char *address, struct err *reterr)
{
    static const struct {
        bool master, loopback;
        unsigned port;
    } rows[] = {{true, false, 6443}, {true, false, 2379}, {true, false, 2380},   {true, true, 2381},
                {true, true, 10257}, {true, true, 10259}, {false, false, 10250}, {false, false, 10256},
                {true, true, 10251}, {false, true, 10248}};
    int rv = c->host.witness ? 0 : port_check("127.0.0.1", 6443, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(rows); i++)
        if (rows[i].master ? cluster_has_master(c) || (c->host.witness && rows[i].port / 10 == 238) : c->nodes > 0)
            rv = port_check(rows[i].loopback ? "127.0.0.1" : address, rows[i].port, reterr);
    return rv;
}

int install_check_proxy_port(const struct cluster *c, struct err *reterr)
{
    return plan_routes_only(c) ? port_check(c->members[0].address, 10256, reterr) : 0;
}

/* --- the plan --- */

static int plan_new(const struct install_options *o, struct cluster *c, struct err *reterr)
{
    uint64_t ids[3];
    char address[64];
    int rv = take_host(o->host, c, reterr);
    if (rv == 0)
        rv = choose_address(o, address, sizeof address, reterr);
    if (rv == 0)
        rv = random_bytes(ids, sizeof ids, reterr);
    if (rv != 0)
        return rv;
    plan_tag(c->directory, c->tag);
    c->host.witness = o->witness;
    plan_host(c, o->master, o->node, address, ids[0]);
    (void)snprintf(c->id, sizeof c->id, "%016llx%016llx", (unsigned long long)ids[1], (unsigned long long)ids[2]);
    rv = programs_find(c, reterr);
    if (rv == 0 && o->node)
        rv = images_find(c, reterr);
    if (rv == 0)
        rv = configure_plan(o->config, c, reterr);
    if (rv != 0 || o->inherits_ports)
        return rv;

    const bool knows_network = o->config != NULL && !o->config->joins;
    rv = ports_check(c, c->members[0].address, reterr);
    return rv == 0 && (knows_network || !kubelet_is_here()) ? install_check_proxy_port(c, reterr) : rv;
}

int install_add_node(struct cluster *c, struct err *reterr)
{
    ASSERT(cluster_has_master(c) && c->nodes == 0);
    const struct member master = c->members[0];
    const unsigned certificate_s = c->certificate_s, backup_s = c->backup_s;
    plan_host(c, true, true, master.address, 0);
    c->members[0] = master;
    c->certificate_s = certificate_s;
    c->backup_s = backup_s;

    const int rv = images_find(c, reterr);
    return rv == 0 ? ports_check(c, master.address, reterr) : rv;
}

bool install_is_founder(const struct cluster *c) { return cluster_has_master(c) && c->host.stores[0] == '\0'; }

int install_refuse_change(const char *flag, const char *given, const char *has, struct err *reterr)
{
    return err_set(reterr, ERR_CONFLICT,
                   "--%s %s: this host is installed with %s. Leave out the flag, or run keelson down and install the "
                   "host again",
                   flag, given, has);
}

int install_check_same(const struct install_options *o, const struct cluster *c, struct err *reterr)
{
    const char *is = c->host.witness ? "witness" : cluster_has_master(c) ? "master" : "node";
    const char *wanted = o->witness ? "witness" : o->master ? "master" : o->node ? "node" : is;
    char address[IP_TEXT_MAX];
    if (strcmp(is, wanted) != 0)
        return err_set(reterr, ERR_CONFLICT,
                       "this host has already joined a cluster as a %s: to make it a %s, run keelson down first", is,
                       wanted);
    if (o->node && c->nodes == 0)
        return err_set(reterr, ERR_CONFLICT,
                       "--pods: this master is installed without pods. Leave out the flag, or run keelson down and "
                       "install the host again");
    if (o->host != NULL && strcasecmp(o->host, c->host.name) != 0)
        return install_refuse_change("host", o->host, c->host.name, reterr);
    if (o->address == NULL || o->moves)
        return 0;
    const int rv = take_address(o->address, address, reterr);
    if (rv != 0 || strcmp(address, c->members[0].address) == 0)
        return rv;
    return err_set(reterr, ERR_CONFLICT,
                   "--address %s: this host is installed with %s; to change that, run keelson join --address %s",
                   address, c->members[0].address, address);
}

/* An interrupted `keelson down` may have left these. */
static void remove_stale_files(const struct cluster *c)
{
    static const char *const names[] = {"apiservers",     "apiservers.epoch", "apiservers.slow",
                                        "former-masters", "former-nodes",     "unfinished",
                                        UNFINISHED_APPLY, UNFINISHED_UPGRADE, UNPUBLISHED_FILE};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        state_remove(c, names[i]);
}

int install_begin(const struct install_options *o, struct cluster *c, struct err *reterr)
{
    struct cluster old = {0};
    if (geteuid() != 0)
        return err_set(reterr, ERR_PERMISSION, "run this as root: it installs and starts this host's services");
    int rv = directory_prepare(o->directory, c, reterr);
    if (rv == 0)
        rv = retirement_lock(c->directory, reterr);
    if (rv == 0)
        rv = cluster_load(c->directory, &old, reterr);
    if (rv == 0 && !old.installed)
        return err_set(reterr, ERR_EXISTS, "%s holds a cluster of keelson up: choose another --dir", c->directory);
    if (rv == 0) {
        *c = old;
        const bool is_blocked = unfinished_is(c, "down") || (unfinished_is(c, "migrate") && !o->inherits_ports);
        rv = is_blocked ? unfinished_refuse(c, "", reterr) : install_check_same(o, c, reterr);
        if (rv == 0)
            rv = configure_compare(o->config, c, reterr);
        return rv == 0 ? 1 : rv;
    }
    if (rv != ERR_NOT_FOUND)
        return rv;

    rv = plan_new(o, c, reterr);
    if (rv == 0)
        rv = keys_prepare(c, reterr);
    if (rv == 0)
        remove_stale_files(c);
    return rv;
}

/* --- data from the API --- */

int install_learn_masters(struct api *a, struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *endpoints;
    SCOPED(buf_release) struct buf apis = {0}, stores = {0};
    int status = api_request(a, "GET", MASTERS_PATH, NULL, d, &endpoints, reterr);
    struct json_iterator i = json_iterate(json_get(json_element(json_get(endpoints, "subsets"), 0), "addresses"));
    while (status == 200 && json_next(&i)) {
        struct slice ip = json_string_at(i.value, "ip");
        char api[80], store[80];
        ip_host_port(ip, 6443, api, sizeof api);
        ip_host_port(ip, 2379, store, sizeof store);
        buf_printf(&apis, "%s%s", apis.size > 0 ? "," : "", api);
        buf_printf(&stores, "%s%s", stores.size > 0 ? "," : "", store);
    }
    int rv = api_result(status, reterr);
    if (rv == 0 && apis.size > 0 && (apis.data[0] == '[') != c->ipv6)
        rv = err_set(reterr, ERR_BAD_REQUEST,
                     "the masters use IPv%c (%s), but this host's address is %s: choose another one with --address",
                     c->ipv6 ? '4' : '6', apis.data, c->members[0].address);
    if (rv == 0 && (apis.size == 0 || apis.size >= sizeof c->host.apiservers || stores.size >= sizeof c->host.stores))
        rv = err_set(reterr, ERR_UNAVAILABLE, "the Service kubernetes lists no masters, or too many");
    if (rv == 0) {
        (void)snprintf(c->host.apiservers, sizeof c->host.apiservers, "%s", apis.data);
        (void)snprintf(c->host.stores, sizeof c->host.stores, "%s", stores.data);
    }
    return rv;
}

static bool has_pod_addresses(const struct json *node) { return json_string_at(node, "spec.podCIDR").size > 0; }

int install_claim_pods(struct api *a, struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *node;
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", c->host.name);
    SCOPED_TEXT char *body =
        mem_printf("{\"apiVersion\":\"v1\",\"kind\":\"Node\",\"metadata\":{\"name\":\"%s\",\"labels\":{"
                   "\"kubernetes.io/hostname\":\"%s\",\"kubernetes.io/os\":\"linux\"},"
                   "\"annotations\":{\"" HOST_POD_CIDRS_ANNOTATION "\":\"%s\"}}}",
                   c->host.name, c->host.name, c->host.pod_cidr);
    int rv = node_labels_create_node(a, c, body, reterr);
    if (rv == 0)
        rv = api_await(a, path, has_pod_addresses, POD_ADDRESSES_MS, d, &node, reterr);
    if (rv == 0) {
        const struct slice first = json_string_at(node, "spec.podCIDR"),
                           second = json_string(json_element(json_at(node, "spec.podCIDRs"), 1));
        (void)snprintf(c->host.pod_cidr, sizeof c->host.pod_cidr, "%.*s%s%.*s", SLICE_ARGS(first),
                       second.size > 0 ? "," : "", (int)second.size, second.size > 0 ? second.data : "");
    } else
        rv = err_wrap(reterr, rv, "allocate a pod CIDR for %s", c->host.name);
    return rv;
}

/* --- start --- */

void install_clear_rsctl_env(void)
{
    static const char *const others[] = {"RSCTL_ENDPOINTS", "RSCTL_CACERT", "RSCTL_CERT", "RSCTL_KEY"};
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        (void)unsetenv(others[i]);
}

static size_t master_count(const struct json *endpoints)
{
    return json_size(json_get(json_element(json_get(endpoints, "subsets"), 0), "addresses"));
}

static bool names_master(const struct json *endpoints, const char *address)
{
    const struct json *addresses = json_get(json_element(json_get(endpoints, "subsets"), 0), "addresses");
    for (struct json_iterator i = json_iterate(addresses); json_next(&i);)
        if (slice_is(json_string_at(i.value, "ip"), address))
            return true;
    return false;
}

static bool names_any_master(const struct json *endpoints) { return master_count(endpoints) > 0; }

int install_await_masters(struct api *a, struct err *reterr)
{
    const int rv = api_await(a, MASTERS_PATH, names_any_master, MASTERS_MS, NULL, NULL, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "wait for the endpoints of the Service kubernetes");
}

int install_warn_of_refusal(int rv, const struct err *why)
{
    if (rv != ERR_UNAVAILABLE) /* the code of a refusal */
        return rv;

    (void)fflush(stdout);
    (void)fprintf(
        stderr,
        "keelson: warning: the cluster runs, but has refused a write: %s\n"
        "This master repeats it, and other hosts may fail to join until it succeeds. If the policy or webhook "
        "keeps refusing it, exempt the group system:masters\n",
        why->message);
    return 0;
}

/* The restored Endpoints of a single master name one master too, until this API server has first written them. */
static int await_only_master(struct api *a, const struct cluster *c, struct json_doc *d, struct err *reterr)
{
    const char *own = c->members[0].address;
    struct json *endpoints = NULL;
    for (const uint64_t end_ms = monotonic_ms() + MASTERS_MS; monotonic_ms() < end_ms; sleep_ms(LOOK_MS)) {
        const int rv = api_await(a, MASTERS_PATH, NULL, MASTERS_MS, d, &endpoints, reterr);
        if (rv != 0 || (master_count(endpoints) == 1 && names_master(endpoints, own)))
            return rv;
    }

    /* The API server repeats its write. Until then, hosts and pods find only the masters that are listed: they must
     * find this one. */
    if (names_master(endpoints, own) &&
        api_send(a, "PATCH", MASTERS_PATH "?dryRun=All", json_new_object(d), reterr) >= 400 &&
        install_warn_of_refusal(reterr->code, reterr) == 0)
        return 1;
    return err_set(reterr, ERR_TIMEOUT,
                   "the endpoints of the Service kubernetes still name another master. If keelson logs apiserver shows "
                   "that a policy or webhook refuses them, exempt the group system:masters from it with kubectl "
                   "--kubeconfig %s/admin.kubeconfig, and run the command again",
                   c->directory);
}

static int forget_masters(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *response;
    int rv = a == NULL ? ERR_TLS : 0;
    if (rv == 0) {
        const struct api_deletion evidence = {.exception = "every version describes the former masters"};
        const int status = api_delete(a, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/keelson-upgrade",
                                      evidence, d, &response, reterr);
        rv = MIN(status, 0); /* if admission refuses this, the Lease expires */
    }
    if (rv == 0)
        rv = obsolete_masters_remember(a, c, reterr);
    if (rv == 0)
        rv = await_only_master(a, c, d, reterr);
    return rv;
}

int install_reset_balancer(const struct cluster *c, uint64_t epoch, struct err *reterr)
{
    SCOPED_TEXT char *masters = mem_printf("%s/apiservers", c->directory);
    /* The load balancer reads both files only when it starts. */
    int rv = member_end(c, plan_find(c, "balance"), SIGTERM, false, reterr);
    if (rv == 0 && (epoch > epoch_load(masters) || epoch_corrects(epoch, epoch_load(masters))))
        rv = epoch_save(masters, epoch, reterr);
    (void)unlink(masters); /* a new host has none */
    return rv;
}

int install_start_alone(struct cluster *c, struct err *reterr)
{
    int rv = install_reset_balancer(c, epoch_of(slice_str(c->id)), reterr);
    if (rv == 0)
        rv = install_start(c, reterr);
    return rv == 0 ? forget_masters(c, reterr) : rv;
}

/* Until a member votes, it adds no fault tolerance. */
int install_await_vote(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    for (unsigned waited_ms = 0; waited_ms < SERVES_MS; waited_ms += LOOK_MS) {
        if (members_fetch(c, &s, NULL) == 0)
            for (size_t i = 0; i < s.count; i++)
                if (s.list[i].witness == c->host.witness && !s.list[i].is_learner &&
                    strcmp(s.list[i].name, c->host.name) == 0)
                    return 0;
        sleep_ms(LOOK_MS);
    }
    char place[600];
    return err_set(reterr, ERR_TIMEOUT, "this %s has not become a voter (see %s)", c->members[0].name,
                   log_location(c, place, sizeof place));
}

/* A program that cannot start prints "NAME: reason". Under systemd, lines of systemd follow that. */
int install_report_exit(const struct cluster *c, const struct member *m, const char *name, struct err *reterr)
{
    SCOPED(buf_release) struct buf log = {0};
    struct slice reason = SLICE("its log has the reason");
    log_tail(c, m, name, LOG_LINES, &log);
    for (struct slice rest = buf_slice(&log); rest.size > 0;) {
        struct slice line = slice_cut(&rest, '\n');
        if (slice_is(slice_cut(&line, ':'), name) && line.size > 0)
            reason = slice_trim(line);
    }
    (void)err_set(reterr, ERR_INVALID, "%s exited: %.*s", name, (int)MIN(reason.size, (size_t)250), reason.data);
    return ERR_INVALID;
}

static const char *const master_processes[] = {"raftstore", "apiserver", "controllers", "scheduler"};

/* systemd restarts a unit by itself, so one exit is not a failure yet. */
static int check_exits(const struct cluster *c, const unsigned *restarts, struct err *reterr)
{
    const struct member *m = &c->members[0];
    for (size_t i = 0; i < ARRAY_LEN(master_processes); i++)
        if (c->host.units ? restarts_of(c, m, master_processes[i]) > restarts[i] + 1
                          : process_state(c, m, master_processes[i], NULL) == PROCESS_DIED)
            return install_report_exit(c, m, master_processes[i], reterr);
    return 0;
}

/* From a plain health port any response is enough: the process has accepted its arguments. */
static int await_process(const struct cluster *c, const struct api_options *o, const unsigned *restarts,
                         struct err *reterr)
{
    const unsigned limit_ms = o->plain ? LISTENS_MS : SERVES_MS;
    SCOPED_API struct api *a = api_open(o);
    uint64_t exits_ms = monotonic_ms(); /* when check_exits is due; it runs systemctl for each unit */
    int rv = 0;
    for (const uint64_t end_ms = monotonic_ms() + limit_ms; rv == 0; sleep_ms(START_LOOK_MS)) {
        const int status = api_text(a, "/readyz", NULL, reterr);
        if (status == 200 || (status > 0 && o->plain))
            break;
        rv = status == ERR_CANCELED ? status : 0;
        if (rv == 0 && monotonic_ms() >= exits_ms) {
            rv = check_exits(c, restarts, reterr);
            exits_ms = monotonic_ms() + LOOK_MS;
        }
        if (rv == 0 && monotonic_ms() >= end_ms)
            rv = err_wrap(reterr, ERR_TIMEOUT, "timed out after %u s", limit_ms / 1000);
    }
    return o->plain && rv == ERR_TIMEOUT ? 0 : rv; /* its arguments may name another port */
}

static int await_master(const struct cluster *c, struct err *reterr)
{
    char own[80];
    unsigned restarts[ARRAY_LEN(master_processes)];
    struct tls *tls = cluster_identity(c, "ca", "admin", reterr);
    const struct api_options ports[] = {{.address = own, .tls = tls},
                                        {.address = "127.0.0.1:10257", .plain = true},
                                        {.address = "127.0.0.1:10259", .plain = true}};
    int rv = tls == NULL ? ERR_TLS : 0;
    plan_api_address(&c->members[0], own, sizeof own);
    for (size_t i = 0; i < ARRAY_LEN(restarts); i++)
        restarts[i] = restarts_of(c, &c->members[0], master_processes[i]);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(ports); i++)
        rv = await_process(c, &ports[i], restarts, reterr);
    tls_unref(tls);
    return rv;
}

static int start_members(const struct cluster *c, struct err *reterr)
{
    const struct member *members[KEELSON_MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < c->member_count; i++)
        if (c->members[i].kind != MEMBER_NODE ||
            c->host.pod_cidr[0] != '\0') /* the first master's node needs the API to get its pod CIDR */
            members[count++] = &c->members[i];
    return members_start(c, members, count, reterr);
}

static int await_node(const struct cluster *c, struct err *reterr)
{
    char place[600];
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", c->host.name);
    (void)printf("waiting for the node to %s\n",
                 strcmp(c->pod_network, "none") == 0 ? "start; it is Ready once it has a pod network" : "be Ready");
    (void)fflush(stdout);
    SCOPED_API struct api *a = cluster_api(c, cluster_has_master(c) ? "admin" : "node", "127.0.0.1:6443", 0, reterr);
    const int rv = a == NULL ? ERR_TLS : api_await(a, path, node_has_started, READY_MS, NULL, NULL, reterr);
    return rv == 0
               ? 0
               : err_wrap(reterr, rv, "this node did not become Ready (see %s)", log_location(c, place, sizeof place));
}

int install_start_node(const struct cluster *c, struct err *reterr)
{
    const int rv = start_members(c, reterr);
    return rv == 0 ? await_node(c, reterr) : rv;
}

int install_start_processes(struct cluster *c, struct err *reterr)
{
    char place[600];
    int rv = retirement_allows_start(c, &c->members[0], false, reterr);
    c->own_identities = cluster_has_identities(c);
    keys_commit(c);
    if (rv == 0)
        rv = start_members(c, reterr);
    if (rv == 0 && cluster_has_master(c)) {
        (void)printf("waiting for this master to be ready\n");
        (void)fflush(stdout);
        rv = await_master(c, reterr);
        if (rv != 0)
            rv =
                err_wrap(reterr, rv, "this master did not become ready (see %s)", log_location(c, place, sizeof place));
    }
    if (rv == 0 && c->host.witness) {
        (void)printf("waiting for this witness to become a voter\n");
        (void)fflush(stdout);
        rv = install_await_vote(c, reterr);
    }
    return rv;
}

int install_start(struct cluster *c, struct err *reterr)
{
    const int rv = install_start_processes(c, reterr);
    return rv == 0 && c->nodes > 0 && c->host.pod_cidr[0] != '\0' ? await_node(c, reterr) : rv;
}
