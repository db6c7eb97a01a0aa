/* Finds each object's wanted state, and compares it with the live one; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include <stdlib.h>

#include "common/kube/fields.h"

#define LAST_APPLIED "kubectl.kubernetes.io/last-applied-configuration"

bool undo_is_held(const struct undo_plan *p, const struct undo_object *o)
{
    return o->step.hold > (p->overwrites ? HOLD_CONFLICT : HOLD_NONE) || o->step.unconsented != NULL;
}

bool undo_is_due(const struct undo_plan *p, const struct undo_object *o)
{
    return o->step.action != UNDO_NOTHING && !undo_is_held(p, o);
}

void undo_hold(struct undo_object *o, enum undo_hold hold, const char *reason)
{
    ASSERT(reason != NULL);

    if (o->step.hold < hold) {
        o->step.hold = hold;
        o->step.reason = reason;
    }
}

void undo_hold_for(struct undo_plan *p, struct undo_object *o, enum undo_hold hold, const char *text,
                   const struct undo_object *cause)
{
    if (o->step.hold < hold)
        undo_hold(o, hold, UNDO_TEXT(p, "%s %s", text, undo_title(p->graph, cause)));
}

void undo_list_add(struct undo_graph *g, struct undo_list *list, struct undo_object *o)
{
    ARENA_GROW(&g->memory, list->items, list->count, list->capacity, 4);
    list->items[list->count++] = o;
}

/* --- an object's changes --- */

static bool ends_an_undo(const struct undo_change *c)
{
    return c->is_undo && !object_is_unfinished(c->event >= EVENT_DELETED ? c->previous : c->object);
}

/* The archive does not say which changes an undo took back, so a span of time that begins in the middle of those looks
 * like a wider one. A later mistake therefore goes back no further than to the undo's write. */
static void find_first(const struct undo_plan *p, struct undo_object *o)
{
    bool begins_again = true;
    UNDO_EACH_CHANGE (c, o) {
        if (c->cause != 0 && undo_is_rebuilt(p->graph, c)) {
            o->step.is_left_out = o->step.first == NULL;
        } else if (c->cause != 0 && begins_again) {
            o->step = (struct undo_step){.first = c};
            begins_again = false;
        }
        begins_again |= undo_scope_is_by_time(&p->scope) && ends_an_undo(c);
    }
}

static bool is_foreign(const struct undo_graph *g, const struct undo_object *o, const struct undo_change *c)
{
    return !c->is_undo && c->cause == 0 && c->event != EVENT_GONE && !undo_is_stray(g, o, c->object);
}

static void find_later(const struct undo_graph *g, struct undo_object *o)
{
    struct undo_step *s = &o->step;
    for (const struct undo_change *c = s->first; c < o->changes + o->count; c++) {
        if (c->event == EVENT_CREATED && object_is_same(c->object, o->live))
            s->creation = c;

        if (c->is_undo)
            s->undo = c;
        else if (c->cause != 0)
            s->undo = NULL;
        else if (is_foreign(g, o, c))
            s->foreign = c;

        if (c->cause != 0 && c->is_unreadable && c->event != EVENT_CREATED)
            undo_hold(o, HOLD_BLOCKED,
                      "its earlier version cannot be read: it is damaged, or its encryption key is gone, or only an "
                      "administrator may read it");
    }
}

/* --- the wanted state --- */

/* A field that a controller removes with a report was a request, which it would carry out again. */
static void revert_change(struct json_doc *d, struct undo_object *o, struct json *object, const struct undo_change *c)
{
    if (object == NULL || c->event != EVENT_CHANGED || (c->is_report && json_size(c->object) < json_size(c->previous)))
        return;

    struct json *before = object_comparable(d, c->previous);
    if (o->at_start != NULL && !c->is_undo && object_drop_requests(before, c->object, o->at_start))
        o->step.note = "a removed field or annotation is newer than the span's beginning, and may be a request to a "
                       "controller. --revision restores it";
    object_revert(d, object, before, object_comparable(d, c->object));
}

/* The live object, without the interim writes of an interrupted undo. */
static struct json *settled_state(struct json_doc *d, struct undo_object *o)
{
    struct json *desired = object_desired_state(d, o->live);
    for (size_t i = o->count; i-- > 0 && object_is_unfinished(desired);)
        if (o->changes[i].is_undo && object_is_same(o->changes[i].object, o->live))
            revert_change(d, o, desired, &o->changes[i]);
    return desired;
}

/* A deleted object is wanted as it was just before the mistake. Of an edited one only the mistake's fields go back,
 * because other users may have edited it too. */
static void walk_back(struct undo_graph *g, struct undo_object *o)
{
    ASSERT(o->step.first != NULL);
    ASSERT(o->step.first->cause != 0);

    struct undo_step *s = &o->step;
    int64_t before = INT64_MAX;
    s->wanted = o->live != NULL ? settled_state(g->doc, o) : object_reborn(g->doc, o->resource, undo_last_version(o));

    for (const struct undo_change *c = o->changes + o->count; c-- > s->first;) {
        if (c->cause == 0 || undo_is_rebuilt(g, c) || (c->event == EVENT_CHANGED && c->revision > before))
            continue;

        s->original = c->event >= EVENT_DELETED ? undo_version_before(g, o, c) : c->previous;
        revert_change(g->doc, o, s->wanted, c);
        if (c->event == EVENT_CHANGED)
            continue;

        s->wanted = object_reborn(g->doc, o->resource, s->original);
        s->is_lost = s->wanted != NULL;
        before = c->cause;
    }
}

/* A controller's pod runs again in any case. */
static bool has_run_to_its_end(const struct undo_graph *g, const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (s->wanted == NULL || s->first->role == ROLE_MEMBER)
        return false;
    if (s->is_lost && object_has_finished(o->resource, undo_version_before(g, o, undo_loss(o))))
        return true;
    return o->live == NULL && o->changes[o->count - 1].is_automatic && (s->undo != NULL || !s->is_lost) &&
           o->changes[o->count - 1].event == EVENT_DELETED && object_has_finished(o->resource, undo_last_version(o));
}

static void want_former_owners(struct undo_graph *g, struct undo_object *o)
{
    struct json *owners = json_ensure_array(g->doc, json_get(o->step.wanted, "metadata"), "ownerReferences");
    for (struct json_iterator i = json_iterate(o->former_owners); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        if (undo_has_lost_owner(g, i.value) && json_find(owners, "name", name) == NULL)
            json_append(owners, json_copy(g->doc, i.value));
    }
    o->step.is_planned = true;
}

static void want(struct undo_plan *p, struct undo_object *o)
{
    struct undo_graph *g = p->graph;
    struct undo_step *s = &o->step;
    *s = (struct undo_step){0};
    find_first(p, o);

    if (s->first != NULL)
        find_later(g, o);
    if (s->first != NULL && o->unavailable != NULL)
        undo_hold(o, HOLD_BLOCKED, o->unavailable);
    if (s->hold != HOLD_NONE) {
        s->is_lost = undo_loss(o) != NULL;
        return;
    }

    if (s->first != NULL) {
        walk_back(g, o);
        s->is_planned = s->wanted != NULL || s->first->event == EVENT_CREATED;
    } else if (o->is_whole) {
        s->wanted = settled_state(g->doc, o);
    }
    object_set_unfinished(g->doc, s->wanted, false);

    if (s->first != NULL && !s->is_planned)
        s->note = "it did not exist before the mistake, or was being deleted already";
    if (s->first != NULL && has_run_to_its_end(g, o))
        *s = (struct undo_step){.note = "it had finished, and would run again"};
    if (o->former_owners != NULL && s->wanted != NULL && undo_is_present(o))
        want_former_owners(g, o);
    if (s->is_lost && o->forbidden != NULL)
        s->shortfall = UNDO_TEXT(p, "objects that you may not list are not restored, such as its %s", o->forbidden);
}

/* A reference gets the UID that its owner has now. The writer does that for an owner that has yet to return. */
static void renew_owners(struct undo_plan *p, struct undo_object *o)
{
    struct undo_graph *g = p->graph;
    for (struct json_iterator i = json_iterate(object_owners(o->step.wanted)); json_next(&i);) {
        const struct undo_object *owner = undo_graph_owner(g, i.value);
        if (json_find(object_owners(o->live), "uid", json_string_at(i.value, "uid")) != NULL)
            continue;

        if (undo_is_present(owner)) {
            json_set_string(g->doc, i.value, "uid", object_uid(owner->live));
        } else if (owner == NULL || (!owner->step.is_lost && owner->unavailable == NULL)) {
            o->step.shortfall = "one of its owners is gone, so it no longer names that one";
            json_iterator_remove(&i);
        }
    }
    object_set_owners(g->doc, o->step.wanted, object_owners(o->step.wanted));
}

/* --- the difference --- */

/* The live object as users have left it since an undo wrote it. What controllers have done since is no difference. */
static const struct json *as_written(struct json_doc *d, const struct undo_object *o)
{
    struct json *written = NULL;
    UNDO_EACH_CHANGE (c, o) {
        if (!object_is_same(c->object, o->live))
            continue;
        if (written != NULL)
            object_revert(d, written, c->object, c->previous);
        else if (c->is_undo)
            written = json_copy(d, c->object);
    }
    return written != NULL ? written : o->live;
}

struct json *undo_overlay(struct undo_graph *g, const struct undo_object *o, const struct json *now)
{
    struct json *target = object_desired_state(g->doc, o->live);
    struct json *have = object_comparable(g->doc, object_reborn(g->doc, o->resource, now));
    const struct json *wanted = o->step.wanted;

    /* The cluster fills these in. */
    if (undo_is(o, CLAIMS) && json_at(wanted, "spec.volumeName") == NULL)
        object_remove(json_get(have, "spec"), "volumeName");
    if (undo_is(o, "pods") && json_at(wanted, "spec.imagePullSecrets") == NULL)
        object_remove(json_get(have, "spec"), "imagePullSecrets");
    if (token_account_name(wanted).size > 0 && token_account_uid(wanted).size == 0)
        token_drop(have);

    if (object_role(o->resource, o->step.original) == ROLE_ORDINARY)
        object_revert(g->doc, target, object_comparable(g->doc, wanted), have);
    if (object_owners(wanted) != NULL)
        object_set_owners(g->doc, target, object_owners(wanted));
    object_set_unfinished(g->doc, target, false);
    return target;
}

static void compare(struct undo_graph *g, struct undo_object *o)
{
    struct undo_step *s = &o->step;
    if (s->wanted == NULL) {
        s->is_left_out = object_role(o->resource, o->live) == ROLE_MEMBER;
        s->action = undo_is_present(o) && !s->is_left_out ? UNDO_DELETE : UNDO_NOTHING;
    } else if (o->live == NULL || (s->is_lost && object_is_terminating(o->live))) {
        s->target = s->wanted;
        s->action = UNDO_CREATE;
    } else {
        s->target = s->is_lost ? undo_overlay(g, o, as_written(g->doc, o)) : s->wanted;
        s->is_stranded = undo_is_stranded(g, o);
        s->action = json_equal(s->target, object_desired_state(g->doc, o->live)) && !s->is_stranded ? UNDO_NOTHING
                                                                                                    : UNDO_UPDATE;
    }

    if (s->action != UNDO_UPDATE || !o->is_immutable)
        return;

    /* Admission would change the next one in the same way. */
    if (s->creation != NULL && s->creation->is_undo && !s->first->is_undo) {
        s->shortfall = "an undo has created it, but with a difference that no update can remove";
        s->action = UNDO_NOTHING;
    } else {
        s->target = s->wanted;
        s->action = UNDO_REPLACE;
    }
}

/* Later managers own fields of an edited object too, so it keeps its managers then. */
static void compare_managers(struct undo_object *o)
{
    struct undo_step *s = &o->step;
    s->restores_managers = s->wanted != NULL && (s->is_lost || (s->foreign == NULL && s->claim == NULL)) &&
                           json_at(s->original, "metadata.managedFields") != NULL;

    /* An undo that only gave an orphan its owner knew no earlier managers, so it has left nothing to repair. */
    if (o->former_owners != NULL && s->first != NULL && s->first->is_undo)
        return;

    const bool is_last_writer = s->undo != NULL && (s->foreign == NULL || s->foreign < s->undo);
    if (s->action == UNDO_NOTHING && s->restores_managers && is_last_writer && object_is_managed_by_undo(o->live) &&
        !object_is_managed_by_undo(s->original))
        s->action = UNDO_REPAIR;
}

/* --- conflicts of one object --- */

/* Each kubectl apply rewrites its copy of the whole object, so that is no field of its own. */
static struct json *fields_of(struct json_doc *d, const struct json *object)
{
    struct json *copy = object != NULL ? object_comparable(d, object) : json_new_object(d);
    (void)json_ensure_object(d, copy, "metadata.labels"); /* the last label would take its map along */
    object_remove(json_ensure_object(d, copy, "metadata.annotations"), LAST_APPLIED);
    return copy;
}

/* A change and a step write the same field if their order matters. */
static bool collides(const struct undo_object *o, const struct json *from, const struct json *to)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *step_last = fields_of(d, o->live), *change_last = fields_of(d, o->step.target);
    object_revert(d, step_last, fields_of(d, to), fields_of(d, from));
    object_revert(d, step_last, change_last, fields_of(d, o->live));
    object_revert(d, change_last, fields_of(d, to), fields_of(d, from));

    return !json_equal(step_last, change_last);
}

/* A mix of two users' fields can delete data or open a path, so such an object counts as one field. The
 * reversed change finds a step that would restore the very value that the other user has set. */
static bool overwrites(const struct undo_object *o, const struct json *from, const struct json *to)
{
    const struct json *target = o->step.target;
    return o->step.action != UNDO_UPDATE || undo_is(o, VOLUMES) || undo_is(o, CLAIMS) ||
           statefulset_drops_claims(o->live, target) || undo_has_guard(o, from) || undo_has_guard(o, o->live) ||
           undo_has_guard(o, target) || collides(o, from, to) || (from != NULL && collides(o, to, from));
}

static void find_conflict(struct undo_plan *p, struct undo_object *o)
{
    static const char *const verbs[] = {"it was created again", "it was changed again", "it was deleted"};
    const struct undo_step *s = &o->step;
    if (s->action <= UNDO_REPAIR || s->first == NULL || (s->is_lost && s->first->role != ROLE_ORDINARY))
        return;

    for (const struct undo_change *c = o->changes + o->count; c-- > s->first;)
        if (is_foreign(p->graph, o, c) &&
            (c->event != EVENT_CHANGED || c->is_unreadable || overwrites(o, c->previous, c->object)))
            undo_hold(o, HOLD_CONFLICT, undo_describe(p->graph, c, verbs[c->event]));

    const bool is_other = undo_is_present(o) && (s->is_lost || s->action == UNDO_DELETE) && s->creation == NULL;
    if (s->action == UNDO_CREATE && !s->is_lost)
        undo_hold(o, HOLD_CONFLICT, "a controller has deleted it since");
    if (is_other && object_role(o->resource, o->live) == ROLE_ORDINARY && overwrites(o, NULL, o->live))
        undo_hold(o, HOLD_CONFLICT, "a controller has created another one");
    if (s->action == UNDO_REPLACE && (s->creation == NULL || s->creation->cause == 0))
        undo_hold(o, HOLD_CONFLICT, "the present object has to be deleted first");

    if (undo_scope_is_by_time(&p->scope) && s->undo != NULL && (ends_an_undo(s->undo) || s->action == UNDO_DELETE))
        undo_hold(o, HOLD_REFUSED, "an earlier undo wrote it");
}

/* A deletion cannot be canceled. */
static void hold_doomed(struct undo_plan *p, struct undo_object *o)
{
    if (o->step.action == UNDO_REPLACE || (o->step.is_planned && o->step.wanted == NULL) ||
        !undo_is_doomed(p->graph, o))
        return;

    const struct undo_object *holder = undo_find_holder(p->graph, o);
    o->step.is_lost = true;
    if (holder != NULL)
        undo_hold_for(p, o, HOLD_BLOCKED, "its deletion waits for", holder);
    else if (object_is_terminating(o->live))
        undo_hold(o, HOLD_BLOCKED, undo_describe_deletion(p->graph, o));
    else
        undo_hold(o, HOLD_BLOCKED, "the controllers have yet to delete it: run this again with a longer --wait");
}

/* --- the order --- */

/* First come the updates that lift a restriction or save an object from another's deletion. Deletions follow, in
 * the opposite order of creations, because they may free an address or a port. A guard goes last, when its successor
 * exists. */
static int step_rank(const struct undo_object *o)
{
    const int rank = resource_rank(o->resource);
    const bool drops_owner = json_size(object_owners(o->step.target)) < json_size(object_owners(o->live));
    const bool is_urgent = o->step.is_lost ? o->step.is_stranded : rank == RANK_LAST || drops_owner;
    if (o->step.action == UNDO_UPDATE && (is_urgent || undo_saves_volume(o)))
        return -2 - RANK_LAST;
    if (o->step.adds_guard)
        return RANK_GUARDS;
    if (o->step.drops_guard)
        return RANK_LAST;
    if (o->step.may_open && o->step.action == UNDO_DELETE) /* a wider rule gets its paths */
        return RANK_GUARDS + 1;
    return o->step.action == UNDO_DELETE ? -1 - rank : rank;
}

static int by_rank(const void *left, const void *right)
{
    const struct undo_object *a = *(struct undo_object *const *)left, *b = *(struct undo_object *const *)right;
    const int orders[] = {step_rank(a) - step_rank(b), strcmp(a->resource, b->resource),
                          b->step.precedence - a->step.precedence, strcmp(a->namespace, b->namespace)};
    for (size_t i = 0; i < ARRAY_LEN(orders); i++)
        if (orders[i] != 0)
            return orders[i];
    return strcmp(a->name, b->name);
}

static void collect_steps(struct undo_plan *p)
{
    p->steps.count = 0;
    UNDO_EACH (o, p->graph)
        if (o->step.is_planned || o->step.is_left_out || o->step.hold != HOLD_NONE || o->step.note != NULL)
            undo_list_add(p->graph, &p->steps, o);

    if (p->steps.count > 0)
        qsort(p->steps.items, p->steps.count, sizeof(struct undo_object *), by_rank);
}

void undo_plan_make(struct undo_plan *p)
{
    UNDO_EACH (o, p->graph)
        want(p, o);
    undo_limit_wanted(p);

    UNDO_EACH (o, p->graph) {
        if (!o->step.is_planned)
            continue;
        renew_owners(p, o);
        compare(p->graph, o);
    }
    undo_refine_actions(p);

    UNDO_EACH (o, p->graph) {
        compare_managers(o);
        undo_compare_guards(o);
        find_conflict(p, o);
        hold_doomed(p, o);
        if (o->attempt.result >= ATTEMPT_OVERTAKEN && o->step.action != UNDO_NOTHING)
            undo_hold(o, HOLD_BLOCKED, o->attempt.reason);
    }
    collect_steps(p);
    undo_check_relations(p);
}
