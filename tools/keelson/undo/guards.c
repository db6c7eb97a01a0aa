/* Keeps an undo from opening a guarded path. A mix of a host's former and present rules can serve a path that neither
 * of them served. So the steps of a host with a guard are taken or held together. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/kube/ingress_nginx.h"
#include "common/mem.h"

#define GATEWAY_API ".gateway.networking.k8s.io"
#define PATTERN_BYTES "\\^$.|?*+()[{"
#define PATH_BYTES_MAX 4096 /* longer paths count as equal */

/* --- the effects of a step --- */

static const struct json *state_before(const struct undo_object *o) { return undo_is_present(o) ? o->live : NULL; }

static const struct json *state_after(const struct undo_object *o)
{
    return o->step.action == UNDO_DELETE ? NULL : o->step.target;
}

static const struct json *all_annotations(const struct json *object) { return json_at(object, "metadata.annotations"); }

struct extra_annotations {
    bool restrict_access, restrict_host, configure;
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
        extra.restrict_host |= class == INGRESS_ANNOTATION_GUARDS_HOSTS;
        if (class >= INGRESS_ANNOTATION_GUARDS_PATHS)
            extra.restrict_access = true;
        else if (!is_switched_off && !slice_has_suffix(i.key, SLICE("/auth-realm")))
            extra.configure |= class != INGRESS_ANNOTATION_UNRELATED || slice_has_prefix(i.key, SLICE("keelson.io/")) ||
                               slice_is(i.key, "kubernetes.io/ingress.class");
    }
    return extra;
}

/* A regular expression counts up to its first special character. The result has no outer slashes. */
static struct slice literal_path(const struct json *item)
{
    const struct slice path = json_string_at(item, "path");
    if (path.size == 0)
        return SLICE("");

    const size_t size = strcspn(path.data + 1, PATTERN_BYTES);
    return slice_of(path.data + 1, size - (size > 0 && path.data[size] == '/'));
}

static int shortest_path(const struct json *ingress)
{
    size_t size = json_at(ingress, "spec.defaultBackend") == NULL ? PATH_BYTES_MAX : 0;
    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);)
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);)
            size = MIN(size, literal_path(i.value).size);
    return (int)size;
}

/* Adds a key for each path, with all that decides which requests it gets. Returns whether one was new. */
static bool add_paths(struct map *keys, const struct json *ingress)
{
    static const char *const annotations[] = {"kubernetes.io/ingress.class", NGINX_PREFIX "server-alias",
                                              NGINX_PREFIX "use-regex", NGINX_PREFIX "canary"};
    const size_t known = keys->size;
    struct buf key = {0};
    const bool rewrites = json_get(all_annotations(ingress), NGINX_PREFIX "rewrite-target") != NULL;
    buf_printf(&key, "%d %.*s", rewrites, SLICE_ARGS(json_string_at(ingress, "spec.ingressClassName")));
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
    if (o->doubt != NULL)
        undo_hold(o, HOLD_CONFLICT, o->doubt);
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

/* --- holds --- */

/* Where several steps compete for a place, it has the one with the strongest hold. */
struct held_steps {
    struct map by_host; /* exact name → struct undo_object */
    struct undo_object *wide, *any;
};

static struct undo_object *stronger(struct undo_object *a, struct undo_object *b)
{
    return a == NULL || (b != NULL && b->step.hold > a->step.hold) ? b : a;
}

static void add_held(struct held_steps *h, struct undo_object *o)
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

static struct undo_object *find_held(const struct held_steps *h, const struct undo_object *o)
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

static bool changes_guard(const struct undo_object *o) { return o->step.adds_guard || o->step.drops_guard; }

bool undo_require_guards(struct undo_plan *p)
{
    struct held_steps guards = {0}, open = {0};
    UNDO_EACH (o, p->graph)
        if (o->step.hold != HOLD_NONE && (changes_guard(o) || o->step.may_open))
            add_held(changes_guard(o) ? &guards : &open, o);

    bool has_held = false;
    UNDO_EACH (o, p->graph) {
        if (!o->step.may_open || o->attempt.result != ATTEMPT_NONE)
            continue;

        const struct undo_object *needed =
            stronger(find_held(&guards, o), changes_guard(o) ? find_held(&open, o) : NULL);
        const enum undo_hold hold = needed == NULL ? HOLD_NONE : MIN(needed->step.hold, (enum undo_hold)HOLD_DEPENDENT);
        o->step.awaits_guard |= needed != NULL;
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

/* The plan knows all Ingresses and routes only for a namespace that was deleted. */
static bool may_be_served(const struct undo_plan *p, const struct undo_object *o, const struct map *with_rules)
{
    const struct undo_object *namespace = undo_graph_namespace(p->graph, o);
    return namespace == NULL || namespace->step.action != UNDO_CREATE ||
           map_get(with_rules, slice_str(o->namespace)) != NULL;
}

/* Adds namespace → struct undo_object. */
static void find_held_namespaces(struct undo_plan *p, struct map *held)
{
    struct map with_rules = {0};
    UNDO_EACH (o, p->graph)
        if (has_rules(o) && (undo_is_present(o) || undo_is_due(p, o)))
            (void)map_put(&with_rules, slice_str(o->namespace), o);

    UNDO_EACH (o, p->graph)
        if (o->step.hold != HOLD_NONE && (changes_guard(o) || o->step.awaits_guard) && may_be_served(p, o, &with_rules))
            (void)map_put(held, slice_str(o->namespace), o);
    map_release(&with_rules);
}

/* A webhook or an APIService waits with its server, because it would fail requests without it. */
static const struct undo_object *find_held_rule(const struct map *held, const struct undo_object *o)
{
    const struct json *target = state_after(o);
    struct undo_object *rule = map_get(held, slice_str(o->namespace));
    if (!resource_admits(o->resource))
        return rule;

    for (struct json_iterator i = json_iterate(json_get(target, "webhooks")); json_next(&i);)
        rule = stronger(rule, map_get(held, json_string_at(i.value, "clientConfig.service.namespace")));
    return stronger(rule, map_get(held, json_string_at(target, "spec.service.namespace")));
}

static bool can_wait(const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    const bool has_begun = o->attempt.result != ATTEMPT_NONE || (s->action == UNDO_REPLACE && !undo_is_present(o));
    return s->action > UNDO_REPAIR && !has_begun && !s->is_stranded && (s->may_open || !s->adds_guard);
}

/* Any object may be a part of a backend, which must neither return without its guard nor go before its rule. */
bool undo_hold_backends(struct undo_plan *p)
{
    struct map held = {0};
    find_held_namespaces(p, &held);

    bool has_held = false;
    UNDO_EACH (o, p->graph) {
        const struct undo_object *rule = find_held_rule(&held, o);
        if (rule != NULL && o->step.hold == HOLD_NONE && can_wait(o))
            has_held |=
                undo_hold(o, HOLD_CONFLICT, UNDO_TEXT(p, "it may change a backend of %s", undo_title(p->graph, rule)));
    }

    map_release(&held);
    return has_held;
}

/* --- the states between two writes --- */

static bool may_be_below(const struct json *item, struct slice prefix)
{
    const struct slice path = json_string_at(item, "path"), literal = literal_path(item);
    const bool is_pattern = path.size > 0 && strpbrk(path.data, PATTERN_BYTES) != NULL;
    return slice_has_prefix(literal, prefix) || (is_pattern && slice_has_prefix(prefix, literal));
}

static bool has_path_below(const struct json *ingress, struct slice prefix)
{
    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);)
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);)
            if (may_be_below(i.value, prefix))
                return true;
    return false;
}

/* Whether `wide` would serve a path of `narrow` in its absence, and without one of its guards. */
static bool undercuts(const struct json *wide, const struct json *narrow)
{
    const struct extra_annotations lacking = extra_annotations(narrow, wide);
    if (wide == NULL || !lacking.restrict_access)
        return false;

    for (struct json_iterator rule = json_iterate(json_at(wide, "spec.rules")); json_next(&rule);)
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);)
            if (has_path_below(narrow, literal_path(i.value)))
                return true;
    return lacking.restrict_host || json_at(wide, "spec.defaultBackend") != NULL;
}

/* Both share a host. A path that a step gives up may also go to an Ingress that the plan does not know. */
static bool is_too_early(const struct undo_object *o, const struct undo_object *later)
{
    const struct undo_step *s = &o->step, *l = &later->step;
    const bool adds_host_guard = extra_annotations(state_after(later), state_before(later)).restrict_host;
    const bool drops_host_guard = extra_annotations(state_before(o), state_after(o)).restrict_host;
    if ((l->gains_paths || adds_host_guard) && undercuts(state_after(o), state_after(later)))
        return true;
    if ((s->loses_paths || drops_host_guard) && undercuts(state_before(later), state_before(o)))
        return true;
    if (s->adds_guard && !s->loses_paths)
        return false;

    const bool was_open = !extra_annotations(state_before(later), NULL).restrict_access;
    return (l->adds_guard || s->drops_guard) && (l->gains_paths || was_open);
}

struct later_steps {
    struct undo_plan *plan;
    struct map by_host; /* exact name → struct undo_list */
    struct undo_list wide, all;
    bool has_held;
};

static void add_to_host(struct later_steps *l, struct slice host, struct undo_object *o)
{
    struct undo_list *list = map_get(&l->by_host, host);
    if (list == NULL) {
        list = NEW(struct undo_list);
        (void)map_put(&l->by_host, host, list);
    }
    if (list->count == 0 || list->items[list->count - 1] != o)
        undo_list_add(l->plan->graph, list, o);
}

static void add_later(struct later_steps *l, struct undo_object *o)
{
    undo_list_add(l->plan->graph, &l->all, o);
    if (is_wide(o)) {
        undo_list_add(l->plan->graph, &l->wide, o);
        return;
    }

    const struct json *states[] = {state_before(o), state_after(o)};
    for (size_t n = 0; n < ARRAY_LEN(states); n++)
        for (struct json_iterator i = json_iterate(hosts_of(states[n])); json_next(&i);)
            add_to_host(l, host_name(i.value), o);
}

/* `list` may be NULL. */
static void check_against(struct later_steps *l, struct undo_object *o, const struct undo_list *list)
{
    for (size_t i = 0; list != NULL && i < list->count && o->step.hold == HOLD_NONE; i++) {
        const struct undo_object *later = list->items[i];
        if (later != o && (changes_guard(o) || changes_guard(later)) && is_too_early(o, later))
            l->has_held |= undo_hold(o, HOLD_CONFLICT,
                                     UNDO_TEXT(l->plan, "it may open a guarded path until the later write of %s",
                                               undo_title(l->plan->graph, later)));
    }
}

static void check_order(struct later_steps *l, struct undo_object *o)
{
    const struct undo_object *namespace = undo_graph_namespace(l->plan->graph, o);
    const bool has_no_services = namespace != NULL && namespace->step.action == UNDO_CREATE;
    if (!o->step.may_open || has_no_services)
        return;

    const struct json *states[] = {state_before(o), state_after(o)};
    check_against(l, o, is_wide(o) ? &l->all : &l->wide);
    for (size_t n = 0; n < ARRAY_LEN(states); n++)
        for (struct json_iterator i = json_iterate(hosts_of(states[n])); json_next(&i);)
            check_against(l, o, map_get(&l->by_host, host_name(i.value)));
}

/* The API has no transaction, and no order is safe for two guards that have swapped their paths. */
bool undo_check_guard_order(struct undo_plan *p)
{
    struct later_steps later = {.plan = p};
    for (size_t i = p->steps.count; i-- > 0;) {
        struct undo_object *o = p->steps.items[i];
        if (o->step.action <= UNDO_REPAIR || o->attempt.result != ATTEMPT_NONE)
            continue;

        check_order(&later, o);
        for (size_t n = 0; n < o->step.takes.count; n++)
            check_order(&later, o->step.takes.items[n]);

        const struct undo_object *namespace = undo_graph_namespace(p->graph, o);
        const bool has_no_services = namespace != NULL && namespace->step.action == UNDO_DELETE;
        if ((o->step.may_open || o->step.adds_guard) && !has_no_services)
            add_later(&later, o);
    }

    MAP_RELEASE_WITH(&later.by_host, mem_free);
    return later.has_held;
}
