/* Collects the changes of each object, and chooses those that are undone; see plan.h. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/decimal.h"
#include "common/env/clock.h"
#include "tools/keelson/undo/objects.h"

void undo_plan_init(struct undo_plan *p) { *p = (struct undo_plan){.doc = json_doc_new()}; }

void undo_plan_release(struct undo_plan *p)
{
    json_doc_free(p->doc);
    arena_clear(&p->memory);
    map_release(&p->objects);
    *p = (struct undo_plan){0};
}

/* --- changes --- */

static struct undo_object *object_of(struct undo_plan *p, const char *resource, struct slice namespace,
                                     struct slice name)
{
    char *key = mem_printf("%s/%.*s/%.*s", resource, SLICE_ARGS(namespace), SLICE_ARGS(name));
    struct undo_object *o = map_get(&p->objects, slice_str(key));
    if (o == NULL) {
        o = arena_alloc(&p->memory, sizeof *o);
        *o = (struct undo_object){.resource = arena_strdup(&p->memory, slice_str(resource)),
                                  .namespace = arena_strdup(&p->memory, namespace),
                                  .name = arena_strdup(&p->memory, name)};
        (void)map_put(&p->objects, slice_str(key), o);
    }
    mem_free(key);
    return o;
}

struct undo_object *undo_plan_find(const struct undo_plan *p, const char *resource, const char *namespace,
                                   struct slice name)
{
    char *key = mem_printf("%s/%s/%.*s", resource, namespace, SLICE_ARGS(name));
    struct undo_object *o = map_get(&p->objects, slice_str(key));
    mem_free(key);
    return o;
}

static struct undo_change change_of(const struct json *item)
{
    static const char *const events[] = {"created", "changed", "deleted", "gone"};
    struct undo_change c = {.revision = json_int_at(item, "revision", 0),
                            .is_automatic = json_bool_at(item, "automatic", false),
                            .is_undo = json_bool_at(item, "undo", false),
                            .is_unreadable = json_bool_at(item, "unreadable", false),
                            .object = json_get(item, "object"),
                            .previous = json_get(item, "previous")};
    int64_t us = 0;
    (void)time_parse(json_string_at(item, "time"), &us); /* it may be unknown */
    c.time_ms = us / 1000;
    while (c.event < EVENT_OTHER && !slice_is(json_string_at(item, "event"), events[c.event]))
        c.event++;
    return c;
}

static bool changes_essence(const struct undo_change *c)
{
    struct json_doc *d = json_doc_new();
    const bool does = !json_equal(object_essence(d, c->object), object_essence(d, c->previous));
    json_doc_free(d);
    return does;
}

static bool matters(const char *resource, const struct undo_change *c)
{
    if (c->event == EVENT_OTHER || c->is_unreadable)
        return c->event != EVENT_OTHER;
    if ((c->event != EVENT_CREATED && c->previous == NULL) || (c->event <= EVENT_CHANGED && c->object == NULL))
        return false;
    if (c->event == EVENT_CHANGED && !changes_essence(c))
        return false;
    return !object_is_derived(resource, c->event <= EVENT_CHANGED ? c->object : c->previous);
}

void undo_plan_add(struct undo_plan *p, const struct json *item)
{
    const struct slice group = json_string_at(item, "group");
    struct undo_change c = change_of(item);
    char *resource = mem_printf("%.*s%s%.*s", SLICE_ARGS(json_string_at(item, "resource")), group.size > 0 ? "." : "",
                                SLICE_ARGS(group));
    if (matters(resource, &c)) {
        struct undo_object *o = object_of(p, resource, json_string_at(item, "namespace"), json_string_at(item, "name"));
        c.user = arena_strdup(&p->memory, json_string_at(item, "user"));
        c.object = json_copy(p->doc, c.object);
        c.previous = json_copy(p->doc, c.previous);
        ARENA_GROW(&p->memory, o->changes, o->count, o->capacity, 2);
        o->changes[o->count++] = c;
        p->change_count++;
    }
    mem_free(resource);
}

/* The end of a deletion that a user has asked for is a part of that request. */
static bool ends_a_request(const struct undo_object *o, size_t at)
{
    return o->changes[at].event == EVENT_GONE && at > 0 && o->changes[at - 1].event == EVENT_DELETED &&
           o->changes[at - 1].object != NULL;
}

/* --- the scope --- */

static bool fits(const char *wanted, const char *text) { return wanted[0] == '\0' || strcmp(wanted, text) == 0; }

static bool has_object(const struct undo_scope *s, const struct undo_object *o)
{
    if (s->has_contents && strcmp(o->namespace, s->name) == 0)
        return true;
    return fits(s->resource, o->resource) && fits(s->namespace, o->namespace) && fits(s->name, o->name);
}

/* Whoever removes the last finalizer has not deleted the object. */
static bool has_change(const struct undo_scope *s, const struct undo_change *c)
{
    return c->revision > s->after && c->revision <= s->until && c->time_ms >= s->since_ms &&
           c->time_ms <= s->until_ms &&
           (s->user[0] == '\0' || (strcmp(s->user, c->user) == 0 && c->event != EVENT_GONE));
}

int64_t undo_plan_last_change(const struct undo_plan *p, const struct undo_scope *s)
{
    const struct map_entry *e;
    int64_t last = 0;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        for (size_t i = 0; i < o->count && has_object(s, o); i++)
            if (!o->changes[i].is_undo && !ends_a_request(o, i) &&
                (!s->has_contents || o->changes[i].event >= EVENT_DELETED))
                last = MAX(last, o->changes[i].revision);
    }
    return last;
}

int64_t undo_plan_replaced_at(const struct undo_plan *p, int64_t revision)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        int64_t deletion = 0;
        for (size_t i = 0; i < o->count; i++) {
            const struct undo_change *c = &o->changes[i];
            if (c->revision == revision && c->event == EVENT_CREATED)
                return deletion;
            if (c->event >= EVENT_DELETED && !ends_a_request(o, i))
                deletion = c->is_undo ? 0 : c->revision;
        }
    }
    return -1;
}

int64_t undo_plan_deleted_before(const struct undo_plan *past, const struct undo_object *step, int64_t within_ms)
{
    const struct undo_object *o = undo_plan_find(past, step->resource, step->namespace, slice_str(step->name));
    const struct undo_change *first = NULL;
    for (size_t i = step->count; i-- > 0;)
        if (step->changes[i].is_chosen)
            first = &step->changes[i];
    if (o == NULL || first == NULL || first->event != EVENT_CREATED)
        return 0;

    for (size_t i = o->count; i-- > 0;) {
        const struct undo_change *c = &o->changes[i];
        if (c->revision >= first->revision)
            continue;
        const struct undo_change *request = ends_a_request(o, i) ? c - 1 : c;
        const bool is_recent = c->event >= EVENT_DELETED && first->time_ms - c->time_ms <= within_ms;
        return is_recent && !request->is_undo ? request->time_ms : 0;
    }
    return 0;
}

/* --- consequences --- */

bool undo_plan_scaled_away(const struct undo_plan *p, const char *namespace, const struct json *claim, int64_t revision)
{
    const struct slice pod = claim_condemned_with(claim);
    const char *dash = pod.size == 0 ? NULL : strrchr(pod.data, '-');
    if (dash == NULL)
        return false;

    const struct undo_object *set =
        undo_plan_find(p, STATEFULSETS, namespace, slice_of(pod.data, (size_t)(dash - pod.data)));
    const int64_t ordinal = decimal_parse(slice_str(dash + 1), INT32_MAX);
    for (size_t i = 0; set != NULL && i < set->count; i++) {
        const struct undo_change *c = &set->changes[i];
        if (c->is_chosen && c->revision < revision && statefulset_has_ordinal(c->previous, ordinal) &&
            !statefulset_has_ordinal(c->object, ordinal))
            return true;
    }
    return false;
}

/* The revisions between which a namespace or a CRD took its objects with it. */
struct period {
    int64_t first, last;
};

struct causes {
    const struct undo_plan *plan;
    struct map uids;    /* the objects whose deletion is chosen */
    struct map periods; /* "namespaces/NAME" or "CRDS/NAME" → struct period */
    struct arena memory;
};

static void note_causes(struct causes *all, const struct undo_object *o)
{
    for (size_t i = 0; i < o->count; i++) {
        const struct undo_change *c = &o->changes[i];
        if (!c->is_chosen || c->event < EVENT_DELETED || c->previous == NULL)
            continue;
        (void)map_put(&all->uids, json_string_at(c->previous, "metadata.uid"), all);
        if (c->event == EVENT_GONE || (strcmp(o->resource, NAMESPACES) != 0 && strcmp(o->resource, CRDS) != 0))
            continue;
        const struct slice key = slice_str(arena_printf(&all->memory, "%s/%s", o->resource, o->name));
        const struct period *earlier = map_get(&all->periods, key),
                            period = {earlier != NULL ? earlier->first : c->revision,
                                      i + 1 < o->count ? c[1].revision : INT64_MAX};
        (void)map_put(&all->periods, key, arena_dup(&all->memory, &period, sizeof period));
    }
}

static bool is_in_period(const struct causes *all, const char *resource, const char *name, int64_t revision)
{
    char *key = mem_printf("%s/%s", resource, name);
    const struct period *period = map_get(&all->periods, slice_str(key));
    mem_free(key);
    return period != NULL && revision > period->first && revision <= period->last;
}

static bool is_deleted(const struct causes *all, struct slice uid)
{
    return uid.size > 0 && map_get(&all->uids, uid) != NULL;
}

static bool follows(const struct causes *all, const struct undo_object *o, const struct undo_change *c, int64_t first)
{
    if (c->event < EVENT_DELETED || c->revision < first)
        return false;
    for (struct json_iterator i = json_iterate(json_at(c->previous, "metadata.ownerReferences")); json_next(&i);)
        if (is_deleted(all, json_string_at(i.value, "uid")))
            return true;
    return is_deleted(all, json_string_at(c->previous, "metadata.uid")) ||
           (strcmp(o->resource, VOLUMES) == 0 && is_deleted(all, json_string_at(c->previous, "spec.claimRef.uid"))) ||
           (strcmp(o->resource, CLAIMS) == 0 &&
            undo_plan_scaled_away(all->plan, o->namespace, c->previous, c->revision)) ||
           is_in_period(all, NAMESPACES, o->namespace, c->revision) ||
           is_in_period(all, CRDS, o->resource, c->revision);
}

static void choose(struct undo_plan *p, struct undo_object *o, struct undo_change *c)
{
    p->chosen_count += !c->is_chosen;
    c->is_chosen = o->is_wanted = true;
}

/* Each round reaches one more level of owners. */
static void choose_consequences(struct undo_plan *p, int64_t first)
{
    struct causes all = {.plan = p};
    const struct map_entry *e;
    for (size_t before = 0; before != p->chosen_count;) {
        before = p->chosen_count;
        for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;)
            note_causes(&all, e->value);
        for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
            struct undo_object *o = e->value;
            for (struct undo_change *c = o->changes; c < o->changes + o->count; c++)
                if (!c->is_chosen && follows(&all, o, c, first))
                    choose(p, o, c);
        }
    }
    map_release(&all.uids);
    map_release(&all.periods);
    arena_clear(&all.memory);
}

/* A volume that outlived its claim has no chosen change, but must be bound again. */
static void want_volumes(struct undo_plan *p)
{
    struct undo_object **claims = mem_alloc(p->objects.size * sizeof(struct undo_object *));
    const struct map_entry *e;
    size_t count = 0;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;)
        if (strcmp(((const struct undo_object *)e->value)->resource, CLAIMS) == 0)
            claims[count++] = e->value;
    for (size_t i = 0; i < count; i++) {
        for (const struct undo_change *c = claims[i]->changes; c < claims[i]->changes + claims[i]->count; c++) {
            const struct slice name = json_string_at(c->previous, "spec.volumeName");
            if (!c->is_chosen || c->event < EVENT_DELETED || name.size == 0)
                continue;
            struct undo_object *volume = object_of(p, VOLUMES, SLICE(""), name);
            volume->is_wanted = true;
            volume->claim = claims[i];
        }
    }
    mem_free(claims);
}

/* An age selects another span in each run. Once the mistake has left it, only the undo's own writes would remain.
 * If a part of the mistake remains too, undo_plan_decide protects them. */
static bool is_earlier_undo(const struct undo_scope *s, const struct undo_object *o, size_t at)
{
    const struct undo_change *c = &o->changes[at];
    return s->since_ms > 0 && c->is_undo && (at == 0 || !c[-1].is_chosen);
}

void undo_plan_choose(struct undo_plan *p, const struct undo_scope *s)
{
    const struct map_entry *e;
    int64_t first = INT64_MAX;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        struct undo_object *o = e->value;
        for (size_t i = 0; i < o->count && has_object(s, o); i++) {
            if (!has_change(s, &o->changes[i]) || ends_a_request(o, i))
                continue;
            if (is_earlier_undo(s, o, i)) {
                p->skips_undo = true;
                continue;
            }
            choose(p, o, &o->changes[i]);
            first = MIN(first, o->changes[i].revision);
        }
    }

    p->first_revision = first;
    p->is_by_time = s->since_ms > 0;
    choose_consequences(p, first);
    want_volumes(p);
}
