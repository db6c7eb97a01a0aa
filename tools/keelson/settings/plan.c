/* Computes the command lines of a cluster's processes; see plan.h.
 *
 * Invariants:
 * - Every result depends only on the arguments. Comparing two plans therefore shows which processes a change
 *   restarts.
 * - A setting reaches its process as its row in settings.c says. The user's arguments follow the generated ones.
 * - What 1.2.0 has no flag for is a variable, because a rollback starts its programs with these plans. */
#include "common/base.h"
#include "tools/keelson/settings/settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/duration.h"
#include "common/kube/ingress_names.h"
#include "common/mem.h"

/* --- arguments and variables --- */

static void push_text(char **words, size_t *count, size_t count_max, const char *format, va_list arguments)
    PRINTF_ARGS(4, 0);
static void push_text(char **words, size_t *count, size_t count_max, const char *format, va_list arguments)
{
    char text[8192];
    const int n = vsnprintf(text, sizeof text, format, arguments);
    ASSERT(n >= 0 && (size_t)n < sizeof text);
    ASSERT(*count < count_max);
    words[(*count)++] = mem_strdup(text);
}

static void arg(struct process_plan *p, const char *format, ...) PRINTF_ARGS(2, 3);
static void arg(struct process_plan *p, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    push_text(p->argv, &p->argc, KEELSON_ARGS_MAX - 1, format, arguments);
    va_end(arguments);
}

static void variable(struct process_plan *p, const char *format, ...) PRINTF_ARGS(2, 3);
static void variable(struct process_plan *p, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    push_text(p->variables, &p->variable_count, KEELSON_VARIABLES_MAX, format, arguments);
    va_end(arguments);
}

/* Adds a flag, and its value by a format. */
#define FLAG(p, name, ...) (arg((p), "--%s", (name)), arg((p), __VA_ARGS__))

static void flag_file(struct process_plan *p, const char *name, const struct cluster *c, const char *file)
{
    FLAG(p, name, "%s/pki/%s", c->directory, file);
}

/* The flags PREFIXcert and PREFIXkey, for the files that begin with `kind` and `owner`. */
static void flags_identity(struct process_plan *p, const char *prefix, const struct cluster *c, const char *kind,
                           const char *owner)
{
    arg(p, "--%scert", prefix);
    arg(p, "%s/pki/%s%s.crt", c->directory, kind, owner);
    arg(p, "--%skey", prefix);
    arg(p, "%s/pki/%s%s.key", c->directory, kind, owner);
}

/* "https://a:6443,https://b:6443", or with ids before each: "id=a:2380,…" */
static void masters_list(const struct cluster *c, enum port which, bool ids, const char *scheme, struct buf *out)
{
    for (unsigned i = 0; i < c->masters; i++) {
        const struct member *m = &c->members[i];
        char address[80];
        ip_host_port(slice_str(m->address), member_port(m, which), address, sizeof address);
        buf_printf(out, "%s%s%s%s%s", i == 0 ? "" : ",", ids ? m->store_id : "", ids ? "=" : "", scheme, address);
    }
}

static void flag_list(struct process_plan *p, const char *name, const struct cluster *c, enum port which, bool ids,
                      const char *scheme)
{
    SCOPED(buf_release) struct buf text = {};
    masters_list(c, which, ids, scheme, &text);
    FLAG(p, name, "%s", text.data);
}

static void flag_address(struct process_plan *p, const char *name, const char *host, unsigned port)
{
    char address[80];
    ip_host_port(slice_str(host), port, address, sizeof address);
    FLAG(p, name, "%s", address);
}

/* An installed host reaches the masters through its own API load balancer. */
static void flags_client(struct process_plan *p, const struct cluster *c, const char *kind, const char *owner)
{
    char endpoint[80];
    plan_endpoint(c, endpoint, sizeof endpoint);
    if (c->installed)
        FLAG(p, "apiservers", "https://%s", endpoint);
    else
        flag_list(p, "apiservers", c, PORT_API, false, "https://");
    flag_file(p, "ca", c, "ca.crt");
    flags_identity(p, "", c, kind, owner);
}

static void flag_ranges(struct process_plan *p, const char *name, const struct cluster *c, enum range_kind kind)
{
    FLAG(p, name, "%s", plan_ranges(c, kind, (char[RANGES_TEXT_MAX]){}));
}

/* --- settings --- */

/* Replaces "{master}" in an argument by the master's name, for files that each process needs for itself. */
static void extra_arguments(struct process_plan *p, const struct member *m, const char *list)
{
    static const char place[] = "{master}";
    SCOPED(buf_release) struct buf word = {0};
    for (struct slice rest = slice_str(list); p->argc < KEELSON_ARGS_MAX - 1 && list_next(&rest, &word);) {
        const char *at = strstr(word.data, place);
        if (at != NULL)
            arg(p, "%.*s%s%s", (int)(at - word.data), word.data, m->name, at + strlen(place));
        else
            arg(p, "%s", word.data);
    }
}

/* A text that is not set is not passed, so that the process's own default and environment apply. */
static void pass_setting(struct process_plan *p, const struct setting *s, const struct cluster *c)
{
    SCOPED(buf_release) struct buf value = {}, name = {};
    if (setting_is_list(s))
        list_join(setting_field(s, c), ",", &value);
    else if (s->type == SETTING_BOOL || *(const char *)setting_field(s, c) != '\0')
        setting_get(s, c, &value);
    for (struct slice rest = slice_str(s->passed_as); value.size > 0 && list_next(&rest, &name);)
        (name.data[0] == '-' ? arg : variable)(p, "%s=%s", name.data, value.data);
}

static void pass_settings(struct process_plan *p, const struct cluster *c, const struct member *m)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->is_arguments && strcmp(s->restarts, p->name) == 0)
            extra_arguments(p, m, setting_field(s, c));
        else if (s->readers != NULL && list_has(s->readers, slice_str(p->name)))
            pass_setting(p, s, c);
}

/* An HTTP proxy cannot reach the cluster's own names and ranges, so they are always excepted. */
static void proxy_exceptions(struct process_plan *p, const struct cluster *c)
{
    char pods[RANGES_TEXT_MAX], services[RANGES_TEXT_MAX];
    SCOPED(buf_release) struct buf direct = {};
    if (c->http_proxy[0] == '\0' && c->https_proxy[0] == '\0')
        return;
    list_join(c->no_proxy, ",", &direct);
    buf_printf(&direct, "%slocalhost,127.0.0.1,.svc,.%s,%s,%s", direct.size > 0 ? "," : "", plan_domain(c),
               plan_ranges(c, RANGE_PODS, pods), plan_ranges(c, RANGE_SERVICES, services));
    variable(p, "no_proxy=%s", direct.data);
    variable(p, "NO_PROXY=%s", direct.data);
}

void plan_encryption_arguments(const struct cluster *c, struct buf *out)
{
    if (c->has_encryption_key)
        buf_printf(out, "--encryption-provider-config=" KEELSON_ENCRYPTION_FILE " ", c->directory);
}

/* The apiserver's unit can write only to /var/log/keelson. */
void plan_audit_arguments(const struct cluster *c, struct buf *out)
{
    if (audit_is_on(c))
        buf_printf(out,
                   "--audit-policy-file=" KEELSON_AUDIT_POLICY_FILE " --audit-log-path=%s%s/audit.log "
                   "--audit-log-maxbackup=10 ",
                   c->directory, c->host.units ? "" : c->directory, c->host.units ? "/var/log/keelson" : "/logs");
}

/* --- processes --- */

static void plan_raftstore(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    FLAG(p, "member-id", "%s", m->store_id);
    FLAG(p, "cluster-id", "%s", c->id);
    if (c->host.stores[0] != '\0') {
        FLAG(p, "join", "%s", c->host.stores);
    } else {
        flag_list(p, "members", c, PORT_PEER, true, "");
        flag_list(p, "clients", c, PORT_CLIENT, true, "");
    }
    flag_address(p, "listen-peer", m->address, member_port(m, PORT_PEER));
    flag_address(p, "listen-client", m->address, member_port(m, PORT_CLIENT));
    flag_address(p, "listen-http", "127.0.0.1", member_port(m, PORT_STORE_HTTP));
    FLAG(p, "data", "%s/data/%s/store", c->directory, m->name);
    flag_file(p, "ca", c, "store-ca.crt");
    flags_identity(p, "", c, "store-", m->name);
    FLAG(p, "name", "%s", plan_title(c, m));
    FLAG(p, "peer-name", "keelson:store-members");
    /* The clients are the API servers, the administrator's rsctl, and a witness during CA rotation. */
    FLAG(p, "roles",
         "o:keelson:store-members=member,o:keelson:store-members=readwrite:" ROTATION_KEYS
         ",o:keelson:store-clients=readwrite,o:keelson:store-clients=maintenance%s%s",
         c->local.store_roles[0] == '\0' ? "" : ",", c->local.store_roles);
    if (c->exists && c->host.stores[0] == '\0')
        arg(p, "--existing");
    if (m->kind == MEMBER_WITNESS)
        arg(p, "--witness");
    if (c->local.inherited != NULL) /* the data is deleted with the cluster, and is often in memory */
        extra_arguments(p, m, "--unsafe-no-fsync " KEELSON_SMALL_STORE);
    /* The API server caches the data, a backup's check loads the state again, and the masters of a local cluster share
     * their host. */
    variable(p, "KEELSON_STORE_MEMORY_PERCENT=%u", 33 / MAX(c->masters, 1u));
    if (c->installed || c->kept)
        variable(p, "KEELSON_STORE_AWAIT_ARCHIVER=true");
}

static void apiserver_variables(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    char of_host[64] = "";
    if (c->installed)
        (void)snprintf(of_host, sizeof of_host, ",balance=127.0.0.1:%d,keeper=127.0.0.1:%d", PORT_BALANCE_HEALTH,
                       PORT_KEEPER_HEALTH);
    variable(p, "KEELSON_COMPONENT_METRICS=store=127.0.0.1:%u,controllers=127.0.0.1:%u,scheduler=127.0.0.1:%u%s",
             member_port(m, PORT_STORE_HTTP), member_port(m, PORT_CONTROLLERS), member_port(m, PORT_SCHEDULER),
             of_host);
    if (plan_tunnels_to_pods(c))
        variable(p, "KEELSON_TUNNEL_TO_PODS=true");
    variable(p, "KEELSON_REQUESTHEADER_UID_HEADERS=X-Remote-Uid");
    /* All members share this machine's cores. The processes of an ephemeral cluster could not share its socket. */
    if (!c->installed && (c->local.inherited != NULL || getenv("KEELSON_APISERVER_PROCESSES") == NULL))
        variable(p, "KEELSON_APISERVER_PROCESSES=1");
    variable(p, "KEELSON_ARCHIVE_DIR=" KEELSON_ARCHIVE_DIR, c->directory);
    variable(p, "KEELSON_ARCHIVE_KEY_FILE=" KEELSON_ARCHIVE_KEY_FILE, c->directory);
    if (c->local.is_copy)
        variable(p, "KEELSON_APISERVER_ISOLATED=true");
    if (c->pod_toleration[0] != '\0')
        variable(p, "KEELSON_POD_TOLERATION_SECONDS=%lld", (long long)duration_parse_s(c->pod_toleration, UINT32_MAX));
    proxy_exceptions(p, c);
}

/* The front proxy has its own CA, as in Kubernetes, because a certificate from that CA may claim to be any user. */
static void plan_apiserver(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    flag_address(p, "listen", m->address, member_port(m, PORT_API));
    flag_address(p, "advertise", m->address, member_port(m, PORT_API));
    flag_address(p, "store", m->address, member_port(m, PORT_CLIENT));
    flag_file(p, "store-ca", c, "store-ca.crt");
    flags_identity(p, "store-", c, "store-client", "");
    flags_identity(p, "tls-", c, "apiserver-", m->name);
    flag_file(p, "client-ca", c, "ca.crt");
    flag_file(p, "service-account-key-file", c, "service-account.key");
    flag_file(p, "kubelet-ca", c, "ca.crt");
    flags_identity(p, "kubelet-", c, "apiserver-kubelet-client", "");
    flag_file(p, "proxy-client-cert-file", c, "front-proxy-client.crt");
    flag_file(p, "proxy-client-key-file", c, "front-proxy-client.key");
    flag_file(p, "requestheader-client-ca-file", c, "front-proxy-ca.crt");
    arg(p, "--requestheader-username-headers=X-Remote-User");
    arg(p, "--requestheader-group-headers=X-Remote-Group");
    arg(p, "--requestheader-extra-headers-prefix=X-Remote-Extra-");
    if (plan_has_family(c, IP_V6) || c->service_cidr[0] != '\0')
        flag_ranges(p, "service-cluster-ip-range", c, RANGE_SERVICES);
    if (c->domain[0] != '\0' && !list_has_flag(c->apiserver_arguments, "service-account-issuer"))
        arg(p, "--service-account-issuer=https://kubernetes.default.svc.%s", c->domain);
    if (c->installed) {
        arg(p, "--enable-bootstrap-token-auth");
        FLAG(p, "shutdown-delay-duration", "500ms"); /* two health checks of every host's load balancer */
    }
    if (c->local.is_copy) /* no webhook could be reached, and most would refuse every write */
        arg(p, "--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook");

    SCOPED(buf_release) struct buf generated = {};
    plan_encryption_arguments(c, &generated);
    plan_audit_arguments(c, &generated);
    extra_arguments(p, m, generated.size > 0 ? generated.data : "");
    apiserver_variables(c, m, p);
}

static void plan_client(const struct cluster *c, const struct member *m, struct process_plan *p, const char *user,
                        enum port health)
{
    char own[80];
    plan_api_address(m, own, sizeof own);
    flags_client(p, c, user, "");
    flag_address(p, "listen-http", "127.0.0.1", member_port(m, health));
    FLAG(p, "identity", "%s", plan_title(c, m));
    if (c->installed)
        variable(p, "KEELSON_OWN_APISERVER=https://%s", own);
}

static void plan_controllers(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    plan_client(c, m, p, "controller-manager", PORT_CONTROLLERS);
    flag_file(p, "cluster-signing-cert-file", c, "ca.crt");
    flag_file(p, "cluster-signing-key-file", c, "ca.key");
    if (c->local.balances && c->local.networked) /* above the last node's address */
        FLAG(p, "load-balancer-addresses",
             c->ipv6 ? "fd00:172:30:%u::1:0-fd00:172:30:%u::1:ff" : "172.30.%u.180-172.30.%u.250", c->local.subnet,
             c->local.subnet);
    if (c->installed) {
        FLAG(p, "cluster-signing-duration", "%us",
             c->certificate_s); /* nodes request certificates without a duration */
        arg(p, "--allocate-node-cidrs");
        flag_ranges(p, "cluster-cidr", c, RANGE_PODS);
    }
    if (c->host.trial && plan_has_address_pool(c))
        arg(p, "--load-balancer-unannounced");
}

static void plan_scheduler(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    plan_client(c, m, p, "scheduler", PORT_SCHEDULER);
}

static void node_of_host(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    FLAG(p, "node-ip", "%s", m->address);
    FLAG(p, "pod-cidr", "%s", c->host.pod_cidr);
    arg(p, "--request-pod-cidr");
    if (strcmp(c->pod_network, "none") == 0)
        FLAG(p, "cni-conf-dir", "/etc/cni/net.d");
    else if (strcmp(c->pod_network, "routes") != 0) /* reserved now, because a host in another subnet may join later */
        FLAG(p, "tunnel-bytes", "%d", (strcmp(c->pod_network, "wireguard") == 0 ? 60 : 50) + (c->ipv6 ? 20 : 0));
}

static void node_of_local_cluster(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    const bool both = c->dual_stack;
    char address6[64], pods6[64];
    plan_address6(c, m, address6, sizeof address6);
    plan_pods6(m, pods6, sizeof pods6);
    FLAG(p, "node-ip", "%s%s%s", m->address, both ? "," : "", both ? address6 : "");
    if (c->ipv6)
        FLAG(p, "pod-cidr", "%s", pods6);
    else
        FLAG(p, "pod-cidr", "10.244.%u.0/24%s%s", plan_pod_subnet(m), both ? "," : "", both ? pods6 : "");
    if (m->kind == MEMBER_MASTER)
        FLAG(p, "register-with-taints", KEELSON_MASTER_ROLE ":NoSchedule");
    variable(p, "KEELSON_SHARED_DISK=true");
}

static void plan_nodeagent(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    char cgroup[64], netproxy[80];
    plan_cgroup(c, m, cgroup, sizeof cgroup);
    ip_host_port(slice_str(m->address), 10256, netproxy, sizeof netproxy);
    FLAG(p, "name", "%s", plan_title(c, m));
    flags_client(p, c, m->name, "");
    flag_address(p, "listen", m->address, 10250);
    flags_identity(p, "server-", c, "kubelet-", m->name);
    FLAG(p, "root", "%s/data/%s", c->directory, m->name);
    (c->installed ? node_of_host : node_of_local_cluster)(c, m, p);
    FLAG(p, "images", "%s", c->images);
    FLAG(p, "cgroup-root", "%s", cgroup);
    FLAG(p, "cluster-dns", "%s", plan_service_address(c, SERVICE_DNS, (char[IP_TEXT_MAX]){}));
    if (c->mirrors[0] != '\0' || c->insecure_registries[0] != '\0')
        arg(p, "--registries-conf=" KEELSON_REGISTRIES_FILE, c->directory);
    proxy_exceptions(p, c);
    variable(p, "KEELSON_NETPROXY_ADDRESS=%s", netproxy);
}

/* Until it has a certificate of its own (install/identities.h), it uses that of another process. */
static void plan_netproxy(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    const bool routes_only = plan_routes_only(c);
    if (c->own_identities)
        flags_client(p, c, c->installed ? "netproxy" : "netproxy-", c->installed ? "" : m->name);
    else
        flags_client(p, c, routes_only ? "controller-manager" : c->installed ? "node" : "kube-proxy", "");
    flag_address(p, "listen-http", m->address, 10256);
    FLAG(p, routes_only ? "master-ip" : "node-ip", "%s", m->address);
    flag_ranges(p, "cluster-cidr", c, RANGE_PODS);
    if (!routes_only) {
        FLAG(p, "node-name", "%s", plan_title(c, m));
        FLAG(p, "dns-address", "%s", plan_service_address(c, SERVICE_DNS, (char[IP_TEXT_MAX]){}));
    }

    if (!c->installed) { /* it has routes only between its own members, and no ConfigMap of network_parts.h */
        arg(p, "--masquerade-pods");
        variable(p, "KEELSON_POLICIES_COVER_NODE=%s", c->policies_spare_node ? "false" : "true");
    } else if (strcmp(c->pod_network, "none") != 0) {
        FLAG(p, "pod-network", "%s", c->pod_network);
    }
}

static void plan_ingress(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    FLAG(p, "node-name", "%s", plan_title(c, m));
    flags_client(p, c, !c->installed || c->own_identities ? "ingress" : "node", "");
    flag_address(p, "listen-http", m->address, 10254);
    FLAG(p, "state", "%s/data/%s/ingress", c->directory, m->name);
    if (c->ipv6)
        FLAG(p, "address", "::");
    if (c->installed)
        FLAG(p, "node-selector", INGRESS_NODE_LABEL);
}

/* A master also listens on addresses that it may get later. */
static void flag_listeners(struct process_plan *p, const struct cluster *c, const struct member *m)
{
    const char *const further[] = {c->virtual_address, c->listen_addresses};
    SCOPED(buf_release) struct buf all = {0}, host = {0};
    char address[80];
    plan_api_address(m, address, sizeof address);
    buf_append_str(&all, address);

    for (size_t i = 0; cluster_has_master(c) && i < ARRAY_LEN(further); i++)
        for (struct slice rest = slice_str(further[i]); list_next(&rest, &host);) {
            ip_host_port(buf_slice(&host), member_port(m, PORT_API), address, sizeof address);
            if (strcmp(host.data, c->members[0].address) != 0) /* the API server has that one */
                buf_printf(&all, ",%s", address);
        }

    FLAG(p, "listen", "%s", all.data);
}

static void plan_balance(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    const bool is_node = !cluster_has_master(c);
    arg(p, "balance");
    flag_listeners(p, c, m);
    if (c->installed) {
        FLAG(p, "targets", "%s", c->host.apiservers);
        FLAG(p, "learned", "%s/apiservers", c->directory);
    } else {
        flag_list(p, "targets", c, PORT_API, false, "");
        FLAG(p, "resting", KEELSON_DRAINING_FILE, c->directory);
    }
    flag_file(p, "ca", c, "ca.crt");
    flags_identity(p, "", c, is_node && !c->own_identities ? "node" : "balance", "");
    if (is_node)
        variable(p, "KEELSON_BALANCE_ONE_MASTER=true");
}

static void plan_supervisor(const struct cluster *c, UNUSED const struct member *m, struct process_plan *p)
{
    arg(p, "keep");
    FLAG(p, "dir", "%s", c->directory);
}

/* Forwards the members' queries to the servers of the machine's resolv.conf (cluster/uplink.c). */
static void plan_dns_relay(const struct member *m, struct process_plan *p)
{
    *p = (struct process_plan){.name = "dns-relay"};
    extra_arguments(p, m,
                    KEELSON_DNSMASQ " --keep-in-foreground --conf-file=/dev/null --pid-file= --log-facility=- "
                                    "--no-hosts --bind-interfaces --cache-size=0");
    arg(p, "--listen-address=%s", m->address);
    arg(p, "--port=%d", KEELSON_DNS_RELAY_PORT);
}

/* A node simulates itself. The master of an ephemeral cluster simulates all nodes. */
static void plan_simulated_nodes(const struct cluster *c, const struct member *m, struct process_plan *p)
{
    const bool is_node = m->kind == MEMBER_NODE;
    arg(p, "--hollow=%u", is_node ? 1 : c->local.simulated);
    arg(p, "--name=%s", is_node ? "node" : KEELSON_SIMULATED_PREFIX);
    if (is_node)
        arg(p, "--first-number=%u", m->number);
    if (c->local.is_copy)
        arg(p, "--adopt=%s/" KEELSON_ADOPTED_FILE, c->directory);
    flags_client(p, c, "admin", "");
    flag_address(p, "listen-http", "127.0.0.1", 0);
}

static struct process_plan
plan_one(const struct cluster *c, const struct member *m, const char *name, const char *program,
         void (*add_arguments)(const struct cluster *, const struct member *, struct process_plan *))
{
    struct process_plan p = {.name = name};
    arg(&p, "%s/%s", c->programs, program);
    add_arguments(c, m, &p);
    pass_settings(&p, c, m);
    return p;
}

size_t plan_master(const struct cluster *c, const struct member *m, struct process_plan ret[KEELSON_PROCESSES_MAX])
{
    size_t n = 0;
    ret[n++] = plan_one(c, m, "raftstore", "raftstore", plan_raftstore);
    ret[n++] = plan_one(c, m, "apiserver", "apiserver", plan_apiserver);
    ret[n++] = plan_one(c, m, "controllers", "controllers", plan_controllers);
    ret[n++] = plan_one(c, m, "scheduler", "scheduler", plan_scheduler);
    return n;
}

size_t plan_processes(const struct cluster *c, const struct member *m, struct process_plan ret[KEELSON_PROCESSES_MAX])
{
    size_t n = 0;
    if (m->kind == MEMBER_NODE && plan_simulates_nodes(c)) {
        ret[n++] = plan_one(c, m, "simulator", "nodeagent", plan_simulated_nodes);
    } else if (plan_has_node(c, m)) {
        ret[n++] = plan_one(c, m, "nodeagent", "nodeagent", plan_nodeagent);
        ret[n++] = plan_one(c, m, "netproxy", "netproxy", plan_netproxy);
        if (c->ingress && m->kind == MEMBER_NODE)
            ret[n++] = plan_one(c, m, "ingress", "ingress", plan_ingress);
    } else if (m->kind == MEMBER_BALANCE) {
        if (!c->host.witness)
            ret[n++] = plan_one(c, m, "balance", "keelson", plan_balance);
        if (c->local.dns_relay)
            plan_dns_relay(m, &ret[n++]);
        if (c->kept || c->installed) /* the supervisor also renews certificates */
            ret[n++] = plan_one(c, m, "keeper", "keelson", plan_supervisor);
    } else if (m->kind == MEMBER_WITNESS) {
        ret[n++] = plan_one(c, m, "raftstore", "raftstore", plan_raftstore);
    } else {
        n = plan_master(c, m, ret);
        if (c->local.simulated > 0 || c->local.is_copy)
            ret[n++] = plan_one(c, m, "simulator", "nodeagent", plan_simulated_nodes);
        if (plan_routes_only(c))
            ret[n++] = plan_one(c, m, "netproxy", "netproxy", plan_netproxy);
    }
    return n;
}

void plan_release(struct process_plan *p)
{
    for (size_t i = 0; i < p->argc; i++)
        mem_free(p->argv[i]);
    for (size_t i = 0; i < p->variable_count; i++)
        mem_free(p->variables[i]);
    p->argc = p->variable_count = 0;
}

struct process_iterator plan_iterate(const struct cluster *c, const struct member *m)
{
    return (struct process_iterator){
        .c = c, .next_member = m != NULL ? m : c->members, .end = m != NULL ? m + 1 : c->members + c->member_count};
}

bool plan_next(struct process_iterator *i)
{
    while (i->at == i->count && i->next_member < i->end) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        i->member = i->next_member++;
        i->at = 0;
        i->count = plan_processes(i->c, i->member, plans);
        for (size_t j = 0; j < i->count; j++) {
            i->names[j] = plans[j].name;
            plan_release(&plans[j]);
        }
    }
    i->name = i->at < i->count ? i->names[i->at++] : NULL;
    return i->name != NULL;
}

/* --- files --- */

static void put_base64(struct buf *out, const char *key, struct slice bytes)
{
    buf_printf(out, "    %s: ", key);
    base64_append(out, bytes);
    buf_append_char(out, '\n');
}

void plan_ca_line(struct slice ca, struct buf *out) { put_base64(out, "certificate-authority-data", ca); }

void plan_kubeconfig(const struct kubeconfig *k, struct buf *out)
{
    buf_printf(out,
               "apiVersion: v1\nkind: Config\ncurrent-context: keelson\nclusters:\n- name: keelson\n  cluster:\n"
               "    server: https://%s\n",
               k->endpoint);
    plan_ca_line(k->ca, out);
    buf_printf(out, "users:\n- name: \"%s\"\n  user:\n", k->user);
    put_base64(out, "client-certificate-data", k->certificate);
    put_base64(out, "client-key-data", k->key);
    buf_printf(out, "contexts:\n- name: keelson\n  context:\n    cluster: keelson\n    user: \"%s\"\n", k->user);
}

void plan_rsctl_env(const struct cluster *c, struct buf *out)
{
    buf_append_str(out, "export RSCTL_ENDPOINTS=");
    masters_list(c, PORT_CLIENT, false, "", out);
    buf_printf(out,
               "\nexport RSCTL_CACERT='%s/pki/store-ca.crt'\nexport RSCTL_CERT='%s/pki/store-client.crt'\n"
               "export RSCTL_KEY='%s/pki/store-client.key'\n",
               c->directory, c->directory, c->directory);
    buf_printf(out, "export RSCTL_ARCHIVE='" KEELSON_ARCHIVE_DIR "'\nexport RSCTL_BACKUP_KEY='%s/backup.key'\n",
               c->directory, c->directory);
    const struct slice own_keys = list_flag_value(c->apiserver_arguments, "encryption-provider-config");
    if (c->has_encryption_key)
        buf_printf(out, "export RSCTL_ENCRYPTION_CONFIG='" KEELSON_ENCRYPTION_FILE "'\n", c->directory);
    else if (own_keys.size > 0 && slice_find(own_keys, '\'') == own_keys.size)
        buf_printf(out, "export RSCTL_ENCRYPTION_CONFIG='%.*s'\n", SLICE_ARGS(own_keys));
    buf_printf(out, "case \":$PATH:\" in *':%s:'*) ;; *) export PATH=\"$PATH\":'%s' ;; esac\n", c->programs,
               c->programs);
}
