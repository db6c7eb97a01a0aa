/* Reads the live state: in whole the objects of the mistake and those that they name, and in outline all others in
 * their namespaces; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include "common/kube/fields.h"
#include "common/kube/path.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/settings/settings.h"

#define OBJECTS_MAX 500000
#define LISTED_IN_WHOLE "pods services serviceaccounts " CLAIMS /* the others need only their metadata */

/* --- lists --- */

static void add_listed(struct undo_session *s, const struct json *resource, const struct json *item)
{
    struct undo_graph *g = &s->graph;
    if (object_uid(item).size == 0) /* an aggregated API may serve computed objects */
        return;

    struct undo_object *o =
        undo_graph_object(g, json_string_at(resource, "fullName").data, json_string_at(item, "metadata.namespace"),
                          json_string_at(item, "metadata.name"));
    if (o->is_whole)
        return;

    o->listed_in = s->round;
    o->version = json_string_at(resource, "groupVersion").data;
    if (!json_same(json_at(item, "metadata.resourceVersion"), json_at(o->live, "metadata.resourceVersion")))
        undo_graph_set_live(g, o, object_outline(g->doc, item));
}

/* Returns what api_request does. */
static int list_collection(struct undo_session *s, const struct json *resource, const char *namespace, struct err *why)
{
    const struct slice name = json_string_at(resource, "fullName");
    struct slice next = SLICE("");
    int status;
    do {
        SCOPED(buf_release) struct buf path = {0};
        discovery_path(json_string_at(resource, "groupVersion"), name, slice_str(namespace), &path);
        kube_path_append(&path, "?limit=500&continue=%.*s", SLICE_ARGS(next));

        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct undo_request r = {.method = "GET",
                                 .path = path.data,
                                 .wants_metadata = !list_has(LISTED_IN_WHOLE, name),
                                 .accepts_failure = resource_is_custom(name.data)}; /* its webhook may be missing */
        status = undo_send(s, &r, d);
        *why = r.why;
        if (status == 200 && json_get(r.response, "items") == NULL)
            status = err_set(why, ERR_CORRUPT, "the response is not a list");

        for (struct json_iterator i = json_iterate(json_get(r.response, "items")); json_next(&i);)
            add_listed(s, resource, i.value);
        next = arena_slice(&s->graph.memory, json_string_at(r.response, "metadata.continue"));
        if (next.size > 0 && s->graph.count > OBJECTS_MAX)
            status = err_set(why, ERR_TOO_LARGE, "there are more than %d objects", OBJECTS_MAX);
    } while (status == 200 && next.size > 0);
    return status;
}

/* A user need not have access to all resources, and an aggregated API may be down for long. */
static void note_unlisted(struct undo_session *s, const char *name, bool is_expected, const char *message)
{
    char *text = UNDO_TEXT(&s->plan, "%s cannot be listed: %s", name, message);
    if (map_put(&s->graph.unlisted, slice_str(name), text) == NULL && !is_expected)
        undo_note_gap(s, text);
}

/* Returns what api_request does. */
static int list_or_note(struct undo_session *s, const struct json *resource, const char *namespace)
{
    const char *name = json_string_at(resource, "fullName").data;
    struct err why;
    const int status = list_collection(s, resource, namespace, &why);
    if (status != 200 && status != 404)
        note_unlisted(s, name, status == 403, why.message);

    if (status == 403) {
        s->is_limited = true;
        (void)map_put(&s->forbidden, slice_str(UNDO_TEXT(&s->plan, "%s/%s", name, namespace)), s);
    }
    return status;
}

/* The keys of `places` are namespaces. A user who may not list all of them may still list the mistake's. */
static void list_resource(struct undo_session *s, const struct json *resource, const struct map *places,
                          bool is_everywhere)
{
    if (is_everywhere && list_or_note(s, resource, "") != 403)
        return;

    const struct map_entry *e;
    for (size_t at = 0; json_bool_at(resource, "namespaced", false) && (e = map_next(places, &at)) != NULL;)
        if (e->key_size > 0)
            (void)list_or_note(s, resource, e->key); /* it has noted a failure */
}

/* The empty key stands for the whole cluster. A namespace is gone only after its objects, and a volume has no
 * dependents that hold data. */
static void collect_places(const struct undo_graph *g, struct map *out)
{
    UNDO_EACH (o, g) {
        const bool leaves_nothing = undo_is(o, NAMESPACES) || undo_is(o, VOLUMES);
        if (undo_is(o, NAMESPACES) && undo_loss(o) != NULL && object_is_terminating(o->live))
            (void)map_put(out, slice_str(o->name), out); /* for the objects that hold it */
        UNDO_EACH_CHANGE (c, o) {
            const struct slice claim_place = json_string_at(c->previous, "spec.claimRef.namespace");
            if (undo_is(o, VOLUMES) && c->event >= EVENT_DELETED && c->cause == c->revision && claim_place.size > 0)
                (void)map_put(out, claim_place, out); /* its claim may stay */
            if (c->cause != 0 && undo_reaches_others(c) && (c->event == EVENT_CREATED || !leaves_nothing))
                (void)map_put(out, slice_str(o->namespace), out);
        }
    }
}

static bool has_undone(const struct undo_graph *g, const char *resource)
{
    UNDO_EACH (o, g)
        if (undo_is(o, resource) && undo_first_undone(o) != NULL)
            return true;
    return false;
}

/* The API server responds with 503 for an aggregated API that is down, and the group of such an API has a dot. A CRD
 * keeps its objects while it serves no version. */
static void note_unserved(struct undo_session *s, const struct discovered *all)
{
    for (struct json_iterator i = json_iterate(all->failures); json_next(&i);)
        note_unlisted(s, i.key.data, json_int_at(i.value, "status", 0) == 503 && strchr(i.key.data, '.') != NULL,
                      json_string_at(i.value, "message").data);

    UNDO_EACH (o, &s->graph)
        if (undo_is(o, CRDS) && undo_is_present(o) && json_find(all->resources, "fullName", slice_str(o->name)) == NULL)
            note_unlisted(s, o->name, true, "no version is served");
}

/* Any Service may have taken an address. Nodes report the data that they have removed. */
static void list_places(struct undo_session *s, const struct discovered *all, const struct map *places)
{
    s->round++;
    for (struct json_iterator i = json_iterate(all->resources); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "fullName");
        const bool is_everywhere = map_get(places, SLICE("")) != NULL ||
                                   (slice_is(name, "services") && has_undone(&s->graph, "services")) ||
                                   (slice_is(name, "nodes") && has_undone(&s->graph, VOLUMES));
        if (resource_is_collected(i.value))
            list_resource(s, i.value, places, is_everywhere);
    }

    UNDO_EACH (o, &s->graph)
        if (!o->is_whole && o->listed_in != s->round)
            o->live = NULL;
}

int undo_list_surroundings(struct undo_session *s, struct err *reterr)
{
    struct discovered all;
    const int rv = discovery_list(&s->discovery, &all, reterr);
    if (rv != 0)
        return rv;

    SCOPED(map_release) struct map places = {0};
    collect_places(&s->graph, &places);
    list_places(s, &all, &places);
    if (places.size > 0)
        note_unserved(s, &all);
    return s->is_interrupted ? err_set(reterr, ERR_CANCELED, "interrupted") : 0;
}

int undo_list_pods(struct undo_session *s, const char *namespace, struct err *reterr)
{
    const struct json *pods;
    const int rv = discovery_find(&s->discovery, SLICE("v1"), "name", SLICE("pods"), &pods, reterr);
    if (rv != 0)
        return rv;

    const int status = list_collection(s, pods, namespace, reterr);
    return status == 403 ? ERR_FORBIDDEN : api_result(status, reterr);
}

/* --- a volume's claim --- */

/* `ret` gets only the names for a request, and is not a part of the graph. */
static int locate_owner(struct undo_session *s, const struct undo_object *o, const struct json *reference,
                        struct undo_object *ret, struct err *reterr)
{
    const struct json *resource;
    const int rv = discovery_find_in_group(&s->discovery, json_string_at(reference, "apiVersion"), "kind",
                                           json_string_at(reference, "kind"), &resource, reterr);
    if (rv == 0)
        *ret = (struct undo_object){.resource = json_string_at(resource, "fullName").data,
                                    .namespace = json_bool_at(resource, "namespaced", false) ? o->namespace : "",
                                    .name = json_string_at(reference, "name").data,
                                    .version = json_string_at(resource, "groupVersion").data};
    return rv;
}

/* The garbage collector leaves an object while one of its owners stays. */
static bool stays(struct undo_session *s, const struct undo_object *o, const struct json *reference, int *reads_left)
{
    const struct slice uid = json_string_at(reference, "uid");
    if (!undo_is_present(o) || (uid.size > 0 && !slice_equal(uid, object_uid(o->live))))
        return false;

    for (struct json_iterator i = json_iterate(object_owners(o->live)); json_next(&i) && (*reads_left)-- > 0;) {
        struct undo_object owner = {0};
        struct err why;
        if (locate_owner(s, o, i.value, &owner, &why) == 0)
            undo_peek(s, &owner);
        if (stays(s, &owner, i.value, reads_left))
            return true;
    }
    return json_size(object_owners(o->live)) == 0;
}

int undo_confirm_claim(struct undo_session *s, const struct undo_object *volume, struct err *reterr)
{
    const struct json *reference = json_at(volume->live, "spec.claimRef");
    const struct slice place = json_string_at(reference, "namespace"), name = json_string_at(reference, "name");
    struct undo_object claim = {.resource = CLAIMS, .namespace = place.data, .name = name.data, .version = "v1"};
    struct undo_object namespace = {.resource = NAMESPACES, .namespace = "", .name = place.data, .version = "v1"};
    if (place.size > 0 && name.size > 0) {
        undo_peek(s, &namespace);
        undo_peek(s, &claim);
    }

    int reads_left = UNDO_OWNER_DEPTH_MAX;
    const bool is_unclaimed = json_get(reference, "uid") == NULL && claim.live == NULL && claim.unavailable == NULL;
    if (is_unclaimed ||
        (undo_is_present(&namespace) && !claim_is_condemned(claim.live) && stays(s, &claim, reference, &reads_left)))
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "the volume keeps the policy Retain, because its claim, or that claim's namespace or owner, is "
                   "deleted or unreadable");
}

/* --- whole objects --- */

static void get_once(struct undo_session *s, struct undo_object *o)
{
    if (s->failure.code == 0 && o->read_in != s->round)
        (void)undo_get(s, o, &s->failure); /* the caller returns the failure */
    o->read_in = s->round;
}

static struct undo_object *get_named(struct undo_session *s, const char *resource, const char *namespace,
                                     struct slice name)
{
    struct undo_object *o = undo_graph_object(&s->graph, resource, slice_str(namespace), name);
    if (undo_is(o, CRDS))
        o->version = "apiextensions.k8s.io/v1";
    if (undo_is(o, "controllerrevisions.apps"))
        o->version = "apps/v1";
    get_once(s, o);
    return o;
}

/* For a CRD that has yet to return. */
static const char *version_served_by(struct undo_graph *g, const struct json *crd, struct slice stored)
{
    const char *chosen = stored.data;
    for (struct json_iterator i = json_iterate(json_at(crd, "spec.versions")); json_next(&i);) {
        if (!json_bool_at(i.value, "served", false))
            continue;
        chosen = arena_printf(&g->memory, "%.*s/%.*s", SLICE_ARGS(json_string_at(crd, "spec.group")),
                              SLICE_ARGS(json_string_at(i.value, "name")));
        if (slice_is(stored, chosen))
            break;
    }
    return chosen;
}

/* A path that is not served responds with 404, which does not show that the object is gone. */
static void get_in_served_version(struct undo_session *s, struct undo_object *o, struct slice stored)
{
    const struct json *resource;
    struct err why;
    const int rv = discovery_find_in_group(&s->discovery, stored, "fullName", slice_str(o->resource), &resource, &why);
    if (rv != 0 && rv != ERR_NOT_FOUND) {
        o->unavailable = arena_strdup(&s->graph.memory, slice_str(why.message));
        return;
    }

    o->version = rv == 0 ? json_string_at(resource, "groupVersion").data : stored.data;
    const struct undo_object *crd = NULL;
    if (rv != 0 || !slice_is(stored, o->version))
        crd = get_named(s, CRDS, "", slice_str(o->resource));
    if (rv != 0 && undo_loss(crd) != NULL)
        o->version = version_served_by(&s->graph, undo_loss(crd)->previous, stored);

    get_once(s, o);
    if (rv != 0 && undo_loss(crd) == NULL && undo_is_present(crd))
        o->unavailable = "its CRD serves no version";
}

/* An owner that was replaced long ago is found by its name. */
static void get_owner(struct undo_session *s, struct undo_object *o, const struct json *reference)
{
    struct undo_object *owner = undo_graph_owner(&s->graph, reference);
    if (undo_first_undone(owner) != NULL)
        return;

    struct undo_object named;
    struct err why;
    const int rv = locate_owner(s, o, reference, &named, &why);
    if (rv != 0 && rv != ERR_NOT_FOUND)
        o->unavailable = arena_printf(&s->graph.memory, "one of its owners cannot be found: %s", why.message);
    if (rv != 0)
        return;

    owner = undo_graph_object(&s->graph, named.resource, slice_str(named.namespace), slice_str(named.name));
    if (undo_graph_owner(&s->graph, reference) == NULL)
        (void)map_put(&s->graph.by_uid, json_string_at(reference, "uid"), owner);
    if (undo_first_undone(owner) != NULL)
        return;

    owner->version = named.version;
    get_once(s, owner);
}

static void get_relatives(struct undo_session *s, struct undo_object *o, const struct json *version)
{
    for (struct json_iterator i = json_iterate(object_owners(version)); json_next(&i);)
        if (json_find(object_owners(o->live), "uid", json_string_at(i.value, "uid")) == NULL)
            get_owner(s, o, i.value);

    const struct slice place = json_string_at(version, "spec.claimRef.namespace");
    const struct slice claim = json_string_at(version, "spec.claimRef.name");
    if (undo_is(o, CLAIMS) && json_string_at(version, "spec.volumeName").size > 0)
        get_named(s, VOLUMES, "", json_string_at(version, "spec.volumeName"));
    if (undo_is(o, VOLUMES) && volume_is_retained(version) && claim.size > 0 && place.size > 0)
        get_named(s, CLAIMS, place.data, claim);
    if (undo_is(o, STATEFULSETS) && workload_is_rolling(version))
        get_named(s, "controllerrevisions.apps", o->namespace, json_string_at(version, "status.currentRevision"));
    if (undo_is(o, "secrets") && token_account_name(version).size > 0)
        get_named(s, "serviceaccounts", o->namespace, token_account_name(version));
}

static void get_undone(struct undo_session *s, struct undo_object *o)
{
    bool is_first = true;
    UNDO_EACH_CHANGE (c, o) {
        const struct json *version = c->previous != NULL ? c->previous : c->object;
        if (c->cause == 0 || undo_is_rebuilt(&s->graph, c))
            continue;

        const struct slice stored = json_string_at(version, "apiVersion");
        if (is_first)
            get_in_served_version(s, o, stored.size > 0 ? stored : slice_str(o->version));
        is_first = false;

        get_relatives(s, o, c->event >= EVENT_DELETED ? undo_version_before(&s->graph, o, c) : version);
        get_relatives(s, o, o->live);
    }
}

/* Masters report in a ConfigMap, and nodes in an annotation (health/report.h). */
static void collect_removals(struct undo_session *s)
{
    const struct undo_object *masters = get_named(s, "configmaps", "kube-system", SLICE("keelson-reports"));
    for (struct json_iterator i = json_iterate(json_get(masters->live, "data")); json_next(&i);)
        undo_graph_add_report(&s->graph, json_string(i.value));
    UNDO_EACH (o, &s->graph)
        if (undo_is(o, "nodes"))
            undo_graph_add_report(&s->graph,
                                  json_string(json_get(json_at(o->live, "metadata.annotations"), REPORT_ANNOTATION)));
}

static int get_objects(struct undo_session *s, struct err *reterr)
{
    s->failure.code = 0;
    s->round++;
    UNDO_EACH (o, &s->graph)
        get_undone(s, o);
    UNDO_EACH (o, &s->graph)
        if (o->is_whole || o->former_owners != NULL)
            get_once(s, o);

    if (has_undone(&s->graph, VOLUMES))
        collect_removals(s);
    return s->failure.code == 0 ? 0 : err_set(reterr, s->failure.code, "%s", s->failure.message);
}

/* --- deletions in progress --- */

static bool is_awaited(const struct undo_graph *g, const struct undo_object *o)
{
    return undo_is_doomed(g, o) && undo_find_holder(g, o) == NULL;
}

/* Returns the number of objects that it has waited for, or an error. */
static int await_deletions(struct undo_session *s, uint64_t deadline_ms, struct err *reterr)
{
    int count = 0;
    UNDO_EACH (o, &s->graph) {
        if (!is_awaited(&s->graph, o))
            continue;

        count++;
        int rv = undo_get(s, o, reterr);
        if (rv == 0 && is_awaited(&s->graph, o))
            undo_say(s, "waiting until %s is deleted, for at most --wait", undo_title(&s->graph, o));
        while (rv == 0 && is_awaited(&s->graph, o) && undo_pause(s, deadline_ms))
            rv = undo_get(s, o, reterr);
        if (rv != 0)
            return rv;
    }
    return count;
}

/* The changes are read last, so that they explain each live object. The graph is complete when no deletion has joined
 * the mistake meanwhile. */
int undo_read_again(struct undo_session *s, struct err *reterr)
{
    int rv = 0;
    for (size_t known = SIZE_MAX; rv == 0 && known != s->mistake.count;) {
        known = s->mistake.count;
        rv = get_objects(s, reterr);
        if (rv == 0)
            rv = undo_read_past(s, reterr);
    }
    return rv == 0 && s->is_limited ? undo_find_hidden_dependents(s, reterr) : rv;
}

static int read_all(struct undo_session *s, struct err *reterr)
{
    int rv = undo_read_past(s, reterr);
    if (rv == 0)
        rv = undo_list_surroundings(s, reterr);
    if (rv == 0)
        rv = undo_find_hidden_contents(s, reterr);
    if (rv == 0)
        rv = undo_find_orphans(s, reterr);
    if (rv == 0)
        undo_find_hidden_survivors(s);
    return rv != 0 ? rv : undo_read_again(s, reterr);
}

int undo_read(struct undo_session *s, struct err *reterr)
{
    const uint64_t deadline_ms = undo_deadline(s);
    int rv = undo_survey(s, reterr);
    if (rv == 0)
        rv = undo_check_access(s, reterr);
    if (rv != 0 || s->places.size == 0)
        return rv;

    rv = read_all(s, reterr);
    for (bool has_time = true; rv == 0 && has_time;) {
        const int awaited = await_deletions(s, deadline_ms, reterr);
        if (awaited <= 0)
            return awaited;

        has_time = undo_pause(s, deadline_ms);
        rv = read_all(s, reterr);
    }
    return rv;
}
