/* Marks the changes that are undone; see mistake.h. */
#include "common/base.h"
#include "tools/keelson/undo/mistake.h"

#include <inttypes.h>

#define CLOCKS_DIFFER_MS 2000 /* between masters, and a creation's time has only whole seconds */

/* The end of a deletion that a user has asked for is a part of that request. */
static bool ends_a_request(const struct undo_object *o, const struct undo_change *c)
{
    return c->event == EVENT_GONE && c > o->changes && c[-1].event == EVENT_DELETED && c[-1].object != NULL;
}

static const struct undo_change *first_undone_from(const struct undo_object *o, enum undo_event event)
{
    for (size_t i = 0; o != NULL && i < o->count; i++)
        if (o->changes[i].cause != 0 && o->changes[i].event >= event)
            return &o->changes[i];
    return NULL;
}

const struct undo_change *undo_first_undone(const struct undo_object *o) { return first_undone_from(o, EVENT_CREATED); }
const struct undo_change *undo_loss(const struct undo_object *o) { return first_undone_from(o, EVENT_DELETED); }

/* --- the scope --- */

static bool fits(const char *wanted, const char *text) { return wanted[0] == '\0' || strcmp(wanted, text) == 0; }

bool undo_scope_names(const struct undo_scope *s, const struct undo_object *o)
{
    return o != NULL && undo_is(o, s->resource) && fits(s->namespace, o->namespace) && strcmp(s->name, o->name) == 0;
}

static bool has_object(const struct undo_scope *s, const struct undo_object *o)
{
    return s->name[0] == '\0' || undo_scope_names(s, o) || (s->has_contents && strcmp(o->namespace, s->name) == 0);
}

/* The user who removes the last finalizer has not deleted the object. */
static bool has_change(const struct undo_scope *s, const struct undo_object *o, const struct undo_change *c)
{
    if (c->revision <= s->after || c->revision > s->until || c->time_ms < s->since_ms)
        return false;
    if (c->time_ms > s->until_ms && c->revision > s->reached)
        return false;
    if (s->user[0] != '\0' && (strcmp(s->user, c->user) != 0 || c->event == EVENT_GONE))
        return false;
    return has_object(s, o) && !ends_a_request(o, c);
}

struct span {
    int64_t first_revision, first_ms, first_undo;
};

static struct span span_of(const struct undo_graph *g, const struct undo_scope *s)
{
    struct span span = {INT64_MAX, INT64_MAX, INT64_MAX};
    UNDO_EACH (o, g) {
        UNDO_EACH_CHANGE (c, o) {
            if (!has_change(s, o, c))
                continue;
            span.first_revision = MIN(span.first_revision, c->revision);
            span.first_ms = MIN(span.first_ms, c->time_ms);
            if (c->is_undo)
                span.first_undo = MIN(span.first_undo, c->revision);
        }
    }
    return span;
}

/* A controller's deletion in a span is no mistake if it tidies up: after an undo, or what controllers have made. */
static bool is_tidying(const struct undo_scope *s, struct span span, const struct undo_object *o,
                       const struct undo_change *c)
{
    if (!c->is_automatic || s->after + 1 == s->until || undo_scope_names(s, o))
        return false;
    return c->role != ROLE_ORDINARY || c->revision > span.first_undo ||
           !object_is_older_than(c->previous, span.first_ms);
}

static void mark_scope(struct undo_object *o, const struct undo_scope *s, struct span span)
{
    UNDO_EACH_CHANGE (c, o) {
        const bool is_kept = c->is_undo && undo_scope_is_by_time(s);
        c->cause = has_change(s, o, c) && !is_kept && !is_tidying(s, span, o, c) ? c->revision : 0;
    }
}

/* --- consequences --- */

/* An object that came after the mistake does not return, so neither does what went with it. */
static bool returns(const struct undo_object *o, const struct undo_change *deletion)
{
    if (deletion->cause == 0 || deletion->event < EVENT_DELETED || deletion->role == ROLE_REBUILT)
        return false;

    for (const struct undo_change *c = deletion; c-- > o->changes;)
        if (c->event == EVENT_CREATED)
            return c->is_undo ? !deletion->is_undo : c->cause == 0 && deletion == undo_loss(o);
    return deletion == undo_loss(o);
}

/* Each cause_by function returns the revision of a mistake that deletes the object, or 0. */
static int64_t cause_by_uid(const struct undo_graph *g, struct slice uid)
{
    const struct undo_object *o = undo_graph_with_uid(g, uid);
    for (size_t i = 0; o != NULL && i < o->count; i++)
        if (slice_equal(object_uid(o->changes[i].previous), uid) && returns(o, &o->changes[i]))
            return o->changes[i].cause;
    return 0;
}

bool undo_has_lost_owner(const struct undo_graph *g, const struct json *reference)
{
    return cause_by_uid(g, json_string_at(reference, "uid")) != 0;
}

bool undo_is_stray(const struct undo_graph *g, const struct undo_object *o, const struct json *version)
{
    return undo_loss(o) != NULL && !object_is_same(version, undo_loss(o)->previous) &&
           json_size(object_owners(version)) == 1 && undo_has_lost_owner(g, controller_of(version));
}

bool undo_is_stranded(const struct undo_graph *g, const struct undo_object *o)
{
    if (!undo_is_present(o) || !undo_is_stray(g, o, o->live))
        return false;

    const struct undo_object *crd = undo_graph_crd(g, undo_graph_owner(g, controller_of(o->live)));
    return undo_loss(crd) != NULL && crd->live == NULL;
}

static int64_t earlier(int64_t a, int64_t b) { return a == 0 || b == 0 ? a + b : MIN(a, b); }

static int64_t cause_by_owners(const struct undo_graph *g, const struct json *version)
{
    int64_t cause = cause_by_uid(g, token_account_uid(version));
    for (struct json_iterator i = json_iterate(object_owners(version)); json_next(&i);)
        cause = earlier(cause, cause_by_uid(g, json_string_at(i.value, "uid")));
    return cause;
}

/* A parent that is known by name takes along what goes between its deletion and its next creation. */
static int64_t cause_by_name(const struct undo_object *parent, int64_t revision)
{
    int64_t cause = 0;
    for (size_t i = 0; parent != NULL && i < parent->count; i++) {
        const struct undo_change *c = &parent->changes[i];
        if (c->event == EVENT_CREATED && c->revision < revision)
            cause = 0;
        else if (returns(parent, c) && c->cause < revision)
            cause = c->cause;
    }
    return cause;
}

static int64_t cause_by_scale_down(const struct undo_graph *g, const struct undo_object *claim, int64_t revision)
{
    const struct undo_object *set = undo_graph_statefulset(g, claim);
    const struct undo_change *first = undo_first_undone(set);
    if (first == NULL || !workload_mounts(first->previous, claim->name))
        return 0;

    int64_t cause = 0;
    UNDO_EACH_CHANGE (c, set)
        if (c->revision < revision && c->event == EVENT_CHANGED && workload_mounts(c->previous, claim->name) &&
            !workload_mounts(c->object, claim->name))
            cause = c->cause;
    return cause;
}

/* A controller whose watch lags can still create a revision for an owner that is gone. */
static bool is_late_revision(const struct undo_graph *g, const struct undo_change *deletion)
{
    if (deletion->role != ROLE_REVISION)
        return false;

    const struct slice uid = json_string_at(controller_of(deletion->previous), "uid");
    const struct undo_change *loss = undo_loss(undo_graph_with_uid(g, uid));
    return loss != NULL && loss->time_ms > 0 && slice_equal(object_uid(loss->previous), uid) &&
           !object_is_older_than(deletion->previous, loss->time_ms + CLOCKS_DIFFER_MS);
}

static int64_t cause_of(const struct undo_graph *g, const struct undo_object *o, const struct undo_change *c)
{
    int64_t cause = c == o->changes && is_late_revision(g, c) ? 0 : cause_by_owners(g, c->previous);
    cause = earlier(cause, cause_by_name(undo_graph_namespace(g, o), c->revision));
    cause = earlier(cause, cause_by_name(undo_graph_crd(g, o), c->revision));

    if (undo_is(o, VOLUMES))
        cause = earlier(cause, cause_by_uid(g, json_string_at(c->previous, "spec.claimRef.uid")));
    if (undo_is(o, CLAIMS) && claim_is_condemned(c->previous))
        cause = earlier(cause, cause_by_scale_down(g, o, c->revision));
    if (c->is_automatic)
        cause = earlier(cause, cause_by_name(undo_graph_service(g, o), c->revision));
    return cause < c->revision ? cause : 0;
}

/* Each call reaches one more level of owners. False: there was none. */
static bool mark_consequences(struct undo_graph *g)
{
    bool has_marked = false;
    UNDO_EACH (o, g) {
        UNDO_EACH_CHANGE (c, o) {
            if (c->event < EVENT_DELETED || ends_a_request(o, c))
                continue;
            const int64_t cause = earlier(c->cause, cause_of(g, o, c));
            has_marked |= cause != c->cause;
            c->cause = cause;
        }
    }
    return has_marked;
}

struct undo_mistake undo_find_mistake(struct undo_graph *g, const struct undo_scope *s)
{
    const struct span span = span_of(g, s);
    UNDO_EACH (o, g)
        mark_scope(o, s, span);
    while (mark_consequences(g))
        continue;

    struct undo_mistake m = {.first_revision = span.first_revision};
    UNDO_EACH (o, g) {
        const size_t before = m.count;
        UNDO_EACH_CHANGE (c, o) {
            ASSERT(IMPLIES(c->cause != 0, c->cause <= c->revision));
            m.count += c->cause != 0 && !undo_is_rebuilt(g, c);
            m.skips_undo |= c->is_undo && c->role == ROLE_ORDINARY && m.count == before && has_change(s, o, c);
        }
    }
    return m;
}

/* --- the state before --- */

const struct json *undo_version_before(const struct undo_graph *g, const struct undo_object *o,
                                       const struct undo_change *deletion)
{
    const struct undo_state *state = undo_graph_state(g, o, deletion->cause - 1);
    if (deletion->cause == deletion->revision || deletion->role != ROLE_ORDINARY || state == NULL ||
        !state->is_complete)
        return deletion->previous;

    const struct json *version = map_get(&state->versions, object_uid(deletion->previous));
    return object_is_terminating(version) ? NULL : version;
}

static bool was_in_rollout(const struct undo_graph *g, const struct json *pod)
{
    const struct undo_object *set = undo_graph_owner(g, controller_of(pod));
    return undo_has_lost_owner(g, controller_of(pod)) &&
           workload_is_rolling(undo_version_before(g, set, undo_loss(set)));
}

bool undo_is_rebuilt(const struct undo_graph *g, const struct undo_change *c)
{
    return c->role == ROLE_REBUILT ||
           (c->role == ROLE_MEMBER && (c->event < EVENT_DELETED || !was_in_rollout(g, c->previous)));
}

bool undo_reaches_others(const struct undo_change *c)
{
    if (c->event != EVENT_CHANGED)
        return c->role != ROLE_REBUILT;
    return statefulset_drops_claims(c->previous, c->object) || statefulset_drops_claims(c->object, c->previous);
}

/* --- deletions in progress --- */

/* The controller gives such a claim to its pod, and then deletes the pod. */
static bool is_scaled_away(const struct undo_graph *g, const struct undo_object *claim)
{
    if (cause_by_scale_down(g, claim, INT64_MAX) == 0)
        return false;
    if (claim_is_condemned(claim->live))
        return true;

    const struct undo_object *set = undo_graph_statefulset(g, claim);
    SCOPED_TEXT char *name = mem_printf("%s-%" PRId64, set->name, statefulset_claim_ordinal(set->live, claim->name));
    const struct undo_object *pod = undo_graph_find(g, "pods", claim->namespace, slice_str(name));
    return undo_is_present(pod) && statefulset_deletes_claims(set->live, "whenScaled") &&
           !workload_mounts(set->live, claim->name);
}

/* The controllers delete a released local-path volume within moments, and would race with a new binding. */
static bool is_being_reclaimed(const struct undo_graph *g, const struct undo_object *volume)
{
    const struct json *claim = json_at(volume->live, "spec.claimRef");
    if (!undo_has_lost_owner(g, claim) || undo_graph_live_owner(g, claim) != NULL)
        return false;
    return object_is_terminating(volume->live) || (volume_is_local(volume->live) && !volume_is_retained(volume->live));
}

bool undo_is_doomed(const struct undo_graph *g, const struct undo_object *o)
{
    if (o->live == NULL || undo_is_stranded(g, o))
        return false;

    const enum object_role role = object_role(o->resource, o->live);
    if (object_is_terminating(o->live) && undo_loss(o) != NULL && !undo_is_rebuilt(g, undo_loss(o)))
        return true;
    if (role == ROLE_REBUILT || (role == ROLE_MEMBER && !was_in_rollout(g, o->live)))
        return false;
    return cause_by_owners(g, o->live) != 0 || is_scaled_away(g, o) ||
           (undo_is(o, VOLUMES) && is_being_reclaimed(g, o));
}

static bool is_staying(const struct undo_graph *g, const struct undo_object *o)
{
    const struct undo_object *namespace = undo_graph_namespace(g, o);
    if (namespace != NULL && object_is_terminating(namespace->live))
        return false;

    for (int depth = 0; depth < UNDO_OWNER_DEPTH_MAX && undo_is_present(o); depth++) {
        if (controller_of(o->live) == NULL)
            return true;
        o = undo_graph_live_owner(g, controller_of(o->live));
    }
    return false;
}

const struct undo_object *undo_find_holder(const struct undo_graph *g, const struct undo_object *o)
{
    const struct undo_object *claim = undo_graph_live_owner(g, json_at(o->live, "spec.claimRef"));
    if (undo_is(o, VOLUMES) && claim != NULL && is_staying(g, claim))
        return claim;
    if (!undo_is(o, CLAIMS) || !object_is_terminating(o->live))
        return NULL;

    UNDO_EACH (pod, g)
        if (undo_uses_claim(pod, o) && json_at(pod->live, "spec.nodeName") != NULL && is_staying(g, pod))
            return pod;
    return NULL;
}

/* --- one object's past --- */

const struct undo_change *undo_last_change(const struct undo_object *o, const struct undo_scope *s, int64_t end)
{
    const struct undo_change *last = NULL;
    UNDO_EACH_CHANGE (c, o) {
        if (c->is_undo || c->is_report || c->role == ROLE_REBUILT || c->role == ROLE_MEMBER || ends_a_request(o, c))
            continue;
        if (c->revision < end && (!s->has_contents || c->event >= EVENT_DELETED))
            last = c;
    }
    return last;
}

const struct undo_change *undo_doubted(const struct undo_graph *g, const struct undo_object *o,
                                       const struct undo_scope *s, const char *caller,
                                       const struct undo_change **ret_first)
{
    const struct undo_change *first = NULL, *last = NULL;
    UNDO_EACH_CHANGE (c, o) {
        if (first == NULL && (c->cause != 0 || (c->is_undo && has_change(s, o, c))))
            first = c;
        if (first != NULL && c->is_undo && c->role == ROLE_ORDINARY && strcmp(c->user, caller) != 0)
            last = c;
    }
    *ret_first = first;
    if (last == NULL)
        return NULL;

    const struct json *before = object_comparable(g->doc, first->previous);
    const struct json *result = last->event >= EVENT_DELETED ? NULL : object_comparable(g->doc, last->object);
    const bool is_completed =
        o->step.wanted != NULL && object_is_equal(before, object_comparable(g->doc, o->step.wanted));
    return is_completed || object_is_equal(before, result) ? NULL : last;
}

const struct undo_change *undo_deletion_before(const struct undo_object *o, int64_t revision, int64_t *ret_end_ms)
{
    const struct undo_change *last = NULL;
    for (size_t i = 0; o != NULL && i < o->count && o->changes[i].revision < revision; i++)
        last = &o->changes[i];
    if (last == NULL || last->event < EVENT_DELETED)
        return NULL;

    const struct undo_change *request = ends_a_request(o, last) ? last - 1 : last;
    *ret_end_ms = last->time_ms;
    return request->is_undo ? NULL : request;
}
