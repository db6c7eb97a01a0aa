/* The steps that mount, refresh and unmount one CSI volume; see csi_parts.h. */
#include "common/base.h"
#include "nodeagent/volume/csi_parts.h"

#include "common/env/http.h"
#include "common/kube/attachment.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "common/kube/quantity.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/host/mountinfo.h"
#include "nodeagent/volume/claim_resize.h"
#include "nodeagent/volume/volumes.h"

#define DRIVER_TIMEOUT_MS 120000 /* the kubelet's */
#define RESPONSE_TIMEOUT_MS 5000
#define ATTACH_POLL_MS 250
#define ATTACH_POLLS_MAX 20 /* then the mount fails, and the pod's worker retries */
#define TOKEN_SECONDS 3600  /* if the CSIDriver sets no lifetime */
#define STORAGE "/apis/storage.k8s.io/v1"

/* --- API requests --- */

static void on_object(struct kube_call *call, int status, struct slice body, const struct err *why);

static void object_ask(struct csi_task *t, enum csi_object which, const char *path)
{
    t->asked = which;
    t->waits_for = CSI_FOR_API;
    t->kube = (struct kube_call){.done = on_object, .data = t};
    kube_get(t->csi->client, &t->kube, path);
}

static void fetch_driver(struct csi_task *t)
{
    object_ask(t, CSI_OBJECT_DRIVER, arena_printf(&t->arena, STORAGE "/csidrivers/%s", t->volume.driver));
}

static void fetch_attachment(struct csi_task *t)
{
    object_ask(t, CSI_OBJECT_ATTACHMENT,
               arena_printf(&t->arena, STORAGE "/volumeattachments/%s", t->volume.attachment));
}

static void fetch_node(struct csi_task *t)
{
    SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%s", t->csi->node);
    object_ask(t, CSI_OBJECT_NODE, path);
}

static const struct json *secret_ref(const struct csi_task *t, enum csi_object which)
{
    static const char *const paths[CSI_OBJECT_COUNT] = {[CSI_OBJECT_STAGE_SECRET] = "csi.nodeStageSecretRef",
                                                        [CSI_OBJECT_PUBLISH_SECRET] = "csi.nodePublishSecretRef",
                                                        [CSI_OBJECT_EXPAND_SECRET] = "csi.nodeExpandSecretRef"};
    ASSERT(paths[which] != NULL);
    return json_at(t->v.spec, paths[which]);
}

static void fetch_secret(struct csi_task *t, enum csi_object which)
{
    const struct json *ref = secret_ref(t, which);
    const struct slice namespace =
        t->v.ephemeral ? slice_str(t->call->pod->namespace) : json_string_at(ref, "namespace");
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s/secrets/%.*s", SLICE_ARGS(namespace),
                                       SLICE_ARGS(json_string_at(ref, "name")));
    object_ask(t, which, path);
}

static void fetch_stage_secret(struct csi_task *t) { fetch_secret(t, CSI_OBJECT_STAGE_SECRET); }
static void fetch_publish_secret(struct csi_task *t) { fetch_secret(t, CSI_OBJECT_PUBLISH_SECRET); }
static void fetch_expand_secret(struct csi_task *t) { fetch_secret(t, CSI_OBJECT_EXPAND_SECRET); }

/* Drivers get a Secret's values decoded, as strings. */
static const struct json *secrets_of(struct csi_task *t, enum csi_object which)
{
    struct json *all = json_new_object(t->doc);
    struct pod_ref ref = {.kind = POD_REF_SECRET, .tree = t->objects[which]};
    struct json_iterator at = json_iterate(json_get(ref.tree, "data"));
    while (json_next(&at)) {
        struct slice value;
        if (pod_data_value(&ref, at.key, &t->arena, &value))
            json_set_slice(t->doc, all, at.key, json_new_string(t->doc, value));
    }
    return all;
}

static bool is_attached(const struct csi_task *t)
{
    return json_bool_at(t->objects[CSI_OBJECT_ATTACHMENT], "status.attached", false) &&
           json_at(t->objects[CSI_OBJECT_ATTACHMENT], "metadata.deletionTimestamp") == NULL;
}

static void warn(const struct csi_task *t, const char *reason, const struct err *why)
{
    if (t->call->warn != NULL)
        (void)t->call->warn(t->call->data, reason, why); /* csi_cancel ends a task */
}

void csi_on_timer(struct timer *timer)
{
    struct csi_task *t = container_of(timer, struct csi_task, timer);
    if (t->waits_for == CSI_FOR_TIMER) {
        (t->asked == CSI_OBJECT_NODE ? fetch_node : fetch_attachment)(t);
        return;
    }

    struct err why;
    (void)err_set(&why, ERR_TIMEOUT, VOLUMES_WALK_MESSAGE, t->volume.volume);
    warn(t, VOLUMES_WALK_REASON, &why);
    loop_timer_start(&t->csi->env->loop, timer, VOLUMES_WALK_WARN_MS);
}

/* Only a driver whose limit may change can keep the scheduler from choosing this node again. */
static void attachment_check_limit(struct csi_task *t)
{
    const struct csi_driver *driver = csi_drivers_find(t->csi->drivers, slice_str(t->volume.driver));
    const bool exceeds =
        json_int_at(t->objects[CSI_OBJECT_ATTACHMENT], "status.attachError.errorCode", 0) == GRPC_RESOURCE_EXHAUSTED &&
        json_int_at(t->objects[CSI_OBJECT_DRIVER], "spec.nodeAllocatableUpdatePeriodSeconds", 0) > 0;
    t->call->exceeds_limit |= exceeds;
    if (exceeds && driver != NULL)
        csi_drivers_update_limit(driver);
}

static bool poll_again(struct csi_task *t)
{
    if (t->polls++ >= ATTACH_POLLS_MAX)
        return false;

    t->waits_for = CSI_FOR_TIMER;
    loop_timer_start(&t->csi->env->loop, &t->timer, ATTACH_POLL_MS);
    return true;
}

static void use_await(struct csi_task *t)
{
    struct err err;
    bool is_listed = false;
    const char *name = attachment_volume(&t->arena, slice_str(t->volume.driver), slice_str(t->volume.handle));
    const struct json *names = json_at(t->objects[CSI_OBJECT_NODE], "status.volumesInUse");
    for (struct json_iterator at = json_iterate(names); json_next(&at);)
        is_listed |= slice_is(json_string(at.value), name);

    if (is_listed) {
        csi_step_done(t);
    } else if (!poll_again(t)) {
        (void)err_set(&err, ERR_UNAVAILABLE, "the Node's status does not list the volume in volumesInUse yet");
        csi_step_failed(t, &err);
    }
}

/* Polls, because the controllers and the driver's attacher take some time. */
static void attachment_wait(struct csi_task *t)
{
    struct err err;
    struct slice given = json_string_at(t->objects[CSI_OBJECT_ATTACHMENT], "status.attachError.message");
    if (given.size > 0)
        (void)err_set(&err, ERR_UNAVAILABLE, "the volume cannot be attached: %.*s", SLICE_ARGS(given));
    else if (poll_again(t))
        return;
    else
        (void)err_set(&err, ERR_UNAVAILABLE, "the volume is not attached to this node yet");
    attachment_check_limit(t);
    csi_step_failed(t, &err);
}

static void on_object(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct csi_task *t = call->data;
    struct err err;
    enum csi_object which = t->asked;
    bool may_be_missing = which == CSI_OBJECT_DRIVER || which == CSI_OBJECT_ATTACHMENT;
    int rv = status == 0 ? json_parse(t->doc, body, &t->objects[which], &err) : status;
    if (status < 0)
        err = *why;
    if (rv < 0)
        t->objects[which] = NULL;
    if (rv == ERR_FORBIDDEN && which == CSI_OBJECT_ATTACHMENT)
        rv = ERR_NOT_FOUND; /* the Node authorizer allows only attachments that exist */
    if (t->canceled || (rv < 0 && !(rv == ERR_NOT_FOUND && may_be_missing)))
        csi_step_failed(t, t->canceled ? &t->why : &err);
    else if (which == CSI_OBJECT_ATTACHMENT && !is_attached(t))
        attachment_wait(t);
    else if (which == CSI_OBJECT_NODE)
        use_await(t);
    else
        csi_step_done(t);
}

/* --- ServiceAccount tokens --- */

static const struct json *token_wish(const struct csi_task *t)
{
    return json_element(json_at(t->objects[CSI_OBJECT_DRIVER], "spec.tokenRequests"), t->tokens);
}

static void on_token(struct kube_call *call, int status, struct slice body, const struct err *why);

static void fetch_token(struct csi_task *t)
{
    const struct json *wish = token_wish(t);
    struct slice audience = json_string_at(wish, "audience");
    t->waits_for = CSI_FOR_API;
    t->kube = (struct kube_call){.done = on_token, .data = t};
    pod_token_ask(t->csi->client, &t->kube, t->call->pod, audience.data == NULL ? "" : audience.data,
                  json_int_at(wish, "expirationSeconds", TOKEN_SECONDS));
}

/* Tokens are requested one at a time. The driver gets them keyed by audience. */
static void on_token(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct csi_task *t = call->data;
    struct json *response = NULL, *token;
    struct err err;
    int rv = status == 0 ? json_parse(t->doc, body, &response, &err) : status;
    if (status < 0)
        err = *why;
    if (t->canceled || rv < 0) {
        csi_step_failed(t, t->canceled ? &t->why : &err);
        return;
    }
    struct slice audience = json_string_at(token_wish(t), "audience");
    token = json_new_object(t->doc);
    json_set_string(t->doc, token, "token", json_string_at(response, "status.token"));
    json_set_string(t->doc, token, "expirationTimestamp", json_string_at(response, "status.expirationTimestamp"));
    if (t->tokens == 0)
        t->v.tokens = json_new_object(t->doc);
    json_set_slice(t->doc, t->v.tokens, audience.data == NULL ? SLICE("") : audience, token);
    t->tokens++;
    if (token_wish(t) != NULL)
        fetch_token(t);
    else
        csi_step_done(t);
}

/* --- calls to the driver --- */

static void on_requested(struct grpc_query *a, int status, const struct err *why)
{
    struct csi_task *t = a->data;
    if (status < 0)
        csi_step_failed(t, why);
    else
        csi_step_done(t);
}

static void driver_call(struct csi_task *t, const struct grpc_method *method, const struct json *request,
                        void (*done)(struct grpc_query *a, int status, const struct err *why))
{
    t->waits_for = CSI_FOR_DRIVER;
    t->query = (struct grpc_query){.done = done, .data = t};
    grpc_query_start(t->csi->env, &t->query, t->v.driver->socket, method, request, DRIVER_TIMEOUT_MS);
}

/* After the other errors the driver may still be working on the request. */
static bool is_final(enum grpc_status code)
{
    return code > GRPC_CANCELED && code != GRPC_DEADLINE_EXCEEDED && code != GRPC_UNAVAILABLE &&
           code != GRPC_RESOURCE_EXHAUSTED && code != GRPC_ABORTED;
}

static bool step_succeeds(struct csi_task *t, int status, const struct err *why)
{
    if (status < 0)
        csi_step_failed(t, why);
    return status == 0;
}

static int record_add(struct csi_task *t, struct err *reterr)
{
    const bool is_new = csi_volume_record(t) == NULL;
    const int rv = csi_records_add(&t->csi->records, &t->volume, reterr);
    if (rv == 0 && is_new && t->csi->changed != NULL)
        t->csi->changed(t->csi->arg);
    return rv;
}

/* Only volumesInUse keeps the volume attached if its pod is deleted by force. */
static void use_announce(struct csi_task *t)
{
    struct err err;
    t->polls = 0;
    if (csi_volume_record(t) != NULL || step_succeeds(t, record_add(t, &err), &err))
        fetch_node(t);
}

/* Writes the record first, because from here on the volume may be mounted, whatever the driver responds. */
static bool is_noted(struct csi_task *t)
{
    struct err err;
    int rv = record_add(t, &err);
    if (rv == 0 && slice_is(json_string_at(t->v.spec, "volumeMode"), "Block")) {
        rv = csi_records_link_device(&t->csi->records, &t->volume, t->v.staging != NULL, &err);
        csi_volume_locate(t);
    }

    if (rv == 0 && t->v.staging != NULL && host_entry_at(t->v.staging) == HOST_ENTRY_ABSENT)
        rv = host_mkdirs(t->v.staging, 0750, &err);
    return step_succeeds(t, rv, &err);
}

/* The workers compare running pods and their claims. A volume stays taken until it is unpublished, by any claim. */
static bool is_published_for_other(const struct csi_task *t)
{
    bool found = false;
    LIST_FOR_EACH(at, &t->csi->records.all)
    {
        const struct csi_record *r = container_of(at, struct csi_record, link);
        if (r->publication == CSI_UNPUBLISHED || strcmp(r->driver, t->volume.driver) != 0 ||
            strcmp(r->handle, t->volume.handle) != 0)
            continue;
        if (strcmp(r->uid, t->volume.uid) == 0) /* after a restart, two pods must not wait for each other */
            return false;
        found = true;
    }
    return found;
}

static void refuse_second_pod(struct csi_task *t)
{
    struct err err;
    (void)err_set(&err, ERR_UNAVAILABLE,
                  "volume uses the ReadWriteOncePod access mode and is already in use by another pod");
    csi_step_failed(t, &err);
}

/* A volume that the driver has refused for good is not unstaged, unless an earlier agent may have staged it. */
static void on_staged(struct grpc_query *a, int status, const struct err *why)
{
    struct csi_task *t = a->data;
    const struct csi_record *r = csi_volume_record(t);
    if (status < 0 && is_final(a->call.code) && r->publication == CSI_UNPUBLISHED && !r->notes_refusal)
        csi_volume_forget(t);
    on_requested(a, status, why);
}

static void stage(struct csi_task *t)
{
    t->v.secrets = secrets_of(t, CSI_OBJECT_STAGE_SECRET);
    if (is_noted(t))
        driver_call(t, &csi_stage, csi_stage_request(t->doc, &t->v), on_staged);
}

/* A final error leaves nothing to unpublish, unless the volume was published before or the driver left a mount. */
static void on_published(struct grpc_query *a, int status, const struct err *why)
{
    struct csi_task *t = a->data;
    struct csi_record *r = csi_volume_record(t);
    ASSERT(r != NULL);

    r->is_confirmed |= status == 0;
    if (status == 0 && r->publication < CSI_PUBLISHED)
        r->publication = CSI_PUBLISHED;
    else if (r->publication < CSI_PUBLISHED)
        r->publication =
            is_final(a->call.code) && host_remove_empty(t->v.target, NULL) == 0 ? CSI_UNPUBLISHED : CSI_UNCERTAIN;

    if (r->publication == CSI_UNPUBLISHED && t->v.staging == NULL)
        csi_volume_forget(t);
    else if (r->publication == CSI_UNPUBLISHED)
        (void)csi_records_note_refusal(&t->csi->records, r, true, NULL); /* otherwise the next agent unpublishes */
    on_requested(a, status, why);
}

static void publish(struct csi_task *t)
{
    struct err err;
    t->v.secrets = secrets_of(t, CSI_OBJECT_PUBLISH_SECRET);
    t->volume.staged = t->v.staging != NULL;
    if (!is_noted(t) ||
        !step_succeeds(t, csi_records_note_refusal(&t->csi->records, csi_volume_record(t), false, &err), &err))
        return;

    driver_call(t, &csi_publish, csi_publish_request(t->doc, &t->v), on_published);
}

/* Removing the mount point fails if the driver has left its mount, and ends the copies in other mount namespaces. */
static void on_unpublished(struct grpc_query *a, int status, const struct err *why)
{
    struct csi_task *t = a->data;
    struct err err;
    t->record->publication = CSI_PUBLISHED;
    if (!step_succeeds(t, status, why) || !step_succeeds(t, host_remove_empty(t->v.target, &err), &err))
        return;

    t->record->publication = CSI_UNPUBLISHED;
    csi_step_done(t);
}

static void unpublish(struct csi_task *t)
{
    struct json *request = json_new_object(t->doc);
    json_set_str(t->doc, request, "volume_id", t->volume.handle);
    json_set_str(t->doc, request, "target_path", t->v.target);
    driver_call(t, &csi_unpublish, request, on_unpublished);
}

/* The driver's unmount would succeed and flush nothing. It may then disconnect a disk that is still written to. */
static int other_mounts_check(const struct csi_task *t, struct err *reterr)
{
    SCOPED(buf_release) struct buf other = {0};
    const char *ending = strstr(t->v.staging, "/plugins/kubernetes.io/");
    int rv = 0;
    if (ending != NULL && host_volume_other_mount(ending, &other))
        rv = err_set(reterr, ERR_BUSY, "the volume is still mounted at %.300s: unmount that", other.data);
    return rv;
}

static void unstage(struct csi_task *t)
{
    struct err err;
    if (!step_succeeds(t, other_mounts_check(t, &err), &err))
        return;

    struct json *request = json_new_object(t->doc);
    json_set_str(t->doc, request, "volume_id", t->volume.handle);
    json_set_str(t->doc, request, "staging_target_path", t->v.staging);
    driver_call(t, &csi_unstage, request, on_requested);
}

/* --- volumes that have grown --- */

static bool size_at(const struct json *v, const char *path, struct quantity *ret)
{
    return quantity_parse(json_string_at(v, path), ret, NULL) == 0;
}

bool csi_needs_expansion(const struct csi_task *t)
{
    const struct csi_record *r = csi_volume_record(t);
    return r != NULL && !r->expands_offline && !t->v.read_only &&
           (claim_resize_is_due(t->claim, t->v.spec) || claim_resize_is_done_elsewhere(t->claim, r->size_bytes));
}

static bool has_grown(const struct csi_task *t)
{
    return csi_driver_can(t->v.driver, CSI_EXPANDS) && csi_needs_expansion(t);
}

static bool has_grown_read_only(const struct csi_task *t)
{
    return csi_driver_can(t->v.driver, CSI_EXPANDS) && claim_resize_is_due(t->claim, t->v.spec) && t->v.read_only;
}

/* The pod gets the volume with its old size. */
static void expansion_skip(struct csi_task *t, const char *cause)
{
    struct err why;
    (void)err_set(&why, ERR_UNAVAILABLE, "MountVolume.NodeExpandVolume failed for volume \"%s\" : %.400s",
                  t->volume.volume, cause);
    warn(t, "FileSystemResizeFailed", &why);
    csi_volume_record(t)->expands_offline = true;
    csi_step_done(t);
}

static void read_only_skip(struct csi_task *t) { expansion_skip(t, "requested read-only file system"); }

static bool is_resize_pending(const struct csi_task *t)
{
    return has_grown(t) &&
           slice_is(json_string_at(t->claim, "status.allocatedResourceStatuses.storage"), "NodeResizePending");
}

static void on_claim_written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct csi_task *t = call->data;
    struct json *claim;
    if (status == 0 && json_parse(t->doc, body, &claim, NULL) == 0) /* the next write needs its resourceVersion */
        t->claim = claim;
    if (step_succeeds(t, status, why))
        csi_step_done(t);
}

static void claim_write(struct csi_task *t, struct json *status, const char *state,
                        void (*done)(struct kube_call *call, int status, struct slice body, const struct err *why))
{
    t->waits_for = CSI_FOR_API;
    t->kube = (struct kube_call){.done = done, .data = t};
    claim_resize_write(t->csi->client, &t->kube, t->doc, t->claim, status, state);
}

static void report_start(struct csi_task *t)
{
    claim_write(t, json_new_object(t->doc), "NodeResizeInProgress", on_claim_written);
}

static void on_failure_written(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct csi_task *t = call->data;
    const struct err failure = t->why;
    (void)status, (void)body, (void)why; /* the driver's error matters more */
    csi_step_failed(t, &failure);
}

/* An infeasible size lets the user request a smaller one. So does any final error once the request has changed. */
static void report_failure(struct csi_task *t, enum grpc_status code, const struct err *why)
{
    struct json_doc *d = t->doc;
    struct quantity volume, request;
    struct json *status = json_new_object(d), *conditions = claim_resize_conditions(d, t->claim, false),
                *error = json_new_object(d);
    const bool changed = size_at(t->v.spec, "capacity.storage", &volume) &&
                         size_at(t->claim, "spec.resources.requests.storage", &request) &&
                         quantity_compare(request, volume) != 0;
    const bool infeasible =
        changed || code == GRPC_INVALID_ARGUMENT || code == GRPC_OUT_OF_RANGE || code == GRPC_NOT_FOUND;
    const bool is_tracked =
        json_at(t->claim, "status.allocatedResourceStatuses.storage") != NULL; /* not by old resizers */
    t->why = *why;
    json_set_str(d, error, "type", "NodeResizeError");
    json_set_str(d, error, "status", "True");
    json_set_time(d, error, "lastTransitionTime", clock_wall_ms(&t->csi->env->clock) * 1000);
    json_set_str(d, error, "message", json_utf8(slice_str(why->message)) ? why->message : grpc_name(code));
    json_append(conditions, error);
    json_set(d, status, "conditions", conditions);
    claim_write(t, status,
                !is_tracked  ? NULL
                : infeasible ? "NodeResizeInfeasible"
                             : "NodeResizeInProgress",
                on_failure_written);
}

static void on_expanded(struct grpc_query *a, int status, const struct err *why)
{
    struct csi_task *t = a->data;
    struct quantity size;
    if (status == 0 && size_at(t->v.spec, "capacity.storage", &size))
        csi_volume_record(t)->size_bytes = MAX(quantity_value(size), claim_resize_bytes(t->claim));

    /* FailedPrecondition: the driver expands only volumes that are not in use. */
    if (status < 0 && a->call.code == GRPC_FAILED_PRECONDITION)
        expansion_skip(t, why->message);
    else if (status < 0 && !t->canceled && is_final(a->call.code) && claim_resize_is_due(t->claim, t->v.spec))
        report_failure(t, a->call.code, why);
    else
        on_requested(a, status, why);
}

static void expand(struct csi_task *t)
{
    struct quantity size = {0};
    (void)size_at(t->v.spec, "capacity.storage", &size); /* the API server has validated it */
    t->v.secrets = secrets_of(t, CSI_OBJECT_EXPAND_SECRET);
    driver_call(t, &csi_expand, csi_expand_request(t->doc, &t->v, quantity_value(size)), on_expanded);
}

static void report_size(struct csi_task *t)
{
    claim_write(t, claim_resize_finished(t->doc, t->claim, t->v.spec), NULL, on_claim_written);
}

/* --- the pod's group --- */

static void on_given(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct csi_task *t = run->data;
    struct err err = run->err;
    int rv = status;
    struct slice rest = buf_slice(&run->errors), words = slice_cut(&rest, '\n');
    if (status == 0 && (exit->code != 0 || exit->signal != 0))
        rv = err_set(&err, ERR_IO, "change the volume's group to the pod's fsGroup: %.*s",
                     (int)MIN(words.size, (size_t)400), words.data == NULL ? "" : words.data);
    else if (words.size > 0)
        log_warn(t->csi->env->log, "fsGroup was not applied to some files", "uid=%s why=%.*s", t->call->pod->uid,
                 (int)MIN(words.size, (size_t)400), words.data);
    loop_timer_stop(&t->csi->env->loop, &t->timer);
    buf_release(&run->output);
    buf_release(&run->errors);
    if (rv < 0 || t->canceled)
        csi_step_failed(t, rv < 0 ? &err : &t->why);
    else
        csi_step_done(t);
}

static void give_to_group(struct csi_task *t)
{
    struct slice policy = json_string_at(t->call->pod->tree, "spec.securityContext.fsGroupChangePolicy");
    const char *argv[] = {"own", arena_printf(&t->arena, "%lld", (long long)t->call->pod->fs_group),
                          slice_is(policy, "OnRootMismatch") ? "once" : "always", t->v.target, NULL};
    _Static_assert(HOST_GUARD_ARGUMENTS + ARRAY_LEN(argv) == ARRAY_LEN(t->argv), "t->argv must hold the arguments");
    memcpy(t->argv + host_guard_arguments(t->csi->root, t->v.target, t->argv), argv, sizeof argv);

    loop_timer_start(&t->csi->env->loop, &t->timer, VOLUMES_WALK_WARN_MS);
    t->waits_for = CSI_FOR_HELPER;
    t->run = (struct proc_run){.argv = t->argv, .stdout_fd = -1, .stderr_fd = -1, .done = on_given, .data = t};
    proc_run(&t->csi->env->proc, &t->run);
}

/* --- a volume that an earlier agent has mounted --- */

static void on_responded(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct csi_task *t = run->data;
    struct err err = run->err;
    buf_release(&run->output);
    buf_release(&run->errors);
    if (status == 0 && exit->signal != 0)
        status = err_set(&err, ERR_TIMEOUT, "the mounted volume does not respond");
    if (step_succeeds(t, status, t->canceled ? &t->why : &err))
        csi_step_done(t);
}

/* A driver looks at the existing mount. If that hangs, the driver could then no longer unmount it. */
static void response_await(struct csi_task *t)
{
    const char *argv[] = {"responds", t->v.target, NULL};
    memcpy(t->argv + host_guard_arguments(t->csi->root, t->v.target, t->argv), argv, sizeof argv);

    t->waits_for = CSI_FOR_HELPER;
    t->run = (struct proc_run){.argv = t->argv,
                               .stdout_fd = -1,
                               .stderr_fd = -1,
                               .timeout_ms = RESPONSE_TIMEOUT_MS,
                               .done = on_responded,
                               .data = t};
    proc_run(&t->csi->env->proc, &t->run);
}

/* --- the steps of a volume --- */

static bool always(const struct csi_task *t)
{
    (void)t;
    return true;
}
bool csi_needs_attachment(const struct csi_task *t)
{
    return !t->v.ephemeral && json_bool_at(t->objects[CSI_OBJECT_DRIVER], "spec.attachRequired", true);
}
/* A record from before its CSIDriver required attachments is never listed. */
static bool is_listed_in_use(const struct csi_task *t)
{
    const struct csi_record *r = csi_volume_record(t);
    return csi_needs_attachment(t) && (r == NULL || *r->attachment != '\0');
}
static bool is_second_pod(const struct csi_task *t) { return t->is_exclusive && is_published_for_other(t); }
static bool stages(const struct csi_task *t) { return t->v.staging != NULL; }
/* A volume is staged once for all pods of the node. */
static bool is_first_user(const struct csi_task *t)
{
    bool staged;
    (void)csi_records_users(&t->csi->records, t->volume.driver, t->volume.handle, &staged);
    return stages(t) && !staged;
}
static bool has_stage_secret(const struct csi_task *t)
{
    return is_first_user(t) && secret_ref(t, CSI_OBJECT_STAGE_SECRET) != NULL;
}
static bool has_publish_secret(const struct csi_task *t) { return secret_ref(t, CSI_OBJECT_PUBLISH_SECRET) != NULL; }
static bool has_expand_secret(const struct csi_task *t)
{
    return has_grown(t) && secret_ref(t, CSI_OBJECT_EXPAND_SECRET) != NULL;
}
static bool has_tokens(const struct csi_task *t) { return token_wish(t) != NULL; }
static bool has_group(const struct csi_task *t) { return csi_wants_group(&t->v); }
static bool may_be_published(const struct csi_task *t) { return t->record->publication != CSI_UNPUBLISHED; }
bool csi_needs_unstaging(const struct csi_task *t)
{
    return stages(t) && csi_records_users(&t->csi->records, t->volume.driver, t->volume.handle, NULL) == 1 &&
           host_entry_at(t->v.staging) != HOST_ENTRY_ABSENT;
}

static bool is_repeated(const struct csi_task *t)
{
    return json_bool_at(t->objects[CSI_OBJECT_DRIVER], "spec.requiresRepublish", false);
}
static bool is_repeated_attached(const struct csi_task *t) { return is_repeated(t) && csi_needs_attachment(t); }
static bool is_repeated_with_secret(const struct csi_task *t) { return is_repeated(t) && has_publish_secret(t); }
static bool is_repeated_with_tokens(const struct csi_task *t) { return is_repeated(t) && has_tokens(t); }
static bool is_repeated_with_group(const struct csi_task *t) { return is_repeated(t) && has_group(t); }

const struct csi_step csi_mount_steps[] = {
    {always, fetch_driver},
    {is_second_pod, refuse_second_pod},
    {csi_needs_attachment, fetch_attachment},
    {has_stage_secret, fetch_stage_secret},
    {has_publish_secret, fetch_publish_secret},
    {has_tokens, fetch_token},
    {is_listed_in_use, use_announce},
    {is_listed_in_use, fetch_attachment}, /* it may have been detached meanwhile */
    {is_first_user, stage},
    {always, publish},
    {has_group, give_to_group},
    {has_grown_read_only, read_only_skip},
    {has_expand_secret, fetch_expand_secret},
    {is_resize_pending, report_start},
    {has_grown, expand},
    {has_grown, report_size},
    {NULL, NULL},
};
/* The pod runs, so its files keep their group and modes. */
const struct csi_step csi_remount_steps[] = {
    {always, fetch_driver},
    {csi_needs_attachment, fetch_attachment},
    {has_stage_secret, fetch_stage_secret},
    {has_publish_secret, fetch_publish_secret},
    {has_tokens, fetch_token},
    {always, response_await},
    {is_first_user, stage},
    {always, publish},
    {has_expand_secret, fetch_expand_secret},
    {is_resize_pending, report_start},
    {has_grown, expand},
    {has_grown, report_size},
    {NULL, NULL},
};
const struct csi_step csi_refresh_steps[] = {
    {always, fetch_driver},
    {is_repeated_attached, fetch_attachment},
    {is_repeated_with_secret, fetch_publish_secret},
    {is_repeated_with_tokens, fetch_token},
    {is_repeated, publish},
    {is_repeated_with_group, give_to_group},
    {has_expand_secret, fetch_expand_secret},
    {is_resize_pending, report_start},
    {has_grown, expand},
    {has_grown, report_size},
    {NULL, NULL},
};
const struct csi_step csi_unmount_steps[] = {{may_be_published, unpublish}, {NULL, NULL}};
const struct csi_step csi_unstage_steps[] = {{csi_needs_unstaging, unstage}, {NULL, NULL}};
