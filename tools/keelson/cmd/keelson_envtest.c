/* envtest: stands in for etcd and kube-apiserver where a test suite starts them by itself, as Go's controller-runtime
 * does. Their flags become those of raftstore and apiserver, and this process becomes that program: who started it sees
 * its end and can end it. What is not honoured is said on standard error. */
#include "common/base.h"
#include "tools/keelson/cmd/keelson_commands.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cluster/keelson_inherit.h"

#define GIVEN_MAX 128
#define TEXT_MAX 4096

/* --- flags as Kubernetes' programs take them --- */

struct given {
    const char *name, *value;
};

struct given_flags {
    struct given all[GIVEN_MAX];
    size_t count;
    bool help, version;
};

/* Where a flag goes. One without `ours` is read by name, or holds here anyway. */
struct flag_mapping {
    const char *name, *ours, *help;
    bool list; /* given twice, both count */
};

static const struct flag_mapping api_flags[] = {
    {"etcd-servers", NULL, "URL of the store, a program etcd of this folder", false},
    {"bind-address", NULL, "to listen on, with --secure-port", false},
    {"secure-port", NULL, "its port", false},
    {"advertise-address", NULL, "where others reach it; none: --bind-address", false},
    {"cert-dir", NULL, "folder of apiserver.crt and apiserver.key", false},
    {"tls-cert-file", NULL, "serving certificate; none: the one in --cert-dir", false},
    {"tls-private-key-file", NULL, "its key", false},
    {"client-ca-file", "client-ca", "authority of clients' certificates", false},
    {"service-account-signing-key-file", "service-account-key-file", "key of the tokens of service accounts", false},
    {"service-account-key-file", NULL, "tokens are checked with the signing key's other half", false},
    {"service-account-issuer", "service-account-issuer", "issuer of those tokens", false},
    {"allow-privileged", NULL, "always so", false},
    {"kubelet-certificate-authority", "kubelet-ca", "authority of the nodes' agents", false},
    {"kubelet-client-certificate", "kubelet-cert", "certificate for them", false},
    {"kubelet-client-key", "kubelet-key", "its key", false},
    {"authorization-mode", "authorization-mode", "Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny", true},
    {"authorization-webhook-config-file", "authorization-webhook-config-file", "whom the mode Webhook asks", false},
    {"authorization-webhook-version", "authorization-webhook-version", "v1 or v1beta1", false},
    {"enable-admission-plugins", "enable-admission-plugins", "beside the usual ones", true},
    {"disable-admission-plugins", "disable-admission-plugins", "of the usual ones", true},
    {"anonymous-auth", "anonymous-auth", "who shows no credentials is system:anonymous", false},
    {"token-auth-file", "token-auth-file", "users by tokens", false},
    {"enable-bootstrap-token-auth", "enable-bootstrap-token-auth", "tokens for joining", false},
    {"authentication-config", "authentication-config", "an AuthenticationConfiguration", false},
    {"authentication-token-webhook-config-file", "authentication-token-webhook-config-file",
     "who is asked about tokens", false},
    {"authentication-token-webhook-version", "authentication-token-webhook-version", "v1 or v1beta1", false},
    {"oidc-issuer-url", "oidc-issuer-url", "an issuer of OpenID Connect tokens", false},
    {"oidc-client-id", "oidc-client-id", "whom its tokens are for", false},
    {"oidc-ca-file", "oidc-ca-file", "authority of its server", false},
    {"oidc-username-claim", "oidc-username-claim", "the user's name", false},
    {"oidc-username-prefix", "oidc-username-prefix", "before that name", false},
    {"oidc-groups-claim", "oidc-groups-claim", "the user's groups", false},
    {"oidc-groups-prefix", "oidc-groups-prefix", "before each of them", false},
    {"requestheader-client-ca-file", "requestheader-client-ca-file", "authority of front proxies", false},
    {"requestheader-allowed-names", "requestheader-allowed-names", "names that their certificates may have", true},
    {"requestheader-username-headers", "requestheader-username-headers", "headers with the user's name", true},
    {"requestheader-group-headers", "requestheader-group-headers", "headers with groups", true},
    {"requestheader-extra-headers-prefix", "requestheader-extra-headers-prefix", "of headers with more", true},
    {"proxy-client-cert-file", "proxy-client-cert-file", "certificate for aggregated servers", false},
    {"proxy-client-key-file", "proxy-client-key-file", "its key", false},
    {"audit-policy-file", "audit-policy-file", "an audit Policy", false},
    {"audit-log-path", "audit-log-path", "the file that requests are logged to", false},
    {"encryption-provider-config", "encryption-provider-config", "what is encrypted in the store", false},
    {"event-ttl", "event-ttl", "how long events are kept", false},
    {"max-requests-inflight", "max-requests-inflight", "reads under way at once", false},
    {"max-mutating-requests-inflight", "max-mutating-requests-inflight", "the same of writes", false},
    {"enable-priority-and-fairness", "enable-priority-and-fairness", "requests share the server by priority levels",
     false},
    {0},
};

static const struct flag_mapping etcd_flags[] = {
    {"data-dir", NULL, "folder of the data, made when missing", false},
    {"listen-client-urls", NULL, "http://HOST:PORT of /health, and what --etcd-servers names", false},
    {"advertise-client-urls", NULL, "the same as --listen-client-urls", false},
    {"listen-peer-urls", NULL, "accepted: the store has one member", false},
    {"initial-advertise-peer-urls", NULL, "accepted: the store has one member", false},
    {"name", "name", "of the member", false},
    {"quota-backend-bytes", "quota-bytes", "of state, above which only what deletes is taken", false},
    {"unsafe-no-fsync", "unsafe-no-fsync", "sync nothing to the disk", false},
    {0},
};

static int flags_take(int argc, char **argv, struct given_flags *f, struct err *reterr)
{
    for (int i = 1; i < argc; i++) {
        char *name = argv[i] + strspn(argv[i], "-"), *equals = strchr(name, '=');
        if (name == argv[i] || name[0] == '\0')
            return err_set(reterr, ERR_BAD_REQUEST, "unexpected argument \"%s\"", argv[i]);
        f->help |= strcmp(name, "help") == 0 || strcmp(name, "h") == 0;
        f->version |= strcmp(name, "version") == 0;
        if (f->count == GIVEN_MAX)
            return err_set(reterr, ERR_BAD_REQUEST, "more than %d flags", GIVEN_MAX);
        struct given *g = &f->all[f->count++];
        *g = (struct given){.name = name, .value = "true"};
        if (equals != NULL) {
            *equals = '\0';
            g->value = equals + 1;
        } else if (i + 1 < argc && argv[i + 1][0] != '-') {
            g->value = argv[++i];
        }
    }
    return 0;
}

/* The last one given, or `otherwise`. */
static const char *value_of(struct given_flags *f, const char *name, const char *otherwise)
{
    for (size_t i = 0; i < f->count; i++)
        if (strcmp(f->all[i].name, name) == 0)
            otherwise = f->all[i].value;
    return otherwise;
}

static void help(const char *program, const struct flag_mapping *rows)
{
    (void)printf("%s: %s under the flags of %s, for test suites (KUBEBUILDER_ASSETS)\n\n", program,
                 rows == api_flags ? "keelson's apiserver" : "keelson's store", program);
    for (; rows->name != NULL; rows++)
        (void)printf("  --%-42s %s\n", rows->name, rows->help);
    (void)printf("\nOther flags are accepted, told of on standard error, and have no effect.\n");
}

static void word(struct process_plan *p, const char *name, const char *value)
{
    if (p->argc < KEELSON_ARGS_MAX - 1) /* fewer rows than that */
        p->argv[p->argc++] = mem_printf("--%s=%s", name, value);
}

/* The flags that have a name of ours, and a word about those that have no effect. */
static void pass_on(struct given_flags *f, const char *program, const struct flag_mapping *rows, struct process_plan *p)
{
    struct buf text = {0};
    for (size_t i = 0; i < f->count; i++) {
        const struct flag_mapping *row = rows;
        while (row->name != NULL && strcmp(row->name, f->all[i].name) != 0)
            row++;
        if (row->name == NULL)
            buf_printf(&text, " --%s=%s", f->all[i].name, f->all[i].value);
    }
    if (text.size > 0)
        (void)fprintf(stderr, "%s: of no effect here:%s\n", program, text.data);
    for (const struct flag_mapping *row = rows; row->name != NULL; row++) {
        buf_reset(&text);
        for (size_t i = 0; i < f->count; i++) {
            if (strcmp(row->name, f->all[i].name) != 0)
                continue;
            if (!row->list)
                buf_reset(&text);
            buf_printf(&text, "%s%s", text.size > 0 ? "," : "", f->all[i].value);
        }
        if (text.size > 0 && row->ours != NULL)
            word(p, row->ours, text.data);
    }
    buf_release(&text);
}

/* --- addresses --- */

/* "http://localhost:2379" as a numeric HOST:PORT; of several, with ',', the first. */
static int url_address(const char *flag, const char *url, char *ret, size_t size, struct err *reterr)
{
    struct slice text = slice_str(url), one = slice_cut(&text, ',');
    if (!slice_has_prefix(one, SLICE("http://")))
        return err_set(reterr, ERR_BAD_REQUEST, "--%s %s: only http://HOST:PORT", flag, url);
    one = slice_from(one, strlen("http://"));
    one.size -= one.size > 0 && one.data[one.size - 1] == '/';
    const bool local = slice_has_prefix(one, SLICE("localhost:"));
    const struct slice rest = local ? slice_from(one, strlen("localhost")) : one;
    (void)snprintf(ret, size, "%s%.*s", local ? "127.0.0.1" : "", SLICE_ARGS(rest));
    return 0;
}

/* "HOST:PORT" → address; numeric IPv4, as our programs listen. */
static int address_read(const char *text, struct sockaddr_in *ret, struct err *reterr)
{
    char host[64] = "";
    const char *colon = strrchr(text, ':');
    const size_t size = colon == NULL ? sizeof host : (size_t)(colon - text);
    if (size < sizeof host)
        memcpy(host, text, size);
    *ret = (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)(colon == NULL ? 0 : strtoul(colon + 1, NULL, 10)))};
    return inet_pton(AF_INET, host, &ret->sin_addr) == 1
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "address %s: only a numeric IPv4 HOST:PORT, or localhost", text);
}

/* --- etcd --- */

/* The store asks for numbers of its cluster and member that stay; the folder keeps them. */
static int identity(const char *directory, char *member, char *cluster, struct err *reterr)
{
    uint64_t ids[3];
    struct buf text = {0};
    char *path = mem_printf("%s/identity", directory);
    int rv = directory_make(directory, 0700, reterr);
    if (rv == 0 && access(path, F_OK) != 0) {
        rv = random_bytes(ids, sizeof ids, reterr);
        buf_printf(&text, "%016llx %016llx%016llx\n", (unsigned long long)ids[0], (unsigned long long)ids[1],
                   (unsigned long long)ids[2]);
        if (rv == 0)
            rv = file_write(path, buf_slice(&text), 0600, reterr);
    } else if (rv == 0) {
        rv = text_file_read(path, &text, reterr);
    }
    if (rv == 0 && sscanf(text.data, "%16[0-9a-f] %32[0-9a-f]", member, cluster) != 2)
        rv = err_set(reterr, ERR_CORRUPT, "%s is damaged: remove the folder %s", path, directory);
    buf_release(&text);
    mem_free(path);
    return rv;
}

/* A port for the store's own protocol, beside the one that the flags name. Bound here and handed over, so that it stays
 * ours. */
static int store_port(char *ret, size_t size, struct err *reterr)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &length) != 0)
        return err_set_errno(reterr, errno, "listen on 127.0.0.1");
    (void)snprintf(ret, size, "127.0.0.1:%u", ntohs(address.sin_port));
    sockets_pass(&fd, 1);
    return 0;
}

static int plan_etcd(struct given_flags *f, struct process_plan *p, struct err *reterr)
{
    char http[256], client[64], member[17], cluster[33], text[256];
    const char *data = value_of(f, "data-dir", "default.etcd");
    int rv = url_address("listen-client-urls", value_of(f, "listen-client-urls", "http://localhost:2379"), http,
                         sizeof http, reterr);
    if (rv == 0)
        rv = identity(data, member, cluster, reterr);
    if (rv == 0)
        rv = store_port(client, sizeof client, reterr);
    if (rv < 0)
        return rv;
    word(p, "listen-http", http);
    word(p, "listen-client", client);
    word(p, "listen-peer", "127.0.0.1:0"); /* nobody comes */
    word(p, "member-id", member);
    word(p, "cluster-id", cluster);
    (void)snprintf(text, sizeof text, "%s=%s", member, client);
    word(p, "members", text);
    word(p, "clients", text);
    char *directory = mem_printf("%s/store", data);
    word(p, "data", directory);
    mem_free(directory);
    return 0;
}

/* --- kube-apiserver --- */

/* The store says at its plain address where its clients come in. */
static int find_store(const char *address, char *ret, size_t size, struct err *reterr)
{
    static const char ask[] = "GET /debug/state HTTP/1.0\r\n\r\n", mark[] = " client ";
    struct sockaddr_in to;
    char response[TEXT_MAX];
    size_t got = 0;
    ssize_t n = 0;
    int rv = address_read(address, &to, reterr);
    if (rv < 0)
        return rv;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) != 0 ||
        write(fd, ask, strlen(ask)) != (ssize_t)strlen(ask)) {
        rv = err_set_errno(reterr, errno, "--etcd-servers: ask %s", address);
    } else {
        while (got < sizeof response - 1 && (n = read(fd, response + got, sizeof response - 1 - got)) > 0)
            got += (size_t)n;
        response[got] = '\0';
        const char *at = strstr(response, mark);
        if (at == NULL)
            rv = err_set(reterr, ERR_BAD_REQUEST,
                         "--etcd-servers: what answers at %s is no store of keelson: the program etcd must be the one "
                         "in this folder",
                         address);
        else
            (void)snprintf(ret, size, "%.*s", (int)strcspn(at + strlen(mark), " \r\n"), at + strlen(mark));
    }
    if (fd >= 0)
        (void)close(fd);
    return rv;
}

static int plan_apiserver(struct given_flags *f, struct process_plan *p, struct err *reterr)
{
    char http[256], store[256], text[512];
    const char *directory = value_of(f, "cert-dir", "/var/run/kubernetes"),
               *host = value_of(f, "bind-address", "0.0.0.0"), *port = value_of(f, "secure-port", "6443"),
               *certificate = value_of(f, "tls-cert-file", NULL), *key = value_of(f, "tls-private-key-file", NULL);
    int rv =
        url_address("etcd-servers", value_of(f, "etcd-servers", "http://localhost:2379"), http, sizeof http, reterr);
    if (rv == 0)
        rv = find_store(http, store, sizeof store, reterr);
    if (rv < 0)
        return rv;
    if (strcmp(host, "localhost") == 0)
        host = "127.0.0.1";
    word(p, "store", store);
    (void)snprintf(text, sizeof text, "%s:%s", host, port);
    word(p, "listen", text);
    (void)snprintf(text, sizeof text, "%s:%s",
                   value_of(f, "advertise-address", strcmp(host, "0.0.0.0") == 0 ? "127.0.0.1" : host), port);
    word(p, "advertise", text);
    (void)snprintf(text, sizeof text, "%s/apiserver.crt", directory);
    word(p, "tls-cert", certificate == NULL ? text : certificate);
    (void)snprintf(text, sizeof text, "%s/apiserver.key", directory);
    word(p, "tls-key", key == NULL ? text : key);
    return 0;
}

static const struct substitute {
    const char *name, *program;
    const struct flag_mapping *flags;
    int (*plan)(struct given_flags *f, struct process_plan *p, struct err *reterr);
} substitutes[] = {
    {"etcd", "raftstore", etcd_flags, plan_etcd},
    {"kube-apiserver", "apiserver", api_flags, plan_apiserver},
};

int keelson_envtest(struct keelson_args a)
{
    struct given_flags f = {0};
    struct cluster c = {0};
    struct process_plan p = {0};
    struct err err;
    const struct substitute *s = NULL;
    for (size_t i = 0; a.argc > 1 && i < ARRAY_LEN(substitutes); i++)
        if (strcmp(a.argv[1], substitutes[i].name) == 0)
            s = &substitutes[i];
    if (s == NULL)
        return complain_usage(KEELSON_ENVTEST_USAGE);
    int rv = flags_take(a.argc - 1, a.argv + 1, &f, &err);
    if (rv == 0 && f.version) { /* both are asked in this way which they are */
        (void)printf(strcmp(s->name, "etcd") == 0 ? "etcd Version: 3.5.0 (keelson)\n" : "Kubernetes v1.32.5+keelson\n");
        return 0;
    }
    if (rv == 0 && f.help) {
        help(s->name, s->flags);
        return 0;
    }
    if (rv == 0)
        rv = programs_find(&c, &err);
    if (rv == 0) {
        p.argv[p.argc++] = mem_printf("%s/%s", c.programs, s->program);
        pass_on(&f, s->name, s->flags, &p);
        rv = s->plan(&f, &p, &err);
    }
    if (rv == 0) {
        (void)execv(p.argv[0], p.argv);
        rv = err_set_errno(&err, errno, "start %s", p.argv[0]);
    }
    (void)fprintf(stderr, "%s: %s\n", s->name, err.message);
    plan_release(&p);
    return 1;
}
