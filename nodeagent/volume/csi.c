/* Runs the calls of csi.h as tasks. A task visits the pod's volumes in order, and runs a table of steps for each.
 * Every step is one request to the API, the driver or a helper process. Only one task at a time works on a volume.
 *
 *   next volume ──▶ wait while another task has it ──▶ step ──▶ step … ──▶ next volume … ──▶ finished
 *                                                       └── failed ─────────▲
 *
 * The record of a volume's last pod stays as "released" until a background task has unstaged the volume. */
#include "common/base.h"
#include "nodeagent/volume/csi_parts.h"

#include "common/backoff.h"
#include "common/kube/attachment.h"
#include "common/kube/client/informer.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "nodeagent/volume/csi_node.h"
#include "nodeagent/host/host.h"
#include "nodeagent/volume/claim_resize.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"
#include "nodeagent/volume/volume_metrics.h"

#define STATS_TIMEOUT_MS 30000
#define RELEASE_RETRY_FIRST_MS 500 /* doubling, as in a kubelet */
#define RELEASE_RETRY_MAX_MS 120000
#define ABSENCES_MAX 8 /* about five seconds during a shutdown, for a driver that is restarting */

/* Work in the background. It names its record, because the same pod may mount and release the volume again. */
struct csi_release {
    struct csi *csi;
    struct list link;
    char *uid, *volume;   /* to unstage; `volume` is NULL for csi_suspend */
    struct csi_call call; /* `impl` is set while its task runs */
    struct timer retry;
    unsigned delay_ms;
    unsigned absences; /* attempts in a row that have failed only for lack of a driver */
};

static void go_on(struct csi_task *t);
static void release_start(struct csi *s, const char *uid, const char *volume);

/* --- completion --- */

static void task_wake(struct csi_task *t) { loop_defer(&t->csi->env->loop, &t->deferred); }

/* Another task may have waited for this volume. */
static void volume_leave(struct csi_task *t)
{
    t->has_volume = false;
    json_doc_free(t->doc);
    t->doc = NULL;
    arena_clear(&t->arena);
    LIST_FOR_EACH(at, &t->csi->tasks)
    {
        struct csi_task *other = container_of(at, struct csi_task, link);
        if (other->waits_for == CSI_FOR_VOLUME)
            task_wake(other);
    }
}

static void end(struct csi_task *t, int status)
{
    t->over = true;
    t->status = status;
    t->waits_for = CSI_FOR_NOTHING;
    task_wake(t);
}

static void volume_observe(const struct csi_task *t, int status)
{
    const char *operation = t->steps == csi_unstage_steps   ? "unmount_device"
                            : t->steps == csi_unmount_steps ? "volume_unmount"
                                                            : "volume_mount";
    if (t->has_volume && !t->canceled)
        volume_metrics_observe(t->csi->metrics, VOLUME_PLUGIN_CSI, operation, status,
                               clock_monotonic_ns(&t->csi->env->clock) - t->began_ns);
}

void csi_step_failed(struct csi_task *t, const struct err *why)
{
    const bool is_driver_down = t->v.driver == NULL || (t->waits_for == CSI_FOR_DRIVER && why->code == ERR_CONNECT);
    t->call->has_other_failure |= !is_driver_down;
    t->why = *why;
    if (t->has_volume)
        (void)err_wrap(&t->why, why->code, "%s failed for volume \"%s\" : driver %s",
                       t->record == NULL               ? "MountVolume.SetUp"
                       : t->steps == csi_unstage_steps ? "UnmountDevice"
                                                       : "UnmountVolume.TearDown",
                       t->volume.volume, t->volume.driver);
    volume_observe(t, why->code);
    end(t, why->code);
    t->over = t->steps == csi_unstage_steps || t->canceled; /* otherwise the next volume follows */
}

static void task_finish(struct csi_task *t)
{
    struct csi_call *call = t->call;
    struct err why = t->why;
    int status = t->status;
    if (t->has_volume)
        volume_leave(t);
    list_remove(&t->link);
    json_doc_free(t->doc);
    arena_clear(&t->arena);
    mem_free(t);
    call->impl = NULL;
    call->done(call, status, status == 0 ? NULL : &why);
}

/* The current step has finished. */
void csi_step_done(struct csi_task *t)
{
    t->waits_for = CSI_FOR_NOTHING;
    t->step++;
    go_on(t);
}

/* --- one volume after the other --- */

/* Deletes the record of a volume that the driver has unpublished. */
static int record_drop(struct csi_task *t, struct csi_record *record, struct err *reterr)
{
    struct csi_records *records = &t->csi->records;
    bool was_last = csi_records_users(records, t->volume.driver, t->volume.handle, NULL) == 1;
    int rv = was_last && t->v.staging != NULL
                 ? csi_records_unstaged(records, t->volume.driver, t->volume.handle, reterr)
                 : 0;
    if (rv == 0)
        rv = csi_records_remove(records, record, reterr);
    if (rv == 0 && was_last && t->csi->changed != NULL)
        t->csi->changed(t->csi->arg);
    return rv;
}

struct csi_record *csi_volume_record(const struct csi_task *t)
{
    return csi_records_find(&t->csi->records, t->volume.uid, t->volume.volume);
}

void csi_volume_forget(struct csi_task *t)
{
    struct csi_record *r = csi_volume_record(t);
    if (r != NULL)
        (void)record_drop(t, r, NULL); /* a record that stays only causes calls that change nothing */
}

/* Finds the pod's next CSI volume from *index on. volumes_prepare reports volumes that cannot be resolved. */
static bool volume_find(const struct pod *p, const struct pod_data *fetched, struct arena *arena, size_t *index,
                        struct pod_volume *ret)
{
    const struct volumes v = {.pod = p, .fetched = fetched, .arena = arena};
    for (; *index < p->volume_count; (*index)++)
        if (volumes_is_used(&p->volumes[*index]) && volumes_resolve(&v, &p->volumes[*index], ret, NULL) == 0 &&
            ret->kind == POD_VOLUME_CSI)
            return true;
    return false;
}

/* A claim that the pod names twice is published once. */
static bool is_claim_written(const struct pod *p, const char *claim)
{
    for (const struct pod_volume *v = p->volumes; v < p->volumes + p->volume_count; v++)
        if (v->kind == POD_VOLUME_CLAIM && strcmp(v->claim, claim) == 0 && volumes_is_used(v) && !v->read_only)
            return true;
    return false;
}

static bool volume_describe(struct csi_task *t)
{
    const struct pod *p = t->call->pod;
    struct pod_volume real;
    char hash[TLS_SHA256_TEXT];
    if (!volume_find(p, t->call->fetched, &t->arena, &t->next_volume, &real))
        return false;
    const struct pod_volume *own = &p->volumes[t->next_volume];
    bool ephemeral = own->kind == POD_VOLUME_CSI;
    const struct pod_ref *claim = ephemeral ? NULL : pod_data_find(t->call->fetched, POD_REF_CLAIM, own->claim);
    struct slice driver = json_string_at(real.spec, "csi.driver"),
                 handle = json_string_at(real.spec, "csi.volumeHandle");
    tls_sha256_text(slice_str(arena_printf(&t->arena, "%s%s", p->uid, real.name)), hash);
    t->volume = (struct csi_record){
        .uid = (char *)p->uid,
        .volume = (char *)real.spec_name,
        .driver = arena_strdup(&t->arena, driver),
        .handle = ephemeral ? arena_printf(&t->arena, "csi-%s", hash) : arena_strdup(&t->arena, handle),
        .attachment = attachment_name(&t->arena, driver, handle, slice_str(t->csi->node)),
        .ephemeral = ephemeral,
    };
    t->claim = claim == NULL ? NULL : claim->tree;
    t->is_exclusive = !ephemeral && volume_claim_is_exclusive(t->call->fetched, own->claim);
    t->v = (struct csi_volume){.spec = real.spec};
    t->v.read_only = ephemeral ? real.read_only : !is_claim_written(p, own->claim);
    return true;
}

static bool may_require_republish(const struct csi *s, const char *driver)
{
    if (s->objects == NULL || !informer_synced(s->objects))
        return true;

    struct object *o = informer_get(s->objects, slice_str(driver));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return o != NULL && json_bool_at(object_tree(o, d), "spec.requiresRepublish", false);
}

/* NULL: the volume needs nothing, so its pod waits neither for the driver nor for other pods. */
static const struct csi_step *steps_of(const struct csi_task *t, const struct csi_record *r)
{
    if (t->steps == csi_mount_steps || t->call->pod->volumes[t->next_volume].is_new)
        return r != NULL && r->publication == CSI_READY ? NULL : csi_mount_steps;
    if (r != NULL && r->publication == CSI_PUBLISHED && !r->is_confirmed)
        return csi_remount_steps;
    return csi_needs_expansion(t) || may_require_republish(t->csi, t->volume.driver) ? csi_refresh_steps : NULL;
}

static bool pick_to_mount(struct csi_task *t)
{
    for (; volume_describe(t); t->next_volume++) {
        struct csi_record *r = csi_volume_record(t);
        if (r != NULL && r->size_bytes == 0)
            r->size_bytes = claim_resize_bytes(t->claim);

        t->volume_steps = steps_of(t, r);
        if (t->volume_steps != NULL)
            return true;
    }
    return false;
}

static struct csi_record *next_to_unpublish(const struct csi *s, const char *uid, uint64_t task_id, bool with_inline)
{
    LIST_FOR_EACH(at, (struct list *)&s->records.all)
    {
        struct csi_record *r = container_of(at, struct csi_record, link);
        if (strcmp(r->uid, uid) == 0 && !r->released && r->visited_by < task_id && (with_inline || !r->ephemeral))
            return r;
    }
    return NULL;
}

static bool pick_to_unmount(struct csi_task *t)
{
    const struct csi_release *u = t->release;
    const bool unstages = t->steps == csi_unstage_steps;
    const char *uid = u != NULL ? u->uid : t->call->pod->uid;
    t->record = u != NULL && unstages ? csi_records_find(&t->csi->records, uid, u->volume)
                                      : next_to_unpublish(t->csi, uid, t->id, u == NULL);
    if (t->record == NULL || t->record->released != unstages)
        return false;

    t->volume_steps = t->steps;
    t->volume = *t->record;
    t->v = (struct csi_volume){0};
    return true;
}

static bool is_taken(const struct csi_task *t)
{
    LIST_FOR_EACH(at, &t->csi->tasks)
    {
        const struct csi_task *other = container_of(at, struct csi_task, link);
        if (other != t && other->has_volume && strcmp(other->volume.driver, t->volume.driver) == 0 &&
            strcmp(other->volume.handle, t->volume.handle) == 0)
            return true;
    }
    return false;
}

/* Another pod is trying to stage the volume. If it gives up, the released record still has to be unstaged. */
static bool is_wanted_again(const struct csi_task *t)
{
    bool staged;
    return csi_records_users(&t->csi->records, t->volume.driver, t->volume.handle, &staged) > 1 && !staged;
}

static void volume_begin(struct csi_task *t)
{
    arena_clear(&t->arena);
    t->waits_for = CSI_FOR_NOTHING;
    if (!(t->steps == csi_unmount_steps || t->steps == csi_unstage_steps ? pick_to_unmount(t) : pick_to_mount(t))) {
        end(t, t->status);
        return;
    }
    if (is_taken(t)) {
        t->waits_for = CSI_FOR_VOLUME;
        return;
    }
    if (t->steps == csi_unstage_steps && is_wanted_again(t)) {
        end(t, err_set(&t->why, ERR_BUSY, "another pod is staging the volume"));
        return;
    }
    if (t->record != NULL)
        t->record->visited_by = t->id;
    t->has_volume = true;
    t->began_ns = clock_monotonic_ns(&t->csi->env->clock);
    t->doc = json_doc_new();
    t->step = t->tokens = 0;
    t->polls = 0;
    memset(t->objects, 0, sizeof t->objects);
    t->v.pod = t->call->pod;
    t->v.handle = t->volume.handle;
    t->v.ephemeral = t->volume.ephemeral;
    go_on(t);
}

static void volume_done(struct csi_task *t)
{
    struct err err;
    if (t->steps == csi_unmount_steps && csi_needs_unstaging(t)) {
        t->record->released = true;
        t->record->staged = false; /* after a failed NodeUnstageVolume, that is not known */
        release_start(t->csi, t->record->uid, t->record->volume);
    } else if (t->volume_steps == csi_mount_steps) {
        struct csi_record *r = csi_volume_record(t);
        r->publication = CSI_READY;
        r->size_bytes = MAX(r->size_bytes, claim_resize_bytes(t->claim));
    } else if (t->record != NULL && record_drop(t, t->record, &err) < 0) {
        csi_step_failed(t, &err);
        return;
    }
    volume_observe(t, 0);
    t->next_volume++;
    volume_leave(t);
    volume_begin(t);
}

void csi_volume_locate(struct csi_task *t)
{
    const struct csi_record *r = &t->volume;
    const char *directory = t->csi->records.directory;
    struct arena *arena = &t->arena;

    t->v.target = csi_records_follow(arena, csi_records_target(arena, directory, r->uid, r->volume));
    t->v.staging = csi_driver_can(t->v.driver, CSI_STAGES) && !r->ephemeral
                       ? csi_records_follow(arena, csi_records_staging(arena, directory, r->driver, r->handle))
                       : NULL;
}

/* A driver may register or disappear between two steps. */
static void go_on(struct csi_task *t)
{
    struct err err;
    if (t->canceled) {
        err = t->why;
        csi_step_failed(t, &err);
        return;
    }
    t->v.driver = csi_drivers_find(t->csi->drivers, slice_str(t->volume.driver));
    if (t->v.driver == NULL) {
        (void)err_set(&err, ERR_UNAVAILABLE,
                      "the driver is not registered on this node: its pod is not running, or is still starting");
        csi_step_failed(t, &err);
        return;
    }
    csi_volume_locate(t);
    t->v.object = t->objects[CSI_OBJECT_DRIVER];
    t->v.attachment = t->objects[CSI_OBJECT_ATTACHMENT];
    if (t->v.object != NULL && !csi_needs_attachment(t))
        t->volume.attachment = "";
    bool is_known = t->record == NULL && t->step > 0; /* the first step of mounting gets the CSIDriver */
    if (is_known && csi_check_mode(&t->v, &err) < 0) {
        csi_step_failed(t, &err);
        return;
    }

    const struct csi_step *steps = t->volume_steps;
    while (steps[t->step].begin != NULL && !steps[t->step].wanted(t))
        t->step++;
    if (steps[t->step].begin != NULL)
        steps[t->step].begin(t);
    else
        volume_done(t);
}

/* --- calls --- */

static void on_turn(struct deferred *d)
{
    struct csi_task *t = container_of(d, struct csi_task, deferred);
    if (!t->over && t->has_volume) { /* that volume has failed */
        t->next_volume++;
        volume_leave(t);
    }
    if (t->over)
        task_finish(t);
    else
        volume_begin(t);
}

static void task_new(struct csi *s, struct csi_call *c, const struct csi_step *steps, const struct csi_release *u)
{
    struct csi_task *t = NEW(struct csi_task);
    t->id = ++s->last_task_id;
    t->release = u;
    t->csi = s;
    t->call = c;
    t->steps = steps;
    c->impl = t;
    deferred_init(&t->deferred, on_turn);
    timer_init(&t->timer, csi_on_timer);
    list_push_back(&s->tasks, &t->link);
    task_wake(t);
}

void csi_mount(struct csi *s, struct csi_call *c) { task_new(s, c, csi_mount_steps, NULL); }
void csi_refresh(struct csi *s, struct csi_call *c) { task_new(s, c, csi_refresh_steps, NULL); }
void csi_unmount(struct csi *s, struct csi_call *c) { task_new(s, c, csi_unmount_steps, NULL); }

static void mark_canceled(struct csi_task *t)
{
    t->canceled = true;
    (void)err_set(&t->why, ERR_CANCELED, "the operation was canceled");
}

void csi_cancel(struct csi_call *c)
{
    struct csi_task *t = c->impl;
    if (t != NULL && t->steps == csi_mount_steps && t->waits_for == CSI_FOR_DRIVER)
        mark_canceled(t);
    else
        csi_abort(c);
}

void csi_abort(struct csi_call *c)
{
    struct csi_task *t = c->impl;
    if (t == NULL || t->over || t->aborted)
        return;

    t->aborted = true;
    mark_canceled(t);
    switch (t->waits_for) {
    case CSI_FOR_API: kube_cancel(t->csi->client, &t->kube); break;
    case CSI_FOR_DRIVER: grpc_query_cancel(&t->query); break;
    case CSI_FOR_HELPER: proc_run_kill(&t->csi->env->proc, &t->run); break;
    default: loop_timer_stop(&t->csi->env->loop, &t->timer); end(t, ERR_CANCELED);
    }
}

bool csi_wanted(const struct pod *p, const struct pod_data *fetched)
{
    struct arena arena = {0};
    struct pod_volume real;
    size_t index = 0;
    bool found = volume_find(p, fetched, &arena, &index, &real);
    arena_clear(&arena);
    return found;
}

bool csi_holds(const struct csi *s, const char *uid) { return csi_records_of(&s->records, uid) != NULL; }

const char *csi_next_holder(const struct csi *s, size_t *index)
{
    size_t at = 0;
    LIST_FOR_EACH(link, (struct list *)&s->records.all)
    if (!container_of(link, struct csi_record, link)->released && at++ == *index) {
        (*index)++;
        return container_of(link, struct csi_record, link)->uid;
    }
    return NULL;
}

struct json *csi_in_use(const struct csi *s, struct json_doc *d)
{
    struct json *list = json_new_array(d), *seen = json_new_object(d);
    struct arena arena = {0};
    LIST_FOR_EACH(at, (struct list *)&s->records.all)
    {
        const struct csi_record *r = container_of(at, struct csi_record, link);
        const char *name = attachment_volume(&arena, slice_str(r->driver), slice_str(r->handle));
        if (*r->attachment == '\0' || json_get(seen, name) != NULL)
            continue;
        json_set_bool(d, seen, name, true);
        json_append(list, json_new_str(d, name));
    }
    arena_clear(&arena);
    return list;
}

/* --- releases in the background --- */

static void close_if_idle(struct csi *s);

static void release_free(struct csi_release *u)
{
    loop_timer_stop(&u->csi->env->loop, &u->retry);
    list_remove(&u->link);
    mem_free(u->uid);
    mem_free(u->volume);
    mem_free(u);
}

static void on_released(struct csi_call *call, int status, const struct err *why)
{
    struct csi_release *u = call->data;
    struct csi *s = u->csi;
    if (status == 0 || s->close.begun) {
        release_free(u);
        close_if_idle(s);
        return;
    }
    u->absences = call->has_other_failure ? 0 : u->absences + 1;
    log_warn(s->env->log, "cannot release a volume; retrying later", "uid=%s why=%s", u->uid, why->message);
    loop_timer_start(&s->env->loop, &u->retry, u->delay_ms);
    u->delay_ms = backoff_next_ms(u->delay_ms, 0, RELEASE_RETRY_MAX_MS);
}

static void release_try(struct timer *t)
{
    struct csi_release *u = container_of(t, struct csi_release, retry);
    u->call = (struct csi_call){.done = on_released, .data = u};
    task_new(u->csi, &u->call, u->volume != NULL ? csi_unstage_steps : csi_unmount_steps, u);
}

static void release_start(struct csi *s, const char *uid, const char *volume)
{
    struct csi_release *u = NEW(struct csi_release);
    *u = (struct csi_release){
        .csi = s, .uid = mem_strdup(uid), .volume = mem_strdup(volume), .delay_ms = RELEASE_RETRY_FIRST_MS};
    timer_init(&u->retry, release_try);
    list_push_back(&s->releases, &u->link);
    release_try(&u->retry);
}

void csi_suspend(struct csi *s, const char *uid)
{
    LIST_FOR_EACH(at, &s->releases)
    {
        const struct csi_release *u = container_of(at, struct csi_release, link);
        if (u->volume == NULL && strcmp(u->uid, uid) == 0)
            return;
    }
    if (next_to_unpublish(s, uid, UINT64_MAX, false) != NULL)
        release_start(s, uid, NULL);
}

bool csi_hurry(struct csi *s)
{
    const uint64_t soon_ms = clock_monotonic_ms(&s->env->clock) + 2 * RELEASE_RETRY_FIRST_MS;
    bool is_worth_waiting = false;
    LIST_FOR_EACH(at, &s->releases)
    {
        struct csi_release *u = container_of(at, struct csi_release, link);
        if (timer_armed(&u->retry) && u->retry.deadline_ms > soon_ms)
            loop_timer_start(&s->env->loop, &u->retry, RELEASE_RETRY_FIRST_MS);
        is_worth_waiting |= u->absences < ABSENCES_MAX;
    }
    return is_worth_waiting;
}

/* --- life cycle --- */

static void on_drivers_changed(void *arg)
{
    struct csi *s = arg;
    if (!s->close.begun)
        csi_node_changed(s->publisher);
}

static uint64_t update_period_ms(void *arg, const char *driver)
{
    struct csi *s = arg;
    if (s->close.begun)
        return 0;
    if (s->objects == NULL)
        s->objects = informer_new(s->client, &(struct informer_options){.path = "/apis/storage.k8s.io/v1/csidrivers"});
    struct object *o = informer_get(s->objects, slice_str(driver));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const int64_t seconds =
        o == NULL ? 0 : json_int_at(object_tree(o, d), "spec.nodeAllocatableUpdatePeriodSeconds", 0);
    return (uint64_t)MIN(MAX(seconds, 0), (int64_t)INT32_MAX) * 1000;
}

static struct json *node_object(void *arg, struct json_doc *d)
{
    const struct csi *s = arg;
    return s->node_object(s->arg, d);
}

static void on_odd_record(void *arg, const char *path)
{
    log_warn(((struct csi *)arg)->env->log, "cannot read the record of a mounted volume; the volume stays mounted",
             "file=%s", path);
}

struct csi *csi_new(const struct csi_options *o)
{
    struct csi *s = NEW(struct csi);
    struct csi_drivers_options drivers = {.env = o->env,
                                          .registry = o->registry,
                                          .changed = on_drivers_changed,
                                          .update_period_ms = update_period_ms,
                                          .node_object = node_object,
                                          .arg = s};
    s->env = o->env;
    s->client = o->client;
    s->node = mem_strdup(o->node);
    s->root = mem_strdup(o->root);
    s->changed = o->changed;
    s->node_object = o->node_object;
    s->metrics = o->metrics;
    s->arg = o->arg;
    list_init(&s->tasks);
    list_init(&s->releases);
    csi_records_init(&s->records, o->directory, on_odd_record, s);
    s->drivers = csi_drivers_new(&drivers);
    s->publisher = csi_node_new(s->env, s->client, s->node, s->drivers);
    return s;
}

static void on_drivers_closed(void *arg)
{
    struct csi *s = arg;
    csi_records_release(&s->records);
    mem_free(s->node);
    mem_free(s->root);
    closing_free(s->close, s);
}

static void on_objects_closed(void *arg)
{
    struct csi *s = arg;
    csi_drivers_close(s->drivers, on_drivers_closed, s);
}

static void on_publisher_closed(void *arg)
{
    struct csi *s = arg;
    if (s->objects != NULL)
        informer_close(s->objects, on_objects_closed, s);
    else
        on_objects_closed(s);
}

static void close_if_idle(struct csi *s)
{
    if (!s->close.begun || !list_empty(&s->releases))
        return;
    ASSERT(list_empty(&s->tasks));
    csi_node_close(s->publisher, on_publisher_closed, s);
}

void csi_close(struct csi *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    LIST_FOR_EACH(at, &s->releases)
    {
        struct csi_release *u = container_of(at, struct csi_release, link);
        if (u->call.impl != NULL)
            csi_abort(&u->call);
        else
            release_free(u);
    }
    close_if_idle(s);
}

bool csi_query_stats(struct csi *s, struct grpc_query *query, const char *uid, const char *volume)
{
    LIST_FOR_EACH(node, &s->records.all)
    {
        const struct csi_record *r = container_of(node, struct csi_record, link);
        if (strcmp(r->uid, uid) != 0 || strcmp(r->volume, volume) != 0)
            continue;
        const struct csi_driver *driver = csi_drivers_find(s->drivers, slice_str(r->driver));
        if (driver == NULL || !csi_driver_can(driver, CSI_HAS_STATS))
            return false;
        struct arena arena = {0};
        struct json_doc *d = json_doc_new();
        struct json *request = json_new_object(d);
        json_set_str(d, request, "volume_id", r->handle);
        json_set_str(d, request, "volume_path",
                     csi_records_follow(&arena, csi_records_target(&arena, s->records.directory, uid, volume)));
        grpc_query_start(s->env, query, driver->socket, &csi_volume_stats, request, STATS_TIMEOUT_MS);
        json_doc_free(d);
        arena_clear(&arena);
        return true;
    }
    return false;
}
