/* Indexes the steps of Ingresses and routes by their hosts; see guards.h. */
#include "common/base.h"
#include "tools/keelson/undo/guards.h"

#include "common/kube/ingress_nginx.h"
#include "common/mem.h"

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
    return object != NULL && (json_size(hosts_of(object)) == 0 ||
                              json_get(json_at(object, "metadata.annotations"), NGINX_PREFIX "server-alias") != NULL);
}

static bool is_wide(const struct undo_object *o)
{
    return !o->step.is_planned || may_match_any_host(undo_state_before(o)) || may_match_any_host(undo_state_after(o));
}

struct undo_object *undo_stronger(struct undo_object *a, struct undo_object *b)
{
    return a == NULL || (b != NULL && b->step.hold > a->step.hold) ? b : a;
}

static void add_to_group(struct undo_group *g, struct undo_object *o)
{
    if (g->count > 0 && g->items[g->count - 1] == o)
        return;

    ARRAY_GROW(g->items, g->count, g->capacity, 4);
    g->items[g->count++] = o;
    g->strongest = undo_stronger(g->strongest, o);
}

static struct undo_group *ensure_group(struct undo_hosts *h, struct slice name)
{
    struct undo_group *g = map_get(&h->by_name, name);
    if (g == NULL) {
        g = NEW(struct undo_group);
        (void)map_put(&h->by_name, name, g);
    }
    return g;
}

void undo_hosts_add(struct undo_hosts *h, struct undo_object *o)
{
    add_to_group(&h->all, o);
    if (is_wide(o)) {
        add_to_group(&h->wide, o);
        return;
    }

    const struct json *states[] = {undo_state_before(o), undo_state_after(o)};
    for (size_t n = 0; n < ARRAY_LEN(states); n++)
        for (struct json_iterator i = json_iterate(hosts_of(states[n])); json_next(&i);)
            add_to_group(ensure_group(h, host_name(i.value)), o);
}

struct undo_object *undo_hosts_find(const struct undo_hosts *h, const struct undo_object *o, undo_pick *pick)
{
    if (is_wide(o))
        return pick(&h->all, o);

    const struct json *states[] = {undo_state_before(o), undo_state_after(o)};
    struct undo_object *found = pick(&h->wide, o);
    for (size_t n = 0; n < ARRAY_LEN(states); n++)
        for (struct json_iterator i = json_iterate(hosts_of(states[n])); json_next(&i);) {
            const struct undo_group *g = map_get(&h->by_name, host_name(i.value));
            found = undo_stronger(found, g == NULL ? NULL : pick(g, o));
        }
    return found;
}

static void group_free(struct undo_group *g)
{
    mem_free(g->items);
    mem_free(g);
}

void undo_hosts_release(struct undo_hosts *h)
{
    MAP_RELEASE_WITH(&h->by_name, group_free);
    mem_free(h->wide.items);
    mem_free(h->all.items);
}
