/* Measures resources and evicts pods; see evictor.h. A check that has to evict for disk space takes these steps:
 *
 *   IDLE ──▶ TRIMMING ──still short──▶ MEASURING ──still short──▶ one pod is evicted
 *
 * TRIMMING shortens the logs of finished pods. Other checks only measure, for the pods' own limits. */
#include "common/base.h"
#include "nodeagent/node/evictor.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/closing.h"
#include "common/kube/amounts.h"
#include "common/mem.h"
#include "common/shortage.h"
#include "common/transition.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/node/eviction_message.h"
#include "nodeagent/runtime/cgroup.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/volume/kubelet_pod.h"

#define CHECK_MS 10000
#define RECLAIM_WAIT_MS (2 * SHORTAGE_LASTS_MS) /* the longest that evictions wait for deleted volumes to go */
#define FILES_TIMEOUT_MS 1800000 /* millions of files take minutes, and without a result no pod is evicted */
#define LAYERS_WAIT_MS 1000      /* until the next check, while the runtime reports its writable layers */
#define LAYERS_LAG_MS 30000      /* the longest wait for sizes that the runtime has measured during the shortage */
/* How long a pod may take to free its resources before the next one is evicted. The first is a kubelet's. */
#define MEMORY_FREED_MS 30000
#define FILES_FREED_MS 600000

enum evictor_state { EVICTOR_IDLE, EVICTOR_TRIMMING, EVICTOR_MEASURING };

/* Directories whose disk usage is added up. */
struct portion {
    char *uid;
    char *container; /* NULL: it is not the portion of one container */
    char **directories;
    size_t directory_count;
    uint64_t limit; /* 0: none; the usage only ranks the pod, or names the container in a message */
    char *over;     /* the eviction message if the limit is exceeded */
    struct runtime_layer_usage used;
    uint64_t exempt_bytes; /* the part of `used` that does not count for the limit */
    const char *signal;    /* the limit's name in a kubelet's metrics */
};

struct evictor {
    struct nodeagent *a;
    struct eviction rules;
    int64_t soft_grace_ms;
    char *self;
    struct timer timer;
    struct portion *portions;
    size_t count;
    const char **argv;
    struct proc_run run;
    enum evictor_state state;
    bool pressed[EVICTION_RESOURCES];
    bool images_gone; /* unused images were removed since this threshold became due, or its last victim went */
    uint64_t images_gone_ms;
    uint64_t evicted_ms;  /* the time of the last eviction */
    uint64_t deferred_ms; /* since when an eviction for files has waited for other pods; 0: none waits */
    const struct eviction_threshold *due;       /* the disk threshold that the running measurement is for */
    const struct eviction_threshold *announced; /* by an Event; NULL: none is due */
    struct eviction_reading readings[EVICTION_RESOURCES];
    struct closing close;
};

static const char *const limit_signals[] = {"emptydirfs.limit", "ephemeralcontainerfs.limit", "ephemeralpodfs.limit"};

/* A deleted pod counts too: it may use up a resource during a long grace period. */
static bool is_candidate(const struct pod_worker *w)
{
    const struct pod *p = w == NULL ? NULL : pod_worker_pod(w);
    return p != NULL && !eviction_spares(p) && !pod_worker_is_over(w);
}

static struct metric *evictions(const struct evictor *e, const char *signal)
{
    SCOPED_TEXT char *name = mem_printf("kubelet_evictions{eviction_signal=\"%s\"}", signal);
    return metrics_counter(e->a->metrics, name, "Pods evicted by the node.");
}

/* `annotations` is NULL if the pod exceeds its own limit. */
static void evict(struct evictor *e, const char *uid, const char *signal, const char *why, int64_t grace_ms,
                  const struct json *annotations)
{
    struct pod_worker *w = map_get(&e->a->workers, slice_str(uid));
    if (!is_candidate(w))
        return;

    log_warn(e->a->env->log, "evicting a pod", "uid=%s why=%s", uid, why);
    metric_add(evictions(e, signal), 1);
    pod_worker_evict(w, why, grace_ms, annotations);

    e->evicted_ms = clock_monotonic_ms(&e->a->env->clock);
    e->deferred_ms = 0;
}

/* Whether a pod that began to free its resources by `begun_ms` still does so. A stuck pod counts only for `limit_ms`. */
static bool is_being_freed(const struct evictor *e, uint64_t begun_ms, uint64_t limit_ms)
{
    const uint64_t now_ms = clock_monotonic_ms(&e->a->env->clock);
    struct map_entry *entry;
    for (size_t i = 0; (entry = map_next(&e->a->workers, &i)) != NULL;) {
        const uint64_t since_ms = pod_worker_freeing_since_ms(entry->value);
        if (since_ms <= begun_ms && now_ms - since_ms < (uint64_t)e->soft_grace_ms + limit_ms)
            return true;
    }
    return false;
}

/* --- the ranking --- */

struct victim {
    const char *uid; /* NULL: none yet */
    struct eviction_pod rank;
};

/* `kind` is "requests" or "limits". That of the pod is the sum for its containers and sidecars, or an init
 * container's if that is larger. */
static struct quantity storage_of(const struct pod *p, const char *kind)
{
    struct arena arena = {0};
    const struct amounts all = pod_amounts(&arena, json_get(p->tree, "spec"), kind, true);
    const struct quantity *found = amounts_get(&all, SLICE("ephemeral-storage"));
    const struct quantity storage = found == NULL || found->nano < 0 ? (struct quantity){0} : *found;

    arena_clear(&arena);
    return storage;
}

static uint64_t request_of(const struct pod *p, enum eviction_resource r)
{
    if (r == EVICTION_DISK)
        return (uint64_t)quantity_value(storage_of(p, "requests"));
    return r == EVICTION_INODES || r == EVICTION_PIDS ? 0 : (uint64_t)pod_requests_of(p).memory_bytes;
}

static void rank(struct victim *first, const struct pod_worker *w, enum eviction_resource r, uint64_t used)
{
    if (!is_candidate(w))
        return;

    const struct pod *p = pod_worker_pod(w);
    const struct eviction_pod one = {json_int_at(p->tree, "spec.priority", 0), used, request_of(p, eviction_kind(r))};
    if (first->uid == NULL || eviction_goes_first(&one, &first->rank))
        *first = (struct victim){p->uid, one};
}

/* 0: it is not measured. */
static uint64_t container_usage(const struct evictor *e, const struct pod_worker *w, const char *name,
                                enum eviction_resource kind)
{
    struct usage_reading r = {0};
    if (kind == EVICTION_MEMORY && pod_worker_runs(w, name) && stats_read_container_memory(e->a, w, name, &r))
        return r.memory_bytes;

    for (const struct portion *p = e->portions; kind == EVICTION_DISK && p < e->portions + e->count; p++)
        if (p->container != NULL && strcmp(p->container, name) == 0 && strcmp(p->uid, pod_worker_uid(w)) == 0)
            return p->used.bytes;
    return 0;
}

static void evict_for(struct evictor *e, const struct eviction_threshold *t, const struct victim *victim)
{
    if (victim->uid == NULL)
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct pod_worker *w = map_get(&e->a->workers, slice_str(victim->uid));
    const struct pod *p = pod_worker_pod(w);
    uint64_t *used = json_doc_alloc(d, p->own_count * sizeof *used);
    for (size_t i = 0; i < p->own_count; i++)
        used[i] = container_usage(e, w, p->containers[i].name, eviction_kind(t->resource));

    SCOPED(buf_release) struct buf why = {0};
    const struct eviction_case facts = {t, e->readings[t->resource], p, victim->rank, used};
    const struct json *annotations = eviction_message(&facts, d, &why);
    evict(e, victim->uid, t->signal, why.data, t->soft ? e->soft_grace_ms : 0, annotations);
    e->images_gone = false;
}

/* --- memory and process ids --- */

static uint64_t process_count(const struct evictor *e, const struct pod *p)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = cgroup_path_of(agent_runtime_cgroup_root(e->a), p, NULL);
    (void)host_cgroup_read("pids", path, "pids.current", &text, NULL); /* the pod may have just stopped */
    return text.size == 0 ? 0 : strtoull(text.data, NULL, 10);
}

/* A pod without a running container counts too: its volumes in memory outlast a crash. */
static void evict_by_cgroups(struct evictor *e, const struct eviction_threshold *t)
{
    struct victim first = {0};
    struct map_entry *entry;
    for (size_t i = 0; (entry = map_next(&e->a->workers, &i)) != NULL;) {
        const struct pod_worker *w = entry->value;
        struct usage_reading r = {0};
        if (is_candidate(w) && stats_read_pod_memory(e->a, pod_worker_pod(w), &r))
            rank(&first, w, t->resource,
                 t->resource == EVICTION_PIDS ? process_count(e, pod_worker_pod(w)) : r.memory_bytes);
    }

    evict_for(e, t, &first);
}

/* --- files --- */

static void portions_free(struct evictor *e)
{
    for (size_t i = 0; i < e->count; i++) {
        mem_free(e->portions[i].uid);
        mem_free(e->portions[i].container);
        for (size_t k = 0; k < e->portions[i].directory_count; k++)
            mem_free(e->portions[i].directories[k]);
        mem_free((void *)e->portions[i].directories);
        mem_free(e->portions[i].over);
    }
    mem_free(e->portions);
    mem_free((void *)e->argv);
    e->portions = NULL;
    e->argv = NULL;
    e->count = 0;
}

/* Takes `over`. The result is valid until the next call. */
static struct portion *add(struct evictor *e, const struct pod *p, const char *signal, uint64_t limit, char *over)
{
    e->portions = mem_realloc(e->portions, (e->count + 1) * sizeof *e->portions);
    e->portions[e->count] = (struct portion){.uid = mem_strdup(p->uid), .limit = limit, .signal = signal};
    e->portions[e->count].over = over;
    return &e->portions[e->count++];
}

/* Takes `path`, which may be NULL. */
static void add_directory(struct portion *to, char *path)
{
    if (path == NULL)
        return;
    to->directories =
        (char **)mem_realloc((void *)to->directories, (to->directory_count + 1) * sizeof *to->directories);
    to->directories[to->directory_count++] = path;
}

static uint64_t limit_of(const struct json *v)
{
    struct quantity q;
    return v != NULL && quantity_parse(json_string(v), &q, NULL) == 0 && q.nano > 0 ? (uint64_t)quantity_value(q) : 0;
}

static void add_volumes(struct evictor *e, const struct pod *p)
{
    struct json_iterator i = json_iterate(json_at(p->tree, "spec.volumes"));
    while (json_next(&i)) {
        const struct json *empty = json_get(i.value, "emptyDir"), *size = json_get(empty, "sizeLimit");
        const struct slice name = json_string(json_get(i.value, "name"));
        if (limit_of(size) > 0 && json_string(json_get(empty, "medium")).size == 0)
            add_directory(add(e, p, limit_signals[0], limit_of(size),
                              mem_printf("Usage of EmptyDir volume \"%.*s\" exceeds the limit \"%.*s\". ",
                                         SLICE_ARGS(name), SLICE_ARGS(json_string(size)))),
                          mem_printf("%s/run/%s/volumes/%.*s", e->a->root, p->uid, SLICE_ARGS(name)));
    }
}

static void add_containers(struct evictor *e, const struct pod_worker *w)
{
    const struct pod *p = pod_worker_pod(w);
    const bool lacks_space = e->due != NULL && eviction_kind(e->due->resource) == EVICTION_DISK;
    const bool has_image_disk = e->readings[EVICTION_IMAGE_DISK].capacity != e->readings[EVICTION_DISK].capacity;
    for (const struct pod_container *c = p->containers; c < p->containers + p->own_count; c++) {
        const struct json *size = c->init && !c->sidecar ? NULL : json_at(c->wanted.tree, "limits.ephemeral-storage");
        const char *name = c->name;
        if ((limit_of(size) == 0 && !lacks_space) || !pod_worker_runs(w, name))
            continue;

        struct portion *one = add(e, p, limit_signals[1], limit_of(size),
                                  mem_printf("Container %s exceeded its local ephemeral storage limit \"%.*s\". ", name,
                                             SLICE_ARGS(json_string(size))));
        add_directory(one, agent_runtime_attempt_directory(e->a, w, name));
        add_directory(one, kubelet_pod_messages(e->a->root, p->uid, name)); /* a file counts in part for each link */
        add_directory(one, runtime_log_directory(e->a->root, p->namespace, p->name, p->uid, name));
        one->container = mem_strdup(name);
        one->used = agent_runtime_layers(e->a, p->uid, name);
        one->exempt_bytes = has_image_disk ? one->used.bytes : 0; /* as under a kubelet */
    }
}

static void add_files_outside(struct evictor *e, struct portion *to, const struct pod *p)
{
    add_directory(to, runtime_log_directory(e->a->root, p->namespace, p->name, p->uid, ""));
    add_directory(to, kubelet_pod_messages(e->a->root, p->uid, ""));
}

static void add_pod_limit(struct evictor *e, const struct pod_worker *w)
{
    const struct pod *p = pod_worker_pod(w);
    const struct quantity limit = storage_of(p, "limits");
    struct buf text = {0};
    if (limit.nano == 0)
        return;

    quantity_print(limit, &text);
    char *over = mem_printf("Pod ephemeral local storage usage exceeds the total limit of containers %s. ", text.data);
    struct portion *all = add(e, p, limit_signals[2], (uint64_t)quantity_value(limit), over);
    buf_release(&text);

    add_directory(all, mem_printf("%s/run/%s/volumes", e->a->root, p->uid));
    for (size_t i = 0; i < p->container_count; i++)
        add_directory(all, agent_runtime_attempt_directory(e->a, w, p->containers[i].name));
    add_files_outside(e, all, p);
    all->used = agent_runtime_layers(e->a, p->uid, NULL);
}

/* Whether `r` is on the file system of the due threshold. Device numbers would not show that for Btrfs subvolumes. */
static bool shares_shortage(const struct evictor *e, enum eviction_resource r)
{
    const struct eviction_reading *one = &e->readings[r];
    return one->capacity == e->readings[e->due->resource].capacity &&
           one->available < eviction_amount(e->due, one->capacity);
}

/* The ranking counts all that an eviction frees on the short file system. A container often crashes when it has
 * filled the disk. Only a CRI runtime keeps the writable layers apart from a pod's other files. */
static void add_ranking(struct evictor *e, const struct pod *p)
{
    const bool inodes = eviction_kind(e->due->resource) == EVICTION_INODES;
    struct portion *all = add(e, p, NULL, 0, NULL);

    if (e->a->cri == NULL || shares_shortage(e, inodes ? EVICTION_INODES : EVICTION_DISK)) {
        add_directory(all, mem_printf("%s/run/%s", e->a->root, p->uid));
        add_files_outside(e, all, p);
    }
    if (shares_shortage(e, inodes ? EVICTION_IMAGE_INODES : EVICTION_IMAGE_DISK))
        all->used = agent_runtime_layers(e->a, p->uid, NULL);
}

static void add_pod(struct evictor *e, const struct pod_worker *w)
{
    const struct pod *p = pod_worker_pod(w);
    add_volumes(e, p);
    add_containers(e, w);
    add_pod_limit(e, w);
    if (e->due != NULL)
        add_ranking(e, p);
}

static void read_all(struct evictor *e);

static bool is_still_short(struct evictor *e)
{
    read_all(e);
    const struct eviction_reading *r = &e->readings[e->due->resource];
    return r->available < eviction_amount(e->due, r->capacity);
}

/* Pods that finish during this wait do not prolong it, or a stream of short Jobs would prevent every eviction. */
static bool awaits_clean_up(struct evictor *e)
{
    const uint64_t since_ms = e->deferred_ms > 0 ? e->deferred_ms : clock_monotonic_ms(&e->a->env->clock);
    const bool waits = is_being_freed(e, since_ms, FILES_FREED_MS);
    if (waits)
        e->deferred_ms = since_ms;
    return waits;
}

static void evict_by_files(struct evictor *e)
{
    struct victim first = {0};
    for (const struct portion *p = e->portions; p < e->portions + e->count; p++) {
        if (p->limit > 0 || p->container != NULL)
            continue;
        rank(&first, map_get(&e->a->workers, slice_str(p->uid)), e->due->resource,
             eviction_kind(e->due->resource) == EVICTION_INODES ? p->used.inodes : p->used.bytes);
    }
    evict_for(e, e->due, &first);
}

/* --- the helper processes --- */

static void finish_close(struct evictor *e)
{
    portions_free(e);
    buf_release(&e->run.output);
    buf_release(&e->run.errors);
    mem_free(e->self);
    closing_free(e->close, e);
}

static void helper_start(struct evictor *e, enum evictor_state state,
                         void (*done)(struct proc_run *run, int status, const struct proc_exit *exit))
{
    TRANSITION(e->state, FROM(EVICTOR_IDLE), state);
    buf_release(&e->run.output);
    buf_release(&e->run.errors);

    e->run = (struct proc_run){
        .argv = e->argv, .stdout_fd = -1, .stderr_fd = -1, .timeout_ms = FILES_TIMEOUT_MS, .done = done, .data = e};
    proc_run(&e->a->env->proc, &e->run);
}

/* NULL: it has succeeded. */
static const char *helper_failure(const struct proc_run *run, int status, const struct proc_exit *exit)
{
    if (status != 0)
        return run->err.message;
    if (exit->code == 0 && exit->signal == 0)
        return NULL;
    return run->errors.size > 0 ? run->errors.data : "stopped by a timeout or a shortage";
}

static void apply_measurement(struct evictor *e, struct slice lines)
{
    for (struct portion *p = e->portions; p < e->portions + e->count; p++) {
        for (size_t k = 0; k < p->directory_count; k++) {
            struct usage_filesystem usage = {0};
            (void)usage_read_filesystem(slice_cut(&lines, '\n'), &usage); /* the directory may be missing */
            p->used.bytes += usage.bytes.used;
            p->used.inodes += usage.inodes.used;
        }
        if (p->limit > 0 && p->used.bytes - p->exempt_bytes > p->limit)
            evict(e, p->uid, p->signal, p->over, 0, NULL);
    }

    if (e->due != NULL && is_still_short(e) && !awaits_clean_up(e))
        evict_by_files(e);
}

static void on_counted(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct evictor *e = run->data;
    TRANSITION(e->state, FROM(EVICTOR_MEASURING), EVICTOR_IDLE);
    if (e->close.begun) {
        finish_close(e);
        return;
    }

    const char *failure = helper_failure(run, status, exit);
    if (failure != NULL)
        log_warn(e->a->env->log, "cannot measure the disk usage of pods", "why=%s", failure);
    else
        apply_measurement(e, buf_slice(&run->output));
    portions_free(e);
}

/* `due` is set under disk pressure. */
static void count_files(struct evictor *e, const struct eviction_threshold *due)
{
    struct map_entry *entry;
    size_t n = 0, directory_count = 0;
    if (e->state != EVICTOR_IDLE)
        return;

    e->due = due;
    for (size_t i = 0; (entry = map_next(&e->a->workers, &i)) != NULL;)
        if (is_candidate(entry->value))
            add_pod(e, entry->value);
    if (e->count == 0)
        return;

    for (size_t i = 0; i < e->count; i++)
        directory_count += e->portions[i].directory_count;
    e->argv = mem_alloc((2 * directory_count + 3) * sizeof *e->argv);
    e->argv[n++] = e->self;
    e->argv[n++] = "measure";
    for (size_t i = 0; i < e->count; i++)
        for (size_t k = 0; k < e->portions[i].directory_count; k++) {
            e->argv[n++] = "--tree";
            e->argv[n++] = e->portions[i].directories[k];
        }
    e->argv[n] = NULL;
    helper_start(e, EVICTOR_MEASURING, on_counted);
}

static void on_trimmed(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct evictor *e = run->data;
    TRANSITION(e->state, FROM(EVICTOR_TRIMMING), EVICTOR_IDLE);
    if (e->close.begun) {
        finish_close(e);
        return;
    }

    const char *failure = helper_failure(run, status, exit);
    const unsigned long long bytes = run->output.size == 0 ? 0 : strtoull(run->output.data, NULL, 10);
    if (failure != NULL)
        log_warn(e->a->env->log, "cannot shorten the logs of finished pods", "why=%s", failure);
    if (bytes > 0)
        log_warn(e->a->env->log, "shortened the logs of finished pods for lack of disk space", "bytes=%llu", bytes);

    portions_free(e);
    count_files(e, is_still_short(e) ? e->due : NULL);
}

/* Sizes from before the shortage would hide a fast writer. */
static bool awaits_layers(const struct evictor *e)
{
    const struct runtime_layer_usage layers = agent_runtime_layers(e->a, "", NULL);
    const uint64_t short_ms = clock_monotonic_ms(&e->a->env->clock) - e->due->crossed_ms;
    return layers.is_stale || short_ms < MIN(layers.age_ms, (uint64_t)LAYERS_LAG_MS);
}

/* As under a kubelet, the logs of finished pods go before a running pod does. */
static void free_files(struct evictor *e, const struct eviction_threshold *due)
{
    const char *argv[] = {e->self, "trim-logs", e->a->root, NULL};
    if (e->state == EVICTOR_MEASURING && e->due == NULL) /* the ranking needs a measurement of its own */
        proc_run_kill(&e->a->env->proc, &e->run);
    if (e->state != EVICTOR_IDLE)
        return;

    e->due = due;
    if (awaits_layers(e)) {
        loop_timer_start(&e->a->env->loop, &e->timer, LAYERS_WAIT_MS);
        return;
    }
    if (eviction_kind(due->resource) != EVICTION_DISK || !shares_shortage(e, EVICTION_DISK)) {
        count_files(e, due);
        return;
    }

    e->argv = mem_dup(argv, sizeof argv);
    helper_start(e, EVICTOR_TRIMMING, on_trimmed);
}

/* --- the periodic check --- */

static struct eviction_reading read_pod_memory(const struct evictor *e)
{
    struct usage_reading r = {0};
    if (!stats_read_pod_memory(e->a, NULL, &r))
        return (struct eviction_reading){0};

    return (struct eviction_reading){r.limit_bytes - MIN(r.memory_bytes, r.limit_bytes), r.limit_bytes};
}

static void read_all(struct evictor *e)
{
    struct host_usage u;
    e->readings[EVICTION_POD_MEMORY] = read_pod_memory(e);
    if (host_usage(e->a->root, &u, NULL) != 0)
        return; /* unchanged */
    e->readings[EVICTION_MEMORY] =
        (struct eviction_reading){u.memory_available_bytes, e->a->report_options.facts.host.memory_bytes};
    e->readings[EVICTION_DISK] = (struct eviction_reading){u.disk_free_bytes, u.disk_total_bytes};
    e->readings[EVICTION_INODES] = (struct eviction_reading){u.inodes_free, u.inodes_total};
    e->readings[EVICTION_PIDS] = (struct eviction_reading){u.pids_free, u.pids_total};

    const char *images = agent_runtime_image_directory(e->a);
    if (images != NULL)
        (void)host_usage(images, &u, NULL); /* otherwise they count as being on the node's disk */
    e->readings[EVICTION_IMAGE_DISK] = (struct eviction_reading){u.disk_free_bytes, u.disk_total_bytes};
    e->readings[EVICTION_IMAGE_INODES] = (struct eviction_reading){u.inodes_free, u.inodes_total};
}

/* Unused images and the kept data of deleted volumes go before a running pod does. */
static bool awaits_reclaim(const struct evictor *e, uint64_t now_ms)
{
    const uint64_t waited_ms = now_ms - e->images_gone_ms;
    return (waited_ms < FILES_FREED_MS && agent_runtime_is_collecting(e->a)) ||
           (waited_ms < RECLAIM_WAIT_MS && volume_reclaim_frees_space(e->a->reclaim));
}

static void announce(struct evictor *e, const struct eviction_threshold *due, uint64_t now_ms)
{
    bool changed = false;
    for (size_t i = 0; i < EVICTION_RESOURCES; i++) {
        const bool pressed = eviction_pressure(&e->rules, (enum eviction_resource)i, now_ms);
        changed |= pressed != e->pressed[i];
        e->pressed[i] = pressed;
    }
    if (changed && e->a->report != NULL)
        report_changed(e->a->report);

    const struct events_subject node = events_node(e->a->events);
    if (due != NULL && due != e->announced)
        events_post(e->a->events, &node, true, "EvictionThresholdMet", "Attempting to reclaim %s",
                    eviction_resource_name(due->resource));
    e->announced = due;
}

static void look(struct timer *timer)
{
    struct evictor *e = container_of(timer, struct evictor, timer);
    const uint64_t now_ms = clock_monotonic_ms(&e->a->env->clock);
    loop_timer_start(&e->a->env->loop, &e->timer, CHECK_MS);

    read_all(e);
    const struct eviction_threshold *due = eviction_check(&e->rules, e->readings, now_ms);
    e->images_gone &= due == e->announced;
    announce(e, due, now_ms);

    const bool files = due != NULL && eviction_kind(due->resource) != EVICTION_MEMORY && due->resource != EVICTION_PIDS;
    if (files && !e->images_gone) {
        if (eviction_images_may_help(due, e->readings))
            agent_runtime_collect_images(e->a);
        e->images_gone = !is_being_freed(e, e->evicted_ms, FILES_FREED_MS); /* a victim still has its images */
        e->images_gone_ms = now_ms;
        e->deferred_ms = 0;
    } else if (files && !awaits_reclaim(e, now_ms) && !awaits_clean_up(e)) {
        free_files(e, due);
        return;
    } else if (due != NULL && !files && !is_being_freed(e, e->evicted_ms, MEMORY_FREED_MS)) {
        evict_by_cgroups(e, due);
    }
    count_files(e, NULL);
}

bool evictor_pressure(const struct evictor *e, enum eviction_resource r) { return e != NULL && e->pressed[r]; }

struct evictor *evictor_new(const struct evictor_options *o)
{
    struct evictor *e = NEW(struct evictor);
    e->a = o->agent;
    e->rules = o->rules;
    eviction_add_allocatable(&e->rules);
    e->soft_grace_ms = o->soft_grace_ms;
    e->self = mem_strdup(o->self);
    for (size_t i = 0; i < e->rules.count; i++) /* rate() sees the first eviction only if a 0 precedes it */
        (void)evictions(e, e->rules.list[i].signal);
    for (size_t i = 0; i < ARRAY_LEN(limit_signals); i++)
        (void)evictions(e, limit_signals[i]);
    timer_init(&e->timer, look);
    loop_timer_start(&e->a->env->loop, &e->timer, 0); /* the Node's first conditions need this check */
    return e;
}

void evictor_close(struct evictor *e, void (*closed)(void *arg), void *arg)
{
    closing_begin(&e->close, closed, arg);
    loop_timer_stop(&e->a->env->loop, &e->timer);
    if (e->state == EVICTOR_IDLE)
        finish_close(e);
    else
        proc_run_kill(&e->a->env->proc, &e->run);
}
