/* Finds out whether this master can move, before anything stops. It reports all obstacles at once. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <glob.h>
#include <netdb.h>
#include <stdlib.h>
#include <time.h>

#include "common/crypto/pki.h"
#include "common/crypto/pki_csr.h"
#include "common/crypto/pki_request.h"
#include "common/kube/config_file.h"
#include "common/kube/version.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/configure.h"
#include "tools/keelson/install/ranges.h"
#include "tools/keelson/migrate/translate.h"

#define READY_MS 10000
#define VALID_S_MIN 3600
#define TRIAL_AUDIT_LOG MOVE_DIRECTORY "/audit.log"

struct survey {
    struct move_host *h;
    const struct static_pod *api;
    struct translation t;
    struct json *out;
    const char *endpoint;
};

static struct survey survey_of(struct move_host *h, struct json *out)
{
    const struct translation t = {h->pods, .cluster = &h->cluster, json_new_array(h->doc), json_new_array(h->doc)};
    json_set(h->doc, out, "notes", t.notes);
    json_set(h->doc, out, "refusals", t.refusals);

    return (struct survey){h, &h->pods[KUBE_APISERVER], t, .out = out};
}

static void require(struct survey *s, int (*check)(struct survey *s, struct err *reterr))
{
    struct err why;
    if (check(s, &why) != 0)
        translation_add(&s->t, s->t.refusals, "%s", why.message);
}

static int read_file_of(struct survey *s, const char *flag, struct slice *ret, struct err *reterr)
{
    return move_file_read(s->h, static_pod_file(s->api, flag), ret, reterr);
}

/* --- kubeadm's certificates, which nothing renews while keelson runs --- */

static int check_validity(const char *path, struct slice pem, struct err *reterr)
{
    int64_t until_s = 0;
    if (pki_certificate_until(pem, &until_s, reterr) != 0)
        return err_wrap(reterr, ERR_TLS, "%s", path);
    if (until_s < time(NULL) + VALID_S_MIN)
        return err_set(reterr, ERR_EXPIRED, "%s is not valid for another hour: run kubeadm certs renew all", path);
    return 0;
}

static int check_kubeconfig(struct move_host *h, const char *path, struct err *reterr)
{
    struct json *config = NULL;
    SCOPED(buf_release) struct buf pem = {0};
    int rv = config_file_read(h->doc, path, &config, reterr);

    const struct slice data =
        json_string_at(json_element(json_get(config, "users"), 0), "user.client-certificate-data");
    if (rv == 0 && data.size > 0 && base64_decode(data, &pem) == 0)
        rv = check_validity(path, buf_slice(&pem), reterr);
    return rv;
}

static int check_credential(struct move_host *h, const struct static_pod *pod, const char *flag, struct err *reterr)
{
    static const char certificates[] =
        "tls-cert-file etcd-certfile kubelet-client-certificate proxy-client-cert-file cert-file peer-cert-file";
    const char *path = static_pod_file(pod, flag);
    if (strcmp(flag, "kubeconfig") == 0)
        return check_kubeconfig(h, path, reterr);
    if (!list_has(certificates, slice_str(flag)))
        return 0;

    struct slice pem;
    const int rv = move_file_read(h, path, &pem, reterr);
    return rv == 0 ? check_validity(path, pem, reterr) : rv;
}

static int check_credentials(struct survey *s, struct err *reterr)
{
    int rv = 0;
    for (const struct static_pod *pod = s->h->pods; pod < s->h->pods + COMPONENTS; pod++)
        for (size_t i = 0; rv == 0 && i < pod->flag_count; i++)
            rv = check_credential(s->h, pod, pod->flags[i].name, reterr);
    return rv;
}

/* --- the host --- */

static int check_kubelet(struct survey *s UNUSED, struct err *reterr)
{
    if (host_run(NULL, "systemctl", "is-active", "kubelet", NULL) != 0)
        return err_set(reterr, ERR_UNAVAILABLE,
                       "the unit kubelet is not active, but must stop and start the static pods");
    return 0;
}

static int check_keelson(struct survey *s, struct err *reterr)
{
    if (!state_is_absent(&s->h->cluster, "cluster.json") || !path_is_absent(MOVE_STORE))
        return err_set(reterr, ERR_EXISTS, KEELSON_STATE_DIR " already holds a cluster");
    return units_possible(KEELSON_STATE_DIR, reterr) ? 0 : reterr->code;
}

static bool is_copy(struct move_host *h, const char *path)
{
    struct json *pod;
    if (config_file_read(h->doc, path, &pod, NULL) != 0) /* the kubelet cannot use it either */
        return false;

    for (enum component c = 0; c < COMPONENTS; c++)
        if (slice_is(json_string_at(pod, "metadata.name"), component_names[c]))
            return strcmp(path, kubeadm_manifest(h, KUBEADM_MANIFESTS, c)) != 0;
    return false;
}

/* The kubelet also runs a file such as kube-apiserver.yaml.bak. */
static int check_copies(struct survey *s, struct err *reterr)
{
    glob_t all = {0};
    const int status = glob(KUBEADM_MANIFESTS "/*", GLOB_ERR, NULL, &all);
    int rv = status == 0 || status == GLOB_NOMATCH ? 0 : err_set(reterr, ERR_IO, "cannot list " KUBEADM_MANIFESTS);

    for (size_t i = 0; rv == 0 && i < all.gl_pathc; i++)
        if (is_copy(s->h, all.gl_pathv[i]))
            rv = err_set(reterr, ERR_EXISTS, "%s would keep the control plane running: move it away", all.gl_pathv[i]);
    globfree(&all);
    return rv;
}

static int check_running(struct survey *s, struct err *reterr)
{
    static const enum component needed[] = {KUBE_ETCD, KUBE_APISERVER};
    for (size_t i = 0; i < ARRAY_LEN(needed); i++) {
        int rv = kubeadm_await(s->h, needed[i], READY_MS, reterr);
        if (rv == 0)
            rv = kubeadm_process(s->h, needed[i], reterr);
        if (rv == 0)
            rv = err_set(reterr, ERR_NOT_FOUND, "no process matches the manifest of %s", component_names[needed[i]]);
        if (rv < 0)
            return rv;
    }
    return 0;
}

static int check_way_back(struct survey *s, struct err *reterr)
{
    const int rv = etcd_find_tool(s->h, &(const char *){NULL}, reterr);
    return rv == 0 ? etcd_new_manifest(s->h, &(struct slice){0}, reterr) : rv;
}

/* --- the settings --- */

static int read_version(struct survey *s, struct err *reterr)
{
    struct json *version = NULL;
    struct api *a = kubeadm_connect(s->h, KUBE_APISERVER, reterr);
    const int rv = a == NULL ? ERR_TLS : api_get(a, "/version", s->h->doc, &version, reterr);
    api_close(a);

    struct slice minor = json_string_at(version, "emulationMinor");
    if (minor.size == 0)
        minor = json_string_at(version, "minor");
    if (minor.size > 0)
        s->t.minor = (unsigned)strtoul(minor.data, NULL, 10);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "ask kube-apiserver for its version");
}

static int count_token_keys(struct survey *s, struct err *reterr)
{
    unsigned count = 0;
    for (const struct pod_flag *f = s->api->flags; f < s->api->flags + s->api->flag_count; f++) {
        struct slice pem;
        if (strcmp(f->name, "service-account-key-file") != 0)
            continue;
        if (move_file_read(s->h, static_pod_path(s->api, f->value), &pem, reterr) != 0)
            return reterr->code;

        for (const char *at = pem.data; (at = strstr(at, "-----BEGIN")) != NULL; at++)
            count++;
    }
    s->t.has_former_token_keys = count > 1;
    return 0;
}

/* All masters get these files of the first one. They differ during a rotation. */
static int describe_keys(struct survey *s, struct err *reterr)
{
    static const char *const flags[] = {"client-ca-file", "requestheader-client-ca-file",
                                        "service-account-signing-key-file"};
    struct json *keys = json_ensure_object(s->h->doc, s->out, "keys");

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        struct slice pem;
        if (read_file_of(s, flags[i], &pem, reterr) != 0)
            return reterr->code;
        json_set_str(s->h->doc, keys, flags[i], kubeadm_checksum(s->h, pem));
    }
    return 0;
}

/* Each master keeps its own file, so a difference is no obstacle. */
static int describe_encryption(struct survey *s, struct err *reterr)
{
    struct slice text = SLICE("");
    const bool encrypts = static_pod_flag(s->api, "encryption-provider-config")[0] != '\0';
    const int rv = encrypts ? read_file_of(s, "encryption-provider-config", &text, reterr) : 0;
    json_set_str(s->h->doc, s->out, "encryption", kubeadm_checksum(s->h, text));
    return rv;
}

static int check_settings(struct survey *s, struct err *reterr)
{
    struct err why;
    if (ranges_overlap_host(&s->h->cluster, &why) == OVERLAP_AROUND) /* the first master shows no warning of a step */
        translation_add(&s->t, s->t.notes, "%s, so pods and Services must not get a machine's address", why.message);

    const int rv = configure_check(&(struct config){0}, &s->h->cluster, reterr);
    return rv == 0 ? ranges_admit_host(&s->h->cluster, reterr) : rv;
}

/* The program reads the files that its arguments name, and exits before it connects to anything. */
static int try_program(struct move_host *h, const char *name, const char *arguments, struct err *reterr)
{
    const char *argv[KEELSON_ARGS_MAX] = {move_program(h, name), "--check-config", "--log-level=error"};
    SCOPED(buf_release) struct buf word = {0};
    size_t count = 3;

    for (struct slice rest = slice_str(arguments); list_next(&rest, &word);)
        if (!slice_has_prefix(buf_slice(&word), SLICE("--v="))) /* log lines would hide the error */
            argv[count++] = arena_strdup(&h->memory, buf_slice(&word));

    ASSERT(count < ARRAY_LEN(argv));
    return host_run_argv(NULL, reterr, (char *const *)argv);
}

static int try_apiserver(struct survey *s, struct err *reterr)
{
    static const char *const files[] = {"tls-cert-file", "tls-private-key-file", "client-ca-file",
                                        "requestheader-client-ca-file", "service-account-signing-key-file"};
    struct move_host *h = s->h;
    SCOPED(buf_release) struct buf all = {0};

    buf_printf(&all, "%s --isolated --processes=1 --store=127.0.0.1:2379", h->cluster.apiserver_arguments);
    if (static_pod_flag(s->api, "audit-log-path")[0] != '\0')
        list_append(&all, SLICE("--audit-log-path=" TRIAL_AUDIT_LOG));
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        list_append(&all, slice_str(arena_printf(&h->memory, "--%s=%s", files[i], static_pod_file(s->api, files[i]))));

    const int rv = try_program(h, "apiserver", all.data, reterr);
    directory_remove(TRIAL_AUDIT_LOG);
    return rv;
}

static int try_scheduler(struct survey *s, struct err *reterr)
{
    const char *arguments =
        arena_printf(&s->h->memory, "%s --apiservers=http://127.0.0.1:6443 --listen-http=127.0.0.1:0",
                     s->h->cluster.scheduler_arguments);
    return try_program(s->h, "scheduler", arguments, reterr);
}

/* --- names and addresses --- */

/* kube-apiserver listens on all addresses of the host, such as one that keepalived or kube-vip has put there. */
static void add_if_served(const struct survey *s, const char *address)
{
    const char *bound = static_pod_flag(s->api, "bind-address");
    const bool is_usual = strcmp(address, kubeadm_address(s->h)) == 0 || strcmp(address, "127.0.0.1") == 0;

    if ((bound[0] == '\0' || list_has("0.0.0.0 ::", slice_str(bound))) && !is_usual && install_has_address(address))
        json_append(json_get(s->out, "listenAddresses"), json_new_str(s->h->doc, address));
}

static int read_endpoint(struct survey *s, struct err *reterr)
{
    struct addrinfo *all;
    if (s->endpoint[0] == '\0')
        return 0;

    const int status = getaddrinfo(s->endpoint, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);
    if (status != 0)
        return err_set(reterr, ERR_NOT_FOUND, "look up %s: %s", s->endpoint, gai_strerror(status));

    char address[IP_TEXT_MAX];
    for (const struct addrinfo *a = all; a != NULL; a = a->ai_next)
        if (getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0)
            add_if_served(s, address);
    freeaddrinfo(all);
    return 0;
}

/* keelson's certificates have the names of the Service and the master's own address anyway. */
static void add_name(void *survey, const char *name)
{
    const struct survey *s = survey;
    char service[IP_TEXT_MAX];
    if (list_has("kubernetes kubernetes.default kubernetes.default.svc localhost 127.0.0.1", slice_str(name)) ||
        strcmp(name, kubeadm_address(s->h)) == 0 ||
        strcmp(name, plan_service_address(&s->h->cluster, SERVICE_API, service)) == 0)
        return;

    json_append(json_get(s->out, "certificateNames"), json_new_str(s->h->doc, name));
    add_if_served(s, name);
}

static int read_names(struct survey *s, struct err *reterr)
{
    struct slice certificate, ca;
    if (read_file_of(s, "tls-cert-file", &certificate, reterr) != 0 ||
        read_file_of(s, "client-ca-file", &ca, reterr) != 0)
        return reterr->code;

    if (!pki_is_signed_by(certificate, ca))
        return err_set(reterr, ERR_TLS,
                       "kube-apiserver --tls-cert-file: the first CA of --client-ca-file must have signed it");
    return pki_certificate_names(certificate, add_name, s, reterr);
}

static void describe(const struct survey *s)
{
    struct json_doc *d = s->h->doc;
    const struct static_pod *etcd = &s->h->pods[KUBE_ETCD];

    json_set_str(d, s->out, "apiAddress", kubeadm_address(s->h));
    json_set_str(d, s->out, "etcdName", static_pod_flag(etcd, "name"));
    json_set_str(d, s->out, "etcdPeers", static_pod_flag(etcd, "initial-advertise-peer-urls"));
    json_set_str(d, s->out, "etcdDirectory", static_pod_file(etcd, "data-dir"));
    for (enum component c = 0; c < COMPONENTS; c++)
        json_set_str(d, json_ensure_object(d, s->out, "manifests"), component_names[c],
                     kubeadm_checksum(s->h, s->h->pods[c].text));

    shared_settings_print(&s->h->cluster, d, json_ensure_object(d, s->out, "settings"));
    for (const struct setting *one = settings; one->key != NULL; one++)
        if (one->scope == SCOPE_HOST)
            json_set(d, json_ensure_object(d, s->out, "hostSettings"), one->key,
                     setting_to_json(one, &s->h->cluster, d));
}

int survey_for_keelson(struct move_host *h, const char *endpoint, struct json *out, struct err *reterr)
{
    static int (*const checks[])(struct survey *, struct err *) = {
        check_keelson,  check_kubelet,  check_copies,       check_running, check_credentials,
        check_way_back, check_settings, try_apiserver,      try_scheduler, read_endpoint,
        read_names,     describe_keys,  describe_encryption};
    const int rv = kubeadm_read(h, KUBEADM_MANIFESTS, reterr);
    if (rv != 0)
        return rv;
    if (!install_has_address(kubeadm_address(h)))
        return err_set(reterr, ERR_BAD_REQUEST, "kube-apiserver --advertise-address: must be an address of this host");

    struct survey s = survey_of(h, out);
    s.endpoint = endpoint;
    json_set(h->doc, out, "listenAddresses", json_new_array(h->doc));
    json_set(h->doc, out, "certificateNames", json_new_array(h->doc));
    plan_host(&h->cluster, true, false, kubeadm_address(h), 0);

    s.t.minor = KUBE_MINOR_NUMBER; /* if it stays unknown, that is a refusal */
    require(&s, read_version);
    require(&s, count_token_keys);
    translate(&s.t);
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        require(&s, checks[i]);

    describe(&s);
    return 0;
}

/* --- the way back --- */

/* After a rotation, kubeadm's control plane needs certificates of the new CA. */
static int check_ca(struct survey *s, struct err *reterr)
{
    const char *ca = static_pod_file(s->api, "client-ca-file");
    const char *key = static_pod_file(&s->h->pods[KUBE_CONTROLLERS], "cluster-signing-key-file");
    struct slice theirs, ours, serving;
    if (move_file_read(s->h, ca, &theirs, reterr) != 0 || read_file_of(s, "tls-cert-file", &serving, reterr) != 0 ||
        move_file_read(s->h, KEELSON_STATE_DIR "/pki/ca.crt", &ours, reterr) != 0)
        return reterr->code;

    if (!slice_equal(theirs, ours) || pki_check_authority(ca, key, NULL) != 0 || !pki_is_signed_by(serving, ours))
        return err_set(reterr, ERR_CONFLICT,
                       "the CA was rotated: copy ca.crt and ca.key from " KEELSON_STATE_DIR
                       "/pki to %s and %s, and run kubeadm certs renew all",
                       ca, key);
    return 0;
}

static int check_encryption(struct survey *s, struct err *reterr)
{
    struct slice theirs = {0};
    SCOPED(buf_release) struct buf ours = {0};
    int rv = handover_encryption(&s->h->cluster, &ours, reterr);
    if (rv == 0 && static_pod_flag(s->api, "encryption-provider-config")[0] != '\0')
        rv = read_file_of(s, "encryption-provider-config", &theirs, reterr);

    if (rv == 0 && !slice_equal(theirs, buf_slice(&ours)))
        rv = err_set(reterr, ERR_CONFLICT, "kube-apiserver needs keelson's encryption configuration: name it in %s",
                     kubeadm_manifest(s->h, MOVE_DIRECTORY, KUBE_APISERVER));
    return rv;
}

static int check_address(struct survey *s, struct err *reterr)
{
    if (!install_has_address(kubeadm_address(s->h)))
        return err_set(reterr, ERR_CONFLICT, "it no longer has the address %s", kubeadm_address(s->h));
    return 0;
}

static int check_tool(struct survey *s UNUSED, struct err *reterr)
{
    return host_run(reterr, MOVE_ETCDUTL, "version", NULL);
}

int survey_for_kubeadm(struct move_host *h, struct json *out, struct err *reterr)
{
    static int (*const checks[])(struct survey *, struct err *) = {
        check_kubelet, check_copies, check_credentials, check_ca, check_encryption, check_address, check_tool};
    int rv = kubeadm_read(h, MOVE_DIRECTORY, reterr);
    if (rv == 0)
        rv = cluster_load(KEELSON_STATE_DIR, &h->cluster, reterr);

    struct survey s = survey_of(h, out);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(checks); i++)
        require(&s, checks[i]);
    return rv;
}
