/* The calls of the CRI runtime; see cri.h. A call is a short chain of steps. Each step is a gRPC request or a helper
 * process, and its completion starts the next. */
#include "common/base.h"
#include "nodeagent/cri/cri.h"

#include <signal.h>
#include <stdio.h>

#include "common/encoding/base64.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/image/credential_providers.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/image/image_access.h"
#include "nodeagent/image/registry_files.h"
#include "nodeagent/image/image_ref.h"
#include "nodeagent/cri/config.h"
#include "nodeagent/cri/parts.h"
#include "nodeagent/host/slices.h"
#include "nodeagent/runtime/pod_clean.h"
#include "nodeagent/runtime/recovery.h"

#define PULL_TIMEOUT_MS (24 * 60 * 60 * 1000) /* the runtime detects stalled pulls */
#define DRIVER_LOOK_MS 20
#define EXEC_RESPONSE_MS 10000 /* from a command's exit to the runtime's response */

struct call {
    struct runtime_work w;
    struct runtime_cri *rt;
    struct grpc_query query;
    bool querying;
    void (*then)(struct call *c, int status); /* the response is in query.response */
    void (*got)(struct call *c, int status);  /* the image */
    void (*after_snapshots)(struct call *c);
    const char *image_name; /* name of the container, or of the current volume */
    enum pod_pull pull;
    struct json_doc *doc; /* holds what is kept between steps */
    struct json *image, *sandboxes, *config, *logins;
    struct slice keyring; /* credentials of the pull, with what the providers have added */
    struct credential_query credentials;
    size_t next, login_index, volume_index;
    char *directory, *id, *log_directory, *image_directory;
};

/* --- completion --- */

static void call_free(struct runtime_work *w)
{
    struct call *c = container_of(w, struct call, w);
    json_doc_free(c->doc);
    mem_free(c);
}

static void finish(struct call *c, int status) { runtime_work_finish(&c->w, status); }

/* --- requests --- */

static void on_response(struct grpc_query *a, int status, const struct err *why)
{
    struct call *c = a->data;
    c->querying = false;
    if (why != NULL)
        c->w.err = *why;
    c->then(c, status);
}

static void query(struct call *c, const struct grpc_method *method, const struct json *request, unsigned timeout_ms,
                  void (*then)(struct call *c, int status))
{
    c->then = then;
    c->querying = true;
    c->query = (struct grpc_query){.done = on_response, .data = c};
    grpc_query_start(c->rt->env, &c->query, runtime_cri_socket(c->rt, method), method, request, timeout_ms);
}

/* Treats the runtime's "invalid argument" like any other failure. ERR_INVALID is reserved for errors in the pod's
 * spec. */
static void responded(struct call *c, int status)
{
    const bool is_refusal = status == ERR_INVALID || status == ERR_NOT_FOUND;
    finish(c, is_refusal ? ERR_UNAVAILABLE : status);
}

static char *text_of(struct call *c, const char *key)
{
    return arena_strdup(&c->w.arena, json_string(json_get(c->query.response, key)));
}

static const char *runtime_name(struct call *c)
{
    struct slice version = slice_str(runtime_cri_version(c->rt));
    return arena_strdup(&c->w.arena, slice_cut(&version, ':'));
}

/* --- images --- */

static struct json *image_request(struct call *c)
{
    struct image_ref ref;
    struct json *request = json_new_object(c->doc);
    const char *image = c->image_name;
    json_set_str(c->doc, json_ensure_object(c->doc, request, "image"), "image",
                 image_ref_parse(image, &ref, NULL) == 0 ? ref.name : image);
    return request;
}

static void on_image_status(struct call *c, int status);

static void login_try(struct call *c);

static void on_pulled(struct call *c, int status)
{
    const char *image = c->image_name;
    if (status < 0 && status != ERR_CANCELED && ++c->login_index < json_size(c->logins)) {
        login_try(c);
        return;
    }
    if (status < 0) {
        image_access_pull_end(c->rt->place.root, &c->credentials.ref, c->w.request->pod->uid);
        (void)err_wrap(&c->w.err, ERR_UNAVAILABLE, "failed to pull image \"%s\"", image);
        credential_query_explain(&c->credentials, &c->w.err);
        runtime_work_pull_failed(&c->w);
        c->got(c, status == ERR_CANCELED ? status : ERR_UNAVAILABLE);
        return;
    }
    c->w.request->pulled = true;
    cri_images_changed(c->rt->images);
    query(c, &cri_image_status, image_request(c), c->rt->request_ms, on_image_status);
}

static void login_try(struct call *c)
{
    struct json *request = image_request(c);
    if (json_size(json_element(c->logins, c->login_index)) > 0)
        json_set(c->doc, request, "auth", json_copy(c->doc, json_element(c->logins, c->login_index)));
    query(c, &cri_image_pull, request, PULL_TIMEOUT_MS, on_pulled);
}

static void on_provided(struct credential_query *q)
{
    struct call *c = container_of(q, struct call, credentials);
    c->logins = registry_files_logins(c->doc, q, &q->ref, NULL);
    c->keyring = arena_slice(&c->w.arena, buf_slice(&q->keyring));
    buf_release(&q->keyring);
    int rv = c->w.canceled ? err_set(&c->w.err, ERR_CANCELED, "canceled") : 0;
    if (rv == 0 && json_size(credentials_proofs_held(c->doc, c->keyring, &q->ref)) > 0)
        rv = image_access_pull_begin(c->rt->place.root, &q->ref, c->w.request->pod->uid, &c->w.err);
    if (rv == 0) {
        login_try(c);
        return;
    }
    c->login_index = json_size(c->logins); /* no other login would help */
    on_pulled(c, rv);
}

static void image_pull(struct call *c)
{
    if (c->w.request->pulling != NULL)
        c->w.request->pulling(c->w.request->data);

    c->credentials.env = c->rt->env;
    c->credentials.providers = c->rt->providers;
    c->credentials.done = on_provided;
    buf_append_slice(&c->credentials.keyring, runtime_work_credentials(&c->w));
    credential_query_start(&c->credentials);
}

static int access_record(struct call *c, struct slice id)
{
    const struct image_ref *ref = &c->credentials.ref;
    const struct json *proofs = credentials_proofs_of(c->doc, c->keyring, ref, json_element(c->logins, c->login_index));
    const int rv = image_access_record(c->rt->place.root, id, ref, proofs, &c->w.err);
    if (rv == 0)
        image_access_pull_end(c->rt->place.root, ref, c->w.request->pod->uid);
    return rv;
}

/* The start of a container follows a RUNTIME_IMAGE that has checked it. */
static bool access_allows(struct call *c, struct slice id)
{
    return c->w.request->pulled || c->w.request->verb == RUNTIME_CONTAINER_START || c->rt->place.shares_images ||
           image_access_allows(c->rt->place.root, id, &c->credentials.ref, runtime_work_credentials(&c->w));
}

static void on_image_status(struct call *c, int status)
{
    const struct json *image = json_get(c->query.response, "image");
    const struct slice id = json_string(json_get(image, "id"));
    if (status < 0 || (id.size > 0 && c->w.request->pulled && access_record(c, id) < 0)) {
        c->got(c, ERR_UNAVAILABLE);
    } else if (id.size > 0 && access_allows(c, id)) {
        c->image = json_copy(c->doc, image);
        (void)snprintf(c->w.request->image_id, sizeof c->w.request->image_id, "%.*s", SLICE_ARGS(id));
        cri_image_digest_ref(image, c->image_name, c->w.request->image_ref);
        cri_images_used(c->rt->images, c->w.request->image_id);
        c->got(c, 0);
    } else if (c->pull == POD_PULL_NEVER || c->w.request->pulled) {
        c->got(c, err_set(&c->w.err, ERR_NOT_FOUND, "Container image \"%s\" is not present with pull policy of Never",
                          c->image_name));
    } else {
        image_pull(c);
    }
}

/* Sets c->image and the request's image_id. Only the calls that come before a start follow the policy Always. */
static void image_get(struct call *c, const char *name, enum pod_pull pull, void (*then)(struct call *c, int status))
{
    const bool renews = c->w.request->verb == RUNTIME_IMAGE || c->w.request->verb == RUNTIME_VOLUMES_WRITE;
    c->got = then;
    c->image_name = name;
    c->pull = pull;
    if (image_ref_parse(name, &c->credentials.ref, &c->w.err) < 0)
        then(c, ERR_INVALID);
    else if (renews && pull == POD_PULL_ALWAYS)
        image_pull(c);
    else
        query(c, &cri_image_status, image_request(c), c->rt->request_ms, on_image_status);
}

static void container_image_get(struct call *c, void (*then)(struct call *c, int status))
{
    image_get(c, runtime_work_container(&c->w)->image, runtime_work_container(&c->w)->pull, then);
}

static void call_image(struct call *c) { container_image_get(c, finish); }

/* --- image volumes: VOLUMES_WRITE pulls their images, and SANDBOX_START mounts them --- */

static void volume_image_next(struct call *c);
static void sandbox_run(struct call *c);

/* Returns the number of arguments. */
static size_t snapshot_arguments(struct call *c)
{
    c->w.argv[1] = "snapshot";
    c->w.argv[2] = c->rt->image_socket;
    c->w.argv[3] = runtime_work_pod_directory(&c->w, "");
    return 4;
}

static void on_volume_done(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    const struct pod_volume *volume = &w->request->pod->volumes[c->volume_index++];
    if (status == 0)
        volume_image_next(c);
    else
        finish(c, status == ERR_CANCELED ? status : volumes_failed(volume, status, &w->err));
}

static void on_plugins(struct call *c, int status)
{
    const char *snapshotter = cri_config_snapshotter(c->query.response, c->image_directory);
    if (status == 0 && snapshotter == NULL)
        status = err_set(&c->w.err, ERR_UNAVAILABLE, "containerd has no snapshotter for its images in %s",
                         c->image_directory);
    if (status < 0) {
        on_volume_done(&c->w, status);
        return;
    }

    size_t n = snapshot_arguments(c);
    c->w.argv[n++] = arena_strdup(&c->w.arena, slice_str(snapshotter));
    c->w.argv[n++] = c->w.request->pod->volumes[c->volume_index].name;
    c->w.argv[n++] = c->w.request->image_id;
    runtime_work_help(&c->w, n, on_volume_done);
}

static void on_image_disk(struct call *c, int status)
{
    if (status < 0) {
        on_volume_done(&c->w, status);
        return;
    }

    const struct json *disk = json_element(json_get(c->query.response, "image_filesystems"), 0);
    c->image_directory = arena_strdup(&c->w.arena, json_string_at(disk, "fs_id.mountpoint"));
    query(c, &containerd_plugins, json_new_object(c->doc), c->rt->request_ms, on_plugins);
}

static void on_volume_image(struct call *c, int status)
{
    const struct pod_volume *volume = &c->w.request->pod->volumes[c->volume_index];
    if (status < 0 && !volume->is_mounted) { /* no container waits for it */
        on_volume_done(&c->w, 0);
        return;
    }

    if (status < 0)
        c->w.request->unpulled = volume;
    if (status < 0 || c->w.request->verb == RUNTIME_VOLUMES_WRITE) {
        on_volume_done(&c->w, status);
        return;
    }
    query(c, &cri_image_disk, json_new_object(c->doc), c->rt->request_ms, on_image_disk);
}

static void volume_image_next(struct call *c)
{
    const struct pod *p = c->w.request->pod;
    while (c->volume_index < p->volume_count && p->volumes[c->volume_index].kind != POD_VOLUME_IMAGE)
        c->volume_index++;
    c->w.request->pulled = false;
    c->login_index = 0;
    c->credentials = (struct credential_query){0};
    if (c->w.canceled)
        finish(c, err_set(&c->w.err, ERR_CANCELED, "the operation was canceled"));
    else if (c->volume_index < p->volume_count)
        image_get(c, p->volumes[c->volume_index].path, p->volumes[c->volume_index].pull, on_volume_image);
    else if (c->w.request->verb == RUNTIME_VOLUMES_WRITE)
        runtime_work_volumes_finish(&c->w, runtime_work_finish);
    else
        sandbox_run(c);
}

/* A snapshot that stays costs only disk space, so it does not hold up the pod. */
static void on_snapshots_removed(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    if (status < 0)
        log_warn(c->rt->env->log,
                 "cannot remove the snapshot of an image volume; see `ctr --namespace k8s.io snapshots list`",
                 "uid=%s why=%s", w->request->pod->uid, w->err.message);
    c->after_snapshots(c);
}

static void snapshots_remove(struct call *c, void (*then)(struct call *c))
{
    struct host_stat st;
    c->after_snapshots = then;
    if (host_stat(runtime_work_pod_directory(&c->w, "/" HOST_SNAPSHOTS), &st) == 0)
        runtime_work_help(&c->w, snapshot_arguments(c), on_snapshots_removed);
    else
        then(c);
}

/* --- RUNTIME_VOLUMES_WRITE --- */

static void volumes_write(struct call *c)
{
    const bool is_refresh = c->rt->place.mounts_of(&c->rt->place, c->w.request->pod->uid) > 0;
    const char *runtime = runtime_name(c); /* "": it has not responded yet */
    int rv = *runtime == '\0' ? 0 : cri_config_check_volumes(c->w.request->pod, runtime, &c->w.err);
    if (rv == 0 && !is_refresh)
        rv = runtime_work_volumes_put(&c->w);
    if (rv < 0)
        finish(c, rv);
    else if (is_refresh)
        runtime_work_volumes_refresh(&c->w);
    else
        volume_image_next(c);
}

/* --- RUNTIME_SANDBOX_START --- */

static struct json *sandbox_config(struct call *c)
{
    SCOPED(buf_release) struct buf resolver = {0};
    const struct pod *p = c->w.request->pod;
    SCOPED_TEXT char *cgroup = cgroup_path_of(c->rt->cgroup_root, p, NULL);
    SCOPED_TEXT char *logs = runtime_log_directory(c->rt->place.root, p->namespace, p->name, p->uid, "");
    (void)host_read_file(runtime_work_pod_directory(&c->w, "/etc/resolv.conf"), 0, RUNTIME_STATE_BYTES_MAX, &resolver,
                         NULL);
    const struct cri_config_options o = {.pod = p,
                                         .node = c->rt->node,
                                         .cgroup = arena_printf(&c->w.arena, "/%s", cgroup),
                                         .logs = logs,
                                         .host = &c->rt->place.facts,
                                         .hostname = runtime_work_hostname(&c->w),
                                         .resolver = buf_slice(&resolver)};
    return cri_config_sandbox(c->doc, &o);
}

/* The address is recorded last, because a restarted agent takes it as proof that the sandbox is complete. */
static void sandbox_end(struct runtime_work *w, int status)
{
    runtime_work_finish(w, status < 0 ? status : runtime_work_pod_write(w, w->request->address));
}

static void addresses_read(const struct json *network, bool ipv6_first, char ret[ADDRESSES_TEXT_MAX])
{
    ret[0] = '\0';
    addresses_add(ret, json_string_at(network, "ip"), ipv6_first);
    for (struct json_iterator i = json_iterate(json_get(network, "additional_ips")); json_next(&i);)
        addresses_add(ret, json_string_at(i.value, "ip"), ipv6_first);
}

static void on_sandbox_status(struct call *c, int status)
{
    const struct json *given = json_get(c->query.response, "status");
    const int pid = cri_info_pid(c->query.response);
    char text[32];
    if (status < 0) {
        responded(c, status);
        return;
    }
    if (c->w.request->pod->host_network)
        (void)snprintf(c->w.request->address, sizeof c->w.request->address, "%s", c->rt->place.node_ip);
    else
        addresses_read(json_get(given, "network"), addresses_begin_with_ipv6(c->rt->place.node_ip),
                       c->w.request->address);
    (void)snprintf(text, sizeof text, "%d", pid);
    int rv = c->w.request->address[0] != '\0'
                 ? host_write_file(arena_printf(&c->w.arena, "%s/pid", c->directory), slice_str(text), 0640, &c->w.err)
                 : err_set(&c->w.err, ERR_UNAVAILABLE, "the container runtime assigned no IP address to the pod");
    const struct runtime_found found = {.uid = c->w.request->pod->uid};
    (void)cri_watch_new(c->rt, &found, c->id, c->directory, pid);
    if (rv == 0)
        rv = runtime_work_etc_write(&c->w);
    if (rv == 0)
        rv = runtime_work_volumes_put(&c->w);
    if (rv < 0)
        finish(c, rv);
    else
        runtime_work_volumes_finish(&c->w, sandbox_end);
}

static void on_sandbox_runs(struct call *c, int status)
{
    if (status < 0) {
        responded(c, status);
        return;
    }
    c->id = text_of(c, "id");
    int rv = host_write_file(arena_printf(&c->w.arena, "%s/id", c->directory), slice_str(c->id), 0640, &c->w.err);
    if (rv < 0)
        finish(c, rv);
    else
        query(c, &cri_sandbox_status, cri_by_id(c->doc, c->id), c->rt->request_ms, on_sandbox_status);
}

static void sandbox_run(struct call *c)
{
    struct json *request = json_new_object(c->doc);
    json_set(c->doc, request, "config", sandbox_config(c));
    const char *handler = pod_data_handler(c->w.request->fetched, c->w.request->pod);
    json_set_str(c->doc, request, "runtime_handler", *handler != '\0' ? handler : c->rt->default_handler);
    query(c, &cri_sandbox_run, request, 2 * c->rt->request_ms, on_sandbox_runs);
}

/* Gives the pod's slice these limits, if the runtime has the systemd cgroup driver. */
static void slice_set(struct call *c, struct cgroup_limits limits, void (*then)(struct runtime_work *w, int status))
{
    if (!host_is_slice(c->rt->cgroup_root)) {
        then(&c->w, 0);
        return;
    }
    SCOPED_TEXT char *cgroup = cgroup_path_of(c->rt->cgroup_root, c->w.request->pod, NULL);
    c->w.argv[1] = "slices";
    cgroup_slice_arguments(cgroup, &limits, c->rt->place.pod_pids_max, c->w.argv + 2, &c->w.arena);
    runtime_work_help(&c->w, 2 + HOST_SLICE_ARGUMENTS, then);
}

static void on_sandbox_slice(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    int rv = status < 0 ? status : runtime_work_cgroup_make(w, c->rt->cgroup_root);
    if (rv == 0)
        rv = host_memory_open(runtime_work_pod_directory(w, "/" HOST_MEMORY), &w->err);
    if (rv < 0)
        finish(c, rv);
    else
        volume_image_next(c);
}

/* The name of the pod's cgroup depends on the runtime's driver. */
static void on_driver_look(struct timer *t)
{
    struct call *c = container_of(t, struct call, w.timer);
    if (cri_monitor_is_starting(c->rt->monitor))
        loop_timer_start(&c->rt->env->loop, t, DRIVER_LOOK_MS);
    else if (!cri_monitor_knows(c->rt->monitor))
        finish(c, err_set(&c->w.err, ERR_UNAVAILABLE, "%s", runtime_cri_problem(c->rt)));
    else
        slice_set(c, pod_cgroup_limits(c->w.request->pod), on_sandbox_slice);
}

/* After a failure the worker requests SANDBOX_STOP before it retries. */
static void sandbox_start(struct call *c)
{
    const struct pod *p = c->w.request->pod;
    char *logs = runtime_log_directory(c->rt->place.root, p->namespace, p->name, p->uid, "");
    c->directory = runtime_work_pod_directory(&c->w, "/sandbox");
    int rv = cri_config_check(p, &c->w.err);
    if (rv == 0)
        rv = runtime_work_hostname_check(&c->w);
    if (rv == 0)
        rv = host_remove_tree(c->directory, &c->w.err);
    if (rv == 0)
        rv = host_mkdirs(c->directory, 0700, &c->w.err);
    if (rv == 0)
        rv = host_mkdirs(logs, 0755, &c->w.err);
    mem_free(logs);
    if (rv == 0)
        rv = runtime_work_pod_write(&c->w, "");
    if (rv == 0)
        rv = runtime_work_etc_write(&c->w); /* resolv.conf is needed now, the addresses later */
    timer_init(&c->w.timer, on_driver_look);
    if (rv < 0)
        finish(c, rv);
    else
        on_driver_look(&c->w.timer);
}

/* --- RUNTIME_SANDBOX_STOP --- */

static void sandbox_next(struct call *c);

/* Removes the pod's mounts and cgroup. */
static void sandbox_clear(struct call *c)
{
    const char *const roots[] = {c->rt->cgroupfs_root, c->rt->slice_root}; /* the driver may have changed */
    SCOPED(buf_release) struct buf processes = {0};
    size_t n = runtime_work_remove_arguments(&c->w);
    c->w.argv[n++] = "--unmount";
    c->w.argv[n++] = runtime_work_pod_directory(&c->w, "");
    for (size_t i = 0; i < ARRAY_LEN(roots); i++) {
        SCOPED_TEXT char *cgroup = cgroup_path_of(roots[i], c->w.request->pod, NULL);
        const bool is_current = roots[i] == c->rt->cgroup_root;
        const bool exists = is_current || host_cgroup_read("pids", cgroup, "cgroup.procs", &processes, NULL) == 0;
        if (exists)
            host_cgroup_kill(cgroup); /* processes of a runtime that the node used before */
        if (exists && !(is_current && c->w.request->keeps_memory)) {
            c->w.argv[n++] = "--cgroup";
            c->w.argv[n++] = arena_strdup(&c->w.arena, slice_str(cgroup));
        }
    }
    runtime_work_help(&c->w, n, runtime_work_finish);
}

static void on_sandbox_removed(struct call *c, int status)
{
    if (status < 0 && status != ERR_NOT_FOUND)
        responded(c, status);
    else
        sandbox_next(c);
}

static void sandbox_remove(struct call *c)
{
    loop_timer_stop(&c->rt->env->loop, &c->w.timer);
    query(c, &cri_sandbox_remove, json_element(c->sandboxes, c->next++), c->rt->request_ms, on_sandbox_removed);
}

void runtime_cri_stop_waits_check(struct runtime_cri *rt, const char *uid)
{
    if (cri_watch_any(rt, uid))
        return;
    LIST_FOR_EACH(at, &rt->calls)
    {
        struct call *c = container_of(at, struct call, w.link);
        if (c->w.request->verb == RUNTIME_SANDBOX_STOP && timer_armed(&c->w.timer) &&
            strcmp(c->w.request->pod->uid, uid) == 0)
            sandbox_remove(c);
    }
}

/* The containers' exit statuses are recorded before the runtime deletes them. */
static void on_sandbox_stopped(struct call *c, int status)
{
    const char *uid = c->w.request->pod->uid;
    if (status < 0 && status != ERR_NOT_FOUND) {
        responded(c, status);
        return;
    }
    if (!cri_watch_any(c->rt, uid)) {
        sandbox_remove(c);
        return;
    }
    loop_timer_start(&c->rt->env->loop, &c->w.timer, RUNTIME_STOP_TIMEOUT_MS);
    LIST_FOR_EACH(at, &c->rt->watches)
    {
        struct cri_watch *w = container_of(at, struct cri_watch, link);
        if (strcmp(w->uid, uid) == 0)
            cri_watch_poll(w);
    }
}

static void sandbox_next(struct call *c)
{
    if (c->next < json_size(c->sandboxes))
        query(c, &cri_sandbox_stop, json_element(c->sandboxes, c->next), c->rt->request_ms, on_sandbox_stopped);
    else
        snapshots_remove(c, sandbox_clear);
}

static void on_sandboxes(struct call *c, int status)
{
    if (status < 0) {
        responded(c, status);
        return;
    }
    c->sandboxes = json_copy(c->doc, json_get(c->query.response, "items"));
    sandbox_next(c);
}

static struct json *by_labels(struct call *c, const char *container)
{
    struct json *request = json_new_object(c->doc), *labels = json_new_object(c->doc);
    json_set_str(c->doc, labels, CRI_POD_UID, c->w.request->pod->uid);
    json_set_str(c->doc, labels, CRI_NODE, c->rt->node);
    if (container != NULL)
        json_set_str(c->doc, labels, CRI_CONTAINER_NAME, container);
    json_set(c->doc, json_ensure_object(c->doc, request, "filter"), "label_selector", labels);
    return request;
}

static void sandbox_stop(struct call *c)
{
    query(c, &cri_sandbox_list, by_labels(c, NULL), c->rt->request_ms, on_sandboxes);
}

static void directory_remove(struct call *c) { runtime_work_pod_remove(&c->w, runtime_work_finish); }
static void pod_clean(struct call *c) { pod_clean_start(&c->w); }
static void pod_remove(struct call *c) { snapshots_remove(c, directory_remove); }

/* --- RUNTIME_CONTAINER_START --- */

/* A container's status shows the runtime's message without the prefix "rpc error: code = Unknown desc = ". */
static void refusal_unwrap(struct call *c)
{
    static const char mark[] = " desc = ";
    char *message = c->w.err.message;
    const char *at = strncmp(message, "rpc error: ", strlen("rpc error: ")) == 0 ? strstr(message, mark) : NULL;
    if (at != NULL)
        memmove(message, at + strlen(mark), strlen(at + strlen(mark)) + 1);
}

/* If the runtime refuses to start a container, that is the container's failure and counts as an attempt. */
static void on_refused(struct call *c, int status)
{
    (void)status; /* it is removed with its sandbox at the latest */
    finish(c, ERR_UNAVAILABLE);
}

static void started_report(struct call *c, const char *runtime)
{
    struct runtime_call *r = c->w.request;
    r->started_ms = recovery_number(c->directory, "started");
    recovery_user(c->directory, r->user);
    (void)snprintf(r->container_id, sizeof r->container_id, "%s://%s", runtime, c->id);
}

/* containerd reports the user from version 2 on. The response omits a UID or GID of 0. */
static int user_note(struct call *c, const struct json *given)
{
    struct json *user = json_copy(c->doc, json_at(given, "user.linux"));
    if (user == NULL)
        return 0;
    json_set_int(c->doc, user, "uid", json_int_at(user, "uid", 0));
    json_set_int(c->doc, user, "gid", json_int_at(user, "gid", 0));
    return host_json_write(arena_printf(&c->w.arena, "%s/" HOST_USER, c->directory), user, 0640, &c->w.err);
}

static void on_container_status(struct call *c, int status)
{
    const struct json *given = json_get(c->query.response, "status");
    const int64_t started_ms = json_int_at(given, "started_at", 0) / 1000000;
    char text[32];
    if (status < 0) { /* it may be running: the retry removes it first */
        responded(c, status);
        return;
    }
    (void)snprintf(text, sizeof text, "%lld",
                   (long long)(started_ms > 0 ? started_ms : clock_wall_ms(&c->rt->env->clock)));
    int rv = user_note(c, given);
    if (rv == 0)
        rv = host_write_file(arena_printf(&c->w.arena, "%s/started", c->directory), slice_str(text), 0640, &c->w.err);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    started_report(c, runtime_name(c));
    const struct runtime_found found = {.uid = c->w.request->pod->uid,
                                        .container = runtime_work_container(&c->w)->name,
                                        .image_id = c->w.request->image_id,
                                        .attempt = c->w.request->attempt};
    const bool runs = json_int_at(given, "state", 0) == CRI_RUNNING;
    (void)cri_watch_new(c->rt, &found, c->id, c->directory, runs ? cri_info_pid(c->query.response) : 0);
    finish(c, 0);
}

static void on_container_started(struct call *c, int status)
{
    if (status == 0) {
        query(c, &cri_container_status, cri_by_id(c->doc, c->id), c->rt->request_ms, on_container_status);
        return;
    }
    if (status == ERR_TIMEOUT || status == ERR_CANCELED || c->query.call.code == GRPC_STATUS_NONE) {
        responded(c, status); /* the runtime is down, so the result is unknown */
        return;
    }
    refusal_unwrap(c);
    if (runtime_work_attempt_unstarted(&c->w, c->directory) < 0)
        log_warn(c->rt->env->log, "cannot record a failed container start", "id=%s folder=%s", c->id, c->directory);
    struct err why = c->w.err;
    started_report(c, runtime_name(c));
    c->w.request->unstarted = true;
    c->w.err = why;
    query(c, &cri_container_remove, cri_by_id(c->doc, c->id), c->rt->request_ms, on_refused);
}

static void on_container_created(struct call *c, int status)
{
    if (status < 0) {
        refusal_unwrap(c);
        responded(c, status);
        return;
    }
    c->id = text_of(c, "id");
    const char *log_file = arena_printf(&c->w.arena, "%s/%u.log", c->log_directory, c->w.request->attempt);
    const struct runtime_attempt attempt = {.directory = c->directory,
                                            .id = c->id,
                                            .image_id = c->w.request->image_id,
                                            .log_file = log_file,
                                            .runtime = runtime_name(c)};
    int rv = runtime_work_attempt_note(&c->w, &attempt);
    if (rv == 0)
        rv = host_symlink(log_file, arena_printf(&c->w.arena, "%s/log", c->directory), &c->w.err);
    if (rv < 0)
        finish(c, rv);
    else
        query(c, &cri_container_start, cri_by_id(c->doc, c->id), c->rt->request_ms, on_container_started);
}

static void container_create(struct call *c)
{
    struct json *request = json_new_object(c->doc);
    struct cri_watch *sandbox = cri_watch_find(c->rt, c->w.request->pod->uid, NULL);
    if (sandbox == NULL) {
        finish(c, err_set(&c->w.err, ERR_UNAVAILABLE, "the pod's sandbox no longer exists"));
        return;
    }
    json_set_str(c->doc, request, "pod_sandbox_id", sandbox->id);
    json_set(c->doc, request, "config", c->config);
    json_set(c->doc, request, "sandbox_config", sandbox_config(c));
    query(c, &cri_container_create, request, c->rt->request_ms, on_container_created);
}

static void on_staged(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    struct json *by_target = NULL;
    int rv = status;
    if (rv == 0)
        rv = host_list_read(c->directory, HOST_SUBPATH_OPTIONS, HOST_SUBPATHS_BYTES_MAX, c->doc, &by_target, &w->err);
    if (rv < 0) {
        finish(c, rv);
        return;
    }

    for (struct json_iterator at = json_iterate(json_get(c->config, "mounts")); json_next(&at);) {
        const struct json *options = json_get(by_target, json_string_at(at.value, "container_path").data);
        const struct oci_bind bind = {.read_only = json_bool_at(options, "readOnly", false),
                                      .read_only_filesystem = json_bool_at(options, "readOnlyFilesystem", false),
                                      .restrictions = (unsigned)json_int_at(options, "restrictions", 0)};
        if (options != NULL)
            json_set_bool(c->doc, at.value, "readonly", cri_config_is_read_only(&bind));
    }
    container_create(c);
}

/* Builds c->config from the pod's spec and volumes. */
static int container_config(struct call *c)
{
    const struct pod_container *container = runtime_work_container(&c->w);
    struct binds b = {
        .directory = c->directory, .image_uid = json_int_at(c->image, "uid.value", 0), .restricts_sources = true};
    int rv = runtime_work_binds(&c->w, &b);
    if (rv == 0 && c->w.request->pod->strict_groups && !c->rt->place.features.strict_groups)
        rv = err_set(&c->w.err, ERR_INVALID,
                     "supplementalGroupsPolicy Strict is not supported by the container runtime");
    const struct cri_watch *target =
        container->target == NULL ? NULL : cri_watch_find(c->rt, c->w.request->pod->uid, container->target);
    if (rv == 0 && container->target != NULL && target == NULL)
        rv = err_set(&c->w.err, ERR_UNAVAILABLE, "target container \"%s\" is not running", container->target);
    SCOPED_TEXT char *seccomp_path = runtime_seccomp_path(c->rt->place.root, container);
    const struct cri_config_options o = {.pod = c->w.request->pod,
                                         .seccomp_path = seccomp_path,
                                         .container = container,
                                         .node = c->rt->node,
                                         .host = &c->rt->place.facts,
                                         .attempt = c->w.request->attempt,
                                         .image = c->image,
                                         .target = target == NULL ? NULL : target->id,
                                         .data = c->w.request->fetched,
                                         .facts = runtime_work_facts(&c->w),
                                         .binds = b.binds,
                                         .bind_count = b.count,
                                         .devices = b.devices,
                                         .device_count = b.device_count,
                                         .ret_skipped = &c->w.request->skipped_variables};
    if (rv == 0)
        rv = cri_config_container(c->doc, &o, &c->config, &c->w.err);
    return rv;
}

static void on_container_image(struct call *c, int status)
{
    static const char *const lists[] = {HOST_SUBPATHS, HOST_MEMORY, HOST_MOUNT_POINTS};
    struct host_stat st;
    bool has_lists = false;
    int rv = status;
    if (rv == 0)
        rv = host_mkdirs(c->directory, 0700, &c->w.err);
    if (rv == 0)
        rv = host_mkdirs(c->log_directory, 0755, &c->w.err);
    if (rv == 0)
        rv = container_config(c);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        has_lists |= host_stat(arena_printf(&c->w.arena, "%s/%s.json", c->directory, lists[i]), &st) == 0;
    if (!has_lists) {
        container_create(c);
        return;
    }
    c->w.argv[1] = "stage";
    c->w.argv[2] = c->directory;
    runtime_work_help(&c->w, 3, on_staged);
}

/* Removes a container that was created but never started, because the runtime still reserves its name. */
static void old_next(struct call *c, int status)
{
    (void)status; /* CreateContainer fails if the name is still taken */
    if (c->next < json_size(c->sandboxes))
        query(c, &cri_container_remove, json_element(c->sandboxes, c->next++), c->rt->request_ms, old_next);
    else
        container_image_get(c, on_container_image);
}

static void on_capacity(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    if (status < 0)
        finish(c, status);
    else
        old_next(c, 0);
}

static void on_begun(struct call *c, int status)
{
    if (status == 0 && json_int_at(c->query.response, "status.started_at", 0) > 0)
        on_container_status(c, status);
    else if (status < 0 && status != ERR_NOT_FOUND)
        responded(c, status);
    else
        runtime_work_attempt_begin(&c->w, on_capacity);
}

/* The runtime may have started this attempt while the agent was killed, or after the call timed out. Then that
 * container is adopted, and no other is created. */
static void on_old(struct call *c, int status)
{
    const struct cri_watch *sandbox = cri_watch_find(c->rt, c->w.request->pod->uid, NULL);
    if (status < 0) {
        responded(c, status);
        return;
    }
    c->sandboxes = json_copy(c->doc, json_get(c->query.response, "containers"));
    struct json_iterator at = json_iterate(c->sandboxes);
    while (json_next(&at) && sandbox != NULL) {
        const int64_t state = json_int_at(at.value, "state", 0);
        if ((state != CRI_RUNNING && state != CRI_EXITED) ||
            json_int_at(at.value, "metadata.attempt", 0) != c->w.request->attempt ||
            !slice_is(json_string(json_get(at.value, "pod_sandbox_id")), sandbox->id))
            continue;
        c->id = arena_strdup(&c->w.arena, json_string(json_get(at.value, "id")));
        (void)snprintf(c->w.request->image_id, sizeof c->w.request->image_id, "%.*s",
                       SLICE_ARGS(json_string(json_get(at.value, "image_ref"))));
        query(c, &cri_container_status, cri_by_id(c->doc, c->id), c->rt->request_ms, on_begun);
        return;
    }
    runtime_work_attempt_begin(&c->w, on_capacity);
}

static void container_start(struct call *c)
{
    const struct pod *p = c->w.request->pod;
    struct host_stat st;
    SCOPED_TEXT char *logs =
        runtime_log_directory(c->rt->place.root, p->namespace, p->name, p->uid, runtime_work_container(&c->w)->name);
    c->log_directory = arena_strdup(&c->w.arena, slice_str(logs));
    c->directory = runtime_work_attempt_directory(&c->w, c->w.request->attempt);
    if (host_stat(c->directory, &st) == 0)
        query(c, &cri_container_list, by_labels(c, runtime_work_container(&c->w)->name), c->rt->request_ms, on_old);
    else
        runtime_work_attempt_begin(&c->w, on_capacity);
}

/* --- calls for a running container --- */

/* NULL: the call has been completed with an error. */
static struct cri_watch *watch_of(struct call *c)
{
    struct cri_watch *w = cri_watch_find(c->rt, c->w.request->pod->uid, runtime_work_container(&c->w)->name);
    if (w == NULL)
        finish(c, c->w.request->verb == RUNTIME_CONTAINER_SIGNAL
                      ? 0
                      : err_set(&c->w.err, ERR_UNAVAILABLE, "the container is not running"));
    return w;
}

static void container_signal(struct call *c)
{
    struct cri_watch *w = watch_of(c);
    if (w == NULL)
        return;
    cri_watch_stop(w, c->w.request->signal);
    finish(c, 0);
}

static void container_resize(struct call *c)
{
    struct cri_watch *w = watch_of(c);
    if (w == NULL)
        return;
    const int rv = runtime_work_resize_check(&c->w, c->rt->cgroup_root, w->id);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    struct json *request = cri_by_id(c->doc, w->id);
    json_set(c->doc, request, "linux",
             cri_config_resources(c->doc, c->w.request->pod, runtime_work_container(&c->w), &c->rt->place.facts));
    query(c, &cri_container_update, request, c->rt->request_ms, responded);
}

static void pod_limit(struct call *c)
{
    const int rv = runtime_work_cgroup_limit(&c->w, c->rt->cgroup_root);
    if (rv < 0)
        finish(c, rv);
    else
        slice_set(c, cgroup_pod_in_force(c->rt->cgroup_root, c->w.request->pod), runtime_work_finish);
}

/* Runtimes report a command's timeout in different ways, so the elapsed time decides. The result is unknown if the
 * runtime has responded neither to this request nor to any later one. */
static void on_exec(struct call *c, int status)
{
    static const char *const streams[] = {"stdout", "stderr"};
    struct runtime_call *r = c->w.request;
    const uint64_t took_ms = (clock_monotonic_ns(&c->rt->env->clock) - c->w.began_ns) / 1000000;
    for (size_t i = 0; i < ARRAY_LEN(streams) && status == 0; i++)
        (void)base64_decode(json_string(json_get(c->query.response, streams[i])),
                            &c->w.run.output); /* our own decoder wrote it */
    r->output = slice_of(c->w.run.output.data, MIN(c->w.run.output.size, (size_t)RUNTIME_OUTPUT_MAX));
    r->exit_code = (int)json_int_at(c->query.response, "exit_code", 0);
    const bool is_silent = status < 0 && !c->w.canceled && c->query.call.code == GRPC_STATUS_NONE;
    if (is_silent && !cri_monitor_heard(c->rt->monitor, c->w.began_ns / 1000000 + r->timeout_ms)) {
        finish(c, ERR_CONNECT);
        return;
    }
    if (status < 0 && (status == ERR_TIMEOUT || status == ERR_CANCELED || took_ms >= r->timeout_ms))
        status = err_set(&c->w.err, ERR_TIMEOUT, "command timed out");
    responded(c, status);
}

static void container_exec(struct call *c)
{
    struct cri_watch *w = c->w.request->command == NULL ? NULL : watch_of(c);
    if (c->w.request->command == NULL)
        finish(c, err_set(&c->w.err, ERR_INVALID, "no command to run"));
    if (w == NULL)
        return;
    struct json *request = cri_by_id(c->doc, w->id), *words = json_new_array(c->doc);
    for (const char *const *at = c->w.request->command; *at != NULL; at++)
        json_append(words, json_new_str(c->doc, *at));
    json_set(c->doc, request, "cmd", words);
    json_set_int(c->doc, request, "timeout", (c->w.request->timeout_ms + 999) / 1000);
    query(c, &cri_exec_sync, request, c->w.request->timeout_ms + EXEC_RESPONSE_MS, on_exec);
}

/* --- life cycle --- */

static void cri_cancel(void *impl, struct runtime_call *request)
{
    (void)impl;
    struct call *c = request->impl;
    if (c == NULL)
        return;
    if (c->querying)
        grpc_query_cancel(&c->query);
    else if (request->verb == RUNTIME_VOLUMES_WRITE && c->w.helped != NULL && !c->w.canceled)
        proc_run_kill(&c->rt->env->proc, &c->w.run);
    credential_query_cancel(&c->credentials);
    c->w.canceled = true;
}

static void cri_call(void *impl, struct runtime_call *request)
{
    static void (*const verbs[])(struct call *c) = {
        [RUNTIME_SANDBOX_START] = sandbox_start,
        [RUNTIME_SANDBOX_STOP] = sandbox_stop,
        [RUNTIME_POD_REMOVE] = pod_remove,
        [RUNTIME_IMAGE] = call_image,
        [RUNTIME_CONTAINER_START] = container_start,
        [RUNTIME_CONTAINER_SIGNAL] = container_signal,
        [RUNTIME_CONTAINER_EXEC] = container_exec,
        [RUNTIME_CONTAINER_RESIZE] = container_resize,
        [RUNTIME_POD_CLEAN] = pod_clean,
        [RUNTIME_POD_LIMITS] = pod_limit,
        [RUNTIME_VOLUMES_WRITE] = volumes_write,
    };
    struct runtime_cri *rt = impl;
    ASSERT(request->verb < ARRAY_LEN(verbs));
    ASSERT(request->pod != NULL);
    struct call *c = NEW(struct call);
    c->rt = rt;
    c->w.place = &rt->place;
    c->w.request = request;
    c->doc = json_doc_new();
    request->impl = c;
    runtime_work_begin(&c->w, &rt->counts, call_free);
    list_push_back(&rt->calls, &c->w.link);
    verbs[request->verb](c);
}

static const struct runtime_ops cri_ops = {
    .call = cri_call,
    .cancel = cri_cancel,
    .stream_start = runtime_cri_stream_start,
    .stream_write = runtime_cri_stream_write,
    .stream_input_end = runtime_cri_stream_input_end,
    .stream_pause = runtime_cri_stream_pause,
    .stream_resize = runtime_cri_stream_resize,
    .stream_cancel = runtime_cri_stream_cancel,
    .recover = runtime_cri_recover,
};

/* The pod's mounts are in the agent's mount namespace, and outlive the agent. */
static int mounts_of(const struct runtime_place *p, const char *uid)
{
    SCOPED_TEXT char *directory = mem_printf("%s/run/%s/" HOST_MEMORY, p->root, uid);
    return host_memory_here(directory);
}

static void runtime_free(struct runtime_cri *rt)
{
    while (!list_empty(&rt->watches))
        cri_watch_free(LIST_FIRST(&rt->watches, struct cri_watch, link));
    cri_monitor_free(rt->monitor);
    cri_images_free(rt->images);
    runtime_counts_release(&rt->counts);
    runtime_place_release(&rt->place);
    mem_free(rt->socket);
    mem_free(rt->image_socket);
    mem_free(rt->cgroupfs_root);
    mem_free(rt->slice_root);
    mem_free(rt->default_handler);
    mem_free(rt->node);
    mem_free(rt);
}

static void on_closed(struct deferred *d)
{
    struct runtime_cri *rt = container_of(d, struct runtime_cri, closing);
    const struct closing closing = rt->close;
    runtime_free(rt);
    closing_end(closing);
}

void runtime_cri_close(struct runtime_cri *rt, void (*closed)(void *arg), void *arg)
{
    ASSERT(list_empty(&rt->calls));
    ASSERT(list_empty(&rt->streams));
    closing_begin(&rt->close, closed, arg);
    LIST_FOR_EACH(at, &rt->questions)
    cri_query_cancel(container_of(at, struct cri_query, link));
    if (list_empty(&rt->questions))
        loop_defer(&rt->env->loop, &rt->closing);
}

/* Until the runtime reports its driver, that of the previous agent applies. */
static void cgroup_roots_init(struct runtime_cri *rt, const struct runtime_cri_options *o)
{
    struct host_stat st;
    SCOPED_TEXT char *file = mem_printf("%s/" HOST_SLICE_FILE, o->root);
    rt->cgroupfs_root = mem_strdup(o->cgroup_root);
    rt->slice_root = cgroup_slice_root(o->cgroup_root);
    rt->cgroup_root = host_stat(file, &st) == 0 ? rt->slice_root : rt->cgroupfs_root;
}

int runtime_cri_new(struct env *env, const struct runtime_cri_options *o, struct runtime *ret,
                    struct runtime_cri **ret_cri, struct err *reterr)
{
    struct runtime_cri *rt = NEW(struct runtime_cri);
    const struct runtime_place_options place = {o->root,         o->self,           o->node_ip,
                                                o->cluster_dns,  o->cluster_domain, o->resolv_conf,
                                                o->pod_pids_max, o->reserved,       o->policy};
    rt->env = env;
    rt->providers = o->providers;
    rt->events = o->events;
    rt->changed = o->changed;
    rt->request_ms = o->request_ms;
    rt->socket = mem_strdup(o->endpoint);
    rt->image_socket = mem_strdup(o->image_endpoint);
    cgroup_roots_init(rt, o);
    rt->default_handler = mem_strdup(o->default_handler == NULL ? "" : o->default_handler);
    rt->node = mem_strdup(o->node);
    rt->place.mounts_of = mounts_of;
    list_init(&rt->watches);
    list_init(&rt->calls);
    list_init(&rt->streams);
    list_init(&rt->questions);
    deferred_init(&rt->closing, on_closed);
    runtime_counts_init(&rt->counts);
    int rv = runtime_place_init(&rt->place, env, &place, reterr);
    if (rv < 0) {
        runtime_free(rt);
        return rv;
    }
    rt->monitor = cri_monitor_new(rt, o->network);
    rt->images = cri_images_new(rt, o->gc_high_percent, o->gc_low_percent);
    *ret = (struct runtime){&cri_ops, rt, &rt->place.features};
    *ret_cri = rt;
    return 0;
}

int runtime_cri_process(const struct runtime_cri *rt) { return host_socket_listener(rt->socket); }

void runtime_cri_metrics(const struct runtime_cri *rt, struct buf *out)
{
    size_t pods = 0, containers = 0;
    LIST_FOR_EACH(at, (struct list *)&rt->watches)
    *(container_of(at, struct cri_watch, link)->container == NULL ? &pods : &containers) += 1;
    runtime_counts_print(&rt->counts, pods, containers, out);
}
