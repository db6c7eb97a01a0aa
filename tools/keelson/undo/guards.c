/* Keeps an undo from opening a guarded path. A mix of a host's former and present rules can serve a path that neither
 * of them served. So the steps of a host with a guard are taken or held together. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/kube/ingress_nginx.h"

#define GATEWAY_API ".gateway.networking.k8s.io"
#define PATH_BYTES_MAX 4096 /* longer paths count as equal */

/* --- the effects of a step --- */

static const struct json *state_before(const struct undo_object *o) { return undo_is_present(o) ? o->live : NULL; }

static const struct json *state_after(const struct undo_object *o)
{
    return o->step.action == UNDO_DELETE ? NULL : o->step.target;
}

static const struct json *all_annotations(const struct json *object) { return json_at(object, "metadata.annotations"); }

struct extra_annotations {
    bool restrict_access, configure;
};

/* The annotations of `a` that an ingress controller reads, and that `b` lacks or has with another value. */
static struct extra_annotations extra_annotations(const struct json *a, const struct json *b)
{
    struct extra_annotations extra = {0};
    for (struct json_iterator i = json_iterate(all_annotations(a)); json_next(&i);) {
        const struct json *other = json_get_slice(all_annotations(b), i.key);
        if (json_same(i.value, other))
            continue;

        const enum ingress_annotation class = ingress_annotation_guess(i.key, json_string(i.value));
        const bool is_switched_off =
            ingress_annotation_guess(i.key, json_string(other)) >= INGRESS_ANNOTATION_GUARDS_PATHS;
        if (class >= INGRESS_ANNOTATION_GUARDS_PATHS)
            extra.restrict_access = true;
        else if (!is_switched_off && !slice_has_suffix(i.key, SLICE("/auth-realm")))
            extra.configure |= class != INGRESS_ANNOTATION_UNRELATED || slice_has_prefix(i.key, SLICE("keelson.io/")) ||
                               slice_is(i.key, "kubernetes.io/ingress.class");
    }
    return extra;
}

/* A regular expression counts up to its first special character. */
static int shortest_path(const struct json *ingress)
{
    size_t size = json_at(ingress, "spec.defaultBackend") == NULL ? PATH_BYTES_MAX : 0;
    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);) {
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);) {
            const struct slice path = json_string_at(i.value, "path");
            size = MIN(size, path.size == 0 ? 0 : strcspn(path.data + 1, "\\^$.|?*+()[{"));
        }
    }
    return (int)size;
}

/* Adds a key for each path, with all that decides which requests it gets. Returns whether one was new. */
static bool add_paths(struct map *keys, const struct json *ingress)
{
    static const char *const annotations[] = {"kubernetes.io/ingress.class", NGINX_PREFIX "server-alias",
                                              NGINX_PREFIX "use-regex", NGINX_PREFIX "rewrite-target",
                                              NGINX_PREFIX "canary"};
    const size_t known = keys->size;
    struct buf key = {0};
    buf_printf(&key, "%.*s", SLICE_ARGS(json_string_at(ingress, "spec.ingressClassName")));
    for (size_t i = 0; i < ARRAY_LEN(annotations); i++)
        buf_printf(&key, "\n%.*s", SLICE_ARGS(json_string(json_get(all_annotations(ingress), annotations[i]))));

    const size_t shared = key.size;
    if (json_at(ingress, "spec.defaultBackend") != NULL)
        (void)map_put(keys, buf_slice(&key), keys);
    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);) {
        key.size = shared;
        buf_printf(&key, "\n%.*s", SLICE_ARGS(json_string_at(rule.value, "host")));
        (void)map_put(keys, buf_slice(&key), keys); /* even without paths, a host hides wildcards */

        const size_t with_host = key.size;
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);) {
            key.size = with_host;
            buf_printf(&key, " %.*s %.*s", SLICE_ARGS(json_string_at(i.value, "pathType")),
                       SLICE_ARGS(json_string_at(i.value, "path")));
            (void)map_put(keys, buf_slice(&key), keys);
        }
    }
    buf_release(&key);
    return keys->size > known;
}

static bool has_extra_paths(const struct json *a, const struct json *b)
{
    struct map keys = {0};
    (void)add_paths(&keys, b);
    const bool has_extra = add_paths(&keys, a);
    map_release(&keys);
    return has_extra;
}

/* A wider rule may have a weaker guard, so it comes later and goes earlier. A guard that changes waits for those that
 * may take its paths, but precedes those of `/`. */
static int precedence_of(const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (s->adds_guard)
        return s->drops_guard ? 1 : 2 * shortest_path(s->target);
    return s->drops_guard ? -shortest_path(o->live) : 0;
}

static bool has_rules(const struct undo_object *o)
{
    return undo_is(o, INGRESSES) || undo_is(o, "httproutes" GATEWAY_API) || undo_is(o, "grpcroutes" GATEWAY_API) ||
           undo_is(o, "tlsroutes" GATEWAY_API);
}

void undo_compare_guards(struct undo_object *o)
{
    struct undo_step *s = &o->step;
    s->adds_guard = has_rules(o) && !s->is_planned && s->hold == HOLD_BLOCKED; /* it cannot be read */
    if (s->action <= UNDO_REPAIR || !has_rules(o))
        return;

    const struct json *from = state_before(o), *to = state_after(o);
    const struct extra_annotations added = extra_annotations(to, from), removed = extra_annotations(from, to);
    const bool reroutes =
        added.configure || removed.configure || !json_same(json_get(from, "spec"), json_get(to, "spec"));
    s->may_open = reroutes || removed.restrict_access;
    s->gains_paths = has_extra_paths(to, from);
    s->loses_paths = has_extra_paths(from, to);

    const bool only_shrinks = s->loses_paths && !s->gains_paths;
    s->adds_guard = added.restrict_access || (reroutes && !only_shrinks && extra_annotations(to, NULL).restrict_access);
    s->drops_guard = s->may_open && extra_annotations(from, NULL).restrict_access;
    s->precedence = precedence_of(o);
}

/* --- the hosts of an Ingress or a route --- */

static const struct json *hosts_of(const struct json *object)
{
    const struct json *names = json_at(object, "spec.hostnames");
    return names != NULL ? names : json_at(object, "spec.rules");
}

static struct slice host_name(const struct json *item)
{
    return json_type(item) == JSON_STRING ? json_string(item) : json_string_at(item, "host");
}

static bool may_match_any_host(const struct json *object)
{
    for (struct json_iterator i = json_iterate(hosts_of(object)); json_next(&i);)
        if (host_name(i.value).size == 0 || slice_has_prefix(host_name(i.value), SLICE("*")))
            return true;
    return object != NULL &&
           (json_size(hosts_of(object)) == 0 || json_get(all_annotations(object), NGINX_PREFIX "server-alias") != NULL);
}

static bool is_wide(const struct undo_object *o)
{
    return !o->step.is_planned || may_match_any_host(state_before(o)) || may_match_any_host(state_after(o));
}

/* --- steps by host --- */

/* Where several steps compete for a place, it has the one with the strongest hold. */
struct host_index {
    struct map by_host; /* exact name → struct undo_object */
    struct undo_object *wide, *any;
};

static struct undo_object *stronger(struct undo_object *a, struct undo_object *b)
{
    return a == NULL || (b != NULL && b->step.hold > a->step.hold) ? b : a;
}

static void index_add(struct host_index *h, struct undo_object *o)
{
    h->any = stronger(h->any, o);
    if (is_wide(o)) {
        h->wide = stronger(h->wide, o);
        return;
    }

    const struct json *states[] = {state_before(o), state_after(o)};
    for (size_t n = 0; n < ARRAY_LEN(states); n++)
        for (struct json_iterator i = json_iterate(hosts_of(states[n])); json_next(&i);)
            (void)map_put(&h->by_host, host_name(i.value), stronger(map_get(&h->by_host, host_name(i.value)), o));
}

static struct undo_object *index_find(const struct host_index *h, const struct undo_object *o)
{
    if (is_wide(o))
        return h->any;

    const struct json *states[] = {state_before(o), state_after(o)};
    struct undo_object *found = h->wide;
    for (size_t n = 0; n < ARRAY_LEN(states); n++)
        for (struct json_iterator i = json_iterate(hosts_of(states[n])); json_next(&i);)
            found = stronger(found, map_get(&h->by_host, host_name(i.value)));
    return found;
}

/* --- holds --- */

static bool changes_guard(const struct undo_object *o) { return o->step.adds_guard || o->step.drops_guard; }

bool undo_require_guards(struct undo_plan *p)
{
    struct host_index guards = {0}, open = {0};
    UNDO_EACH (o, p->graph)
        if (o->step.hold != HOLD_NONE && (changes_guard(o) || o->step.may_open))
            index_add(changes_guard(o) ? &guards : &open, o);

    bool has_held = false;
    UNDO_EACH (o, p->graph) {
        if (!o->step.may_open || o->attempt.result != ATTEMPT_NONE)
            continue;

        const struct undo_object *needed =
            stronger(index_find(&guards, o), changes_guard(o) ? index_find(&open, o) : NULL);
        const enum undo_hold hold = needed == NULL ? HOLD_NONE : MIN(needed->step.hold, (enum undo_hold)HOLD_DEPENDENT);
        if (o->step.hold < hold)
            has_held |= undo_hold(
                o, hold,
                UNDO_TEXT(p,
                          "it stays as the mistake left it, because it may open a guarded path unless %s is undone too",
                          undo_title(p->graph, needed)));
    }

    map_release(&guards.by_host);
    map_release(&open.by_host);
    return has_held;
}

/* --- the states between two writes --- */

struct later_steps {
    struct host_index guards; /* they bring a guard */
    struct host_index others; /* they change what serves a path that loses its guard */
};

static void add_later(struct later_steps *l, const struct undo_plan *p, struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    const struct undo_object *namespace = undo_graph_namespace(p->graph, o);
    if (namespace != NULL && namespace->step.action == UNDO_DELETE) /* its Services have gone first */
        return;

    if (s->adds_guard && (s->gains_paths || !extra_annotations(state_before(o), NULL).restrict_access))
        index_add(&l->guards, o);
    else if (s->may_open && (s->gains_paths || !s->drops_guard))
        index_add(&l->others, o);
}

static bool hold_if_early(struct undo_plan *p, const struct later_steps *l, struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (!s->may_open || (s->adds_guard && !s->loses_paths) || s->hold != HOLD_NONE)
        return false;

    const struct undo_object *needed =
        stronger(index_find(&l->guards, o), s->drops_guard ? index_find(&l->others, o) : NULL);
    return needed != NULL && undo_hold(o, HOLD_CONFLICT,
                                       UNDO_TEXT(p, "it may open a guarded path until the later write of %s",
                                                 undo_title(p->graph, needed)));
}

/* The API has no transaction, and no order is safe for two guards that have swapped their paths. */
bool undo_check_guard_order(struct undo_plan *p)
{
    struct later_steps later = {0};
    bool has_held = false;
    for (size_t i = p->steps.count; i-- > 0;) {
        struct undo_object *o = p->steps.items[i];
        if (o->step.action <= UNDO_REPAIR || o->attempt.result != ATTEMPT_NONE)
            continue;

        has_held |= hold_if_early(p, &later, o);
        for (size_t n = 0; n < o->step.takes.count; n++)
            has_held |= hold_if_early(p, &later, o->step.takes.items[n]);
        add_later(&later, p, o);
    }

    map_release(&later.guards.by_host);
    map_release(&later.others.by_host);
    return has_held;
}
