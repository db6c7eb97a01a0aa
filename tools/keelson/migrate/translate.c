/* Translates the flags of three static pods; see translate.h. The table of Kubernetes' flags decides on all that have
 * no rule here. */
#include "common/base.h"
#include "tools/keelson/migrate/translate.h"

#include <stdio.h>
#include <strings.h>

#include "common/kube/flags/kube_flags.h"
#include "common/kube/version.h"

#define AUDIT_DIRECTORY "/var/log/keelson" /* the API server's unit can write nowhere else */

void translation_add(const struct translation *t, struct json *list, const char *format, ...)
{
    char text[2 * ERR_MESSAGE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* a long one is cut */
    va_end(arguments);

    json_append(list, json_new_str(t->pods->doc, text));
}

/* The translation of one pod. */
struct part {
    struct translation *t;
    const struct static_pod *pod;
    const char *program;
    struct buf arguments;
};

static void decline(const struct part *p, struct pod_flag f, const char *why)
{
    translation_add(p->t, p->t->refusals, "%s --%s: %s", p->program, f.name, why);
}

static void remark(const struct part *p, struct pod_flag f, struct slice text)
{
    translation_add(p->t, p->t->notes, "%s --%s: %.*s", p->program, f.name, SLICE_ARGS(text));
}

static void give(const struct part *p, const char *key, struct slice value)
{
    const struct setting *s = setting_find(key);
    struct err why;

    if (setting_check(s, value, &why) == 0)
        setting_set(s, p->t->cluster, value);
    else
        translation_add(p->t, p->t->refusals, "%s: keelson's setting %s %s", p->program, key, why.message);
}

/* --- rules --- */

static void pass(struct part *p, struct pod_flag f)
{
    SCOPED_TEXT char *word = mem_printf("--%s=%s", f.name, f.value);
    list_append(&p->arguments, slice_str(word));
}

static void need_file(struct part *p, struct pod_flag f)
{
    if (static_pod_path(p->pod, f.value)[0] == '\0')
        decline(p, f, "must name a file in a hostPath volume");
}

static void pass_file(struct part *p, struct pod_flag f)
{
    if (f.value[0] == '\0')
        return;

    need_file(p, f);
    pass(p, (struct pod_flag){f.name, static_pod_path(p->pod, f.value)});
}

static void token_key(struct part *p, struct pod_flag f)
{
    if (p->t->has_former_token_keys)
        pass_file(p, f);
    else
        need_file(p, f);
}

static void same_ca(struct part *p, struct pod_flag f)
{
    if (strcmp(static_pod_path(p->pod, f.value), static_pod_file(&p->t->pods[KUBE_APISERVER], "client-ca-file")) != 0)
        decline(p, f, "must be the file of kube-apiserver's --client-ca-file, because keelson has one CA for both");
}

static void api_port(struct part *p, struct pod_flag f)
{
    if (strcmp(f.value, "6443") != 0)
        decline(p, f, "can only be 6443");
}

static void local_etcd(struct part *p, struct pod_flag f)
{
    const char *own = static_pod_flag(&p->t->pods[KUBE_ETCD], "listen-client-urls");
    for (struct slice servers = slice_str(f.value); servers.size > 0;) {
        const struct slice server = slice_cut(&servers, ',');
        for (struct slice rest = slice_str(own); rest.size > 0;)
            if (slice_equal(slice_cut(&rest, ','), server))
                return;
    }
    decline(p, f, "must include one of the --listen-client-urls of this master's etcd");
}

static void audit_path(struct part *p, struct pod_flag f)
{
    if (f.value[0] != '\0') {
        f.value = AUDIT_DIRECTORY "/audit.log";
        remark(p, f, SLICE("the log continues in " AUDIT_DIRECTORY "/audit.log, and requests do not wait for it"));
    }
    pass(p, f);
}

static void health_address(struct part *p, struct pod_flag f)
{
    if (!list_has("127.0.0.1 10257 10259", slice_str(f.value)))
        remark(p, f, SLICE("the standard port listens only on 127.0.0.1, because it has no authentication"));
}

static void service_range(struct part *p, struct pod_flag f)
{
    give(p, "serviceCIDR", slice_str(f.value));
    p->t->cluster->dual_stack = strchr(f.value, ',') != NULL;
}

static void pod_range(struct part *p, struct pod_flag f) { give(p, "clusterCIDR", slice_str(f.value)); }

static void port_range(struct part *p, struct pod_flag f) { give(p, "nodePortRange", slice_str(f.value)); }

static void privileged(struct part *p, struct pod_flag f)
{
    if (strcmp(f.value, "true") != 0)
        decline(p, f, "must be true: keelson leaves it to Pod Security to forbid privileged containers");
}

enum { OF_API = 1 << KUBE_APISERVER, OF_CONTROLLERS = 1 << KUBE_CONTROLLERS, OF_SCHEDULER = 1 << KUBE_SCHEDULER };

static const struct rule {
    unsigned programs;
    const char *flags;
    void (*apply)(struct part *p, struct pod_flag f); /* NULL: keelson has its own value */
    const char *absent; /* Kubernetes' default, if the rule applies to that too; otherwise NULL */
} rules[] = {
    {OF_API, "apiserver-count", NULL, NULL}, /* the reconciler `lease` ignores it */
    {OF_API, "advertise-address bind-address emulated-version proxy-client-cert-file proxy-client-key-file", NULL,
     NULL},
    {OF_API,
     "client-ca-file tls-cert-file tls-private-key-file requestheader-client-ca-file etcd-cafile etcd-certfile "
     "etcd-keyfile kubelet-client-certificate kubelet-client-key",
     need_file, ""},
    {OF_API, "service-account-key-file service-account-signing-key-file", token_key, ""},
    {OF_API,
     "admission-control-config-file audit-policy-file audit-webhook-config-file authentication-config "
     "authentication-token-webhook-config-file authorization-config authorization-webhook-config-file "
     "encryption-provider-config kubelet-certificate-authority oidc-ca-file token-auth-file",
     pass_file, NULL},
    {OF_API, "secure-port", api_port, NULL},
    {OF_API, "etcd-servers", local_etcd, ""},
    {OF_API, "audit-log-path", audit_path, NULL},
    {OF_API, "service-cluster-ip-range", service_range, "10.0.0.0/24"},
    {OF_API, "service-node-port-range", port_range, NULL},
    {OF_API, "allow-privileged", privileged, "false"},
    {OF_API, "enable-bootstrap-token-auth", pass, "false"},
    {OF_API, "requestheader-username-headers requestheader-group-headers requestheader-extra-headers-prefix", pass, ""},

    {OF_CONTROLLERS | OF_SCHEDULER,
     "kubeconfig master authentication-kubeconfig authorization-kubeconfig client-ca-file requestheader-client-ca-file "
     "leader-elect",
     NULL, NULL},
    {OF_CONTROLLERS | OF_SCHEDULER, "bind-address secure-port", health_address, NULL},
    {OF_CONTROLLERS, "cluster-name service-account-private-key-file service-cluster-ip-range", NULL, NULL},
    {OF_CONTROLLERS, "cluster-signing-cert-file root-ca-file", same_ca, ""},
    {OF_CONTROLLERS, "cluster-signing-key-file", need_file, ""},
    {OF_CONTROLLERS, "cluster-cidr", pod_range, NULL},
    {OF_CONTROLLERS, "allocate-node-cidrs", pass, "false"},
    {OF_SCHEDULER, "config", pass_file, NULL},
};

/* --- a pod --- */

static bool applies(const struct rule *r, const struct part *p)
{
    return (r->programs & 1u << (p->pod - p->t->pods)) != 0;
}

static void follow_table(struct part *p, struct pod_flag f)
{
    struct kube_flag given = {.name = f.name, .value = f.value};
    struct err why;

    if (!flag_table_flag(p->program, slice_str(f.name), &given.row))
        decline(p, f, "keelson does not know this flag");
    else if (kube_flag_check(&given, &why) != 0)
        translation_add(p->t, p->t->refusals, "%s %s", p->program, why.message);
    else if (given.row.support == SUPPORT_FULL)
        pass(p, f);
    else if (given.row.values.size == 0) /* otherwise it asks for what keelson does anyway */
        remark(p, f, given.row.reason);
}

static void translate_flag(struct part *p, struct pod_flag f)
{
    for (const struct rule *r = rules; r < rules + ARRAY_LEN(rules); r++) {
        if (!applies(r, p) || !list_has(r->flags, slice_str(f.name)))
            continue;

        if (r->apply != NULL)
            r->apply(p, f);
        return;
    }
    follow_table(p, f);
}

static void translate_defaults(struct part *p)
{
    SCOPED(buf_release) struct buf name = {0};
    for (const struct rule *r = rules; r < rules + ARRAY_LEN(rules); r++)
        for (struct slice rest = slice_str(r->flags); applies(r, p) && r->absent != NULL && list_next(&rest, &name);)
            if (static_pod_flag(p->pod, name.data)[0] == '\0')
                r->apply(p, (struct pod_flag){name.data, r->absent});
}

static void give_exceptions(const struct part *p, struct slice hosts)
{
    SCOPED(buf_release) struct buf list = {0};
    while (hosts.size > 0)
        list_append(&list, slice_trim(slice_cut(&hosts, ',')));

    give(p, "proxy.except", buf_slice(&list));
}

/* kubeadm copies the proxy variables of its own environment into the pods. */
static void translate_variable(const struct part *p, const char *name, struct slice value)
{
    if (strcasecmp(name, "http_proxy") == 0)
        give(p, "proxy.http", value);
    else if (strcasecmp(name, "https_proxy") == 0)
        give(p, "proxy.https", value);
    else if (strcasecmp(name, "no_proxy") == 0)
        give_exceptions(p, value);
    else if (strcasestr(name, "_proxy") != NULL || list_has("GOGC GOMAXPROCS GOMEMLIMIT TZ", slice_str(name)))
        translation_add(p->t, p->t->notes, "%s: the variable %s has no effect", p->program, name);
    else
        translation_add(p->t, p->t->refusals, "%s: keelson cannot honour the variable %s", p->program, name);
}

static void complete_api(struct part *p)
{
    for (struct json_iterator i = json_iterate(json_get(p->pod->container, "env")); json_next(&i);)
        if (json_string_at(i.value, "name").size > 0)
            translate_variable(p, json_string_at(i.value, "name").data, json_string_at(i.value, "value"));
    if (json_size(json_get(p->pod->spec, "hostAliases")) > 0)
        translation_add(p->t, p->t->refusals, "%s: move its hostAliases to /etc/hosts", p->program);

    if (static_pod_flag(p->pod, "kubelet-certificate-authority")[0] == '\0')
        list_append(&p->arguments, SLICE("--kubelet-insecure-tls"));
    list_append(&p->arguments, SLICE("--tunnel-to-pods=false")); /* the master is a node of the pod network */
    buf_printf(&p->arguments, " " EMULATED_VERSION_FLAG "1.%u", p->t->minor);
}

static void translate_pod(struct translation *t, enum component which, const char *setting)
{
    struct part p = {.t = t, .pod = &t->pods[which], .program = component_names[which]};

    for (size_t i = 0; i < p.pod->flag_count; i++)
        translate_flag(&p, p.pod->flags[i]);
    translate_defaults(&p);
    if (which == KUBE_APISERVER)
        complete_api(&p);

    give(&p, setting, buf_slice(&p.arguments));
    buf_release(&p.arguments);
}

/* The way back gives etcd another directory. */
static void check_etcd(struct translation *t)
{
    static const char *const needed[] = {"name", "advertise-client-urls", "initial-advertise-peer-urls",
                                         "listen-peer-urls"};
    static const char *const unwanted[] = {"wal-dir", "config-file", "force-new-cluster"};
    const struct part p = {.t = t, .pod = &t->pods[KUBE_ETCD], .program = "etcd"};

    for (size_t i = 0; i < ARRAY_LEN(needed); i++)
        if (static_pod_flag(p.pod, needed[i])[0] == '\0')
            decline(&p, (struct pod_flag){needed[i], ""}, "the way back needs this flag");
    for (size_t i = 0; i < ARRAY_LEN(unwanted); i++)
        if (static_pod_flag(p.pod, unwanted[i])[0] != '\0')
            decline(&p, (struct pod_flag){unwanted[i], ""}, "the way back does not work with this flag");
}

void translate(struct translation *t)
{
    struct cluster *c = t->cluster;
    ASSERT(c->masters == 1);
    (void)snprintf(c->pod_network, sizeof c->pod_network, "none");
    c->disable_dns = c->disable_service_proxy = c->disable_network_policy = true;

    if (t->minor < KUBE_MINOR_OLDEST || t->minor > KUBE_MINOR_NUMBER)
        translation_add(t, t->refusals, "it runs Kubernetes 1.%u, but keelson takes over only 1.%d to 1.%d", t->minor,
                        KUBE_MINOR_OLDEST, KUBE_MINOR_NUMBER);

    translate_pod(t, KUBE_APISERVER, "arguments.apiserver");
    translate_pod(t, KUBE_CONTROLLERS, "arguments.controllers");
    translate_pod(t, KUBE_SCHEDULER, "arguments.scheduler");
    check_etcd(t);
}
