/* Removes the directories of deleted local-path volumes, one at a time; see volume_reclaim.h.
 *
 *   RESTING ──(a volume is deleted)──▶ REMOVING ──(removed)──▶ RELEASING the finalizer ──▶ RESTING
 *      │                                  └──(failed, or it was the data of a volume that is long gone)──▶ RESTING
 *      └──(its data is kept, deleted_volumes.h)──▶ RELEASING
 *
 * A failed volume is retried later, and does not block the others. */
#include "common/base.h"
#include "nodeagent/node/volume_reclaim.h"

#include "common/closing.h"
#include "common/kube/archive_api.h"
#include "common/kube/client/informer.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/transition.h"
#include "nodeagent/host/host.h"
#include "nodeagent/volume/deleted_volumes.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"

#define SWEEP_MS 10000           /* while deleted volumes are kept */
#define REMOVE_TIMEOUT_MS 600000 /* the next attempt continues the removal */

enum reclaim_state { RECLAIM_RESTING, RECLAIM_REMOVING, RECLAIM_RELEASING };

struct volume_reclaim {
    struct env *env;
    struct kube_client *client;
    struct events *events;
    char *self, *made, *directory_of_all, *directory_of_deleted;
    struct informer *volumes; /* those with a directory on this node; NULL: closed */
    enum reclaim_state state;
    struct map failed;                      /* names of volumes that wait for the retry timer */
    char *name, *uid, *version, *directory; /* describe the current volume; `uid` NULL: it is gone */
    struct proc_run run;
    const char *argv[5];
    struct kube_call call;
    struct timer timer, sweep;
    struct deferred deferred;
    struct closing close;
};

/* --- pure --- */

/* A provisioned path ends with the volume's name, and that name ends with the PVC's UID. No other path may be
 * removed. A volume whose data can be kept may have come back for another claim, so `uid` is NULL for it. */
static bool is_made_for_claim(const char *path, const char *name, const char *uid)
{
    size_t path_size = strlen(path), name_size = strlen(name);
    return strncmp(name, "pvc-", 4) == 0 && (uid == NULL || (*uid != '\0' && strcmp(name + 4, uid) == 0)) &&
           path[0] == '/' && path_size > name_size + 1 && path[path_size - name_size - 1] == '/' &&
           strcmp(path + path_size - name_size, name) == 0 && pod_path_descends(path + 1);
}

const char *volume_reclaim_directory(const struct json *volume)
{
    const struct json *meta = json_get(volume, "metadata"), *spec = json_get(volume, "spec");
    const struct json *holders = json_get(meta, "finalizers");
    const char *path = json_string_at(spec, json_get(spec, "local") != NULL ? "local.path" : "hostPath.path").data;
    const char *name = json_string_at(meta, "name").data;
    const char *uid = json_string_at(spec, "claimRef.uid").data;
    bool is_free = json_get(meta, "deletionTimestamp") != NULL && json_size(holders) == 1 &&
                   slice_is(json_string(json_element(holders, 0)), LOCAL_PATH_PROVISIONER);
    bool is_ours =
        slice_is(json_string(json_get(json_get(meta, "annotations"), VOLUME_PROVISIONED_BY)), LOCAL_PATH_PROVISIONER) &&
        slice_is(json_string_at(spec, "persistentVolumeReclaimPolicy"), "Delete");
    const bool may_be_restored = json_get(json_get(meta, "annotations"), KEEP_DELETED_ANNOTATION) != NULL;
    return is_free && is_ours && path != NULL && name != NULL && (uid != NULL || may_be_restored) &&
                   is_made_for_claim(path, name, may_be_restored ? NULL : uid)
               ? path
               : NULL;
}

/* --- one volume --- */

static void forget(struct volume_reclaim *r)
{
    mem_free(r->name);
    mem_free(r->uid);
    mem_free(r->version);
    mem_free(r->directory);
    r->name = r->uid = r->version = r->directory = NULL;
}

static void rest(struct volume_reclaim *r)
{
    forget(r);
    TRANSITION(r->state, FROM(RECLAIM_REMOVING, RECLAIM_RELEASING), RECLAIM_RESTING);
    if (!r->close.begun)
        loop_defer(&r->env->loop, &r->deferred);
}

static void failed(struct volume_reclaim *r, const char *why)
{
    struct events_subject s = {"PersistentVolume", "", r->name, r->uid, NULL};
    log_warn(r->env->log, "cannot remove the directory of a volume; retrying later", "folder=%s why=%s", r->directory,
             why);
    if (r->uid != NULL)
        events_post(r->events, &s, true, "VolumeFailedDelete", "%s was not removed: %s", r->directory, why);
    (void)map_put(&r->failed, slice_str(r->name), r);
    if (!timer_armed(&r->timer))
        loop_timer_start(&r->env->loop, &r->timer, VOLUME_RECLAIM_RETRY_MS);
}

static void reclaim_free(struct volume_reclaim *r)
{
    forget(r);
    map_release(&r->failed);
    mem_free(r->self);
    mem_free(r->made);
    mem_free(r->directory_of_all);
    mem_free(r->directory_of_deleted);
    mem_free(r);
}

static void on_volumes_closed(void *arg)
{
    struct volume_reclaim *r = arg;
    const struct closing closing = r->close;
    r->volumes = NULL;
    if (r->state != RECLAIM_REMOVING) /* otherwise on_removed does it */
        reclaim_free(r);
    closing_end(closing);
}

static void on_released(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct volume_reclaim *r = call->data;
    (void)body;
    if (status < 0 && status != ERR_NOT_FOUND && status != ERR_CANCELED)
        failed(r, why->message);
    rest(r);
    if (r->close.begun)
        informer_close(r->volumes, on_volumes_closed, r);
}

/* Removes the finalizer, on condition of the resourceVersion, so that a finalizer that was added meanwhile is kept. */
static void release_finalizer(struct volume_reclaim *r)
{
    char *path = kube_path("/api/v1/persistentvolumes/%s", r->name);
    char *body = mem_printf("{\"metadata\":{\"uid\":\"%s\",\"resourceVersion\":\"%s\",\"finalizers\":null}}", r->uid,
                            r->version);
    TRANSITION(r->state, FROM(RECLAIM_RESTING, RECLAIM_REMOVING), RECLAIM_RELEASING);
    r->call = (struct kube_call){.done = on_released, .data = r};
    kube_patch(r->client, &r->call, path, KUBE_PATCH_MERGE, slice_str(body));
    mem_free(path);
    mem_free(body);
}

/* See VOLUMES_MADE. A leftover marker is harmless, because no other volume gets the name. */
static void unmark(const struct volume_reclaim *r, const char *name)
{
    char *mark = mem_printf("%s/%s", r->made, name);
    (void)host_remove_tree(mark, NULL);
    mem_free(mark);
}

static void on_removed(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct volume_reclaim *r = run->data;
    bool removed = status == 0 && exit->code == 0 && exit->signal == 0;
    if (!removed && !r->close.begun) {
        struct slice rest = buf_slice(&run->errors), line = slice_cut(&rest, '\n');
        char *why = status < 0       ? mem_strdup(run->err.message)
                    : line.size == 0 ? mem_strdup("timed out")
                                     : mem_slice_dup(line);
        failed(r, why);
        mem_free(why);
    }
    buf_release(&run->output);
    buf_release(&run->errors);
    if (r->close.begun && r->volumes == NULL) {
        reclaim_free(r);
    } else if (r->close.begun) {
        TRANSITION(r->state, FROM(RECLAIM_REMOVING), RECLAIM_RESTING);
    } else if (removed && r->uid != NULL) {
        unmark(r, r->name);
        release_finalizer(r);
    } else {
        rest(r);
    }
}

static bool is_below(const char *path, const char *root, const char *name)
{
    size_t size = strlen(root);
    return strncmp(path, root, size) == 0 && path[size] == '/' && strcmp(path + size + 1, name) == 0;
}

/* A helper process removes the directory, which may hold any number of files. */
static void remove_begin(struct volume_reclaim *r, const char *parent)
{
    log_info(r->env->log, "removing the directory of a deleted volume", "folder=%s", r->directory);
    TRANSITION(r->state, FROM(RECLAIM_RESTING), RECLAIM_REMOVING);
    r->argv[0] = r->self;
    r->argv[1] = "reclaim";
    r->argv[2] = parent;
    r->argv[3] = r->name;
    r->run = (struct proc_run){.argv = r->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = REMOVE_TIMEOUT_MS,
                               .done = on_removed,
                               .data = r};
    proc_run(&r->env->proc, &r->run);
}

static void reclaim_begin(struct volume_reclaim *r, const struct object *volume, const char *directory, int64_t keep_s)
{
    struct err why;
    r->name = mem_slice_dup(volume->name);
    r->uid = mem_strdup(volume->uid);
    r->version = mem_strdup(volume->resource_version);
    r->directory = mem_strdup(directory);
    const int rv = !is_below(directory, r->directory_of_all, r->name)
                       ? err_set(&why, ERR_INVALID, "the path is outside this node's --volumes-folder")
                   : keep_s > 0 ? deleted_volume_keep(r->directory_of_all, r->name,
                                                      clock_wall_ms(&r->env->clock) / 1000 + keep_s, &why)
                                : 0;
    if (rv != 0) {
        failed(r, why.message);
        forget(r);
    } else if (keep_s > 0) {
        log_info(r->env->log, "keeping the data of a deleted volume", "volume=%s seconds=%lld", r->name,
                 (long long)keep_s);
        release_finalizer(r);
    } else {
        remove_begin(r, r->directory_of_all);
    }
}

/* --- kept data --- */

static bool volume_exists(void *arg, const char *name)
{
    const struct object *volume = informer_get(((const struct volume_reclaim *)arg)->volumes, slice_str(name));
    return volume != NULL && !volume->deleting;
}

static void sweep(struct volume_reclaim *r)
{
    struct deleted_volumes found = {0};
    const bool is_synced = informer_synced(r->volumes);
    if (is_synced)
        deleted_volumes_sweep(r->directory_of_all, clock_wall_ms(&r->env->clock) / 1000, r->env->log, volume_exists, r,
                              &found);
    if (!is_synced || found.count > 0)
        loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
    if (found.doomed[0] == '\0' || map_get(&r->failed, slice_str(found.doomed)) != NULL)
        return;
    /* Data that goes early keeps its marker. A volume that an undo brings back then gets no empty directory. */
    if (found.has_expired)
        unmark(r, strchr(found.doomed, '-') + 1);
    r->name = mem_strdup(found.doomed);
    r->directory = mem_printf("%s/%s", r->directory_of_deleted, r->name);
    remove_begin(r, r->directory_of_deleted);
}

static void on_sweep(struct timer *t)
{
    struct volume_reclaim *r = container_of(t, struct volume_reclaim, sweep);
    loop_defer(&r->env->loop, &r->deferred);
}

/* --- choosing the next volume --- */

static void look(struct deferred *d)
{
    struct volume_reclaim *r = container_of(d, struct volume_reclaim, deferred);
    struct map_entry *e;
    for (size_t i = 0; r->state == RECLAIM_RESTING && (e = map_next(informer_objects(r->volumes), &i)) != NULL;) {
        const struct object *volume = e->value;
        if (!volume->deleting || map_get(&r->failed, volume->name) != NULL)
            continue;
        struct json_doc *doc = json_doc_new();
        const struct json *tree = object_tree(volume, doc);
        const char *directory = volume_reclaim_directory(tree);
        if (directory != NULL)
            reclaim_begin(r, volume, directory, volume_keep_deleted_s(tree));
        json_doc_free(doc);
    }
    if (r->state == RECLAIM_RESTING)
        sweep(r);
}

static void on_changed(void *arg, struct object *old, struct object *new)
{
    struct volume_reclaim *r = arg;
    if (new != NULL && (new->deleting || old == NULL || strcmp(old->uid, new->uid) != 0) &&
        r->state == RECLAIM_RESTING && !r->close.begun)
        loop_defer(&r->env->loop, &r->deferred);
}

static void on_timer(struct timer *t)
{
    struct volume_reclaim *r = container_of(t, struct volume_reclaim, timer);
    map_release(&r->failed);
    r->failed = (struct map){0};
    loop_defer(&r->env->loop, &r->deferred);
}

/* --- life cycle --- */

struct volume_reclaim *volume_reclaim_new(const struct volume_reclaim_options *o)
{
    struct volume_reclaim *r = NEW(struct volume_reclaim);
    r->env = o->env;
    r->client = o->client;
    r->events = o->events;
    r->self = mem_strdup(o->self);
    r->made = mem_printf("%s/" VOLUMES_MADE, o->root);
    r->directory_of_all = mem_strdup(o->directory);
    r->directory_of_deleted = mem_printf("%s/" DELETED_VOLUMES, o->directory);
    timer_init(&r->timer, on_timer);
    timer_init(&r->sweep, on_sweep);
    loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
    deferred_init(&r->deferred, look);
    char *selector = mem_printf("spec.nodeName=%s", o->node);
    struct informer_options volumes = {.path = "/api/v1/persistentvolumes",
                                       .field_selector = selector,
                                       .newest = true,
                                       .changed = on_changed,
                                       .arg = r};
    r->volumes = informer_new(r->client, &volumes);
    mem_free(selector);
    return r;
}

void volume_reclaim_close(struct volume_reclaim *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->env->loop, &r->timer);
    loop_timer_stop(&r->env->loop, &r->sweep);
    loop_undefer(&r->env->loop, &r->deferred);
    if (r->state == RECLAIM_RELEASING)
        kube_cancel(r->client, &r->call);
    else
        informer_close(r->volumes, on_volumes_closed, r);
}
