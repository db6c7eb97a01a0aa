/* Reads the archive: the changes, which say who did what, and the states just before a mistake; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <inttypes.h>

#include "common/decimal.h"
#include "common/env/clock.h"
#include "common/kube/archive_api.h"
#include "common/kube/fields.h"
#include "common/kube/path.h"

#define PLACES_MAX 50         /* with more, all changes are read */
#define OWNERS_BYTES_MAX 3000 /* the UIDs in one request */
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
    char since[TIME_TEXT_MAX];
    struct json *page;
    time_format((s->plan.scope.until_ms + 1) * 1000, 3, since);

    const int rv = get_page(s, kube_path("?select=*/*/*/.&since=%s", since), s->graph.doc, &page, reterr);
    s->plan.scope.reached = json_int_at(page, "after", 0);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "--until");
}

/* --- selectors --- */

/* A name with a comma cannot be written in a selector, so all names are read for it. */
static void add_selector(struct buf *out, const char *resource, const char *namespace, const char *name)
{
    const char *dot = strchr(resource, '.');
    buf_append_str(out, out->size > 0 ? "," : "");
    if (resource[0] == '\0')
        buf_append_str(out, "*/*");
    else
        buf_printf(out, "%s/%.*s", dot == NULL ? "" : dot + 1, (int)strcspn(resource, "."), resource);
    buf_printf(out, "/%s/%s", namespace, name[0] == '\0' || strpbrk(name, ",/") != NULL ? "*" : name);
}

static const char *or_anywhere(const char *namespace) { return namespace[0] == '\0' ? "*" : namespace; }

static void add_place(struct map *places, const char *resource, const char *namespace)
{
    struct buf one = {0};
    add_selector(&one, resource, namespace, "");
    (void)map_put(places, buf_slice(&one), places);
    buf_release(&one);
}

/* The dependents of a cluster-scoped object may be anywhere. */
static void add_places(struct map *places, const struct undo_object *o, const struct undo_change *c)
{
    add_place(places, o->resource, o->namespace);
    add_place(places, NAMESPACES, "");
    if (!undo_reaches_others(c))
        return;

    add_place(places, "", undo_is(o, NAMESPACES) ? o->name : or_anywhere(o->namespace));
    add_place(places, undo_is(o, NAMESPACES) ? "" : VOLUMES, "");
}

static void select_places(const struct undo_graph *g, struct buf *out)
{
    struct map places = {0};
    UNDO_EACH (o, g)
        UNDO_EACH_CHANGE (c, o)
            if (c->cause != 0)
                add_places(&places, o, c);

    const struct map_entry *e;
    for (size_t at = 0; places.size <= PLACES_MAX && (e = map_next(&places, &at)) != NULL;)
        buf_printf(out, "%s%s", out->size > 0 ? "," : "", e->key);
    if (places.size > PLACES_MAX)
        add_selector(out, "", "*", "");
    map_release(&places);
}

/* --- changes --- */

struct query {
    const char *select, *user; /* may be empty */
    int64_t after, until;      /* `after` -1: from `since_ms`. It advances with each page */
    int64_t since_ms;
    struct buf owners;
    bool ignores_gaps;
    enum undo_predecessor *predecessor; /* gets the response to that question; NULL: it is not asked */
};

static void note_gaps(struct undo_session *s, const struct json *page)
{
    for (struct json_iterator i = json_iterate(json_get(page, "gaps")); json_next(&i);)
        undo_note_gap(s, UNDO_TEXT(&s->plan, "the revisions %" PRId64 " to %" PRId64 " are missing: %.*s",
                                   json_int_at(i.value, "first", 0), json_int_at(i.value, "last", 0),
                                   SLICE_ARGS(json_string_at(i.value, "reason"))));
}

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
        owner->forbidden = arena_strdup(&g->memory, slice_str(resource));
}

/* Only a deleted dependent has a revision. */
static void note_hidden(struct undo_session *s, const struct json *page)
{
    s->lacks_hidden |= json_get(page, "hidden") == NULL;
    for (struct json_iterator i = json_iterate(json_get(page, "hidden")); json_next(&i);) {
        struct undo_object *owner = undo_graph_with_uid(&s->graph, json_string_at(i.value, "owner"));
        char *resource = undo_item_resource(i.value);
        if (undo_loss(owner) != NULL && json_int_at(i.value, "revision", INT64_MAX) >= undo_loss(owner)->cause)
            note_forbidden(&s->graph, owner, resource);
        mem_free(resource);
    }
}

static void note_predecessor(enum undo_predecessor *predecessor, const struct json *page)
{
    if (json_bool_at(page, "predecessor", false))
        *predecessor = PREDECESSOR_DELETED;
    else if (json_get(page, "predecessor") == NULL && *predecessor == PREDECESSOR_NONE)
        *predecessor = PREDECESSOR_UNKNOWN;
}

/* `g` gets the changes, and may be NULL. */
static int read_changes(struct undo_session *s, struct query *q, struct undo_graph *g, struct err *reterr)
{
    char since[TIME_TEXT_MAX], room[DECIMAL_TEXT_SIZE];
    time_format(q->since_ms * 1000, 3, since);

    int rv = 0;
    for (bool more = true; rv == 0 && more && q->after < q->until;) {
        struct json_doc *d = json_doc_new();
        struct json *page;
        char *query = kube_path("?select=%s&user=%s&after=%s&since=%s&owners=%.*s&predecessor=%s", q->select, q->user,
                                decimal_text(q->after, room).data, since, SLICE_ARGS(buf_slice(&q->owners)),
                                q->predecessor != NULL ? "true" : "false");
        rv = get_page(s, query, d, &page, reterr);
        for (struct json_iterator i = json_iterate(json_get(page, "items")); g != NULL && json_next(&i);)
            undo_graph_add_change(g, i.value);
        if (rv == 0 && q->owners.size > 0)
            note_hidden(s, page);
        if (q->predecessor != NULL)
            note_predecessor(q->predecessor, page);
        if (!q->ignores_gaps)
            note_gaps(s, page);

        more = json_bool_at(page, "more", false) && json_int_at(page, "revision", 0) > q->after;
        q->after = MAX(q->after, json_int_at(page, "revision", 0));
        json_doc_free(d);

        if (rv == 0 && g != NULL && g->change_count > UNDO_CHANGES_MAX)
            rv = err_set(reterr, ERR_TOO_LARGE,
                         "there are more than %d changes to consider: undo one namespace at a time, or use keelson "
                         "snapshot restore --at",
                         UNDO_CHANGES_MAX);
    }
    return rv;
}

/* Initializes `ret`, which the caller releases in any case. */
static int read_scope(struct undo_session *s, struct query *q, bool has_contents, struct undo_graph *ret,
                      struct err *reterr)
{
    const struct undo_scope *scope = &s->plan.scope;
    struct buf select = {0};
    add_selector(&select, scope->resource, or_anywhere(scope->namespace), scope->name);
    if (has_contents)
        add_selector(&select, "", scope->name, "");

    q->select = select.data;
    q->user = scope->user;
    q->until = scope->until;
    undo_graph_init(ret);
    const int rv = read_changes(s, q, ret, reterr);
    buf_release(&select);
    return rv;
}

int undo_survey(struct undo_session *s, struct err *reterr)
{
    struct undo_scope *scope = &s->plan.scope;
    struct query q = {.after = undo_scope_is_by_time(scope) ? -1 : scope->after, .since_ms = scope->since_ms};
    struct undo_graph survey;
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
                          enum undo_predecessor *ret, struct err *reterr)
{
    struct buf select = {0};
    add_selector(&select, o->resource, o->namespace, ".");
    struct query q = {select.data, "", after, INT64_MAX, since_ms, .ignores_gaps = true, .predecessor = ret};

    *ret = PREDECESSOR_NONE;
    const int rv = read_changes(s, &q, NULL, reterr);
    buf_release(&select);
    return rv;
}

/* --- the last change --- */

struct last_change {
    int64_t revision; /* 0: none */
    int64_t deletion; /* for a creation, the revision that deleted the predecessor; 0: none is known */
    bool is_creation;
};

static struct last_change last_change_in(const struct undo_graph *g, const struct undo_scope *scope)
{
    struct last_change last = {0};
    UNDO_EACH (o, g) {
        const struct undo_change *c = undo_scope_names(scope, o) ? undo_last_change(o, scope) : NULL;
        if (c == NULL || c->revision < last.revision)
            continue;

        int64_t unused;
        const struct undo_change *deletion = undo_deletion_before(o, c->revision, &unused);
        last = (struct last_change){.revision = c->revision, .is_creation = c->event == EVENT_CREATED};
        if (last.is_creation && deletion != NULL)
            last.deletion = deletion->revision;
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

/* Most mistakes are recent, so the search widens. It counts revisions, because a time can be ambiguous. */
static int search_last_change(struct undo_session *s, struct last_change *ret, struct err *reterr)
{
    int64_t current;
    int rv = undo_current_revision(s, &current, reterr);
    for (int64_t width = 20000; rv == 0; width *= 8) {
        struct query q = {.after = MAX(current - width, (int64_t)0)};
        struct undo_graph g;
        buf_reset(&s->gaps);
        rv = read_scope(s, &q, false, &g, reterr);
        *ret = last_change_in(&g, &s->plan.scope);
        undo_graph_release(&g);

        if (width >= current || (ret->revision != 0 && (!ret->is_creation || ret->deletion != 0)))
            break;
    }
    return rv;
}

int undo_find_last_change(struct undo_session *s, struct err *reterr)
{
    struct undo_scope *scope = &s->plan.scope;
    struct last_change last = {0};
    const int rv = search_last_change(s, &last, reterr);
    if (rv != 0)
        return rv;
    if (last.revision == 0)
        return refuse_unknown(s, reterr);
    if (last.deletion != 0)
        return err_set(
            reterr, ERR_CONFLICT,
            "%s/%.100s was deleted and created again. To get the deleted version back, add --revision %" PRId64
            " --force. To delete the present one, add --revision %" PRId64,
            scope->resource, scope->name, last.deletion, last.revision);

    buf_reset(&s->gaps);         /* those after the change are found again */
    scope->has_contents = false; /* they follow from its deletion */
    scope->after = last.revision - 1;
    scope->until = last.revision;
    return 0;
}

/* --- states --- */

/* `from` continues the list, and is set for the next page. An earlier release ignores `at`, and lists nothing. */
static int read_state_page(struct undo_session *s, const char *select, int64_t revision, struct slice *from,
                           struct undo_state *state, struct err *reterr)
{
    char room[DECIMAL_TEXT_SIZE];
    char *query = kube_path("?after=" BEYOND_ALL_REVISIONS "&select=%s&at=%s&from=%.*s", select,
                            decimal_text(revision, room).data, SLICE_ARGS(*from));
    struct json_doc *d = json_doc_new();
    struct json *page;
    int rv = get_page(s, query, d, &page, reterr);

    for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);) {
        const struct json *version = json_get(i.value, "object");
        if (version == NULL)
            rv = err_set(reterr, ERR_UNAVAILABLE, "an object is damaged, or its encryption key is gone");
        else
            (void)map_put(&state->versions, object_uid(version), json_copy(s->graph.doc, version));
    }

    state->is_complete = rv == 0 && json_get(page, "next") != NULL;
    s->lacks_states |= rv == 0 && !state->is_complete;
    *from = arena_slice(&s->graph.memory, json_string_at(page, "next"));
    json_doc_free(d);
    return rv;
}

/* Without the state, an object returns in its last version. */
static int read_state(struct undo_session *s, const struct undo_object *o, int64_t revision, struct err *reterr)
{
    if (undo_graph_state(&s->graph, o, revision) != NULL)
        return 0;

    struct undo_state *state = undo_graph_add_state(&s->graph, o, revision);
    struct slice from = SLICE("");
    struct buf select = {0};
    add_selector(&select, o->resource, o->namespace, "");

    int rv;
    do
        rv = read_state_page(s, select.data, revision, &from, state, reterr);
    while (rv == 0 && from.size > 0);
    buf_release(&select);
    if (rv != ERR_UNAVAILABLE)
        return rv;

    undo_note_gap(s, UNDO_TEXT(&s->plan, "the earlier state of the %s is unknown: %s", o->resource, reterr->message));
    return 0;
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
            if (rv == 0 && c->cause != 0 && c->cause != c->revision && c->role == ROLE_ORDINARY)
                rv = read_state(s, o, c->cause - 1, reterr);
    return rv;
}

/* --- dependents that the caller may not list --- */

struct owners {
    struct buf uids;
    const char *resource; /* the last one has it */
};

/* The next lost objects in a namespace, or anywhere for NULL. `*at` starts as 0. The caller releases the UIDs. */
static struct owners collect_owners(const struct undo_graph *g, const char *namespace, size_t *at)
{
    struct owners owners = {0};
    for (; *at < g->count && owners.uids.size < OWNERS_BYTES_MAX; ++*at) {
        const struct undo_object *o = g->objects[*at];
        const struct undo_change *loss = undo_loss(o);
        if (loss == NULL || loss->role != ROLE_ORDINARY || (namespace != NULL && strcmp(o->namespace, namespace) != 0))
            continue;

        buf_printf(&owners.uids, "%s%.*s", owners.uids.size > 0 ? "," : "", SLICE_ARGS(object_uid(loss->previous)));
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
        buf_release(&q.owners);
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

static int search_state(struct undo_session *s, const char *select, const struct owners *owners, int64_t revision,
                        struct err *reterr)
{
    char room[DECIMAL_TEXT_SIZE];
    struct slice group = slice_str(owners->resource);
    const struct slice plural = slice_cut(&group, '.');
    char *query =
        kube_path("?after=" BEYOND_ALL_REVISIONS "&select=%s&at=%s&owners=%s&ownerResource=%.*s/%.*s", select,
                  decimal_text(revision, room).data, owners->uids.data, SLICE_ARGS(group), SLICE_ARGS(plural));

    struct json *page;
    const int rv = get_page(s, query, s->graph.doc, &page, reterr);
    if (rv == 0)
        note_hidden(s, page);
    return rv;
}

/* The earlier state has the orphans' owners. The later one has the dependents that were created between two losses. */
static void search_collection(struct undo_session *s, const char *resource, const char *namespace,
                              const struct owners *owners)
{
    struct buf select = {0};
    struct err why;
    add_selector(&select, resource, or_anywhere(namespace), "");
    int rv = search_state(s, select.data, owners, revision_before_losses(&s->graph), &why);
    if (rv == 0)
        rv = search_state(s, select.data, owners, s->position, &why);
    buf_release(&select);
    if (rv == 0)
        return;

    undo_say(s, "the %s cannot be searched for dependents, so some are assumed: %s", resource, why.message);
    for (struct slice rest = buf_slice(&owners->uids); rest.size > 0;)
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
            buf_release(&owners.uids);
        }
    }
}

/* --- orphans --- */

/* Without a policy that orphans, the garbage collector spares only an object that has another owner. */
static bool may_be_orphan(const struct undo_object *o, int64_t revision, bool is_by_policy)
{
    return undo_is_present(o) && undo_loss(o) == NULL && object_role(o->resource, o->live) == ROLE_ORDINARY &&
           decimal_parse(json_string_at(o->live, "metadata.resourceVersion"), INT64_MAX / 2) > revision &&
           (is_by_policy || object_owners(o->live) != NULL);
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

    char deleted[TIME_TEXT_MAX], since[TIME_TEXT_MAX];
    time_format(deletion->time_ms * 1000, 3, deleted);
    time_format(s->plan.scope.since_ms * 1000, 3, since);
    return err_set(reterr, ERR_CONFLICT,
                   "%.200s was deleted before this span and created again in it. To undo both changes, use "
                   "--since %s. To delete it, use --since %s",
                   undo_title(&s->graph, o), deleted, since);
}

/* An earlier run with this age may have covered both halves of a replacement. It has left no trace if the two objects
 * were equal, or if its write failed. Such a run began at most one age before this span. */
int undo_check_replacements(struct undo_session *s, struct err *reterr)
{
    const struct undo_scope *scope = &s->plan.scope;
    struct undo_list deleted = {0};
    UNDO_EACH (o, &s->graph)
        if (o->step.action == UNDO_DELETE && undo_is_due(&s->plan, o))
            undo_list_add(&s->graph, &deleted, o);
    if (deleted.count == 0 || scope->age_ms == 0)
        return 0;

    struct query q = {.after = -1, .since_ms = MAX(scope->since_ms - scope->age_ms, (int64_t)0), .ignores_gaps = true};
    struct undo_graph past;
    int rv = read_scope(s, &q, scope->has_contents, &past, reterr);
    for (size_t i = 0; rv == 0 && i < deleted.count; i++)
        rv = check_replacement(s, &past, deleted.items[i], reterr);
    undo_graph_release(&past);
    return rv;
}
