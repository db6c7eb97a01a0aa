/* Compares the paths and guards of Ingresses and routes; see guards.h. */
#include "common/base.h"
#include "tools/keelson/undo/guards.h"

#include "common/kube/ingress_nginx.h"

#define GATEWAY_API ".gateway.networking.k8s.io"
#define PATTERN_BYTES "\\^$.|?*+()[{"
#define PATH_BYTES_MAX 4096 /* longer paths count as equal */

/* --- the effects of a step --- */

const struct json *undo_state_before(const struct undo_object *o) { return undo_is_present(o) ? o->live : NULL; }

const struct json *undo_state_after(const struct undo_object *o)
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
    SCOPED(buf_release) struct buf key = {0};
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
    return keys->size > known;
}

static bool has_extra_paths(const struct json *a, const struct json *b)
{
    SCOPED(map_release) struct map keys = {0};
    (void)add_paths(&keys, b);
    return add_paths(&keys, a);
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

bool undo_has_rules(const struct undo_object *o)
{
    return undo_is(o, INGRESSES) || undo_is(o, "httproutes" GATEWAY_API) || undo_is(o, "grpcroutes" GATEWAY_API) ||
           undo_is(o, "tlsroutes" GATEWAY_API);
}

bool undo_has_guard(const struct undo_object *o, const struct json *version)
{
    return undo_has_rules(o) && extra_annotations(version, NULL).restrict_access;
}

void undo_compare_guards(struct undo_object *o)
{
    struct undo_step *s = &o->step;
    s->adds_guard = undo_has_rules(o) && !s->is_planned && s->hold == HOLD_BLOCKED; /* it cannot be read */
    if (s->action <= UNDO_REPAIR || !undo_has_rules(o))
        return;

    const struct json *from = undo_state_before(o), *to = undo_state_after(o);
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

/* A path that a step gives up may also go to an Ingress that the plan does not know. */
bool undo_is_too_early(const struct undo_object *o, const struct undo_object *later)
{
    const struct undo_step *s = &o->step, *l = &later->step;
    const bool adds_host_guard = extra_annotations(undo_state_after(later), undo_state_before(later)).restrict_host;
    const bool drops_host_guard = extra_annotations(undo_state_before(o), undo_state_after(o)).restrict_host;
    if ((l->gains_paths || adds_host_guard) && undercuts(undo_state_after(o), undo_state_after(later)))
        return true;
    if ((s->loses_paths || drops_host_guard) && undercuts(undo_state_before(later), undo_state_before(o)))
        return true;
    if (s->adds_guard && !s->loses_paths)
        return false;

    const bool was_open = !extra_annotations(undo_state_before(later), NULL).restrict_access;
    return (l->adds_guard || s->drops_guard) && (l->gains_paths || was_open);
}
