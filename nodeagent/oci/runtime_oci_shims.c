/* The shims: one watch for each, what they left when their container ended, and which of them are there when an agent starts. */
#include "common/base.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/mem.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/runtime/container_id.h"
#include "nodeagent/runtime/recovery.h"
#include "nodeagent/oci/runtime_oci_parts.h"

#define VOLUMES_BYTES_MAX (4 * 1024 * 1024)

/* --- watching shims --- */

static void shim_free(struct shim_watch *w)
{
    list_remove(&w->link);
    mem_free(w->uid);
    mem_free(w->container);
    mem_free(w->folder);
    mem_free(w->layers);
    mem_free(w->image);
    mem_free(w->volumes);
    buf_release(&w->cleanup.output);
    buf_release(&w->cleanup.errors);
    arena_clear(&w->arena);
    mem_free(w);
}

static void shim_report(struct shim_watch *w, const struct runtime_exit *exit)
{
    struct runtime_oci *rt = w->rt;
    SCOPED_TEXT char *uid = w->uid, *container = w->container;
    unsigned attempt = w->attempt;
    w->uid = w->container = NULL;
    shim_free(w);
    rt->events.ended(rt->events.arg, uid, container, attempt, exit);
    runtime_oci_stop_waits_check(rt, uid);
}

static void on_cleaned_up(struct proc_run *run, int status, const struct proc_exit *exit)
{
    (void)exit;
    struct shim_watch *w = run->data;
    if (status == ERR_CANCELED) {
        shim_free(w);
        return;
    }
    struct runtime_exit unknown = {.code = 137, .unknown = true, .finished_ms = clock_wall_ms(&w->rt->env->clock)};
    shim_report(w, &unknown);
}

int runtime_oci_sandbox_shim(const struct runtime_place *place, const char *uid)
{
    SCOPED_TEXT char *folder = mem_printf("%s/run/%s/sandbox", place->root, uid);
    return recovery_shim(folder);
}

int runtime_oci_shim_beginning(const char *folder)
{
    return recovery_number(folder, "started") == 0 ? recovery_shim(folder) : 0;
}

struct below {
    struct runtime_oci *rt;
    const char *folder;
    bool of_attempts; /* else of containers, which have them */
};

static void shim_give_up(struct runtime_oci *rt, const char *folder)
{
    const int pid = runtime_oci_shim_beginning(folder);
    if (pid > 0)
        proc_kill(&rt->env->proc, pid, SIGKILL);
}

static void give_up_below(void *arg, const char *name)
{
    const struct below *a = arg;
    SCOPED_TEXT char *folder = mem_printf("%s/%s", a->folder, name);
    struct below attempts = {.rt = a->rt, .folder = folder, .of_attempts = true};
    if (a->of_attempts)
        shim_give_up(a->rt, folder);
    else
        (void)host_list(folder, give_up_below, &attempts, NULL); /* vanished: no attempts */
}

void runtime_oci_shims_give_up(struct runtime_oci *rt, const char *uid)
{
    SCOPED_TEXT char *sandbox = mem_printf("%s/run/%s/sandbox", rt->place.root, uid);
    SCOPED_TEXT char *containers = mem_printf("%s/run/%s/containers", rt->place.root, uid);
    struct below a = {.rt = rt, .folder = containers};
    shim_give_up(rt, sandbox);
    (void)host_list(containers, give_up_below, &a, NULL); /* none was begun */
}

char *runtime_oci_memory(const struct runtime_oci *rt, const char *uid, const char *folder, struct arena *arena)
{
    const int sandbox = runtime_oci_sandbox_shim(&rt->place, uid);
    const int shim = sandbox > 0 || folder == NULL ? sandbox : recovery_shim(folder);
    const char *path = arena_printf(arena, "%s/run/%s/" HOST_MEMORY, rt->place.root, uid);
    return host_path_in_mounts_of(shim, rt->place.root, path, arena);
}

static const char *folder_of(const struct runtime_oci *rt, const char *id)
{
    LIST_FOR_EACH (at, (struct list *)&rt->shims) {
        const struct shim_watch *w = container_of(at, struct shim_watch, link);
        if (strcmp(w->id, id) == 0)
            return w->folder;
    }
    return NULL;
}

char *runtime_oci_config(const struct runtime_oci *rt, const char *uid, const char *container, unsigned attempt, struct arena *arena)
{
    const char *folder = arena_printf(arena, "%s/run/%s/containers/%s/%u", rt->place.root, uid, container, attempt);
    return arena_printf(arena, "%s/config/%s.json", runtime_oci_memory(rt, uid, folder, arena), container);
}

/* Only the sandbox's state is on disk. */
static const char *state_of(const struct runtime_oci *rt, const char *uid, const char *id, struct arena *arena)
{
    return strcmp(uid, id) == 0 ? rt->state : arena_printf(arena, "%s/runtime", runtime_oci_memory(rt, uid, folder_of(rt, id), arena));
}

const char *runtime_oci_program(const struct runtime_oci *rt, const char *uid, struct arena *arena)
{
    SCOPED(buf_release) struct buf text = {0};
    const char *path = arena_printf(arena, "%s/run/%s/sandbox/" RUNTIME_OCI_PROGRAM_FILE, rt->place.root, uid);
    (void)host_read_file(path, 0, RUNTIME_STATE_BYTES_MAX, &text, NULL); /* most pods have none */
    const char *program = text.size == 0 ? rt->program : arena_strdup(arena, buf_slice(&text));
    return program;
}

size_t runtime_oci_argv(const struct runtime_oci *rt, const char *uid, const char *id, const char **argv, struct arena *arena)
{
    size_t n = 0;
    argv[n++] = runtime_oci_program(rt, uid, arena);
    argv[n++] = "--root";
    argv[n++] = state_of(rt, uid, id, arena);
    return n;
}

static void on_shim_ended(struct proc_watch *watch, const struct proc_exit *exit)
{
    (void)exit;
    struct shim_watch *w = watch->data;
    struct runtime_exit ended;
    if (recovery_exit(w->folder, &ended)) {
        shim_report(w, &ended);
        return;
    }
    /* The shim itself was killed: the container may still run, but nobody reads its output or would see its end. */
    log_warn(w->rt->env->log, "shim exited without recording an exit status", "id=%s", w->id);
    size_t n = runtime_oci_argv(w->rt, w->uid, w->id, w->argv, &w->arena);
    w->argv[n++] = "delete";
    w->argv[n++] = "--force";
    w->argv[n++] = w->id;
    w->argv[n] = NULL;
    w->cleanup = (struct proc_run){.argv = w->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = w->rt->request_ms,
                                   .done = on_cleaned_up, .data = w};
    proc_run(&w->rt->env->proc, &w->cleanup);
}

/* NULL where it has none. */
static char *volumes_read(const char *folder)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = mem_printf("%s/" HOST_IMAGES ".json", folder);
    (void)host_read_file(path, 0, VOLUMES_BYTES_MAX, &text, NULL); /* most have none */
    return text.size == 0 ? NULL : mem_slice_dup(buf_slice(&text));
}

void runtime_oci_shim_watch(struct runtime_oci *rt, int pid, const char *uid, const char *container, unsigned attempt,
                            const char *folder, const char *image)
{
    struct shim_watch *w = NEW(struct shim_watch);
    w->rt = rt;
    w->uid = mem_strdup(uid);
    w->container = mem_strdup(container);
    w->id = container_runtime_name(uid, container, attempt, &w->arena);
    w->folder = mem_strdup(folder);
    w->layers = host_process_argument(pid, "--layers");
    w->image = mem_strdup(image);
    w->volumes = container == NULL ? volumes_read(folder) : NULL;
    w->users = container == NULL ? host_users_of(runtime_oci_pid(folder, "pid")) : 0;
    w->attempt = attempt;
    w->watch = (struct proc_watch){.pid = pid, .exited = on_shim_ended, .data = w};
    list_push_back(&rt->shims, &w->link);
    proc_watch(&rt->env->proc, &w->watch);
}

int runtime_oci_pid(const char *folder, const char *name)
{
    const int64_t pid = recovery_number(folder, name);
    return pid > 1 && pid < INT32_MAX ? (int)pid : 0;
}

void runtime_oci_processes(const struct runtime_oci *rt, void (*each)(void *arg, int pid), void *arg)
{
    LIST_FOR_EACH (at, (struct list *)&rt->shims)
        each(arg, container_of(at, struct shim_watch, link)->watch.pid);
}

void runtime_oci_shims_free(struct runtime_oci *rt)
{
    LIST_FOR_EACH (at, &rt->shims) {
        struct shim_watch *w = container_of(at, struct shim_watch, link);
        if (w->cleanup.impl != NULL)
            continue; /* its own completion frees it */
        proc_unwatch(&rt->env->proc, &w->watch);
        shim_free(w);
    }
}

/* --- recovery --- */

/* Exec, resize and statistics find a container by the ID that its name gives. What runs under another ID is from a
 * release before 1.0. A record that cannot be read is no reason to replace a pod. */
static bool has_other_id(const struct runtime_found *f, const char *recorded, const char *folder)
{
    struct arena arena SCOPED(arena_clear) = {0};
    struct json_doc *d SCOPED_DOC = json_doc_new();
    struct json *config = NULL;
    char id[CONTAINER_ID_SIZE];
    container_id_of(container_runtime_name(f->uid, f->container, f->attempt, &arena), id);
    if (f->container == NULL)
        (void)host_list_read(folder, "config", RUNTIME_STATE_BYTES_MAX, d, &config, NULL);

    const struct slice known = f->container == NULL ? json_string_at(config, "linux.cgroupsPath") : slice_str(recorded);
    return known.size > 0 && !slice_has_suffix(known, slice_str(id));
}

static bool adopt(void *arg, struct runtime_found *f, const char *id, const char *folder)
{
    struct runtime_oci *rt = arg;
    int pid = recovery_shim(folder);
    bool runs = pid > 0;
    f->needs_new_sandbox = runs && has_other_id(f, id, folder);
    if (f->needs_new_sandbox)
        log_warn(rt->env->log, "replacing a pod that a release before 1.0 has started", "pod=%s/%s", f->namespace, f->name);
    if (runs && f->container != NULL && f->started_ms == 0) /* whether it will run is known to who starts this attempt */
        return false;
    if (runs)
        runtime_oci_shim_watch(rt, pid, f->uid, f->container, f->attempt, folder, f->image_id == NULL ? "" : f->image_id);
    return runs;
}

int runtime_oci_recover(void *impl, void (*found)(void *arg, const struct runtime_found *f), void *arg, struct err *reterr)
{
    struct runtime_oci *rt = impl;
    const struct recovery_options o = {.env = rt->env,
                                           .root = rt->place.root,
                                           .boot_id = rt->place.facts.boot_id,
                                           .program = rt->program,
                                           .adopt = adopt,
                                           .adopt_arg = rt,
                                           .found = found,
                                           .found_arg = arg};
    runtime_oci_netns_sweep(rt);
    return recovery_find(&o, reterr);
}
