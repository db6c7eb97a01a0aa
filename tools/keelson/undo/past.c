/* Reads the archive: the changes, which say who did what, and the states just before a mistake; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <inttypes.h>

#include "common/kube/archive_api.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"

#define PLACES_MAX 50         /* with more, all changes are read */
#define OWNERS_BYTES_MAX 3000 /* the UIDs in one request */
#define SITTING_MS 3600000    /* two changes within this time may be a mistake and a reaction to it */
#define BEYOND_ALL_REVISIONS "576460752303423488"

/* Takes `query`. */
static int get_page(struct undo_session *s, char *query, struct json_doc *d, struct json **ret, struct err *reterr)
{
    char *path = mem_printf(ARCHIVE_CHANGES_PATH "%s&objects=true", query);
    struct undo_request r = {.method = "GET", .path = path};
    const int status = undo_send(s, &r, d);
    mem_free(path);
    mem_free(query);

    *ret = status == 200 ? r.response : NULL;
    if (status == 200)
        return 0;
    if (status == 403 || (status == 404 && r.response == NULL))
        return err_set(reterr, ERR_UNAVAILABLE,
                       "the API server does not serve " ARCHIVE_CHANGES_PATH " to you (%d): are all masters upgraded?",
                       status);

    const struct slice message = json_string_at(r.response, "message");
    return err_set(reterr, status < 0 ? status : ERR_UNAVAILABLE, "%s",
                   message.size > 0 ? message.data : r.why.message);
}

int undo_current_revision(struct undo_session *s, int64_t *ret, struct err *reterr)
{
    struct json *page;
    const int rv = get_page(s, mem_strdup("?after=" BEYOND_ALL_REVISIONS), s->graph.doc, &page, reterr);
    *ret = json_int_at(page, "revision", 0);
    return rv;
}

/* The end of a span is as ambiguous as the beginning of the next one. No object has the selected name. */
int undo_locate_end(struct undo_session *s, struct err *reterr)
{
    const char *since = undo_time(&s->graph, s->plan.scope.until_ms + 1, 3);
    struct json *page;
    const int rv = get_page(s, kube_path("?select=*/*/*/.&since=%s", since), s->graph.doc, &page, reterr);
    s->plan.scope.reached = json_int_at(page, "after", 0);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "--until");
}

/* --- selectors --- */

/* A name with a comma cannot be written in a selector, so all names are read for it. */
static const char *selector(struct undo_graph *g, const char *resource, const char *namespace, const char *name)
{
    struct slice group = slice_str(resource[0] != '\0' ? resource : "*.*");
    const struct slice plural = slice_cut(&group, '.');
    return arena_printf(&g->memory, "%.*s/%.*s/%s/%s", SLICE_ARGS(group), SLICE_ARGS(plural), namespace,
                        name[0] == '\0' || strpbrk(name, ",/") != NULL ? "*" : name);
}

static const char *or_anywhere(const char *namespace) { return namespace[0] == '\0' ? "*" : namespace; }

/* The dependents of a cluster-scoped object may be anywhere. */
static void add_places(struct undo_graph *g, struct map *places, const struct undo_object *o, bool reaches_others)
{
    const bool is_namespace = undo_is(o, NAMESPACES);
    const char *const rows[][2] = {{o->resource, o->namespace},
                                   {NAMESPACES, ""},
                                   {"", is_namespace ? o->name : or_anywhere(o->namespace)},
                                   {is_namespace ? "" : VOLUMES, ""}};
    for (size_t i = 0; i < (reaches_others ? ARRAY_LEN(rows) : 2) && places->size <= PLACES_MAX; i++)
        (void)map_put(places, slice_str(selector(g, rows[i][0], rows[i][1], "")), places);
}

static void select_places(struct undo_graph *g, struct buf *out)
{
    SCOPED(map_release) struct map places = {0};
    UNDO_EACH (o, g)
        UNDO_EACH_CHANGE (c, o)
            if (c->cause != 0)
                add_places(g, &places, o, undo_reaches_others(c));

    const struct map_entry *e;
    for (size_t at = 0; places.size <= PLACES_MAX && (e = map_next(&places, &at)) != NULL;)
        buf_printf(out, "%s%s", out->size > 0 ? "," : "", e->key);
    if (places.size > PLACES_MAX)
        buf_append_str(out, selector(g, "", "*", ""));
}

/* --- changes --- */

struct query {
    const char *select, *user; /* may be empty */
    int64_t after, until;      /* `after` -1: from `since_ms`. It advances with each page */
    int64_t since_ms;
    struct slice owners;
    bool ignores_gaps;
    bool asks_predecessor, has_predecessor;
};

static int64_t start_of(const struct undo_scope *scope) { return undo_scope_is_by_time(scope) ? -1 : scope->after; }

/* Only its resource is known, so the owner counts as its controller. */
static enum object_role role_of_dependent(struct json_doc *d, const char *resource, const struct json *owner)
{
    struct json *dependent = json_new_object(d), *reference = json_new_object(d);
    json_set_string(d, reference, "apiVersion", json_string_at(owner, "apiVersion"));
    json_set_string(d, reference, "kind", json_string_at(owner, "kind"));
    json_set_bool(d, reference, "controller", true);
    json_append(json_ensure_array(d, json_ensure_object(d, dependent, "metadata"), "ownerReferences"), reference);
    return object_role(resource, dependent);
}

/* A Service owns the Endpoints that are rebuilt from its selector. undo_find_hidden_contents covers the others. */
static void note_forbidden(struct undo_graph *g, struct undo_object *owner, const char *resource)
{
    if (undo_loss(owner) == NULL || (undo_is(owner, "services") && strcmp(resource, "endpoints") == 0))
        return;

    if (role_of_dependent(g->doc, resource, undo_loss(owner)->previous) == ROLE_ORDINARY)
        owner->forbidden = resource;
}

/* Only a deleted dependent has a revision. */
static void note_hidden(struct undo_session *s, const struct json *page)
{
    for (struct json_iterator i = json_iterate(json_get(page, "hidden")); json_next(&i);) {
        struct undo_object *owner = undo_graph_with_uid(&s->graph, json_string_at(i.value, "owner"));
        if (undo_loss(owner) != NULL && json_int_at(i.value, "revision", INT64_MAX) >= undo_loss(owner)->cause)
            note_forbidden(&s->graph, owner, undo_item_resource(&s->graph, i.value));
    }
}

/* `g` gets the changes, and may be NULL. */
static int read_changes(struct undo_session *s, struct query *q, struct undo_graph *g, struct err *reterr)
{
    const char *since = undo_time(&s->graph, q->since_ms, 3);
    int rv = 0;
    for (bool more = true; rv == 0 && more && q->after < q->until;) {
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct json *page;
        char *query = kube_path("?select=%s&user=%s&after=%s&since=%s&owners=%.*s&predecessor=%s", q->select, q->user,
                                UNDO_NUMBER(&s->plan, q->after), since, SLICE_ARGS(q->owners),
                                q->asks_predecessor ? "true" : "false");
        rv = get_page(s, query, d, &page, reterr);
        for (struct json_iterator i = json_iterate(json_get(page, "items")); g != NULL && json_next(&i);)
            undo_graph_add_change(g, i.value);
        if (rv == 0 && q->owners.size > 0)
            note_hidden(s, page);
        q->has_predecessor |= json_bool_at(page, "predecessor", false);
        for (struct json_iterator i = json_iterate(json_get(page, "gaps")); !q->ignores_gaps && json_next(&i);)
            undo_note_gap(s, UNDO_TEXT(&s->plan, "the revisions %" PRId64 " to %" PRId64 " are missing: %.*s",
                                       json_int_at(i.value, "first", 0), json_int_at(i.value, "last", 0),
                                       SLICE_ARGS(json_string_at(i.value, "reason"))));

        more = json_bool_at(page, "more", false) && json_int_at(page, "revision", 0) > q->after;
        q->after = MAX(q->after, json_int_at(page, "revision", 0));

        if (rv == 0 && g != NULL && g->change_count > UNDO_CHANGES_MAX)
            rv = err_set(reterr, ERR_TOO_LARGE,
                         "there are more than %d changes to consider: undo one namespace at a time, or use keelson "
                         "snapshot restore with --at and --take-over",
                         UNDO_CHANGES_MAX);
    }
    return rv;
}

/* Empties `g` first. */
static int read_scope(struct undo_session *s, struct query *q, bool has_contents, struct undo_graph *g,
                      struct err *reterr)
{
    const struct undo_scope *scope = &s->plan.scope;
    undo_graph_release(g);
    undo_graph_init(g);
    q->select = selector(g, scope->resource, or_anywhere(scope->namespace), scope->name);
    if (has_contents)
        q->select = arena_printf(&g->memory, "%s,%s", q->select, selector(g, "", scope->name, ""));

    q->user = scope->user;
    q->until = scope->until;
    return read_changes(s, q, g, reterr);
}

int undo_survey(struct undo_session *s, struct err *reterr)
{
    struct undo_scope *scope = &s->plan.scope;
    struct query q = {.after = start_of(scope), .since_ms = scope->since_ms};
    struct undo_graph survey = {0};
    const int rv = read_scope(s, &q, scope->has_contents, &survey, reterr);
    scope->until = MIN(scope->until, q.after); /* what is changed from now on is a conflict */

    s->mistake = undo_find_mistake(&survey, scope);
    s->position = s->mistake.first_revision - 1;
    select_places(&survey, &s->places);
    undo_graph_release(&survey);
    return rv;
}

/* No object has the selected name. */
int undo_find_predecessor(struct undo_session *s, const struct undo_object *o, int64_t after, int64_t since_ms,
                          bool *ret_found, struct err *reterr)
{
    const char *select = selector(&s->graph, o->resource, o->namespace, ".");
    struct query q = {select, "", after, INT64_MAX, since_ms, .ignores_gaps = true, .asks_predecessor = true};
    const int rv = read_changes(s, &q, NULL, reterr);
    *ret_found = q.has_predecessor;
    return rv;
}

/* --- the last change --- */

struct last_change {
    const struct undo_object *object;
    const struct undo_change *change;   /* NULL: none */
    const struct undo_change *deletion; /* the predecessor's, if the change has created the object again */
};

/* The scope may name an object in any namespace, if its CRD is gone. */
static struct last_change last_change_in(const struct undo_graph *g, const struct undo_scope *scope)
{
    struct last_change last = {0};
    int64_t unused;
    UNDO_EACH (o, g) {
        const struct undo_change *c = undo_scope_names(scope, o) ? undo_last_change(o, scope, INT64_MAX) : NULL;
        if (c != NULL && (last.change == NULL || c->revision > last.change->revision))
            last = (struct last_change){
                o, c, c->event == EVENT_CREATED ? undo_deletion_before(o, c->revision, &unused) : NULL};
    }
    return last;
}

static int refuse_unknown(const struct undo_session *s, struct err *reterr)
{
    const struct undo_scope *scope = &s->plan.scope;
    return err_set(reterr, ERR_NOT_FOUND, "the archive shows you no %s of %s/%.100s%s%s%s%s%.*s",
                   scope->has_contents ? "deletion" : "change by a user", scope->resource, scope->name,
                   scope->namespace[0] != '\0' ? " in the namespace " : "", scope->namespace,
                   scope->has_contents ? ": to undo the changes in it, add --since TIME"
                                       : ": for an object that a controller makes, undo the change of its owner",
                   s->gaps.size > 0 ? "\n" : "", SLICE_ARGS(buf_slice(&s->gaps)));
}

/* Whether `earlier` still has an effect once the last change is undone. */
static bool stays(struct json_doc *d, struct last_change last, const struct undo_change *earlier)
{
    struct json *state = object_comparable(d, undo_last_version(last.object));
    if (state == NULL || last.change->is_unreadable || earlier->is_unreadable)
        return true;

    object_revert(d, state, object_comparable(d, last.change->previous), object_comparable(d, last.change->object));
    const struct json *undone = json_copy(d, state);
    object_revert(d, state, object_comparable(d, earlier->previous), object_comparable(d, earlier->object));
    return !json_equal(state, undone);
}

/* A controller is suspended by a flag, or by the removal of the field that enables it. The parser bounds the depth. */
static bool only_switches(const struct json *before, const struct json *after)
{
    if (json_type(after) != JSON_OBJECT)
        return json_same(before, after) || json_type(after) == JSON_BOOL || slice_is(json_string(after), "true") ||
               slice_is(json_string(after), "false");

    for (struct json_iterator i = json_iterate(after); json_next(&i);)
        if (!only_switches(json_get_slice(before, i.key), i.value))
            return false;
    return true;
}

static int choose(struct undo_session *s, struct last_change last, struct err *reterr)
{
    struct undo_scope *scope = &s->plan.scope;
    if (last.deletion != NULL)
        return err_set(
            reterr, ERR_CONFLICT,
            "%s/%.100s was deleted and created again. To get the deleted version back, add --revision %" PRId64
            " --force. To delete the present one, add --revision %" PRId64,
            scope->resource, scope->name, last.deletion->revision, last.change->revision);

    buf_reset(&s->gaps);         /* those after the change are found again */
    scope->has_contents = false; /* they follow from its deletion */
    scope->after = last.change->revision - 1;
    scope->until = last.change->revision;

    struct buf lines = {0};
    undo_print_history(&s->graph, last.object, last.change, &lines);
    undo_say(s, "recent changes of %s; * marks the chosen one, and --revision chooses another:\n%.*s",
             undo_title(&s->graph, last.object), (int)lines.size - 1, lines.data);
    buf_release(&lines);

    s->undoes_switch = resource_is_custom(last.object->resource) && last.change->event == EVENT_CHANGED &&
                       only_switches(object_comparable(s->graph.doc, last.change->previous),
                                     object_comparable(s->graph.doc, last.change->object));

    const struct undo_change *earlier = undo_last_change(last.object, scope, scope->until);
    if (earlier == NULL || earlier->event != EVENT_CHANGED)
        return 0;

    if (last.change->event == EVENT_CHANGED && last.change->time_ms - earlier->time_ms < SITTING_MS &&
        strcmp(earlier->user, last.change->user) == 0 && stays(s->graph.doc, last, earlier))
        undo_mention(s, last.object, earlier);

    const struct undo_scope other = {
        scope->resource, scope->namespace, scope->name, "", .after = earlier->revision - 1, .until = earlier->revision};
    undo_say(s, "for the change before it: %s", undo_command(s, other));
    return 0;
}

/* Most mistakes are recent, so the search widens. It counts revisions, because a time can be ambiguous. */
int undo_find_last_change(struct undo_session *s, struct err *reterr)
{
    struct undo_graph g = {0};
    struct last_change last = {0};
    int64_t current;
    int rv = undo_current_revision(s, &current, reterr);
    for (int64_t width = 20000; rv == 0; width *= 8) {
        struct query q = {.after = MAX(current - width, (int64_t)0)};
        buf_reset(&s->gaps);
        rv = read_scope(s, &q, false, &g, reterr);
        last = last_change_in(&g, &s->plan.scope);
        if (width >= current || last.deletion != NULL || (last.change != NULL && last.change->event != EVENT_CREATED))
            break;
    }

    if (rv == 0)
        rv = last.change == NULL ? refuse_unknown(s, reterr) : choose(s, last, reterr);
    undo_graph_release(&g);
    return rv;
}

/* --- states --- */

/* Without the state, an object returns in its last version. */
static int read_state(struct undo_session *s, const struct undo_object *o, int64_t revision, struct err *reterr)
{
    if (undo_graph_state(&s->graph, o, revision) != NULL)
        return 0;

    struct undo_state *state = undo_graph_add_state(&s->graph, o, revision);
    struct slice from = SLICE("");
    int rv;
    do {
        char *query = kube_path("?select=%s&at=%s&from=%.*s", selector(&s->graph, o->resource, o->namespace, ""),
                                UNDO_NUMBER(&s->plan, revision), SLICE_ARGS(from));
        SCOPED_DOC struct json_doc *d = json_doc_new();
        struct json *page;
        rv = get_page(s, query, d, &page, reterr);
        for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);) {
            const struct json *version = json_get(i.value, "object");
            if (version == NULL)
                rv = err_set(
                    reterr, ERR_UNAVAILABLE,
                    "an object is damaged, or its encryption key is gone, or only an administrator may read it");
            else
                (void)map_put(&state->versions, object_uid(version), json_copy(s->graph.doc, version));
        }

        state->is_complete = rv == 0;
        from = arena_slice(&s->graph.memory, json_string_at(page, "next"));
    } while (rv == 0 && from.size > 0);
    if (rv != ERR_UNAVAILABLE)
        return rv;

    undo_note_gap(s, UNDO_TEXT(&s->plan, "the earlier state of the %s is unknown: %s", o->resource, reterr->message));
    return 0;
}

/* Only a span of one user leaves out the write that has made a request. The graph begins later than the span. */
static int read_start(struct undo_session *s, struct undo_object *o, const struct undo_change *c, struct err *reterr)
{
    const struct undo_scope *scope = &s->plan.scope;
    if (o->at_start != NULL || scope->user[0] == '\0' || c->event != EVENT_CHANGED || c->is_unreadable ||
        !resource_is_custom(o->resource) ||
        !object_drop_requests(object_comparable(s->graph.doc, c->previous), c->object, NULL))
        return 0;

    struct undo_graph past;
    undo_graph_init(&past);
    struct query q = {selector(&past, o->resource, o->namespace, o->name),
                      "",
                      start_of(scope),
                      c->revision,
                      scope->since_ms,
                      .ignores_gaps = true};
    const int rv = read_changes(s, &q, &past, reterr);
    const struct undo_object *known = undo_graph_find(&past, o->resource, o->namespace, slice_str(o->name));
    const struct undo_change *first = known != NULL && known->count > 0 ? known->changes : c;
    o->at_start = json_copy(s->graph.doc, first->previous != NULL ? first->previous : first->object);
    undo_graph_release(&past);
    return rv;
}

/* A user's deletion has the version before it. What followed from it may have been changed by the teardown. */
int undo_read_past(struct undo_session *s, struct err *reterr)
{
    struct query q = {.select = s->places.data, .user = "", .after = s->position, .until = INT64_MAX};
    int rv = read_changes(s, &q, &s->graph, reterr);
    s->position = q.after;
    s->mistake = undo_find_mistake(&s->graph, &s->plan.scope);

    UNDO_EACH (o, &s->graph)
        UNDO_EACH_CHANGE (c, o)
            if (rv == 0 && c->cause != 0 && c->role == ROLE_ORDINARY)
                rv = c->cause == c->revision ? read_start(s, o, c, reterr) : read_state(s, o, c->cause - 1, reterr);
    return rv;
}

/* --- dependents that the caller may not list --- */

struct owners {
    struct slice uids;
    const char *resource; /* the last one has it */
};

/* The next lost objects in a namespace, or anywhere for NULL. `*at` starts as 0. */
static struct owners collect_owners(struct undo_graph *g, const char *namespace, size_t *at)
{
    struct owners owners = {.uids = SLICE("")};
    for (; *at < g->count && owners.uids.size < OWNERS_BYTES_MAX; ++*at) {
        const struct undo_object *o = g->objects[*at];
        const struct undo_change *loss = undo_loss(o);
        if (loss == NULL || loss->role != ROLE_ORDINARY || (namespace != NULL && strcmp(o->namespace, namespace) != 0))
            continue;

        owners.uids = slice_str(arena_printf(&g->memory, "%.*s%s%.*s", SLICE_ARGS(owners.uids),
                                             owners.uids.size > 0 ? "," : "", SLICE_ARGS(object_uid(loss->previous))));
        owners.resource = o->resource;
    }
    return owners;
}

int undo_find_hidden_dependents(struct undo_session *s, struct err *reterr)
{
    int rv = 0;
    for (size_t at = 0; rv == 0 && at < s->graph.count;) {
        struct query q = {s->places.data, "", s->mistake.first_revision, INT64_MAX, .ignores_gaps = true};
        q.owners = collect_owners(&s->graph, NULL, &at).uids;
        if (q.owners.size > 0)
            rv = read_changes(s, &q, NULL, reterr);
    }
    return rv;
}

/* INT64_MAX: nothing is lost. */
static int64_t revision_before_losses(const struct undo_graph *g)
{
    int64_t revision = INT64_MAX;
    UNDO_EACH (o, g)
        if (undo_loss(o) != NULL)
            revision = MIN(revision, undo_loss(o)->cause - 1);
    return revision;
}

/* The earlier state has the orphans' owners. The later one has the dependents that were created between two losses. */
static void search_collection(struct undo_session *s, const char *resource, const char *namespace,
                              const struct owners *owners)
{
    const int64_t revisions[] = {revision_before_losses(&s->graph), s->position};
    struct slice group = slice_str(owners->resource);
    const struct slice plural = slice_cut(&group, '.');
    struct err why;
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(revisions); i++) {
        char *query =
            kube_path("?select=%s&at=%s&owners=%s&ownerResource=%.*s/%.*s",
                      selector(&s->graph, resource, or_anywhere(namespace), ""), UNDO_NUMBER(&s->plan, revisions[i]),
                      owners->uids.data, SLICE_ARGS(group), SLICE_ARGS(plural));
        struct json *page;
        rv = get_page(s, query, s->graph.doc, &page, &why);
        if (rv == 0)
            note_hidden(s, page);
    }
    if (rv == 0)
        return;

    undo_say(s, "the %s cannot be searched for dependents, so some are assumed: %s", resource, why.message);
    for (struct slice rest = owners->uids; rest.size > 0;)
        note_forbidden(&s->graph, undo_graph_with_uid(&s->graph, slice_cut(&rest, ',')), resource);
}

void undo_find_hidden_survivors(struct undo_session *s)
{
    const struct map_entry *e;
    for (size_t i = 0; !s->is_interrupted && (e = map_next(&s->forbidden, &i)) != NULL;) {
        struct slice namespace = slice_str(e->key);
        const char *resource = arena_strdup(&s->graph.memory, slice_cut(&namespace, '/'));

        for (size_t at = 0; at < s->graph.count;) {
            struct owners owners = collect_owners(&s->graph, namespace.data, &at);
            if (owners.uids.size > 0)
                search_collection(s, resource, namespace.data, &owners);
        }
    }
}

/* --- orphans --- */

/* Without a policy that orphans, the garbage collector spares only an object that has another owner. */
static bool may_be_orphan(const struct undo_object *o, int64_t revision, bool is_by_policy)
{
    return undo_is_present(o) && undo_loss(o) == NULL && object_role(o->resource, o->live) == ROLE_ORDINARY &&
           object_revision(o->live) > revision && (is_by_policy || object_owners(o->live) != NULL);
}

/* Workloads adopt their pods and revisions by themselves. */
static void note_former_owners(struct undo_graph *g, struct undo_object *o, const struct undo_state *state)
{
    const struct json *before = map_get(&state->versions, object_uid(o->live));
    for (struct json_iterator i = json_iterate(object_owners(before)); json_next(&i);)
        if (undo_has_lost_owner(g, i.value) && object_role(o->resource, before) == ROLE_ORDINARY)
            o->former_owners = object_owners(before);
}

int undo_find_orphans(struct undo_session *s, struct err *reterr)
{
    const int64_t revision = revision_before_losses(&s->graph);
    bool is_by_policy = false;
    UNDO_EACH (o, &s->graph)
        if (undo_loss(o) != NULL)
            is_by_policy |= json_has(json_at(undo_loss(o)->object, "metadata.finalizers"), "orphan");

    int rv = 0;
    UNDO_EACH (o, &s->graph) {
        if (rv != 0 || !may_be_orphan(o, revision, is_by_policy))
            continue;
        rv = read_state(s, o, revision, reterr);
        note_former_owners(&s->graph, o, undo_graph_state(&s->graph, o, revision));
    }
    return rv;
}

/* --- a span that begins within a replacement --- */

/* Both remedies are times, because a revision would also revert the writes of earlier undos. */
static int check_replacement(struct undo_session *s, const struct undo_graph *past, const struct undo_object *o,
                             struct err *reterr)
{
    const struct undo_object *known = undo_graph_find(past, o->resource, o->namespace, slice_str(o->name));
    int64_t gone_ms;
    const struct undo_change *deletion = undo_deletion_before(known, o->step.first->revision, &gone_ms);
    if (deletion == NULL || o->step.first->time_ms - gone_ms > s->plan.scope.age_ms)
        return 0;

    return err_set(reterr, ERR_CONFLICT,
                   "%.200s was deleted before this span and created again in it. To undo both changes, use "
                   "--since %s. To delete it, use --since %s",
                   undo_title(&s->graph, o), undo_time(&s->graph, deletion->time_ms, 3),
                   undo_time(&s->graph, s->plan.scope.since_ms, 3));
}

/* An earlier run with this age may have covered both halves of a replacement. It has left no trace if the two objects
 * were equal, or if its write failed. Such a run began at most one age before this span. */
int undo_check_replacements(struct undo_session *s, struct err *reterr)
{
    const struct undo_scope *scope = &s->plan.scope;
    struct query q = {.after = -1, .since_ms = MAX(scope->since_ms - scope->age_ms, (int64_t)0), .ignores_gaps = true};
    struct undo_graph past = {0};
    int rv = 0;
    UNDO_EACH (o, &s->graph) {
        if (rv != 0 || scope->age_ms == 0 || o->step.action != UNDO_DELETE || !undo_is_due(&s->plan, o))
            continue;

        rv = past.doc == NULL ? read_scope(s, &q, scope->has_contents, &past, reterr) : 0;
        rv = rv == 0 ? check_replacement(s, &past, o, reterr) : rv;
    }
    undo_graph_release(&past);
    return rv;
}
