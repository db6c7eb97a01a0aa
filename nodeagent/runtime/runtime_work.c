/* The work that both runtimes share; see runtime_work.h.
 *
 * Invariants:
 * - A call's `done` runs once, from the loop, after runtime_work_finish. The call and its arena are freed before
 *   that.
 * - A call runs at most one helper at a time, because they share `run` and `argv`.
 * - Work that can block for long, such as removing a tree, runs in a helper process.
 * - Each attempt of a container starts without the files of an earlier try with the same number. */
#include "common/base.h"
#include "nodeagent/runtime/runtime_work.h"

#include <signal.h>
#include <stdio.h>

#include "common/encoding/json.h"
#include "nodeagent/image/credentials.h"
#include "nodeagent/pod/env_file.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/runtime/log_links.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/host/logs.h"
#include "nodeagent/runtime/pod_etc.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/volume/kubelet_pod.h"
#include "nodeagent/volume/volume_metrics.h"

#define HELPER_TIMEOUT_MS 600000
#define VOLUME_WARN_MS 10000
#define VOLUME_LOOK_MS 1000 /* after that, to notice that the pod is being deleted */
#define ATTEMPTS_KEPT 2
#define HOSTNAME_BYTES_MAX 64 /* the kernel's limit */
#define CREDENTIALS_FILE_BYTES_MAX (1024 * 1024)
#define NO_RESPONSE "%s does not respond: check its file server or disk"
#define RESOLVED_UPSTREAMS "/run/systemd/resolve/resolv.conf"

/* --- the node --- */

static void node_credentials_read(const struct runtime_place *p, struct buf *out)
{
    SCOPED_TEXT char *path = host_kubelet_file(p->root, "config.json");
    (void)host_read_file(path, 0, CREDENTIALS_FILE_BYTES_MAX, out, NULL); /* usually missing */
}

static bool has_apparmor_parser(struct env *env)
{
    const bool has = host_program_exists("apparmor_parser");
    if (!has)
        log_warn(env->log, "containers get no default AppArmor profile", "why=%s",
                 "apparmor_parser is missing (Debian: apparmor)");
    return has;
}

int runtime_place_init(struct runtime_place *p, struct env *env, const struct runtime_place_options *o,
                       struct err *reterr)
{
    p->env = env;
    p->root = mem_strdup(o->root);
    p->self = mem_strdup(o->self);
    p->node_ip = mem_strdup(o->node_ip);
    p->cluster_dns = mem_strdup(o->cluster_dns);
    p->cluster_domain = mem_strdup(o->cluster_domain == NULL ? "cluster.local" : o->cluster_domain);
    struct buf file = {0}, keyring = {0};
    node_credentials_read(p, &file);
    credentials_build(NULL, NULL, buf_slice(&file), &keyring);
    const char *warning = credentials_warning(buf_slice(&keyring));
    if (warning != NULL)
        log_warn(env->log, "some of the node's registry credentials are ignored", "why=%s", warning);
    buf_release(&file);
    buf_release(&keyring);
    p->resolv_conf = mem_strdup(o->resolv_conf);
    p->pod_pids_max = o->pod_pids_max;
    p->reserved = o->reserved;
    p->shares_images = o->policy.shares_images;
    p->log_bytes_max = o->policy.log_bytes_max > 0 ? o->policy.log_bytes_max : LOGS_FILE_BYTES_DEFAULT;
    p->log_files = o->policy.log_files > 0 ? o->policy.log_files : LOGS_FILES_DEFAULT;
    const int rv = host_facts(p->root, &p->facts, reterr);
    p->facts.limited_swap = o->policy.limited_swap;
    p->facts.apparmor_default = o->policy.apparmor_default && p->facts.apparmor && has_apparmor_parser(env);
    return rv;
}

void runtime_place_release(struct runtime_place *p)
{
    mem_free(p->root);
    mem_free(p->self);
    mem_free(p->node_ip);
    mem_free(p->cluster_dns);
    mem_free(p->cluster_domain);
    mem_free(p->resolv_conf);
}

/* --- the life of a call --- */

static void complete(struct deferred *d)
{
    struct runtime_work *w = container_of(d, struct runtime_work, completion);
    struct env *env = w->place->env;
    struct runtime_call *request = w->request;
    const struct err err = w->err;
    const int status = w->status;
    SCOPED(buf_release) struct buf output = w->run.output; /* lent to `done` */
    runtime_counts_add(w->counts, request->verb, status, clock_monotonic_ns(&env->clock) - w->began_ns);
    list_remove(&w->link);
    loop_timer_stop(&env->loop, &w->timer);
    buf_release(&w->run.errors);
    json_doc_free(w->found_doc);
    struct arena arena = w->arena;
    w->free_call(w);
    arena_clear(&arena);
    request->impl = NULL;
    request->done(request, status, status == 0 ? NULL : &err);
}

void runtime_work_finish(struct runtime_work *w, int status)
{
    w->status = status;
    loop_defer(&w->place->env->loop, &w->completion);
}

static void on_stop_timeout(struct timer *t)
{
    struct runtime_work *w = container_of(t, struct runtime_work, timer);
    const struct pod *p = w->request->pod;
    runtime_work_finish(w, err_set(&w->err, ERR_TIMEOUT, "containers of pod %s/%s did not exit within %d s of SIGKILL",
                                   p->namespace, p->name, RUNTIME_STOP_TIMEOUT_MS / 1000));
}

static void on_volume_slow(struct timer *t)
{
    struct runtime_work *w = container_of(t, struct runtime_work, patience);
    const struct runtime_call *r = w->request;
    const struct pod_volume *volume = &r->pod->volumes[w->next_volume - 1];
    const bool walks = w->run.timeout_ms == 0;
    struct err why;
    if (walks)
        (void)err_set(&why, ERR_TIMEOUT, VOLUMES_WALK_MESSAGE, volume->name);
    else
        (void)volumes_failed(volume, err_set(&why, ERR_TIMEOUT, NO_RESPONSE, w->awaited), &why);

    if (r->warn(r->data, walks ? VOLUMES_WALK_REASON : "FailedMount", &why))
        loop_timer_start(&w->place->env->loop, t, VOLUME_LOOK_MS);
    else
        proc_run_kill(&w->place->env->proc, &w->run);
}

void runtime_work_begin(struct runtime_work *w, struct runtime_counts *counts,
                        void (*free_call)(struct runtime_work *w))
{
    w->counts = counts;
    w->free_call = free_call;
    w->began_ns = clock_monotonic_ns(&w->place->env->clock);
    deferred_init(&w->completion, complete);
    timer_init(&w->timer, on_stop_timeout);
    timer_init(&w->patience, on_volume_slow);
}

/* --- files --- */

const struct pod_container *runtime_work_container(const struct runtime_work *w)
{
    return &w->request->pod->containers[w->request->index];
}

char *runtime_work_pod_directory(struct runtime_work *w, const char *below)
{
    return arena_printf(&w->arena, "%s/run/%s%s", w->place->root, w->request->pod->uid, below);
}

char *runtime_work_attempt_directory(struct runtime_work *w, unsigned attempt)
{
    return arena_printf(&w->arena, "%s/run/%s/containers/%s/%u", w->place->root, w->request->pod->uid,
                        runtime_work_container(w)->name, attempt);
}

/* The layout is the kubelet's, because log shippers derive the pod and the container from the path. */
char *runtime_log_directory(const char *root, const char *namespace, const char *name, const char *uid,
                            const char *container)
{
    SCOPED_TEXT char *pod = log_pod_directory(namespace, name, uid);
    return mem_printf("%s/logs/pods/%s%s%s", root, pod, *container == '\0' ? "" : "/", container);
}

char *runtime_seccomp_path(const char *root, const struct pod_container *c)
{
    if (c->seccomp_file == NULL)
        return NULL;
    char *name = mem_printf("seccomp/%s", c->seccomp_file), *path = host_kubelet_file(root, name);
    mem_free(name);
    return path;
}

static struct log_link log_link_of(const struct runtime_work *w, const char *container, unsigned attempt)
{
    const struct pod *p = w->request->pod;
    return (struct log_link){w->place->root, p->namespace, p->name, p->uid, container, attempt};
}

char *runtime_memory_of(const struct runtime_place *p, const char *uid, struct arena *arena)
{
    const char *path = arena_printf(arena, "%s/run/%s/" HOST_MEMORY, p->root, uid);
    return host_path_in_mounts_of(p->mounts_of(p, uid), p->root, path, arena);
}

struct slice runtime_words(const struct buf *text)
{
    struct slice words = buf_slice(text);
    while (words.size > 0 && strchr(" \n", words.data[words.size - 1]) != NULL)
        words.size--;
    return words;
}

int runtime_work_pod_write(struct runtime_work *w, const char *address)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = json_new_object(d);
    const struct pod *p = w->request->pod;
    json_set_str(d, object, "namespace", p->namespace);
    json_set_str(d, object, "name", p->name);
    json_set_str(d, object, "uid", p->uid);
    json_set_int(d, object, "qos", (int64_t)p->qos);
    json_set_str(d, object, "address", address);
    return host_json_write(runtime_work_pod_directory(w, "/pod.json"), object, 0640, &w->err);
}

const char *runtime_work_hostname(struct runtime_work *w)
{
    const struct pod *p = w->request->pod;
    return p->host_network ? w->place->facts.hostname : pod_hostname(p, w->place->cluster_domain, &w->arena);
}

/* setHostnameAsFQDN can exceed the kernel's limit. Like the kubelet, this fails instead of truncating the name. */
int runtime_work_hostname_check(struct runtime_work *w)
{
    const char *name = runtime_work_hostname(w);
    return strlen(name) <= HOSTNAME_BYTES_MAX
               ? 0
               : err_set(&w->err, ERR_INVALID,
                         "failed to construct FQDN from pod hostname and cluster domain, FQDN %s is too long (%d "
                         "characters is the max, %zu characters requested)",
                         name, HOSTNAME_BYTES_MAX, strlen(name));
}

/* A pod cannot reach systemd-resolved's stub on the node's loopback, so it gets the servers behind the stub. */
static int node_resolver_read(const char *configured, struct buf *out, struct err *reterr)
{
    struct host_stat st;
    if (configured != NULL)
        return *configured == '\0' ? 0 : host_read_file(configured, 0, RUNTIME_STATE_BYTES_MAX, out, reterr);
    (void)host_read_file("/etc/resolv.conf", 0, RUNTIME_STATE_BYTES_MAX, out, NULL); /* it may be missing */
    if (!pod_resolver_is_stub(buf_slice(out)) || host_stat(RESOLVED_UPSTREAMS, &st) < 0)
        return 0;
    buf_reset(out);
    return host_read_file(RESOLVED_UPSTREAMS, 0, RUNTIME_STATE_BYTES_MAX, out, reterr);
}

/* If the node lacks these files, nothing is inherited from it. */
int runtime_work_etc_write(struct runtime_work *w)
{
    SCOPED(buf_release) struct buf hosts = {0}, resolver = {0}, node_hosts = {0}, node_resolver = {0};
    char *hostname = arena_printf(&w->arena, "%s\n", runtime_work_hostname(w));
    struct pod_etc_options o = {.pod = w->request->pod,
                                .address = w->request->address,
                                .cluster_dns = w->place->cluster_dns,
                                .cluster_domain = w->place->cluster_domain};
    (void)host_read_file("/etc/hosts", 0, RUNTIME_STATE_BYTES_MAX, &node_hosts, NULL);
    int rv = node_resolver_read(w->place->resolv_conf, &node_resolver, &w->err);
    o.node_file = buf_slice(&node_hosts);
    pod_hosts_build(&o, &hosts);
    o.node_file = buf_slice(&node_resolver);
    w->request->notice = pod_resolver_build(&o, &resolver);
    const struct {
        const char *path;
        struct slice content;
    } files[] = {{"/etc/hosts", buf_slice(&hosts)},
                 {"/etc/hostname", slice_str(hostname)},
                 {"/etc/resolv.conf", buf_slice(&resolver)}};
    if (rv == 0)
        rv = host_mkdirs(runtime_work_pod_directory(w, "/etc"), 0755, &w->err);
    for (size_t i = 0; i < ARRAY_LEN(files) && rv == 0; i++)
        rv = host_write_file(runtime_work_pod_directory(w, files[i].path), files[i].content, 0644, &w->err);
    return rv;
}

/* A container in the host's network may have crashed because the node's file lacked a name. Running containers keep
 * the former file. */
static void hosts_follow_node(struct runtime_work *w)
{
    struct buf node = {0}, hosts = {0};
    struct host_stat of_node, of_pod;
    const char *path = runtime_work_pod_directory(w, "/etc/hosts");
    if (host_stat("/etc/hosts", &of_node) < 0 || host_stat(path, &of_pod) < 0 ||
        of_node.changed_ns <= of_pod.changed_ns)
        return;

    if (host_read_file("/etc/hosts", 0, RUNTIME_STATE_BYTES_MAX, &node, NULL) == 0) {
        pod_hosts_build(&(struct pod_etc_options){.pod = w->request->pod, .node_file = buf_slice(&node)}, &hosts);
        (void)host_write_file(path, buf_slice(&hosts), 0644, NULL); /* the former file still works */
    }

    buf_release(&node);
    buf_release(&hosts);
}

/* --- helpers: removing, and the slow part of volumes --- */

static void on_helped(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct runtime_work *w = run->data;
    struct slice words = runtime_words(&run->errors);
    int rv = status;
    if (status < 0)
        w->err = run->err;
    else if (w->canceled)
        rv = err_set(&w->err, ERR_CANCELED, "the operation was canceled");
    else if (exit->signal == SIGKILL && w->awaited != NULL)
        rv = err_set(&w->err, ERR_TIMEOUT, NO_RESPONSE, w->awaited);
    else if (exit->code != 0 || exit->signal != 0)
        rv = err_set(&w->err, exit->code == HOST_HELPER_INVALID ? ERR_INVALID : ERR_IO, "%.*s",
                     (int)MIN(words.size, (size_t)400), words.data == NULL ? "timed out" : words.data);
    else if (words.size > 0)
        log_warn(w->place->env->log, "a helper succeeded with a warning", "helper=%s uid=%s why=%.*s", w->argv[1],
                 w->request->pod->uid, (int)MIN(words.size, (size_t)400), words.data);
    for (char *at = w->err.message; rv < 0 && *at != '\0'; at++)
        *at = *at == '\n' ? ' ' : *at;

    loop_timer_stop(&w->place->env->loop, &w->patience);
    w->awaited = NULL;
    w->output = arena_slice(&w->arena, buf_slice(&run->output));
    buf_release(&run->output);
    buf_release(&run->errors);
    w->helped(w, rv);
}

static void help_within(struct runtime_work *w, size_t n, unsigned timeout_ms,
                        void (*then)(struct runtime_work *w, int status))
{
    w->helper_began_ns = clock_monotonic_ns(&w->place->env->clock);
    w->helped = then;
    w->argv[n] = NULL;
    buf_release(&w->run.output); /* left by the previous process */
    buf_release(&w->run.errors);
    w->run = (struct proc_run){
        .argv = w->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = timeout_ms, .done = on_helped, .data = w};
    proc_run(&w->place->env->proc, &w->run);
}

void runtime_work_help(struct runtime_work *w, size_t n, void (*then)(struct runtime_work *w, int status))
{
    w->argv[0] = w->place->self;
    help_within(w, n, HELPER_TIMEOUT_MS, then);
}

void runtime_work_help_volume(struct runtime_work *w, size_t n, const char *path, unsigned timeout_ms,
                              void (*then)(struct runtime_work *w, int status))
{
    w->awaited = path;
    if (w->request->warn != NULL)
        loop_timer_start(&w->place->env->loop, &w->patience, timeout_ms == 0 ? VOLUMES_WALK_WARN_MS : VOLUME_WARN_MS);
    help_within(w, n, timeout_ms, then);
}

/* A sandbox takes the pod's mounts below HOST_KUBELET with it, and the pod its directory there. */
size_t runtime_work_remove_arguments(struct runtime_work *w)
{
    const enum runtime_verb verb = w->request->verb;
    size_t n = 1;
    w->argv[n++] = "remove";
    if (w->request->keeps_memory)
        w->argv[n++] = HOST_KEEP_EMPTY_DIRS;
    if (verb == RUNTIME_SANDBOX_STOP || verb == RUNTIME_POD_REMOVE) {
        w->argv[n++] = verb == RUNTIME_SANDBOX_STOP ? "--withdraw" : "--kubelet-pod";
        w->argv[n++] = w->place->root;
        w->argv[n++] = w->request->pod->uid;
    }
    return n;
}

/* Returns the next index in w->argv. */
static size_t put_removed_paths(struct runtime_work *w, const char *const *paths)
{
    size_t n = runtime_work_remove_arguments(w);
    for (; *paths != NULL; paths++) {
        ASSERT(n + 3 < ARRAY_LEN(w->argv));
        w->argv[n++] = "--unmount"; /* the pod's previous runtime may have left mounts */
        w->argv[n++] = *paths;
        w->argv[n++] = *paths;
    }
    return n;
}

void runtime_work_remove(struct runtime_work *w, const char *const *paths,
                         void (*then)(struct runtime_work *w, int status))
{
    runtime_work_help(w, put_removed_paths(w, paths), then);
}

void runtime_work_pod_remove(struct runtime_work *w, void (*then)(struct runtime_work *w, int status))
{
    const struct pod *p = w->request->pod;
    SCOPED_TEXT char *logs = runtime_log_directory(w->place->root, p->namespace, p->name, p->uid, "");
    const char *paths[] = {runtime_work_pod_directory(w, ""), arena_strdup(&w->arena, slice_str(logs)), NULL};
    const struct log_link links = log_link_of(w, NULL, 0);
    log_links_remove(&links);
    runtime_work_remove(w, paths, then);
}

/* --- cgroups, environment and credentials --- */

int runtime_work_cgroup_make(struct runtime_work *w, const char *cgroup_root)
{
    const uint64_t began_ns = clock_monotonic_ns(&w->place->env->clock);
    const int rv = cgroup_pod_make(cgroup_root, w->request->pod, w->place->pod_pids_max, &w->place->facts, &w->err);
    metric_observe_ns(w->counts->cgroup_create, clock_monotonic_ns(&w->place->env->clock) - began_ns);
    return rv;
}

int runtime_work_cgroup_limit(struct runtime_work *w, const char *cgroup_root)
{
    const int rv = cgroup_pod_limit(cgroup_root, w->request->pod, w->request->raises_only, &w->err);
    metric_observe_ns(w->counts->cgroup_update, clock_monotonic_ns(&w->place->env->clock) - w->began_ns);
    return rv;
}

/* As in the kubelet, a memory limit is not lowered below the usage, because that could kill the container. */
int runtime_work_resize_check(struct runtime_work *w, const char *cgroup_root, const char *name)
{
    const struct pod_container *c = runtime_work_container(w);
    SCOPED_TEXT char *path = cgroup_path_of(cgroup_root, w->request->pod, name);
    return cgroup_memory_check(path, c->name, pod_container_limits(c).memory_limit_bytes, &w->err);
}

/* A volume in memory is mounted only among the pod's mounts. */
static int env_file_read(const void *arg, const char *volume, const char *path, struct buf *out, struct err *reterr)
{
    const struct runtime_work *w = arg;
    const char *uid = w->request->pod->uid;
    struct arena arena = {0};
    const char *directory = arena_printf(&arena, "%s/run/%s/volumes/%s", w->place->root, uid, volume);
    const char *root = host_path_in_mounts_of(w->place->mounts_of(w->place, uid), w->place->root, directory, &arena);
    const int rv = host_read_in_root(root, path, ENV_FILE_BYTES_MAX, out, reterr);
    arena_clear(&arena);
    return rv;
}

/* The downward API reports the node's allocatable amount for a limit that a container does not set. */
struct environment_facts runtime_work_facts(const struct runtime_work *w)
{
    const struct node_amounts allocatable = node_allocatable(&w->place->facts, &w->place->reserved);
    return (struct environment_facts){.pod_ip = w->request->address,
                                      .host_ip = w->place->node_ip,
                                      .cpu_milli = (int64_t)allocatable.cpu_milli,
                                      .memory_bytes = (int64_t)allocatable.memory_bytes,
                                      .disk_bytes = (int64_t)allocatable.disk_bytes,
                                      .file_read = env_file_read,
                                      .arg = w,
                                      .edits = w->request->edits};
}

struct slice runtime_work_credentials(struct runtime_work *w)
{
    SCOPED(buf_release) struct buf own = {0}, all = {0};
    node_credentials_read(w->place, &own);
    credentials_build(w->request->pod, w->request->fetched, buf_slice(&own), &all);
    return arena_slice(&w->arena, buf_slice(&all));
}

/* --- volumes --- */

struct volumes runtime_work_volumes(struct runtime_work *w)
{
    const int sandbox = w->place->mounts_of(w->place, w->request->pod->uid);
    return (struct volumes){.pod = w->request->pod,
                            .fetched = w->request->fetched,
                            .facts = runtime_work_facts(w),
                            .root = w->place->root,
                            .pod_directory = runtime_work_pod_directory(w, ""),
                            .sandbox = sandbox,
                            .only_new = sandbox > 0 && w->request->verb == RUNTIME_VOLUMES_WRITE,
                            .metrics = w->request->metrics,
                            .clock = &w->place->env->clock,
                            .arena = &w->arena};
}

int runtime_work_volumes_put(struct runtime_work *w)
{
    char stamp[TIME_TEXT_MAX];
    struct volumes v = runtime_work_volumes(w);
    if (v.sandbox == 0)
        return volumes_prepare(&v, &w->err);
    time_format(clock_wall_ms(&w->place->env->clock) * 1000, 6, stamp);
    for (char *at = stamp; *at != '\0'; at++)
        if (strchr("-:TZ", *at) != NULL)
            *at = '_';
    v.stamp = stamp;
    v.memory = runtime_memory_of(w->place, w->request->pod->uid, &w->arena);
    return volumes_mount(&v, &w->err);
}

static void kubelet_pod_warn(struct runtime_work *w, const struct err *why)
{
    log_warn(w->place->env->log, "a pod's directory in " HOST_KUBELET "/pods is incomplete", "uid=%s why=%s",
             w->request->pod->uid, why->message);
}

static void on_exposed(struct runtime_work *w, int status)
{
    if (status < 0 && status != ERR_CANCELED)
        kubelet_pod_warn(w, &w->err);
    w->finished(w, status == ERR_CANCELED ? status : w->status);
}

/* Then `finished` gets w->status. */
static void volumes_expose(struct runtime_work *w, const struct volumes *v)
{
    struct err err;
    bool has_mounts = false;
    if (v->sandbox > 0 && kubelet_pod_update(v, &has_mounts, &err) < 0)
        kubelet_pod_warn(w, &err);
    if (!has_mounts || (w->place->shims_expose && w->request->verb == RUNTIME_SANDBOX_START)) {
        w->finished(w, w->status);
        return;
    }
    w->argv[1] = "expose";
    w->argv[2] = v->pod_directory;
    w->argv[3] = arena_printf(&w->arena, "%d", v->sandbox);
    runtime_work_help(w, 4, on_exposed);
}

void runtime_work_volumes_refresh(struct runtime_work *w)
{
    const struct volumes v = runtime_work_volumes(w);
    w->status = runtime_work_volumes_put(w);

    const int rv = volumes_prepare(&v, &w->err);
    if (rv < 0)
        runtime_work_finish(w, rv);
    else
        runtime_work_volumes_finish(w, runtime_work_finish);
}

static void volumes_go_on(struct runtime_work *w, int status);

/* `w->argv` has the helper's `count` arguments, after the space for its guard's. */
static void volume_help(struct runtime_work *w, const struct volumes *v, size_t count)
{
    struct pod_volume real;
    (void)volumes_resolve(v, &v->pod->volumes[w->next_volume - 1], &real, NULL); /* as volumes_slow just did */

    /* Another pod may mount the same export with options that work. */
    const char *key = real.kind == POD_VOLUME_NFS ? volumes_own_directory(v, &real) : real.path;
    const size_t n = host_guard_arguments(v->root, key, w->argv);
    const unsigned timeout_ms = volumes_slow_walks(w->argv + n, count) ? 0 : HELPER_TIMEOUT_MS;
    runtime_work_help_volume(w, n + count, real.path, timeout_ms, volumes_go_on);
}

static void volumes_go_on(struct runtime_work *w, int status)
{
    struct volumes v = runtime_work_volumes(w);
    if (w->next_volume > 0)
        volume_metrics_observe(v.metrics, volume_plugin(v.pod, &v.pod->volumes[w->next_volume - 1], v.fetched),
                               "volume_mount", status, clock_monotonic_ns(v.clock) - w->helper_began_ns);
    size_t count = status < 0 ? 0 : volumes_slow(&v, &w->next_volume, w->argv + HOST_GUARD_ARGUMENTS);
    if (status < 0)
        (void)volumes_failed(&w->request->pod->volumes[w->next_volume - 1], status, &w->err);
    if (count > 0)
        volume_help(w, &v, count);
    else if (status < 0)
        w->finished(w, status);
    else
        volumes_expose(w, &v);
}

static void on_volumes_checked(struct runtime_work *w, int status)
{
    w->next_volume = 0;
    if (status < 0)
        w->finished(w, status);
    else
        volumes_go_on(w, 0);
}

void runtime_work_volumes_finish(struct runtime_work *w, void (*then)(struct runtime_work *w, int status))
{
    w->finished = then;
    w->checked = on_volumes_checked;
    if (w->request->verb == RUNTIME_VOLUMES_WRITE)
        runtime_work_check(w, 0);
    else
        on_volumes_checked(w, 0);
}

/* --- attempts --- */

/* The previous attempt stays, for `kubectl logs --previous` and lastState. The one before it is removed. */
void runtime_work_attempt_begin(struct runtime_work *w, void (*then)(struct runtime_work *w, int status))
{
    const struct pod *p = w->request->pod;
    const char *name = runtime_work_container(w)->name, *paths[3], *log = NULL;
    const char *directory = runtime_work_attempt_directory(w, w->request->attempt);
    unsigned attempt = w->request->attempt;
    struct host_stat st;
    size_t n = 0;
    if (p->host_network && attempt > 0)
        hosts_follow_node(w);
    if (host_stat(directory, &st) == 0) {
        const struct log_link link = log_link_of(w, name, attempt); /* the container gets a new ID */
        log_links_remove(&link);
        paths[n++] = directory;
    }
    if (attempt >= ATTEMPTS_KEPT) {
        SCOPED_TEXT char *logs = runtime_log_directory(w->place->root, p->namespace, p->name, p->uid, name);
        log = arena_printf(&w->arena, "%s/%u.log", logs, attempt - ATTEMPTS_KEPT);
        const struct log_link link = log_link_of(w, name, attempt - ATTEMPTS_KEPT);
        log_links_remove(&link);
        paths[n++] = runtime_work_attempt_directory(w, attempt - ATTEMPTS_KEPT);
    }
    paths[n] = NULL;
    w->checked = then;
    if (n == 0) {
        runtime_work_check(w, 0);
        return;
    }

    n = put_removed_paths(w, paths);
    if (log != NULL) {
        w->argv[n++] = "--log";
        w->argv[n++] = log;
    }
    runtime_work_help(w, n, runtime_work_check);
}

int runtime_work_binds(struct runtime_work *w, struct binds *b)
{
    const struct pod *p = w->request->pod;
    b->pod = p;
    b->container = runtime_work_container(w);
    b->root = w->place->root;
    b->pod_directory = runtime_work_pod_directory(w, "");
    b->arena = &w->arena;
    b->fetched = w->request->fetched;
    b->found = w->found;
    b->facts = runtime_work_facts(w);
    b->can_recurse = w->place->features.recursive_read_only;
    b->shm = p->host_ipc ? "/dev/shm" : runtime_work_pod_directory(w, "/" HOST_MEMORY "/" HOST_MEMORY_SHM);
    struct err err;
    const int rv = binds_build(b, &w->err);
    if (rv == 0 && kubelet_pod_link_messages(b->root, p->uid, b->container->name, &err) < 0)
        kubelet_pod_warn(w, &err);
    return rv;
}

int runtime_work_attempt_note(struct runtime_work *w, const struct runtime_attempt *a)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *object = json_new_object(d);
    json_set_str(d, object, "id", a->id);
    json_set_str(d, object, "boot", w->place->facts.boot_id);
    json_set_str(d, object, "image", a->image_id);
    if (w->request->image_ref[0] != '\0')
        json_set_str(d, object, "imageRef", w->request->image_ref);
    json_set_str(d, object, "name", runtime_work_container(w)->image);
    if (a->runtime != NULL)
        json_set_str(d, object, "runtime", a->runtime);
    if (a->stop_signal > 0)
        json_set_int(d, object, "stopSignal", a->stop_signal);
    if (runtime_work_container(w)->message_from_log)
        json_set_str(d, object, "messageLog", a->log_file);
    int rv = host_json_write(arena_printf(&w->arena, "%s/meta.json", a->directory), object, 0640, &w->err);
    const struct log_link link = log_link_of(w, runtime_work_container(w)->name, w->request->attempt);
    return rv < 0 ? rv : log_links_add(&link, a->id, &w->err);
}

int runtime_work_stop_signal(const char *directory)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *meta = NULL;
    (void)host_list_read(directory, "meta", RUNTIME_STATE_BYTES_MAX, d, &meta,
                         NULL); /* if it is unreadable, the default applies */
    return (int)json_int_at(meta, "stopSignal", SIGTERM);
}

static bool has_secret_variables(const struct pod_container *c)
{
    bool has = false;
    for (size_t i = 0; i < c->env_count; i++)
        has |= c->env[i].from == POD_ENV_SECRET;
    for (size_t i = 0; i < c->env_all_count; i++)
        has |= c->env_all[i].secret;
    return has;
}

/* A runtime may quote a program that it cannot execute, after its variables were expanded. */
static void hide_expanded_program(const struct pod_container *c, struct err *why)
{
    const char *program = c->command != NULL ? c->command[0] : c->args != NULL ? c->args[0] : NULL;
    if (program != NULL && strstr(program, "$(") != NULL && has_secret_variables(c))
        (void)err_set(why, why->code,
                      "cannot start the command with \"%.200s\"; the runtime's message is omitted, because it may "
                      "quote a Secret",
                      program);
}

/* Kubernetes shows a failed start as a terminated container, to which the restart policy and back-off apply. */
int runtime_work_attempt_unstarted(struct runtime_work *w, const char *directory)
{
    char text[32];
    const int64_t now_ms = clock_wall_ms(&w->place->env->clock);
    const struct runtime_exit exit = {.code = RUNTIME_UNSTARTED_CODE, .unstarted = true, .finished_ms = now_ms};
    const char *message = arena_printf(&w->arena, "%s/" RUNTIME_MESSAGE_FILE, directory);
    hide_expanded_program(runtime_work_container(w), &w->err);
    int rv = host_write_file(message, slice_str(w->err.message), 0640, NULL);
    if (rv == 0)
        rv = recovery_exit_write(directory, &exit, NULL);
    (void)snprintf(text, sizeof text, "%lld", (long long)now_ms);
    return rv == 0 ? host_write_file(arena_printf(&w->arena, "%s/started", directory), slice_str(text), 0640, NULL)
                   : rv;
}

void runtime_work_pull_failed(struct runtime_work *w)
{
    const char *warning = credentials_warning(runtime_work_credentials(w));
    if (warning != NULL)
        credentials_note(&w->err, warning);
}
