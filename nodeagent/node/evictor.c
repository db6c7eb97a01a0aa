/* Measures resources and evicts pods; see evictor.h. */
#include "common/base.h"
#include "nodeagent/node/evictor.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/closing.h"
#include "common/kube/amounts.h"
#include "common/mem.h"
#include "common/shortage.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/volume/kubelet_pod.h"

#define CHECK_MS 10000
#define RECLAIM_WAIT_MS (2 * SHORTAGE_LASTS_MS) /* the longest that evictions wait for deleted volumes to go */
#define FILES_TIMEOUT_MS 120000

/* Directories whose disk usage is added up. */
struct portion {
    char *uid;
    char **directories;
    size_t directory_count;
    uint64_t limit; /* 0: none; the usage only ranks the pod */
    char *over;     /* the eviction message if the limit is exceeded */
    uint64_t used;
    const char *signal; /* the limit's name in a kubelet's metrics */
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
    bool running, pressed[EVICTION_RESOURCES];
    bool images_gone; /* unused images were already removed for this disk pressure */
    uint64_t images_gone_ms;
    const struct eviction_threshold *due; /* the disk threshold that the running measurement is for */
    struct eviction_reading readings[EVICTION_RESOURCES];
    struct closing close;
};

static const char *const limit_signals[] = {"emptydirfs.limit", "ephemeralcontainerfs.limit", "ephemeralpodfs.limit"};
static const char *const resource_names[] = {"memory", "ephemeral-storage", "inodes", "pids", "memory"};

static bool is_candidate(const struct pod_worker *w)
{
    const struct pod *p = w == NULL ? NULL : pod_worker_pod(w);
    return p != NULL && !p->deleting && !eviction_spares(p) && !pod_worker_is_over(w);
}

static struct metric *evictions(const struct evictor *e, const char *signal)
{
    char *name = mem_printf("kubelet_evictions{eviction_signal=\"%s\"}", signal);
    struct metric *m = metrics_counter(e->a->metrics, name, "Pods evicted by the node.");
    mem_free(name);
    return m;
}

static void evict(struct evictor *e, const char *uid, const char *signal, const char *why, int64_t grace_ms)
{
    struct pod_worker *w = map_get(&e->a->workers, slice_str(uid));
    if (!is_candidate(w))
        return;
    log_warn(e->a->env->log, "evicting a pod", "uid=%s why=%s", uid, why);
    metric_add(evictions(e, signal), 1);
    pod_worker_end(w, "Evicted", why, grace_ms);
}

static void print_amount(uint64_t amount, enum eviction_resource r, struct buf *out)
{
    struct quantity q = {(__int128)amount * 1000000000,
                         r == EVICTION_INODES || r == EVICTION_PIDS ? QUANTITY_DECIMAL : QUANTITY_BINARY};
    if (q.format == QUANTITY_BINARY)
        q.nano -= q.nano % ((__int128)1024 * 1000000000);
    quantity_print(q, out);
}

static void evict_for(struct evictor *e, const struct eviction_threshold *t, const char *uid,
                      const struct eviction_pod *victim)
{
    const struct eviction_reading *r = &e->readings[t->resource];
    struct buf wanted = {0}, left = {0}, used = {0}, requested = {0};
    print_amount(eviction_amount(t, r->capacity), t->resource, &wanted);
    print_amount(r->available, t->resource, &left);
    print_amount(victim->used, EVICTION_MEMORY, &used); /* in bytes, also for disk usage */
    print_amount(victim->requested, EVICTION_MEMORY, &requested);
    char *why =
        mem_printf("The node was low on resource: %s. Threshold quantity: %s, available: %s. The pod was using %s, "
                   "request is %s. ",
                   resource_names[t->resource], wanted.data, left.data, used.data, requested.data);
    evict(e, uid, t->signal, why, t->soft ? e->soft_grace_ms : 0);
    mem_free(why);
    buf_release(&wanted);
    buf_release(&left);
    buf_release(&used);
    buf_release(&requested);
}

/* --- memory and process ids --- */

static void evict_by_memory(struct evictor *e, const struct eviction_threshold *t)
{
    struct usage_report all = {0};
    struct eviction_pod first = {0};
    const char *uid = NULL;
    stats_report(e->a->stats, &all);
    for (size_t i = 0; i < all.count; i++) {
        const struct usage_entry *u = &all.entries[i];
        const struct pod_worker *w =
            u->pod == NULL || u->container != NULL ? NULL : map_get(&e->a->workers, slice_str(u->uid));
        if (!is_candidate(w))
            continue;
        const struct pod *p = pod_worker_pod(w);
        const struct eviction_pod one = {json_int_at(p->tree, "spec.priority", 0), u->reading.memory_bytes,
                                         (uint64_t)pod_requests_of(p).memory_bytes};
        if (uid == NULL || eviction_goes_first(&one, &first)) {
            first = one;
            uid = u->uid;
        }
    }
    if (uid != NULL)
        evict_for(e, t, uid, &first);
    usage_report_release(&all);
}

/* --- files --- */

static void portions_free(struct evictor *e)
{
    for (size_t i = 0; i < e->count; i++) {
        mem_free(e->portions[i].uid);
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
    struct json_iterator i = json_iterate(json_at(p->tree, "spec.containers"));
    while (json_next(&i)) {
        const struct json *size = json_at(i.value, "resources.limits.ephemeral-storage");
        const char *name = json_string(json_get(i.value, "name")).data;
        if (limit_of(size) == 0 || name == NULL || !pod_worker_runs(w, name))
            continue;
        struct portion *one = add(e, p, limit_signals[1], limit_of(size),
                                  mem_printf("Container %s exceeded its local ephemeral storage limit \"%.*s\". ", name,
                                             SLICE_ARGS(json_string(size))));
        add_directory(one, agent_runtime_attempt_directory(e->a, w, name));
        add_directory(one, kubelet_pod_messages(e->a->root, p->uid, name)); /* a file counts in part for each link */
        add_directory(one, runtime_log_directory(e->a->root, p->namespace, p->name, p->uid, name));
        one->used = agent_runtime_layers(e->a, p->uid, name);
    }
}

/* The pod's limit is the sum of its containers' and sidecars' limits, or an init container's limit if that is
 * larger. */
static void add_whole(struct evictor *e, const struct pod_worker *w, bool in_any_case)
{
    const struct pod *p = pod_worker_pod(w);
    struct arena arena = {0};
    struct buf text = {0};
    const struct amounts limits = pod_amounts(&arena, json_get(p->tree, "spec"), "limits", true);
    const struct quantity *limit = amounts_get(&limits, SLICE("ephemeral-storage"));
    const uint64_t bytes = limit == NULL || limit->nano < 0 ? 0 : (uint64_t)quantity_value(*limit);
    if (bytes > 0)
        quantity_print(*limit, &text);
    arena_clear(&arena);
    if (bytes == 0 && !in_any_case)
        return;
    struct portion *all =
        add(e, p, limit_signals[2], bytes,
            bytes == 0 ? NULL
                       : mem_printf("Pod ephemeral local storage usage exceeds the total limit of containers %s. ",
                                    text.data));
    add_directory(all, mem_printf("%s/run/%s/volumes", e->a->root, p->uid));
    add_directory(all, runtime_log_directory(e->a->root, p->namespace, p->name, p->uid, ""));
    add_directory(all, kubelet_pod_messages(e->a->root, p->uid, ""));
    for (size_t i = 0; i < p->container_count; i++)
        add_directory(all, agent_runtime_attempt_directory(e->a, w, p->containers[i].name));
    all->used = agent_runtime_layers(e->a, p->uid, NULL);
    buf_release(&text);
}

static void add_pod(struct evictor *e, const struct pod_worker *w, bool whole)
{
    add_volumes(e, pod_worker_pod(w));
    add_containers(e, w);
    add_whole(e, w, whole);
}

/* Under disk pressure, evicts the pod with the largest disk usage, because few pods request storage. */
static void evict_by_files(struct evictor *e)
{
    struct eviction_pod first = {0};
    const char *uid = NULL;
    for (size_t i = 0; i < e->count; i++) {
        const struct pod_worker *w = map_get(&e->a->workers, slice_str(e->portions[i].uid));
        const bool whole =
            i + 1 == e->count || strcmp(e->portions[i].uid, e->portions[i + 1].uid) != 0; /* the pod's last portion */
        if (!whole || !is_candidate(w))
            continue;
        const struct eviction_pod one = {json_int_at(pod_worker_pod(w)->tree, "spec.priority", 0), e->portions[i].used,
                                         0};
        if (uid == NULL || eviction_goes_first(&one, &first)) {
            first = one;
            uid = e->portions[i].uid;
        }
    }
    if (uid != NULL)
        evict_for(e, e->due, uid, &first);
}

static void finish_close(struct evictor *e)
{
    portions_free(e);
    mem_free(e->self);
    closing_free(e->close, e);
}

static void on_counted(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct evictor *e = run->data;
    struct slice rest = buf_slice(&run->output);
    const bool good = status == 0 && exit->code == 0 && exit->signal == 0;
    for (size_t i = 0; good && i < e->count; i++)
        for (size_t k = 0; k < e->portions[i].directory_count; k++)
            e->portions[i].used += strtoull(slice_cut(&rest, '\n').data, NULL, 10);
    e->running = false;
    for (size_t i = 0; good && !e->close.begun && i < e->count; i++)
        if (e->portions[i].limit > 0 && e->portions[i].used > e->portions[i].limit)
            evict(e, e->portions[i].uid, e->portions[i].signal, e->portions[i].over, 0);
    if (good && !e->close.begun && e->due != NULL)
        evict_by_files(e);
    else if (!good && !e->close.begun)
        log_warn(e->a->env->log, "cannot measure the disk usage of pods", "why=%s",
                 status != 0 ? run->err.message : "timed out");
    buf_release(&run->output);
    buf_release(&run->errors);
    if (e->close.begun)
        finish_close(e);
    else
        portions_free(e);
}

/* `due` is set under disk pressure. */
static void count_files(struct evictor *e, const struct eviction_threshold *due)
{
    struct map_entry *entry;
    size_t n = 0;
    if (e->running)
        return;
    e->due = due;
    for (size_t i = 0; (entry = map_next(&e->a->workers, &i)) != NULL;)
        if (is_candidate(entry->value))
            add_pod(e, entry->value, due != NULL);
    if (e->count == 0)
        return;
    size_t directory_count = 0;
    for (size_t i = 0; i < e->count; i++)
        directory_count += e->portions[i].directory_count;
    e->argv = mem_alloc((directory_count + 3) * sizeof *e->argv);
    e->argv[n++] = e->self;
    e->argv[n++] = "measure";
    for (size_t i = 0; i < e->count; i++)
        for (size_t k = 0; k < e->portions[i].directory_count; k++)
            e->argv[n++] = e->portions[i].directories[k];
    e->argv[n] = NULL;
    e->running = true;
    e->run = (struct proc_run){.argv = e->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = FILES_TIMEOUT_MS,
                               .done = on_counted,
                               .data = e};
    proc_run(&e->a->env->proc, &e->run);
}

/* --- the periodic check --- */

static struct eviction_reading read_pod_memory(const struct evictor *e)
{
    struct usage_reading r = {0};
    if (!stats_read_pods_memory(e->a, &r))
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
}

/* Only one pod is evicted at a time. The next check sees what it has freed. */
static bool one_is_going(const struct evictor *e)
{
    struct map_entry *entry;
    for (size_t i = 0; (entry = map_next(&e->a->workers, &i)) != NULL;)
        if (pod_worker_is_being_evicted(entry->value))
            return true;
    return false;
}

/* The kept data of deleted volumes goes before a running pod does. */
static bool awaits_reclaim(const struct evictor *e, uint64_t now_ms)
{
    return now_ms - e->images_gone_ms < RECLAIM_WAIT_MS && volume_reclaim_frees_space(e->a->reclaim);
}

static void look(struct timer *timer)
{
    struct evictor *e = container_of(timer, struct evictor, timer);
    const uint64_t now_ms = clock_monotonic_ms(&e->a->env->clock);
    read_all(e);
    const struct eviction_threshold *due = eviction_check(&e->rules, e->readings, now_ms);
    bool changed = false;
    for (size_t i = 0; i < EVICTION_RESOURCES; i++) {
        const bool pressed = eviction_pressure(&e->rules, (enum eviction_resource)i, now_ms);
        changed |= pressed != e->pressed[i];
        e->pressed[i] = pressed;
    }
    if (changed && e->a->report != NULL)
        report_changed(e->a->report);
    const bool files = due != NULL && (due->resource == EVICTION_DISK || due->resource == EVICTION_INODES);
    if (files && !e->images_gone) {
        agent_runtime_collect_images(e->a);
        e->images_gone_ms = now_ms;
        count_files(e, NULL);
    } else if (due != NULL && !one_is_going(e) && !(files && awaits_reclaim(e, now_ms))) {
        if (files)
            count_files(e, due);
        else
            evict_by_memory(e, due);
    } else {
        count_files(e, NULL);
    }
    e->images_gone = files;
    loop_timer_start(&e->a->env->loop, &e->timer, CHECK_MS);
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
    if (!e->running)
        finish_close(e);
    else
        proc_run_kill(&e->a->env->proc, &e->run);
}
