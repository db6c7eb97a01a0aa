#include "common/base.h"

#include "apiserver/command_line.h"
#include "apiserver/fields/limits.h"
#include "apiserver/kinds/network/service_networks.h"
#include "common/process/flags.h"

#include <stdio.h>

#define FLAGS_MAX 64
#define INFLIGHT_MAX 1000000

/* The rows' names are Kubernetes', and so are the defaults. */
static void authorization_table(struct auth_flags *o, struct flag **at)
{
    const struct flag flags[] = {
        {.name = "authorization-mode",
         .type = FLAG_TEXT,
         .target = &o->authorization_mode,
         .help = "modes in the order in which they are asked: Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny; none given: "
                 "Node,RBAC"},
        {.name = "authorization-webhook-config-file",
         .type = FLAG_TEXT,
         .target = &o->authorization_webhook_file,
         .help = "kubeconfig of the server that the mode Webhook asks"},
        {.name = "authorization-webhook-version",
         .type = FLAG_TEXT,
         .target = &o->authorization_webhook_version,
         .help = "of the SubjectAccessReview that it gets: v1 or v1beta1"},
        {.name = "authorization-webhook-cache-authorized-ttl",
         .type = FLAG_MS,
         .target = &o->authorized_ttl,
         .help = "how long its yes is kept"},
        {.name = "authorization-webhook-cache-unauthorized-ttl",
         .type = FLAG_MS,
         .target = &o->unauthorized_ttl,
         .help = "how long its no is kept"},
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
         .help = "who shows no credentials is system:anonymous, not refused"},
        {.name = "token-auth-file",
         .type = FLAG_TEXT,
         .target = &o->token_file,
         .help = "users by tokens, lines of token,user,uid,\"group,…\""},
        {.name = "enable-bootstrap-token-auth",
         .type = FLAG_BOOL,
         .target = &o->bootstrap_tokens,
         .help = "take tokens of Secrets of type bootstrap.kubernetes.io/token in kube-system"},
        {.name = "requestheader-client-ca-file",
         .type = FLAG_TEXT,
         .target = &o->proxy_ca,
         .help = "CA of front proxies, which say in headers who asks"},
        {.name = "requestheader-allowed-names",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.allowed_names,
         .help = "names that their certificates may have, with ','; none: any"},
        {.name = "requestheader-username-headers",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.user_headers,
         .help = "headers with the user's name, such as X-Remote-User"},
        {.name = "requestheader-group-headers",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.group_headers,
         .help = "headers with groups, such as X-Remote-Group"},
        {.name = "requestheader-extra-headers-prefix",
         .type = FLAG_TEXT,
         .target = &o->front_proxy.extra_prefixes,
         .help = "how headers with more about the user begin, such as X-Remote-Extra-"},
        {.name = "authentication-token-webhook-config-file",
         .type = FLAG_TEXT,
         .target = &o->token_webhook_file,
         .help = "kubeconfig of a server that is asked about tokens that nobody here knows"},
        {.name = "authentication-token-webhook-version",
         .type = FLAG_TEXT,
         .target = &o->token_webhook_version,
         .help = "of the TokenReview that it gets: v1 or v1beta1"},
        {.name = "authentication-token-webhook-cache-ttl",
         .type = FLAG_MS,
         .target = &o->token_ttl,
         .help = "how long its answers are kept"},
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
         .help = "an AuthenticationConfiguration with issuers of OpenID Connect tokens"},
        {.name = "oidc-issuer-url",
         .type = FLAG_TEXT,
         .target = &o->oidc_issuer,
         .help = "or one such issuer by flags: its URL, with https"},
        {.name = "oidc-client-id",
         .type = FLAG_TEXT,
         .target = &o->oidc_client,
         .help = "whom its tokens must be for"},
        {.name = "oidc-ca-file", .type = FLAG_TEXT, .target = &o->oidc_ca, .help = "CA of its server; none: the system's"},
        {.name = "oidc-username-claim", .type = FLAG_TEXT, .target = &o->oidc_username_claim, .help = "the user's name"},
        {.name = "oidc-username-prefix",
         .type = FLAG_TEXT,
         .target = &o->oidc_username_prefix,
         .help = "before that name; -: none; not given: the issuer and '#', but before addresses of mail"},
        {.name = "oidc-groups-claim", .type = FLAG_TEXT, .target = &o->oidc_groups_claim, .help = "the user's groups"},
        {.name = "oidc-groups-prefix", .type = FLAG_TEXT, .target = &o->oidc_groups_prefix, .help = "before each of them"},
        {.name = "oidc-required-claim",
         .type = FLAG_TEXT,
         .target = &o->oidc_required,
         .help = "claim=value that a token must have, more of them with ','"},
        {.name = "oidc-signing-algs",
         .type = FLAG_TEXT,
         .target = &o->oidc_algorithms,
         .help = "RS256, ES256: the keys say which"},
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
         .help = "an EncryptionConfiguration: which resources are encrypted in the store, and with which keys"},
        {.name = "encryption-provider-config-automatic-reload",
         .type = FLAG_BOOL,
         .target = &o->encryption_reload,
         .help = "read that file again when it changes"},
        {.name = "audit-policy-file",
         .type = FLAG_TEXT,
         .target = &o->audit.policy_file,
         .help = "an audit Policy: which requests are logged, and how much of them"},
        {.name = "audit-log-path", .type = FLAG_TEXT, .target = &o->audit.path, .help = "the file that they are logged to"},
        {.name = "audit-log-maxage",
         .type = FLAG_INT,
         .target = &o->audit.days_max,
         .help = "days that old files of this log are kept; 0: for ever"},
        {.name = "audit-log-maxbackup",
         .type = FLAG_INT,
         .target = &o->audit.files_max,
         .help = "how many old files are kept; 0: all"},
        {.name = "audit-log-maxsize",
         .type = FLAG_INT,
         .target = &o->audit.megabytes_max,
         .help = "megabytes after which a new file begins; 0: 100"},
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
    o->reads_max = READS_MAX;
    o->mutations_max = MUTATIONS_MAX;
    o->history_versions = HISTORY_VERSIONS;
    o->service_account_issuer = "https://kubernetes.default.svc.cluster.local";
    const struct flag flags[] = {
        {.name = "listen", .type = FLAG_TEXT, .target = &o->listen, .help = "numeric HOST:PORT to serve on"},
        {.name = "advertise",
         .type = FLAG_TEXT,
         .target = &o->advertise,
         .help = "HOST:PORT that others reach this replica by"},
        {.name = "store", .type = FLAG_TEXT, .target = &o->store, .help = "endpoints of the store, HOST:PORT,…"},
        {.name = "store-ca",
         .type = FLAG_TEXT,
         .target = &o->store_ca,
         .help = "CA of the store (PEM); none: plain TCP"},
        {.name = "store-cert", .type = FLAG_TEXT, .target = &o->store_cert, .help = "client certificate for the store"},
        {.name = "store-key", .type = FLAG_TEXT, .target = &o->store_key, .help = "its key"},
        {.name = "tls-cert",
         .type = FLAG_TEXT,
         .target = &o->tls_cert,
         .help = "serving certificate; none: plain HTTP"},
        {.name = "tls-key", .type = FLAG_TEXT, .target = &o->tls_key, .help = "its key"},
        {.name = "client-ca",
         .type = FLAG_TEXT,
         .target = &o->client_ca,
         .help = "CA that client certificates chain to"},
        {.name = "kubelet-ca",
         .type = FLAG_TEXT,
         .target = &o->kubelet_ca,
         .help = "CA of the node agents; none: plain HTTP"},
        {.name = "kubelet-cert",
         .type = FLAG_TEXT,
         .target = &o->kubelet_cert,
         .help = "client certificate for node agents"},
        {.name = "kubelet-key", .type = FLAG_TEXT, .target = &o->kubelet_key, .help = "its key"},
        {.name = "proxy-client-cert-file",
         .type = FLAG_TEXT,
         .target = &o->proxy_cert,
         .help = "client certificate for aggregated API servers, of the CA of front proxies"},
        {.name = "proxy-client-key-file", .type = FLAG_TEXT, .target = &o->proxy_key, .help = "its key"},
        {.name = "service-account-key-file",
         .type = FLAG_TEXT,
         .target = &o->service_account_key_file,
         .help = "private key (PEM, P-256 or RSA) of the tokens of service accounts; none: no tokens"},
        {.name = "service-account-issuer",
         .type = FLAG_TEXT,
         .target = &o->service_account_issuer,
         .help = "issuer of those tokens"},
        {.name = "service-cluster-ip-range",
         .type = FLAG_TEXT,
         .target = &o->service_networks,
         .help = "network of the addresses of Services; of both families: with ',', first the one that is usual"},
        {.name = "service-repair-interval",
         .type = FLAG_MS,
         .target = &o->service_repair_interval,
         .help = "between two comparisons of Services with the addresses and node ports they hold"},
        {.name = "event-ttl",
         .type = FLAG_MS,
         .target = &o->event_ttl,
         .help = "how long events are kept after their last write"},
        {.name = "shutdown-delay-duration",
         .type = FLAG_MS,
         .target = &o->shutdown_delay,
         .help = "how long it serves on after SIGTERM, while /readyz says that it leaves"},
        {.name = "store-compaction-interval",
         .type = FLAG_MS,
         .target = &o->compaction_interval,
         .help = "how long the store keeps old versions of objects at least; 0: for ever"},
        {.name = "store-history-versions",
         .type = FLAG_INT,
         .target = &o->history_versions,
         .help = "how many of them a small store keeps longer, so that one can ask who changed what"},
        {.name = "enable-admission-plugins",
         .type = FLAG_TEXT,
         .target = &o->enabled_plugins,
         .help = "names, separated by commas, that run beside the usual ones: AlwaysPullImages, …"},
        {.name = "disable-admission-plugins",
         .type = FLAG_TEXT,
         .target = &o->disabled_plugins,
         .help = "those of the usual ones that do not run"},
        {.name = "enable-priority-and-fairness",
         .type = FLAG_BOOL,
         .target = &o->fairness,
         .help = "requests share the server by flow schemas and priority levels"},
        {.name = "max-requests-inflight",
         .type = FLAG_INT,
         .target = &o->reads_max,
         .help = "reads under way at once; with priority and fairness the sum of this and the next is shared; 0: no bound"},
        {.name = "max-mutating-requests-inflight",
         .type = FLAG_INT,
         .target = &o->mutations_max,
         .help = "the same of writes"},
        {.name = "log-level", .type = FLAG_TEXT, .target = &o->log_level, .help = "debug, info, warn or error"},
    };
    struct flag *at = out + ARRAY_LEN(flags);
    memcpy(out, flags, sizeof flags);
    auth_flags_default(&o->auth);
    authorization_table(&o->auth, &at);
    authentication_table(&o->auth, &at);
    issuer_table(&o->auth, &at);
    keeping_table(o, &at);
    *at++ = (struct flag){.name = NULL};
    ASSERT(at <= out + FLAGS_MAX);
}

static int split_endpoints(struct command_line *o, struct err *reterr)
{
    if (o->store == NULL || strlen(o->store) >= sizeof o->endpoint_text)
        return err_set(reterr, ERR_BAD_REQUEST, "--store wants the store's endpoints: HOST:PORT,HOST:PORT,…");
    memcpy(o->endpoint_text, o->store, strlen(o->store) + 1);
    for (char *rest = o->endpoint_text, *one; (one = strsep(&rest, ",")) != NULL;) {
        if (o->endpoint_count == STORE_ENDPOINTS_MAX || *one == '\0')
            return err_set(reterr, ERR_BAD_REQUEST, "--store: 1 to %d endpoints, none of them empty",
                           STORE_ENDPOINTS_MAX);
        o->endpoints[o->endpoint_count++] = one;
    }
    return 0;
}

int command_line_parse(int argc, char **argv, struct command_line *ret, bool *ret_help, struct err *reterr)
{
    struct flag flags[FLAGS_MAX];
    struct flags_result given = {0};
    *ret = (struct command_line){.listen = NULL};
    table(ret, flags);
    int code = flags_parse(flags, argc, argv, NULL, &given, reterr);
    *ret_help = code == 0 && given.help;
    if (code == 0 && given.argument_count > 0)
        code = err_set(reterr, ERR_BAD_REQUEST, "unexpected argument \"%s\"; see --help", given.arguments[0]);
    flags_release(&given);
    if (code != 0 || *ret_help)
        return code;
    if (ret->event_ttl < 1000)
        return err_set(reterr, ERR_BAD_REQUEST, "--event-ttl: 1s at least");
    if (ret->reads_max < 0 || ret->mutations_max < 0 || ret->reads_max > INFLIGHT_MAX || ret->mutations_max > INFLIGHT_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--max-requests-inflight, --max-mutating-requests-inflight: 0 to %d", INFLIGHT_MAX);
    if (ret->fairness && ret->reads_max + ret->mutations_max == 0)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--max-requests-inflight and --max-mutating-requests-inflight are both 0: there is nothing for priority levels to share");
    if ((ret->proxy_cert == NULL) != (ret->proxy_key == NULL))
        return err_set(reterr, ERR_BAD_REQUEST, "--proxy-client-cert-file and --proxy-client-key-file go together");
    if (log_level_parse(ret->log_level, &ret->level) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "--log-level: debug, info, warn or error");
    return split_endpoints(ret, reterr);
}

void command_line_help(void)
{
    struct command_line defaults = {.listen = NULL};
    struct flag flags[FLAGS_MAX];
    struct buf help = {0};
    table(&defaults, flags);
    flags_help(
        flags,
        "apiserver: the Kubernetes API over the store\nusage: apiserver --listen HOST:PORT --store HOST:PORT,… [flags]",
        &help);
    (void)fwrite(help.data, 1, help.size, stdout); /* a closed terminal is not our concern */
    buf_release(&help);
}
