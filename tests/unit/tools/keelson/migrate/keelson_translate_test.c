/* The flags of kubeadm's static pods become settings, notes and refusals. The usual flags are those of kubeadm 1.34. */
#include "tests/test.h"

/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/migrate/static_pod.c"
#include "tools/keelson/migrate/translate.c"
#include "tools/keelson/model/cluster.c"
#include "tools/keelson/settings/plan.c"
#include "tools/keelson/settings/settings.c"
/* NOLINTEND(bugprone-suspicious-include) */

static const char *const usual[COMPONENTS] = {
    "advertise-address=10.0.0.1 allow-privileged=true authorization-mode=Node,RBAC client-ca-file=/pki/ca.crt "
    "enable-admission-plugins=NodeRestriction enable-bootstrap-token-auth=true etcd-cafile=/pki/etcd/ca.crt "
    "etcd-certfile=/pki/e.crt etcd-keyfile=/pki/e.key etcd-servers=https://127.0.0.1:2379 "
    "kubelet-client-certificate=/pki/k.crt kubelet-client-key=/pki/k.key kubelet-preferred-address-types=InternalIP "
    "proxy-client-cert-file=/pki/p.crt proxy-client-key-file=/pki/p.key requestheader-allowed-names=front-proxy-client "
    "requestheader-client-ca-file=/pki/front-proxy-ca.crt requestheader-extra-headers-prefix=X-Remote-Extra- "
    "requestheader-group-headers=X-Remote-Group requestheader-username-headers=X-Remote-User secure-port=6443 "
    "service-account-issuer=https://a service-account-key-file=/pki/sa.pub "
    "service-account-signing-key-file=/pki/sa.key "
    "service-cluster-ip-range=10.112.0.0/12 tls-cert-file=/pki/a.crt tls-private-key-file=/pki/a.key",

    "allocate-node-cidrs=true authentication-kubeconfig=/c.conf authorization-kubeconfig=/c.conf "
    "bind-address=127.0.0.1 "
    "client-ca-file=/pki/ca.crt cluster-cidr=10.32.0.0/16 cluster-name=kubernetes "
    "cluster-signing-cert-file=/pki/ca.crt "
    "cluster-signing-key-file=/pki/ca.key controllers=*,bootstrapsigner,tokencleaner kubeconfig=/c.conf "
    "leader-elect=true "
    "requestheader-client-ca-file=/pki/front-proxy-ca.crt root-ca-file=/pki/ca.crt "
    "use-service-account-credentials=true "
    "service-account-private-key-file=/pki/sa.key service-cluster-ip-range=10.112.0.0/12",

    "authentication-kubeconfig=/s.conf authorization-kubeconfig=/s.conf bind-address=127.0.0.1 kubeconfig=/s.conf "
    "leader-elect=true",

    "name=a advertise-client-urls=https://10.0.0.1:2379 initial-advertise-peer-urls=https://10.0.0.1:2380 "
    "listen-client-urls=https://10.0.0.1:2379,https://127.0.0.1:2379 listen-peer-urls=https://10.0.0.1:2380",
};

struct example {
    enum component changed;
    const char *added;
    const char *wanted; /* in the result, which has no refusal unless this begins with "refused" */
    const char *unwanted, *removed, *variable;
    bool has_former_token_keys;
    unsigned minor;
};

static void print_manifest(const struct example *e, enum component which, struct buf *out)
{
    const bool is_changed = which == e->changed;
    struct buf flag = {0};
    buf_printf(out,
               "spec:\n  volumes: [{name: a, hostPath: {path: /etc/pki/}}, {name: b, hostPath: {path: /srv}}]\n"
               "  containers:\n"
               "  - volumeMounts: [{name: b, mountPath: /pki/in/, subPath: sub}, {name: a, mountPath: /pki}]\n"
               "    env: [%s]\n    command:\n    - %s\n",
               e->variable == NULL ? "" : e->variable, component_names[which]);

    for (struct slice rest = slice_str(usual[which]); list_next(&rest, &flag);)
        if (!is_changed || e->removed == NULL || !slice_has_prefix(buf_slice(&flag), slice_str(e->removed)))
            buf_printf(out, "    - --%s\n", flag.data);
    if (is_changed && e->added != NULL)
        buf_printf(out, "    - --%s\n", e->added);
    buf_release(&flag);
}

static void print_result(const struct translation *t, struct buf *out)
{
    for (const struct setting *s = settings; s->key != NULL; s++) {
        buf_printf(out, "%s: ", s->key);
        setting_get(s, t->cluster, out);
        buf_append_char(out, '\n');
    }

    for (struct json_iterator i = json_iterate(t->notes); json_next(&i);)
        buf_printf(out, "note %s\n", json_string(i.value).data);
    for (struct json_iterator i = json_iterate(t->refusals); json_next(&i);)
        buf_printf(out, "refused %s\n", json_string(i.value).data);
}

static void check_example(const struct example *e)
{
    struct json_doc *d = json_doc_new();
    struct static_pod pods[COMPONENTS];
    struct buf text = {0};
    for (enum component c = 0; c < COMPONENTS; c++) {
        print_manifest(e, c, &text);
        assert_ok(static_pod_parse(d, c, buf_slice(&text), &pods[c], NULL));
        buf_reset(&text);
    }

    struct cluster c = {0};
    struct translation t = {
        pods, e->minor == 0 ? 34 : e->minor, e->has_former_token_keys, &c, json_new_array(d), json_new_array(d)};
    plan_host(&c, true, false, "10.0.0.1", 1);
    translate(&t);
    print_result(&t, &text);

    if (strstr(text.data, e->wanted) == NULL || (e->unwanted != NULL && strstr(text.data, e->unwanted) != NULL) ||
        json_size(t.refusals) != (strncmp(e->wanted, "refused", 7) == 0))
        fail_msg("wanted \"%s\" in:\n%s", e->wanted, strstr(text.data, "proxy.http"));
    buf_release(&text);
    json_doc_free(d);
}

#define API(flag) .changed = KUBE_APISERVER, .added = (flag)
#define CONTROLLERS(flag) .changed = KUBE_CONTROLLERS, .added = (flag)

static void flags_are_kept(void **state UNUSED)
{
    static const struct example examples[] = {
        {.wanted = "clusterCIDR: 10.32.0.0/16\nserviceCIDR: 10.112.0.0/12\n", "/pki"},
        {.wanted = " --kubelet-insecure-tls --tunnel-to-pods=false --emulated-version=1.34\n"},
        {.wanted = "key-file=/etc/pki/sa.pub --service-account-signing-key-file=/etc/pki/sa.key",
         .has_former_token_keys = true},
        {.wanted = "proxy.except: a.example 10.0.0.0/8\n",
         .variable = "{name: NO_PROXY, value: 'a.example, 10.0.0.0/8'}"},
        {API("service-account-issuer=https://b"), "issuer=https://a --service-account-issuer=https://b"},
        {API("anonymous-auth=false"), " --anonymous-auth=false"},
        {API("oidc-groups-prefix=a b"), " --oidc-groups-prefix=a\tb"},
        {API("token-auth-file=/pki/in/t.csv"), " --token-auth-file=/srv/sub/t.csv"},
        {API("token-auth-file=/pki/inner.csv"), " --token-auth-file=/etc/pki/inner.csv"},
        {API("kubelet-certificate-authority=/pki/ca.crt"), "authority=/etc/pki/ca.crt", "insecure-tls"},
        {API("audit-log-path=-"), " --audit-log-path=/var/log/keelson/audit.log"},
        {API("service-cluster-ip-range=10.96.0.0/16,fd00::/112"), "dualStack: true"},
        {API("service-node-port-range=80-32767"), "nodePortRange: 80-32767"},
        {API("apiserver-count=3"), "arguments.apiserver: ", "apiserver-count"},
        {API("profiling=false"), "note kube-apiserver --profiling", "--profiling="},
        {API(NULL), " --enable-bootstrap-token-auth=false", .removed = "enable-bootstrap"},
        {CONTROLLERS(NULL), "arguments.controllers: --allocate-node-cidrs=false\n", .removed = "allocate"},
        {CONTROLLERS("bind-address=0.0.0.0"), "note kube-controller-manager --bind-address", "=0.0.0.0"},
        {.changed = KUBE_SCHEDULER, "config=/pki/s.yaml", "arguments.scheduler: --config=/etc/pki/s.yaml\n"},
    };
    for (size_t i = 0; i < ARRAY_LEN(examples); i++)
        check_example(&examples[i]);
}

static void flags_are_refused(void **state UNUSED)
{
    static const struct example examples[] = {
        {.wanted = "refused it runs Kubernetes 1.31", .minor = 31},
        {.wanted = "refused it runs Kubernetes 1.38", .minor = 38},
        {.wanted = "refused kube-apiserver: keelson cannot honour", .variable = "{name: SSL_CERT_FILE, value: /a}"},
        {API("novel=1"), "refused kube-apiserver --novel"},
        {API("secure-port=443"), "refused kube-apiserver --secure-port"},
        {API("audit-log-mode=blocking-strict"), "refused kube-apiserver --audit-log-mode"},
        {API("feature-gates=AllAlpha=true"), "refused kube-apiserver --feature-gates"},
        {API("audit-policy-file=/in/the/image"), "refused kube-apiserver --audit-policy-file"},
        {API("etcd-servers=https://10.9.9.9:2379"), "refused kube-apiserver --etcd-servers"},
        {API("service-cluster-ip-range=10.0.0.0/8"), "refused kube-apiserver: keelson's setting serviceCIDR"},
        {API(NULL), "refused kube-apiserver --allow-privileged", .removed = "allow-privileged"},
        {CONTROLLERS("controllers=*,-ttl"), "refused kube-controller-manager --controllers"},
        {CONTROLLERS("root-ca-file=/pki/other.crt"), "refused kube-controller-manager --root-ca-file"},
        {CONTROLLERS(NULL), "refused kube-controller-manager --cluster-signing-key", .removed = "cluster-signing-key"},
        {.changed = KUBE_ETCD, "wal-dir=/wal", "refused etcd --wal-dir"},
    };
    for (size_t i = 0; i < ARRAY_LEN(examples); i++)
        check_example(&examples[i]);
}

static void unusual_pods_are_refused(void **state UNUSED)
{
    static const char *const manifests[] = {
        "spec: {}",
        "spec: {containers: [{command: [etcd]}, {command: [sidecar]}]}",
        "spec: {containers: [{command: [sh, -c, etcd]}]}",
        "spec: {containers: [{command: [etcd], args: [--name, a]}]}",
        "spec: {containers: [{command: [etcd, 1]}]}",
        "spec: {containers: [{command: [etcd, '--name=$(NAME)']}]}",
    };
    struct json_doc *d = json_doc_new();
    struct static_pod pod;

    for (size_t i = 0; i < ARRAY_LEN(manifests); i++)
        assert_int_equal(static_pod_parse(d, KUBE_ETCD, slice_str(manifests[i]), &pod, NULL), ERR_BAD_REQUEST);
    json_doc_free(d);
}

static void only_whole_paths_are_replaced(void **state UNUSED)
{
    struct buf out = {0};
    path_replace(SLICE("- --data-dir=/etcd\na: /pki/etcd\nb: /etcd2\nc: \"/etcd\"\nd: /etcd"), "/etcd", "/new", &out);

    assert_string_equal(out.data, "- --data-dir=/new\na: /pki/etcd\nb: /etcd2\nc: \"/new\"\nd: /new");
    buf_release(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(flags_are_kept), cmocka_unit_test(flags_are_refused),
                                       cmocka_unit_test(unusual_pods_are_refused),
                                       cmocka_unit_test(only_whole_paths_are_replaced)};
    return RUN_TESTS(tests);
}
