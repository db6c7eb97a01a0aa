#include "common/base.h"

#include "apiserver/command_line.h"
#include "apiserver/apiserver.h"
#include "apiserver/request/job.h"
#include "apiserver/fields/limits.h"
#include "apiserver/fields/check.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/network/service_networks.h"
#include "apiserver/proxy/component_metrics.h"
#include "common/kube/version.h"
#include "common/process/flags.h"
#include "common/process/health.h"
#include "common/siblings.h"

#include <stdio.h>
#include <stdlib.h>

#define FLAGS_MAX 112
#define INFLIGHT_MAX 1000000

/* The rows' names are Kubernetes', and so are the defaults. */
static void authorization_table(struct auth_flags *o, struct flag **at)
{
    const struct flag flags[] = {
        {.name = "authorization-config",
         .type = FLAG_TEXT,
         .target = &o->authorization_config,
         .help = "AuthorizationConfiguration file that lists the authorizers; an alternative to --authorization-mode; reloaded when it changes"},
        {.name = "authorization-mode",
         .type = FLAG_TEXT,
         .target = &o->authorization_mode,
         .help = "ordered, comma-separated list of authorization modes: Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny (default Node,RBAC)"},
        {.name = "authorization-webhook-config-file",
         .type = FLAG_TEXT,
         .target = &o->authorization_webhook_file,
         .help = "kubeconfig file of the authorization webhook"},
        {.name = "authorization-webhook-version",
         .type = FLAG_TEXT,
         .target = &o->authorization_webhook_version,
         .help = "version of the SubjectAccessReview for the authorization webhook: v1 or v1beta1"},
        {.name = "authorization-webhook-cache-authorized-ttl",
         .type = FLAG_MS,
         .target = &o->authorized_ttl,
         .help = "how long to cache an approval from the authorization webhook"},
        {.name = "authorization-webhook-cache-unauthorized-ttl",
         .type = FLAG_MS,
         .target = &o->unauthorized_ttl,
         .help = "how long to cache a denial from the authorization webhook"},
    };
    memcpy(*at, flags, sizeof flags);
    *at += ARRAY_LEN(flags);
}

static void authentication_table(struct auth_flags *o, struct flag **at)
{
    const struct flag flags[] = {
        {.name = "anonymous-auth",
         .type = FLAG_BOOL,
         .target = &o->anonymous,
         .help = "treat requests without credentials as system:anonymous instead of rejecting them"},
        {.name = "token-auth-file",
         .type = FLAG_TEXT,
         .target = &o->token_file,
         .help = "CSV file of static tokens, with lines of token,user,uid,\"group,…\""},
        {.name = "enable-bootstrap-token-auth",
         .type = FLAG_BOOL,
         .target = &o->bootstrap_tokens,
         .help = "accept bootstrap tokens, which are Secrets of type bootstrap.kubernetes.io/token in kube-system"},
        {.name = "requestheader-client-ca-file",
         .type = FLAG_TEXT,
         .target = &o->proxy_ca,
         .help = "CA file (PEM) of front proxies, which pass the user in request headers"},
        {.name = "requestheader-allowed-names",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.allowed_names,
         .help = "comma-separated common names that a front proxy's certificate may have; if empty, any name is allowed"},
        {.name = "requestheader-username-headers",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.user_headers,
         .help = "request headers in which a front proxy passes the user name, such as X-Remote-User"},
        {.name = "requestheader-uid-headers",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.uid_headers,
         .environment = "KEELSON_REQUESTHEADER_UID_HEADERS",
         .help = "request headers in which a front proxy passes the user's UID; they must include X-Remote-Uid"},
        {.name = "requestheader-group-headers",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.group_headers,
         .help = "request headers in which a front proxy passes groups, such as X-Remote-Group"},
        {.name = "requestheader-extra-headers-prefix",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.extra_prefixes,
         .help = "prefixes of request headers in which a front proxy passes extra user attributes, such as X-Remote-Extra-"},
        {.name = "authentication-token-webhook-config-file",
         .type = FLAG_TEXT,
         .target = &o->token_webhook_file,
         .help = "kubeconfig file of the authentication webhook, which reviews tokens that no other authenticator recognizes"},
        {.name = "authentication-token-webhook-version",
         .type = FLAG_TEXT,
         .target = &o->token_webhook_version,
         .help = "version of the TokenReview for the authentication webhook: v1 or v1beta1"},
        {.name = "authentication-token-webhook-cache-ttl",
         .type = FLAG_MS,
         .target = &o->token_ttl,
         .help = "how long to cache responses from the authentication webhook"},
    };
    memcpy(*at, flags, sizeof flags);
    *at += ARRAY_LEN(flags);
}

static void issuer_table(struct auth_flags *o, struct flag **at)
{
    const struct flag flags[] = {
        {.name = "authentication-config",
         .type = FLAG_TEXT,
         .target = &o->authentication_config,
         .help = "AuthenticationConfiguration file that lists OpenID Connect (OIDC) issuers; reloaded when it changes"},
        {.name = "oidc-issuer-url",
         .type = FLAG_TEXT,
         .target = &o->oidc_issuer,
         .help = "https URL of one OIDC issuer; an alternative to --authentication-config"},
        {.name = "oidc-client-id",
         .type = FLAG_TEXT,
         .target = &o->oidc_client,
         .help = "client ID that OIDC tokens must have as their audience"},
        {.name = "oidc-ca-file", .type = FLAG_TEXT, .target = &o->oidc_ca, .help = "CA file (PEM) of the OIDC issuer; if not set, the system's CAs are used"},
        {.name = "oidc-username-claim", .type = FLAG_TEXT, .target = &o->oidc_username_claim, .help = "OIDC claim that holds the user name"},
        {.name = "oidc-username-prefix",
         .type = FLAG_TEXT,
         .target = &o->oidc_username_prefix,
         .help = "prefix of OIDC user names, or - for none; if not set, the issuer URL and '#', except for the claim email"},
        {.name = "oidc-groups-claim", .type = FLAG_TEXT, .target = &o->oidc_groups_claim, .help = "OIDC claim that holds the user's groups"},
        {.name = "oidc-groups-prefix", .type = FLAG_TEXT, .target = &o->oidc_groups_prefix, .help = "prefix of OIDC group names"},
        {.name = "oidc-required-claim",
         .type = FLAG_TEXT,
         .target = &o->oidc_required,
         .help = "comma-separated claim=value pairs that an OIDC token must have"},
        {.name = "oidc-signing-algs",
         .type = FLAG_TEXT,
         .target = &o->oidc_algorithms,
         .help = "signing algorithms of OIDC tokens: RS256, ES256; the issuer's keys determine which one is used"},
    };
    memcpy(*at, flags, sizeof flags);
    *at += ARRAY_LEN(flags);
}

static void keeping_table(struct command_line *o, struct flag **at)
{
    o->encryption_reload = true;
    const struct flag flags[] = {
        {.name = "encryption-provider-config",
         .type = FLAG_TEXT,
         .target = &o->encryption_config,
         .help = "EncryptionConfiguration file that lists the resources to encrypt in the store and their keys"},
        {.name = "encryption-provider-config-automatic-reload",
         .type = FLAG_BOOL,
         .target = &o->encryption_reload,
         .help = "reload the EncryptionConfiguration file when it changes"},
        {.name = "audit-policy-file",
         .type = FLAG_TEXT,
         .target = &o->audit.policy_file,
         .help = "audit Policy file that selects which requests are logged and at which level"},
        {.name = "audit-log-path", .type = FLAG_TEXT, .target = &o->audit.path, .help = "path of the audit log"},
        {.name = "audit-log-maxage",
         .type = FLAG_INT,
         .target = &o->audit.days_max,
         .help = "days to keep rotated audit logs; 0 keeps them forever"},
        {.name = "audit-log-maxbackup",
         .type = FLAG_INT,
         .target = &o->audit.files_max,
         .help = "number of rotated audit logs to keep; 0 keeps all"},
        {.name = "audit-log-maxsize",
         .type = FLAG_INT,
         .target = &o->audit.megabytes_max,
         .help = "size in megabytes at which the audit log is rotated; 0 means 100"},
    };
    memcpy(*at, flags, sizeof flags);
    *at += ARRAY_LEN(flags);
}

static void audit_webhook_table(struct audit_sender_flags *o, struct flag **at)
{
    audit_sender_flags_default(o);
    const struct flag flags[] = {
        {.name = "audit-webhook-config-file",
         .type = FLAG_TEXT,
         .target = &o->config_file,
         .help = "kubeconfig file of the webhook that receives audit events"},
        {.name = "audit-webhook-mode",
         .type = FLAG_TEXT,
         .target = &o->mode,
         .help = "how audit events are sent; only batch is supported"},
        {.name = "audit-webhook-version",
         .type = FLAG_TEXT,
         .target = &o->version,
         .help = "API version of the audit events; only audit.k8s.io/v1 exists"},
        {.name = "audit-webhook-initial-backoff",
         .type = FLAG_MS,
         .target = &o->backoff_ms,
         .help = "pause before a failed batch is first sent again; later pauses are longer"},
        {.name = "audit-webhook-batch-initial-backoff",
         .type = FLAG_MS,
         .target = &o->backoff_ms,
         .help = "older name of --audit-webhook-initial-backoff"},
        {.name = "audit-webhook-batch-buffer-size",
         .type = FLAG_INT,
         .target = &o->buffer_events,
         .help = "number of audit events that may wait; further ones are dropped"},
        {.name = "audit-webhook-batch-max-size",
         .type = FLAG_INT,
         .target = &o->batch_events,
         .help = "maximum number of audit events in a batch"},
        {.name = "audit-webhook-batch-max-wait",
         .type = FLAG_MS,
         .target = &o->wait_ms,
         .help = "how long to wait for a batch to fill"},
        {.name = "audit-webhook-batch-throttle-enable",
         .type = FLAG_BOOL,
         .target = &o->throttles,
         .help = "limit the rate of batches"},
        {.name = "audit-webhook-batch-throttle-qps",
         .type = FLAG_TEXT,
         .target = &o->batches_per_second,
         .help = "average number of batches per second, which may be a fraction"},
        {.name = "audit-webhook-batch-throttle-burst",
         .type = FLAG_INT,
         .target = &o->burst,
         .help = "number of batches that may be sent above that rate after a pause"},
        {.name = "audit-webhook-truncate-enabled",
         .type = FLAG_BOOL,
         .target = &o->truncates,
         .help = "limit the size of audit events and batches by the next two flags"},
        {.name = "audit-webhook-truncate-max-event-size",
         .type = FLAG_INT,
         .target = &o->event_bytes,
         .help = "size in bytes above which an event loses its objects, or else is dropped"},
        {.name = "audit-webhook-truncate-max-batch-size",
         .type = FLAG_INT,
         .target = &o->batch_bytes,
         .help = "maximum size in bytes of the events in a batch"},
    };
    memcpy(*at, flags, sizeof flags);
    *at += ARRAY_LEN(flags);
}

/* The table points into `o`, which holds the defaults. */
static void table(struct command_line *o, struct flag out[FLAGS_MAX])
{
    o->listen = "127.0.0.1:6443";
    o->log_level = "info";
    o->service_networks = SERVICE_NETWORKS;
    o->service_repair_interval = REPAIR_MS;
    o->event_ttl = EVENT_TTL_MS;
    o->compaction_interval = COMPACTION_MS;
    o->fairness = true;
    o->strict_rules = true;
    o->worker_threshold = JOB_WEIGHT_MIN;
    o->reads_max = READS_MAX;
    o->mutations_max = MUTATIONS_MAX;
    o->history_versions = HISTORY_VERSIONS;
    o->service_account_issuer = ISSUER_DEFAULT;
    o->extends_tokens = true;
    o->node_ports = NODE_PORTS_DEFAULT;
    o->tolerations = (struct default_tolerations){TOLERATION_SECONDS, TOLERATION_SECONDS};
    const struct flag flags[] = {
        {.name = "listen", .type = FLAG_TEXT, .target = &o->listen, .help = "numeric HOST:PORT to listen on"},
        {.name = "listen-http",
         .type = FLAG_TEXT,
         .target = &o->listen_http,
         .environment = HEALTH_ADDRESS_VARIABLE,
         .help = "HOST:PORT on which to serve /livez, /readyz and the metrics of the process without TLS; if empty, there is no such listener"},
        {.name = "component-metrics",
         .type = FLAG_TEXT,
         .target = &o->component_metrics,
         .environment = "KEELSON_COMPONENT_METRICS",
         .help = "NAME=HOST:PORT,... of plain HTTP listeners whose metrics are served as /metrics?component=NAME"},
        {.name = "archive-dir",
         .type = FLAG_TEXT,
         .target = &o->archive_directory,
         .environment = "KEELSON_ARCHIVE_DIR",
         .help = "directory of the archive of changes, which need not exist; if empty, writes record no time and no user"},
        {.name = "archive-key-file",
         .type = FLAG_TEXT,
         .target = &o->archive_key_file,
         .environment = "KEELSON_ARCHIVE_KEY_FILE",
         .help = "file with the key of --archive-dir"},
        {.name = "check-config",
         .type = FLAG_BOOL,
         .target = &o->check_config,
         .help = "check the flags and the files that they name, and exit without serving"},
        {.name = "isolated",
         .type = FLAG_BOOL,
         .target = &o->isolated,
         .environment = "KEELSON_APISERVER_ISOLATED",
         .help = "connect to nothing but the store and KMS plugins, and look up no names, for a copy of a cluster"},
        {.name = "advertise",
         .type = FLAG_TEXT,
         .target = &o->advertise,
         .help = "HOST:PORT at which clients reach this API server"},
        {.name = "advertise-address",
         .type = FLAG_TEXT,
         .target = &o->advertise_address,
         .help = "IP address that replaces --advertise, with the port of --listen"},
        {.name = "emulated-version",
         .type = FLAG_TEXT,
         .target = &o->emulated_version,
         .help = "serve only the kinds and fields of this Kubernetes version, such as 1.32; by default, those that all masters support"},
        {.name = "strict-rules",
         .type = FLAG_BOOL,
         .target = &o->strict_rules,
         .environment = "KEELSON_STRICT_RULES",
         .help = "has no effect, because every cluster enforces all rules; false is refused"},
        {.name = "strict-data",
         .type = FLAG_BOOL,
         .target = &o->strict_data,
         .help = "refuse plaintext without the provider identity even in data from before keelson 1.2, which is otherwise encrypted once"},
        {.name = "store", .type = FLAG_TEXT, .target = &o->store, .help = "comma-separated HOST:PORT endpoints of the store"},
        {.name = "store-ca",
         .type = FLAG_TEXT,
         .target = &o->store_ca,
         .help = "CA file (PEM) of the store; if not set, the connection is plain TCP"},
        {.name = "store-cert", .type = FLAG_TEXT, .target = &o->store_cert, .help = "client certificate (PEM) for the store"},
        {.name = "store-key", .type = FLAG_TEXT, .target = &o->store_key, .help = "private key (PEM) of --store-cert"},
        {.name = "tls-cert",
         .type = FLAG_TEXT,
         .target = &o->tls_cert,
         .help = "serving certificate (PEM); if not set, the server uses plain HTTP"},
        {.name = "tls-key", .type = FLAG_TEXT, .target = &o->tls_key, .help = "private key (PEM) of --tls-cert"},
        {.name = "tls-min-version",
         .type = FLAG_TEXT,
         .target = &o->tls_policy.min_version,
         .help = TLS_MIN_VERSION_HELP},
        {.name = "tls-cipher-suites",
         .type = FLAG_TEXT,
         .target = &o->tls_policy.cipher_suites,
         .help = TLS_CIPHER_SUITES_HELP},
        {.name = "client-ca",
         .type = FLAG_TEXT,
         .target = &o->client_ca,
         .help = "CA file (PEM) that verifies client certificates"},
        {.name = "tunnel-to-pods",
         .type = FLAG_BOOL,
         .target = &o->tunnel_to_pods,
         .environment = "KEELSON_TUNNEL_TO_PODS",
         .help = "reach webhooks, aggregated API servers and proxied pods through their node agents, for a host without routes to pods; needs --kubelet-cert"},
        {.name = "kubelet-ca",
         .type = FLAG_TEXT,
         .target = &o->kubelet_ca,
         .help = "CA file (PEM) of the node agents; if not set, connections to them are plain HTTP"},
        {.name = "kubelet-insecure-tls",
         .type = FLAG_BOOL,
         .target = &o->kubelet_insecure_tls,
         .help = "accept any serving certificate of a node, as kube-apiserver does without --kubelet-certificate-authority"},
        {.name = "kubelet-cert",
         .type = FLAG_TEXT,
         .target = &o->kubelet_cert,
         .help = "client certificate (PEM) for node agents"},
        {.name = "kubelet-key", .type = FLAG_TEXT, .target = &o->kubelet_key, .help = "private key (PEM) of --kubelet-cert"},
        {.name = "proxy-client-cert-file",
         .type = FLAG_TEXT,
         .target = &o->proxy_cert,
         .help = "client certificate (PEM) for aggregated API servers, signed by the front-proxy CA"},
        {.name = "proxy-client-key-file", .type = FLAG_TEXT, .target = &o->proxy_key, .help = "private key (PEM) of --proxy-client-cert-file"},
        {.name = "service-account-signing-key-file",
         .type = FLAG_TEXT,
         .target = &o->signing_key_file,
         .help = "private key (PEM, P-256 or RSA) that signs ServiceAccount tokens"},
        {.name = "service-account-key-file",
         .type = FLAG_TEXT,
         .target = &o->service_account_key_file,
         .help = "keys (PEM) that also verify tokens; may be repeated; without --service-account-signing-key-file, only the last file counts, and its private key signs"},
        {.name = "service-account-issuer",
         .type = FLAG_TEXT,
         .target = &o->service_account_issuer,
         .help = "issuer of ServiceAccount tokens; if it is repeated, all are accepted, and new tokens have the first"},
        {.name = "api-audiences",
         .type = FLAG_TEXT,
         .target = &o->audiences,
         .help = "comma-separated audiences of which a token must have one; if not set, the issuers"},
        {.name = "service-account-jwks-uri",
         .type = FLAG_TEXT,
         .target = &o->jwks_uri,
         .help = "URL of the token keys in the OIDC discovery document; if not set, /openid/v1/jwks of the issuer"},
        {.name = "service-account-extend-token-expiration",
         .type = FLAG_BOOL,
         .target = &o->extends_tokens,
         .help = "a pod's default token stays valid for a year while the pod exists, for programs that read it only once"},
        {.name = "service-cluster-ip-range",
         .type = FLAG_TEXT,
         .target = &o->service_networks,
         .help = "CIDR of Service cluster IPs; for dual-stack, two comma-separated CIDRs with the primary IP family first"},
        {.name = "service-node-port-range",
         .type = FLAG_TEXT,
         .target = &o->node_ports,
         .environment = "KEELSON_NODE_PORT_RANGE",
         .help = "range of node ports"},
        {.name = "service-repair-interval",
         .type = FLAG_MS,
         .target = &o->service_repair_interval,
         .help = "interval between checks that the allocated cluster IPs and node ports match the Services"},
        {.name = "event-ttl",
         .type = FLAG_MS,
         .target = &o->event_ttl,
         .help = "how long to keep an Event after its last write"},
        {.name = "shutdown-delay-duration",
         .type = FLAG_MS,
         .target = &o->shutdown_delay,
         .help = "how long to keep serving after SIGTERM, while /readyz reports failure"},
        {.name = "store-compaction-interval",
         .type = FLAG_MS,
         .target = &o->compaction_interval,
         .help = "minimum time for which the store keeps old revisions; 0 disables compaction"},
        {.name = "store-history-versions",
         .type = FLAG_INT,
         .target = &o->history_versions,
         .help = "number of newest revisions that a small store keeps beyond that time, for the history of changes"},
        {.name = "enable-admission-plugins",
         .type = FLAG_TEXT,
         .target = &o->enabled_plugins,
         .help = "comma-separated admission plugins to enable in addition to the default ones, such as AlwaysPullImages"},
        {.name = "disable-admission-plugins",
         .type = FLAG_TEXT,
         .target = &o->disabled_plugins,
         .help = "comma-separated default admission plugins to disable"},
        {.name = "default-not-ready-toleration-seconds",
         .type = FLAG_INT,
         .target = &o->tolerations.not_ready_s,
         .environment = "KEELSON_POD_TOLERATION_SECONDS",
         .help = "seconds for which a new pod tolerates a node that is not ready"},
        {.name = "default-unreachable-toleration-seconds",
         .type = FLAG_INT,
         .target = &o->tolerations.unreachable_s,
         .environment = "KEELSON_POD_TOLERATION_SECONDS",
         .help = "seconds for which a new pod tolerates an unreachable node"},
        {.name = "admission-control-config-file",
         .type = FLAG_TEXT,
         .target = &o->admission_config,
         .help = "AdmissionConfiguration file with the defaults and exemptions of PodSecurity, credentials for webhooks, and directories of static policies and webhooks"},
        {.name = "enable-priority-and-fairness",
         .type = FLAG_BOOL,
         .target = &o->fairness,
         .help = "limit concurrent requests by FlowSchemas and priority levels"},
        {.name = "max-requests-inflight",
         .type = FLAG_INT,
         .target = &o->reads_max,
         .help = "maximum number of reads in flight; 0 means no limit; with priority and fairness, the levels share the sum of this and --max-mutating-requests-inflight"},
        {.name = "max-mutating-requests-inflight",
         .type = FLAG_INT,
         .target = &o->mutations_max,
         .help = "maximum number of writes in flight; 0 means no limit; with priority and fairness, the levels share the sum of this and --max-requests-inflight"},
        {.name = "processes",
         .type = FLAG_INT,
         .target = &o->processes,
         .environment = "KEELSON_APISERVER_PROCESSES",
         .help = "number of processes that serve the port, at most 16; each has its own caches; 0 means one for every 2 cores and 2 GiB of memory, at most 4"},
        {.name = "processes-on-demand",
         .type = FLAG_BOOL,
         .target = &o->processes_on_demand,
         .help = "let each further process serve only once the first one stays busy; always so if --processes is 0"},
        {.name = "workers",
         .type = FLAG_INT,
         .target = &o->workers,
         .help = "number of worker threads for large requests, CEL, compression and TLS handshakes, at most 32; 0 means one for each core, divided among the processes"},
        {.name = "worker-threshold",
         .type = FLAG_INT,
         .target = &o->worker_threshold,
         .help = "size in bytes of a write, with its old object, from which a worker thread handles it; other work counts by its estimated CPU time; 0 means all work"},
        {.name = "log-level", .type = FLAG_TEXT, .target = &o->log_level, .help = "log level: debug, info, warn or error"},
    };
    struct flag *at = out + ARRAY_LEN(flags);
    memcpy(out, flags, sizeof flags);
    auth_flags_default(&o->auth);
    authorization_table(&o->auth, &at);
    authentication_table(&o->auth, &at);
    issuer_table(&o->auth, &at);
    keeping_table(o, &at);
    audit_webhook_table(&o->audit.webhook, &at);
    *at++ = (struct flag){.name = NULL};
    ASSERT(at <= out + FLAGS_MAX);
}

static int split_endpoints(struct command_line *o, struct err *reterr)
{
    if (o->store == NULL || strlen(o->store) >= sizeof o->endpoint_text)
        return err_set(reterr, ERR_BAD_REQUEST, "--store is required: give the store's endpoints as HOST:PORT,HOST:PORT,…");
    memcpy(o->endpoint_text, o->store, strlen(o->store) + 1);
    for (char *rest = o->endpoint_text, *one; (one = strsep(&rest, ",")) != NULL;) {
        if (o->endpoint_count == STORE_ENDPOINTS_MAX || *one == '\0')
            return err_set(reterr, ERR_BAD_REQUEST, "--store must list 1 to %d endpoints, none of them empty",
                           STORE_ENDPOINTS_MAX);
        o->endpoints[o->endpoint_count++] = one;
    }
    return 0;
}

static bool read_minor(const char *version, unsigned *ret)
{
    for (unsigned minor = KUBE_MINOR_OLDEST; minor <= KUBE_MINOR_NUMBER; minor++) {
        char text[16];
        (void)snprintf(text, sizeof text, KUBE_MAJOR ".%u", minor); /* fits */
        if (strcmp(text, version) == 0) {
            *ret = minor;
            return true;
        }
    }
    return false;
}

/* An API server on loopback, as for tests, publishes no endpoint. */
static bool is_endpoint_or_loopback(const char *address)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(check_clear) struct check c = {0};
    check_endpoint_ip(&c, json_new_str(d, address));
    return c.count == 0 || slice_has_prefix(slice_str(address), SLICE("127.")) || strcmp(address, "::1") == 0;
}

static int take_advertise_address(struct command_line *o, struct err *reterr)
{
    const char *port = strrchr(o->listen, ':');
    struct ip address;
    if (o->advertise_address == NULL || port == NULL)
        return 0;
    if (!ip_read(slice_str(o->advertise_address), &address))
        return err_set(reterr, ERR_BAD_REQUEST, "--advertise-address must be an IP address");
    if (memcmp(address.bytes, (uint8_t[sizeof address.bytes]){0}, address.size) == 0)
        return 0; /* as in Kubernetes, that means none */
    if (!is_endpoint_or_loopback(o->advertise_address))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--advertise-address may not be link-local: it becomes an endpoint of the Service kubernetes");

    o->advertise = arena_printf(&o->given.memory, ip_family(&address) == IP_V6 ? "[%s]%s" : "%s%s", o->advertise_address, port);
    return 0;
}

static int check_strictness(const struct command_line *o, int argc, char **argv, struct err *reterr)
{
    if (!o->strict_rules)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--strict-rules and KEELSON_STRICT_RULES cannot be false, because every cluster enforces all rules: remove the setting");
    for (int i = 1; i < argc && !o->strict_data; i++)
        if (slice_has_prefix(slice_str(argv[i]), SLICE("--strict-data=")))
            return err_set(reterr, ERR_BAD_REQUEST,
                           "--strict-data cannot be false: remove the flag. To read plaintext, add the provider identity to the encryption configuration");
    return 0;
}

int command_line_parse(int argc, char **argv, struct command_line *ret, bool *ret_help, struct err *reterr)
{
    struct flag flags[FLAGS_MAX];
    struct flags_result given = {0};
    *ret = (struct command_line){.listen = NULL};
    table(ret, flags);
    ret->given.program = "kube-apiserver";
    int code = kube_flags_parse(&ret->given, flags, argc, argv, getenv, &given, reterr);
    *ret_help = code == 0 && given.help;
    if (code == 0 && given.argument_count > 0)
        code = err_set(reterr, ERR_BAD_REQUEST, "unexpected argument \"%s\"; see --help", given.arguments[0]);
    flags_release(&given);
    if (code != 0 || *ret_help)
        return code;
    if (check_strictness(ret, argc, argv, reterr) != 0)
        return ERR_BAD_REQUEST;
    if (ret->emulated_version != NULL && !read_minor(ret->emulated_version, &ret->emulated_minor))
        return err_set(reterr, ERR_BAD_REQUEST, "--emulated-version %s: must be from 1.%d to 1.%d", ret->emulated_version,
                       KUBE_MINOR_OLDEST, KUBE_MINOR_NUMBER);
    if (ret->event_ttl < 1000)
        return err_set(reterr, ERR_BAD_REQUEST, "--event-ttl must be at least 1s");
    if (ret->reads_max < 0 || ret->mutations_max < 0 || ret->reads_max > INFLIGHT_MAX || ret->mutations_max > INFLIGHT_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--max-requests-inflight and --max-mutating-requests-inflight must be 0 to %d", INFLIGHT_MAX);
    if (ret->processes < 0 || ret->processes > SIBLINGS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--processes must be 0 to %d", SIBLINGS_MAX);
    if (slice_has_suffix(slice_str(ret->listen), SLICE(":0"))) {
        if (ret->processes > 1)
            return err_set(reterr, ERR_BAD_REQUEST, "--processes above 1 needs a fixed port in --listen");
        ret->processes = 1;
    }
    if (ret->workers < 0 || ret->workers > WORKERS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--workers must be 0 to %d", WORKERS_MAX);
    if (ret->worker_threshold < 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--worker-threshold must not be negative");
    if (ret->fairness && ret->reads_max + ret->mutations_max == 0)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--max-requests-inflight and --max-mutating-requests-inflight are both 0: set one of them, or disable priority and fairness");
    if ((ret->proxy_cert == NULL) != (ret->proxy_key == NULL))
        return err_set(reterr, ERR_BAD_REQUEST, "--proxy-client-cert-file and --proxy-client-key-file must be given together");
    if (log_level_parse(ret->log_level, &ret->level) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--log-level must be debug, info, warn or error");
    ret->service_account_issuer = kube_flags_joined(&ret->given, "service-account-issuer");
    ret->audiences = kube_flags_joined(&ret->given, "api-audiences");
    ret->auth.oidc_required = kube_flags_joined(&ret->given, "oidc-required-claim");
    ret->enabled_plugins = kube_flags_joined(&ret->given, "enable-admission-plugins");
    code = component_metrics_check(ret->component_metrics, reterr);
    if (code == 0)
        code = take_advertise_address(ret, reterr);
    if (code == 0)
        code = audit_sender_flags_check(&ret->audit.webhook, reterr);
    return code != 0 ? code : split_endpoints(ret, reterr);
}

void command_line_help(void)
{
    struct command_line defaults = {.listen = NULL};
    struct flag flags[FLAGS_MAX];
    SCOPED(buf_release) struct buf help = {0};
    table(&defaults, flags);
    flags_help(
        flags,
        "apiserver: serves the Kubernetes API from the store\nusage: apiserver --listen HOST:PORT --store HOST:PORT,… [flags]",
        &help);
    (void)fwrite(help.data, 1, help.size, stdout); /* a closed terminal is not our concern */
}
