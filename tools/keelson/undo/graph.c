/* Keeps the objects of an undo, and finds their relatives; see graph.h. */
#include "common/base.h"
#include "tools/keelson/undo/graph.h"

#include <inttypes.h>

#include "common/env/clock.h"
#include "common/kube/early_removals.h"

/* Beyond this, changes of rebuilt objects are dropped. The plan would only name them. */
#define REBUILT_CHANGES_MAX (UNDO_CHANGES_MAX / 4)
#define STATE_KEY "%s/%s/%" PRId64

void undo_graph_init(struct undo_graph *g) { *g = (struct undo_graph){.doc = json_doc_new()}; }

static void state_release(struct undo_state *state) { map_release(&state->versions); }

void undo_graph_release(struct undo_graph *g)
{
    MAP_RELEASE_WITH(&g->states, state_release);
    map_release(&g->by_name);
    map_release(&g->by_uid);
    map_release(&g->unlisted);
    map_release(&g->removed);
    json_doc_free(g->doc);
    arena_clear(&g->memory);
    *g = (struct undo_graph){0};
}

/* --- objects --- */

/* Takes `key`. */
static void *look_up(const struct map *map, char *key)
{
    void *value = map_get(map, slice_str(key));
    mem_free(key);
    return value;
}

struct undo_object *undo_graph_object(struct undo_graph *g, const char *resource, struct slice namespace,
                                      struct slice name)
{
    SCOPED_TEXT char *key = mem_printf("%s/%.*s/%.*s", resource, SLICE_ARGS(namespace), SLICE_ARGS(name));
    struct undo_object *o = map_get(&g->by_name, slice_str(key));
    if (o == NULL) {
        o = arena_alloc(&g->memory, sizeof *o);
        *o = (struct undo_object){.resource = arena_strdup(&g->memory, slice_str(resource)),
                                  .namespace = arena_strdup(&g->memory, namespace),
                                  .name = arena_strdup(&g->memory, name),
                                  .version = "v1"};
        (void)map_put(&g->by_name, slice_str(key), o);
        ARENA_GROW(&g->memory, g->objects, g->count, g->capacity, 64);
        g->objects[g->count++] = o;
    }
    return o;
}

static void note_uid(struct undo_graph *g, struct undo_object *o, const struct json *version)
{
    if (object_uid(version).size > 0)
        (void)map_put(&g->by_uid, object_uid(version), o);
}

void undo_graph_set_live(struct undo_graph *g, struct undo_object *o, const struct json *live)
{
    o->live = live;
    note_uid(g, o, live);
}

/* --- changes --- */

static struct undo_change change_of(const char *resource, const struct json *item)
{
    static const char *const events[] = {"created", "changed", "deleted", "gone"};
    struct undo_change c = {.revision = json_int_at(item, "revision", 0),
                            .is_automatic = json_bool_at(item, "automatic", false),
                            .is_undo = json_bool_at(item, "undo", false),
                            .is_unreadable = json_bool_at(item, "unreadable", false),
                            .object = json_get(item, "object"),
                            .previous = json_get(item, "previous")};
    while (c.event < EVENT_OTHER && !slice_is(json_string_at(item, "event"), events[c.event]))
        c.event++;

    int64_t us = 0;
    (void)time_parse(json_string_at(item, "time"), &us); /* it may be unknown */
    c.time_ms = us / 1000;

    c.role = object_role(resource, c.previous != NULL ? c.previous : c.object);
    if (c.event == EVENT_CHANGED && c.role != object_role(resource, c.object))
        c.role = ROLE_ORDINARY;
    return c;
}

static bool changes_desired_state(const struct undo_change *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return !object_is_equal(object_desired_state(d, c->object), object_desired_state(d, c->previous));
}

/* Without the status subresource, the API server takes a controller's write for a user's. */
static bool is_report(const char *resource, const struct undo_change *c)
{
    return c->event == EVENT_CHANGED && !c->is_undo && resource_is_custom(resource) &&
           json_get(c->object, "status") != NULL && json_get(c->object, "spec") != NULL &&
           object_is_equal(json_get(c->object, "spec"), json_get(c->previous, "spec")) &&
           !object_is_equal(json_get(c->object, "status"), json_get(c->previous, "status"));
}

static bool matters(const struct undo_graph *g, const struct undo_change *c)
{
    if (c->event == EVENT_OTHER || (c->role == ROLE_REBUILT && g->change_count > REBUILT_CHANGES_MAX))
        return false;
    if (c->is_unreadable)
        return true;
    if ((c->event != EVENT_CREATED && c->previous == NULL) || (c->event <= EVENT_CHANGED && c->object == NULL))
        return false;
    return c->event != EVENT_CHANGED || changes_desired_state(c);
}

static const struct json *keep_version(struct undo_graph *g, struct undo_object *o, const struct undo_change *c,
                                       const struct json *version)
{
    note_uid(g, o, version);
    return c->role == ROLE_REBUILT ? object_outline(g->doc, version) : json_copy(g->doc, version);
}

const char *undo_item_resource(struct undo_graph *g, const struct json *item)
{
    const struct slice group = json_string_at(item, "group");
    return arena_printf(&g->memory, "%.*s%s%.*s", SLICE_ARGS(json_string_at(item, "resource")),
                        group.size > 0 ? "." : "", SLICE_ARGS(group));
}

void undo_graph_add_change(struct undo_graph *g, const struct json *item)
{
    const char *resource = undo_item_resource(g, item);
    const struct slice namespace = json_string_at(item, "namespace"), name = json_string_at(item, "name");
    struct undo_change c = change_of(resource, item);
    c.is_report = is_report(resource, &c);
    const bool finalizes = c.event >= EVENT_GONE && json_at(c.previous, "metadata.finalizers") != NULL;
    const bool follows = !c.is_automatic && (finalizes || (c.is_report && changes_desired_state(&c)));

    if (matters(g, &c)) {
        struct undo_object *o = undo_graph_object(g, resource, namespace, name);
        c.user = arena_strdup(&g->memory, json_string_at(item, "user"));
        c.object = keep_version(g, o, &c, c.object);
        c.previous = keep_version(g, o, &c, c.previous);

        ARENA_GROW(&g->memory, o->changes, o->count, o->capacity, 2);
        o->changes[o->count++] = c;
        g->change_count++;
    }

    const struct undo_object *o = follows ? undo_graph_object(g, resource, namespace, name) : NULL;
    if (o != NULL && o->count > 0) {
        o->changes[o->count - 1].follower = arena_strdup(&g->memory, json_string_at(item, "user"));
        o->changes[o->count - 1].followed = c.revision;
    }
}

const struct json *undo_last_version(const struct undo_object *o)
{
    for (size_t i = o->count; i-- > 0;) {
        const struct undo_change *c = &o->changes[i];
        if (c->object != NULL || c->previous != NULL)
            return c->object != NULL ? c->object : c->previous;
    }
    return NULL;
}

/* --- early removals --- */

void undo_graph_add_report(struct undo_graph *g, struct slice text)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *report = NULL;
    (void)json_parse(d, text, &report, NULL); /* not every host has one */

    for (struct json_iterator i = json_iterate(json_get(report, "removedEarly")); json_next(&i);) {
        struct slice rest = json_string_at(i.value, "text");
        if (!slice_has_prefix(rest, SLICE(EARLY_REMOVAL_OF_VOLUME)))
            continue;

        rest = slice_from(rest, strlen(EARLY_REMOVAL_OF_VOLUME));
        (void)map_put(&g->removed, slice_cut(&rest, ','), g);
    }
}

/* --- states --- */

struct undo_state *undo_graph_add_state(struct undo_graph *g, const struct undo_object *o, int64_t revision)
{
    struct undo_state *state = arena_alloc(&g->memory, sizeof *state);
    const char *key = arena_printf(&g->memory, STATE_KEY, o->resource, o->namespace, revision);
    const void *replaced = map_put(&g->states, slice_str(key), state);
    ASSERT(replaced == NULL);
    return state;
}

struct undo_state *undo_graph_state(const struct undo_graph *g, const struct undo_object *o, int64_t revision)
{
    return look_up(&g->states, mem_printf(STATE_KEY, o->resource, o->namespace, revision));
}

/* --- relatives --- */

struct undo_object *undo_graph_find(const struct undo_graph *g, const char *resource, const char *namespace,
                                    struct slice name)
{
    return look_up(&g->by_name, mem_printf("%s/%s/%.*s", resource, namespace, SLICE_ARGS(name)));
}

struct undo_object *undo_graph_with_uid(const struct undo_graph *g, struct slice uid)
{
    return uid.size == 0 ? NULL : map_get(&g->by_uid, uid);
}

struct undo_object *undo_graph_namespace(const struct undo_graph *g, const struct undo_object *o)
{
    return undo_graph_find(g, NAMESPACES, "", slice_str(o->namespace));
}

struct undo_object *undo_graph_crd(const struct undo_graph *g, const struct undo_object *o)
{
    return undo_graph_find(g, CRDS, "", slice_str(o->resource));
}

struct undo_object *undo_graph_service(const struct undo_graph *g, const struct undo_object *o)
{
    return undo_is(o, "endpoints") ? undo_graph_find(g, "services", o->namespace, slice_str(o->name)) : NULL;
}

struct undo_object *undo_graph_volume(const struct undo_graph *g, const struct json *claim)
{
    return undo_graph_find(g, VOLUMES, "", json_string_at(claim, "spec.volumeName"));
}

struct undo_object *undo_graph_owner(const struct undo_graph *g, const struct json *reference)
{
    return undo_graph_with_uid(g, json_string_at(reference, "uid"));
}

struct undo_object *undo_graph_live_owner(const struct undo_graph *g, const struct json *reference)
{
    struct undo_object *o = undo_graph_owner(g, reference);
    return o != NULL && slice_equal(object_uid(o->live), json_string_at(reference, "uid")) ? o : NULL;
}

/* The claim is named TEMPLATE-SET-ORDINAL, and the first two may have dashes. */
struct undo_object *undo_graph_statefulset(const struct undo_graph *g, const struct undo_object *claim)
{
    if (!undo_is(claim, CLAIMS))
        return NULL;

    for (const char *begin = claim->name, *end = strrchr(begin, '-'); (begin = strchr(begin, '-')) != end;) {
        begin++;
        struct undo_object *set =
            undo_graph_find(g, STATEFULSETS, claim->namespace, slice_of(begin, (size_t)(end - begin)));
        if (set != NULL && statefulset_claim_ordinal(undo_last_version(set), claim->name) >= 0)
            return set;
    }
    return NULL;
}

bool undo_is_present(const struct undo_object *o)
{
    return o != NULL && o->live != NULL && !object_is_terminating(o->live);
}

bool undo_uses_claim(const struct undo_object *pod, const struct undo_object *claim)
{
    return undo_is(pod, "pods") && strcmp(pod->namespace, claim->namespace) == 0 &&
           workload_mounts(pod->live, claim->name);
}

/* --- texts --- */

char *undo_printable(char *text)
{
    for (char *c = text; *c != '\0'; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = '?';
    return text;
}

const char *undo_title(struct undo_graph *g, const struct undo_object *o)
{
    return undo_printable(arena_printf(&g->memory, "%s/%s%s%s", o->resource, o->name,
                                       o->namespace[0] != '\0' ? " -n " : "", o->namespace));
}

const char *undo_time(struct undo_graph *g, int64_t time_ms, int digits)
{
    char text[TIME_TEXT_MAX];
    time_format(time_ms * 1000, digits, text);
    return arena_strdup(&g->memory, slice_str(text));
}

const char *undo_describe(struct undo_graph *g, const struct undo_change *c, const char *verb)
{
    static const char *const verbs[] = {"created", "changed", "deleted", "deleted"};
    const char *user = c->user[0] == '\0' ? "a controller" : arena_printf(&g->memory, "\"%s\"", c->user);
    return undo_printable(arena_printf(&g->memory, "%s by %s%s at %s (revision %" PRId64 ")",
                                       verb != NULL ? verb : verbs[c->event], user, c->is_undo ? " in an undo" : "",
                                       undo_time(g, c->time_ms, 3), c->revision));
}

const char *undo_describe_deletion(struct undo_graph *g, const struct undo_object *o)
{
    char *text = NULL;
    for (struct json_iterator i = json_iterate(json_at(o->live, "metadata.finalizers")); json_next(&i);)
        text = arena_printf(&g->memory, "%s %.*s", text != NULL ? text : "its deletion waits for the finalizer",
                            SLICE_ARGS(json_string(i.value)));
    return text != NULL ? undo_printable(text)
                        : "it is still being deleted: kubectl delete it again to see what holds it";
}
