/* Takes each wanted object back through its chosen changes, and prints the result; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/env/clock.h"
#include "common/kube/archive_api.h"
#include "common/kube/changes.h"
#include "common/kube/fields.h"
#include "tools/keelson/undo/objects.h"

#define LOCAL_PATH "keelson.io/local-path"

static struct slice uid_of(const struct json *object) { return json_string_at(object, "metadata.uid"); }
static bool is(const struct undo_object *o, const char *resource) { return strcmp(o->resource, resource) == 0; }

static bool is_local_path(const struct json *volume)
{
    return slice_is(json_string(json_get(json_at(volume, "metadata.annotations"), "pv.kubernetes.io/provisioned-by")),
                    LOCAL_PATH);
}

static bool is_retained(const struct json *volume)
{
    return !slice_is(json_string_at(volume, "spec.persistentVolumeReclaimPolicy"), "Delete");
}

/* The last chosen change with this event or a later one of the enum; NULL: none. */
static const struct undo_change *last_chosen(const struct undo_object *o, enum undo_event event)
{
    for (size_t i = o->count; i-- > 0;)
        if (o->changes[i].is_chosen && o->changes[i].event >= event)
            return &o->changes[i];
    return NULL;
}

/* True if the volume still names its deleted claim. */
static bool is_released(const struct undo_object *volume)
{
    const struct slice uid = json_string_at(volume->live, "spec.claimRef.uid");
    return volume->claim != NULL && uid.size > 0 && !slice_equal(uid, uid_of(volume->claim->live)) &&
           slice_is(json_string_at(volume->live, "spec.claimRef.namespace"), volume->claim->namespace) &&
           slice_is(json_string_at(volume->live, "spec.claimRef.name"), volume->claim->name);
}

/* --- waiting --- */

/* The controllers delete a released local-path volume within moments, and would race with a new binding. */
struct undo_object *undo_plan_awaited(const struct undo_plan *p)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        struct undo_object *o = e->value;
        if (!o->is_wanted || o->live == NULL || (last_chosen(o, EVENT_DELETED) == NULL && o->claim == NULL))
            continue;
        if (json_at(o->live, "metadata.deletionTimestamp") != NULL ||
            (is_released(o) && is_local_path(o->live) && !is_retained(o->live)))
            return o;
    }
    return NULL;
}

/* --- one object --- */

static const char *describe(struct undo_plan *p, const struct undo_change *c)
{
    static const char *const verbs[] = {"created again", "changed again", "deleted", "deleted"};
    struct buf user = {0};
    char when[TIME_TEXT_MAX];
    time_format(c->time_ms * 1000, 0, when);
    json_print_string(slice_str(c->user), &user);
    const char *text =
        arena_printf(&p->memory, "it was %s%s%s at %s (revision %" PRId64 ")", verbs[c->event],
                     c->user[0] != '\0' ? " by " : "", c->user[0] != '\0' ? user.data : "", when, c->revision);
    buf_release(&user);
    return text;
}

struct later {
    const struct undo_change *change;   /* the last one that is neither chosen nor an undo; NULL: none */
    const struct undo_change *creation; /* the live object's; NULL: it is older, or a controller made it */
};

static struct later later_changes(const struct undo_object *o)
{
    struct later later = {0};
    bool has_begun = false;
    for (const struct undo_change *c = o->changes; c < o->changes + o->count; c++) {
        has_begun |= c->is_chosen;
        if (has_begun && !c->is_chosen && !c->is_undo && c->event != EVENT_GONE)
            later.change = c;
        if (has_begun && c->event == EVENT_CREATED && slice_equal(uid_of(c->object), uid_of(o->live)))
            later.creation = c;
    }
    return later;
}

/* Sets the target and its original. Returns true if it comes from a deleted object. */
static bool walk_back(struct undo_plan *p, struct undo_object *o)
{
    const struct undo_change *last = &o->changes[o->count - 1];
    bool is_deleted = o->live == NULL;
    o->original = !is_deleted ? o->live : last->event >= EVENT_DELETED ? last->previous : NULL;
    o->target = is_deleted && o->original != NULL ? object_reborn(p->doc, o->resource, o->original)
                                                  : object_essence(p->doc, o->original);
    for (const struct undo_change *c = last + 1; c-- > o->changes;) {
        if (!c->is_chosen)
            continue;
        o->original = c->previous;
        is_deleted |= c->event >= EVENT_DELETED;
        if (c->event == EVENT_CREATED)
            o->target = NULL;
        else if (c->event >= EVENT_DELETED)
            o->target = object_reborn(p->doc, o->resource, c->previous);
        else if (o->target != NULL)
            object_revert(p->doc, o->target, object_essence(p->doc, c->previous), object_essence(p->doc, c->object));
    }
    return is_deleted;
}

/* An interrupted undo has left the object without its owners, or as the manager of its fields. */
static bool needs_repair(const struct undo_object *o)
{
    const struct json *managers = json_at(o->live, "metadata.managedFields");
    const bool is_bare = json_size(managers) == 0 && json_at(o->live, "metadata.ownerReferences") == NULL &&
                         json_at(o->target, "metadata.ownerReferences") != NULL; /* it has no field to manage */
    return (is_bare || json_find(managers, "manager", SLICE(UNDO_MANAGER)) != NULL) &&
           json_size(json_at(o->original, "metadata.managedFields")) > 0 &&
           json_find(json_at(o->original, "metadata.managedFields"), "manager", SLICE(UNDO_MANAGER)) == NULL;
}

static void decide_existing(struct undo_plan *p, struct undo_object *o, bool is_deleted, struct later later)
{
    const bool is_restored = is_deleted && later.creation != NULL && later.creation->is_undo;
    const struct json *now = is_deleted ? object_reborn(p->doc, o->resource, o->live) : object_essence(p->doc, o->live);
    if ((is_restored && later.change == NULL) || json_equal(now, o->target)) {
        o->action = later.change == NULL && needs_repair(o) ? UNDO_REPAIR : UNDO_NOTHING;
        o->conflict = NULL;
        return;
    }
    o->action = UNDO_UPDATE;
    if (is_deleted && later.creation == NULL && o->conflict == NULL && !object_is_derived(o->resource, o->live))
        o->conflict = "a controller has created another one";
    /* The live object keeps what the cluster has given it. */
    struct json *target = object_essence(p->doc, o->live);
    object_revert(p->doc, target, o->target, now);
    o->target = target;
    if (!is(o, STATEFULSETS) || !statefulset_drops_claims(o->live, target))
        return;

    o->note = "this deletes the claims of the replicas that it removes";
    if (o->conflict == NULL && !statefulset_deletes_claims(o->live, "whenScaled"))
        o->conflict = "its present policy retains those claims";
}

/* Provisioners name a volume after its claim's UID. */
static bool has_older_volume(const struct undo_plan *p, const struct undo_object *claim)
{
    const struct slice name = json_string_at(claim->live, "spec.volumeName");
    const struct undo_object *volume = undo_plan_find(p, VOLUMES, "", name);
    for (size_t i = 0; volume != NULL && i < volume->count; i++)
        if (volume->changes[i].is_chosen && volume->changes[i].event == EVENT_CREATED)
            return false;
    return !slice_has_suffix(name, uid_of(claim->live));
}

static void decide_object(struct undo_plan *p, struct undo_object *o)
{
    for (const struct undo_change *c = o->changes; c < o->changes + o->count; c++)
        if (c->is_chosen && c->is_unreadable && c->event != EVENT_CREATED)
            o->unavailable = "its earlier version cannot be read: it is damaged, or its encryption key is gone";
    o->stays_deleted = o->unavailable != NULL && last_chosen(o, EVENT_DELETED) != NULL;
    if (o->unavailable != NULL || last_chosen(o, EVENT_CREATED) == NULL)
        return;
    const struct later later = later_changes(o);
    const bool is_deleted = walk_back(p, o);
    o->conflict = later.change != NULL ? describe(p, later.change) : NULL;
    if (o->target == NULL && o->live != NULL) {
        o->action = UNDO_DELETE;
        o->conflict =
            o->conflict == NULL && later.creation == NULL ? "a controller has created another one" : o->conflict;
        o->note = is(o, NAMESPACES) || is(o, CRDS) ? "this deletes all of its objects" : NULL;
    } else if (o->target != NULL && o->live != NULL) {
        decide_existing(p, o, is_deleted, later);
    } else if (o->target != NULL && object_has_finished(o->resource, o->original)) {
        o->note = "it had finished, and would run again";
    } else if (o->target != NULL) {
        o->action = UNDO_CREATE;
    }

    const bool is_restored = later.creation != NULL && later.creation->is_undo;
    o->stays_deleted = is_deleted && !is_restored && o->target != NULL && o->conflict != NULL;
    if (o->action != UNDO_DELETE || !is(o, CLAIMS) || json_string_at(o->live, "spec.volumeName").size == 0)
        return;

    o->note = "this deletes its volume's data, unless the volume is retained";
    if (o->conflict == NULL && !is_restored && has_older_volume(p, o))
        o->conflict = "its volume may hold older data";
}

/* --- earlier undos --- */

/* The last write of an undo; NULL: none. A deletion includes the removal of the object's finalizers. */
static const struct undo_change *last_undo(const struct undo_object *o)
{
    const struct undo_change *last = NULL, *deletion = NULL;
    for (const struct undo_change *c = o->changes; c < o->changes + o->count; c++) {
        if (c->is_undo && c->event == EVENT_DELETED && c->previous != NULL)
            deletion = c;
        if (c->is_undo || (deletion != NULL && slice_equal(uid_of(c->previous), uid_of(deletion->previous))))
            last = c;
    }
    return last;
}

/* True if the step only adds the owners that an interrupted undo has left out. */
static bool completes_undo(struct undo_plan *p, const struct undo_object *o, const struct undo_change *undo)
{
    const struct json *owners = json_at(o->target, "metadata.ownerReferences");
    if (o->action != UNDO_UPDATE || json_size(owners) <= json_size(json_at(o->live, "metadata.ownerReferences")) ||
        json_same(owners, json_at(undo->previous, "metadata.ownerReferences")))
        return false;

    struct json *completed = object_essence(p->doc, o->live);
    json_set(p->doc, json_ensure_object(p->doc, completed, "metadata"), "ownerReferences", json_copy(p->doc, owners));
    return json_equal(completed, o->target);
}

/* The archive does not say which changes an undo took back, so a span that begins in the middle of those looks like a
 * wider one. The object therefore goes back no further than to the undo's write. */
static void keep_earlier_undo(struct undo_plan *p, struct undo_object *o)
{
    const struct undo_change *undo = last_undo(o);
    if (undo == NULL || o->action == UNDO_NOTHING || o->action == UNDO_REPAIR || completes_undo(p, o, undo))
        return;
    if (last_chosen(o, EVENT_CREATED) <= undo) {
        o->conflict = "an earlier undo wrote it";
        o->is_refused = true;
        o->stays_deleted = o->action == UNDO_CREATE;
        return;
    }

    for (struct undo_change *c = o->changes; c <= undo; c++) {
        p->skips_undo |= c->is_chosen;
        c->is_chosen = false;
    }
    o->action = UNDO_NOTHING;
    o->note = NULL;
    decide_object(p, o);
}

/* --- claims and volumes --- */

static bool has_data(const struct undo_object *volume, int64_t now_ms)
{
    const struct undo_change *deletion = last_chosen(volume, EVENT_DELETED);
    if (deletion == NULL || is_retained(deletion->previous))
        return true;
    const int64_t keep_s = is_local_path(deletion->previous) ? volume_keep_deleted_s(deletion->previous) : 0;
    return keep_s > 0 && now_ms < deletion->time_ms + keep_s * 1000; /* this clock may be behind the master's */
}

static void decide_volume(struct undo_plan *p, struct undo_object *volume, int64_t now_ms)
{
    struct undo_object *claim = volume->claim;
    if (volume->action == UNDO_CREATE && !has_data(volume, now_ms)) {
        volume->action = UNDO_NOTHING;
        volume->note = "its data has been deleted";
    }
    if (claim == NULL || claim->action != UNDO_CREATE ||
        !slice_is(json_string_at(claim->target, "spec.volumeName"), volume->name))
        return;
    if (volume->unavailable != NULL) {
        volume->unavailable = NULL;
        claim->note = arena_printf(
            &p->memory, "it stays Pending until an administrator restores or releases the volume %s", volume->name);
    } else if (volume->live == NULL && volume->action != UNDO_CREATE) {
        (void)json_remove(json_get(claim->target, "spec"), "volumeName");
        if (json_at(claim->target, "metadata.annotations") != NULL)
            (void)json_remove(json_at(claim->target, "metadata.annotations"), "volume.kubernetes.io/selected-node");
        claim->note = "its volume is gone, so it gets a new, empty one";
    } else if (is_released(volume)) {
        volume->action = UNDO_UPDATE;
        volume->original = NULL;
        volume->target = object_reborn(p->doc, VOLUMES, volume->live);
    } else if (json_string_at(volume->live, "spec.claimRef.uid").size > 0) {
        claim->conflict = arena_printf(&p->memory, "its volume %s is bound to another claim", volume->name);
        claim->stays_deleted = true;
    }
}

void undo_plan_decide(struct undo_plan *p, int64_t now_ms)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;)
        if (((struct undo_object *)e->value)->is_wanted)
            decide_object(p, e->value);
    for (size_t at = 0; p->is_by_time && (e = map_next(&p->objects, &at)) != NULL;)
        keep_earlier_undo(p, e->value);
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;)
        if (((struct undo_object *)e->value)->is_wanted && is(e->value, VOLUMES))
            decide_volume(p, e->value, now_ms);
}

/* --- the steps --- */

/* Deletions come first and in the opposite order, because they may free an address or a port. */
static int step_rank(const struct undo_object *o)
{
    return o->action == UNDO_DELETE ? -1 - resource_rank(o->resource) : resource_rank(o->resource);
}

static int by_rank(const void *left, const void *right)
{
    const struct undo_object *a = *(struct undo_object *const *)left, *b = *(struct undo_object *const *)right;
    const int orders[] = {step_rank(a) - step_rank(b), strcmp(a->resource, b->resource),
                          strcmp(a->namespace, b->namespace)};
    for (size_t i = 0; i < ARRAY_LEN(orders); i++)
        if (orders[i] != 0)
            return orders[i];
    return strcmp(a->name, b->name);
}

size_t undo_plan_steps(struct undo_plan *p, struct undo_object ***ret)
{
    const struct map_entry *e;
    size_t count = 0;
    *ret = arena_alloc(&p->memory, (p->objects.size + 1) * sizeof(struct undo_object *));
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        struct undo_object *o = e->value;
        if (o->action != UNDO_NOTHING || o->note != NULL || o->unavailable != NULL)
            (*ret)[count++] = o;
    }
    qsort(*ret, count, sizeof(struct undo_object *), by_rank);
    return count;
}

bool undo_step_is_held(const struct undo_object *o, bool is_forced)
{
    return o->conflict != NULL && (!is_forced || o->is_refused);
}

const char *undo_object_version(const struct undo_object *o)
{
    for (size_t i = o->count; i-- > 0;) {
        const struct slice version = json_string_at(
            o->changes[i].previous != NULL ? o->changes[i].previous : o->changes[i].object, "apiVersion");
        if (version.size > 0)
            return version.data;
    }
    const struct slice live = json_string_at(o->live, "apiVersion");
    return live.size > 0 ? live.data : "v1";
}

/* The name of a Role may hold any character, also one that a terminal would obey. */
void undo_object_print_name(const struct undo_object *o, struct buf *out)
{
    const size_t begin = out->size;
    buf_printf(out, "%s/%s%s%s", o->resource, o->name, o->namespace[0] != '\0' ? " -n " : "", o->namespace);
    for (char *c = out->data + begin; *c != '\0'; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = '?';
}

static void hide_side(struct json_doc *d, struct json *map, const struct json *other, const char *changed)
{
    for (struct json_iterator i = json_iterate(json_copy(d, map)); json_next(&i);)
        json_set_slice(d, map, i.key,
                       json_new_str(d, json_same(i.value, json_get_slice(other, i.key)) ? "***" : changed));
}

/* As in kubectl diff, a Secret shows only which of its values change. Tools keep copies of them in annotations. */
static void hide_values(struct json_doc *d, struct json *now, struct json *target)
{
    static const char *const paths[] = {"data", "metadata.annotations"};
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const struct json *plain = json_copy(d, json_at(now, paths[i]));
        hide_side(d, json_at(now, paths[i]), json_at(target, paths[i]), "*** (now)");
        hide_side(d, json_at(target, paths[i]), plain, "*** (before)");
    }
}

static void print_fields(const struct undo_object *o, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct json *now = object_essence(d, o->live), *target = json_copy(d, o->target);
    struct buf from = {0}, to = {0};
    if (is(o, "secrets"))
        hide_values(d, now, target);
    json_print(now, &from);
    json_print(target, &to);
    (void)changes_print(out, buf_slice(&from), buf_slice(&to), false);
    buf_release(&from);
    buf_release(&to);
    json_doc_free(d);
}

void undo_step_print(const struct undo_object *o, struct buf *out)
{
    static const char marks[] = {
        [UNDO_NOTHING] = ' ', [UNDO_CREATE] = '+', [UNDO_UPDATE] = '~', [UNDO_DELETE] = '-', [UNDO_REPAIR] = '~'};
    buf_printf(out, "%c ", marks[o->action]);
    undo_object_print_name(o, out);
    buf_append_char(out, '\n');
    if (o->action == UNDO_UPDATE)
        print_fields(o, out);
    if (o->action == UNDO_REPAIR)
        buf_append_str(out, "    its owners and field managers are restored\n");
    if (o->note != NULL)
        buf_printf(out, "    %s: %s\n", o->action == UNDO_NOTHING ? "not restored" : "note", o->note);
    if (o->unavailable != NULL)
        buf_printf(out, "    CANNOT BE UNDONE: %s\n", o->unavailable);
    if (o->action != UNDO_NOTHING && o->conflict != NULL)
        buf_printf(out, "    %s: %s\n", o->is_refused ? "REFUSED" : "CONFLICT", o->conflict);
}
