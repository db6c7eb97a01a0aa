/* Keeps an undo from serving a path without its guard, which happens when a wider rule gets the path. So no such rule
 * returns while a guard is missing, and no guard goes while its successor is missing or an unwanted rule stays.
 * A step that may both close a path and open one is held: the user knows the present state, and not a mixed one. */
#include "common/base.h"
#include "tools/keelson/undo/plan.h"

#include <stdio.h>

#include "common/kube/ingress_nginx.h"

#define ALIAS NGINX_PREFIX "server-alias"
#define CLIENT_CA NGINX_PREFIX "auth-tls-secret"
#define GATEWAY_API ".gateway.networking.k8s.io"
#define ANY_HOST "*"
#define SOME_HOST "?"
#define PREFIX_BYTES_MAX ((size_t)64) /* the rest of a path is not compared */
#define KEY_SIZE 384

/* --- the rules of an Ingress or a route --- */

struct path_rule {
    struct slice host, path; /* each is empty if it matches all */
    struct slice type;
};

struct path_rules {
    struct path_rule *items;
    size_t count, capacity;
    bool has_alias;
};

static const struct json *annotation_at(const struct json *object, const char *key)
{
    return json_get(json_at(object, "metadata.annotations"), key);
}

static struct slice or_empty(struct slice text) { return text.size == 0 ? SLICE("") : text; }

static void add_rule(struct arena *memory, struct path_rules *all, struct slice host, const struct json *path)
{
    ARENA_GROW(memory, all->items, all->count, all->capacity, 4);
    all->items[all->count++] = (struct path_rule){or_empty(host), or_empty(json_string_at(path, "path")),
                                                  or_empty(json_string_at(path, "pathType"))};
}

/* A route counts as matching all paths. NULL counts as matching everything. */
static struct path_rules path_rules_of(struct arena *memory, const struct json *object)
{
    struct path_rules all = {.has_alias = annotation_at(object, ALIAS) != NULL};
    for (struct json_iterator i = json_iterate(json_at(object, "spec.hostnames")); json_next(&i);)
        add_rule(memory, &all, json_string(i.value), NULL);

    for (struct json_iterator rule = json_iterate(json_at(object, "spec.rules")); json_next(&rule);) {
        const struct slice host = json_string_at(rule.value, "host");
        if (json_at(object, "spec.defaultBackend") != NULL)
            add_rule(memory, &all, host, NULL);
        for (struct json_iterator i = json_iterate(json_at(rule.value, "http.paths")); json_next(&i);)
            add_rule(memory, &all, host, i.value);
    }

    if (all.count == 0)
        add_rule(memory, &all, SLICE(""), NULL);
    return all;
}

/* The length of the text with which all matches begin, also if the path is a regular expression. */
static size_t prefix_size(struct slice path)
{
    const size_t size = MIN(strcspn(path.data, "\\^$.|?*+()[{"), PREFIX_BYTES_MAX);
    return size - (size > 0 && path.data[size - 1] == '/');
}

static struct slice rule_text(struct arena *memory, struct path_rule r)
{
    return slice_str(arena_printf(memory, "%s %s %s", r.host.data, r.type.data, r.path.data));
}

/* --- the effects of a step --- */

static bool is_matched_alike(const struct json *a, const struct json *b)
{
    static const char *const keys[] = {ALIAS, NGINX_PREFIX "use-regex", "kubernetes.io/ingress.class"};
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (!json_same(annotation_at(a, keys[i]), annotation_at(b, keys[i])))
            return false;

    const bool is_route = json_at(a, "spec.parentRefs") != NULL;
    if (is_route)
        return json_same(json_get(a, "spec"), json_get(b, "spec"));
    return json_same(json_at(a, "spec.ingressClassName"), json_at(b, "spec.ingressClassName"));
}

static const struct json *state_before(const struct undo_object *o) { return undo_is_present(o) ? o->live : NULL; }

static const struct json *state_after(const struct undo_object *o)
{
    return o->step.action == UNDO_DELETE ? NULL : o->step.target;
}

/* The rules of `a` that `b` lacks. Each is NULL if the object does not exist. */
static struct path_rules rules_beyond(struct arena *memory, const struct json *a, const struct json *b)
{
    if (a == NULL)
        return (struct path_rules){0};
    struct path_rules own = path_rules_of(memory, a);
    if (b == NULL || !is_matched_alike(a, b))
        return own;

    const struct path_rules other = path_rules_of(memory, b);
    struct map known = {0};
    for (size_t i = 0; i < other.count; i++)
        (void)map_put(&known, rule_text(memory, other.items[i]), &other.items[i]);

    size_t count = 0;
    for (size_t i = 0; i < own.count; i++)
        if (map_get(&known, rule_text(memory, own.items[i])) == NULL)
            own.items[count++] = own.items[i];
    own.count = count;
    map_release(&known);
    return own;
}

static struct path_rules guards_beyond(struct arena *memory, const struct json *a, const struct json *b)
{
    if (annotation_at(a, CLIENT_CA) != NULL && annotation_at(b, CLIENT_CA) == NULL) /* it covers the whole host */
        return path_rules_of(memory, a);
    return rules_beyond(memory, ingress_restricts_beyond(a, NULL) ? a : NULL,
                        ingress_restricts_beyond(b, NULL) ? b : NULL);
}

static int shortest_prefix(struct path_rules all)
{
    size_t shortest = PREFIX_BYTES_MAX;
    for (size_t i = 0; i < all.count; i++)
        shortest = MIN(shortest, prefix_size(all.items[i].path));
    return (int)shortest;
}

/* A wider rule may have a weaker guard, so it comes later and goes earlier. A guard that moves waits for those that may
 * take its paths, but precedes those of `/`. */
static int precedence_of(struct arena *memory, const struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    if (s->adds_guard && s->drops_guard)
        return 1;
    if (s->adds_guard)
        return 2 * shortest_prefix(path_rules_of(memory, s->target));
    return s->drops_guard ? -shortest_prefix(path_rules_of(memory, o->live)) : 0;
}

void undo_compare_guards(struct undo_object *o)
{
    struct undo_step *s = &o->step;
    if (!undo_is(o, INGRESSES) || s->action <= UNDO_REPAIR)
        return;

    const struct json *from = state_before(o), *to = state_after(o);
    struct arena memory = {0};
    s->adds_guard = ingress_restricts_beyond(to, from) || guards_beyond(&memory, to, from).count > 0;
    s->drops_guard = guards_beyond(&memory, from, to).count > 0;
    s->precedence = precedence_of(&memory, o);
    arena_clear(&memory);
}

/* --- an index of held steps: "HOST PREFIX" → the struct undo_object with the strongest hold --- */

static struct undo_object *stronger(struct undo_object *a, struct undo_object *b)
{
    return a == NULL || (b != NULL && b->step.hold > a->step.hold) ? b : a;
}

static const char *exact_host(struct path_rules all, size_t i, const char *otherwise)
{
    const struct slice host = all.items[i].host;
    return all.has_alias || host.size == 0 || host.data[0] == '*' ? otherwise : host.data;
}

static struct slice index_key(const char *host, struct slice path, size_t size, char room[KEY_SIZE])
{
    (void)snprintf(room, KEY_SIZE, "%s %.*s", host, (int)size, path.data); /* a valid host fits */
    return slice_str(room);
}

static void index_put(struct map *index, const char *host, struct slice path, struct undo_object *o)
{
    char room[KEY_SIZE];
    for (size_t size = 0; size <= prefix_size(path); size++) {
        const struct slice key = index_key(host, path, size, room);
        (void)map_put(index, key, stronger(map_get(index, key), o));
    }
}

static void index_add(struct map *index, struct path_rules all, struct undo_object *o)
{
    for (size_t i = 0; i < all.count; i++) {
        index_put(index, exact_host(all, i, ANY_HOST), all.items[i].path, o);
        index_put(index, SOME_HOST, all.items[i].path, o);
    }
}

/* Returns a step that may share a host with these rules. With `by_path`, they must also cover one of its paths. */
static struct undo_object *index_find(const struct map *index, struct path_rules all, bool by_path)
{
    char room[KEY_SIZE];
    struct undo_object *found = NULL;
    for (size_t i = 0; i < all.count; i++) {
        const struct slice path = all.items[i].path;
        const size_t size = by_path ? prefix_size(path) : 0;
        found = stronger(found, map_get(index, index_key(exact_host(all, i, SOME_HOST), path, size, room)));
        found = stronger(found, map_get(index, index_key(ANY_HOST, path, size, room)));
    }
    return found;
}

/* --- holds --- */

struct held_steps {
    struct arena memory;
    struct map missing_guards, unwanted_rules;
};

static bool writes_rules(const struct undo_object *o)
{
    return o->step.action > UNDO_REPAIR &&
           (undo_is(o, INGRESSES) || undo_is(o, "httproutes" GATEWAY_API) || undo_is(o, "grpcroutes" GATEWAY_API) ||
            undo_is(o, "tlsroutes" GATEWAY_API));
}

static void add_held(struct held_steps *h, struct undo_object *o)
{
    const struct undo_step *s = &o->step;
    const bool is_unreadable = s->is_lost && !s->is_planned && s->hold == HOLD_BLOCKED && !undo_is_present(o);
    if (undo_is(o, INGRESSES) && is_unreadable)
        index_add(&h->missing_guards, path_rules_of(&h->memory, NULL), o);
    if (s->adds_guard)
        index_add(&h->missing_guards, guards_beyond(&h->memory, state_after(o), state_before(o)), o);
    if (writes_rules(o))
        index_add(&h->unwanted_rules, rules_beyond(&h->memory, state_before(o), state_after(o)), o);
}

static bool has_same_paths(struct path_rules a, struct path_rules b)
{
    bool is_same = a.count == b.count && a.has_alias == b.has_alias;
    for (size_t i = 0; is_same && i < a.count; i++)
        is_same = slice_equal(a.items[i].host, b.items[i].host) && slice_equal(a.items[i].path, b.items[i].path);
    return is_same;
}

/* Holding a step that adds a guard leaves paths open too. So it waits only for a guard whose path it newly covers. */
static struct undo_object *find_covered(struct held_steps *h, const struct undo_object *o)
{
    const struct json *from = state_before(o), *to = state_after(o);
    if (to == NULL || (json_same(json_get(from, "spec"), json_get(to, "spec")) && is_matched_alike(from, to)))
        return NULL;

    const struct path_rules rules = path_rules_of(&h->memory, to);
    if (!o->step.adds_guard)
        return index_find(&h->missing_guards, rules, false);
    if (from != NULL && has_same_paths(rules, path_rules_of(&h->memory, from)))
        return NULL;
    return index_find(&h->missing_guards, rules_beyond(&h->memory, to, from), true);
}

static struct undo_object *find_needed(struct held_steps *h, const struct undo_object *o)
{
    if (!writes_rules(o) || o->attempt.result != ATTEMPT_NONE)
        return NULL;

    const struct path_rules dropped = guards_beyond(&h->memory, state_before(o), state_after(o));
    struct undo_object *needed = stronger(find_covered(h, o), index_find(&h->missing_guards, dropped, false));
    return stronger(needed, index_find(&h->unwanted_rules, dropped, false));
}

bool undo_require_guards(struct undo_plan *p)
{
    struct held_steps h = {0};
    UNDO_EACH (o, p->graph)
        if (o->step.hold != HOLD_NONE)
            add_held(&h, o);

    bool has_held = false;
    UNDO_EACH (o, p->graph) {
        const struct undo_object *needed = find_needed(&h, o);
        const enum undo_hold hold = needed == NULL ? HOLD_NONE : MIN(needed->step.hold, (enum undo_hold)HOLD_DEPENDENT);
        if (o->step.hold < hold)
            has_held |= undo_hold(
                o, hold,
                UNDO_TEXT(p,
                          "it stays as the mistake left it, because it may open a guarded path unless %s is undone too",
                          undo_title(p->graph, needed)));
    }

    map_release(&h.missing_guards);
    map_release(&h.unwanted_rules);
    arena_clear(&h.memory);
    return has_held;
}
