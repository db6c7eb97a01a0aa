/* Prints a plan, and the differences that remain after it; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/kube/archive_api.h"
#include "common/kube/changes.h"
#include "common/kube/fields.h"

#define NAMES_MAX 5   /* rebuilt objects that are named for one resource */
#define CHANGES_MAX 5 /* changes that are named for one object */

static const char *const hold_words[] = {[HOLD_CONFLICT] = "CONFLICT",
                                         [HOLD_DEPENDENT] = "CONFLICT",
                                         [HOLD_REFUSED] = "REFUSED",
                                         [HOLD_BLOCKED] = "CANNOT BE UNDONE"};

static const char *consent_text(struct undo_plan *p, const struct undo_object *o)
{
    return UNDO_TEXT(p, "deleting %s needs --delete-data", undo_title(p->graph, o->step.unconsented));
}

static void count_hold(const struct undo_plan *p, const struct undo_object *o, struct undo_tally *t)
{
    t->conflicts += o->step.hold == HOLD_CONFLICT && !p->overwrites;
    t->unconsented += o->step.unconsented != NULL;
}

/* --- changes of fields --- */

static void hide_side(struct json_doc *d, struct json *map, const struct json *other, const char *changed)
{
    for (struct json_iterator i = json_iterate(json_copy(d, map)); json_next(&i);)
        json_set_slice(d, map, i.key,
                       json_new_str(d, json_same(i.value, json_get_slice(other, i.key)) ? "***" : changed));
}

/* Returns whether the versions differ. As in kubectl diff, a Secret shows only which of its values change. Tools keep
 * copies of them in annotations. */
static bool print_changes(const struct undo_object *o, const struct json *from, const struct json *to, bool is_undo,
                          struct buf *out)
{
    static const char *const paths[] = {"data", "metadata.annotations"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *old = object_comparable(d, from), *new = object_comparable(d, to);
    for (size_t i = 0; undo_is(o, "secrets") && i < ARRAY_LEN(paths); i++) {
        const struct json *plain = json_copy(d, json_at(old, paths[i]));
        hide_side(d, json_at(old, paths[i]), json_at(new, paths[i]), is_undo ? "*** (now)" : "*** (before)");
        hide_side(d, json_at(new, paths[i]), plain, is_undo ? "*** (before)" : "*** (after)");
    }

    struct buf texts[2] = {0};
    const bool differ = old != NULL && new != NULL && !json_equal(old, new);
    if (differ) {
        json_print(old, &texts[0]);
        json_print(new, &texts[1]);
        (void)changes_print(out, buf_slice(&texts[0]), buf_slice(&texts[1]), false);
    }

    buf_release(&texts[0]);
    buf_release(&texts[1]);
    return differ;
}

static bool is_shown(const struct undo_change *c) { return !c->is_report && c->event != EVENT_GONE; }

void undo_print_history(struct undo_graph *g, const struct undo_object *o, const struct undo_change *chosen,
                        struct buf *out)
{
    const struct undo_change *c = chosen;
    for (size_t earlier = 1; c > o->changes && earlier < CHANGES_MAX;)
        earlier += is_shown(--c);

    for (size_t later = 0; c < o->changes + o->count && later < CHANGES_MAX; c++) {
        if (c != chosen && !is_shown(c))
            continue;

        later += c >= chosen;
        buf_printf(out, "%c %s\n", c == chosen ? '*' : ' ', undo_describe(g, c, NULL));
        if (c->event == EVENT_CHANGED)
            print_changes(o, c->previous, c->object, false, out);
    }
}

/* --- the plan --- */

static void print_fields(struct undo_graph *g, const struct undo_object *o, struct buf *out)
{
    const struct json *live = o->step.action == UNDO_REPLACE ? object_reborn(g->doc, o->resource, o->live) : o->live;
    if (!print_changes(o, live, o->step.target, true, out) && o->step.action == UNDO_UPDATE && o->step.interim == NULL)
        buf_append_str(out, "    it gets its owner's new UID\n");
}

static void print_takes(struct undo_plan *p, const struct undo_list *takes, struct buf *out)
{
    for (size_t i = 0; i < takes->count; i++) {
        const struct undo_object *o = takes->items[i];
        const struct slice volume = json_string_at(o->live, "spec.volumeName");
        if (o->step.action == UNDO_DELETE && undo_is_due(p, o))
            continue;

        buf_printf(out, "    also deletes %s", undo_title(p->graph, o));
        if (undo_is(o, CLAIMS) && volume.size > 0)
            buf_printf(out, ", and its volume %s unless that is retained", volume.data);
        buf_append_char(out, '\n');
    }
}

/* Workloads adopt their own objects again, and a step gives its object the new UID. */
static void print_orphans(struct undo_plan *p, const struct undo_object *owner, struct buf *out)
{
    for (size_t i = 0; i < owner->step.dependents.count; i++) {
        const struct undo_object *o = owner->step.dependents.items[i];
        const bool is_adopted =
            object_role(o->resource, o->live) != ROLE_ORDINARY && !resource_is_custom(owner->resource);
        if (!is_adopted && undo_graph_statefulset(p->graph, o) != owner && o->step.action <= UNDO_REPAIR &&
            json_find(object_owners(o->live), "uid", object_uid(owner->live)) != NULL)
            buf_printf(out, "    also orphans %s\n", undo_title(p->graph, o));
    }
}

/* The deletions that followed from a change have no author of their own. */
static void print_authors(struct undo_plan *p, const struct undo_object *o, struct buf *out)
{
    size_t count = 0;
    for (const struct undo_change *c = o->step.first; c != NULL && c < o->changes + o->count; c++)
        if (c->cause == c->revision && (++count <= CHANGES_MAX || p->names_all))
            buf_printf(out, "    %s\n", undo_describe(p->graph, c, NULL));
    if (count > CHANGES_MAX && !p->names_all)
        buf_printf(out, "    and %zu more changes, which --dry-run names\n", count - CHANGES_MAX);
}

static void print_step(struct undo_plan *p, const struct undo_object *o, struct buf *out)
{
    static const char *const marks[] = {[UNDO_NOTHING] = " ", [UNDO_REPAIR] = "~",    [UNDO_CREATE] = "+",
                                        [UNDO_UPDATE] = "~",  [UNDO_REPLACE] = "-/+", [UNDO_DELETE] = "-"};
    const struct undo_step *s = &o->step;
    if (s->action == UNDO_NOTHING && s->hold == HOLD_NONE && s->note == NULL && s->shortfall == NULL)
        return;

    buf_printf(out, "%s %s\n", marks[s->action], undo_title(p->graph, o));
    print_authors(p, o, out);
    if (s->action == UNDO_UPDATE || s->action == UNDO_REPLACE)
        print_fields(p->graph, o, out);
    if (s->action == UNDO_REPAIR)
        buf_append_str(out, "    its field managers are restored\n");
    if (s->note != NULL)
        buf_printf(out, "    %s: %s\n", s->action == UNDO_NOTHING ? "not restored" : "note", s->note);
    print_takes(p, &s->takes, out);
    if (s->orphans)
        print_orphans(p, o, out);

    if (s->shortfall != NULL)
        buf_printf(out, "    DIFFERS: %s\n", s->shortfall);
    if (s->hold == HOLD_CONFLICT && p->overwrites)
        buf_printf(out, "    forced, although %s\n", s->reason);
    else if (s->hold != HOLD_NONE)
        buf_printf(out, "    %s: %s\n", hold_words[s->hold], s->reason);
    if (s->unconsented != NULL)
        buf_printf(out, "    NO CONSENT: %s\n", consent_text(p, o));
}

/* Prints a line for the resource of the step `at`, and returns the first step of the next one. */
static size_t print_left_out(const struct undo_plan *p, size_t at, struct buf *out)
{
    const struct undo_list *steps = &p->steps;
    const size_t names_max = p->names_all ? SIZE_MAX : NAMES_MAX;
    const char *resource = steps->items[at]->resource;
    size_t count = 0;
    for (; at < steps->count && undo_is(steps->items[at], resource); at++) {
        if (!steps->items[at]->step.is_left_out)
            continue;
        if (count++ == 0)
            buf_printf(out, "left to the controllers: %s", resource);
        if (count <= names_max)
            buf_printf(out, " %s", steps->items[at]->name);
    }

    if (count > names_max)
        buf_printf(out, " and %zu more, which --dry-run names", count - names_max);
    if (count > 0)
        buf_append_char(out, '\n');
    return at;
}

struct undo_tally undo_print_plan(struct undo_plan *p, struct buf *out)
{
    struct undo_tally t = {0};
    for (size_t i = 0; i < p->steps.count; i++) {
        const struct undo_object *o = p->steps.items[i];
        print_step(p, o, out);

        t.due += undo_is_due(p, o);
        count_hold(p, o, &t);
        t.refusals += o->step.hold == HOLD_REFUSED;
        t.failures += o->step.hold == HOLD_BLOCKED;
        t.differences += undo_is_held(p, o) || o->step.shortfall != NULL;
    }

    for (size_t i = 0; i < p->steps.count;)
        i = print_left_out(p, i, out);
    return t;
}

/* --- the result --- */

static bool is_bound(const struct json *claim) { return slice_is(json_string_at(claim, "status.phase"), "Bound"); }

const char *undo_find_pending(struct undo_plan *p, const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (!s->is_planned || s->action != UNDO_NOTHING || s->hold != HOLD_NONE || s->shortfall != NULL)
        return NULL;
    if (s->wanted == NULL)
        return object_is_terminating(o->live) && !s->is_left_out ? "it is still being deleted" : NULL;

    if (undo_has_reverted_template(o) && !workload_is_observed(o->live))
        return "its controller has not seen its template";
    if (undo_is(o, CLAIMS) && is_bound(s->original) && !is_bound(o->live))
        return UNDO_TEXT(p, "it is not bound to its volume %.*s",
                         SLICE_ARGS(json_string_at(s->wanted, "spec.volumeName")));

    if (undo_is(o, VOLUMES) && s->is_lost && slice_is(volume_kept_data(o->live), KEPT_DATA_UNKNOWN))
        return "its node has not confirmed that it has the data";

    const struct slice address = service_external_address(s->original);
    if (undo_is(o, "services") && address.size > 0 && !undo_has_original_status(o))
        return UNDO_TEXT(p, "it does not have its external address %s", address.data);
    return NULL;
}

struct difference {
    const char *word, *reason; /* `reason` NULL: there is none */
    bool is_failure;
};

static struct difference difference_of(struct undo_plan *p, const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (s->action == UNDO_NOTHING && s->hold == HOLD_NONE)
        return (struct difference){"DIFFERS", s->shortfall != NULL ? s->shortfall : undo_find_pending(p, o), false};

    if (o->attempt.result == ATTEMPT_FAILED)
        return (struct difference){"FAILED", o->attempt.reason, true};
    if (o->attempt.result == ATTEMPT_OVERTAKEN)
        return (struct difference){"CONFLICT", o->attempt.reason, false};
    if (o->attempt.result == ATTEMPT_WRITTEN && s->hold != HOLD_BLOCKED)
        return (struct difference){"DIFFERS", "it was written, but admission or another client has changed it", false};

    if (s->unconsented != NULL)
        return (struct difference){"NO CONSENT", consent_text(p, o), false};
    if (undo_is_held(p, o))
        return (struct difference){hold_words[s->hold], s->reason, s->hold == HOLD_BLOCKED};
    return (struct difference){"DIFFERS", "it has changed since the plan was made", false};
}

struct undo_tally undo_print_differences(struct undo_plan *p, struct buf *out)
{
    struct undo_tally t = {0};
    for (size_t i = 0; i < p->steps.count; i++) {
        const struct undo_object *o = p->steps.items[i];
        const struct difference d = difference_of(p, o);
        if (d.reason == NULL)
            continue;

        buf_printf(out, "%s: %s: %s\n", d.word, undo_title(p->graph, o), d.reason);
        if (o->attempt.result == ATTEMPT_WRITTEN && o->step.action == UNDO_UPDATE)
            print_fields(p->graph, o, out);
        count_hold(p, o, &t);
        t.differences++;
        t.failures += d.is_failure;
    }
    return t;
}
