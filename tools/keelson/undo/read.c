/* Reads the changes and the live objects that a plan needs; see session.h.
 *
 * The first pass reads only the scope. It shows where the consequences and the later changes can be, and the second pass
 * reads those places up to now. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "common/env/clock.h"
#include "common/kube/archive_api.h"
#include "common/kube/path.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/undo/objects.h"

#define PLACES_MAX 50 /* with more, all changes are read */
#define BUSY_TRIES 20
#define AGAIN_MS 250
#define BEYOND_ALL_REVISIONS ((int64_t)1 << 59)

/* --- pages --- */

struct query {
    const char *select, *user; /* may be empty */
    int64_t after, until;      /* `after` -1: from `since_ms`. It advances with each page */
    int64_t since_ms;
};

static void note_gaps(const struct json *page, struct buf *out)
{
    for (struct json_iterator i = json_iterate(json_get(page, "gaps")); out != NULL && json_next(&i);)
        buf_printf(out, "the revisions %" PRId64 " to %" PRId64 " are missing: %.*s\n",
                   json_int_at(i.value, "first", 0), json_int_at(i.value, "last", 0),
                   SLICE_ARGS(json_string_at(i.value, "reason")));
}

static int get_page(struct api *a, const struct query *q, struct json_doc *d, struct json **ret, struct err *reterr)
{
    char since[TIME_TEXT_MAX], room[DECIMAL_TEXT_SIZE];
    time_format(q->since_ms * 1000, 3, since);
    char *path = kube_path(ARCHIVE_CHANGES_PATH "?objects=true&select=%s&user=%s&after=%s&since=%s", q->select, q->user,
                           decimal_text(q->after, room).data, since);
    int status = api_request(a, "GET", path, NULL, d, ret, reterr);
    for (int i = 0; status == 429 && i < BUSY_TRIES; i++) {
        sleep_ms(AGAIN_MS);
        status = api_request(a, "GET", path, NULL, d, ret, reterr);
    }
    mem_free(path);
    if (status == 403 || (status == 404 && *ret == NULL))
        return err_set(reterr, ERR_UNAVAILABLE,
                       "the API server does not serve " ARCHIVE_CHANGES_PATH " to you (%d): are all masters upgraded?",
                       status);
    return api_result(status, reterr);
}

static int read_changes(struct api *a, struct query *q, struct undo_plan *p, struct buf *gaps, struct err *reterr)
{
    int rv = 0;
    for (bool more = true; rv == 0 && more && q->after < q->until;) {
        struct json_doc *d = json_doc_new();
        struct json *page = NULL;
        rv = get_page(a, q, d, &page, reterr);
        for (struct json_iterator i = json_iterate(json_get(page, "items")); json_next(&i);)
            undo_plan_add(p, i.value);
        note_gaps(page, gaps);
        more = json_bool_at(page, "more", false) && json_int_at(page, "revision", 0) > q->after;
        q->after = MAX(q->after, json_int_at(page, "revision", 0));
        json_doc_free(d);
        if (rv == 0 && p->change_count > UNDO_CHANGES_MAX)
            rv = err_set(reterr, ERR_TOO_LARGE,
                         "there are more than %d changes to consider: undo one namespace at a time, or use keelson "
                         "snapshot restore --at",
                         UNDO_CHANGES_MAX);
    }
    return rv;
}

int64_t undo_current_revision(struct undo_session *s)
{
    struct json_doc *d = json_doc_new();
    struct json *page = NULL;
    struct err why;
    (void)get_page(s->api, &(struct query){"", "", .after = BEYOND_ALL_REVISIONS}, d, &page, &why);
    const int64_t revision = json_int_at(page, "revision", 0);
    json_doc_free(d);
    return revision;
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
    buf_printf(out, "/%s/%s", namespace[0] == '\0' ? "*" : namespace,
               name[0] == '\0' || strpbrk(name, ",/") != NULL ? "*" : name);
}

static void select_scope(const struct undo_scope *scope, struct buf *out)
{
    add_selector(out, scope->resource, scope->namespace, scope->name);
    if (scope->has_contents)
        add_selector(out, "", scope->name, "");
}

static void add_place(struct map *places, const char *resource, const char *namespace)
{
    struct buf one = {0};
    add_selector(&one, resource, namespace, "");
    (void)map_put(places, buf_slice(&one), places);
    buf_release(&one);
}

/* True if the change has deleted other objects, or if its reversal could delete what an earlier undo wrote. */
static bool affects_others(const struct undo_plan *p, const struct undo_change *c)
{
    return c->event >= EVENT_DELETED || statefulset_drops_claims(c->previous, c->object) ||
           (p->is_by_time && (c->event == EVENT_CREATED || statefulset_drops_claims(c->object, c->previous)));
}

/* Returns the revision of the first chosen change. The dependents of a cluster-scoped object may be anywhere. */
static int64_t select_surroundings(const struct undo_plan *p, struct buf *out)
{
    struct map places = {0};
    const struct map_entry *e;
    int64_t first = INT64_MAX;
    for (size_t at = 0; (e = map_next(&p->objects, &at)) != NULL;) {
        const struct undo_object *o = e->value;
        for (const struct undo_change *c = o->changes; c < o->changes + o->count; c++) {
            if (!c->is_chosen)
                continue;
            first = MIN(first, c->revision);
            add_place(&places, o->resource, o->namespace);
            add_place(&places, NAMESPACES, "");
            if (!affects_others(p, c))
                continue;
            add_place(&places, "", strcmp(o->resource, NAMESPACES) == 0 ? o->name : o->namespace);
            add_place(&places, VOLUMES, "");
        }
    }
    buf_append_str(out, "");
    for (size_t at = 0; places.size <= PLACES_MAX && (e = map_next(&places, &at)) != NULL;)
        buf_printf(out, "%s%s", out->size > 0 ? "," : "", e->key);
    map_release(&places);
    return first;
}

/* --- the last change --- */

int undo_find_last_change(struct undo_session *s, struct undo_scope *scope, struct err *reterr)
{
    static const int64_t ages_s[] = {3600, 86400, INT32_MAX}; /* most mistakes are recent */
    struct buf select = {0}, gaps = {0};
    int64_t revision = 0, replaced = -1;
    int rv = 0;
    add_selector(&select, scope->resource, scope->namespace, scope->name);
    for (size_t i = 0; rv == 0 && (revision == 0 || replaced == 0) && i < ARRAY_LEN(ages_s); i++) {
        struct query q = {select.data, scope->user, -1, INT64_MAX, MAX(time(NULL) - ages_s[i], (int64_t)0) * 1000};
        struct undo_plan p;
        undo_plan_init(&p);
        buf_reset(&gaps);
        rv = read_changes(s->api, &q, &p, &gaps, reterr);
        revision = undo_plan_last_change(&p, scope);
        replaced = undo_plan_replaced_at(&p, revision);
        undo_plan_release(&p);
    }
    if (rv == 0 && replaced > 0)
        rv = err_set(reterr, ERR_CONFLICT,
                     "%s/%.100s was deleted and created again. To get the deleted version back, add --revision %" PRId64
                     " --force. To delete the present one, add --revision %" PRId64,
                     scope->resource, scope->name, replaced, revision);
    if (rv == 0 && revision == 0)
        rv = err_set(reterr, ERR_NOT_FOUND, "the archive shows you no %s of %s/%.100s%s%s%s\n%s",
                     scope->has_contents ? "deletion" : "change by a user", scope->resource, scope->name,
                     scope->namespace[0] != '\0' ? " in the namespace " : "", scope->namespace,
                     scope->has_contents ? ": to undo the changes in it, add --since TIME"
                                         : ": for an object that a controller makes, undo the change of its owner",
                     gaps.size > 0 ? gaps.data : "");
    if (rv != 0 && slice_has_suffix(slice_str(reterr->message), SLICE("\n")))
        reterr->message[strlen(reterr->message) - 1] = '\0';
    scope->has_contents = false; /* they follow from its deletion */
    scope->after = revision - 1;
    scope->until = revision;
    buf_release(&select);
    buf_release(&gaps);
    return rv;
}

/* --- the plan --- */

/* An object that the caller may not read is left out, and the others are still undone. */
static int get_live(struct undo_session *s, struct undo_object *o, struct err *reterr)
{
    struct json *live;
    char *path = undo_object_path(o, false);
    const int status = api_request(s->api, "GET", path, NULL, s->plan.doc, &live, reterr);
    mem_free(path);
    if (status == 200 && live == NULL)
        return err_set(reterr, ERR_CORRUPT, "the response for one of the %s is not JSON", o->resource);
    o->live = status == 200 ? live : NULL;
    o->unavailable =
        status == 200 || status == 404 || status < 0 ? NULL : arena_strdup(&s->plan.memory, slice_str(reterr->message));
    return MIN(status, 0);
}

static int get_all_live(struct undo_session *s, struct err *reterr)
{
    const struct map_entry *e;
    int rv = 0;
    for (size_t at = 0; rv == 0 && (e = map_next(&s->plan.objects, &at)) != NULL;)
        if (((struct undo_object *)e->value)->is_wanted)
            rv = get_live(s, e->value, reterr);
    return rv;
}

/* The garbage collector only removes the reference from an object that has another owner. */
static bool is_unchanged(const struct json *before, const struct json *now)
{
    return json_same(json_at(before, "metadata.uid"), json_at(now, "metadata.uid")) &&
           json_size(json_at(before, "metadata.ownerReferences")) ==
               json_size(json_at(now, "metadata.ownerReferences")) &&
           slice_equal(claim_condemned_with(before), claim_condemned_with(now));
}

static int await_deletion(struct undo_session *s, const struct undo_object *awaited, uint64_t deadline_ms,
                          struct err *reterr)
{
    struct undo_object o = *awaited;
    struct buf name = {0};
    int rv = 0;
    undo_object_print_name(&o, &name);
    (void)printf("waiting until %s is deleted\n", name.data);
    (void)fflush(stdout);

    while (rv == 0 && is_unchanged(awaited->live, o.live) && monotonic_ms() < deadline_ms) {
        sleep_ms(AGAIN_MS);
        rv = get_live(s, &o, reterr);
        if (o.unavailable != NULL)
            o.live = awaited->live;
    }

    const bool is_late = rv == 0 && is_unchanged(awaited->live, o.live);
    if (is_late && o.unavailable != NULL)
        rv = err_set(reterr, ERR_UNAVAILABLE, "%s", o.unavailable);
    else if (is_late && json_at(o.live, "metadata.deletionTimestamp") == NULL)
        rv = err_set(
            reterr, ERR_TIMEOUT,
            "the controllers have yet to delete %.200s, so nothing was written: run this again with a longer --wait",
            name.data);
    else if (is_late)
        rv = err_set(reterr, ERR_TIMEOUT,
                     "%.200s is still being deleted, which cannot be canceled: kubectl delete it again to see what "
                     "holds it, then run this again",
                     name.data);
    buf_release(&name);
    return rv;
}

/* The plan is complete when no deletion has joined it while the live objects were read. */
static int read_until_settled(struct undo_session *s, struct query *q, const struct undo_scope *scope,
                              uint64_t deadline_ms, struct err *reterr)
{
    for (size_t known = SIZE_MAX;;) {
        int rv = read_changes(s->api, q, &s->plan, &s->gaps, reterr);
        undo_plan_choose(&s->plan, scope);
        if (rv != 0 || known == s->plan.chosen_count)
            return rv;
        known = s->plan.chosen_count;
        rv = get_all_live(s, reterr);
        const struct undo_object *awaited = rv == 0 ? undo_plan_awaited(&s->plan) : NULL;
        if (rv == 0 && awaited == NULL && (rv = undo_list_neighbors(s, reterr)) == 0)
            awaited = undo_find_doomed(&s->plan, &s->neighbors);
        if (awaited != NULL) {
            known = SIZE_MAX;
            rv = await_deletion(s, awaited, deadline_ms, reterr);
        }
        if (rv != 0)
            return rv;
    }
}

static bool would_delete(const struct undo_session *s, const struct undo_object *o)
{
    return o->action == UNDO_DELETE && !undo_step_is_held(o, s->overwrites);
}

/* Both remedies are times, because a revision would also revert the writes of earlier undos. */
static int refuse_replacement(const struct undo_object *o, int64_t deleted_ms, int64_t since_ms, struct err *reterr)
{
    char deleted[TIME_TEXT_MAX], since[TIME_TEXT_MAX];
    struct buf name = {0};
    time_format(deleted_ms * 1000, 3, deleted);
    time_format(since_ms * 1000, 3, since);
    undo_object_print_name(o, &name);
    const int rv = err_set(reterr, ERR_CONFLICT,
                           "%.200s was deleted before this span and created again in it. To undo both changes, use "
                           "--since %s. To delete it, use --since %s",
                           name.data, deleted, since);
    buf_release(&name);
    return rv;
}

/* An earlier run with this age may have covered both halves of a replacement. It has left no trace if the two objects
 * were equal, or if its write failed. Such a run began at most one age before this span. */
static int check_replacements(struct undo_session *s, const struct undo_scope *scope, struct err *reterr)
{
    const struct map_entry *e;
    bool deletes = false;
    for (size_t at = 0; (e = map_next(&s->plan.objects, &at)) != NULL;)
        deletes |= would_delete(s, e->value);
    if (!deletes || scope->age_ms == 0)
        return 0;

    struct undo_plan past;
    struct buf select = {0};
    select_scope(scope, &select);
    struct query q = {select.data, scope->user, -1, scope->until, MAX(scope->since_ms - scope->age_ms, (int64_t)0)};
    undo_plan_init(&past);
    int rv = read_changes(s->api, &q, &past, NULL, reterr);
    for (size_t at = 0; rv == 0 && (e = map_next(&s->plan.objects, &at)) != NULL;) {
        const int64_t deleted_ms = undo_plan_deleted_before(&past, e->value, scope->age_ms);
        if (deleted_ms > 0 && would_delete(s, e->value))
            rv = refuse_replacement(e->value, deleted_ms, scope->since_ms, reterr);
    }
    undo_plan_release(&past);
    buf_release(&select);
    return rv;
}

int undo_read(struct undo_session *s, const struct undo_scope *given, unsigned wait_ms, struct err *reterr)
{
    struct undo_scope scope = *given;
    struct undo_plan first;
    struct buf select = {0}, gaps = {0};
    select_scope(&scope, &select);
    struct query q = {select.data, scope.user, scope.since_ms > 0 ? -1 : scope.after, scope.until, scope.since_ms};
    undo_plan_init(&first);
    int rv = read_changes(s->api, &q, &first, &gaps, reterr);
    scope.until = MIN(scope.until, q.after); /* what is changed from now on is a conflict */
    undo_plan_choose(&first, &scope);
    buf_reset(&select);
    q = (struct query){.user = "", .after = select_surroundings(&first, &select) - 1, .until = INT64_MAX};
    q.select = select.data;
    if (rv == 0 && first.chosen_count > 0)
        rv = read_until_settled(s, &q, &scope, monotonic_ms() + wait_ms, reterr);
    for (struct slice rest = buf_slice(&gaps); rest.size > 0;) { /* both passes may have seen a gap */
        const struct slice line = slice_cut(&rest, '\n');
        if (s->gaps.size == 0 || memmem(s->gaps.data, s->gaps.size, line.data, line.size) == NULL)
            buf_printf(&s->gaps, "%.*s\n", SLICE_ARGS(line));
    }
    buf_append_slice(&s->gaps, buf_slice(&s->neighbors.failures));
    s->plan.skips_undo |= first.skips_undo;
    if (rv == 0) {
        undo_plan_decide(&s->plan, time(NULL) * 1000);
        undo_guard(&s->plan, &s->neighbors);
        rv = check_replacements(s, &scope, reterr);
    }
    undo_plan_release(&first);
    buf_release(&select);
    buf_release(&gaps);
    return rv;
}
