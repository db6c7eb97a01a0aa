/* Lists the metadata of the live objects near a plan, for its guards; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/undo/objects.h"

#define NEIGHBORS_MAX 500000

/* A user need not have access to all resources, and an aggregated API may be down for long. */
static void note_unlisted(struct undo_neighbors *n, const char *name, bool is_expected, const char *message)
{
    char *text = arena_printf(&n->memory, "%s cannot be listed: %s", name, message);
    if (map_put(&n->unlisted, slice_str(name), text) == NULL && !is_expected)
        buf_printf(&n->failures, "%s\n", text);
}

/* `next` is the continue token, before and after. Returns what api_request does. */
static int list_page(struct undo_session *s, const struct json *resource, const char *collection, struct buf *next,
                     struct err *why)
{
    struct json_doc *d = json_doc_new();
    struct json *page;
    struct buf path = {0};
    buf_append_str(&path, collection);
    kube_path_append(&path, "?limit=500&continue=%.*s", SLICE_ARGS(buf_slice(next)));
    int status = slice_is(json_string_at(resource, "fullName"), "pods") /* their claims are needed too */
                     ? api_request(s->api, "GET", path.data, NULL, d, &page, why)
                     : api_list_metadata(s->api, path.data, d, &page, why);
    if (status == 200 && json_get(page, "items") == NULL)
        status = err_set(why, ERR_CORRUPT, "the response is not a list");

    for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);)
        undo_neighbors_add(&s->neighbors, json_string_at(resource, "fullName").data,
                           json_string_at(resource, "groupVersion"), json_string_at(resource, "kind"), i.value);
    buf_reset(next);
    buf_append_slice(next, json_string_at(page, "metadata.continue"));
    if (next->size > 0 && s->neighbors.objects.size > NEIGHBORS_MAX)
        status = err_set(why, ERR_TOO_LARGE, "there are more than %d objects", NEIGHBORS_MAX);
    buf_release(&path);
    json_doc_free(d);
    return status;
}

static int list_collection(struct undo_session *s, const struct json *resource, const char *namespace, struct err *why)
{
    char *collection = undo_resource_path(resource, namespace);
    struct buf next = {0};
    int status = list_page(s, resource, collection, &next, why);
    while (status == 200 && next.size > 0)
        status = list_page(s, resource, collection, &next, why);
    buf_release(&next);
    mem_free(collection);
    return status;
}

static bool is_forbidden_or_served(int status) { return status == 200 || status == 403 || status == 404; }

/* A user who may not list all namespaces may still list the plan's. Only an interruption is returned as an error. */
static int list_resource(struct undo_session *s, const struct json *resource, const struct map *places, struct err *why)
{
    const char *name = json_string_at(resource, "fullName").data;
    const bool is_namespaced = json_bool_at(resource, "namespaced", false);
    const struct map_entry *e;
    int status = 200;
    for (size_t at = 0; is_forbidden_or_served(status) && (e = map_next(places, &at)) != NULL;) {
        if (e->key_size > 0 && !is_namespaced)
            continue;
        status = list_collection(s, resource, e->key, why);
        if (status != 200 && status != 404)
            note_unlisted(&s->neighbors, name, status == 403, why->message);
        if (status == 200 && e->key_size == 0)
            break;
    }
    return status == ERR_CANCELED ? status : 0;
}

/* The garbage collector and the namespace controller need both verbs too. */
static bool can_be_collected(const struct json *resource)
{
    size_t verbs = 0;
    for (struct json_iterator i = json_iterate(json_get(resource, "verbs")); json_next(&i);)
        verbs += list_has("list delete", json_string(i.value));
    return verbs == 2 && !list_has("events events.events.k8s.io", json_string_at(resource, "fullName"));
}

/* A namespace is gone only after its objects, and a volume has no dependents that hold data. */
static bool may_have_dependents(const struct undo_object *o, const struct undo_change *c)
{
    if (c->event == EVENT_CHANGED)
        return strcmp(o->resource, STATEFULSETS) == 0 &&
               (statefulset_drops_claims(c->previous, c->object) || statefulset_drops_claims(c->object, c->previous));
    return c->event == EVENT_CREATED || !list_has(NAMESPACES " " VOLUMES, slice_str(o->resource));
}

/* The keys are namespaces. The empty one stands for the whole cluster. */
static void collect_places(const struct undo_plan *p, struct map *out)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        for (size_t i = 0; i < o->count; i++)
            if (o->changes[i].is_chosen && may_have_dependents(o, &o->changes[i]))
                (void)map_put(out, slice_str(o->namespace), out);
    }
}

/* The API server responds with 503 for an aggregated API that is down, and the group of such an API has a dot. */
static int note_undiscovered(struct undo_session *s, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(s->undiscovered); json_next(&i);) {
        const int64_t status = json_int_at(i.value, "status", 0);
        if (status == ERR_CANCELED)
            return err_set(reterr, ERR_CANCELED, "interrupted");
        note_unlisted(&s->neighbors, i.key.data, status == 503 && strchr(i.key.data, '.') != NULL,
                      json_string_at(i.value, "message").data);
    }
    return 0;
}

/* A CRD keeps its objects while it serves no version. */
static void note_unserved(struct undo_session *s)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&s->plan.objects, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        if (strcmp(o->resource, CRDS) == 0 && o->live != NULL &&
            json_find(s->resources, "fullName", slice_str(o->name)) == NULL)
            note_unlisted(&s->neighbors, o->name, true, "no version is served");
    }
}

int undo_list_neighbors(struct undo_session *s, struct err *reterr)
{
    struct map places = {0};
    undo_neighbors_reset(&s->neighbors);
    collect_places(&s->plan, &places);
    if (places.size == 0)
        return 0;

    int rv = undo_discover(s, reterr);
    if (rv == 0)
        rv = note_undiscovered(s, reterr);
    note_unserved(s);
    for (struct json_iterator i = json_iterate(s->resources); rv == 0 && json_next(&i);)
        if (can_be_collected(i.value))
            rv = list_resource(s, i.value, &places, reterr);
    map_release(&places);
    return rv;
}
