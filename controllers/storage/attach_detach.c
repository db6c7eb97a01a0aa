/* The attach-detach controller handles CSI volumes that must be attached to a node before they are mounted. It
 * creates a VolumeAttachment, which the driver's attacher carries out, for the first pod on a node that uses the
 * volume. It deletes it after the last pod, when the node has unmounted the volume (status.volumesInUse) or has the
 * out-of-service taint. A missing Node, claim or PersistentVolume proves nothing: the pod may still write.
 *
 * A disk is identified by its driver and handle, which also give an attachment its name. A key is a node's name, for
 * detaching, or "disk/DRIVER^HANDLE", for attaching. If attaching were keyed by node or by PersistentVolume, two
 * concurrent reconciles could both attach a single-node disk. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/encoding/json_scan.h"
#include "common/kube/attachment.h"
#include "common/kube/fields.h"
#include "controllers/framework/pods.h"
#include "controllers/framework/references.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#include <stdlib.h>

#define ATTACHMENTS "volumeattachments.storage.k8s.io"
#define DRIVERS "csidrivers.storage.k8s.io"
#define COMPONENT "attachdetach-controller"
#define OUT_OF_SERVICE "node.kubernetes.io/out-of-service"
#define UNUSED_SINCE "keelson.io/unused-since" /* on an attachment: since when no pod needs it */
#define DISK_KEY "disk/"
#define ORPHAN_POLL_MS 5000                 /* for the end of an attachment whose PersistentVolume is gone */
#define UNMOUNT_MAX_US (6 * 60 * 1000000LL) /* how long Kubernetes waits for an unresponsive node */
#define DRIVER_CHANGE_US (60 * 1000000LL)   /* how often Kubernetes checks whether a driver still attaches */

/* --- nodes to reconcile --- */

static void add_node_of_pod(void *adder, struct object *pod)
{
    const struct controller_adder *a = adder;
    if (pod->node.size > 0)
        a->add(a->arg, pod->node);
}

struct adding {
    struct controller_adder adder;
    const struct view *view;
};

/* `volume` may be NULL. */
static void add_disk(const struct controller_adder *a, const struct object *volume)
{
    char *disk = volume == NULL ? NULL : volume_disk(volume);
    if (disk == NULL)
        return;

    SCOPED_TEXT char *key = mem_printf(DISK_KEY "%s", disk);
    a->add(a->arg, slice_str(key));
    mem_free(disk);
}

/* For names, which JSON does not escape. */
static struct slice name_at(const struct object *o, const char *path)
{
    struct slice name = {0};
    (void)json_pick(bytes_slice(o->json), &path, 1, &name, NULL); /* the cache has checked it */
    return json_unquoted(name);
}

static struct slice volume_name_of(const struct object *attachment)
{
    return name_at(attachment, "spec.source.persistentVolumeName");
}

static void add_volume_of_claim(void *arg, struct object *claim)
{
    const struct adding *a = arg;
    add_disk(&a->adder, view_get(a->view, VOLUMES, name_at(claim, "spec.volumeName")));
}

static void add_volumes_of_pod(void *arg, struct object *pod)
{
    struct adding *a = arg;
    for (size_t i = 0; i < pod->claim_count; i++) {
        SCOPED_TEXT char *key =
            mem_printf("%.*s/%.*s", SLICE_ARGS(pod->claims[i].namespace), SLICE_ARGS(pod->claims[i].name));
        struct object *claim = view_get(a->view, CLAIMS, slice_str(key));
        if (claim != NULL)
            add_volume_of_claim(a, claim);
    }
    view_owned(a->view, CLAIMS, slice_str(pod->uid), add_volume_of_claim, a);
}

/* The cache keeps only the volumes of claims. */
static bool has_volumes(const struct object *pod)
{
    static const char *const paths[] = {"spec.volumes"};
    struct slice volumes;
    return json_pick(bytes_slice(pod->json), paths, 1, &volumes, NULL) == 0 && volumes.size > 0;
}

/* A node's reconcile visits all its pods, so those without claims do not cause one. */
static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    struct adding a = {{add, arg}, v};
    if (pod->node.size == 0 || !has_volumes(pod))
        return;
    add_node_of_pod(&a.adder, pod);
    add_volumes_of_pod(&a, pod);
}

/* A pod may be created before its node. */
static void node_volume_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    view_pods_on(v, node->name, add_volumes_of_pod, &(struct adding){{add, arg}, v});
}

static bool pod_matters(const struct object *old, const struct object *new)
{
    return !slice_equal(old->node, new->node) || pod_needs_volumes(old) != pod_needs_volumes(new);
}

static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    struct controller_adder adder = {add, arg};
    add_volume_of_claim(&(struct adding){adder, v}, claim);
    claim_each_user(v, claim, add_node_of_pod, &adder);
}

static struct object *claim_of(const struct view *v, const struct object *volume)
{
    if (volume->claim_count == 0)
        return NULL;
    SCOPED_TEXT char *key =
        mem_printf("%.*s/%.*s", SLICE_ARGS(volume->claims[0].namespace), SLICE_ARGS(volume->claims[0].name));
    return view_get(v, CLAIMS, slice_str(key));
}

static void volume_keys(const struct view *v, struct object *volume, controller_add_fn *add, void *arg)
{
    struct controller_adder adder = {add, arg};
    const struct object *claim = claim_of(v, volume);
    add_disk(&adder, volume);
    if (claim != NULL)
        claim_each_user(v, claim, add_node_of_pod, &adder);
    else if (volume->claim_count > 0)
        view_claiming(v, "pods", volume->claims[0].namespace, volume->claims[0].name, add_node_of_pod, &adder);
}

/* Another node may have waited for the volume. */
static void attachment_keys(const struct view *v, struct object *attachment, controller_add_fn *add, void *arg)
{
    add(arg, attachment->node);
    if (view_get(v, ATTACHMENTS, slice_str(attachment->key)) == NULL)
        add_disk(&(struct controller_adder){add, arg}, view_get(v, VOLUMES, volume_name_of(attachment)));
}

struct driver_adding {
    struct adding adding;
    struct slice driver;
};

static void add_volume_of_driver(void *arg, struct object *volume)
{
    const struct driver_adding *a = arg;
    if (slice_equal(name_at(volume, "spec.csi.driver"), a->driver))
        volume_keys(a->adding.view, volume, a->adding.adder.add, a->adding.adder.arg);
}

/* attachRequired is immutable, but a driver without a CSIDriver requires attachments. */
static void driver_keys(const struct view *v, struct object *driver, controller_add_fn *add, void *arg)
{
    view_each(v, VOLUMES, add_volume_of_driver, &(struct driver_adding){{{add, arg}, v}, driver->name});
}

static const struct controller_watch attach_detach_watches[] = {
    {.resource = "pods", .keys = pod_keys, .matters = pod_matters},
    {.resource = "nodes"},
    {.resource = "nodes", .keys = node_volume_keys, .matters = controller_never},
    {.resource = CLAIMS, .keys = claim_keys},
    {.resource = VOLUMES, .keys = volume_keys},
    {.resource = ATTACHMENTS, .keys = attachment_keys},
    {.resource = DRIVERS, .keys = driver_keys},
    {0},
};

/* --- needed attachments --- */

struct look {
    const struct view *v;
    struct plan *plan;
    struct slice node;
    const struct json *in_use, *listed; /* status.volumesInUse and volumesAttached, by the names of attachments */
    bool forced;                        /* the node cannot unmount anything any more */
    bool silent;                        /* the node is unresponsive or not ready */
    bool missing;                       /* it has no Node, so its host may still have any disk mounted */
    struct json *wanted;   /* names of attachments → {"pods": their keys, "volume": as the Node lists it} */
    struct json *lost;     /* the same without "volume", by the names of missing PersistentVolumes */
    struct json *attached; /* the new volumesAttached */
    struct object *pod;    /* at hand */
};

static bool must_be_attached(const struct view *v, struct plan *plan, struct slice driver)
{
    const struct object *o = driver.size == 0 ? NULL : view_get(v, DRIVERS, driver);
    return driver.size > 0 && (o == NULL || json_bool_at(object_tree(o, plan->doc), "spec.attachRequired", true));
}

/* False once the time has passed. Until then the node is reconciled again at that time. */
static bool is_ahead(const struct look *l, int64_t time_us)
{
    if (time_us <= l->v->wall_us)
        return false;
    const uint64_t left_ms = (uint64_t)(time_us - l->v->wall_us) / 1000 + 1;
    l->plan->again_ms = l->plan->again_ms == 0 ? left_ms : MIN(l->plan->again_ms, left_ms);
    return true;
}

/* A driver whose new CSIDriver requires no attachments may still need them for the pods that are starting. */
static bool keeps_attachments(const struct look *l, struct slice driver)
{
    const struct object *o = driver.size == 0 ? NULL : view_get(l->v, DRIVERS, driver);
    return must_be_attached(l->v, l->plan, driver) ||
           (o != NULL && is_ahead(l, view_since_us(l->v, o, o->created_us) + DRIVER_CHANGE_US));
}

static struct json *add_want(struct look *l, struct json *wants, struct slice name)
{
    struct json_doc *d = l->plan->doc;
    struct json *want = json_get_slice(wants, name);
    if (want == NULL) {
        want = json_new_object(d);
        json_set(d, want, "pods", json_new_array(d));
        json_set_slice(d, wants, name, want);
    }
    json_append(json_get(want, "pods"), json_new_str(d, l->pod->key));
    return want;
}

static void want_disk(struct look *l, const struct json *volume)
{
    struct arena *arena = &l->plan->arena;
    const struct slice driver = json_string_at(volume, "spec.csi.driver"),
                       handle = json_string_at(volume, "spec.csi.volumeHandle");
    if (driver.size == 0)
        return;

    struct json *want = add_want(l, l->wanted, slice_str(attachment_name(arena, driver, handle, l->node)));
    json_set_str(l->plan->doc, want, "volume", attachment_volume(arena, driver, handle));
}

static void want_volume(void *arg, struct object *volume)
{
    struct look *l = arg;
    want_disk(l, object_tree(volume, l->plan->doc));
}

static void want_claim(void *arg, struct object *o)
{
    struct look *l = arg;
    const struct json *claim = object_tree(o, l->plan->doc);
    const struct slice name = json_string_at(claim, "spec.volumeName");
    const struct object *volume = view_get(l->v, VOLUMES, name);
    const struct json *tree = volume == NULL ? NULL : object_tree(volume, l->plan->doc);
    if (volume_is_for(tree, claim))
        want_disk(l, tree);
    else if (volume == NULL && name.size > 0)
        (void)add_want(l, l->lost, name); /* its handle is unknown */
}

static void want_if_ephemeral(void *arg, struct object *claim)
{
    const struct look *l = arg;
    if (claim_is_ephemeral_of(claim, l->pod))
        want_claim(arg, claim);
}

static void want_pod(void *arg, struct object *pod)
{
    struct look *l = arg;
    if (!pod_needs_volumes(pod))
        return;
    l->pod = pod;
    for (size_t i = 0; i < pod->claim_count; i++) {
        const struct object_claim *c = &pod->claims[i];
        const char *key = arena_printf(&l->plan->arena, "%.*s/%.*s", SLICE_ARGS(c->namespace), SLICE_ARGS(c->name));
        struct object *claim = view_get(l->v, CLAIMS, slice_str(key));
        if (claim != NULL)
            want_claim(l, claim);
        else
            view_claiming(l->v, VOLUMES, c->namespace, c->name, want_volume, l);
    }
    view_owned(l->v, CLAIMS, slice_str(pod->uid), want_if_ephemeral, l);
}

static void notify_pods(const struct look *l, const struct json *want, const char *type, const char *reason,
                        const char *text)
{
    struct json_iterator at = json_iterate(json_get(want, "pods"));
    while (json_next(&at)) {
        const struct object *pod = view_get(l->v, "pods", json_string(at.value));
        plan_event_once(l->plan, plan_about(l->plan, "pods", pod), COMPONENT, type, reason, text, l->v->wall_us);
    }
}

/* --- attaching --- */

/* An unterminated pod on an existing node, and the PersistentVolume through which it uses the disk. */
struct disk_user {
    const struct object *pod, *volume;
    bool shares; /* the volume's access modes allow several nodes */
};

struct attaching {
    const struct view *v;
    struct plan *plan;
    struct slice driver, handle;
    struct json *volumes; /* the names of the disk's PersistentVolumes, as keys */
    struct disk_user *users, next;
    size_t count, capacity;
    struct json *nodes; /* those that have or get the disk, as keys */
    bool searched;      /* `nodes` includes those of existing attachments */
    bool has_orphan;    /* one of these names none of `volumes`, so its end does not wake this key */
};

/* True if the attachment has the name that Kubernetes and keelson give it. Others belong to other controllers. */
static bool is_ours(const struct object *attachment)
{
    return slice_has_prefix(attachment->name, SLICE("csi-")) && attachment->name.size == strlen("csi-") + 64;
}

static void find_holder(void *arg, struct object *attachment)
{
    struct attaching *a = arg;
    if (is_ours(attachment) &&
        !slice_is(attachment->name, attachment_name(&a->plan->arena, a->driver, a->handle, attachment->node)))
        return;
    const bool names_volume = json_get_slice(a->volumes, volume_name_of(attachment)) != NULL;
    if (!is_ours(attachment) && !names_volume)
        return;

    json_set_slice(a->plan->doc, a->nodes, attachment->node, json_new_object(a->plan->doc));
    a->has_orphan |= !names_volume;
}

/* The first call visits every existing attachment. */
static bool is_held_elsewhere(struct attaching *a, struct slice node)
{
    if (!a->searched)
        view_each(a->v, ATTACHMENTS, find_holder, a);
    a->searched = true;
    return json_size(a->nodes) > (json_get_slice(a->nodes, node) != NULL);
}

static void add_user(void *arg, struct object *pod)
{
    struct attaching *a = arg;
    if (!pod_needs_volumes(pod) || pod->node.size == 0 || view_get(a->v, "nodes", pod->node) == NULL)
        return;
    a->next.pod = pod;
    ARENA_GROW(&a->plan->arena, a->users, a->count, a->capacity, (size_t)8);
    a->users[a->count++] = a->next;
}

static bool is_for_many(const struct json *volume)
{
    const struct json *modes = json_at(volume, "spec.accessModes");
    return json_has(modes, "ReadWriteMany") || json_has(modes, "ReadOnlyMany");
}

static void add_users(void *arg, struct object *volume)
{
    struct attaching *a = arg;
    struct json_doc *d = a->plan->doc;
    const struct json *tree = object_tree(volume, d);
    a->driver = json_string_at(tree, "spec.csi.driver");
    a->handle = json_string_at(tree, "spec.csi.volumeHandle");
    json_set_bool(d, a->volumes, volume->key, true);

    const struct object *claim = claim_of(a->v, volume);
    if (claim == NULL || !slice_equal(name_at(claim, "spec.volumeName"), volume->name) ||
        !volume_is_for(tree, object_tree(claim, d)))
        return;
    a->next = (struct disk_user){.volume = volume, .shares = is_for_many(tree)};
    claim_each_user(a->v, claim, add_user, a);
}

static void attach(struct attaching *a, const char *name, const struct disk_user *user)
{
    struct json_doc *d = a->plan->doc;
    struct json *body = json_new_object(d), *spec = json_ensure_object(d, body, "spec");
    json_set_str(d, body, "apiVersion", "storage.k8s.io/v1");
    json_set_str(d, body, "kind", "VolumeAttachment");
    json_set_str(d, json_ensure_object(d, body, "metadata"), "name", name);
    json_set_string(d, spec, "attacher", a->driver);
    json_set_string(d, spec, "nodeName", user->pod->node);
    json_set_string(d, json_ensure_object(d, spec, "source"), "persistentVolumeName", user->volume->name);
    plan_create(a->plan, ATTACHMENTS, (struct slice){0}, body);
    json_set_slice(d, a->nodes, user->pod->node, json_new_object(d));
}

static void await_holder(const struct attaching *a, const struct disk_user *user)
{
    plan_event_once(a->plan, plan_about(a->plan, "pods", user->pod), COMPONENT, "Warning", "FailedAttachVolume",
                    arena_printf(&a->plan->arena,
                                 "Waiting for detach for volume \"%.*s\" Volume is already exclusively attached to one "
                                 "node, waiting on detach before it can be attached to another node",
                                 SLICE_ARGS(user->volume->name)),
                    a->v->wall_us);
    if (a->has_orphan)
        a->plan->again_ms = ORPHAN_POLL_MS;
}

static void attach_to_users(struct attaching *a)
{
    struct json *planned = json_new_object(a->plan->doc); /* several pods may be on one node */
    for (const struct disk_user *user = a->users; user < a->users + a->count; user++) {
        const char *name = attachment_name(&a->plan->arena, a->driver, a->handle, user->pod->node);
        const struct object *own = view_get(a->v, ATTACHMENTS, slice_str(name));
        if (own != NULL && json_get_slice(a->volumes, volume_name_of(own)) == NULL)
            a->plan->again_ms = ORPHAN_POLL_MS; /* it may have to be replaced */
        if (own != NULL || json_get(planned, name) != NULL)
            continue;
        if (!user->shares && is_held_elsewhere(a, user->pod->node)) {
            await_holder(a, user);
            continue;
        }
        json_set_bool(a->plan->doc, planned, name, true);
        attach(a, name, user);
    }
}

static int by_age(const void *x, const void *y)
{
    const struct disk_user *a = x, *b = y;
    if (a->pod->created_us != b->pod->created_us)
        return a->pod->created_us > b->pod->created_us ? 1 : -1;
    return a->pod != b->pod ? strcmp(a->pod->key, b->pod->key) : strcmp(a->volume->key, b->volume->key);
}

static void attach_disk(const struct view *v, struct slice disk, struct plan *plan)
{
    struct attaching a = {
        .v = v, .plan = plan, .volumes = json_new_object(plan->doc), .nodes = json_new_object(plan->doc)};
    struct slice rest = disk;
    if (!must_be_attached(v, plan, slice_cut(&rest, '^')))
        return;

    view_referring(v, VOLUMES, TO_DISK, arena_strdup(&plan->arena, disk), add_users, &a);
    if (a.count > 0) {
        qsort(a.users, a.count, sizeof a.users[0], by_age);
        attach_to_users(&a);
    }
}

/* --- existing attachments --- */

/* Turns a list of the Node's status into a map from the names of attachments to "kubernetes.io/csi/DRIVER^HANDLE". */
static const struct json *by_attachment(struct plan *plan, struct slice node, const struct json *list)
{
    const struct slice prefix = SLICE("kubernetes.io/csi/");
    struct json *map = json_new_object(plan->doc);
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice volume =
            json_string(json_type(i.value) == JSON_OBJECT ? json_get(i.value, "name") : i.value);
        if (!slice_has_prefix(volume, prefix))
            continue;
        struct slice handle = slice_from(volume, prefix.size);
        const struct slice driver = slice_cut(&handle, '^');
        if (handle.size > 0)
            json_set_string(plan->doc, map, attachment_name(&plan->arena, driver, handle, node), volume);
    }
    return map;
}

/* The disk's name in the Node's status. Empty if neither a PersistentVolume nor the Node has its handle. */
static struct slice listed_name(const struct look *l, struct slice attachment, const struct json *want)
{
    const struct json *name = json_get(want, "volume");
    name = name != NULL ? name : json_get_slice(l->in_use, attachment);
    return json_string(name != NULL ? name : json_get_slice(l->listed, attachment));
}

static void keep_attached(struct look *l, const struct object *attachment, const struct json *tree,
                          const struct json *want)
{
    struct json_doc *d = l->plan->doc;
    struct slice given = json_string_at(tree, "status.attachError.message");
    struct slice name = json_string_at(tree, "spec.source.persistentVolumeName");
    if (!json_bool_at(tree, "status.attached", false)) {
        if (given.size > 0)
            notify_pods(l, want, "Warning", "FailedAttachVolume",
                        arena_printf(&l->plan->arena, "AttachVolume.Attach failed for volume \"%.*s\" : %.*s",
                                     SLICE_ARGS(name), SLICE_ARGS(given)));
        return;
    }

    const struct slice volume = listed_name(l, attachment->name, want);
    if (volume.size == 0)
        return;
    struct json *entry = json_new_object(d);
    json_set_string(d, entry, "name", volume);
    json_set_str(d, entry, "devicePath", "");
    json_append(l->attached, entry);
    if (json_get_slice(l->listed, attachment->name) == NULL)
        notify_pods(
            l, want, "Normal", "SuccessfulAttachVolume",
            arena_printf(&l->plan->arena, "AttachVolume.Attach succeeded for volume \"%.*s\" ", SLICE_ARGS(name)));
}

/* True if the node has had enough time to unmount an unused volume. The time counts from when it was first seen
 * unused. */
static bool is_overdue(const struct look *l, const struct object *attachment, const struct json *tree)
{
    struct json_doc *d = l->plan->doc;
    int64_t since_us;
    if (time_parse(volume_annotation(tree, UNUSED_SINCE), &since_us) != 0) {
        struct json *annotations = json_new_object(d);
        json_set_time(d, annotations, UNUSED_SINCE, l->v->wall_us);
        plan_patch_metadata(l->plan, ATTACHMENTS, attachment, "annotations", annotations);
        since_us = l->v->wall_us;
    }
    return !is_ahead(l, view_since_us(l->v, attachment, since_us) + UNMOUNT_MAX_US) && (l->silent || l->missing);
}

static void want_again(const struct look *l, const struct object *attachment, const struct json *tree)
{
    struct json *annotations = json_new_object(l->plan->doc);
    if (volume_annotation(tree, UNUSED_SINCE).size == 0)
        return;
    json_set(l->plan->doc, annotations, UNUSED_SINCE, json_new_null(l->plan->doc));
    plan_patch_metadata(l->plan, ATTACHMENTS, attachment, "annotations", annotations);
}

/* The server must confirm what the caches say, because they may lag, and they lack corrupt objects. */
static void detach(const struct look *l, const struct object *attachment, struct slice volume)
{
    const char *const resources[] = {"nodes", VOLUMES};
    const struct slice names[] = {l->node, volume};
    struct plan_owner *missing = arena_alloc(&l->plan->arena, ARRAY_LEN(names) * sizeof *missing);
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (names[i].size > 0 && view_get(l->v, resources[i], names[i]) == NULL)
            missing[count++].path =
                resource_path(&l->plan->arena, resource_find(resources[i]), (struct slice){0}, names[i], NULL);

    const struct object *node = view_get(l->v, "nodes", l->node);
    if (node != NULL)
        plan_premise(l->plan, "nodes", node, "spec.taints status.volumesInUse");
    plan_delete(l->plan, ATTACHMENTS, attachment, "");
    plan_if_gone(l->plan, missing, count);
}

static void keep_or_detach(void *arg, struct object *attachment)
{
    struct look *l = arg;
    if (attachment->deleting || !is_ours(attachment))
        return;

    const struct json *tree = object_tree(attachment, l->plan->doc);
    const struct slice volume = json_string_at(tree, "spec.source.persistentVolumeName");
    /* A kubelet stops reporting a volume whose driver no longer attaches. A node agent does not. */
    if (!keeps_attachments(l, json_string_at(tree, "spec.attacher"))) {
        detach(l, attachment, volume);
        return;
    }

    const struct json *want = json_get_slice(l->wanted, attachment->name);
    const bool is_mounted = l->missing || (!l->forced && json_get_slice(l->in_use, attachment->name) != NULL);
    want = want != NULL ? want : json_get_slice(l->lost, volume);
    if (want != NULL)
        want_again(l, attachment, tree);
    if (want != NULL || (is_mounted && !is_overdue(l, attachment, tree)))
        keep_attached(l, attachment, tree, want);
    else
        detach(l, attachment, volume);
}

static bool is_out_of_service(const struct json *node)
{
    return json_find(json_at(node, "spec.taints"), "key", slice_str(OUT_OF_SERVICE)) != NULL;
}

static bool lists_the_same(const struct json *a, const struct json *b)
{
    struct json_iterator at = json_iterate(a);
    while (json_next(&at))
        if (json_find(b, "name", json_string_at(at.value, "name")) == NULL)
            return false;
    return json_size(a) == json_size(b);
}

static void attach_detach_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    if (slice_has_prefix(key, SLICE(DISK_KEY))) {
        attach_disk(v, slice_from(key, strlen(DISK_KEY)), plan);
        return;
    }
    const struct object *o = view_get(v, "nodes", key);
    const struct json *node = o == NULL ? NULL : object_tree(o, plan->doc);
    const struct json *listed = json_at(node, "status.volumesAttached");
    struct look l = {.v = v,
                     .plan = plan,
                     .node = key,
                     .in_use = by_attachment(plan, key, json_at(node, "status.volumesInUse")),
                     .listed = by_attachment(plan, key, listed),
                     .forced = is_out_of_service(node),
                     .silent = o != NULL && o->ready != OBJECT_READY,
                     .missing = o == NULL,
                     .wanted = json_new_object(plan->doc),
                     .lost = json_new_object(plan->doc),
                     .attached = json_new_array(plan->doc)};
    const struct cache *attachments = v->cache(v, ATTACHMENTS);
    view_pods_on(v, key, want_pod, &l);
    if (attachments != NULL)
        cache_on_node(attachments, key, keep_or_detach, &l);
    if (o == NULL || lists_the_same(l.attached, listed))
        return;
    struct json *status = json_new_object(plan->doc);
    json_set(plan->doc, status, "volumesAttached", json_size(l.attached) > 0 ? l.attached : json_new_null(plan->doc));
    plan_patch_status(plan, "nodes", o, status);
}

const struct controller controller_attach_detach = {
    .name = "attach-detach",
    .watches = attach_detach_watches,
    .reconcile = attach_detach_reconcile,
};
