/* The table of settings, their rules and their text and JSON forms; see settings.h. */
#include "common/base.h"
#include "tools/keelson/settings/settings.h"

#include <ctype.h>
#include <stdio.h>

#include "common/duration.h"
#include "common/kube/names.h"
#include "common/kube/node_labels.h"
#include "common/kube/node_ports.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* --- lists --- */

bool list_next(struct slice *rest, struct buf *item)
{
    struct slice word = {0};
    while (word.size == 0 && rest->size > 0)
        word = slice_cut(rest, ' ');
    buf_reset(item);
    for (size_t i = 0; i < word.size; i++)
        buf_append_char(item, (char)(word.data[i] == '\t' ? ' ' : word.data[i]));
    return word.size > 0;
}

void list_append(struct buf *list, struct slice item)
{
    if (list->size > 0)
        buf_append_char(list, ' ');
    for (size_t i = 0; i < item.size; i++)
        buf_append_char(list, (char)(item.data[i] == ' ' ? '\t' : item.data[i]));
}

bool list_has(const char *list, struct slice item)
{
    SCOPED(buf_release) struct buf one = {0};
    bool has = false;
    for (struct slice rest = slice_str(list); !has && list_next(&rest, &one);)
        has = slice_equal(buf_slice(&one), item);
    return has;
}

struct slice list_flag_value(const char *arguments, const char *name)
{
    struct slice found = {0};
    for (struct slice rest = slice_str(arguments); rest.size > 0;) {
        const size_t dashes = strspn(rest.data, "-");
        struct slice value = slice_from(slice_cut(&rest, ' '), dashes), following = rest;
        if (dashes == 0 || !slice_is(slice_cut(&value, '='), name))
            continue;

        if (value.data == NULL)
            value = slice_cut(&following, ' ');
        found = value.data == NULL ? SLICE("") : value;
    }
    return found;
}

bool list_has_flag(const char *arguments, const char *name) { return list_flag_value(arguments, name).data != NULL; }

void list_join(const char *list, const char *separator, struct buf *out)
{
    SCOPED(buf_release) struct buf item = {0};
    const char *before = "";
    for (struct slice rest = slice_str(list); list_next(&rest, &item); before = separator)
        buf_printf(out, "%s%s", before, item.data);
}

/* --- rules --- */

static bool consists_of(struct slice text, const char *characters)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '\0' || strchr(characters, text.data[i]) == NULL)
            return false;
    return text.size > 0;
}

static bool is_special_range(const struct ip_range *range)
{
    static const char *const special[] = {"0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3",
                                          "::/16",     "fe80::/10",   "ff00::/8"};
    struct ip_range one;
    for (size_t i = 0; i < ARRAY_LEN(special); i++)
        if (ip_network_read(slice_str(special[i]), &one) && ranges_overlap(&one, range))
            return true;
    return false;
}

/* `bits` has the shortest and the longest prefix of each IP family. */
static bool are_ranges(struct slice text, const unsigned bits[IP_FAMILIES][2])
{
    uint8_t size_before = 0;
    while (text.size > 0) {
        const struct slice one = slice_trim(slice_cut(&text, ','));
        struct ip_range range;
        struct ip first;
        if (!ip_network_read(one, &range) || !ip_read(slice_of(one.data, slice_find(one, '/')), &first))
            return false;
        const unsigned *limits = bits[ip_family(&first)], prefix = ip_network_bits(&range);
        if (ip_order(&first, &range.first) != 0 || first.size <= size_before || prefix < limits[0] ||
            prefix > limits[1] || is_special_range(&range))
            return false;
        size_before = first.size;
    }
    return true;
}

/* Each node gets a /24 and a /64, and the controllers number at most 65 536 nodes. */
static bool are_pod_ranges(struct slice text) { return are_ranges(text, (const unsigned[][2]){{8, 24}, {48, 64}}); }

/* The apiserver allocates from at most a million addresses, and DNS needs the tenth. */
static bool are_service_ranges(struct slice text)
{
    return are_ranges(text, (const unsigned[][2]){{12, 28}, {108, 124}});
}

static bool is_domain(struct slice text) { return text.size == 0 || name_check_subdomain(text, NULL) == 0; }

static bool is_dns_name(struct slice text)
{
    SCOPED_TEXT char *lower = mem_slice_dup(text);
    for (size_t i = 0; i < text.size; i++)
        lower[i] = (char)tolower((unsigned char)lower[i]);
    return is_domain(slice_of(lower, text.size));
}

static bool is_address(struct slice text)
{
    struct ip address;
    return ip_read(text, &address);
}

static bool is_virtual_address(struct slice text)
{
    struct ip address;
    return text.size == 0 || ip_read(text, &address);
}

static bool is_host_name(struct slice text) { return text.size > 0 && is_dns_name(text); }

static bool is_certificate_name(struct slice text)
{
    if (is_address(text))
        return true;
    if (consists_of(text, "0123456789.")) /* a mistyped address */
        return false;
    return is_host_name(slice_has_prefix(text, SLICE("*.")) ? slice_from(text, 2) : text);
}

static bool is_port_range(struct slice text)
{
    return text.size == 0 || node_ports_read(text, &(struct node_ports){0});
}
static bool is_path(struct slice text) { return text.size > 0; }
static bool is_pod_network(struct slice text) { return list_has("auto routes vxlan wireguard none", text); }

static bool is_audit_level(struct slice text)
{
    return text.size == 0 || list_has("None Metadata Request RequestResponse", text);
}

/* -1: it is no duration. */
static int64_t seconds_of(struct slice text)
{
    SCOPED_TEXT char *copy = mem_slice_dup(text);
    return text.size == 0 ? -1 : duration_parse_s(copy, UINT32_MAX);
}

static bool is_certificate_time(struct slice text)
{
    const int64_t s = seconds_of(text);
    return s >= CERTIFICATE_S_MIN && s <= (int64_t)CERTIFICATE_S_MAX;
}

static bool is_backup_time(struct slice text)
{
    const int64_t s = seconds_of(text);
    return s == 0 || (s >= BACKUP_S_MIN && s <= (int64_t)BACKUP_S_MAX);
}

/* Nodes report every ten seconds, so this leaves time for a retry. */
static bool is_node_grace(struct slice text)
{
    return text.size == 0 || (seconds_of(text) >= 15 && seconds_of(text) <= 86400);
}

static bool is_duration(struct slice text) { return text.size == 0 || seconds_of(text) >= 0; }

static bool is_backup_command(struct slice text)
{
    return text.size == 0 || memmem(text.data, text.size, "{}", 2) != NULL;
}

static struct slice text_of(const struct setting *s, const struct cluster *c)
{
    const char *text = setting_field(s, c);
    return slice_str(text[0] == '\0' && s->fallback != NULL ? s->fallback : text);
}

static int64_t bytes_of(struct slice text)
{
    struct quantity q;
    return quantity_parse(text, &q, NULL) == 0 ? quantity_value(q) : -1;
}

static bool is_archive_keep(struct slice text) { return text.size == 0 || is_backup_time(text); }

static bool is_archive_every(struct slice text)
{
    return text.size == 0 || (seconds_of(text) >= 1 && seconds_of(text) <= 120);
}

static bool is_archive_size(struct slice text) { return text.size == 0 || bytes_of(text) >= 1024 * 1024; }

struct archive_settings archive_settings_of(const struct cluster *c)
{
    return (struct archive_settings){.keep_s = seconds_of(text_of(setting_find("archive.keep"), c)),
                                     .every_s = seconds_of(text_of(setting_find("archive.every"), c)),
                                     .bytes_max = (uint64_t)bytes_of(text_of(setting_find("archive.size"), c))};
}

/* The words of YAML 1.1. */
bool setting_is_true(struct slice text) { return list_has("true True TRUE yes Yes YES on On ON", text); }

static bool is_bool(struct slice text)
{
    return setting_is_true(text) || list_has("false False FALSE no No NO off Off OFF", text);
}

static bool is_label(struct slice value)
{
    const struct slice key = slice_cut(&value, '=');
    return value.data != NULL && name_check_qualified(key, NULL) == 0 && name_check_label_value(value, NULL) == 0 &&
           node_may_set_label(key);
}

static bool is_taint(struct slice effect)
{
    struct slice value = slice_cut(&effect, ':');
    const struct slice key = slice_cut(&value, '=');
    return name_check_qualified(key, NULL) == 0 && (value.size == 0 || name_check_label_value(value, NULL) == 0) &&
           list_has("NoSchedule PreferNoSchedule NoExecute", effect);
}

static bool is_runtime_handler(struct slice program)
{
    return name_check_label(slice_cut(&program, '='), NULL) == 0 && program.size > 0 &&
           slice_find(program, ',') == program.size &&
           (program.data[0] == '/' || slice_find(program, '/') == program.size);
}

static bool is_handler_name(struct slice text) { return text.size == 0 || name_check_label(text, NULL) == 0; }

static bool is_registry(struct slice text)
{
    return consists_of(text, ALPHANUMERIC ".-_:/[]") && text.data[0] != '/' &&
           memmem(text.data, text.size, "//", 2) == NULL && text.data[text.size - 1] != '/';
}

struct slice mirror_location(struct slice url)
{
    if (!slice_has_prefix(url, SLICE("http://")) && !slice_has_prefix(url, SLICE("https://")))
        return (struct slice){0};
    url = slice_from(url, slice_find(url, '/') + 2);
    url.size -= url.size > 0 && url.data[url.size - 1] == '/';
    return url;
}

static bool is_mirror(struct slice url)
{
    const struct slice registry = slice_cut(&url, '=');
    return is_registry(registry) && is_registry(mirror_location(url));
}

static bool is_proxy(struct slice text)
{
    return text.size == 0 || consists_of(mirror_location(text), ALPHANUMERIC ".-_~:[]@%!$&'()*+,;=");
}

static bool is_proxy_exception(struct slice text) { return consists_of(text, ALPHANUMERIC ".-_:/[]*"); }

/* --- values that a field does not hold as they are --- */

static void pod_ranges(const struct cluster *c, struct buf *out)
{
    char text[RANGES_TEXT_MAX];
    buf_append_str(out, plan_ranges(c, RANGE_PODS, text));
}

static void service_ranges(const struct cluster *c, struct buf *out)
{
    char text[RANGES_TEXT_MAX];
    buf_append_str(out, plan_ranges(c, RANGE_SERVICES, text));
}

void api_names(const struct cluster *c, struct buf *out)
{
    buf_printf(out, "%s", c->certificate_names);
    if (c->virtual_address[0] != '\0')
        list_append(out, slice_str(c->virtual_address));
    if (c->public_name[0] != '\0')
        list_append(out, slice_str(c->public_name));
}

bool audit_is_on(const struct cluster *c) { return c->audit[0] != '\0' && strcmp(c->audit, "None") != 0; }

static void runs_pods(const struct cluster *c, struct buf *out)
{
    buf_append_str(out, c->nodes > 0 ? "true" : "false");
}

/* --- the table --- */

#define FIELD(name) .offset = offsetof(struct cluster, name), .size = sizeof((struct cluster *)NULL)->name
#define PASSED(processes, as) .restarts = (processes), .readers = (processes), .passed_as = (as)
#define ON_ALL (ON_MASTER | ON_NODE | ON_WITNESS)
#define ARGUMENTS(name, process, path, field, where, on)                                                               \
    {.key = "arguments." name,                                                                                         \
     .stored = (path),                                                                                                 \
     .type = SETTING_LIST,                                                                                             \
     .scope = (where),                                                                                                 \
     .roles = (on),                                                                                                    \
     .is_arguments = true,                                                                                             \
     .restarts = (process),                                                                                            \
     FIELD(field)}
#define PROXY(name, path, field, variables)                                                                            \
    {.key = "proxy." name,                                                                                             \
     .stored = "installed." path,                                                                                      \
     .scope = SCOPE_HOST,                                                                                              \
     .roles = ON_MASTER | ON_NODE,                                                                                     \
     PASSED("apiserver nodeagent", variables),                                                                         \
     FIELD(field),                                                                                                     \
     .is_valid = is_proxy,                                                                                             \
     .rule = "must be a URL such as http://proxy.example.com:3128"}
#define DISABLE(name, option, path, field, text)                                                                       \
    {.key = "disable." name,                                                                                           \
     .flag = "disable-" option,                                                                                        \
     .stored = "installed." path,                                                                                      \
     .roles = ON_MASTER,                                                                                               \
     SWITCH(field),                                                                                                    \
     .help = (text)}
#define SWITCH(field) .type = SETTING_BOOL, FIELD(field), .is_valid = is_bool, .rule = "must be true or false"
/* It is still stored, because 1.2.0 needs it after a rollback. */
#define ALWAYS_ON(reason)                                                                                              \
    .type = SETTING_BOOL, .roles = ON_MASTER, .is_on = true, .is_valid = setting_is_true,                              \
    .rule = "must be true, because " reason ": remove this setting"

/* The members of a group are adjacent. The arguments come last, so that they override what other rows pass. */
const struct setting settings[] = {
    {.key = "clusterCIDR",
     .flag = "cluster-cidr",
     .stored = "installed.clusterCIDR",
     .roles = ON_MASTER | ON_NODE,
     .fixed = true,
     FIELD(cluster_cidr),
     .is_valid = are_pod_ranges,
     .effective = pod_ranges,
     .rule = "must be a unicast network such as 10.244.0.0/16: IPv4 from /8 to /24, IPv6 from /48 to /64, or both in "
             "that order with a comma",
     .help = "range of the pods' addresses, or an IPv4 and an IPv6 range with a comma; default: 10.244.0.0/16"},
    {.key = "serviceCIDR",
     .flag = "service-cidr",
     .stored = "installed.serviceCIDR",
     .roles = ON_MASTER | ON_NODE,
     .fixed = true,
     FIELD(service_cidr),
     .is_valid = are_service_ranges,
     .effective = service_ranges,
     .rule = "must be a unicast network such as 10.96.0.0/16: IPv4 from /12 to /28, IPv6 from /108 to /124, or both "
             "in that order with a comma",
     .help = "range of the Services' addresses, or an IPv4 and an IPv6 range with a comma; default: 10.96.0.0/16"},
    {.key = "clusterDomain",
     .flag = "cluster-domain",
     .stored = "installed.clusterDomain",
     .roles = ON_MASTER | ON_NODE,
     .fixed = true,
     FIELD(domain),
     .is_valid = is_domain,
     .fallback = KEELSON_DOMAIN,
     .readers = "nodeagent netproxy",
     .passed_as = "--cluster-domain",
     .rule = "must be a DNS name in lower case, such as cluster.local",
     .help = "DNS domain of Services and pods; default: " KEELSON_DOMAIN},
    {.key = "dualStack",
     .flag = "dual-stack",
     .stored = "dualStack",
     .roles = ON_MASTER,
     .fixed = true,
     SWITCH(dual_stack),
     .help = "give Services and pods both IPv4 and IPv6 addresses"},
    {.key = "podNetwork",
     .flag = "pod-network",
     .stored = "installed.podNetwork",
     .roles = ON_MASTER | ON_NODE,
     .restarts = "netproxy nodeagent",
     FIELD(pod_network),
     .is_valid = is_pod_network,
     .rule = "must be auto, routes, vxlan, wireguard or none",
     .help = "how pods reach other hosts: auto (routes within a subnet, VXLAN otherwise), routes, vxlan, wireguard, or "
             "none (use /etc/cni/net.d); must be the same on all hosts"},
    {.key = "name",
     .flag = "name",
     .stored = "installed.publicName",
     .roles = ON_MASTER,
     FIELD(public_name),
     .is_valid = is_dns_name,
     .rule = "must be a DNS name such as k8s.example.com",
     .help = "DNS name that resolves to all masters"},
    {.key = "virtualAddress",
     .flag = "virtual-address",
     .stored = "installed.virtualAddress",
     .roles = ON_MASTER,
     .restarts = "balance",
     FIELD(virtual_address),
     .is_valid = is_virtual_address,
     .rule = "must be an IP address",
     .help = "unused IP address in the masters' subnet, which one healthy master holds at a time"},
    {.key = "certificateNames",
     .flag = "tls-san",
     .stored = "installed.certificateNames",
     .type = SETTING_LIST,
     .roles = ON_MASTER,
     FIELD(certificate_names),
     .is_valid = is_certificate_name,
     .rule = "must be a DNS name or an IP address, without a scheme or a port",
     .help = "further DNS name or IP address in the API's certificate; may be repeated"},
    {.key = "listenAddresses",
     .stored = "installed.listenAddresses",
     .type = SETTING_LIST,
     .roles = ON_MASTER,
     .restarts = "balance",
     FIELD(listen_addresses),
     .is_valid = is_address,
     .rule = "must be an IP address"},
    {.key = "certificatesValid",
     .flag = "certificates-valid",
     .stored = "installed.certificateSeconds",
     .type = SETTING_DURATION,
     .roles = ON_MASTER | ON_WITNESS,
     .restarts = "controllers",
     FIELD(certificate_s),
     .is_valid = is_certificate_time,
     .rule = "must be a duration from 1m to ten years, such as 90d or 2160h",
     .help = "validity of new certificates, which are renewed automatically after two thirds of it; default: 365d"},
    {.key = "encryptSecrets",
     .flag = "encrypt-secrets",
     .stored = "installed.encryptSecrets",
     .roles = ON_MASTER,
     .restarts = "apiserver",
     SWITCH(encrypt_secrets),
     .help = "encrypt Secrets in the store"},
    {.key = "audit",
     .flag = "audit",
     .stored = "installed.audit",
     .roles = ON_MASTER,
     .restarts = "apiserver",
     FIELD(audit),
     .is_valid = is_audit_level,
     .fallback = "None",
     .rule = "must be None, Metadata, Request or RequestResponse",
     .help = "level of the audit log: None, Metadata, Request or RequestResponse; default: None"},
    {.key = "strictRules", .stored = "installed.strictRules", ALWAYS_ON("every cluster enforces these rules")},
    {.key = "nodeLoadBalancer",
     .flag = "node-load-balancer",
     .stored = "installed.nodeLoadBalancer",
     .roles = ON_MASTER,
     SWITCH(node_load_balancer),
     .help = "without an address pool, serve LoadBalancer Services on the nodes' own addresses; default: true"},
    {.key = "policiesCoverNode",
     .stored = "policiesCoverNode",
     .roles = ON_MASTER,
     .is_on = true,
     SWITCH(policies_spare_node)},
    {.key = "defaultAppArmor",
     .stored = "defaultAppArmor",
     .roles = ON_MASTER | ON_NODE,
     PASSED("nodeagent", "KEELSON_APPARMOR_DEFAULT"),
     .is_on = true,
     SWITCH(no_default_apparmor)},
    {.key = "nodePortRange",
     .stored = "installed.nodePortRange",
     .roles = ON_MASTER,
     PASSED("apiserver", "KEELSON_NODE_PORT_RANGE"),
     FIELD(node_ports),
     .is_valid = is_port_range,
     .fallback = NODE_PORTS_DEFAULT,
     .rule = NODE_PORTS_RULE},
    {.key = "failover.nodeGrace",
     .stored = "installed.nodeGrace",
     .roles = ON_MASTER,
     PASSED("controllers", "KEELSON_NODE_GRACE_PERIOD"),
     FIELD(node_grace),
     .is_valid = is_node_grace,
     .fallback = "50s",
     .rule = "must be a duration from 15s to 1d"},
    {.key = "failover.podToleration",
     .stored = "installed.podToleration",
     .roles = ON_MASTER,
     .restarts = "apiserver",
     FIELD(pod_toleration),
     .is_valid = is_duration,
     .fallback = "5m",
     .rule = "must be a duration such as 30s or 5m"},
    {.key = "ingress.nginx", .stored = "installed.ingressNginx", .roles = ON_MASTER, SWITCH(ingress_nginx)},
    {.key = "ingress.gatewayAPI", .stored = "installed.gatewayAPI", .roles = ON_MASTER, SWITCH(gateway_api)},
    DISABLE("dns", "dns", "disableDNS", disable_dns, "leave the cluster DNS to another program, such as CoreDNS"),
    DISABLE("serviceProxy", "service-proxy", "disableServiceProxy", disable_service_proxy,
            "leave Services to another program, such as kube-proxy or Cilium"),
    DISABLE("networkPolicy", "network-policy", "disableNetworkPolicy", disable_network_policy,
            "leave NetworkPolicies to another program, such as Calico or Cilium"),
    {.key = "backup.every",
     .flag = "backup-every",
     .stored = "installed.backupSeconds",
     .type = SETTING_DURATION,
     .roles = ON_MASTER,
     FIELD(backup_s),
     .is_valid = is_backup_time,
     .rule = "must be a duration from 10s to one year, such as 6h or 1d, or 0s",
     .help = "interval between backups, such as 1h or 1d; 0s disables them; default: 6h"},
    {.key = "backup.command",
     .flag = "backup-command",
     .stored = "installed.backupCommand",
     .roles = ON_MASTER,
     FIELD(backup_command),
     .is_valid = is_backup_command,
     .rule = "must contain {} for the file name, as in 'rclone copy {} remote:'",
     .help = "command that copies each backup off the host, such as 'rclone copy {} remote:'; {} is replaced by the "
             "file"},
    {.key = "archive.keep",
     .stored = "archiveKeep",
     .roles = ON_MASTER,
     FIELD(archive_keep),
     .is_valid = is_archive_keep,
     .fallback = "7d",
     .rule = "must be a duration from 10s to one year, such as 7d, or 0s"},
    {.key = "archive.size",
     .stored = "archiveSize",
     .roles = ON_MASTER,
     FIELD(archive_size),
     .is_valid = is_archive_size,
     .fallback = "4Gi",
     .rule = "must be a quantity of at least 1Mi, such as 4Gi"},
    {.key = "archive.every",
     .stored = "archiveEvery",
     .roles = ON_MASTER,
     FIELD(archive_every),
     .is_valid = is_archive_every,
     .fallback = "30s",
     .rule = "must be a duration from 1s to 2m"},
    {.key = "archive.copy",
     .stored = "installed.archiveCopy",
     .roles = ON_MASTER,
     .is_on = true,
     SWITCH(no_archive_copy)},
    {.key = "archive.differences",
     .stored = "installed.archiveDifferences",
     .roles = ON_MASTER,
     .is_on = true,
     SWITCH(no_archive_differences)},
    {.key = "manifests.prune", .stored = "installed.pruneManifests", .roles = ON_MASTER, SWITCH(prune_manifests)},
    {.key = "manifests.confirmData",
     .stored = "installed.confirmPrunedData",
     ALWAYS_ON("every pruning needs a confirmation")},

    {.key = "dataDir",
     .flag = "dir",
     .scope = SCOPE_IDENTITY,
     .roles = ON_ALL,
     .fixed = true,
     FIELD(directory),
     .is_valid = is_path,
     .rule = "must be the path of a directory",
     .help = "state directory of this host; default: " KEELSON_STATE_DIR},
    {.key = "host",
     .flag = "host",
     .scope = SCOPE_IDENTITY,
     .roles = ON_ALL,
     .fixed = true,
     FIELD(host.name),
     .is_valid = is_host_name,
     .rule = "must be a valid Node name, of letters, digits, '-' and '.'",
     .help = "name of this host's Node; default: the hostname"},
    {.key = "address",
     .flag = "address",
     .scope = SCOPE_IDENTITY,
     .roles = ON_ALL,
     .fixed = true,
     FIELD(members[0].address),
     .is_valid = is_address,
     .rule = "must be an IP address of this host",
     .help = "IP address at which other hosts reach this host; keelson join moves an installed host to it"},
    {.key = "pods",
     .flag = "pods",
     .type = SETTING_BOOL,
     .scope = SCOPE_IDENTITY,
     .roles = ON_MASTER,
     .fixed = true,
     FIELD(nodes),
     .is_valid = is_bool,
     .effective = runs_pods,
     .rule = "must be true or false",
     .help = "also run pods on this master"},
    {.key = "node.labels",
     .flag = "node-label",
     .stored = "installed.nodeLabels",
     .type = SETTING_MAP,
     .scope = SCOPE_HOST,
     .roles = ON_NODE,
     .readers = "nodeagent", /* for a Node that was deleted */
     .passed_as = "--node-labels",
     FIELD(labels),
     .is_valid = is_label,
     .rule = "must be a label such as disk=ssd; of the domains kubernetes.io and k8s.io, a node may set only "
             "node.kubernetes.io/*, kubelet.kubernetes.io/* and its zone and region: set others with kubectl label",
     .help = "label of this host's Node, such as disk=ssd; may be repeated"},
    {.key = "node.taints",
     .flag = "node-taint",
     .stored = "installed.nodeTaints",
     .type = SETTING_LIST,
     .scope = SCOPE_HOST,
     .roles = ON_NODE,
     .readers = "nodeagent",
     .passed_as = "--register-with-taints",
     FIELD(taints),
     .is_valid = is_taint,
     .rule = "must be KEY=VALUE:EFFECT or KEY:EFFECT, with the effect NoSchedule, PreferNoSchedule or NoExecute",
     .help = "taint of this host's Node, such as gpu=true:NoSchedule; may be repeated"},
    {.key = "node.runtimeHandlers",
     .stored = "installed.runtimeHandlers",
     .type = SETTING_MAP,
     .scope = SCOPE_HOST,
     .roles = ON_NODE,
     PASSED("nodeagent", "--runtime-handlers"),
     FIELD(runtime_handlers),
     .is_valid = is_runtime_handler,
     .rule = "must be a DNS label with the name or absolute path of an OCI runtime without commas, such as fast: "
             "/opt/bin/crun"},
    {.key = "node.defaultRuntimeHandler",
     .stored = "installed.defaultRuntimeHandler",
     .scope = SCOPE_HOST,
     .roles = ON_NODE,
     PASSED("nodeagent", "KEELSON_DEFAULT_RUNTIME_HANDLER"),
     FIELD(default_runtime_handler),
     .is_valid = is_handler_name,
     .rule = "must be the name of a runtime handler, such as nvidia"},
    {.key = "registries.mirrors",
     .stored = "installed.registryMirrors",
     .type = SETTING_MULTIMAP,
     .scope = SCOPE_HOST,
     .roles = ON_NODE,
     .restarts = "nodeagent",
     FIELD(mirrors),
     .is_valid = is_mirror,
     .rule = "must be a registry with the URLs of its mirrors, such as docker.io: [https://mirror.example.com]"},
    {.key = "registries.insecure",
     .stored = "installed.insecureRegistries",
     .type = SETTING_LIST,
     .scope = SCOPE_HOST,
     .roles = ON_NODE,
     .restarts = "nodeagent",
     FIELD(insecure_registries),
     .is_valid = is_registry,
     .rule = "must be HOST or HOST:PORT, without a scheme"},
    PROXY("http", "httpProxy", http_proxy, "http_proxy HTTP_PROXY"),
    PROXY("https", "httpsProxy", https_proxy, "https_proxy HTTPS_PROXY"),
    {.key = "proxy.except",
     .stored = "installed.noProxy",
     .type = SETTING_LIST,
     .scope = SCOPE_HOST,
     .roles = ON_MASTER | ON_NODE,
     .restarts = "apiserver nodeagent",
     FIELD(no_proxy),
     .is_valid = is_proxy_exception,
     .rule = "must be one host name, domain, address or network, such as .example.com or 10.0.0.0/8"},

    ARGUMENTS("apiserver", "apiserver", "apiserverArguments", apiserver_arguments, SCOPE_CLUSTER, ON_MASTER),
    ARGUMENTS("controllers", "controllers", "installed.controllersArguments", controllers_arguments, SCOPE_CLUSTER,
              ON_MASTER),
    ARGUMENTS("scheduler", "scheduler", "installed.schedulerArguments", scheduler_arguments, SCOPE_CLUSTER, ON_MASTER),
    ARGUMENTS("store", "raftstore", "storeArguments", store_arguments, SCOPE_HOST, ON_MASTER | ON_WITNESS),
    ARGUMENTS("nodeagent", "nodeagent", "installed.nodeagentArguments", nodeagent_arguments, SCOPE_HOST, ON_NODE),
    ARGUMENTS("netproxy", "netproxy", "installed.netproxyArguments", netproxy_arguments, SCOPE_HOST,
              ON_MASTER | ON_NODE),
    ARGUMENTS("ingress", "ingress", "ingressArguments", ingress_arguments, SCOPE_HOST, ON_NODE),
    {0},
};
_Static_assert(ARRAY_LEN(settings) <= SETTINGS_MAX, "struct config has a value for each setting");

const struct setting *setting_find(const char *key)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (strcmp(s->key, key) == 0)
            return s;
    return NULL;
}

unsigned host_roles(const struct cluster *c)
{
    return (cluster_has_master(c) ? ON_MASTER : 0u) | (c->nodes > 0 ? ON_NODE : 0u) |
           (c->host.witness ? ON_WITNESS : 0u);
}

/* --- text --- */

int setting_check_item(const struct setting *s, struct slice item, struct err *reterr)
{
    for (size_t i = 0; i < item.size; i++)
        if (item.data[i] == '\0' || (setting_is_list(s) && iscntrl((unsigned char)item.data[i])))
            return err_set(reterr, ERR_BAD_REQUEST, "must not contain tabs, line breaks or other control characters");
    if (setting_is_list(s) && item.size == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "must not be empty");
    return s->is_valid == NULL || s->is_valid(item) ? 0 : err_set(reterr, ERR_BAD_REQUEST, "%s", s->rule);
}

int setting_check_size(const struct setting *s, struct slice text, struct err *reterr)
{
    if (s->type == SETTING_BOOL || s->type == SETTING_DURATION || text.size < s->size)
        return 0;
    return err_set(reterr, ERR_BAD_REQUEST, "must have at most %zu bytes, but has %zu", s->size - 1, text.size);
}

int setting_check(const struct setting *s, struct slice text, struct err *reterr)
{
    SCOPED(buf_release) struct buf item = {0};
    size_t count = 0;
    int rv = setting_is_list(s) ? 0 : setting_check_item(s, text, reterr);
    for (struct slice rest = text; rv == 0 && setting_is_list(s) && list_next(&rest, &item);)
        rv = ++count > LIST_ITEMS_MAX ? err_set(reterr, ERR_BAD_REQUEST, "must have at most %d items", LIST_ITEMS_MAX)
                                      : setting_check_item(s, buf_slice(&item), reterr);
    return rv == 0 ? setting_check_size(s, text, reterr) : rv;
}

void setting_set(const struct setting *s, struct cluster *c, struct slice text)
{
    if (s->size == 0)
        return;

    if (s->offset == offsetof(struct cluster, nodes)) {
        c->nodes = setting_is_true(text);
    } else if (s->type == SETTING_BOOL) {
        *(bool *)setting_field(s, c) = setting_is_true(text) != s->is_on;
    } else if (s->type == SETTING_DURATION) {
        *(unsigned *)setting_field(s, c) = (unsigned)seconds_of(text);
    } else {
        ASSERT(text.size < s->size);
        (void)snprintf(setting_field(s, c), s->size, "%.*s", (int)text.size, text.size == 0 ? "" : text.data);
    }
}

static void put_duration(unsigned s, struct buf *out)
{
    static const struct {
        char name;
        unsigned s;
    } units[] = {{'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};
    size_t i = s == 0 ? ARRAY_LEN(units) - 1 : 0;
    while (s % units[i].s != 0)
        i++;
    buf_printf(out, "%u%c", s / units[i].s, units[i].name);
}

bool setting_flag(const struct setting *s, const struct cluster *c)
{
    return s->size == 0 || *(bool *)setting_field(s, c) != s->is_on;
}

void setting_get(const struct setting *s, const struct cluster *c, struct buf *out)
{
    if (s->effective != NULL)
        s->effective(c, out);
    else if (s->type == SETTING_BOOL)
        buf_append_str(out, setting_flag(s, c) ? "true" : "false");
    else if (s->type == SETTING_DURATION)
        put_duration(*(unsigned *)setting_field(s, c), out);
    else
        buf_printf(out, "%s", text_of(s, c).data);
}

bool setting_differs(const struct setting *s, const struct cluster *a, const struct cluster *b)
{
    SCOPED(buf_release) struct buf one = {0}, other = {0};
    setting_get(s, a, &one);
    setting_get(s, b, &other);
    return !slice_equal(buf_slice(&one), buf_slice(&other));
}

/* --- JSON --- */

const char *setting_shared_name(const struct setting *s)
{
    const char *dot = strrchr(s->stored, '.');
    return dot == NULL ? s->stored : dot + 1;
}

enum json_type setting_json_type(const struct setting *s)
{
    return s->type == SETTING_BOOL ? JSON_BOOL : s->type == SETTING_DURATION ? JSON_NUMBER : JSON_STRING;
}

struct json *setting_to_json(const struct setting *s, const struct cluster *c, struct json_doc *d)
{
    return s->type == SETTING_BOOL       ? json_new_bool(d, setting_flag(s, c))
           : s->type == SETTING_DURATION ? json_new_int(d, *(unsigned *)setting_field(s, c))
                                         : json_new_str(d, setting_field(s, c));
}

int setting_from_json(const struct setting *s, const struct json *value, struct cluster *c, struct err *reterr)
{
    char room[DECIMAL_TEXT_SIZE];
    if (json_type(value) != setting_json_type(s))
        return err_set(reterr, ERR_BAD_REQUEST, "must be %s",
                       s->type == SETTING_BOOL       ? "true or false"
                       : s->type == SETTING_DURATION ? "a number of seconds"
                       : setting_is_list(s)          ? "one string, with spaces between its items"
                                                     : "a string");
    const struct slice text = s->type == SETTING_BOOL       ? slice_str(json_bool(value, false) ? "true" : "false")
                              : s->type == SETTING_DURATION ? decimal_text(json_int_or(value, -1), room)
                                                            : json_string(value);
    const int rv = setting_check(s, text, reterr);
    if (rv == 0)
        setting_set(s, c, text);
    return rv != 0 && s->type == SETTING_DURATION ? err_set(reterr, rv, "%s, written as a number of seconds", s->rule)
                                                  : rv;
}
