/* Mounts, refreshes, expands and releases a pod's volumes, through the CSI drivers and the runtime. */
#include "common/base.h"
#include "nodeagent/worker/worker_volumes.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/volume/local_resize.h"
#include "nodeagent/volume/volume_claim.h"
#include "nodeagent/volume/volumes.h"
#include "nodeagent/worker/worker.h"

#define VOLUMES_RETRY_MS 3000
#define ATTACH_WAIT_MS 123000    /* the kubelet's */
#define VOLUMES_REFRESH_MS 45000 /* the maximum age of the files of ConfigMaps, Secrets and tokens */

bool worker_volumes_warn(void *data, const char *reason, const struct err *why)
{
    struct pod_worker *w = data;
    const struct pod *newest = worker_newest_pod(w);
    worker_events_failure(w, reason, why);
    return !w->closing && !w->gone && !newest->deleting && !worker_is_stopped_by_node(w);
}

static char *claim_mark_path(const struct pod_worker *w, const char *claim)
{
    return mem_printf("%s/run/%s/exclusive-claims/%s", w->o->root, w->uid, claim);
}

/* The next agent gets no spec of a pod that was deleted by force, although its containers may still write. */
static int claims_mark(const struct pod_worker *w, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < w->pod->volume_count; i++) {
        const struct pod_volume *v = &w->pod->volumes[i];
        if (v->kind != POD_VOLUME_CLAIM || !volumes_is_used(v) || !volume_claim_is_exclusive(w->data.fetched, v->claim))
            continue;

        SCOPED_TEXT char *path = claim_mark_path(w, v->claim);
        rv = host_mkdirs(path, 0750, reterr);
    }
    return rv;
}

static bool claim_is_marked(const struct pod_worker *w, const char *namespace, const char *claim)
{
    if (!w->found.has_sandbox || strcmp(w->found.namespace, namespace) != 0)
        return false;

    struct host_stat st;
    SCOPED_TEXT char *path = claim_mark_path(w, claim);
    return host_stat(path, &st) != ERR_NOT_FOUND;
}

/* A new pod waits for its volumes. A running pod keeps its outdated files until a retry succeeds. */
void worker_volumes_written(struct pod_worker *w, int status, const struct err *why)
{
    struct err err;
    if (status == 0 && w->observed.sandbox != POD_SANDBOX_READY && claims_mark(w, &err) < 0) {
        status = err.code;
        why = &err;
    }
    if (status == 0 && w->volumes.lacks_new_volume)
        status = ERR_CANCELED; /* the failure has its Event already */
    w->observed.refresh_due = false;
    w->observed.has_new_volumes &= status < 0;
    w->observed.volumes_written = status == 0 || w->observed.volumes_written;
    if (status == 0)
        w->failure.message[0] = '\0';
    if (status < 0) {
        w->observed.volumes_retry_at_ms = worker_now_ms(w) + VOLUMES_RETRY_MS;
        if (status != ERR_CANCELED)
            worker_events_failure(w, "FailedMount", why);
    }
    loop_timer_start(&w->o->env->loop, &w->volumes.refresh_timer, VOLUMES_REFRESH_MS);
}

static void on_refresh(struct timer *t)
{
    struct pod_worker *w = container_of(t, struct pod_worker, volumes.refresh_timer);
    w->observed.refresh_due = w->pod->volume_count > 0;
    worker_wake(w);
}

void worker_volumes_init(struct pod_worker *w) { timer_init(&w->volumes.refresh_timer, on_refresh); }

void worker_volumes_start_refresh(struct pod_worker *w)
{
    if (!w->closing && !timer_armed(&w->volumes.refresh_timer)) /* a pod with only emptyDirs has no timer yet */
        loop_timer_start(&w->o->env->loop, &w->volumes.refresh_timer, VOLUMES_REFRESH_MS);
}

/* A new group and new modes could lock out the pod that has a local volume already. */
void worker_volumes_mark_shared(struct pod_worker *w)
{
    struct arena arena = {0};
    for (size_t i = 0; i < w->pod->volume_count; i++) {
        struct pod_volume *volume = &w->pod->volumes[i], real;
        if (volume->kind != POD_VOLUME_CLAIM || !volumes_is_used(volume))
            continue;
        if (w->observed.sandbox == POD_SANDBOX_READY && !volume->is_new)
            continue;
        if (volume_claim_resolve(w->pod, volume, w->data.fetched, &arena, &real, NULL) < 0) /* the runtime reports it */
            continue;

        const bool has_group = real.kind == POD_VOLUME_LOCAL && !real.is_block;
        const struct pod_worker *user = has_group ? w->o->claim_user(w->o->arg, w->pod, &real) : NULL;
        volume->is_shared = user != NULL;
        volume->shared_group = user == NULL || user->pod == NULL ? 0 : MAX(user->pod->fs_group, 0);
    }
    arena_clear(&arena);
}

/* The pod waits for a while, because another volume may be detaching. Then it fails, so that its controller replaces it. */
static void attach_limit_observe(struct pod_worker *w, const struct err *why)
{
    if (!w->volumes.csi.exceeds_limit) {
        w->volumes.attach_limit_ms = 0;
    } else if (w->volumes.attach_limit_ms == 0) {
        w->volumes.attach_limit_ms = worker_now_ms(w);
    } else if (worker_now_ms(w) - w->volumes.attach_limit_ms >= ATTACH_WAIT_MS && !w->closing) {
        SCOPED_TEXT char *message = mem_printf(
            "Pod was rejected: Node has reached its volume attachment limit, rejecting pod. %.400s", why->message);
        pod_worker_end(w, POD_STATUS_ATTACH_LIMIT, message, 0);
    }
}

static void on_drivers_mounted(struct csi_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->volumes.asking_drivers = false;
    w->observed.volumes_held = csi_holds(w->o->csi, w->uid);
    bool runs = w->observed.sandbox == POD_SANDBOX_READY; /* then it goes on, whatever the driver says */
    w->volumes.lacks_new_volume |= status < 0 && w->observed.has_new_volumes;
    if (status < 0 && status != ERR_CANCELED && runs)
        worker_events_failure(w, "FailedMount", why);
    if ((status == 0 || runs) && !w->closing) {
        worker_call_runtime(w);
        return;
    }
    worker_move(w, WORKER_IDLE);
    if (status < 0) {
        worker_volumes_written(w, status, why);
        attach_limit_observe(w, why);
    }
    worker_step(w);
    worker_check_closed(w);
}

static void on_drivers_unmounted(struct csi_call *call, int status, const struct err *why)
{
    struct pod_worker *w = call->data;
    w->volumes.asking_drivers = false;
    w->observed.volumes_held = csi_holds(w->o->csi, w->uid);
    if (status < 0 && status != ERR_CANCELED) {
        w->observed.release_retry_at_ms = worker_now_ms(w) + VOLUMES_RETRY_MS;
        log_warn(w->o->env->log, "cannot unmount a volume; retrying later", "uid=%s why=%s", w->uid, why->message);
        worker_events_failure(w, "FailedUnMount", why);
    }
    worker_move(w, WORKER_IDLE);
    worker_step(w);
    worker_check_closed(w);
}

void worker_volumes_call_drivers(struct pod_worker *w)
{
    bool mounting = w->action.kind == POD_WRITE_VOLUMES;
    w->volumes.asking_drivers = true;
    w->volumes.csi = (struct csi_call){.pod = w->pod,
                                       .fetched = w->data.fetched,
                                       .warn = worker_volumes_warn,
                                       .done = mounting ? on_drivers_mounted : on_drivers_unmounted,
                                       .data = w};
    if (mounting && w->observed.sandbox == POD_SANDBOX_READY)
        csi_refresh(w->o->csi, &w->volumes.csi);
    else if (mounting)
        csi_mount(w->o->csi, &w->volumes.csi);
    else
        csi_unmount(w->o->csi, &w->volumes.csi);
}

static bool is_awaited(const struct pod_worker *w, const struct pod_volume *volume)
{
    return w->observed.sandbox == POD_SANDBOX_READY && volume->first_user >= w->pod->own_count &&
           w->observed.containers[volume->first_user].attempts == 0;
}

/* The scheduler checks this too, but not for pods that name their node themselves. */
static int claim_check(const struct pod_worker *w, const struct pod_volume *v, struct err *reterr)
{
    if (v->kind == POD_VOLUME_CLAIM && volume_claim_is_exclusive(w->data.fetched, v->claim) &&
        w->o->claim_user(w->o->arg, w->pod, v) != NULL)
        return err_set(
            reterr, ERR_UNAVAILABLE,
            "MountVolume.SetUp failed for volume \"%s\" : volume uses the ReadWriteOncePod access mode and is "
            "already in use by another pod",
            v->name);
    return 0;
}

static int claims_check(const struct pod_worker *w, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < w->pod->volume_count; i++)
        rv = claim_check(w, &w->pod->volumes[i], reterr);
    return rv;
}

static void mark_new_volumes(struct pod_worker *w)
{
    w->volumes.lacks_new_volume = false;
    for (size_t i = 0; i < w->pod->volume_count; i++) {
        struct pod_volume *volume = &w->pod->volumes[i];
        struct err why;

        volume->is_new = w->observed.has_new_volumes && is_awaited(w, volume);
        volume->is_withheld = volume->is_new && claim_check(w, volume, &why) < 0;
        if (volume->is_withheld) {
            volume->is_new = false;
            w->volumes.lacks_new_volume = true;
            worker_events_failure(w, "FailedMount", &why);
        }
    }
}

static void volumes_write(struct pod_worker *w)
{
    mark_new_volumes(w);
    if (w->o->csi != NULL && csi_wanted(w->pod, w->data.fetched))
        worker_volumes_call_drivers(w);
    else
        worker_call_runtime(w);
}

static void on_volume_resized(struct local_resize *r, const char *volume, const struct err *why)
{
    struct pod_worker *w = r->data;
    if (why == NULL)
        worker_event(w, NULL, false, "FileSystemResizeSuccessful",
                     "MountVolume.NodeExpandVolume succeeded for volume \"%s\"", volume);
    else
        worker_event(w, NULL, true, "VolumeResizeFailed", "NodeExpandVolume failed for volume \"%s\" : %s", volume,
                     why->message);
}

static void on_volumes_resized(struct local_resize *r)
{
    struct pod_worker *w = r->data;
    const bool canceled = r->canceled;
    mem_free(r);
    w->volumes.resize = NULL;
    if (!canceled) {
        volumes_write(w);
        return;
    }
    worker_move(w, WORKER_IDLE);
    worker_step(w);
    worker_check_closed(w);
}

static void volumes_resize(struct pod_worker *w)
{
    w->volumes.resize = NEW(struct local_resize);
    *w->volumes.resize = (struct local_resize){.env = w->o->env,
                                               .client = w->o->client,
                                               .root = w->o->root,
                                               .pod = w->pod,
                                               .fetched = w->data.fetched,
                                               .resized = on_volume_resized,
                                               .done = on_volumes_resized,
                                               .data = w};
    local_resize_start(w->volumes.resize);
}

void worker_volumes_fetched(struct pod_worker *w)
{
    struct err err;
    const bool runs = w->observed.sandbox == POD_SANDBOX_READY;

    /* A running pod is marked before its refresh, which may keep failing: an ephemeral container may add a claim. */
    if (runs && claims_mark(w, &err) < 0)
        worker_events_failure(w, "FailedMount", &err);

    if (!runs && claims_check(w, &err) < 0) {
        worker_move(w, WORKER_IDLE);
        worker_volumes_written(w, err.code, &err);
        worker_step(w);
    } else if (runs && local_resize_is_due(w->pod, w->data.fetched)) {
        volumes_resize(w);
    } else {
        volumes_write(w);
    }
}

/* These are the only mutable fields that downward API files show. */
static bool meta_differs(const struct pod *a, const struct pod *b)
{
    return !json_equal(json_at(a->tree, "metadata.labels"), json_at(b->tree, "metadata.labels")) ||
           !json_equal(json_at(a->tree, "metadata.annotations"), json_at(b->tree, "metadata.annotations"));
}

static size_t used_volume_count(const struct pod *p)
{
    size_t count = 0;
    for (size_t i = 0; i < p->volume_count; i++)
        count += volumes_is_used(&p->volumes[i]);
    return count;
}

static void keep_withheld_volumes(struct pod *next, const struct pod *p)
{
    for (size_t i = 0; i < MIN(next->volume_count, p->volume_count); i++)
        next->volumes[i].is_withheld = p->volumes[i].is_withheld;
}

void worker_volumes_follow(struct pod_worker *w)
{
    w->observed.refresh_due |= w->next->has_files && meta_differs(w->pod, w->next);
    keep_withheld_volumes(w->next, w->pod);
    w->observed.has_new_volumes |= used_volume_count(w->next) > used_volume_count(w->pod);
}

void worker_volumes_adopt(struct pod_worker *w)
{
    w->observed.refresh_due = w->observed.sandbox == POD_SANDBOX_READY; /* its sources may have changed meanwhile */
    for (size_t i = 0; i < w->pod->volume_count; i++)
        w->observed.has_new_volumes |= is_awaited(w, &w->pod->volumes[i]);
    w->observed.volumes_held = w->o->csi != NULL && csi_holds(w->o->csi, w->uid);
}

bool pod_worker_uses(const struct pod_worker *w, const struct pod *other, const struct pod_volume *volume)
{
    if (w->pod != NULL && pod_is_finished(w->pod, &w->observed))
        return false;
    if (w->pod == NULL || w->found.is_stub)
        return (w->pod == NULL || w->observed.sandbox != POD_SANDBOX_NONE) &&
               claim_is_marked(w, other->namespace, volume->claim);

    /* If two pods start together, the first decides the group. If they agree, each applies it before it starts. */
    const bool is_preparing = w->action.kind == POD_WRITE_VOLUMES && w->call.impl != NULL;
    const bool decides_group = is_preparing && w->pod->fs_group >= 0 && w->pod->fs_group != other->fs_group;
    /* An exclusive claim is taken from claims_check on, because mounting it takes time. */
    const bool has_passed_check = w->state == WORKER_ACTING && w->action.kind == POD_WRITE_VOLUMES && !w->data.fetching;
    const bool takes_claim = has_passed_check && volume_claim_is_exclusive(w->data.fetched, volume->claim);
    if (w->observed.sandbox == POD_SANDBOX_NONE && !w->observed.volumes_written && !decides_group && !takes_claim)
        return false;

    struct arena arena = {0};
    const struct volumes own = {.pod = w->pod, .fetched = w->data.fetched, .arena = &arena};
    const bool uses = volumes_has_claim(&own, other->namespace, volume);
    arena_clear(&arena);
    return uses;
}
