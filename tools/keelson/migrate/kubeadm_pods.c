/* Stops and starts kubeadm's static pods on this master, by removing their manifests and putting them back. The kubelet
 * keeps running, so no other pod notices. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/decimal.h"
#include "common/kube/fields.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/settings/settings.h"

#define STOP_MS 60000 /* the kubelet's interval between two readings of the directory, and a pod's grace period */
#define ETCD_EXIT_MS 300
#define ETCD_TURN_MS 14000
#define PROBE_MS 100
#define REQUEST_MS 10000
#define LOOK_MS 25

/* --- manifests --- */

const char *kubeadm_manifest(struct move_host *h, const char *directory, enum component which)
{
    return arena_printf(&h->memory, "%s/%s.yaml", directory, component_names[which]);
}

static int read_pod(struct move_host *h, const char *directory, enum component which, struct err *reterr)
{
    const char *path = kubeadm_manifest(h, directory, which);
    struct slice text;

    const int rv = move_file_read(h, path, &text, reterr);
    if (rv == 0 && static_pod_parse(h->doc, which, text, &h->pods[which], reterr) != 0)
        return err_wrap(reterr, ERR_BAD_REQUEST, "%s", path);
    return rv;
}

int kubeadm_read(struct move_host *h, const char *directory, struct err *reterr)
{
    int rv = 0;
    for (enum component c = 0; rv == 0 && c < COMPONENTS; c++)
        rv = read_pod(h, directory, c, reterr);

    return rv == ERR_NOT_FOUND ? err_wrap(reterr, rv, "a master needs all four static pods of kubeadm") : rv;
}

int kubeadm_save(struct move_host *h, struct err *reterr)
{
    int rv = kubeadm_read(h, KUBEADM_MANIFESTS, reterr);
    for (enum component c = 0; rv == 0 && c < COMPONENTS; c++)
        rv = file_write_durably(kubeadm_manifest(h, MOVE_DIRECTORY, c), h->pods[c].text, 0600, reterr);
    return rv;
}

const char *kubeadm_checksum(struct move_host *h, struct slice manifest)
{
    char *text = arena_alloc(&h->memory, TLS_SHA256_TEXT);
    tls_sha256_text(manifest, text);
    return text;
}

/* Days may pass at the question or after an interruption. keelson's settings and the saved copy would lack an edit. */
static int check_unchanged(struct move_host *h, enum component which, struct err *reterr)
{
    const struct json *self = json_find(json_get(h->plan, "masters"), "name", json_string_at(h->plan, "self"));
    const struct slice surveyed = json_string(json_get(json_get(self, "manifests"), component_names[which]));
    const char *path = kubeadm_manifest(h, KUBEADM_MANIFESTS, which);
    struct slice text;

    const int rv = move_file_read(h, path, &text, reterr);
    if (rv == 0 && !slice_is(surveyed, kubeadm_checksum(h, text)))
        return err_set(reterr, ERR_CONFLICT, "%s has changed since the move was planned", path);
    return rv == ERR_NOT_FOUND ? 0 : rv; /* an interrupted step has removed it */
}

static int remove_manifest(struct move_host *h, enum component which, struct err *reterr)
{
    const char *path = kubeadm_manifest(h, KUBEADM_MANIFESTS, which);
    ASSERT(h->pods[which].text.size > 0); /* the saved copy has been read */

    if (unlink(path) != 0 && errno != ENOENT)
        return err_set_errno(reterr, errno, "remove %s", path);
    return file_sync(KUBEADM_MANIFESTS, reterr);
}

int kubeadm_start(struct move_host *h, enum component which, struct slice manifest, struct err *reterr)
{
    return file_write_durably(kubeadm_manifest(h, KUBEADM_MANIFESTS, which), manifest, 0600, reterr);
}

static int put_back(struct move_host *h, enum component which, struct err *reterr)
{
    if (!path_is_absent(kubeadm_manifest(h, KUBEADM_MANIFESTS, which)))
        return read_pod(h, KUBEADM_MANIFESTS, which, reterr);

    const int rv = read_pod(h, MOVE_DIRECTORY, which, reterr);
    return rv == 0 ? kubeadm_start(h, which, h->pods[which].text, reterr) : rv;
}

/* --- processes --- */

/* A workload may run the same program, but not in the host's network with this value of this flag. */
static bool is_process_of(const struct static_pod *pod, enum component which, int pid)
{
    static const char *const flags[COMPONENTS] = {"etcd-servers", "kubeconfig", "kubeconfig", "listen-peer-urls"};
    SCOPED_TEXT char *word = mem_printf("--%s=%s", flags[which], static_pod_flag(pod, flags[which]));
    SCOPED_TEXT char *command = mem_printf("/proc/%d/cmdline", pid), *network = mem_printf("/proc/%d/ns/net", pid);
    SCOPED(buf_release) struct buf words = {0};

    return text_file_read(command, &words, NULL) == 0 && words.size > 0 && strcmp(words.data, pod->program) == 0 &&
           memmem(words.data, words.size, word, strlen(word) + 1) != NULL &&
           file_stamp(network).inode == file_stamp("/proc/self/ns/net").inode;
}

int kubeadm_process(struct move_host *h, enum component which, struct err *reterr)
{
    DIR *all = opendir("/proc");
    if (all == NULL)
        return err_set_errno(reterr, errno, "read /proc");

    int found = 0;
    for (const struct dirent *e; found == 0 && (e = readdir(all)) != NULL;) {
        const int pid = (int)decimal_parse(slice_str(e->d_name), INT32_MAX);
        if (pid > 1 && is_process_of(&h->pods[which], which, pid))
            found = pid;
    }
    (void)closedir(all);
    return found;
}

static int end_process(struct move_host *h, enum component which, unsigned grace_ms, struct err *reterr)
{
    const uint64_t began_ms = monotonic_ms();
    int pid;

    while ((pid = kubeadm_process(h, which, reterr)) > 0) {
        if (monotonic_ms() - began_ms >= STOP_MS)
            return err_set(reterr, ERR_TIMEOUT, "%s does not exit", component_names[which]);
        if (monotonic_ms() - began_ms >= grace_ms)
            (void)kill(pid, SIGKILL); /* it may have exited */
        sleep_ms(LOOK_MS);
    }
    return pid;
}

/* --- clients --- */

const char *kubeadm_address(const struct move_host *h)
{
    return static_pod_flag(&h->pods[KUBE_APISERVER], "advertise-address");
}

static const char *address_of(struct move_host *h, enum component which)
{
    if (which == KUBE_ETCD) {
        struct slice urls = slice_str(static_pod_flag(&h->pods[KUBE_ETCD], "advertise-client-urls"));
        return arena_strdup(&h->memory, mirror_location(slice_cut(&urls, ',')));
    }

    char address[80];
    ip_host_port(slice_str(kubeadm_address(h)), 6443, address, sizeof address);
    return arena_strdup(&h->memory, slice_str(address));
}

struct api *kubeadm_connect(struct move_host *h, enum component which, struct err *reterr)
{
    static const char *const flags[COMPONENTS][3] = {
        [KUBE_APISERVER] = {"client-ca-file", "kubelet-client-certificate", "kubelet-client-key"},
        [KUBE_ETCD] = {"etcd-cafile", "etcd-certfile", "etcd-keyfile"}};
    ASSERT(flags[which][0] != NULL);

    const struct static_pod *api = &h->pods[KUBE_APISERVER];
    const struct tls_options o = {.ca_file = static_pod_file(api, flags[which][0]),
                                  .certificate_file = static_pod_file(api, flags[which][1]),
                                  .key_file = static_pod_file(api, flags[which][2]),
                                  .verify = TLS_VERIFY_PEER};
    struct tls *tls;
    if (tls_new(&o, &tls, reterr) != 0)
        return NULL;

    struct api *a =
        api_open(&(struct api_options){.address = address_of(h, which), .tls = tls, .timeout_ms = REQUEST_MS});
    tls_unref(tls);
    return a;
}

int kubeadm_await(struct move_host *h, enum component which, unsigned timeout_ms, struct err *reterr)
{
    struct api *a = kubeadm_connect(h, which, reterr);
    const char *path = which == KUBE_ETCD ? "/health?serializable=false" : "/readyz";

    const int rv = a == NULL ? ERR_TLS : move_await(a, path, timeout_ms, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "%s", component_names[which]);
}

/* --- steps --- */

static bool port_is_closed(const char *address)
{
    struct api *a = api_open(&(struct api_options){.address = address, .timeout_ms = PROBE_MS});
    return api_probe(a, "/version", NULL, &(struct err){0}) == ERR_CONNECT;
}

/* The closed port shows that the kubelet is stopping the pod, and will not restart it. Without SIGKILL, the API server
 * would then wait for its watches during the whole grace period. */
int kubeadm_stop_api(struct move_host *h, struct err *reterr)
{
    static const enum component order[] = {KUBE_SCHEDULER, KUBE_CONTROLLERS, KUBE_APISERVER};
    const char *address = address_of(h, KUBE_APISERVER);
    int rv = 0;
    for (enum component c = 0; rv == 0 && c < COMPONENTS; c++)
        rv = check_unchanged(h, c, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(order); i++)
        rv = remove_manifest(h, order[i], reterr);

    for (const uint64_t end_ms = monotonic_ms() + STOP_MS; rv == 0 && !port_is_closed(address); sleep_ms(LOOK_MS))
        if (monotonic_ms() >= end_ms)
            rv = err_set(reterr, ERR_TIMEOUT, "the kubelet has not stopped kube-apiserver within %d s", STOP_MS / 1000);

    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(order); i++)
        rv = end_process(h, order[i], 0, reterr);
    return rv;
}

/* etcd's leader would spend seconds on handing over to members that stop too. Its log makes SIGKILL safe. */
int kubeadm_stop_etcd(struct move_host *h, struct err *reterr)
{
    int rv = remove_manifest(h, KUBE_ETCD, reterr);
    if (rv == 0)
        rv = end_process(h, KUBE_ETCD, ETCD_EXIT_MS, reterr);
    if (rv == 0)
        rv = kubeadm_process(h, KUBE_APISERVER, reterr);

    return rv <= 0 ? rv : err_set(reterr, ERR_CONFLICT, "kube-apiserver runs again, as process %d", rv);
}

/* Members that start together wait for each other in their check for corruption: 7 seconds, or 27 in etcd 3.7. */
void kubeadm_await_etcd_turn(struct move_host *h)
{
    struct slice previous = {0};
    for (struct json_iterator i = json_iterate(json_get(h->plan, "masters")); json_next(&i);) {
        if (json_same(json_get(i.value, "name"), json_get(h->plan, "self")))
            break;
        previous = json_string_at(i.value, "etcdPeers");
    }
    if (previous.size == 0)
        return;

    const char *address = arena_strdup(&h->memory, mirror_location(slice_cut(&previous, ',')));
    for (const uint64_t end_ms = monotonic_ms() + ETCD_TURN_MS; monotonic_ms() < end_ms && port_is_closed(address);)
        sleep_ms(LOOK_MS);
}

int kubeadm_start_old_etcd(struct move_host *h, struct err *reterr)
{
    if (move_plan_read(h, NULL) == 0) /* the order only saves time */
        kubeadm_await_etcd_turn(h);
    return put_back(h, KUBE_ETCD, reterr);
}

/* The other two would only slow the API server's start. They are put back also if that takes too long. */
int kubeadm_start_api(struct move_host *h, struct err *reterr)
{
    int rv = put_back(h, KUBE_APISERVER, reterr);
    if (rv != 0)
        return rv;

    const int readiness = kubeadm_await(h, KUBE_APISERVER, KUBEADM_START_MS, reterr);
    rv = put_back(h, KUBE_CONTROLLERS, reterr);
    if (rv == 0)
        rv = put_back(h, KUBE_SCHEDULER, reterr);
    return rv == 0 ? readiness : rv;
}
