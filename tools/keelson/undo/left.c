/* Names what belongs to a mistake but is outside the plan, and the commands that finish the undo; see session.h. */
#include "common/base.h"
#include "tools/keelson/undo/session.h"

#include <inttypes.h>
#include <strings.h>

#include "common/kube/fields.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/state/unfinished.h"

#define LOOK_BACK_MS 60000 /* the command that made one change may reach other objects within this time */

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

void undo_mention(struct undo_session *s, const struct undo_object *o, const struct undo_change *c)
{
    buf_printf(&s->left, "not undone: %s: %s\n", undo_title(&s->graph, o), undo_describe(&s->graph, c, NULL));
}

void undo_find_doubts(struct undo_session *s)
{
    const char *caller = NULL;
    UNDO_EACH (o, &s->graph) {
        const struct undo_change *first, *doubted = undo_doubted(&s->graph, o, &s->plan.scope, "", &first);
        if (doubted != NULL && caller == NULL) /* most undos need no such request */
            caller = undo_caller(s);
        if (doubted == NULL || (doubted = undo_doubted(&s->graph, o, &s->plan.scope, caller, &first)) == NULL)
            continue;

        const struct undo_scope all = {
            o->resource,          o->namespace, o->name, "", .after = first->revision - 1, .until = doubted->revision,
            .until_ms = INT64_MAX};
        leave(s, o, UNDO_TEXT(&s->plan, "%s, which cannot be verified", undo_describe(&s->graph, doubted, NULL)));
        buf_printf(&s->sequels, OVERRIDE "%s\n", undo_command(s, all));
        s->has_doubts = true;
    }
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

/* One identity often does all the work of a cluster. So a change that may be other work, or a repair, is only
 * mentioned: it gets no command, and does not fail the undo. */
enum verdict { UNRELATED, MENTIONED, MISSING };

/* The changes of one user, in a graph of their own. */
struct search {
    struct undo_session user;
    bool is_follower; /* a controller, which need not name an owner in what it deletes on request */
    bool is_around;   /* the span surrounds one change, and so has earlier and later work too */
    bool undoes_deletion;
    struct map undone, named; /* keys: of the plan's objects, and of those that they or related ones name */
    struct finding {
        const struct undo_change *first; /* NULL: nothing is left */
        enum verdict verdict;
    } *findings; /* for each object of that graph */
};

/* The user's first change of `o` that the undo leaves. NULL if the plan has the object, if an undo has written it
 * last, or if it is as before. The undo of one change leaves out the creation of other objects. */
static const struct undo_change *first_left(struct undo_session *s, const struct search *x, const struct undo_object *o)
{
    const struct undo_change *c = undo_first_undone(o), *end = o->changes + o->count;
    if (c == NULL ||
        undo_first_undone(undo_graph_find(&s->graph, o->resource, o->namespace, slice_str(o->name))) != NULL)
        return NULL;

    if (x->is_around && c->event == EVENT_CREATED && c->revision < s->mistake.first_revision)
        while (++c < end && c->cause == 0)
            continue;
    if (c == end || (x->is_around && c->event == EVENT_CREATED))
        return NULL;
    if (end[-1].is_undo || c->role != ROLE_ORDINARY || c->cause != c->revision ||
        object_has_finished(o->resource, c->previous))
        return NULL;

    const struct json *now = end[-1].event >= EVENT_DELETED ? NULL : object_comparable(s->graph.doc, end[-1].object);
    return object_is_equal(object_comparable(s->graph.doc, c->previous), now) ? NULL : c;
}

static struct slice key_of(struct undo_plan *p, const char *resource, const char *namespace, const char *name)
{
    return slice_str(UNDO_TEXT(p, "%s/%s", strcmp(resource, NAMESPACES) == 0 ? "*" : namespace, name));
}

static bool ends_in(struct slice text, const char *word)
{
    return text.size >= strlen(word) && strncasecmp(text.data + text.size - strlen(word), word, strlen(word)) == 0;
}

/* A field such as nodeName or subjects[].namespace names an object. Returns whether `v` names one of `known`, and adds
 * all that it names to `out`. Each of those may be NULL. The depth is bounded by the parser's. */
static bool names(const struct undo_object *o, const struct json *v, const struct map *known, struct map *out)
{
    bool does = false;
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const struct slice field = json_type(v) == JSON_OBJECT ? i.key : SLICE("");
        if (json_type(i.value) >= JSON_ARRAY && !slice_is(field, "labels"))
            does |= names(o, i.value, known, out);
        if (json_type(i.value) != JSON_STRING || !(ends_in(field, "name") || ends_in(field, "namespace")))
            continue;

        for (int n = 0; n < 2; n++) {
            const char *place = n == 0 ? o->namespace : "";
            SCOPED_TEXT char *key =
                mem_printf("%s/%s", ends_in(field, "name") ? place : "*", json_string(i.value).data);
            does |= known != NULL && map_get(known, slice_str(key)) != NULL;
            if (out != NULL)
                (void)map_put(out, slice_str(key), out);
        }
    }
    return does;
}

static bool change_names(const struct undo_object *o, const struct undo_change *c, const struct map *known,
                         struct map *out)
{
    const bool did = names(o, c->previous, known, out);
    return names(o, c->object, known, out) || did;
}

/* Returns whether the plan undoes a namespace or a drain, which is meant for the objects in that place too. */
static bool note_plan(struct undo_session *s, struct search *x)
{
    struct undo_plan *p = &s->plan;
    bool is_place = p->scope.has_contents;
    (void)map_put(&x->undone, key_of(p, p->scope.resource, p->scope.namespace, p->scope.name), x);
    UNDO_EACH (o, &s->graph) {
        const struct undo_change *c = undo_first_undone(o);
        if (c == NULL || c->role != ROLE_ORDINARY)
            continue;

        (void)map_put(&x->undone, key_of(p, o->resource, o->namespace, o->name), x);
        (void)map_put(&x->named, key_of(p, CRDS, "", o->resource), x);
        (void)change_names(o, c, NULL, &x->named);
        x->undoes_deletion |= c->event >= EVENT_DELETED;
        is_place |= (undo_is(o, NAMESPACES) && c->event >= EVENT_DELETED) ||
                    (undo_is(o, "nodes") && json_bool_at(c->object, "spec.unschedulable", false) &&
                     !json_bool_at(c->previous, "spec.unschedulable", false));
    }
    return is_place;
}

/* One command often deletes several objects that do not name each other, such as a Deployment and its Service. */
static bool is_deleted_nearby(const struct undo_session *s, const struct search *x, const struct undo_object *o)
{
    return x->is_around && x->undoes_deletion && undo_loss(o) != NULL && o->namespace[0] != '\0' &&
           strcmp(o->namespace, s->plan.scope.namespace) == 0 &&
           undo_loss(o)->time_ms - LOOK_BACK_MS <= x->user.plan.scope.since_ms + LOOK_BACK_MS;
}

/* An object is related if it names an undone one, or if an undone or a related one names it. */
static void judge(struct undo_session *s, struct search *x)
{
    const bool is_place = note_plan(s, x);
    for (size_t known = SIZE_MAX; known != x->named.size;) {
        known = x->named.size;
        UNDO_EACH (o, &x->user.graph) {
            struct finding *f = &x->findings[at_o];
            if (f->first == NULL)
                continue;

            const bool is_beside = s->plan.scope.has_contents && o->namespace[0] == '\0' && !undo_is(o, NAMESPACES);
            const bool names_plan = change_names(o, f->first, &x->undone, NULL);
            f->verdict = is_beside || is_deleted_nearby(s, x, o) ? MENTIONED : UNRELATED;
            if (!names_plan && map_get(&x->named, key_of(&s->plan, o->resource, o->namespace, o->name)) == NULL)
                continue;

            const bool is_lost = undo_loss(o) != NULL && (!x->is_around || f->first->cause > s->mistake.first_revision);
            const bool may_save_data = undo_is(o, "persistentvolumes") && !is_lost; /* such as by the policy Retain */
            f->verdict = (is_place && is_lost) || (is_beside && names_plan && !may_save_data) ? MISSING : MENTIONED;
            (void)change_names(o, f->first, NULL, &x->named);
        }
    }
}

/* Widens `span` to the left changes of `o`, unless the search has a span of the user's choice. */
static void cover(const struct search *x, const struct undo_object *o, const struct finding *f, struct undo_scope *span)
{
    for (const struct undo_change *c = f->first; x->is_around && c < o->changes + o->count; c++) {
        span->after = MIN(span->after, c->revision - 1);
        span->until = MAX(span->until, c->cause);
    }
}

/* A command with --user alone reaches the plan's objects too, and needs no --delete-data for that user's claims. */
static bool reaches_more(struct undo_session *s, const struct search *x, struct undo_scope span)
{
    bool does = false;
    UNDO_EACH (o, &s->graph)
        does |= undo_is_held(&s->plan, o);

    UNDO_EACH (o, &x->user.graph) {
        const struct finding *f = &x->findings[at_o];
        does |= !x->is_around && f->first != NULL && f->verdict != MISSING;
        UNDO_EACH_CHANGE (c, o)
            does |= x->is_around && c->revision > span.after && c->revision <= span.until &&
                    c->revision != s->mistake.first_revision && strcmp(c->user, span.user) == 0 &&
                    c->role == ROLE_ORDINARY && (f->verdict != MISSING || c < f->first);
    }
    return does;
}

/* One command will do if it reaches nothing else. Otherwise there is one for each object, the cluster-wide ones first.
 * A controller's deletions get one for each namespace, which restores its objects in their order. */
static void name_missing(struct undo_session *s, const struct search *x, bool is_only_user)
{
    const struct undo_scope empty = {"", "", "", x->user.plan.scope.user, .after = INT64_MAX, .until_ms = INT64_MAX};
    const struct undo_scope base = x->is_around ? empty : x->user.plan.scope;
    struct undo_scope all = base;
    struct buf each[2] = {0};
    UNDO_EACH (o, &x->user.graph) {
        const struct finding *f = &x->findings[at_o];
        if (f->verdict != MISSING)
            continue;

        leave(s, o, undo_describe(&s->graph, f->first, NULL));
        const bool is_whole = x->is_follower && o->namespace[0] != '\0';
        struct undo_scope one = base;
        one.resource = is_whole ? NAMESPACES : o->resource;
        one.namespace = is_whole ? "" : o->namespace;
        one.name = is_whole ? o->namespace : o->name;
        cover(x, o, f, &one);
        cover(x, o, f, &all);

        const char *line = UNDO_TEXT(&s->plan, FINISH "%s\n", undo_command(s, one));
        struct buf *lines = &each[o->namespace[0] != '\0'];
        buf_append_str(lines, is_whole && lines->size > 0 && strstr(lines->data, line) != NULL ? "" : line);
    }

    if (each[0].size + each[1].size > 0 && is_only_user && !reaches_more(s, x, all))
        buf_printf(&s->sequels, FINISH "%s\n", undo_command(s, all));
    else
        buf_printf(&s->sequels, "%.*s%.*s", SLICE_ARGS(buf_slice(&each[0])), SLICE_ARGS(buf_slice(&each[1])));
    buf_release(&each[0]);
    buf_release(&each[1]);
}

/* One command can change objects that do not name each other. */
static void hint_at_unlinked(struct undo_session *s, const struct search *x)
{
    const int64_t own = s->mistake.first_revision, end_ms = x->user.plan.scope.since_ms + 2 * LOOK_BACK_MS;
    struct undo_scope span = {
        "", "", "", x->user.plan.scope.user, .after = own - 1, .until = own, .until_ms = INT64_MAX};
    size_t count = 0;
    UNDO_EACH (o, &x->user.graph) {
        const struct undo_change *c = x->findings[at_o].first;
        if (c == NULL || x->findings[at_o].verdict != UNRELATED || (x->is_around && c->time_ms > end_ms))
            continue;

        count++;
        span.after = MIN(span.after, c->revision - 1);
        span.until = MAX(span.until, c->revision);
    }

    if (count > 0)
        undo_say(s, "the same user changed %zu more %s at about that time: %s --dry-run", count,
                 count == 1 ? "object" : "objects", undo_command(s, x->is_around ? span : x->user.plan.scope));
}

static void examine(struct undo_session *s, struct search *x, bool is_only_user)
{
    x->findings = arena_alloc(&x->user.graph.memory, (x->user.graph.count + 1) * sizeof *x->findings);
    UNDO_EACH (o, &x->user.graph) {
        const struct undo_change *first = first_left(s, x, o);
        const bool is_missing = x->is_follower && first != NULL && undo_loss(o) != NULL;
        x->findings[at_o] = (struct finding){first, is_missing ? MISSING : UNRELATED};
    }
    if (!x->is_follower) {
        judge(s, x);
        hint_at_unlinked(s, x);
    }

    name_missing(s, x, is_only_user);
    UNDO_EACH (o, &x->user.graph) {
        const struct undo_change *c = x->findings[at_o].first, *end = o->changes + o->count;
        if (x->findings[at_o].verdict != MENTIONED)
            continue;

        while (c < end && (c->is_report || c->cause == 0))
            c++;
        if (c < end)
            undo_mention(s, o, c);
    }
    map_release(&x->undone);
    map_release(&x->named);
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

/* The look back may reach a time that the archive refuses, which is no reason to refuse the undo. */
static int search(struct undo_session *s, const struct map *spans, bool is_follower, struct err *reterr)
{
    int rv = 0;
    const struct map_entry *e;
    for (size_t at = 0; rv == 0 && (e = map_next(spans, &at)) != NULL;) {
        struct search x = {.is_follower = is_follower, .is_around = !is_follower && s->options->since == NULL};
        undo_session_init(&x.user, s->api, s->options);
        x.user.patient_until_ms = s->patient_until_ms;
        x.user.plan.scope = *(struct undo_scope *)e->value;
        rv = undo_survey(&x.user, reterr);
        if (rv == 0 && x.user.places.size > 0)
            rv = undo_read_past(&x.user, reterr);

        if (rv == 0) {
            examine(s, &x, spans->size == 1);
        } else if (rv == ERR_TOO_LARGE || (rv == ERR_UNAVAILABLE && x.is_around)) {
            buf_printf(&s->left, "not checked: the other changes of%s, %s\n", argument(&s->plan, "", e->key),
                       rv == ERR_TOO_LARGE ? "which are too many" : "which the archive does not show");
            rv = 0;
        }
        undo_session_release(&x.user);
    }
    return rv;
}

int undo_find_related(struct undo_session *s, struct err *reterr)
{
    struct undo_graph *g = &s->graph;
    const bool is_one_change = s->options->since == NULL;
    SCOPED(map_release) struct map followers = {0}, authors = {0};
    UNDO_EACH (o, g) {
        find_stuck(s, o);
        const struct undo_change *first = undo_first_undone(o), *last = first; /* the last that is no reaction */
        for (const struct undo_change *c = first; c != NULL && c < o->changes + o->count && !c->is_undo; c++) {
            last = c->is_report || c->event == EVENT_GONE ? last : c;
            if (c->follower != NULL && last->cause != 0)
                add_span(g, &followers, c->follower,
                         (struct undo_scope){.after = first->cause, .until = c->followed, .until_ms = INT64_MAX});

            const struct undo_scope around = {
                .since_ms = c->time_ms - LOOK_BACK_MS, .until = INT64_MAX, .until_ms = INT64_MAX};
            if (c->cause == c->revision && !c->is_automatic && c->user[0] != '\0' &&
                (is_one_change ? around.since_ms > 0 : s->plan.scope.name[0] != '\0'))
                add_span(g, &authors, c->user, is_one_change ? around : s->plan.scope);
        }
    }

    int rv = search(s, &followers, true, reterr);
    if (rv == 0)
        rv = search(s, &authors, false, reterr);
    return rv;
}

/* --- claims and pods --- */

/* Under the default policy a claim outlives its StatefulSet, and the next one of that name would start with its data. */
static bool is_spare_claim(const struct undo_graph *g, const struct undo_object *claim)
{
    const struct undo_object *set = undo_graph_statefulset(g, claim);
    const struct undo_change *first = undo_first_undone(set);
    return first != NULL && first->event == EVENT_CREATED && !undo_is_present(set) && undo_is_present(claim) &&
           !claim->step.is_planned && object_owners(claim->live) == NULL &&
           !object_is_older_than(claim->live, first->time_ms);
}

/* A token is bound to the UID of its ServiceAccount, and a node renews it only when it is about to expire. */
static bool has_stale_token(const struct undo_object *account, const struct undo_object *pod)
{
    if (!undo_is(pod, "pods") || !undo_is_present(pod) || strcmp(pod->namespace, account->namespace) != 0 ||
        !slice_is(json_string_at(pod->live, "spec.serviceAccountName"), account->name) ||
        json_at(pod->live, "spec.nodeName") == NULL || object_has_finished("pods", pod->live) ||
        slice_compare(json_string_at(pod->live, "metadata.creationTimestamp"),
                      json_string_at(account->live, "metadata.creationTimestamp")) >= 0)
        return false;

    for (struct json_iterator v = json_iterate(json_at(pod->live, "spec.volumes")); json_next(&v);)
        for (struct json_iterator i = json_iterate(json_at(v.value, "projected.sources")); json_next(&i);)
            if (json_get(i.value, "serviceAccountToken") != NULL)
                return true;
    return false;
}

static void leave_with(struct undo_session *s, const struct undo_object *pod, const char *reason, const char *command)
{
    const char *line = command == NULL ? "" : UNDO_TEXT(&s->plan, FINISH "%s\n", command);
    leave(s, pod, reason);
    if (s->sequels.size == 0 || strstr(s->sequels.data, line) == NULL)
        buf_append_str(&s->sequels, line);
}

static void leave_outdated_pod(struct undo_session *s, const struct undo_object *pod)
{
    leave_with(s, pod, "it has the undone template, and its controller does not replace it", kubectl(s, "delete", pod));
}

/* The pod may still do its work, so only a rollout replaces it. A deletion could fail its Job, or lose it for good. */
static void leave_pod_with_token(struct undo_session *s, const struct undo_object *pod)
{
    const struct json *owner = controller_of(pod->live);
    const struct slice hash = json_string_at(pod->live, "metadata.labels.pod-template-hash");
    struct slice kind = json_string_at(owner, "kind"), name = json_string_at(owner, "name");
    if (slice_is(kind, "ReplicaSet") && hash.size > 0 && name.size > hash.size + 1 && slice_has_suffix(name, hash)) {
        kind = SLICE("Deployment");
        name.size -= hash.size + 1;
    }

    const struct undo_object workload = {.resource = UNDO_TEXT(&s->plan, "%.*s", SLICE_ARGS(kind)),
                                         .namespace = pod->namespace,
                                         .name = UNDO_TEXT(&s->plan, "%.*s", SLICE_ARGS(name))};
    const bool rolls = slice_is(json_string_at(owner, "apiVersion"), "apps/v1") && !slice_is(kind, "ReplicaSet");
    leave_with(s, pod, "it got its token from the deleted ServiceAccount, so replace it if it uses the API",
               rolls ? kubectl(s, "rollout restart", &workload) : NULL);
}

static int find_pods(struct undo_session *s, const struct undo_object *o,
                     bool (*is_stale)(const struct undo_object *, const struct undo_object *),
                     void (*leave_pod)(struct undo_session *, const struct undo_object *), struct err *reterr)
{
    int rv = undo_list_pods(s, o->namespace, reterr);
    s->is_limited |= rv == ERR_FORBIDDEN;
    rv = rv == ERR_FORBIDDEN ? 0 : rv;
    UNDO_EACH (pod, &s->graph) {
        if (rv == 0 && is_stale(o, pod))
            rv = undo_get(s, pod, reterr);
        if (rv == 0 && is_stale(o, pod))
            leave_pod(s, pod);
    }
    return rv;
}

/* Each candidate is read again, because a list keeps no status, and the plan may have deleted the object since. */
int undo_find_remains(struct undo_session *s, struct err *reterr)
{
    int rv = 0;
    UNDO_EACH (o, &s->graph) {
        if (rv == 0 && undo_has_reverted_template(o))
            rv = find_pods(s, o, undo_is_stale_pod, leave_outdated_pod, reterr);
        if (rv == 0 && undo_is(o, "serviceaccounts") && undo_is_present(o) && undo_loss(o) != NULL &&
            !object_is_same(o->live, undo_loss(o)->previous) && undo_loss(undo_graph_namespace(&s->graph, o)) == NULL)
            rv = find_pods(s, o, has_stale_token, leave_pod_with_token, reterr);

        if (rv == 0 && is_spare_claim(&s->graph, o))
            rv = undo_get(s, o, reterr);
        if (rv == 0 && is_spare_claim(&s->graph, o)) {
            leave(s, o, "the undone StatefulSet has made it, and it may hold data");
            buf_printf(&s->sequels, OVERRIDE "%s\n", kubectl(s, "delete", o));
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
