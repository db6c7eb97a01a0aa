/* Removes the directories of deleted local-path volumes, one at a time; see volume_reclaim.h.
 *
 *   RESTING ──(a volume is deleted)──▶ CONFIRMING ──▶ HELPING: remove or keep its data ──▶ RELEASING the finalizer
 *      ├──(kept data is due, deleted_volumes.h)──▶ CONFIRMING ──▶ HELPING: doom it
 *      ├──(an undo has restored a volume)──▶ REPORTING whether it has its data
 *      └──▶ HELPING: create or survey the directory, measure kept data, or continue its removal
 *
 * Only helper processes touch the volumes' directory, because it may be on a file server.
 * Each state can return to RESTING. The cache may be stale, so only a fresh read of the volume decides a removal.
 * A failed volume is retried later, and does not block the others. */
#include "common/base.h"
#include "nodeagent/node/volume_reclaim.h"

#include "common/closing.h"
#include "common/decimal.h"
#include "common/kube/archive_api.h"
#include "common/kube/client/informer.h"
#include "common/kube/early_removals.h"
#include "common/kube/host_names.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/text_file.h"
#include "common/transition.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/volume/deleted_volumes.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"

#define SWEEP_MS 10000           /* while deleted volumes are kept */
#define REMOVE_TIMEOUT_MS 600000 /* the next attempt continues the removal */
#define REQUEST_TIMEOUT_MS 120000

enum reclaim_state { RECLAIM_RESTING, RECLAIM_CONFIRMING, RECLAIM_HELPING, RECLAIM_RELEASING, RECLAIM_REPORTING };

struct volume_reclaim {
    struct env *env;
    struct kube_client *client;
    struct events *events;
    char *node, *root, *made, *removals, *directory_of_all, *directory_of_deleted, *volumes_id;
    struct informer *volumes; /* those with a directory on this node; NULL: closed */
    enum reclaim_state state;
    struct map failed;                      /* names of volumes that wait for the retry timer */
    struct map restored;                    /* names of volumes whose data is to be looked for */
    char *name, *uid, *version, *directory; /* describe the current volume; `uid` NULL: it is gone */
    struct deleted_volumes kept;
    struct deleted_step step; /* from the last sweep */
    char *unrecorded;         /* an early removal whose record did not fit on the disk yet, or NULL */
    void (*helped)(struct volume_reclaim *r, struct slice output);
    struct proc_run run;
    const char *argv[HOST_GUARD_ARGUMENTS + 4];
    struct buf request;  /* the helper's input */
    bool has_changed;    /* since the survey began, in a way that may outdate it */
    bool is_volume_gone; /* the PersistentVolume of the entry that is being doomed is gone */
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
                   !slice_is(json_string_at(volume, "status.phase"), "Bound") &&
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

/* A volume that is being deleted may have got the policy Retain after its directory was moved. */
static bool wants_data(const struct json *volume)
{
    return volume != NULL && (json_at(volume, "metadata.deletionTimestamp") == NULL ||
                              !slice_is(json_string_at(volume, "spec.persistentVolumeReclaimPolicy"), "Delete"));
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
    TRANSITION(r->state, FROM(RECLAIM_CONFIRMING, RECLAIM_HELPING, RECLAIM_RELEASING, RECLAIM_REPORTING),
               RECLAIM_RESTING);
    if (!r->close.begun)
        loop_defer(&r->env->loop, &r->deferred);
}

static void retry_later(struct volume_reclaim *r)
{
    if (!timer_armed(&r->timer))
        loop_timer_start(&r->env->loop, &r->timer, VOLUME_RECLAIM_RETRY_MS);
}

static void postpone(struct volume_reclaim *r)
{
    (void)map_put(&r->failed, slice_str(r->name), r);
    retry_later(r);
}

static void failed(struct volume_reclaim *r, const char *why)
{
    if (r->name == NULL) {
        log_warn(r->env->log, "cannot access the directory of local-path volumes; retrying later", "folder=%s why=%s",
                 r->directory_of_all, why);
        r->step = (struct deleted_step){.action = DELETED_KEEP};
        return;
    }

    struct events_subject s = {"PersistentVolume", "", r->name, r->uid, NULL};
    log_warn(r->env->log, "cannot remove the directory of a volume; retrying later", "folder=%s why=%s", r->directory,
             why);
    if (r->uid != NULL)
        events_post(r->events, &s, true, "VolumeFailedDelete", "%s was not removed: %s", r->directory, why);
    postpone(r);
}

static void reclaim_free(struct volume_reclaim *r)
{
    forget(r);
    map_release(&r->failed);
    deleted_volumes_release(&r->kept);
    map_release(&r->restored);
    mem_free(r->volumes_id);
    mem_free(r->node);
    mem_free(r->removals);
    mem_free(r->unrecorded);
    mem_free(r->root);
    buf_release(&r->request);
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
    if (r->state != RECLAIM_HELPING) /* otherwise on_helper_exited does it */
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
    SCOPED_TEXT char *path = kube_path("/api/v1/persistentvolumes/%s", r->name);
    SCOPED_TEXT char *body = mem_printf(
        "{\"metadata\":{\"uid\":\"%s\",\"resourceVersion\":\"%s\",\"finalizers\":null}}", r->uid, r->version);
    TRANSITION(r->state, FROM(RECLAIM_HELPING), RECLAIM_RELEASING);
    r->call = (struct kube_call){.done = on_released, .data = r};
    kube_patch(r->client, &r->call, path, KUBE_PATCH_MERGE, slice_str(body));
}

/* See VOLUMES_MADE. A leftover marker is harmless, because no other volume gets the name. */
static void unmark(const struct volume_reclaim *r, const char *name)
{
    SCOPED_TEXT char *mark = mem_printf("%s/%s", r->made, name);
    (void)host_remove_tree(mark, NULL);
}

static void on_helper_exited(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct volume_reclaim *r = run->data;
    SCOPED(buf_release) struct buf output = run->output;
    const bool succeeded = status == 0 && exit->code == 0 && exit->signal == 0;
    if (!succeeded && !r->close.begun) {
        struct slice rest = buf_slice(&run->errors), line = slice_cut(&rest, '\n');
        SCOPED_TEXT char *why = status < 0       ? mem_strdup(run->err.message)
                                : line.size == 0 ? mem_strdup("timed out")
                                                 : mem_slice_dup(line);
        failed(r, why);
    }
    buf_release(&run->errors);
    buf_release(&r->request);
    if (r->close.begun && r->volumes == NULL) {
        reclaim_free(r);
    } else if (r->close.begun) {
        TRANSITION(r->state, FROM(RECLAIM_HELPING), RECLAIM_RESTING);
    } else if (succeeded) {
        r->helped(r, buf_slice(&output));
    } else if (r->name == NULL) {
        TRANSITION(r->state, FROM(RECLAIM_HELPING), RECLAIM_RESTING);
        loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
    } else {
        rest(r);
    }
}

static bool is_below(const char *path, const char *root, const char *name)
{
    size_t size = strlen(root);
    return strncmp(path, root, size) == 0 && path[size] == '/' && strcmp(path + size + 1, name) == 0;
}

static void helper_begin(struct volume_reclaim *r, const char *const arguments[3],
                         void (*helped)(struct volume_reclaim *r, struct slice output))
{
    TRANSITION(r->state, FROM(RECLAIM_RESTING, RECLAIM_CONFIRMING), RECLAIM_HELPING);
    r->helped = helped;
    memcpy(r->argv + host_guard_arguments(r->root, r->directory_of_all, r->argv), arguments, 3 * sizeof *arguments);
    r->run = (struct proc_run){.argv = r->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .input = r->request.size > 0 ? buf_slice(&r->request) : (struct slice){0},
                               .timeout_ms = r->request.size > 0 ? REQUEST_TIMEOUT_MS : REMOVE_TIMEOUT_MS,
                               .done = on_helper_exited,
                               .data = r};
    proc_run(&r->env->proc, &r->run);
}

static void request_begin(struct volume_reclaim *r, const struct json *request,
                          void (*helped)(struct volume_reclaim *r, struct slice output))
{
    json_print(request, &r->request);
    helper_begin(r, (const char *[]){"volumes", r->directory_of_all, NULL}, helped);
}

/* Also logs the moves that it reports. NULL, after `failed`: it is not JSON. */
static const struct json *response_read(struct volume_reclaim *r, struct slice output, struct json_doc *d)
{
    struct json *response = NULL;
    struct err why;
    if (json_parse(d, output, &response, &why) < 0) {
        failed(r, why.message);
        return NULL;
    }

    for (struct json_iterator at = json_iterate(json_get(response, "returned")); json_next(&at);)
        log_info(r->env->log, "a deleted volume has its data again", "volume=%.*s", SLICE_ARGS(at.key));
    for (struct json_iterator at = json_iterate(json_get(response, "errors")); json_next(&at);)
        log_warn(r->env->log, "cannot give a deleted volume its data back; retrying later", "volume=%.*s why=\"%s\"",
                 SLICE_ARGS(at.key), json_string(at.value).data);
    return response;
}

static void on_kept(struct volume_reclaim *r, UNUSED struct slice output) { release_finalizer(r); }

static void on_removed(struct volume_reclaim *r, struct slice output)
{
    (void)output;
    if (r->uid == NULL) {
        rest(r);
        return;
    }
    unmark(r, r->name);
    release_finalizer(r);
}

static void remove_begin(struct volume_reclaim *r, const char *parent)
{
    log_info(r->env->log, "removing the directory of a deleted volume", "folder=%s", r->directory);
    helper_begin(r, (const char *[]){"reclaim", parent, r->name}, on_removed);
}

/* `volume` is from a fresh read; NULL: it is gone. */
static int reclaim_volume(struct volume_reclaim *r, const struct json *volume, struct err *reterr)
{
    const char *directory = volume_reclaim_directory(volume);
    if (directory == NULL || !slice_is(json_string_at(volume, "metadata.uid"), r->uid))
        return err_set(reterr, ERR_CONFLICT, "its PersistentVolume has changed");
    if (!is_below(directory, r->directory_of_all, r->name))
        return err_set(reterr, ERR_INVALID, "the path is outside this node's --volumes-folder");

    r->version = mem_slice_dup(json_string_at(volume, "metadata.resourceVersion"));
    const int64_t keep_s = volume_keep_deleted_s(volume);
    if (keep_s == 0) {
        remove_begin(r, r->directory_of_all);
        return 0;
    }

    log_info(r->env->log, "keeping the data of a deleted volume", "volume=%s seconds=%lld", r->name, (long long)keep_s);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    request_begin(r, deleted_volume_keep(&r->kept, r->name, keep_s, d), on_kept);
    return 0;
}

/* --- kept data --- */

static bool is_wanted(const struct object *volume)
{
    if (!volume->deleting)
        return true;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    return wants_data(object_tree(volume, d));
}

static bool has_failed(void *arg, const char *entry)
{
    return map_get(&((const struct volume_reclaim *)arg)->failed, slice_str(entry)) != NULL;
}

/* On a full disk this fails until the data is gone, so each sweep tries again. */
static void record_early_removal(struct volume_reclaim *r)
{
    SCOPED(buf_release) struct buf content = {0};
    (void)text_file_read(r->removals, &content, NULL); /* missing before the first removal */
    early_removals_add(&content, clock_wall_ms(&r->env->clock) / 1000, r->unrecorded);
    if (host_replace_file(r->removals, buf_slice(&content), 0644, FILE_WRITE_SOON, NULL) == 0) {
        mem_free(r->unrecorded);
        r->unrecorded = NULL;
    }
}

/* The next sweep removes the data. If it goes early, it keeps its marker: a volume that an undo brings back then gets
 * no empty directory. */
static void on_doomed(struct volume_reclaim *r, struct slice output)
{
    const char *name = deleted_volume_name(r->name);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *response = response_read(r, output, d);
    const bool is_doomed = response != NULL && !json_bool_at(response, "needed", false);

    if (!is_doomed) {
        postpone(r);
    } else if (r->step.action == DELETED_EARLY) {
        log_warn(r->env->log, "the disk is short of space, so the data of a deleted volume is removed early",
                 "volume=%s", name);
        mem_free(r->unrecorded);
        r->unrecorded = mem_printf(EARLY_REMOVAL_OF_VOLUME "%s, because the disk was nearly full", name);
    } else if (r->is_volume_gone) {
        unmark(r, name);
    }
    rest(r);
}

static void doom_begin(struct volume_reclaim *r, const struct json *volume, struct json_doc *d)
{
    r->is_volume_gone = volume == NULL;
    request_begin(r, deleted_volume_doom(&r->kept, r->name, wants_data(volume), d), on_doomed);
}

/* The helper prints "CAPACITY AVAILABLE USED INODES INODES_FREE INODES_USED". */
static void on_measured(struct volume_reclaim *r, struct slice output)
{
    struct slice line = slice_cut(&output, '\n');
    int64_t numbers[6];
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        numbers[i] = decimal_parse(slice_cut(&line, ' '), INT64_MAX);

    if (numbers[2] < 0 || numbers[5] < 0)
        failed(r, "it cannot be measured");
    else
        deleted_volumes_measured(&r->kept, r->name, (struct deleted_size){(uint64_t)numbers[2], (uint64_t)numbers[5]});
    rest(r);
}

/* --- restored volumes --- */

static bool awaits_data(const struct json *volume)
{
    return volume_kept_data(volume).size > 0 && !slice_is(volume_kept_data(volume), KEPT_DATA_FOUND) &&
           json_at(volume, "metadata.deletionTimestamp") == NULL;
}

static void note_restored(struct volume_reclaim *r, const struct object *volume)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (awaits_data(object_tree(volume, d)))
        (void)map_put(&r->restored, volume->name, r);
}

/* A volume that no pod has used has neither a directory nor a marker, and has lost nothing. */
static bool has_data(const struct volume_reclaim *r, const struct json *volume, const struct json *survey)
{
    const char *name = json_string_at(volume, "metadata.name").data;
    const struct slice id = json_string(json_get(json_at(volume, "metadata.annotations"), HOST_VOLUMES_ID_ANNOTATION));
    struct arena a = {0};
    struct host_stat st;
    const bool exists = json_get(json_get(survey, "absent"), name) == NULL;
    const bool is_unmarked = host_stat(arena_printf(&a, "%s/%s", r->made, name), &st) == ERR_NOT_FOUND;

    arena_clear(&a);
    return exists || (is_unmarked && (id.size == 0 || slice_is(id, r->volumes_id)));
}

static void on_reported(struct kube_call *call, int status, UNUSED struct slice body, const struct err *why)
{
    struct volume_reclaim *r = call->data;
    if (status < 0 && status != ERR_CANCELED)
        log_warn(r->env->log, "cannot report on the data of a restored volume; retrying later", "volume=%s why=%s",
                 r->name, why->message);

    rest(r);
    if (r->close.begun)
        informer_close(r->volumes, on_volumes_closed, r);
}

/* It is repeated until the volume shows that its data is found, because a disk may be mounted later. */
static void report_data(struct volume_reclaim *r, const struct json *volume, const struct json *survey)
{
    const char *result = has_data(r, volume, survey) ? KEPT_DATA_FOUND : KEPT_DATA_MISSING;
    retry_later(r);
    if (slice_is(volume_kept_data(volume), result))
        return;

    r->name = mem_slice_dup(json_string_at(volume, "metadata.name"));
    SCOPED_TEXT char *path = kube_path("/api/v1/persistentvolumes/%s", r->name);
    SCOPED_TEXT char *body =
        mem_printf("{\"metadata\":{\"uid\":\"%s\",\"annotations\":{\"" KEPT_DATA_ANNOTATION "\":\"%s\"}}}",
                   json_string_at(volume, "metadata.uid").data, result);
    TRANSITION(r->state, FROM(RECLAIM_RESTING), RECLAIM_REPORTING);
    r->call = (struct kube_call){.done = on_reported, .data = r};
    kube_patch(r->client, &r->call, path, KUBE_PATCH_MERGE, slice_str(body));
}

/* The survey has moved the kept data back. True: a report has begun. */
static bool report_next(struct volume_reclaim *r, const struct json *survey)
{
    while (r->state == RECLAIM_RESTING && r->restored.size > 0) {
        const struct slice name = slice_str(map_next(&r->restored, &(size_t){0})->key);
        const struct object *volume = informer_get(r->volumes, name);
        (void)map_remove(&r->restored, name);

        SCOPED_DOC struct json_doc *d = json_doc_new();
        const struct json *tree = volume == NULL ? NULL : object_tree(volume, d);
        if (awaits_data(tree))
            report_data(r, tree, survey);
    }
    return r->state == RECLAIM_REPORTING;
}

/* --- the fresh read --- */

static int act_on_list(struct volume_reclaim *r, struct slice body, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    int rv = json_parse(d, body, &list, reterr);
    if (rv == 0 && json_type(json_get(list, "items")) != JSON_ARRAY)
        rv = err_set(reterr, ERR_FORMAT, "the API server's response is not a list");

    const struct json *volume = json_element(json_get(list, "items"), 0);
    if (rv == 0 && r->uid != NULL)
        rv = reclaim_volume(r, volume, reterr);
    else if (rv == 0)
        doom_begin(r, volume, d);
    return rv;
}

static void on_confirmed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct volume_reclaim *r = call->data;
    struct err err;
    if (r->close.begun) {
        rest(r);
        informer_close(r->volumes, on_volumes_closed, r);
        return;
    }

    const int rv = status < 0 ? err_set(&err, status, "%s", why->message) : act_on_list(r, body, &err);
    if (rv == 0)
        return;
    if (rv != ERR_CONFLICT)
        failed(r, err.message);
    else if (informer_get(r->volumes, slice_str(r->name)) != NULL) /* the cache may be behind */
        postpone(r);
    rest(r);
}

/* A node may GET only the volumes of its pods, so it lists this one by its name. */
static void confirm_begin(struct volume_reclaim *r, const char *name)
{
    SCOPED_TEXT char *path =
        kube_path("/api/v1/persistentvolumes?fieldSelector=spec.nodeName%%3D%s,metadata.name%%3D%s", r->node, name);
    TRANSITION(r->state, FROM(RECLAIM_RESTING), RECLAIM_CONFIRMING);
    r->call = (struct kube_call){.done = on_confirmed, .data = r};
    kube_get(r->client, &r->call, path);
}

/* --- choosing the next volume --- */

static void reclaim_begin(struct volume_reclaim *r, const struct object *volume, const char *directory)
{
    r->name = mem_slice_dup(volume->name);
    r->uid = mem_strdup(volume->uid);
    r->directory = mem_strdup(directory);
    confirm_begin(r, r->name);
}

static void step_begin(struct volume_reclaim *r)
{
    r->name = mem_strdup(r->step.entry);
    r->directory = mem_printf("%s/%s", r->directory_of_deleted, r->name);
    if (r->step.action == DELETED_MEASURE)
        helper_begin(r, (const char *[]){"measure", "--tree", r->directory}, on_measured);
    else if (r->step.action == DELETED_DOOMED)
        remove_begin(r, r->directory_of_deleted);
    else
        confirm_begin(r, deleted_volume_name(r->name));
}

static void act_on_survey(struct volume_reclaim *r, const struct json *survey)
{
    r->step = deleted_volumes_sweep(&r->kept, survey);
    if (report_next(r, survey))
        return;

    if (r->step.action == DELETED_WAIT)
        loop_timer_start(&r->env->loop, &r->sweep, SHORTAGE_CHECK_MS);
    else if (r->step.entry[0] != '\0')
        step_begin(r);
    else if (r->step.action == DELETED_KEEP || r->unrecorded != NULL)
        loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
}

static void on_surveyed(struct volume_reclaim *r, struct slice output)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *survey = response_read(r, output, d);
    TRANSITION(r->state, FROM(RECLAIM_HELPING), RECLAIM_RESTING);

    if (r->has_changed)
        loop_defer(&r->env->loop, &r->deferred);
    else if (survey == NULL)
        loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
    else
        act_on_survey(r, survey);
}

static void survey_begin(struct volume_reclaim *r)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d), *wanted = json_ensure_object(d, request, "survey");
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(informer_objects(r->volumes), &at)) != NULL;) {
        const struct object *volume = e->value;
        if (!is_wanted(volume))
            continue;
        struct json *options = json_new_object(d);
        json_set_bool(d, options, "seek", map_get(&r->restored, volume->name) != NULL);
        json_set_slice(d, wanted, volume->name, options);
    }

    r->has_changed = false;
    request_begin(r, request, on_surveyed);
}

static void sweep(struct volume_reclaim *r)
{
    if (r->unrecorded != NULL)
        record_early_removal(r);
    if (informer_synced(r->volumes))
        survey_begin(r);
    else
        loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
}

bool volume_reclaim_frees_space(const struct volume_reclaim *r) { return r->step.entry[0] != '\0'; }

static void on_sweep(struct timer *t)
{
    struct volume_reclaim *r = container_of(t, struct volume_reclaim, sweep);
    loop_defer(&r->env->loop, &r->deferred);
}

static void look(struct deferred *d)
{
    struct volume_reclaim *r = container_of(d, struct volume_reclaim, deferred);
    struct map_entry *e;
    for (size_t i = 0; r->state == RECLAIM_RESTING && (e = map_next(informer_objects(r->volumes), &i)) != NULL;) {
        const struct object *volume = e->value;
        if (!volume->deleting || map_get(&r->failed, volume->name) != NULL)
            continue;
        SCOPED_DOC struct json_doc *doc = json_doc_new();
        const struct json *tree = object_tree(volume, doc);
        const char *directory = volume_reclaim_directory(tree);
        if (directory != NULL)
            reclaim_begin(r, volume, directory);
    }
    if (r->state == RECLAIM_RESTING)
        sweep(r);
}

static void on_changed(void *arg, struct object *old, struct object *new)
{
    struct volume_reclaim *r = arg;
    if (old != NULL && new == NULL) /* an undo may bring the name back */
        (void)map_remove(&r->failed, old->name);
    if (new != NULL)
        note_restored(r, new);

    if (new != NULL && (r->restored.size > 0 || new->deleting || old == NULL || strcmp(old->uid, new->uid) != 0) &&
        !r->close.begun) {
        r->has_changed = true;
        loop_defer(&r->env->loop, &r->deferred);
    }
}

static void on_timer(struct timer *t)
{
    struct volume_reclaim *r = container_of(t, struct volume_reclaim, timer);
    map_release(&r->failed);
    r->failed = (struct map){0};

    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(informer_objects(r->volumes), &at)) != NULL;)
        note_restored(r, e->value);
    r->has_changed = true;
    loop_defer(&r->env->loop, &r->deferred);
}

/* --- life cycle --- */

static void on_created(struct volume_reclaim *r, UNUSED struct slice output) { rest(r); }

/* Only a starting agent does this. A directory that is missing later is on a disk that is not mounted. */
static void create_begin(struct volume_reclaim *r)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *request = json_new_object(d);
    json_set_bool(d, request, "create", true);
    request_begin(r, request, on_created);
}

struct volume_reclaim *volume_reclaim_new(const struct volume_reclaim_options *o)
{
    struct volume_reclaim *r = NEW(struct volume_reclaim);
    r->env = o->env;
    r->client = o->client;
    r->events = o->events;
    r->root = mem_strdup(o->root);
    r->made = mem_printf("%s/" VOLUMES_MADE, o->root);
    r->directory_of_all = mem_strdup(o->directory);
    r->directory_of_deleted = mem_printf("%s/" DELETED_VOLUMES, o->directory);
    r->volumes_id = mem_strdup(o->volumes_id);
    r->node = mem_strdup(o->node);
    r->removals = mem_printf("%s/" EARLY_REMOVALS_OF_NODE, o->root);
    r->kept = (struct deleted_volumes){.clock = &r->env->clock, .has_failed = has_failed, .arg = r};
    timer_init(&r->timer, on_timer);
    timer_init(&r->sweep, on_sweep);
    loop_timer_start(&r->env->loop, &r->sweep, SWEEP_MS);
    deferred_init(&r->deferred, look);
    SCOPED_TEXT char *selector = mem_printf("spec.nodeName=%s", o->node);
    struct informer_options volumes = {.path = "/api/v1/persistentvolumes",
                                       .field_selector = selector,
                                       .newest = true,
                                       .changed = on_changed,
                                       .arg = r};
    r->volumes = informer_new(r->client, &volumes);
    create_begin(r);
    return r;
}

void volume_reclaim_close(struct volume_reclaim *r, void (*closed)(void *arg), void *arg)
{
    closing_begin(&r->close, closed, arg);
    loop_timer_stop(&r->env->loop, &r->timer);
    loop_timer_stop(&r->env->loop, &r->sweep);
    loop_undefer(&r->env->loop, &r->deferred);
    if (r->state == RECLAIM_CONFIRMING || r->state == RECLAIM_RELEASING || r->state == RECLAIM_REPORTING)
        kube_cancel(r->client, &r->call);
    else
        informer_close(r->volumes, on_volumes_closed, r);
}
