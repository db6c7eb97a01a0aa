/* keelson up: plans a local cluster, creates its certificates and network, starts its processes, and waits until
 * every node is Ready. After a failure, nothing is left running. */
#include "common/base.h"
#include "tools/keelson/settings/settings.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/process/flags.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/backup/source.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/cluster/loopback.h"
#include "tools/keelson/cluster/uplink.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/keys.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/health/injected.h"
#include "tools/keelson/install/ingress_objects.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/cluster/privileges.h"
#include "common/plural.h"

#define NOT_GIVEN FLAG_INT_NONE
#define EVICTION_PERCENT 3 /* the threshold of the node agent's --shared-disk */
#define BRIDGE_FILTERING "/proc/sys/net/bridge/bridge-nf-call-iptables"
#define INGRESS_DIRECTORY_BYTES_MAX 58 /* plus /data/node-64/ingress this makes 80, the ingress controller's limit */

/* --- plan --- */

static int ingress_possible(const struct cluster *c, unsigned nodes, struct err *reterr)
{
    if (nodes == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--ingress needs nodes, and this cluster has none");
    if (strlen(c->directory) > INGRESS_DIRECTORY_BYTES_MAX)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--ingress: the path %s is too long for HAProxy's socket: choose a shorter --dir", c->directory);
    return 0;
}

/* A flag that has no effect on loopback, or NULL. */
static const char *privileged_flag(const struct cluster *c)
{
    const struct {
        bool is_given;
        const char *name;
    } flags[] = {{c->ipv6, "--ipv6"},
                 {c->local.static_masters, "--static-masters"},
                 {c->ingress_nginx, "--nginx"},
                 {c->gateway_api, "--gateway-api"},
                 {c->ingress, "--ingress"}};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].is_given)
            return flags[i].name;
    return NULL;
}

/* Chooses between network namespaces and loopback. */
static int network_choose(struct cluster *c, unsigned nodes, struct err *reterr)
{
    struct err why;
    if (c->ipv6 && c->dual_stack)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--ipv6 cannot be combined with --dual-stack: a cluster is either IPv6-only or dual-stack");

    const int rv = privileges_probe(&why);
    c->local.networked = rv == 0;
    if (rv != ERR_PERMISSION)
        return rv == 0 ? 0 : err_set(reterr, rv, "%s", why.message);
    if (privileged_flag(c) != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s needs privileges (%s): omit it, or run this " PRIVILEGES_REMEDY,
                       privileged_flag(c), why.message);

    if (c->local.balances)
        (void)fprintf(stderr, "keelson: warning: --load-balancer has no effect without privileges\n");
    if (c->dual_stack && nodes > 0)
        (void)fprintf(stderr, "keelson: warning: without privileges, --dual-stack applies only to Services\n");
    if (nodes > 0)
        (void)printf(
            "the nodes are simulated and no container runs (%s); for real nodes, create the cluster " PRIVILEGES_REMEDY
            "\n",
            why.message);
    return 0;
}

static int plan_make(struct cluster *c, unsigned masters, unsigned nodes, struct err *reterr)
{
    uint64_t ids[KEELSON_MASTERS_MAX + 2];
    struct buf routes = {0};
    c->local.dns_relay = c->local.networked && !c->ipv6 && uplink_wants_dns_relay();
    plan_tag(c->directory, c->tag);
    int rv = random_bytes(ids, sizeof ids, reterr);
    if (rv != 0)
        return rv;
    rv = programs_find(c, reterr);
    if (rv == 0 && c->local.networked && (nodes > 0 || c->local.static_masters))
        rv = images_find(c, reterr);
    if (rv == 0 && c->local.static_masters)
        rv = static_possible(c, reterr);
    if (rv == 0 && c->ingress)
        rv = ingress_possible(c, nodes, reterr);
    if (rv == 0 && c->local.networked) {
        rv = host_output(&routes, reterr, "ip", "-o", "addr", NULL);
        if (rv == 0)
            rv = host_output(&routes, reterr, "ip", "-4", "route", NULL);
        if (rv == 0)
            rv = plan_subnet(c->tag, buf_slice(&routes), &c->local.subnet, reterr);
        buf_release(&routes);
    }
    if (rv == 0)
        rv = plan_members(c, masters, nodes, ids, reterr);
    return rv == 0 && !c->local.networked ? loopback_ports_choose(c, reterr) : rv;
}

/* --- up --- */

static bool anything_runs(const struct cluster *c)
{
    for (struct process_iterator i = plan_iterate(c, NULL); plan_next(&i);)
        if (process_state(c, i.member, i.name, NULL) == PROCESS_RUNNING)
            return true;
    return false;
}

static int add_ingress_objects(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : ingress_objects_publish(a, c, false, reterr);
}

/* netproxy has tried to load the module by now. That fails in a container without the host's modules. */
static void bridge_filtering_check(const struct cluster *c)
{
    if (c->local.networked && (c->nodes > 0 || c->local.static_masters) && access(BRIDGE_FILTERING, F_OK) != 0)
        (void)fprintf(stderr,
                      "keelson: warning: the kernel does not filter between the pods of one node, so a node with "
                      "pods becomes NotReady: run modprobe br_netfilter on the host\n");
}

static void free_space_check(const struct cluster *c)
{
    struct statvfs fs;
    if (c->local.networked && c->nodes > 0 && statvfs(c->directory, &fs) == 0 &&
        fs.f_bavail * 100 < fs.f_blocks * EVICTION_PERCENT)
        (void)fprintf(stderr, "keelson: warning: the disk of %s has less than %d %% free, so the nodes start no pods\n",
                      c->directory, EVICTION_PERCENT);
}

static void mention_simulated_nodes(const struct cluster *c)
{
    if (plan_simulates_nodes(c))
        (void)printf(
            "the nodes are simulated and no container runs; for real nodes, create a new cluster " PRIVILEGES_REMEDY
            "\n");
}

static int start_all(const struct cluster *c, struct err *reterr)
{
    (void)printf("starting %u master%s and %u node%s\n", c->masters, plural_s(c->masters), c->nodes,
                 plural_s(c->nodes));
    const int64_t began_s = time(NULL); /* a stopped cluster still has its Nodes' last reports */
    int rv = network_make(c, reterr);
    for (size_t i = 0; rv == 0 && i < c->member_count; i++)
        rv = member_start(c, &c->members[i], reterr);
    if (rv == 0)
        rv = wait_ready(c, began_s, reterr);
    if (rv == 0) {
        bridge_filtering_check(c);
        free_space_check(c);
    }
    if (rv == 0 && (c->ingress_nginx || c->gateway_api))
        rv = add_ingress_objects(c, reterr);
    return rv == 0 && c->local.static_masters ? static_label(c, reterr) : rv;
}

static void take_down(const struct cluster *c)
{
    for (size_t i = 0; i < c->member_count; i++)
        (void)member_end(c, &c->members[i], SIGKILL, true, NULL); /* leftovers() reports processes that survive */
    network_remove(c);
    cgroups_remove(c);
    SCOPED(buf_release) struct buf left = {0};
    leftovers(c, &left);
    if (left.size > 0)
        (void)fprintf(stderr, "keelson: these could not be removed: %s", left.data);
}

static bool is_other(const char *given, const char *stored) { return given[0] != '\0' && strcmp(given, stored) != 0; }

/* Scripts repeat their command, so this is no error, and flags that agree with the cluster are not named. */
static void warn_of_ignored_flags(const struct cluster *given, int64_t masters, int64_t nodes, const struct cluster *c)
{
    const struct {
        bool differs;
        const char *name;
    } flags[] = {{masters != NOT_GIVEN && masters != c->masters, "masters"},
                 {nodes != NOT_GIVEN && nodes != c->nodes, "nodes"},
                 {!given->kept && c->kept, "keep"},
                 {given->local.static_masters && !c->local.static_masters, "static-masters"},
                 {given->local.balances && !c->local.balances, "load-balancer"},
                 {given->dual_stack && !c->dual_stack, "dual-stack"},
                 {given->ipv6 && !c->ipv6, "ipv6"},
                 {given->ingress && !c->ingress, "ingress"},
                 {given->ingress_nginx && !c->ingress_nginx, "nginx"},
                 {given->gateway_api && !c->gateway_api, "gateway-api"},
                 {is_other(given->ingress_arguments, c->ingress_arguments), "ingress-arguments"},
                 {is_other(given->local.store_roles, c->local.store_roles), "store-roles"},
                 {is_other(given->store_arguments, c->store_arguments), "store-arguments"},
                 {is_other(given->apiserver_arguments, c->apiserver_arguments), "apiserver-arguments"}};
    SCOPED(buf_release) struct buf names = {0};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].differs)
            buf_printf(&names, " --%s", flags[i].name);

    if (names.size > 0)
        (void)fprintf(stderr,
                      "keelson: warning: the cluster exists, so these flags are ignored:%s. For a new cluster, "
                      "run keelson down --dir %s first, which deletes this one\n",
                      names.data, c->directory);
}

static int up(struct cluster *c, unsigned masters, unsigned nodes, bool known, struct err *reterr)
{
    int rv = known ? privileges_require(c, reterr) : 0;
    if (rv < 0)
        return rv;

    if (!known) {
        rv = plan_make(c, masters, nodes, reterr);
        if (rv == 0)
            rv = keys_prepare(c, reterr);
        if (rv == 0)
            rv = certificates_make(c, reterr);
        if (rv == 0)
            rv = files_make(c, reterr);
        if (rv < 0)
            return rv;
    } else {
        (void)printf("the cluster in %s exists and is stopped: starting it with its data\n", c->directory);
        mention_simulated_nodes(c);
        take_down(c); /* clean up after a reboot or a crash */
        injected_forget(c);
        rv = loopback_ports_check(c, reterr);
        if (rv < 0)
            return rv;
    }
    rv = front_proxy_make(c, reterr);
    if (rv == 0)
        rv = netproxy_certificates_update(c, reterr);
    if (rv == 0)
        rv = start_all(c, reterr);
    if (rv < 0)
        take_down(c);
    return rv;
}

int loopback_up(struct cluster *c, unsigned masters, unsigned nodes, struct err *reterr)
{
    return up(c, masters, nodes, false, reterr);
}

/* Returns the words after "--", and leaves `a` with those before. NULL: there is no "--". */
static char *const *command_cut(struct keelson_args *a)
{
    for (int i = 1; i < a->argc; i++)
        if (strcmp(a->argv[i], "--") == 0) {
            a->argc = i;
            return a->argv + i + 1;
        }
    return NULL;
}

int keelson_up(struct keelson_args a)
{
    char *const *command = command_cut(&a);
    const char *directory = NULL, *roles = "", *arguments = "", *api_arguments = "", *ingress_arguments = "",
               *kubeconfig = NULL;
    struct source_options from = {0};
    int64_t masters = NOT_GIVEN, nodes = NOT_GIVEN;
    bool ephemeral = false;
    struct cluster c = {.kept = true}, old = {0};
    const struct flag flags[] = {
        {.name = "masters",
         .type = FLAG_INT,
         .target = &masters,
         .help = "number of masters: 1, 3 or 5; default: 3, and 1 with --ephemeral"},
        {.name = "nodes",
         .type = FLAG_INT,
         .target = &nodes,
         .help = "number of nodes; default: 2; with --ephemeral they are simulated, and the default is 0"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster; default: .cluster"},
        {.name = "ephemeral",
         .type = FLAG_BOOL,
         .target = &ephemeral,
         .help = "run a cluster in memory, for tests; keelson stays in the foreground, and deletes the cluster when it "
                 "exits, or when the COMMAND after -- does"},
        {.name = "kubeconfig",
         .type = FLAG_TEXT,
         .target = &kubeconfig,
         .help = "with --ephemeral: path of a link to the kubeconfig, created when the cluster is ready"},
        {.name = "from",
         .type = FLAG_TEXT,
         .target = &from.backup,
         .help = "with --ephemeral: start a copy of this backup, which contacts nothing of the original; for an etcd "
                 "snapshot, report whether a move is safe (exit code 0) or not (3), and keep the copy only with "
                 "--kubeconfig"},
        {.name = "encryption-config", .type = FLAG_TEXT, .target = &from.encryption, .help = SOURCE_ENCRYPTION_HELP},
        {.name = "key",
         .type = FLAG_TEXT,
         .target = &from.key,
         .help = "with --from: the backup key, or a file that contains it"},
        {.name = "at", .type = FLAG_TEXT, .target = &from.at, .help = "with --from: " SOURCE_AT_HELP},
        {.name = "archive", .type = FLAG_TEXT, .target = &from.archive, .help = SOURCE_ARCHIVE_HELP},
        {.name = "keep",
         .type = FLAG_BOOL,
         .target = &c.kept,
         .help = "new cluster: restart processes that exit unexpectedly"},
        {.name = "static-masters",
         .type = FLAG_BOOL,
         .target = &c.local.static_masters,
         .help = "new cluster: run the masters' programs as static pods of their own node agents"},
        {.name = "load-balancer",
         .type = FLAG_BOOL,
         .target = &c.local.balances,
         .help = "new cluster: give Services of type LoadBalancer addresses from the cluster's subnet"},
        {.name = "dual-stack",
         .type = FLAG_BOOL,
         .target = &c.dual_stack,
         .help = "new cluster: give Services, pods and nodes both IPv4 and IPv6 addresses"},
        {.name = "ipv6",
         .type = FLAG_BOOL,
         .target = &c.ipv6,
         .help = "new cluster: give Services, pods, nodes and masters only IPv6 addresses"},
        {.name = "ingress",
         .type = FLAG_BOOL,
         .target = &c.ingress,
         .help = "new cluster: serve Ingresses on ports 80 and 443 of every node"},
        {.name = "nginx",
         .type = FLAG_BOOL,
         .target = &c.ingress_nginx,
         .help = "new cluster: also serve the IngressClass nginx; implies --ingress"},
        {.name = "gateway-api",
         .type = FLAG_BOOL,
         .target = &c.gateway_api,
         .help = "new cluster: install short CRDs of the Gateway API; implies --ingress"},
        {.name = "ingress-arguments",
         .type = FLAG_TEXT,
         .target = &ingress_arguments,
         .help = "new cluster: extra arguments for the ingress controllers, such as \"--default-certificate "
                 "default/any\"; implies --ingress"},
        {.name = "store-roles",
         .type = FLAG_TEXT,
         .target = &roles,
         .help = "new cluster: extra roles for the store, in the syntax of raftstore --roles"},
        {.name = "store-arguments",
         .type = FLAG_TEXT,
         .target = &arguments,
         .help = "new cluster: extra arguments for the stores, such as \"--snapshot-log-bytes 1m\""},
        {.name = "apiserver-arguments",
         .type = FLAG_TEXT,
         .target = &api_arguments,
         .help = "new cluster: extra arguments for the API servers, such as \"--event-ttl 10m\"; {master} is replaced "
                 "by the master's name"},
        {0},
    };
    struct flags_result result;
    struct err err;
    char endpoint[64];
    if (take_flags(a, flags, &result, &err) < 0)
        return complain_flags(&err);
    bool stray = result.argument_count > 0;
    flags_release(&result);
    c.ingress |= c.ingress_nginx || c.gateway_api || ingress_arguments[0] != '\0';
    c.kept &= !ephemeral;
    if (ephemeral &&
        (directory != NULL || c.local.balances || c.local.static_masters || c.dual_stack || c.ipv6 || c.ingress)) {
        (void)fprintf(stderr, "keelson: an ephemeral cluster has no real nodes, and a temporary directory: omit "
                              "--load-balancer, --static-masters, --dual-stack, --ipv6, --ingress and --dir\n");
        return 2;
    }
    if (from.backup == NULL ? from.key != NULL || from.at != NULL || from.archive != NULL || from.encryption != NULL
                            : !ephemeral)
        return complain_usage(KEELSON_EPHEMERAL_USAGE);
    const bool is_single = ephemeral && (masters == NOT_GIVEN || masters == 1);
    if ((command != NULL && (!ephemeral || command[0] == NULL)) || (from.backup != NULL && !is_single) ||
        (ephemeral && stray))
        return complain_usage(KEELSON_EPHEMERAL_USAGE);
    if (is_single && nodes != NOT_GIVEN && (nodes < 0 || nodes > KEELSON_SIMULATED_MAX)) {
        (void)fprintf(stderr, "keelson: an ephemeral cluster has 0 to %d --nodes\n", KEELSON_SIMULATED_MAX);
        return 2;
    }
    c.local.simulated = is_single && nodes != NOT_GIVEN ? (unsigned)nodes : 0;
    if (!ephemeral && kubeconfig != NULL) {
        (void)fprintf(stderr,
                      "keelson: --kubeconfig requires --ephemeral; other clusters have admin.kubeconfig in --dir\n");
        return 2;
    }
    const int64_t given_masters = masters, given_nodes = nodes;
    if (masters == NOT_GIVEN)
        masters = ephemeral ? 1 : 3;
    if (nodes == NOT_GIVEN || is_single)
        nodes = ephemeral ? 0 : 2;
    if (stray || strlen(roles) >= sizeof c.local.store_roles || strlen(arguments) >= sizeof c.store_arguments ||
        strlen(api_arguments) >= sizeof c.apiserver_arguments ||
        strlen(ingress_arguments) >= sizeof c.ingress_arguments || masters < 1 || masters > KEELSON_MASTERS_MAX ||
        nodes < 0 || nodes > KEELSON_NODES_MAX) {
        (void)fprintf(stderr,
                      "keelson: usage: keelson up [--masters 1|3|5] [--nodes 0…%d] [--dir .cluster] [--load-balancer] "
                      "[--static-masters] [--dual-stack|--ipv6] "
                      "[--ingress] [--ingress-arguments WORDS] "
                      "[--store-roles ROLES] [--store-arguments WORDS] [--apiserver-arguments WORDS]\n",
                      KEELSON_NODES_MAX);
        return 2;
    }
    (void)snprintf(c.ingress_arguments, sizeof c.ingress_arguments, "%s", ingress_arguments);
    (void)snprintf(c.local.store_roles, sizeof c.local.store_roles, "%s", roles);
    (void)snprintf(c.store_arguments, sizeof c.store_arguments, "%s", arguments);
    (void)snprintf(c.apiserver_arguments, sizeof c.apiserver_arguments, "%s", api_arguments);
    loopback_raise();
    if (ephemeral) {
        const struct ephemeral_options o = {.kubeconfig = kubeconfig,
                                            .from = from.backup != NULL ? &from : NULL,
                                            .command = command,
                                            .masters = (unsigned)masters,
                                            .nodes = (unsigned)nodes};
        const int code = ephemeral_up(&c, &o, &err);
        if (code >= 0)
            return code;
        const int usual = complain(&err);
        return command != NULL ? EPHEMERAL_FAILED : usual;
    }
    int rv = directory_prepare(directory ?: environment_directory_or(".cluster"), &c, &err);
    if (rv == 0)
        rv = cluster_lock(c.directory, &err);
    if (rv < 0)
        return complain(&err);
    rv = cluster_load(c.directory, &old, &err);
    if (rv == 0)
        warn_of_ignored_flags(&c, given_masters, given_nodes, &old);
    if (rv == 0 && anything_runs(&old)) {
        if (old.local.networked && privileges_require(&old, NULL) == 0)
            uplink_open(&old); /* a firewall may have been flushed or installed since */
        (void)printf("the cluster in %s is running: nothing changed (keelson down --dir %s deletes it)\n", c.directory,
                     c.directory);
        mention_simulated_nodes(&old);
        return 0;
    }
    if (rv < 0 && rv != ERR_NOT_FOUND)
        return complain(&err);
    if (rv == 0)
        c = old;
    const bool known = rv == 0;
    rv = known ? 0 : network_choose(&c, (unsigned)nodes, &err);
    if (rv == 0)
        rv = up(&c, (unsigned)masters, (unsigned)nodes, known, &err);
    if (rv < 0)
        return complain(&err);
    plan_endpoint(&c, endpoint, sizeof endpoint);
    (void)printf("ready: https://%s\nexport KUBECONFIG=%s/admin.kubeconfig\n", endpoint, c.directory);
    return 0;
}
