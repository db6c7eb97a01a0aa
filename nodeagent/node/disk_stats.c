/* Periodic measurement of pods' disk usage; see disk_stats.h. */
#include "common/base.h"
#include "nodeagent/node/disk_stats.h"

#include "common/closing.h"
#include "common/mem.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/volume/csi_messages.h"
#include "nodeagent/runtime/runtime_work.h"
#include "nodeagent/volume/kubelet_pod.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"

#include <inttypes.h>

#define PERIOD_MS 60000
#define FRESH_MS 55000 /* less than the period, so that each period measures everything */
#define REFRESH_PAUSE_MS 1000
#define HELPER_TIMEOUT_MS 50000
#define BATCH_MAX 1024 /* paths of one helper process */

struct pod_disk {
    struct disk_stats *all;
    char *uid;
    char *path;   /* for the helper; NULL: a CSI driver measures it */
    char *volume; /* for a CSI volume: the name of the PersistentVolume */
    char *labels; /* for a PVC's metrics; NULL: not a PVC */
    enum disk_kind kind;
    bool busy;
    uint64_t seen, due_ms; /* seen: the latest refresh that found it */
    struct usage_filesystem usage;
    struct grpc_query *query;
    char *source;         /* for a PVC that is not a CSI volume: its path or server */
    struct proc_run *run; /* its own helper, because its file system may hang */
    const char *argv[HOST_GUARD_ARGUMENTS + 4];
};

struct disk_stats {
    struct nodeagent *agent;
    char *self;
    struct map disks; /* by key_of */
    uint64_t refreshes, refreshed_ms;
    struct timer timer;
    struct pod_disk **batch;     /* what the helper is measuring; NULL: no helper runs */
    size_t batch_count, queries; /* queries: PVCs that are being measured */
    const char **argv;
    struct proc_run run;
    struct deferred finish;
    struct closing close;
};

static uint64_t now_ms(const struct disk_stats *s) { return clock_monotonic_ms(&s->agent->env->clock); }

static char *key_of(const char *uid, enum disk_kind kind, const char *name)
{
    return mem_printf("%s/%d/%s", uid, kind, name);
}

static struct pod_disk *disk_find(const struct disk_stats *s, const char *uid, enum disk_kind kind, const char *name)
{
    SCOPED_TEXT char *key = key_of(uid, kind, name);
    return map_get(&s->disks, slice_str(key));
}

static void disk_free(struct pod_disk *d)
{
    mem_free(d->uid);
    mem_free(d->path);
    mem_free(d->volume);
    mem_free(d->labels);
    mem_free(d->query);
    mem_free(d->source);
    mem_free(d->run);
    mem_free(d);
}

/* --- volumes and containers to measure --- */

/* Marks the disk as present. Returns it if it is new, for the caller to describe; else NULL. */
static struct pod_disk *disk_see(struct disk_stats *s, const struct pod *p, enum disk_kind kind, const char *name)
{
    SCOPED_TEXT char *key = key_of(p->uid, kind, name);
    struct pod_disk *d = map_get(&s->disks, slice_str(key)), *made = NULL;
    if (d == NULL) {
        made = d = NEW(struct pod_disk);
        d->all = s;
        d->kind = kind;
        d->uid = mem_strdup(p->uid);
        (void)map_put(&s->disks, slice_str(key), d);
    }
    d->seen = s->refreshes;
    return made;
}

/* A volume that only an ephemeral container uses is known to be a disk only later, so the path is always renewed. */
static void claim_locate(struct pod_disk *d, const struct pod *p, const struct pod_volume *real, struct arena *arena)
{
    const struct volumes v = {
        .pod = p, .pod_directory = arena_printf(arena, "%s/run/%s", d->all->agent->root, p->uid), .arena = arena};
    const bool has_mount = real->kind == POD_VOLUME_NFS || volumes_is_disk(&v, real);
    mem_free(d->path);
    mem_free(d->source);
    d->path = mem_strdup(has_mount ? kubelet_pod_volume(&v, real) : real->path);
    d->source = mem_strdup(real->path);
}

static void see_claim(struct disk_stats *s, const struct pod_worker *w, const struct pod_volume *v)
{
    const struct pod *p = pod_worker_pod(w);
    struct arena arena = {0};
    struct pod_volume real;
    if (pod_worker_data(w) != NULL && volume_claim_resolve(p, v, pod_worker_data(w), &arena, &real, NULL) == 0 &&
        (real.kind == POD_VOLUME_CSI || !real.is_block)) {
        const bool is_new = disk_see(s, p, DISK_VOLUME, v->name) != NULL;
        struct pod_disk *d = disk_find(s, p->uid, DISK_VOLUME, v->name);
        if (is_new) {
            d->labels = mem_printf("namespace=\"%s\",persistentvolumeclaim=\"%s\"", p->namespace, v->claim);
            d->volume = real.kind == POD_VOLUME_CSI ? mem_strdup(real.spec_name) : NULL;
        }
        if (real.kind != POD_VOLUME_CSI && !d->busy && now_ms(s) >= d->due_ms)
            claim_locate(d, p, &real, &arena);
    }
    arena_clear(&arena);
}

/* A restarted container has a new writable layer. */
static void see_rootfs(struct disk_stats *s, const struct pod_worker *w, const char *container)
{
    (void)disk_see(s, pod_worker_pod(w), DISK_ROOTFS, container); /* it is described below in any case */
    struct pod_disk *d = disk_find(s, pod_worker_uid(w), DISK_ROOTFS, container);
    char *path = agent_runtime_attempt_directory(s->agent, w, container);
    if (d->busy || (d->path != NULL && strcmp(d->path, path) == 0)) {
        mem_free(path);
        return;
    }
    mem_free(d->path);
    d->path = path;
    d->due_ms = 0;
    d->usage.at_ms = 0;
}

static void see_pod(struct disk_stats *s, const struct pod_worker *w)
{
    const struct pod *p = pod_worker_pod(w);
    const char *root = s->agent->root;
    struct pod_disk *d;
    bool has_mounted = false; /* also between restarts: a full volume is often why no container runs */
    for (size_t i = 0; p != NULL && i < p->container_count; i++) {
        const char *name = p->containers[i].name;
        has_mounted |= pod_worker_has_sandbox(w) && pod_worker_started_ms(w, name) > 0;
        if (!pod_worker_runs(w, name))
            continue;
        see_rootfs(s, w, name);
        if ((d = disk_see(s, p, DISK_LOGS, name)) != NULL)
            d->path = runtime_log_directory(root, p->namespace, p->name, p->uid, name);
    }
    for (size_t i = 0; has_mounted && i < p->volume_count; i++) {
        const struct pod_volume *v = &p->volumes[i];
        if (v->kind == POD_VOLUME_CLAIM)
            see_claim(s, w, v);
        else if (v->kind == POD_VOLUME_EMPTY_DIR && !v->in_memory && (d = disk_see(s, p, DISK_VOLUME, v->name)) != NULL)
            d->path = mem_printf("%s/run/%s/volumes/%s", root, p->uid, v->name);
    }
}

/* --- measuring --- */

static void measured(struct pod_disk *d, bool known)
{
    d->usage.at_ms = known ? clock_wall_ms(&d->all->agent->env->clock) : 0;
    d->due_ms = now_ms(d->all) + FRESH_MS;
}

static void check_closed(struct disk_stats *s)
{
    if (s->close.begun && s->batch == NULL && s->queries == 0)
        loop_defer(&s->agent->env->loop, &s->finish);
}

static uint64_t amount(const struct json *usage, const char *name)
{
    return (uint64_t)MAX(json_int_at(usage, name, 0), (int64_t)0);
}

static void driver_responded(struct grpc_query *query, int status, const struct err *why)
{
    struct pod_disk *d = query->data;
    struct usage_filesystem *u = &d->usage;
    struct json_iterator i = json_iterate(status == 0 ? json_get(query->response, "usage") : NULL);
    *u = (struct usage_filesystem){0};
    while (json_next(&i)) {
        const int64_t unit = json_int_at(i.value, "unit", 0);
        if (unit == CSI_BYTES || unit == CSI_INODES)
            *(unit == CSI_BYTES ? &u->bytes : &u->inodes) =
                (struct usage_amounts){amount(i.value, "total"), amount(i.value, "available"), amount(i.value, "used")};
    }
    if (status != 0 && status != ERR_CANCELED)
        log_warn(d->all->agent->env->log, "cannot get the usage of a volume", "volume=%s why=\"%s\"", d->volume,
                 why->message);
    measured(d, u->bytes.total > 0);
    d->busy = false;
    d->all->queries--;
    check_closed(d->all);
}

static void query_driver(struct pod_disk *d)
{
    if (d->query == NULL)
        d->query = NEW(struct grpc_query);
    *d->query = (struct grpc_query){.done = driver_responded, .data = d};
    d->busy = csi_query_stats(d->all->agent->csi, d->query, d->uid, d->volume);
    d->all->queries += d->busy;
}

static void claim_measured(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct pod_disk *d = run->data;
    struct slice rest = buf_slice(&run->output);
    if ((status < 0 || exit->signal != 0) && !d->all->close.begun)
        log_warn(d->all->agent->env->log, "cannot measure a directory", "path=%s", d->path);
    measured(d, rest.size > 0 && usage_read_filesystem(slice_cut(&rest, '\n'), &d->usage));

    buf_release(&run->output);
    buf_release(&run->errors);
    d->busy = false;
    d->all->queries--;
    check_closed(d->all);
}

/* A PVC's directory has no quota, so its whole file system counts. */
static void measure_claim(struct pod_disk *d)
{
    const char *argv[] = {"measure", "--filesystem", d->path, NULL};
    memcpy(d->argv + host_guard_arguments(d->all->agent->root, d->source, d->argv), argv, sizeof argv);
    if (d->run == NULL)
        d->run = NEW(struct proc_run);

    *d->run = (struct proc_run){.argv = d->argv,
                                .stdout_fd = -1,
                                .stderr_fd = -1,
                                .timeout_ms = HELPER_TIMEOUT_MS,
                                .done = claim_measured,
                                .data = d};
    d->busy = true;
    d->all->queries++;
    proc_run(&d->all->agent->env->proc, d->run);
}

/* If the helper was killed, the disk that blocked it is left alone for ten minutes. Those after it stay due. */
static void helper_exited(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct disk_stats *s = run->data;
    struct slice rest = buf_slice(&run->output);
    bool cut = false;
    (void)status, (void)exit; /* the output shows what was measured */
    for (size_t i = 0; i < s->batch_count; i++) {
        struct pod_disk *d = s->batch[i];
        d->busy = false;
        if (cut || s->close.begun)
            continue;
        const struct slice line = slice_cut(&rest, '\n');
        cut = rest.data == NULL;
        measured(d, !cut && usage_read_filesystem(line, &d->usage));
        if (cut) {
            log_warn(s->agent->env->log, "cannot measure a directory", "path=%s", d->path);
            d->due_ms += 10 * (uint64_t)PERIOD_MS;
        }
    }
    buf_release(&run->output);
    buf_release(&run->errors);
    mem_free(s->batch);
    mem_free((void *)s->argv);
    s->batch = NULL;
    check_closed(s);
}

/* Takes `batch`. */
static void start_helper(struct disk_stats *s, struct pod_disk **batch, size_t count)
{
    size_t n = 0;
    s->batch = batch;
    s->batch_count = count;
    s->argv = mem_alloc((2 * count + 3) * sizeof *s->argv);
    s->argv[n++] = s->self;
    s->argv[n++] = "measure";
    for (size_t i = 0; i < count; i++) {
        batch[i]->busy = true;
        s->argv[n++] = "--tree";
        s->argv[n++] = batch[i]->path;
    }
    s->argv[n] = NULL;
    s->run = (struct proc_run){.argv = s->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = HELPER_TIMEOUT_MS,
                               .done = helper_exited,
                               .data = s};
    proc_run(&s->agent->env->proc, &s->run);
}

void disk_stats_refresh(struct disk_stats *s)
{
    struct map_entry *e;
    size_t count = 0;
    if (s->refreshes > 0 && now_ms(s) < s->refreshed_ms + REFRESH_PAUSE_MS)
        return;
    s->refreshes++;
    s->refreshed_ms = now_ms(s);
    for (size_t i = 0; (e = map_next(&s->agent->workers, &i)) != NULL;)
        see_pod(s, e->value);
    struct pod_disk **batch = mem_alloc(BATCH_MAX * sizeof(struct pod_disk *));
    for (size_t i = 0; (e = map_next(&s->disks, &i)) != NULL;) {
        struct pod_disk *d = e->value;
        if (!d->busy && d->seen != s->refreshes)
            disk_free(map_remove(&s->disks, map_key(e)));
        else if (d->busy || now_ms(s) < d->due_ms)
            continue;
        else if (d->path == NULL)
            query_driver(d);
        else if (d->source != NULL)
            measure_claim(d);
        else if (count < BATCH_MAX)
            batch[count++] = d;
    }
    if (count > 0 && s->batch == NULL)
        start_helper(s, batch, count);
    else
        mem_free(batch);
}

static void on_timer(struct timer *t)
{
    struct disk_stats *s = container_of(t, struct disk_stats, timer);
    disk_stats_refresh(s);
    loop_timer_start(&s->agent->env->loop, t, PERIOD_MS);
}

/* --- results --- */

struct usage_filesystem disk_stats_get(const struct disk_stats *s, const char *uid, enum disk_kind kind,
                                       const char *name)
{
    const struct pod_disk *d = disk_find(s, uid, kind, name);
    struct usage_filesystem u = d == NULL ? (struct usage_filesystem){0} : d->usage;
    if (kind == DISK_ROOTFS) /* a CRI runtime measures its layers on a schedule of its own */
        u.bytes.used += agent_runtime_layers(s->agent, uid, name).bytes;
    return u;
}

void disk_stats_print_claims(const struct disk_stats *s, struct buf *out)
{
    static const char *const families[][2] = {
        {"capacity_bytes", "Capacity of the volume"}, {"available_bytes", "Bytes available in the volume"},
        {"used_bytes", "Bytes used in the volume"},   {"inodes", "Maximum number of inodes in the volume"},
        {"inodes_free", "Free inodes of the volume"}, {"inodes_used", "Used inodes of the volume"}};
    SCOPED(map_release) struct map claims = {0}; /* several pods may use one PVC */
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&s->disks, &i)) != NULL;) {
        struct pod_disk *d = e->value;
        if (d->labels != NULL && d->usage.at_ms != 0 && d->seen == s->refreshes)
            (void)map_put(&claims, slice_str(d->labels), &d->usage);
    }
    for (size_t f = 0; claims.size > 0 && f < ARRAY_LEN(families); f++) {
        const char *name = families[f][0];
        buf_printf(out, "# HELP kubelet_volume_stats_%s %s\n# TYPE kubelet_volume_stats_%s gauge\n", name,
                   families[f][1], name);
        for (size_t i = 0; (e = map_next(&claims, &i)) != NULL;) {
            const struct usage_filesystem *u = e->value;
            const uint64_t values[] = {u->bytes.total,  u->bytes.free,  u->bytes.used,
                                       u->inodes.total, u->inodes.free, u->inodes.used};
            buf_printf(out, "kubelet_volume_stats_%s{%s} %" PRIu64 "\n", name, e->key, values[f]);
        }
    }
}

/* --- life cycle --- */

static void finish(struct deferred *deferred)
{
    struct disk_stats *s = container_of(deferred, struct disk_stats, finish);
    MAP_RELEASE_WITH(&s->disks, disk_free);
    mem_free(s->self);
    closing_free(s->close, s);
}

struct disk_stats *disk_stats_new(struct nodeagent *a, const char *self)
{
    struct disk_stats *s = NEW(struct disk_stats);
    s->agent = a;
    s->self = mem_strdup(self);
    deferred_init(&s->finish, finish);
    timer_init(&s->timer, on_timer);
    loop_timer_start(&a->env->loop, &s->timer, PERIOD_MS);
    return s;
}

void disk_stats_close(struct disk_stats *s, void (*closed)(void *arg), void *arg)
{
    struct map_entry *e;
    closing_begin(&s->close, closed, arg);
    loop_timer_stop(&s->agent->env->loop, &s->timer);
    if (s->batch != NULL)
        proc_run_kill(&s->agent->env->proc, &s->run);
    for (size_t i = 0; (e = map_next(&s->disks, &i)) != NULL;) {
        const struct pod_disk *d = e->value;
        if (d->busy && d->path == NULL)
            grpc_query_cancel(d->query);
        else if (d->busy && d->source != NULL)
            proc_run_kill(&s->agent->env->proc, d->run);
    }
    check_closed(s);
}
