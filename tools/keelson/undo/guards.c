/* Keeps an undo from serving a path without its guard: a wider rule gets the paths of an Ingress that is missing. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include "common/kube/ingress_nginx.h"

#define PATH_BYTES_MAX 4096 /* longer paths count as equal */

/* The held guards. Where several compete for a place, it has the one with the strongest hold. */
struct missing {
    struct map by_host;       /* exact name → struct undo_object */
    struct undo_object *wide; /* it may cover any host */
    struct undo_object *any;
};

static int shortest_path(const struct json *ingress)
{
    size_t size = json_at(ingress, "spec.defaultBackend") == NULL ? PATH_BYTES_MAX : 0;
    for (struct json_iterator rule = json_iterate(json_at(ingress, "spec.rules")); json_next(&rule);)
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);)
            size = MIN(size, json_string_at(i.value, "path").size);
    return (int)size;
}

void undo_compare_guards(struct undo_object *o)
{
    struct undo_step *s = &o->step;
    const bool is_unknown = s->is_lost && !s->is_planned && s->hold == HOLD_BLOCKED;
    if (!undo_is(o, INGRESSES) || (s->action <= UNDO_REPAIR && !is_unknown))
        return;

    s->had_guard = ingress_may_restrict(o->live);
    s->gets_guard = is_unknown || (s->action != UNDO_DELETE && ingress_may_restrict(s->target));
    s->shortest_path = s->gets_guard ? shortest_path(s->target) : 0;
}

/* --- hosts of an Ingress or a route --- */

static const struct json *hosts_of(const struct json *object)
{
    const struct json *names = json_at(object, "spec.hostnames");
    return names != NULL ? names : json_at(object, "spec.rules");
}

static struct slice host_name(const struct json *item)
{
    return json_type(item) == JSON_STRING ? json_string(item) : json_string_at(item, "host");
}

static bool has_only_exact_hosts(const struct json *object)
{
    for (struct json_iterator i = json_iterate(hosts_of(object)); json_next(&i);)
        if (host_name(i.value).size == 0 || slice_has_prefix(host_name(i.value), SLICE("*")))
            return false;
    return json_size(hosts_of(object)) > 0 &&
           json_get(json_at(object, "metadata.annotations"), NGINX_PREFIX "server-alias") == NULL;
}

/* --- holds --- */

static struct undo_object *stronger(struct undo_object *a, struct undo_object *b)
{
    return a == NULL || (b != NULL && b->step.hold > a->step.hold) ? b : a;
}

static void add_missing(struct missing *m, struct undo_object *guard)
{
    m->any = stronger(m->any, guard);
    if (!has_only_exact_hosts(guard->step.target)) {
        m->wide = stronger(m->wide, guard);
        return;
    }

    for (struct json_iterator i = json_iterate(hosts_of(guard->step.target)); json_next(&i);)
        (void)map_put(&m->by_host, host_name(i.value), stronger(map_get(&m->by_host, host_name(i.value)), guard));
}

static struct undo_object *find_missing(const struct missing *m, const struct json *object)
{
    if (object == NULL)
        return NULL;
    if (!has_only_exact_hosts(object))
        return m->any;

    struct undo_object *guard = m->wide;
    for (struct json_iterator i = json_iterate(hosts_of(object)); json_next(&i);)
        guard = stronger(guard, map_get(&m->by_host, host_name(i.value)));
    return guard;
}

static bool may_open_paths(const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (s->action <= UNDO_REPAIR || o->attempt.result != ATTEMPT_NONE)
        return false;
    if (s->action == UNDO_DELETE)
        return s->had_guard;
    if (s->gets_guard && !s->had_guard && s->action == UNDO_UPDATE)
        return !json_same(json_get(o->live, "spec"), json_get(s->target, "spec"));
    return undo_is(o, INGRESSES) || slice_has_suffix(slice_str(o->resource), SLICE("routes.gateway.networking.k8s.io"));
}

bool undo_require_guards(struct undo_plan *p)
{
    struct missing m = {0};
    UNDO_EACH (o, p->graph)
        if (o->step.gets_guard && o->step.hold != HOLD_NONE)
            add_missing(&m, o);

    bool has_held = false;
    UNDO_EACH (o, p->graph) {
        if (!may_open_paths(o))
            continue;

        const struct undo_object *guard = stronger(find_missing(&m, o->live), find_missing(&m, o->step.target));
        const enum undo_hold hold = guard == NULL ? HOLD_NONE : MIN(guard->step.hold, (enum undo_hold)HOLD_DEPENDENT);
        if (o->step.hold < hold)
            has_held |= undo_hold(
                o, hold,
                UNDO_TEXT(
                    p, "this may open the paths of %s, which is not restored. To accept that, undo this object by name",
                    undo_title(p->graph, guard)));
    }
    map_release(&m.by_host);
    return has_held;
}
