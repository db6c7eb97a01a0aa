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
    s->adds_guard = added.restrict_access || (reroutes && extra_annotations(to, NULL).restrict_access);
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
