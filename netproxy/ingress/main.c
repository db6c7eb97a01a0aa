/* The ingress program: parses the flags, creates the real env and runs the controller. */
#include "common/base.h"

#include "common/kube/client/multiplex.h"
#include "common/kube/client/process.h"
#include "common/mem.h"
#include "common/uv/uv_confine.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_seed.h"
#include "netproxy/ingress/haproxy/confined.h"
#include "netproxy/ingress/haproxy/launcher.h"
#include "netproxy/ingress/ingress.h"

#include <malloc.h>
#include <unistd.h>

struct process {
    struct ingress *ingress;
    const char *node_name, *state, *program, *user, *chroot, *node_selector, *addresses, *certificate, *address,
        *proxies;
    const char *proxy_protocol, *access_log, *metrics_address;
    int64_t http_port, https_port;
    uint64_t header_bytes, buffered_bytes;
    bool confine;
};

static bool ready(void *component) { return ingress_ready(((struct process *)component)->ingress); }
static void waits(void *component, struct buf *out) { ingress_waits(((struct process *)component)->ingress, out); }
static void metrics(void *component, struct buf *out) { ingress_metrics(((struct process *)component)->ingress, out); }

static void close_ingress(void *component, void (*closed)(void *arg), void *arg)
{
    ingress_close(((struct process *)component)->ingress, closed, arg);
}

/* Converts commas to HAProxy's spaces, and rejects characters that could end the list in its configuration. */
static int take_list(const char *flag, const char *text, char **ret, struct err *reterr)
{
    if (strspn(text, "0123456789abcdefABCDEF:./,") != strlen(text))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "--%s '%s' must be comma-separated addresses or CIDRs, such as 10.0.0.0/8", flag, text);
    *ret = mem_strdup(text);
    for (char *at = *ret; (at = strchr(at, ',')) != NULL;)
        *at = ' ';
    return 0;
}

static int take_word(const char *flag, const char *text, struct err *reterr)
{
    return strpbrk(text, " \t\r\n\"'\\#") == NULL
               ? 0
               : err_set(reterr, ERR_BAD_REQUEST, "--%s '%s' must not contain spaces, quotes or '#'", flag, text);
}

static int check(const struct process *me, struct err *reterr)
{
    const struct {
        const char *flag, *text;
    } words[] = {{"state", me->state},     {"haproxy-user", me->user},     {"haproxy-chroot", me->chroot},
                 {"address", me->address}, {"access-log", me->access_log}, {"haproxy-metrics", me->metrics_address}};
    if (me->node_name == NULL || me->state == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "--node-name and --state are required");
    if (me->state[0] != '/' || strlen(me->state) > INGRESS_DIRECTORY_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "--state '%s' must be an absolute path of at most %d bytes", me->state,
                       INGRESS_DIRECTORY_MAX);
    if (me->http_port < 1 || me->http_port > UINT16_MAX || me->https_port < 1 || me->https_port > UINT16_MAX ||
        me->http_port == me->https_port)
        return err_set(reterr, ERR_BAD_REQUEST, "--http-port and --https-port must be different ports from 1 to 65535");
    if (me->header_bytes < 8192 || me->header_bytes > 1048576)
        return err_set(reterr, ERR_BAD_REQUEST, "--max-header-bytes must be from 8k to 1m");
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (take_word(words[i].flag, words[i].text, reterr) != 0)
            return ERR_BAD_REQUEST;
    return 0;
}

/* HAProxy's files are written again after a boot, so only the last good configuration is synced. */
static int open_state(struct kube_process *p, const char *directory, struct disk *ret_durable, struct err *reterr)
{
    int rv = uv_env_add_disk(p->uv, directory, reterr);
    if (rv != 0)
        return rv;
    uv_env_disk_scratch(p->uv);
    const struct disk scratch = p->env->disk;
    rv = uv_env_add_files(p->uv, directory, reterr);
    if (rv == 0)
        *ret_durable = p->env->disk;
    p->env->disk = scratch;
    return rv;
}

static int start(void *component, struct kube_process *p, struct err *reterr)
{
    struct process *me = component;
    SCOPED_TEXT char *proxies = NULL, *proxy_protocol = NULL;
    struct disk durable = {0};
    char launcher[PATH_MAX];
    int rv = check(me, reterr);
    if (rv == 0)
        rv = launcher_path("haproxy", launcher, reterr);
    if (rv == 0 && me->confine && (p->key == NULL || !uv_has_landlock()))
        rv = err_set(reterr, ERR_BAD_REQUEST, "--haproxy-confine requires --key and a kernel with Landlock");
    if (rv == 0)
        rv = take_list("proxies", me->proxies, &proxies, reterr);
    if (rv == 0)
        rv = take_list("proxy-protocol-from", me->proxy_protocol, &proxy_protocol, reterr);
    if (rv == 0)
        rv = open_state(p, me->state, &durable, reterr);
    if (rv == 0) {
        uv_env_add_proc(p->uv);
        (void)mallopt(M_ARENA_MAX, 1); /* otherwise each thread that has run a pass keeps that much memory */
        uv_env_add_workers(p->uv, 1);
        kube_client_multiplex(p->client);
        const struct ingress_options o = {
            .client = p->client,
            .durable = durable,
            .node_name = me->node_name,
            .program = me->program[0] != '\0' ? me->program : launcher,
            .hidden = me->confine ? p->key : NULL,
            .config = {.directory = me->state,
                       .address = me->address,
                       .http_port = (unsigned)me->http_port,
                       .https_port = (unsigned)me->https_port,
                       .header_bytes = (unsigned)me->header_bytes,
                       .buffered_bytes = me->buffered_bytes,
                       .user = geteuid() == 0 && me->user[0] != '\0' ? me->user : NULL,
                       .chroot = me->chroot[0] != '\0' ? me->chroot : NULL,
                       .proxies = proxies,
                       .proxy_protocol = proxy_protocol,
                       .access_log = me->access_log,
                       .metrics = me->metrics_address},
            .node_selector = me->node_selector,
            .addresses = me->addresses,
            .certificate = me->certificate,
        };
        rv = ingress_new(p->env, &o, &me->ingress, reterr);
    }
    return rv;
}

int main(int argc, char **argv)
{
    uv_seed_tables();
    struct process me = {.program = "",
                         .user = "haproxy",
                         .chroot = "",
                         .node_selector = "",
                         .addresses = "",
                         .certificate = "",
                         .address = "0.0.0.0",
                         .proxies = "",
                         .proxy_protocol = "",
                         .access_log = "",
                         .metrics_address = "",
                         .http_port = 80,
                         .https_port = 443,
                         .buffered_bytes = UINT64_C(8) << 30,
                         .header_bytes = 32768};
    const struct flag flags[] = {
        {"node-name", FLAG_TEXT, &me.node_name, "name of this node", 0, NULL},
        {"state", FLAG_TEXT, &me.state, "directory for HAProxy's configuration; created if it is missing", 0, NULL},
        {"address", FLAG_TEXT, &me.address, "IP address on which HAProxy listens", 0, NULL},
        {"http-port", FLAG_INT, &me.http_port, "port on which HAProxy serves HTTP", 0, NULL},
        {"https-port", FLAG_INT, &me.https_port, "port on which HAProxy serves HTTPS", 0, NULL},
        {"max-buffered-bytes", FLAG_SIZE, &me.buffered_bytes,
         "disk space for uploads without Content-Length; one namespace may use half of it", 0, NULL},
        {"max-header-bytes", FLAG_SIZE, &me.header_bytes, "limit for the headers of one request or response", 0, NULL},
        {"default-certificate", FLAG_TEXT, &me.certificate,
         "NAMESPACE/NAME of the TLS Secret for hosts without their own; if empty, a self-signed certificate is used", 0,
         NULL},
        {"status-addresses", FLAG_TEXT, &me.addresses,
         "comma-separated addresses or host names to publish in the status of Ingresses; if empty, the nodes' "
         "addresses",
         0, NULL},
        {"node-selector", FLAG_TEXT, &me.node_selector,
         "label selector of the nodes that run the ingress controller; if empty, all nodes", 0, NULL},
        {"proxies", FLAG_TEXT, &me.proxies, "comma-separated CIDRs of proxies whose X-Forwarded- headers are trusted",
         0, NULL},
        {"proxy-protocol-from", FLAG_TEXT, &me.proxy_protocol,
         "comma-separated CIDRs of clients that must use the PROXY protocol", 0, NULL},
        {"access-log", FLAG_TEXT, &me.access_log, "syslog destination of the access log: /dev/log or ADDRESS:PORT", 0,
         NULL},
        {"haproxy-metrics", FLAG_TEXT, &me.metrics_address,
         "ADDRESS:PORT on which HAProxy serves /metrics; if empty, it is disabled", 0, NULL},
        {"haproxy", FLAG_TEXT, &me.program,
         "name or path of HAProxy 3.0 or later; if empty, /usr/sbin/haproxy if that fits, or else keelson's own", 0,
         NULL},
        {"haproxy-user", FLAG_TEXT, &me.user,
         "user that HAProxy switches to when root starts it; if empty, it does not switch", 0, NULL},
        {"haproxy-chroot", FLAG_TEXT, &me.chroot,
         "empty directory that HAProxy chroots to when it switches to --haproxy-user, unless --access-log is a socket",
         0, "KEELSON_HAPROXY_CHROOT"},
        {"haproxy-confine", FLAG_BOOL, &me.confine,
         "limit HAProxy to system files and --state with Landlock, so that it cannot read --key", 0,
         "KEELSON_HAPROXY_CONFINE"},
        {0},
    };
    const struct kube_process_spec spec = {
        .component = "ingress",
        .usage = "ingress: configures an HAProxy on this node from Ingresses and Gateways\nusage: ingress --node-name "
                 "NAME --state DIRECTORY --apiservers URL,URL --ca FILE --cert FILE --key FILE",
        .listen_http = "127.0.0.1:10254",
        .flags = flags,
        .start = start,
        .ready = ready,
        .waits = waits,
        .metrics = metrics,
        .close = close_ingress,
    };
    if (argc > 1 && strcmp(argv[1], CONFINED_FLAG) == 0)
        return confined_main(argc, argv);
    return kube_process_main(&spec, &me, argc, argv);
}
