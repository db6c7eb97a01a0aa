/* keelson envtest: substitutes for etcd and kube-apiserver in test suites that start them themselves, as Go's
 * controller-runtime does. It translates their flags to those of raftstore and apiserver and then executes that
 * program, so the parent can wait for it and signal it. Unsupported flags are reported on standard error. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/decimal.h"
#include "common/kube/flags/flag_table.h"
#include "common/kube/version.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cluster/inherit.h"
#include "tools/keelson/settings/settings.h"

#define NODES_VARIABLE "KEELSON_ENVTEST_NODES"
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

/* Maps a flag to ours. A flag without `ours` is read by name, or needs no translation. */
struct flag_mapping {
    const char *name, *ours, *help;
};

/* Suites give every server the range 10.0.0.0/24, and may rely on keelson's. The store of a suite has no TLS. A suite
 * must also start if it emulates a version that keelson cannot. */
static const char withheld[] = "service-cluster-ip-range etcd-cafile etcd-certfile etcd-keyfile emulated-version";

/* Suites repeat a flag for each of its values. Of these flags, the apiserver would take only the last. */
static const char lists[] = "authorization-mode disable-admission-plugins requestheader-allowed-names "
                            "requestheader-username-headers requestheader-uid-headers requestheader-group-headers "
                            "requestheader-extra-headers-prefix tls-cipher-suites";

/* The apiserver takes the other supported flags as they are. */
static const struct flag_mapping api_flags[] = {
    {"etcd-servers", NULL, "URL of the store, which must be the etcd program of this directory"},
    {"bind-address", NULL, "IP address to listen on"},
    {"secure-port", NULL, "port to listen on"},
    {"advertise-address", NULL, "IP address at which clients reach the server; default: --bind-address"},
    {"cert-dir", NULL, "directory with apiserver.crt and apiserver.key"},
    {"tls-cert-file", NULL, "serving certificate; default: the one in --cert-dir"},
    {"tls-private-key-file", NULL, "private key of --tls-cert-file"},
    {"service-account-signing-key-file", "service-account-key-file", "key that signs ServiceAccount tokens"},
    {"service-account-key-file", NULL, "ignored: tokens are verified with the public half of the signing key"},
    {"allow-privileged", NULL, "ignored: privileged containers are always allowed"},
    {0},
};

static const struct flag_mapping etcd_flags[] = {
    {"data-dir", NULL, "data directory; created if missing"},
    {"listen-client-urls", NULL, "http://HOST:PORT that serves /health; pass it to --etcd-servers"},
    {"advertise-client-urls", NULL, "ignored: --listen-client-urls is used"},
    {"listen-peer-urls", NULL, "ignored: the store has one member"},
    {"initial-advertise-peer-urls", NULL, "ignored: the store has one member"},
    {"name", "name", "name of the member"},
    {"quota-backend-bytes", "quota-bytes", "size of the state in bytes above which only deletions are accepted"},
    {"unsafe-no-fsync", "unsafe-no-fsync", "do not sync writes to disk"},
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
    (void)printf("%s: %s with the flags of %s, for test suites (KUBEBUILDER_ASSETS)\n\n", program,
                 rows == api_flags ? "keelson's apiserver" : "keelson's store", program);
    for (const struct flag_mapping *row = rows; row->name != NULL; row++)
        (void)printf("  --%-42s %s\n", row->name, row->help);
    if (rows == api_flags)
        (void)printf("\nThe flags that the manual's reference lists as supported work too, except: %s.", withheld);
    (void)printf("\nOther flags are accepted and ignored, with a warning on standard error.\n");
}

static void word(struct process_plan *p, const char *name, const char *value)
{
    ASSERT(p->argc < KEELSON_ARGS_MAX - 1); /* GIVEN_MAX is far below */
    p->argv[p->argc++] = mem_printf("--%s=%s", name, value);
}

static const char *our_name(const char *program, const struct flag_mapping *row, const char *name)
{
    struct flag_row known;
    if (row->name != NULL)
        return row->ours;

    const bool is_supported = flag_table_flag(program, slice_str(name), &known) && known.support == SUPPORT_FULL;
    return is_supported && !list_has(withheld, slice_str(name)) ? name : NULL;
}

static void pass_one(const struct given_flags *f, const struct given *g, const char *ours, struct process_plan *p)
{
    SCOPED(buf_release) struct buf value = {0};

    for (const struct given *one = list_has(lists, slice_str(g->name)) ? f->all : g; one <= g; one++)
        if (strcmp(one->name, g->name) == 0)
            buf_printf(&value, "%s%s", value.size > 0 ? "," : "", one->value);

    if (value.size > 0)
        word(p, ours, value.data);
}

/* Translates the flags that have an equivalent, and warns about the others. */
static void pass_on(struct given_flags *f, const char *program, const struct flag_mapping *rows, struct process_plan *p)
{
    SCOPED(buf_release) struct buf ignored = {0};

    for (const struct given *g = f->all; g < f->all + f->count; g++) {
        const struct flag_mapping *row = rows;
        while (row->name != NULL && strcmp(row->name, g->name) != 0)
            row++;

        const char *ours = our_name(program, row, g->name);
        if (ours != NULL)
            pass_one(f, g, ours, p);
        else if (row->name == NULL)
            buf_printf(&ignored, " --%s=%s", g->name, g->value);
    }

    if (ignored.size > 0)
        (void)fprintf(stderr, "%s: ignoring unsupported flags:%s\n", program, ignored.data);
}

/* --- addresses --- */

/* Converts "http://localhost:2379" to a numeric HOST:PORT. Uses the first URL of a list. */
static int url_address(const char *flag, const char *url, char *ret, size_t size, struct err *reterr)
{
    struct slice text = slice_str(url), one = slice_cut(&text, ',');
    if (!slice_has_prefix(one, SLICE("http://")))
        return err_set(reterr, ERR_BAD_REQUEST, "--%s %s: the URL must be http://HOST:PORT", flag, url);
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
               : err_set(reterr, ERR_BAD_REQUEST, "address %s: HOST:PORT must have a numeric IPv4 address or localhost",
                         text);
}

/* --- etcd --- */

/* The store needs stable cluster and member IDs, so they are kept in the data directory. */
static int identity(const char *directory, char *member, char *cluster, struct err *reterr)
{
    uint64_t ids[3];
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf("%s/identity", directory);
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
        rv = err_set(reterr, ERR_CORRUPT, "%s is corrupt: remove the directory %s", path, directory);
    return rv;
}

/* Binds a port for the store's native protocol, in addition to the one in the flags. The store inherits the socket,
 * so no other process can take the port. */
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
    word(p, "listen-peer", "127.0.0.1:0"); /* no peer connects */
    word(p, "member-id", member);
    word(p, "cluster-id", cluster);
    (void)snprintf(text, sizeof text, "%s=%s", member, client);
    word(p, "members", text);
    word(p, "clients", text);
    SCOPED_TEXT char *directory = mem_printf("%s/store", data);
    word(p, "data", directory);
    return 0;
}

/* --- kube-apiserver --- */

/* Gets the store's client address from its HTTP port. */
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
        rv = err_set_errno(reterr, errno, "--etcd-servers: connect to %s", address);
    } else {
        while (got < sizeof response - 1 && (n = read(fd, response + got, sizeof response - 1 - got)) > 0)
            got += (size_t)n;
        response[got] = '\0';
        const char *at = strstr(response, mark);
        if (at == NULL)
            rv = err_set(
                reterr, ERR_BAD_REQUEST,
                "--etcd-servers: the server at %s is not keelson's store: use the etcd program of this directory",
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

/* The child ends with this process, which goes on as the suite's API server. */
static int start_nodes(const struct process_plan *suite, struct err *reterr)
{
    const struct slice text = slice_str(getenv(NODES_VARIABLE));
    const int64_t count = text.size == 0 ? 0 : decimal_parse(text, KEELSON_SIMULATED_MAX);
    if (count < 0)
        return err_set(reterr, ERR_BAD_REQUEST, NODES_VARIABLE " must be a number up to %d", KEELSON_SIMULATED_MAX);
    const pid_t pid = count == 0 ? 1 : fork();
    if (pid != 0)
        return pid > 0 ? 0 : err_set_errno(reterr, errno, "start the controllers");
    struct cluster c = {.local.simulated = (unsigned)count};
    if (freopen("/dev/null", "w", stdout) == NULL ||
        ephemeral_up(&c, &(struct ephemeral_options){.beside = suite}, reterr) != 0)
        (void)fprintf(stderr, "kube-apiserver: the controllers have stopped: %s\n", reterr->message);
    _exit(0);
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
    if (rv == 0 && f.version) { /* test suites query both programs' versions this way */
        (void)printf(strcmp(s->name, "etcd") == 0 ? "etcd Version: 3.5.0 (keelson)\n"
                                                  : "Kubernetes " KUBE_VERSION "\n");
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
    if (rv == 0 && s->plan == plan_apiserver)
        rv = start_nodes(&p, &err);
    if (rv == 0) {
        (void)setenv("KEELSON_APISERVER_PROCESSES", "1",
                     0); /* test suites run many at once; it fails only without memory */
        (void)execv(p.argv[0], p.argv);
        rv = err_set_errno(&err, errno, "start %s", p.argv[0]);
    }
    (void)fprintf(stderr, "%s: %s\n", s->name, err.message);
    plan_release(&p);
    return 1;
}
