/* The attach-detach controller handles CSI volumes that must be attached to a node before they are mounted. It
 * creates a VolumeAttachment, which the driver's attacher carries out, for the first pod on a node that uses the
 * volume. It deletes it after the last pod, when the node has unmounted the volume (status.volumesInUse) or has the
 * out-of-service taint. A key is a node's name, for detaching, or "volume/NAME", for attaching. If attaching were
 * keyed by node, two concurrent reconciles could both attach a single-node volume. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/encoding/json_scan.h"
#include "common/kube/attachment.h"
#include "common/kube/fields.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"
#include "controllers/storage/volumes.h"

#include <stdlib.h>

#define ATTACHMENTS "volumeattachments.storage.k8s.io"
#define DRIVERS "csidrivers.storage.k8s.io"
#define COMPONENT "attachdetach-controller"
#define OUT_OF_SERVICE "node.kubernetes.io/out-of-service"
#define UNUSED_SINCE "keelson.io/unused-since" /* on an attachment: since when no pod needs it */
#define VOLUME_KEY "volume/"
#define UNMOUNT_MAX_US (6 * 60 * 1000000LL) /* how long Kubernetes waits for an unresponsive node */
#define DRIVER_CHANGE_US (60 * 1000000LL)   /* how often Kubernetes checks whether a driver still attaches */

/* --- nodes to reconcile --- */

static void add_node_of_pod(void *adder, struct object *pod)
{
    const struct controller_adder *a = adder;
    if (pod->node.size > 0)
        a->add(a->arg, pod->node);
}

static void add_volume(const struct controller_adder *a, struct slice name)
{
    char *key = mem_printf(VOLUME_KEY "%.*s", SLICE_ARGS(name));
    if (name.size > 0)
        a->add(a->arg, slice_str(key));
    mem_free(key);
}

static void add_volume_of_claim(void *adder, struct object *claim)
{
    static const char *const paths[] = {"spec.volumeName"};
    struct slice name; /* with its quotes */
    if (json_pick(bytes_slice(claim->json), paths, 1, &name, NULL) == 0)
        add_volume(adder, json_unquoted(name));
}

struct adding {
    struct controller_adder adder;
    const struct view *view;
};

static void add_volumes_of_pod(void *arg, struct object *pod)
{
    struct adding *a = arg;
    for (size_t i = 0; i < pod->claim_count; i++) {
        char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(pod->claims[i].namespace), SLICE_ARGS(pod->claims[i].name));
        struct object *claim = view_get(a->view, CLAIMS, slice_str(key));
        if (claim != NULL)
            add_volume_of_claim(&a->adder, claim);
        mem_free(key);
    }
    view_owned(a->view, CLAIMS, slice_str(pod->uid), add_volume_of_claim, &a->adder);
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
    return !slice_equal(old->node, new->node) || old->ended != new->ended;
}

static void claim_keys(const struct view *v, struct object *claim, controller_add_fn *add, void *arg)
{
    struct controller_adder adder = {add, arg};
    add_volume_of_claim(&adder, claim);
    claim_each_user(v, claim, add_node_of_pod, &adder);
}

static struct object *claim_of(const struct view *v, const struct object *volume)
{
    if (volume->claim_count == 0)
        return NULL;
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(volume->claims[0].namespace), SLICE_ARGS(volume->claims[0].name));
    struct object *claim = view_get(v, CLAIMS, slice_str(key));
    mem_free(key);
    return claim;
}

static void volume_keys(const struct view *v, struct object *volume, controller_add_fn *add, void *arg)
{
    struct object *claim = claim_of(v, volume);
    if (claim != NULL)
        claim_keys(v, claim, add, arg);
}

static struct object *volume_attached(const struct view *v, const struct json *attachment)
{
    return view_get(v, VOLUMES, json_string_at(attachment, "spec.source.persistentVolumeName"));
}

/* Another node may have waited for the volume. */
static void attachment_keys(const struct view *v, struct object *attachment, controller_add_fn *add, void *arg)
{
    struct json_doc *d = json_doc_new();
    add(arg, attachment->node);
    if (view_get(v, ATTACHMENTS, slice_str(attachment->key)) == NULL)
        add_volume(&(struct controller_adder){add, arg},
                   json_string_at(object_tree(attachment, d), "spec.source.persistentVolumeName"));
    json_doc_free(d);
}

struct driver_adding {
    struct adding adding;
    struct slice driver;
};

static void add_volume_of_driver(void *arg, struct object *volume)
{
    static const char *const paths[] = {"spec.csi.driver"};
    const struct driver_adding *a = arg;
    struct slice driver;
    if (json_pick(bytes_slice(volume->json), paths, 1, &driver, NULL) == 0 &&
        slice_equal(json_unquoted(driver), a->driver))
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
    const struct json *in_use, *listed; /* status.volumesInUse and volumesAttached */
    bool forced;                        /* the node cannot unmount anything any more */
    bool silent;                        /* the node is unresponsive or not ready */
    struct json *wanted;                /* names of attachments → {"pods": their keys} */
    struct json *attached;              /* the new volumesAttached */
    struct object *pod;                 /* at hand */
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

static void want_claim(void *arg, struct object *o)
{
    struct look *l = arg;
    struct json_doc *d = l->plan->doc;
    const struct json *claim = object_tree(o, d);
    struct object *volume = view_get(l->v, VOLUMES, json_string_at(claim, "spec.volumeName"));
    const struct json *tree = volume == NULL ? NULL : object_tree(volume, d);
    struct slice driver = json_string_at(tree, "spec.csi.driver"),
                 handle = json_string_at(tree, "spec.csi.volumeHandle");
    if (!volume_is_for(tree, claim) || !keeps_attachments(l, driver))
        return;
    const char *name = attachment_name(&l->plan->arena, driver, handle, l->node);
    struct json *want = json_get(l->wanted, name);
    if (want == NULL) {
        want = json_new_object(d);
        json_set(d, want, "pods", json_new_array(d));
        json_set(d, l->wanted, name, want);
    }
    json_append(json_get(want, "pods"), json_new_str(d, l->pod->key));
}

static void want_pod(void *arg, struct object *pod)
{
    struct look *l = arg;
    if (pod->ended)
        return;
    l->pod = pod;
    for (size_t i = 0; i < pod->claim_count; i++) {
        const struct object_claim *c = &pod->claims[i];
        const char *key = arena_printf(&l->plan->arena, "%.*s/%.*s", SLICE_ARGS(c->namespace), SLICE_ARGS(c->name));
        struct object *claim = view_get(l->v, CLAIMS, slice_str(key));
        if (claim != NULL)
            want_claim(l, claim);
    }
    view_owned(l->v, CLAIMS, slice_str(pod->uid), want_claim, l); /* its ephemeral volumes */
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

struct attaching {
    const struct view *v;
    struct plan *plan;
    const struct object *volume;
    const struct json *tree; /* the PersistentVolume */
    struct object **users;   /* unterminated pods on existing nodes */
    size_t count, capacity;
    struct slice holder; /* the only node that has or gets the volume; empty: any may */
};

static void find_holder(void *arg, struct object *attachment)
{
    struct attaching *a = arg;
    const struct json *tree = object_tree(attachment, a->plan->doc);
    if (slice_equal(json_string_at(tree, "spec.source.persistentVolumeName"), a->volume->name))
        a->holder = attachment->node;
}

static void add_user(void *arg, struct object *pod)
{
    struct attaching *a = arg;
    if (pod->ended || pod->node.size == 0 || view_get(a->v, "nodes", pod->node) == NULL)
        return;
    ARRAY_GROW(a->users, a->count, a->capacity, 8);
    a->users[a->count++] = pod;
}

static bool is_for_many(const struct json *volume)
{
    const struct json *modes = json_at(volume, "spec.accessModes");
    return json_has(modes, "ReadWriteMany") || json_has(modes, "ReadOnlyMany");
}

static void attach(const struct attaching *a, const char *name, struct slice node)
{
    struct json_doc *d = a->plan->doc;
    struct json *body = json_new_object(d), *spec = json_ensure_object(d, body, "spec");
    json_set_str(d, body, "apiVersion", "storage.k8s.io/v1");
    json_set_str(d, body, "kind", "VolumeAttachment");
    json_set_str(d, json_ensure_object(d, body, "metadata"), "name", name);
    json_set_string(d, spec, "attacher", json_string_at(a->tree, "spec.csi.driver"));
    json_set_string(d, spec, "nodeName", node);
    json_set_string(d, json_ensure_object(d, spec, "source"), "persistentVolumeName", a->volume->name);
    plan_create(a->plan, ATTACHMENTS, (struct slice){0}, body);
}

static void report_holder(const struct attaching *a, const struct object *pod)
{
    plan_event_once(a->plan, plan_about(a->plan, "pods", pod), COMPONENT, "Warning", "FailedAttachVolume",
                    arena_printf(&a->plan->arena,
                                 "Multi-Attach error for volume \"%.*s\" Volume is already exclusively attached to one "
                                 "node and can't be attached to another",
                                 SLICE_ARGS(a->volume->name)),
                    a->v->wall_us);
}

static void attach_to_users(struct attaching *a)
{
    struct slice driver = json_string_at(a->tree, "spec.csi.driver"),
                 handle = json_string_at(a->tree, "spec.csi.volumeHandle");
    struct json *planned = json_new_object(a->plan->doc); /* several pods may be on one node */
    bool searched = is_for_many(a->tree);                 /* any node may have it */
    for (size_t i = 0; i < a->count; i++) {
        struct slice node = a->users[i]->node;
        const char *name = attachment_name(&a->plan->arena, driver, handle, node);
        if (view_get(a->v, ATTACHMENTS, slice_str(name)) != NULL || json_get(planned, name) != NULL)
            continue;
        if (!searched) { /* reads every existing attachment */
            a->holder = a->users[0]->node;
            view_each(a->v, ATTACHMENTS, find_holder, a);
            searched = true;
        }
        if (a->holder.size > 0 && !slice_equal(a->holder, node)) {
            report_holder(a, a->users[i]);
            continue;
        }
        json_set_bool(a->plan->doc, planned, name, true);
        attach(a, name, node);
    }
}

static int by_age(const void *x, const void *y)
{
    const struct object *a = *(struct object *const *)x, *b = *(struct object *const *)y;
    return a->created_us != b->created_us ? (a->created_us > b->created_us ? 1 : -1) : strcmp(a->key, b->key);
}

static void attach_volume(const struct view *v, struct slice name, struct plan *plan)
{
    const struct object *o = view_get(v, VOLUMES, name);
    struct object *claim = o == NULL ? NULL : claim_of(v, o);
    struct attaching a = {.v = v, .plan = plan, .volume = o, .tree = o == NULL ? NULL : object_tree(o, plan->doc)};
    if (claim == NULL || !volume_is_for(a.tree, object_tree(claim, plan->doc)) ||
        !must_be_attached(v, plan, json_string_at(a.tree, "spec.csi.driver")))
        return;
    claim_each_user(v, claim, add_user, &a);
    if (a.count > 0) {
        qsort(a.users, a.count, sizeof a.users[0], by_age);
        attach_to_users(&a);
    }
    mem_free(a.users);
}

/* --- existing attachments --- */

static void keep_attached(struct look *l, const struct json *tree, const struct json *want, const char *volume)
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
    struct json *entry = json_new_object(d);
    json_set_str(d, entry, "name", volume);
    json_set_str(d, entry, "devicePath", "");
    json_append(l->attached, entry);
    if (json_find(l->listed, "name", slice_str(volume)) == NULL)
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
    return !is_ahead(l, view_since_us(l->v, attachment, since_us) + UNMOUNT_MAX_US) && l->silent;
}

static void want_again(const struct look *l, const struct object *attachment, const struct json *tree)
{
    struct json *annotations = json_new_object(l->plan->doc);
    if (volume_annotation(tree, UNUSED_SINCE).size == 0)
        return;
    json_set(l->plan->doc, annotations, UNUSED_SINCE, json_new_null(l->plan->doc));
    plan_patch_metadata(l->plan, ATTACHMENTS, attachment, "annotations", annotations);
}

/* True if the attachment has the name that Kubernetes and keelson give it. Others belong to other controllers. */
static bool is_ours(const struct object *attachment)
{
    return slice_has_prefix(attachment->name, SLICE("csi-")) && attachment->name.size == strlen("csi-") + 64;
}

/* Without its Node or its PersistentVolume a mounted volume looks unused, and caches also lack corrupt objects. */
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
    plan_delete(l->plan, ATTACHMENTS, attachment, "");
    plan_if_gone(l->plan, missing, count);
}

static void judge(void *arg, struct object *attachment)
{
    struct look *l = arg;
    const struct json *tree = object_tree(attachment, l->plan->doc);
    const struct object *o = volume_attached(l->v, tree);
    const struct json *volume = o == NULL ? NULL : object_tree(o, l->plan->doc);
    const struct json *want = json_get_slice(l->wanted, attachment->name);
    const char *name = attachment_volume(&l->plan->arena, json_string_at(tree, "spec.attacher"),
                                         json_string_at(volume, "spec.csi.volumeHandle"));
    if (attachment->deleting || !is_ours(attachment))
        return;
    /* A kubelet stops reporting a volume whose driver no longer attaches. A node agent does not. */
    bool is_mounted =
        !l->forced && json_has(l->in_use, name) && keeps_attachments(l, json_string_at(tree, "spec.attacher"));
    if (want != NULL)
        want_again(l, attachment, tree);
    if (want != NULL || (is_mounted && !is_overdue(l, attachment, tree)))
        keep_attached(l, tree, want, name);
    else
        detach(l, attachment, json_string_at(tree, "spec.source.persistentVolumeName"));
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
    if (slice_has_prefix(key, SLICE(VOLUME_KEY))) {
        attach_volume(v, slice_from(key, strlen(VOLUME_KEY)), plan);
        return;
    }
    const struct object *o = view_get(v, "nodes", key);
    const struct json *node = o == NULL ? NULL : object_tree(o, plan->doc);
    struct look l = {.v = v,
                     .plan = plan,
                     .node = key,
                     .in_use = json_at(node, "status.volumesInUse"),
                     .listed = json_at(node, "status.volumesAttached"),
                     .forced = is_out_of_service(node),
                     .silent = o != NULL && o->ready != OBJECT_READY,
                     .wanted = json_new_object(plan->doc),
                     .attached = json_new_array(plan->doc)};
    const struct cache *attachments = v->cache(v, ATTACHMENTS);
    if (o != NULL)
        view_pods_on(v, key, want_pod, &l);
    if (attachments != NULL)
        cache_on_node(attachments, key, judge, &l);
    if (o == NULL || lists_the_same(l.attached, l.listed))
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
