/* Names what belongs to a mistake but is outside the plan, and the commands that finish the undo; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <inttypes.h>

#include "common/kube/fields.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/state/unfinished.h"

#define SAME_COMMAND_MS 10000 /* the writes of one kubectl or Helm command are at most so far apart */

#define FINISH "to finish: "
#define OVERRIDE "to override: " /* it overwrites or deletes what the undo has spared */
#define DROP_FINALIZERS " --type merge -p '{\"metadata\":{\"finalizers\":null}}'"
#define RETAIN " --type merge -p '{\"spec\":{\"persistentVolumeReclaimPolicy\":\"Retain\"}}'"

/* --- commands --- */

static const char *argument(struct undo_plan *p, const char *flag, const char *value)
{
    struct buf quoted = {0};
    if (slice_str(value).size == 0)
        return "";

    unfinished_append(&quoted, value);
    const char *text = undo_printable(UNDO_TEXT(p, "%s%s", flag, quoted.data));
    buf_release(&quoted);
    return text;
}

static const char *address(struct undo_plan *p, const char *resource, const char *namespace, const char *name)
{
    const char *object = name[0] == '\0' ? "" : UNDO_TEXT(p, "%s/%s", resource, name);
    return UNDO_TEXT(p, "%s%s", argument(p, "", object), argument(p, " -n", namespace));
}

const char *undo_command(struct undo_session *s, struct undo_scope scope)
{
    struct undo_plan *p = &s->plan;
    const char *since =
        undo_scope_is_by_time(&scope) ? undo_time(p->graph, scope.since_ms, 3) : UNDO_NUMBER(p, scope.after);
    const char *until =
        scope.until_ms != INT64_MAX ? undo_time(p->graph, scope.until_ms, 3) : UNDO_NUMBER(p, scope.until);
    const char *span = UNDO_TEXT(p, "--since %s --until %s", since, until);
    if (scope.after + 1 == scope.until && !scope.has_contents && scope.user[0] == '\0')
        span = UNDO_TEXT(p, "--revision %" PRId64, scope.until);
    return UNDO_TEXT(p, "keelson undo%s%s %s%s%s%s", address(p, scope.resource, scope.namespace, scope.name),
                     argument(p, " --user", scope.user), span, argument(p, " --dir", s->options->directory),
                     argument(p, " --kubeconfig", s->options->kubeconfig),
                     argument(p, " --context", s->options->context));
}

static const char *kubectl(struct undo_session *s, const char *verb, const struct undo_object *o)
{
    struct undo_plan *p = &s->plan;
    const char *file = s->options->kubeconfig;
    if (file == NULL && s->options->directory != NULL)
        file = UNDO_TEXT(p, "%s/admin.kubeconfig", s->options->directory);
    return UNDO_TEXT(p, "kubectl %s%s%s%s", verb, address(p, o->resource, o->namespace, o->name),
                     argument(p, " --kubeconfig", file), argument(p, " --context", s->options->context));
}

static void leave(struct undo_session *s, const struct undo_object *o, const char *reason)
{
    buf_printf(&s->left, "LEFT: %s: %s\n", undo_title(&s->graph, o), reason);
    s->left_count++;
}

/* --- deletions that do not end --- */

/* The finalizers of claims, volumes, CRDs and the garbage collector protect other objects. A retained volume keeps its
 * data without its object, and the next run gives it back to its claim. */
static void find_stuck(struct undo_session *s, const struct undo_object *o)
{
    const struct undo_object *whole = o->step.is_lost ? o : undo_graph_namespace(&s->graph, o);
    const struct json *finalizers = json_at(o->live, "metadata.finalizers");
    if (finalizers == NULL || whole == NULL || !whole->step.is_lost || !object_is_terminating(whole->live))
        return;

    if (whole != o)
        leave(s, o, undo_describe_deletion(&s->graph, o));
    if (undo_is(o, VOLUMES) && undo_find_holder(&s->graph, o) != NULL)
        buf_printf(&s->remedies, FINISH "%s" RETAIN " && %s" DROP_FINALIZERS "\n", kubectl(s, "patch", o),
                   kubectl(s, "patch", o));
    else if (!list_has(CLAIMS " " VOLUMES " " CRDS, slice_str(o->resource)) &&
             !json_has(finalizers, "foregroundDeletion") && !json_has(finalizers, "orphan"))
        buf_printf(&s->remedies, FINISH "%s" DROP_FINALIZERS "\n", kubectl(s, "patch", o));
}

/* --- related changes --- */

/* `o` is of another graph. False if the plan has it, if an undo has written it last, or if it is as before. */
static bool is_outstanding(struct undo_graph *g, const struct undo_object *o)
{
    const struct undo_change *first = undo_first_undone(o);
    if (first == NULL || undo_first_undone(undo_graph_find(g, o->resource, o->namespace, slice_str(o->name))) != NULL)
        return false;

    const struct undo_change *last = &o->changes[o->count - 1];
    const struct json *now = last->event >= EVENT_DELETED ? NULL : object_comparable(g->doc, last->object);
    return !last->is_undo && first->role == ROLE_ORDINARY && first->cause == first->revision &&
           !object_is_equal(object_comparable(g->doc, first->previous), now);
}

static bool is_cluster_wide(const struct undo_object *o) { return o->namespace[0] == '\0' && !undo_is(o, NAMESPACES); }

/* A controller need not name an owner in the objects that it deletes for a finalizer or on request. */
static bool is_deleted(const struct undo_object *o) { return undo_loss(o) != NULL; }

static bool names_namespace(const struct undo_session *s, const struct json *version)
{
    struct buf text = {0};
    char *quoted = mem_printf("\"%s\"", s->plan.scope.name);
    if (version != NULL)
        json_print(version, &text);

    const bool does = text.size > 0 && strstr(text.data, quoted) != NULL;
    mem_free(quoted);
    buf_release(&text);
    return does;
}

static bool accompanies(const struct undo_change *c, const struct undo_object *planned)
{
    UNDO_EACH_CHANGE (other, planned)
        if (other->cause == other->revision && strcmp(other->user, c->user) == 0 &&
            imaxabs(other->time_ms - c->time_ms) <= SAME_COMMAND_MS)
            return true;
    return false;
}

/* One identity often does all the work of a cluster, so its other work must not fail the undo of a namespace. */
static bool is_tied_to_namespace(const struct undo_session *s, const struct undo_object *o)
{
    UNDO_EACH_CHANGE (c, o) {
        if (c->cause != c->revision)
            continue;
        if (names_namespace(s, c->previous) || names_namespace(s, c->object))
            return true;
        UNDO_EACH (planned, &s->graph)
            if (accompanies(c, planned) ||
                (undo_is(o, CRDS) && undo_is(planned, o->name) && undo_first_undone(planned) != NULL))
                return true;
    }
    return false;
}

/* A command with --user alone reaches the plan's objects too, and needs no --delete-data for that user's claims. */
static bool holds_a_step(const struct undo_plan *p)
{
    UNDO_EACH (o, p->graph)
        if (undo_is_held(p, o))
            return true;
    return false;
}

/* One command will do if it reaches nothing else. Otherwise there is one for each cluster-wide object, and then one
 * for each namespace, which restores its objects in their order. */
static void name_related(struct undo_session *s, const struct undo_session *user,
                         bool (*belongs)(const struct undo_object *o), bool is_only_user)
{
    struct buf narrow[2] = {0};
    bool is_exact = is_only_user && !holds_a_step(&s->plan);
    UNDO_EACH (o, &user->graph) {
        const bool is_left = is_outstanding(&s->graph, o);
        is_exact &= !is_left || belongs(o);
        if (!is_left || !belongs(o))
            continue;

        const char *change = undo_describe(&s->graph, undo_first_undone(o), NULL);
        if (belongs == is_cluster_wide && !is_tied_to_namespace(s, o)) {
            buf_printf(&s->left, "not undone, outside the namespace: %s: %s\n", undo_title(&s->graph, o), change);
            is_exact = false;
            continue;
        }

        struct undo_scope one = user->plan.scope;
        one.resource = o->namespace[0] != '\0' ? NAMESPACES : o->resource;
        one.name = o->namespace[0] != '\0' ? o->namespace : o->name;
        const char *line = UNDO_TEXT(&s->plan, FINISH "%s\n", undo_command(s, one));
        struct buf *lines = &narrow[!is_cluster_wide(o)];
        buf_append_str(lines, lines->size == 0 || strstr(lines->data, line) == NULL ? line : "");
        leave(s, o, change);
    }

    if (is_exact && narrow[0].size + narrow[1].size > 0)
        buf_printf(&s->sequels, FINISH "%s\n", undo_command(s, user->plan.scope));
    else
        buf_printf(&s->sequels, "%.*s%.*s", SLICE_ARGS(buf_slice(&narrow[0])), SLICE_ARGS(buf_slice(&narrow[1])));
    buf_release(&narrow[0]);
    buf_release(&narrow[1]);
}

/* `spans` has a struct undo_scope for each user. */
static void add_span(struct undo_graph *g, struct map *spans, const char *user, struct undo_scope span)
{
    struct undo_scope *known = map_get(spans, slice_str(user));
    if (known == NULL) {
        span.resource = span.namespace = span.name = "";
        span.user = user;
        span.has_contents = false;
        known = arena_dup(&g->memory, &span, sizeof span);
        (void)map_put(spans, slice_str(user), known);
    }
    known->after = MIN(known->after, span.after);
    known->until = MAX(known->until, span.until);
}

static int search(struct undo_session *s, const struct map *spans, bool (*belongs)(const struct undo_object *o),
                  struct err *reterr)
{
    int rv = 0;
    const struct map_entry *e;
    for (size_t at = 0; rv == 0 && (e = map_next(spans, &at)) != NULL;) {
        struct undo_session user;
        undo_session_init(&user, s->api, s->options);
        user.patient_until_ms = s->patient_until_ms;
        user.plan.scope = *(struct undo_scope *)e->value;
        rv = undo_survey(&user, reterr);
        if (rv == 0 && user.places.size > 0)
            rv = undo_read_past(&user, reterr);

        if (rv == 0)
            name_related(s, &user, belongs, spans->size == 1);
        if (rv == ERR_TOO_LARGE)
            undo_say(s, "not checked: the other changes of%s, which are too many", argument(&s->plan, "", e->key));
        rv = rv == ERR_TOO_LARGE ? 0 : rv;
        undo_session_release(&user);
    }
    return rv;
}

int undo_find_related(struct undo_session *s, struct err *reterr)
{
    struct undo_graph *g = &s->graph;
    struct map followers = {0}, authors = {0};
    UNDO_EACH (o, g) {
        find_stuck(s, o);
        const struct undo_change *first = undo_first_undone(o), *last = first; /* the last that is no reaction */
        for (const struct undo_change *c = first; c != NULL && c < o->changes + o->count && !c->is_undo; c++) {
            last = c->is_report || c->event == EVENT_GONE ? last : c;
            if (c->follower != NULL && last->cause != 0)
                add_span(g, &followers, c->follower,
                         (struct undo_scope){.after = first->cause, .until = c->followed, .until_ms = INT64_MAX});
            if (s->plan.scope.has_contents && c->cause == c->revision && !c->is_automatic)
                add_span(g, &authors, c->user, s->plan.scope);
        }
    }

    int rv = search(s, &followers, is_deleted, reterr);
    if (rv == 0)
        rv = search(s, &authors, is_cluster_wide, reterr);
    map_release(&followers);
    map_release(&authors);
    return rv;
}

/* --- claims and pods of sets --- */

/* Under the default policy a claim outlives its StatefulSet, and the next one of that name would start with its data. */
void undo_find_spare_claims(struct undo_session *s)
{
    UNDO_EACH (claim, &s->graph) {
        const struct undo_object *set = undo_graph_statefulset(&s->graph, claim);
        const struct undo_change *first = undo_first_undone(set);
        if (first == NULL || first->event != EVENT_CREATED || undo_is_present(set) || !undo_is_present(claim) ||
            claim->step.is_planned || object_owners(claim->live) != NULL ||
            object_is_older_than(claim->live, first->time_ms))
            continue;

        leave(s, claim, "the undone StatefulSet has made it, and it may hold data");
        buf_printf(&s->sequels, OVERRIDE "%s\n", kubectl(s, "delete", claim));
    }
}

int undo_find_stale_pods(struct undo_session *s, struct err *reterr)
{
    struct undo_graph *g = &s->graph;
    int rv = 0;
    UNDO_EACH (set, g) {
        if (rv != 0 || !undo_has_reverted_template(set))
            continue;

        rv = undo_list_pods(s, set->namespace, reterr);
        s->is_limited |= rv == ERR_FORBIDDEN;
        rv = rv == ERR_FORBIDDEN ? 0 : rv;
        UNDO_EACH (pod, g) {
            if (rv == 0 && undo_is_stale_pod(set, pod))
                rv = undo_get(s, pod, reterr); /* a list keeps no status */
            if (rv != 0 || !undo_is_stale_pod(set, pod))
                continue;
            leave(s, pod, "it has the undone template, and its controller does not replace it");
            buf_printf(&s->sequels, FINISH "%s\n", kubectl(s, "delete", pod));
        }
    }
    return rv;
}

/* The command is repeated with a fixed span, because an age would select another one. */
void undo_print_commands(struct undo_session *s, struct undo_tally t)
{
    const struct undo_options *o = s->options;
    (void)fprintf(o->out, "%.*s", SLICE_ARGS(buf_slice(&s->remedies)));
    if (t.conflicts + t.unconsented + t.failures > 0)
        undo_say(s, "%s%s%s%s", t.conflicts + t.unconsented > 0 ? OVERRIDE : FINISH, undo_command(s, s->plan.scope),
                 o->force || t.conflicts > 0 ? " --force" : "",
                 o->delete_data || t.unconsented > 0 ? " --delete-data" : "");
    (void)fprintf(o->out, "%.*s", SLICE_ARGS(buf_slice(&s->sequels)));
}
