/* Takes the data from this master's etcd, and gives it back. Nothing here opens etcd's former directory: the way back
 * creates DIRECTORY-keelson-TURN beside it. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define SUFFIX "-keelson-"
#define READY_MS 120000

/* --- etcdutl --- */

int etcd_find_tool(struct move_host *h, const char **ret, struct err *reterr)
{
    const int pid = kubeadm_process(h, KUBE_ETCD, reterr);
    if (pid < 0)
        return pid;

    const char *const places[] = {arena_printf(&h->memory, "/proc/%d/root/usr/local/bin/etcdutl", pid),
                                  "/usr/local/bin/etcdutl", "/usr/bin/etcdutl"};
    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (host_run(NULL, places[i], "version", NULL) == 0) {
            *ret = places[i];
            return 0;
        }
    return err_set(reterr, ERR_NOT_FOUND,
                   "the way back needs etcdutl, and etcd's container has none that runs here: put that of etcd's "
                   "version into /usr/local/bin");
}

int etcd_keep_tool(struct move_host *h, struct err *reterr)
{
    const char *tool = NULL;
    int rv = etcd_find_tool(h, &tool, reterr);
    if (rv == 0)
        rv = host_run(reterr, "install", "-m", "700", tool, MOVE_ETCDUTL, NULL);
    if (rv == 0)
        rv = directory_sync(MOVE_DIRECTORY, reterr);

    return rv == 0 ? host_run(reterr, MOVE_ETCDUTL, "version", NULL) : rv;
}

/* --- to keelson --- */

/* A snapshot is that of one member. The health check is a linearizable read, after which it has every write. */
int etcd_save(struct move_host *h, struct err *reterr)
{
    const struct static_pod *api = &h->pods[KUBE_APISERVER];
    const int rv = kubeadm_await(h, KUBE_ETCD, READY_MS, reterr);
    if (rv != 0)
        return rv;

    return host_run(reterr, move_program(h, "rsctl"), "export", MOVE_SNAPSHOT, "--endpoints",
                    static_pod_flag(&h->pods[KUBE_ETCD], "advertise-client-urls"), "--cacert",
                    static_pod_file(api, "etcd-cafile"), "--cert", static_pod_file(api, "etcd-certfile"), "--key",
                    static_pod_file(api, "etcd-keyfile"), NULL);
}

/* --- back --- */

static const char *new_directory(struct move_host *h)
{
    const char *former = static_pod_file(&h->pods[KUBE_ETCD], "data-dir"), *suffix = strstr(former, SUFFIX);
    struct slice stem = suffix == NULL ? slice_str(former) : slice_of(former, (size_t)(suffix - former));
    while (slice_has_suffix(stem, SLICE("/")))
        stem.size--;

    return arena_printf(&h->memory, "%.*s" SUFFIX "%lld", SLICE_ARGS(stem), (long long)h->record.turn);
}

int etcd_new_manifest(struct move_host *h, struct slice *ret, struct err *reterr)
{
    const char *former = static_pod_file(&h->pods[KUBE_ETCD], "data-dir");
    if (former[0] == '\0')
        return err_set(reterr, ERR_BAD_REQUEST, "etcd --data-dir: must be in a hostPath volume");

    struct buf text = {0};
    struct static_pod pod;
    path_replace(h->pods[KUBE_ETCD].text, former, new_directory(h), &text);
    const int rv = static_pod_parse(h->doc, KUBE_ETCD, buf_slice(&text), &pod, NULL);
    buf_release(&text);

    if (rv != 0 || strcmp(static_pod_file(&pod, "data-dir"), new_directory(h)) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "etcd --data-dir: the way back needs a volume with the path %s",
                       former);
    *ret = pod.text;
    return 0;
}

static const char *initial_cluster(struct move_host *h)
{
    const char *all = "";
    for (struct json_iterator i = json_iterate(json_get(h->plan, "masters")); json_next(&i);)
        for (struct slice urls = json_string_at(i.value, "etcdPeers"); urls.size > 0;) {
            const struct slice name = json_string_at(i.value, "etcdName"), url = slice_cut(&urls, ',');
            all = arena_printf(&h->memory, "%s%s%.*s=%.*s", all, all[0] == '\0' ? "" : ",", SLICE_ARGS(name),
                               SLICE_ARGS(url));
        }
    return all;
}

/* The token gives the cluster a new ID, so a member with the former directory cannot take part. */
static int restore_into(struct move_host *h, const char *directory, struct err *reterr)
{
    const struct static_pod *etcd = &h->pods[KUBE_ETCD];
    const char *token = arena_printf(&h->memory, "keelson-%lld", (long long)h->record.turn);
    const char *owner = arena_printf(&h->memory, "--reference=%s", static_pod_file(etcd, "data-dir"));

    int rv =
        host_run(reterr, MOVE_ETCDUTL, "snapshot", "restore", MOVE_SNAPSHOT, "--data-dir", directory, "--name",
                 static_pod_flag(etcd, "name"), "--initial-cluster", initial_cluster(h), "--initial-cluster-token",
                 token, "--initial-advertise-peer-urls", static_pod_flag(etcd, "initial-advertise-peer-urls"), NULL);
    if (rv == 0 && !path_is_absent(static_pod_file(etcd, "data-dir")))
        rv = host_run(reterr, "chown", "-R", owner, directory, NULL);

    return rv == 0 ? host_run(reterr, "find", directory, "-exec", "sync", "{}", "+", NULL) : rv;
}

/* The export is the standard input. etcdutl verifies its checksum. */
int etcd_restore(struct move_host *h, struct err *reterr)
{
    const char *directory = new_directory(h), *part = arena_printf(&h->memory, "%s.part", directory);
    if (!path_is_absent(directory))
        return file_sync_parent(directory, reterr);

    directory_remove(part);
    int rv = move_is_first(h) ? 0 : host_run(reterr, "dd", "of=" MOVE_SNAPSHOT, "bs=1M", NULL);
    if (rv == 0)
        rv = restore_into(h, part, reterr);
    if (rv == 0)
        rv = file_rename(part, directory, reterr);

    directory_remove(part);
    return rv;
}

/* Without the directory, etcd would start an empty cluster. */
int etcd_start_new(struct move_host *h, struct err *reterr)
{
    struct slice manifest = {0};
    int rv = file_sync(arena_printf(&h->memory, "%s/member/wal", new_directory(h)), reterr);
    if (rv == 0)
        rv = etcd_new_manifest(h, &manifest, reterr);
    if (rv != 0)
        return rv;

    kubeadm_await_etcd_turn(h);
    rv = kubeadm_start(h, KUBE_ETCD, manifest, reterr);
    return rv == 0 ? kubeadm_await(h, KUBE_ETCD, READY_MS, reterr) : rv;
}
