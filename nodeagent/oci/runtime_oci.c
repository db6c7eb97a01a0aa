/* See runtime_oci.h. A call is a short chain of steps; each step is a process, an image request or a network call, and
 * its completion starts the next. What runs is known by its shims: one watch per shim, and no polling. */
#include "common/base.h"
#include "nodeagent/oci/runtime_oci.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/runtime/container_id.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/host/oci_image.h"
#include "nodeagent/runtime/oci_spec.h"
#include "nodeagent/runtime/pod_clean.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/oci/runtime_handlers.h"
#include "nodeagent/oci/runtime_oci_parts.h"
#include "nodeagent/oci/volume_images.h"

#define BEGUN_LOOK_MS 50
#define SECCOMP_BYTES_MAX (1024 * 1024)
#define EXEC_KILL_MS 5000 /* from the kill of a command to that of the runtime program that runs it */

struct call {
    struct runtime_work w;
    struct runtime_oci *rt;
    struct image_request image;
    struct volume_images images; /* that are the pod's volumes */
    struct netns_call net;
    char *folder, *id; /* in arena; `id` is the name for the runtime program (container_id.h) */
    const char *netns; /* in arena: the path of the sandbox's network namespace; NULL: it has none */
    int pid;
    int64_t users; /* whom the pod's user 0 is to the machine; 0: it has the machine's users */
};

/* --- ends of calls --- */

static void call_free(struct runtime_work *w)
{
    struct call *c = container_of(w, struct call, w);
    buf_release(&c->image.layers);
    json_doc_free(c->image.doc);
    volume_images_release(&c->images);
    mem_free(c);
}

static void finish(struct call *c, int status) { runtime_work_finish(&c->w, status); }

static void finish_errno(struct call *c, int status, const struct err *why)
{
    if (why != NULL)
        c->w.err = *why;
    finish(c, status);
}

/* --- names --- */

static char *container_name_of(struct call *c)
{
    return container_runtime_name(c->w.request->pod->uid, runtime_work_container(&c->w)->name, c->w.request->attempt, &c->w.arena);
}

static const char *id_of(struct call *c)
{
    char *id = arena_alloc(&c->w.arena, CONTAINER_ID_SIZE);
    container_id_of(c->id, id);
    return id;
}

/* For the container or sandbox that this call starts. */
static const char *cgroup_of(struct call *c)
{
    SCOPED_TEXT char *cgroup = cgroup_path_of(c->rt->cgroup_root, c->w.request->pod, id_of(c));
    return arena_printf(&c->w.arena, "/%s", cgroup);
}

/* --- starting a shim --- */

/* 0 and c->pid, or why the shim did not start its container. */
static int shim_answer(struct call *c, int status, const struct proc_exit *exit)
{
    if (status < 0) {
        c->w.err = c->w.run.err;
        return status;
    }
    if (exit->signal != 0) { /* it hangs itself: the runtime's time it would have told of */
        const int pid = runtime_oci_shim_beginning(c->folder);
        if (pid > 0)
            proc_kill(&c->rt->env->proc, pid, SIGKILL);
        return err_set(&c->w.err, ERR_TIMEOUT, "timed out mounting and starting the container");
    }
    struct slice words = runtime_words(&c->w.run.errors);
    if (exit->code != 0 || c->w.run.output.size < 4)
        return err_set(&c->w.err, exit->code == HOST_SHIM_CONFIG ? ERR_INVALID : ERR_UNAVAILABLE, "%.*s",
                       (int)MIN(words.size, (size_t)400), words.data == NULL ? "" : words.data);
    c->pid = (int)strtol(c->w.run.output.data + strlen("ok "), NULL, 10);
    return 0;
}

/* Nobody else's here, and hardly anybody's of another node on this machine. Below 2^31: ps and others know signed numbers. */
static int64_t users_pick(const struct call *c)
{
    for (uint64_t i = hash_bytes(slice_str(c->w.request->pod->uid));; i++) {
        const int64_t users = (int64_t)(1 + i % (INT32_MAX / HOST_USERS - 1)) * HOST_USERS;
        bool taken = false;
        LIST_FOR_EACH (at, &c->rt->shims)
            taken |= container_of(at, struct shim_watch, link)->users == users;
        LIST_FOR_EACH (at, &c->rt->calls)
            taken |= container_of(at, struct call, w.link)->users == users;
        if (!taken)
            return users;
    }
}

/* A rollback removes the shim's own program before it restarts the agent, whose program has the same code. */
static const char *shim_program(struct call *c)
{
    struct host_stat st;
    const char *self = c->rt->place.self;
    const char *own = arena_printf(&c->w.arena, "%.*snodeagent-shim", (int)(basename(self) - self), self);
    return host_stat(own, &st) == 0 ? own : HOST_RUNNING_PROGRAM;
}

static void shim_start(struct call *c, const char *log_file, const char *cgroup,
                       void (*done)(struct proc_run *run, int status, const struct proc_exit *exit))
{
    const struct pod_container *container = c->w.request->verb == RUNTIME_CONTAINER_START ? runtime_work_container(&c->w) : NULL;
    const char *memory = runtime_work_pod_directory(&c->w, "/" HOST_MEMORY);
    const char *state = container == NULL ? c->rt->state : arena_printf(&c->w.arena, "%s/runtime", memory);
    const char *program = runtime_oci_program(c->rt, c->w.request->pod->uid, &c->w.arena);
    const char *argv[] = {shim_program(c), "shim", "--folder", c->folder, "--id", c->id, "--runtime", program, "--state", state,
                          "--layers-folder", image_store_layers(c->rt->images), "--layers", c->image.layers.data,
                          "--log", log_file, "--cgroup", cgroup, container == NULL ? "--memory" : "--sandbox",
                          container == NULL ? memory : arena_printf(&c->w.arena, "%d", runtime_oci_sandbox_shim(&c->rt->place, c->w.request->pod->uid))};
    _Static_assert(sizeof argv + 11 * sizeof argv[0] <= sizeof c->w.argv, "w.argv must hold the shim's arguments");
    memcpy(c->w.argv, argv, sizeof argv);
    size_t n = ARRAY_LEN(argv);
    if (container != NULL && container->has_stdin)
        c->w.argv[n++] = container->stdin_once ? "--stdin=once" : "--stdin=always";
    if (container != NULL && container->tty)
        c->w.argv[n++] = "--tty";
    if (container != NULL && oci_apparmor_is_default(container, &c->rt->place.facts))
        c->w.argv[n++] = "--apparmor";
    if (container != NULL)
        c->w.argv[n++] = arena_printf(&c->w.arena, "--machine=%d", c->rt->machine_mounts);
    c->w.argv[n++] = arena_printf(&c->w.arena, "--limit-ms=%u", c->rt->request_ms);
    if (container != NULL && oci_root_is_sealed_late(container, c->w.request->edits))
        c->w.argv[n++] = "--seal-root";
    c->w.argv[n++] = arena_printf(&c->w.arena, "--log-bytes=%lld", (long long)c->rt->place.log_bytes_max);
    c->w.argv[n++] = arena_printf(&c->w.arena, "--log-files=%d", c->rt->place.log_files);
    if (c->users > 0)
        c->w.argv[n++] = arena_printf(&c->w.arena, "--users=%lld", (long long)c->users);
    c->w.argv[n] = NULL;
    c->w.run = (struct proc_run){.argv = c->w.argv, .stdout_fd = -1, .stderr_fd = -1,
                               .timeout_ms = c->rt->request_ms + 3 * HOST_SHIM_CLEAR_MS, .done = done, .data = c};
    proc_run(&c->rt->env->proc, &c->w.run);
}

/* A container's configuration has its environment, and with that secrets: its bundle has only a link to it. */
static int config_write(struct call *c, struct slice text, struct err *reterr)
{
    const char *file = arena_printf(&c->w.arena, "%s/config.json", c->folder);
    if (c->w.request->verb == RUNTIME_SANDBOX_START)
        return host_write_file(file, text, 0600, reterr);
    const char *container = runtime_work_container(&c->w)->name, *memory = runtime_memory_of(&c->rt->place, c->w.request->pod->uid, &c->w.arena);
    int rv = host_mkdirs(arena_printf(&c->w.arena, "%s/config", memory), 0700, reterr);
    if (rv == 0)
        rv = host_write_file(arena_printf(&c->w.arena, "%s/config/%s.json", memory, container), text, 0600, reterr);
    if (rv == 0)
        rv = host_symlink(arena_printf(&c->w.arena, "%s/config/%s.json", runtime_work_pod_directory(&c->w, "/" HOST_MEMORY), container), file, reterr);
    return rv;
}

/* As the kubelet has it, below its folder. The file is the administrator's, its name is the pod's. */
static int seccomp_read(const char *root, const struct pod_container *container, struct buf *out, struct err *reterr)
{
    if (!pod_path_descends(container->seccomp_file))
        return err_set(reterr, ERR_INVALID, "seccomp profile \"%s\" is outside the node's profile directory", container->seccomp_file);
    SCOPED_TEXT char *path = runtime_seccomp_path(root, container);
    int rv = host_read_file(path, 0, SECCOMP_BYTES_MAX, out, reterr);
    if (rv != 0)
        rv = err_wrap(reterr, rv, "cannot load seccomp profile \"%s\"", path);
    return rv;
}

/* The runtime's refusal would count as an attempt. The container waits instead, for a program that loads the profile. */
static int apparmor_check(const struct oci_spec_options *o, struct err *reterr)
{
    const char *name = o->container == NULL ? NULL : o->container->apparmor;
    if (slice_str(name).size == 0 || oci_apparmor_is_default(o->container, o->host) || host_apparmor_find(name) != ERR_NOT_FOUND)
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE, "the AppArmor profile %.200s is not loaded", name);
}

static int spec_write(struct call *c, struct oci_spec_options *o, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0}, seccomp = {0};
    int rv = 0;
    o->pod = c->w.request->pod;
    o->image = c->image.config;
    o->data = c->w.request->fetched;
    o->facts = runtime_work_facts(&c->w);
    o->ret_skipped = &c->w.request->skipped_variables;
    o->hostname = runtime_work_hostname(&c->w);
    o->users = c->users;
    o->host = &c->rt->place.facts;
    if (o->container != NULL && o->container->seccomp_file != NULL)
        rv = seccomp_read(c->rt->place.root, o->container, &seccomp, reterr);
    o->seccomp = buf_slice(&seccomp);
    if (rv == 0)
        rv = apparmor_check(o, reterr);
    if (rv == 0)
        rv = oci_spec_build(o, &text, reterr);
    if (rv == 0)
        rv = config_write(c, buf_slice(&text), reterr);
    return rv;
}

static void image_get(struct call *c, const char *image, enum pod_pull pull,
                      void (*done)(struct image_request *r, int status, const struct err *why))
{
    c->image = (struct image_request){.image = image, .namespace = slice_str(c->w.request->pod->namespace), .pull = pull, .done = done, .data = c};
    image_ensure(c->rt->images, &c->image);
}

/* --- images --- */

static void volume_images_start(struct call *c, void (*done)(struct volume_images *v, int status, const struct err *why))
{
    c->images = (struct volume_images){.store = c->rt->images,
                                       .pod = c->w.request->pod,
                                       .pod_directory = runtime_work_pod_directory(&c->w, ""),
                                       .credentials = runtime_work_credentials(&c->w),
                                       .renews = c->w.request->verb == RUNTIME_VOLUMES_WRITE,
                                       .checks_access = !c->rt->place.shares_images,
                                       .done = done,
                                       .data = c};
    volume_images_get(&c->images);
}

/* --- RUNTIME_VOLUMES_WRITE --- */

static void sandbox_abort(struct call *c, int status)
{
    SCOPED_TEXT char *cgroup = cgroup_path_of(c->rt->cgroup_root, c->w.request->pod, NULL);
    host_cgroup_kill(cgroup); /* the worker asks for SANDBOX_STOP before it tries again */
    finish(c, status);
}

static void volumes_end(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    const bool begins = w->request->verb == RUNTIME_SANDBOX_START;
    if (status == 0 && begins) /* last: an agent that finds its address takes it for whole */
        status = runtime_work_pod_write(w, w->request->address);
    if (status < 0 && begins)
        sandbox_abort(c, status);
    else
        finish(c, status);
}

static void on_volume_images(struct volume_images *v, int status, const struct err *why)
{
    struct call *c = v->data;
    c->w.request->unpulled = status < 0 ? &v->pod->volumes[v->next - 1] : NULL;
    if (status < 0)
        finish_errno(c, status, why);
    else
        runtime_work_volumes_finish(&c->w, volumes_end);
}

static void volumes_write(struct call *c)
{
    if (runtime_oci_sandbox_shim(&c->rt->place, c->w.request->pod->uid) > 0) {
        runtime_work_volumes_refresh(&c->w);
        return;
    }
    int rv = runtime_work_volumes_put(&c->w);
    if (rv < 0)
        finish(c, rv);
    else if (volume_images_wanted(c->w.request->pod))
        volume_images_start(c, on_volume_images);
    else
        runtime_work_volumes_finish(&c->w, volumes_end);
}

/* --- RUNTIME_SANDBOX_START --- */

static void sandbox_done(struct call *c)
{
    int rv = runtime_work_etc_write(&c->w);
    if (rv == 0)
        rv = runtime_work_volumes_put(&c->w);
    if (rv < 0)
        sandbox_abort(c, rv);
    else
        runtime_work_volumes_finish(&c->w, volumes_end);
}

static void on_address(struct netns_call *net, int status, const struct err *why)
{
    struct call *c = net->data;
    if (status < 0) {
        c->w.err = *why;
        sandbox_abort(c, status);
        return;
    }
    (void)snprintf(c->w.request->address, sizeof c->w.request->address, "%s", net->address);
    sandbox_done(c);
}

static void on_sandbox_started(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct call *c = run->data;
    int rv = shim_answer(c, status, exit);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    runtime_oci_shim_watch(c->rt, runtime_oci_pid(c->folder, "shim.pid"), c->w.request->pod->uid, NULL, 0, c->folder, c->image.id);
    if (c->w.request->pod->host_network) {
        (void)snprintf(c->w.request->address, sizeof c->w.request->address, "%s", c->rt->place.node_ip);
        sandbox_done(c);
        return;
    }
    c->net = (struct netns_call){.done = on_address, .data = c};
    rv = host_netns_mount(c->netns, c->pid, &c->w.err);
    if (rv < 0)
        sandbox_abort(c, rv);
    else
        netns_add(c->rt->env, &c->rt->network, c->id, c->netns, c->w.request->pod, &c->net);
}

static void on_pause_image(struct image_request *r, int status, const struct err *why)
{
    struct call *c = r->data;
    if (status < 0) {
        finish_errno(c, status, why);
        return;
    }
    struct oci_spec_options o = {.cgroup = cgroup_of(c)};
    int rv = spec_write(c, &o, &c->w.err);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    shim_start(c, arena_printf(&c->w.arena, "%s/log", c->folder), o.cgroup + 1, on_sandbox_started);
}

static void on_sandbox_images(struct volume_images *v, int status, const struct err *why)
{
    struct call *c = v->data;
    const char *file = arena_printf(&c->w.arena, "%s/" HOST_IMAGES ".json", c->folder);
    if (status < 0)
        c->w.err = *why;
    else
        status = host_write_file(file, v->list.size > 0 ? buf_slice(&v->list) : SLICE("[]"), 0640, &c->w.err);
    if (status < 0)
        finish(c, status);
    else
        image_get(c, c->rt->pause_image, POD_PULL_IF_NOT_PRESENT, on_pause_image);
}

/* The sandbox keeps its program, whatever becomes of the RuntimeClass or the node's handlers. */
static int program_note(struct call *c)
{
    const char *handler = pod_data_handler(c->w.request->fetched, c->w.request->pod), *program;
    if (*handler == '\0')
        handler = c->rt->default_handler;
    if (handler == NULL)
        return 0;
    const int rv = runtime_handlers_find(c->rt->handlers, handler, &c->w.arena, &program, &c->w.err);
    return rv < 0 ? rv : host_write_file(arena_printf(&c->w.arena, "%s/" RUNTIME_OCI_PROGRAM_FILE, c->folder), slice_str(program), 0640, &c->w.err);
}

static void sandbox_start(struct call *c)
{
    c->folder = runtime_work_pod_directory(&c->w, "/sandbox");
    c->id = arena_strdup(&c->w.arena, slice_str(c->w.request->pod->uid));
    c->users = c->w.request->pod->own_users ? users_pick(c) : 0;
    int rv = runtime_work_hostname_check(&c->w);
    if (rv == 0)
        rv = host_remove_tree(c->folder, &c->w.err);
    if (rv == 0)
        rv = host_mkdirs(c->folder, 0700, &c->w.err);
    if (rv == 0)
        rv = runtime_work_pod_write(&c->w, "");
    if (rv == 0)
        rv = program_note(c);
    if (rv == 0 && !c->w.request->pod->host_network)
        rv = runtime_oci_netns_choose(&c->w, &c->netns);
    if (rv == 0)
        rv = runtime_work_cgroup_make(&c->w, c->rt->cgroup_root);
    if (rv < 0)
        finish(c, rv);
    else if (volume_images_wanted(c->w.request->pod))
        volume_images_start(c, on_sandbox_images);
    else
        image_get(c, c->rt->pause_image, POD_PULL_IF_NOT_PRESENT, on_pause_image);
}

/* --- RUNTIME_SANDBOX_STOP --- */

static bool has_shims(const struct runtime_oci *rt, const char *uid)
{
    LIST_FOR_EACH (at, (struct list *)&rt->shims) {
        const struct shim_watch *w = container_of(at, struct shim_watch, link);
        if (w->uid != NULL && strcmp(w->uid, uid) == 0)
            return true;
    }
    return false;
}

static void on_address_returned(struct netns_call *net, int status, const struct err *why)
{
    struct call *c = net->data;
    if (status < 0) {
        finish_errno(c, status, why);
        return;
    }
    SCOPED_TEXT char *cgroup = cgroup_path_of(c->rt->cgroup_root, c->w.request->pod, NULL);
    size_t n = runtime_work_remove_arguments(&c->w);
    if (c->netns != NULL) {
        c->w.argv[n++] = "--netns";
        c->w.argv[n++] = c->netns;
    }
    if (!c->w.request->keeps_memory) {
        c->w.argv[n++] = "--cgroup";
        c->w.argv[n++] = arena_strdup(&c->w.arena, slice_str(cgroup));
    }
    c->w.argv[n++] = arena_printf(&c->w.arena, "%s/%s", c->rt->state, c->id); /* a shim that was killed has left it */
    runtime_work_help(&c->w, n, runtime_work_finish);
}

static void sandbox_stopped(struct call *c)
{
    loop_timer_stop(&c->rt->env->loop, &c->w.timer);
    c->net = (struct netns_call){.done = on_address_returned, .data = c};
    netns_remove(c->rt->env, &c->rt->network, c->id, c->netns != NULL && host_netns_is_mounted(c->netns) ? c->netns : "",
                 c->w.request->pod, &c->net);
}

void runtime_oci_stop_waits_check(struct runtime_oci *rt, const char *uid)
{
    if (has_shims(rt, uid))
        return;
    LIST_FOR_EACH (at, &rt->calls) {
        struct call *c = container_of(at, struct call, w.link);
        if (c->w.request->verb == RUNTIME_SANDBOX_STOP && timer_armed(&c->w.timer) && strcmp(c->w.request->pod->uid, uid) == 0)
            sandbox_stopped(c);
    }
}

static void sandbox_stop(struct call *c)
{
    SCOPED_TEXT char *cgroup = cgroup_path_of(c->rt->cgroup_root, c->w.request->pod, NULL);
    c->id = arena_strdup(&c->w.arena, slice_str(c->w.request->pod->uid));
    c->netns = runtime_oci_netns(c->rt, c->id, &c->w.arena);
    runtime_oci_shims_give_up(c->rt, c->w.request->pod->uid);
    host_cgroup_kill(cgroup);
    if (has_shims(c->rt, c->w.request->pod->uid))
        loop_timer_start(&c->rt->env->loop, &c->w.timer, RUNTIME_STOP_TIMEOUT_MS);
    else
        sandbox_stopped(c);
}

/* --- RUNTIME_POD_REMOVE, RUNTIME_IMAGE --- */

static void pod_clean(struct call *c) { pod_clean_start(&c->w); }
static void pod_remove(struct call *c) { runtime_work_pod_remove(&c->w, runtime_work_finish); }

static void on_image(struct image_request *r, int status, const struct err *why)
{
    struct call *c = r->data;
    c->w.request->pulled = r->pulled;
    (void)snprintf(c->w.request->image_id, sizeof c->w.request->image_id, "%s", r->id);
    finish_errno(c, status, why);
    if (status == ERR_UNAVAILABLE)
        runtime_work_pull_failed(&c->w);
}

/* --- RUNTIME_CONTAINER_START --- */

static void started_tell(struct call *c)
{
    struct runtime_call *r = c->w.request;
    r->started_ms = recovery_number(c->folder, "started");
    recovery_user(c->folder, r->user);
    (void)snprintf(r->container_id, sizeof r->container_id, "%s://%s", c->rt->program, id_of(c));
    (void)snprintf(r->image_id, sizeof r->image_id, "%s", c->image.id);
}

static struct slice stop_signal_of(const struct call *c) { return json_string_at(c->image.config, "config.StopSignal"); }

static const char *notice_of(struct call *c)
{
    struct host_stat st;
    if (host_stat(arena_printf(&c->w.arena, "%s/" HOST_GROUP_KEPT, c->folder), &st) == 0)
        return "The container keeps the group that it had before the node's upgrade as a supplementary group, "
               "because files on one of its volumes are accessible only through that group";
    if (stop_signal_of(c).size > 0 && oci_signal_parse(stop_signal_of(c)) == 0)
        return "The image's STOPSIGNAL is not a signal: the container is stopped with SIGTERM";
    return NULL;
}

static void container_runs(struct call *c)
{
    started_tell(c);
    c->w.request->notice = notice_of(c);
    runtime_oci_shim_watch(c->rt, runtime_oci_pid(c->folder, "shim.pid"), c->w.request->pod->uid, runtime_work_container(&c->w)->name,
                           c->w.request->attempt, c->folder, c->image.id);
    finish(c, 0);
}

static void on_container_started(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct call *c = run->data;
    int rv = shim_answer(c, status, exit);
    c->w.request->unstarted = rv < 0 && status == 0 && exit->signal == 0 && exit->code == HOST_SHIM_CONTAINER;
    if (rv < 0 && !c->w.request->unstarted) {
        finish(c, rv);
        return;
    }
    if (c->w.request->unstarted && runtime_work_attempt_unstarted(&c->w, c->folder) < 0)
        log_warn(c->rt->env->log, "cannot record a failed container start", "id=%s folder=%s", c->id, c->folder);
    if (rv < 0) {
        started_tell(c);
        finish(c, rv);
    } else {
        container_runs(c);
    }
}

/* The first process of a running container of this pod. */
static int target_find(struct call *c, const char *name, int *ret_pid, struct err *reterr)
{
    LIST_FOR_EACH (at, &c->rt->shims) {
        const struct shim_watch *w = container_of(at, struct shim_watch, link);
        if (w->container == NULL || strcmp(w->uid, c->w.request->pod->uid) != 0 || strcmp(w->container, name) != 0)
            continue;
        *ret_pid = runtime_oci_pid(w->folder, "pid");
        return 0;
    }
    return err_set(reterr, ERR_UNAVAILABLE, "target container \"%s\" is not running", name);
}

static int container_prepare(struct call *c, struct oci_spec_options *o, char **ret_log)
{
    const struct pod *p = c->w.request->pod;
    const struct pod_container *container = runtime_work_container(&c->w);
    unsigned attempt = c->w.request->attempt;
    int rv = host_mkdirs(c->folder, 0700, &c->w.err);
    char *logs = runtime_log_directory(c->rt->place.root, p->namespace, p->name, p->uid, container->name);
    if (rv == 0)
        rv = host_mkdirs(logs, 0755, &c->w.err);
    *ret_log = arena_printf(&c->w.arena, "%s/%u.log", logs, attempt);
    mem_free(logs);
    o->cgroup = cgroup_of(c);
    o->container = container;
    o->sandbox_pid = runtime_oci_pid(runtime_work_pod_directory(&c->w, "/sandbox"), "pid");
    if (rv == 0 && o->sandbox_pid == 0)
        rv = err_set(&c->w.err, ERR_UNAVAILABLE, "the pod's sandbox no longer exists");
    c->users = p->own_users ? host_users_of(o->sandbox_pid) : 0;
    struct binds b = {.directory = c->folder, .image = c->image.config, .own_users = c->users > 0};
    if (rv == 0 && container->target != NULL)
        rv = target_find(c, container->target, &o->target_pid, &c->w.err);
    if (rv == 0)
        rv = runtime_work_binds(&c->w, &b);
    if (rv == 0)
        rv = runtime_oci_rootfs_write(c->rt, &b, &c->w.err);
    if (rv == 0)
        runtime_oci_devices_add(&b);
    o->binds = b.binds;
    o->bind_count = b.count;
    o->devices = b.devices;
    o->device_count = b.device_count;
    return rv;
}

static void on_container_image(struct image_request *r, int status, const struct err *why)
{
    struct call *c = r->data;
    if (status < 0) {
        finish_errno(c, status, why);
        return;
    }
    struct oci_spec_options o = {0};
    char *log_file;
    memcpy(c->w.request->image_ref, r->digest_ref, sizeof r->digest_ref);
    int rv = container_prepare(c, &o, &log_file);
    if (rv == 0)
        rv = spec_write(c, &o, &c->w.err);
    if (rv == 0)
        rv = runtime_work_attempt_note(&c->w, &(struct runtime_attempt){.directory = c->folder, .id = id_of(c), .image_id = c->image.id, .log_file = log_file,
                                                                        .stop_signal = oci_signal_parse(stop_signal_of(c))});
    if (rv < 0)
        finish(c, rv);
    else
        shim_start(c, log_file, o.cgroup + 1, on_container_started);
}

static void on_room(struct runtime_work *w, int status)
{
    struct call *c = container_of(w, struct call, w);
    if (status < 0)
        finish(c, status);
    else
        image_get(c, runtime_work_container(w)->image, POD_PULL_IF_NOT_PRESENT, on_container_image);
}

static void on_begun_image(struct image_request *r, int status, const struct err *why)
{
    (void)status; /* it runs, whatever has become of its image */
    (void)why;
    memcpy(((struct call *)r->data)->w.request->image_ref, r->digest_ref, sizeof r->digest_ref);
    container_runs(r->data);
}

/* An earlier agent may have begun this attempt: its shim goes on by itself, and no other follows before it has failed. */
static void on_begun_look(struct timer *t)
{
    struct call *c = container_of(t, struct call, w.timer);
    if (runtime_oci_shim_beginning(c->folder) > 0)
        loop_timer_start(&c->rt->env->loop, t, BEGUN_LOOK_MS);
    else if (recovery_number(c->folder, "started") > 0)
        image_get(c, runtime_work_container(&c->w)->image, POD_PULL_NEVER, on_begun_image);
    else
        runtime_work_attempt_begin(&c->w, on_room);
}

static void container_start(struct call *c)
{
    c->folder = runtime_work_attempt_directory(&c->w, c->w.request->attempt);
    c->id = container_name_of(c);
    timer_init(&c->w.timer, on_begun_look);
    on_begun_look(&c->w.timer);
}

/* --- RUNTIME_CONTAINER_SIGNAL --- */

static int signal_of(struct call *c)
{
    const struct runtime_call *r = c->w.request;
    return r->signal != SIGTERM ? r->signal : runtime_work_stop_signal(runtime_work_attempt_directory(&c->w, r->attempt));
}

static void signal_directly(struct call *c)
{
    int pid = 0;
    if (target_find(c, runtime_work_container(&c->w)->name, &pid, NULL) == 0 && pid > 0)
        proc_kill(&c->rt->env->proc, pid, signal_of(c));
    finish(c, 0);
}

static void on_signalled(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct call *c = run->data;
    if (status == 0 && exit->signal != 0)
        finish(c, err_set(&c->w.err, ERR_TIMEOUT, "%s timed out", run->argv[0]));
    else if (status == 0 ? exit->code != 0 : status != ERR_CANCELED) /* it lacks the container's state, or process IDs have run out */
        signal_directly(c);
    else
        finish_errno(c, status, status == 0 ? NULL : &run->err);
}

static void container_signal(struct call *c)
{
    c->id = container_name_of(c);
    size_t n = runtime_oci_argv(c->rt, c->w.request->pod->uid, c->id, c->w.argv, &c->w.arena);
    c->w.argv[n++] = "kill";
    c->w.argv[n++] = c->id;
    if (runtime_oci_sandbox_shim(&c->rt->place, c->w.request->pod->uid) == 0) { /* the runtime's state was in its memory */
        signal_directly(c);
        return;
    }
    c->w.argv[n++] = arena_printf(&c->w.arena, "%d", signal_of(c));
    c->w.argv[n] = NULL;
    c->w.run = (struct proc_run){.argv = c->w.argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = c->rt->request_ms,
                               .done = on_signalled, .data = c};
    proc_run(&c->rt->env->proc, &c->w.run);
}

/* --- RUNTIME_CONTAINER_RESIZE, RUNTIME_POD_LIMITS --- */

static void on_resized(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct call *c = run->data;
    struct slice words = runtime_words(&run->errors);
    int rv = status;
    if (status < 0)
        c->w.err = run->err;
    else if (exit->code != 0 || exit->signal != 0)
        rv = err_set(&c->w.err, ERR_UNAVAILABLE, "%.*s", (int)MIN(words.size, (size_t)400), words.data == NULL ? "timed out" : words.data);
    finish(c, rv);
}

static void container_resize(struct call *c)
{
    struct buf text = {0};
    const char *file = arena_printf(&c->w.arena, "%s/resources.json", runtime_work_attempt_directory(&c->w, c->w.request->attempt));
    oci_limits_build(runtime_work_container(&c->w), &c->rt->place.facts, &text);
    c->id = container_name_of(c);
    int rv = runtime_work_resize_check(&c->w, c->rt->cgroup_root, id_of(c));
    if (rv == 0)
        rv = host_write_file(file, buf_slice(&text), 0600, &c->w.err);
    buf_release(&text);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    size_t n = runtime_oci_argv(c->rt, c->w.request->pod->uid, c->id, c->w.argv, &c->w.arena);
    c->w.argv[n++] = "update";
    c->w.argv[n++] = "--resources";
    c->w.argv[n++] = file;
    c->w.argv[n++] = c->id;
    c->w.argv[n] = NULL;
    c->w.run = (struct proc_run){.argv = c->w.argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = c->rt->request_ms,
                               .done = on_resized, .data = c};
    proc_run(&c->rt->env->proc, &c->w.run);
}

static void pod_limit(struct call *c) { finish(c, runtime_work_cgroup_limit(&c->w, c->rt->cgroup_root)); }

/* --- RUNTIME_CONTAINER_EXEC --- */

static void on_exec_done(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct call *c = run->data;
    const bool has_begun = runtime_oci_pid(c->folder, "pid") > 0;
    (void)host_remove_tree(c->folder, NULL); /* else it goes with the container's folder */
    loop_timer_stop(&c->rt->env->loop, &c->w.timer);
    if (c->w.canceled && (status == 0 || status == ERR_CANCELED))
        status = err_set(&c->w.err, ERR_TIMEOUT, "command timed out");
    else if (status < 0)
        c->w.err = run->err;
    else if (!has_begun && exit->code != 0) /* the code is the runtime's own */
        status = err_set(&c->w.err, ERR_UNAVAILABLE, "cannot start the command: %.400s", arena_strdup(&c->w.arena, runtime_words(&run->errors)));
    else
        c->w.request->exit_code = exit->signal != 0 ? 128 + exit->signal : exit->code;
    if (run->output.size + run->errors.size > 0)
        buf_append_slice(&run->output, buf_slice(&run->errors));
    c->w.request->output = slice_of(run->output.data, MIN(run->output.size, (size_t)RUNTIME_OUTPUT_MAX));
    finish(c, status);
}

/* The command is ended, not only the runtime program that waits for it; that one then ends by itself. */
static void exec_kill(struct call *c)
{
    int pid = runtime_oci_pid(c->folder, "pid");
    c->w.canceled = true;
    if (pid > 0)
        proc_kill(&c->rt->env->proc, pid, SIGKILL);
    else if (c->w.request->is_hook && c->w.run.pid > 0)
        proc_kill(&c->rt->env->proc, c->w.run.pid, SIGTERM); /* see host_linux_exec.c */
    else
        proc_run_kill(&c->rt->env->proc, &c->w.run);
}

static void on_exec_timeout(struct timer *t) { exec_kill(container_of(t, struct call, w.timer)); }

static void oci_cancel(void *impl, struct runtime_call *request)
{
    (void)impl;
    struct call *c = request->impl;
    if (c != NULL && request->verb == RUNTIME_IMAGE) {
        image_cancel(c->rt->images, &c->image);
        return;
    }
    if (request->verb == RUNTIME_VOLUMES_WRITE) {
        if (c != NULL && c->w.helped != NULL && !c->w.canceled)
            proc_run_kill(&c->rt->env->proc, &c->w.run);
        if (c != NULL)
            volume_images_cancel(&c->images);
        if (c != NULL)
            c->w.canceled = true;
        return;
    }
    ASSERT(request->verb == RUNTIME_CONTAINER_EXEC);
    if (c != NULL && timer_armed(&c->w.timer))
        exec_kill(c);
}

int runtime_oci_process_write(const char *config, const char *exec_folder, const char *const *command,
                              bool terminal, int64_t *ret_oom_score, struct err *reterr)
{
    struct json *spec = NULL;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED_TEXT char *path = mem_printf("%s/process.json", exec_folder);
    int rv = host_json_read(config, PROC_OUTPUT_MAX, d, &spec, reterr);
    if (rv == 0) {
        struct json *process = json_ensure_object(d, spec, "process"), *args = json_new_array(d);
        for (const char *const *at = command; *at != NULL; at++)
            json_append(args, json_new_str(d, *at));
        json_set(d, process, "args", args);
        *ret_oom_score = json_int_at(process, "oomScoreAdj", 0);
        json_set_bool(d, process, "terminal", false); /* the container's own may have one */
        if (terminal)
            oci_set_terminal(d, process);
        rv = host_json_write(path, process, 0640, reterr);
    }
    return rv;
}

/* crun leaves a command the OOM score that it has itself. With the agent's, the OOM killer would spare the command and end
 * the container instead. */
size_t runtime_oci_exec_argv(int64_t oom_score, const char **argv, struct arena *arena)
{
    const char *words[] = {"choom", "-n", arena_printf(arena, "%lld", (long long)oom_score), "--"};
    memcpy(argv, words, sizeof words);
    return ARRAY_LEN(words);
}

static void container_exec(struct call *c)
{
    const char *uid = c->w.request->pod->uid, *config;
    c->id = container_name_of(c);
    const char *attempt = runtime_work_attempt_directory(&c->w, c->w.request->attempt);
    c->folder = arena_printf(&c->w.arena, "%s/exec-%llu", runtime_oci_memory(c->rt, uid, attempt, &c->w.arena),
                             (unsigned long long)c->rt->exec_count++);
    config = runtime_oci_config(c->rt, uid, runtime_work_container(&c->w)->name, c->w.request->attempt, &c->w.arena);
    int64_t oom_score = 0;
    int rv = c->w.request->command == NULL ? err_set(&c->w.err, ERR_INVALID, "no command to run") : 0;
    if (rv == 0)
        rv = host_remove_tree(c->folder, &c->w.err); /* of an earlier agent: its pid file names some other process by now */
    if (rv == 0)
        rv = host_mkdirs(c->folder, 0700, &c->w.err);
    if (rv == 0)
        rv = runtime_oci_process_write(config, c->folder, c->w.request->command, false, &oom_score, &c->w.err);
    if (rv < 0) {
        finish(c, rv);
        return;
    }
    size_t n = runtime_oci_exec_argv(oom_score, c->w.argv, &c->w.arena);
    if (c->w.request->is_hook) { /* probes are too frequent for two more processes */
        c->w.argv[n++] = c->rt->place.self;
        c->w.argv[n++] = "exec";
        c->w.argv[n++] = "hook";
    }
    n += runtime_oci_argv(c->rt, c->w.request->pod->uid, c->id, c->w.argv + n, &c->w.arena);
    c->w.argv[n++] = "exec";
    c->w.argv[n++] = "--process";
    c->w.argv[n++] = arena_printf(&c->w.arena, "%s/process.json", c->folder);
    c->w.argv[n++] = "--pid-file";
    c->w.argv[n++] = arena_printf(&c->w.arena, "%s/pid", c->folder);
    c->w.argv[n++] = c->id;
    c->w.argv[n] = NULL;
    timer_init(&c->w.timer, on_exec_timeout);
    loop_timer_start(&c->rt->env->loop, &c->w.timer, c->w.request->timeout_ms);
    /* An empty pipe: crun gives the standard input to the container's user, which must not happen to the node's /dev/null. */
    c->w.run = (struct proc_run){.argv = c->w.argv, .input = SLICE(""), .stdout_fd = -1, .stderr_fd = -1,
                               .timeout_ms = c->w.request->timeout_ms + EXEC_KILL_MS, .done = on_exec_done, .data = c};
    proc_run(&c->rt->env->proc, &c->w.run);
}

/* --- images in use --- */

static bool has_image(void *arg, const char *id)
{
    struct runtime_oci *rt = arg;
    LIST_FOR_EACH (at, &rt->shims) {
        const struct shim_watch *w = container_of(at, struct shim_watch, link);
        if (strcmp(w->image, id) == 0 || (w->volumes != NULL && strstr(w->volumes, id) != NULL))
            return true;
    }
    LIST_FOR_EACH (at, &rt->calls) {
        const struct call *c = container_of(at, struct call, w.link);
        if (strcmp(c->image.id, id) == 0 || volume_images_hold(&c->images, id))
            return true;
    }
    return false;
}

static bool has_layer(void *arg, const char *name)
{
    struct runtime_oci *rt = arg;
    LIST_FOR_EACH (at, &rt->shims) {
        const struct shim_watch *w = container_of(at, struct shim_watch, link);
        if (strstr(w->layers, name) != NULL || (w->volumes != NULL && strstr(w->volumes, name) != NULL))
            return true;
    }
    LIST_FOR_EACH (at, &rt->calls) {
        const struct call *c = container_of(at, struct call, w.link);
        const struct buf *layers = &c->image.layers;
        if ((layers->data != NULL && strstr(layers->data, name) != NULL) || volume_images_hold(&c->images, name))
            return true;
    }
    return false;
}

struct image_users runtime_oci_image_users(struct runtime_oci *rt) { return (struct image_users){has_image, has_layer, rt}; }

static void call_pod_image(struct call *c)
{
    const struct pod_container *container = runtime_work_container(&c->w);
    c->image = (struct image_request){.image = container->image,
                                      .namespace = slice_str(c->w.request->pod->namespace),
                                      .pull = container->pull,
                                      .checks_access = !c->rt->place.shares_images,
                                      .credentials = runtime_work_credentials(&c->w),
                                      .done = on_image,
                                      .data = c};
    image_ensure(c->rt->images, &c->image);
    if (c->image.needs_pull && c->w.request->pulling != NULL)
        c->w.request->pulling(c->w.request->data);
}

static void sandbox_admitted(struct runtime_work *w) { sandbox_start(container_of(w, struct call, w)); }

static void oci_call(void *impl, struct runtime_call *request)
{
    static void (*const verbs[])(struct call *c) = {
        [RUNTIME_SANDBOX_START] = sandbox_start,     [RUNTIME_SANDBOX_STOP] = sandbox_stop,
        [RUNTIME_POD_REMOVE] = pod_remove,           [RUNTIME_IMAGE] = call_pod_image,
        [RUNTIME_CONTAINER_START] = container_start, [RUNTIME_CONTAINER_SIGNAL] = container_signal,
        [RUNTIME_CONTAINER_EXEC] = container_exec,     [RUNTIME_CONTAINER_RESIZE] = container_resize,
        [RUNTIME_POD_CLEAN] = pod_clean,
        [RUNTIME_POD_LIMITS] = pod_limit,
        [RUNTIME_VOLUMES_WRITE] = volumes_write,
    };
    struct runtime_oci *rt = impl;
    ASSERT(request->verb < ARRAY_LEN(verbs));
    ASSERT(request->pod != NULL);
    struct call *c = NEW(struct call);
    c->rt = rt;
    c->w.place = &rt->place;
    c->w.request = request;
    request->impl = c;
    runtime_work_begin(&c->w, &rt->counts, call_free);
    if (request->verb == RUNTIME_SANDBOX_START && !request->pod->host_network) { /* the others may provide the network */
        start_queue_add(&rt->sandboxes, &c->w);
        return;
    }
    list_push_back(&rt->calls, &c->w.link);
    verbs[request->verb](c);
}

static const struct runtime_ops oci_ops = {
    .call = oci_call,
    .cancel = oci_cancel,
    .stream_start = runtime_oci_stream_start,
    .stream_write = runtime_oci_stream_write,
    .stream_input_end = runtime_oci_stream_input_end,
    .stream_pause = runtime_oci_stream_pause,
    .stream_resize = runtime_oci_stream_resize,
    .stream_cancel = runtime_oci_stream_cancel,
    .recover = runtime_oci_recover,
};

int runtime_oci_new(struct env *env, const struct runtime_oci_options *o, struct runtime *ret, struct runtime_oci **ret_oci,
                    struct err *reterr)
{
    struct runtime_oci *rt = NEW(struct runtime_oci);
    rt->env = env;
    rt->images = o->images;
    rt->events = o->events;
    rt->machine_mounts = o->machine_mounts;
    rt->request_ms = o->request_ms;
    list_init(&rt->shims);
    list_init(&rt->calls);
    list_init(&rt->streams);
    rt->sandboxes = (struct start_queue){.place = &rt->place, .calls = &rt->calls, .start = sandbox_admitted};
    start_queue_init(&rt->sandboxes);
    runtime_counts_init(&rt->counts);
    rt->state = mem_printf("%s/runtime", o->root); /* not below /run: it goes with the node's folder */
    rt->program = mem_strdup(o->program);
    rt->handlers = mem_strdup(o->handlers);
    rt->default_handler = mem_strdup(o->default_handler);
    rt->cgroup_root = mem_strdup(o->cgroup_root);
    rt->pause_image = mem_strdup(o->pause_image);
    const struct runtime_place_options place = {o->root, o->self, o->node_ip, o->cluster_dns, o->cluster_domain, o->resolv_conf, o->pod_pids_max, o->reserved, o->policy};
    rt->place.mounts_of = runtime_oci_sandbox_shim;
    rt->place.shims_expose = true;
    rt->place.features = (struct runtime_features){.recursive_read_only = true, .strict_groups = true};
    int rv = runtime_place_init(&rt->place, env, &place, reterr);
    runtime_oci_network_init(rt, o);
    if (rv == 0)
        rv = runtime_oci_upgrade_note(rt, reterr);
    if (rv == 0)
        rv = host_mkdirs(rt->state, 0700, reterr);
    if (rv < 0) {
        runtime_oci_free(rt);
        return rv;
    }
    *ret = (struct runtime){&oci_ops, rt, &rt->place.features};
    *ret_oci = rt;
    return 0;
}

void runtime_oci_metrics(const struct runtime_oci *rt, struct buf *out)
{
    size_t pods = 0, containers = 0;
    LIST_FOR_EACH (at, (struct list *)&rt->shims)
        *(container_of(at, struct shim_watch, link)->container == NULL ? &pods : &containers) += 1;
    runtime_counts_print(&rt->counts, pods, containers, out);
}

void runtime_oci_free(struct runtime_oci *rt)
{
    if (rt == NULL)
        return;
    ASSERT(list_empty(&rt->calls));
    ASSERT(list_empty(&rt->sandboxes.waiting));
    ASSERT(list_empty(&rt->streams));
    runtime_counts_release(&rt->counts);
    runtime_oci_shims_free(rt);
    runtime_place_release(&rt->place);
    mem_free(rt->state);
    mem_free(rt->program);
    mem_free(rt->handlers);
    mem_free(rt->default_handler);
    mem_free(rt->cgroup_root);
    mem_free(rt->pause_image);
    runtime_oci_network_release(rt);
    mem_free(rt);
}
