/* Notes the hosts that a route names, whether or not it is attached. So a mistake in its parentRefs, or in a Gateway,
 * does not hand them to another namespace. Such a claim only keeps a line that the record of claim_order.h has. */
#include "common/base.h"

#include "netproxy/ingress/gateway/gateway_parts.h"

#define SCOPES 3

/* From the narrowest: one listener, all of a Gateway, and all of a namespace. */
static void scopes_of(struct gateway_work *w, struct slice namespace, struct slice gateway, struct slice listener,
                      struct slice ret[SCOPES])
{
    const char *text = arena_printf(&w->model->arena, "%.*s/%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(gateway),
                                    SLICE_ARGS(listener));

    ret[0] = slice_str(text);
    ret[1] = slice_of(text, MIN(ret[0].size, namespace.size + 1 + gateway.size));
    ret[2] = slice_of(text, MIN(ret[0].size, namespace.size));
}

void detached_add_gateway(struct gateway_work *w, const struct json *gateway)
{
    for (struct json_iterator i = json_iterate(json_at(gateway, "spec.listeners")); json_next(&i);) {
        const struct slice host = json_string_at(i.value, "hostname");
        struct slice scopes[SCOPES];

        scopes_of(w, json_string_at(gateway, "metadata.namespace"), json_string_at(gateway, "metadata.name"),
                  json_string_at(i.value, "name"), scopes);
        for (size_t k = 0; k < SCOPES; k++) {
            if (map_get(&w->listener_hosts, scopes[k]) == NULL)
                map_put(&w->listener_hosts, scopes[k], json_new_array(w->d));
            if (host.size > 0)
                json_append(map_get(&w->listener_hosts, scopes[k]), json_new_string(w->d, host));
        }
    }
}

/* A name that matches nothing may be a mistake for any other name in its scope. */
static const struct json *hosts_of_parent(struct gateway_work *w, const struct json *parent, struct slice namespace)
{
    const struct json *hosts = NULL;
    struct slice scopes[SCOPES];

    scopes_of(w, namespace, json_string_at(parent, "name"), json_string_at(parent, "sectionName"), scopes);
    for (size_t k = 0; k < SCOPES && hosts == NULL; k++)
        hosts = map_get(&w->listener_hosts, scopes[k]);
    return hosts;
}

static bool inherits(const struct json *route, struct slice listener_host)
{
    const struct json *own = json_at(route, "spec.hostnames");

    for (struct json_iterator i = json_iterate(own); i.position < GATEWAY_HOSTNAMES_MAX && json_next(&i);)
        if (gateway_host_includes(json_string(i.value), listener_host))
            return true;
    return json_size(own) == 0;
}

/* The route still shares its hosts with the other routes of that namespace's Gateways, so those stay served. */
static struct host_owner claimant_of(struct gateway_work *w, const struct json *route, const struct json *parent)
{
    const struct json *gateway = host_owner_stand_in(w->d, gateway_namespace_of(parent, route));
    return (struct host_owner){OWNER_ROUTE, route, gateway, .state = CLAIM_DETACHED};
}

static bool may_inherit(const struct json *route)
{
    const struct json *own = json_at(route, "spec.hostnames");

    for (struct json_iterator i = json_iterate(own); i.position < GATEWAY_HOSTNAMES_MAX && json_next(&i);)
        if (slice_has_prefix(json_string(i.value), SLICE("*")))
            return true;
    return json_size(own) == 0;
}

/* Only the record still knows the hosts of a missing parent. */
static void note_orphan(struct gateway_work *w, const struct json *route, const struct json *parent)
{
    const struct slice kind = json_string_at(parent, "kind"), listener = json_string_at(parent, "sectionName");
    struct slice scopes[SCOPES];
    if ((kind.size > 0 && !slice_is(kind, "Gateway")) || !may_inherit(route))
        return;

    scopes_of(w, gateway_namespace_of(parent, route), json_string_at(parent, "name"), listener, scopes);
    if (map_get(&w->listener_hosts, scopes[listener.size > 0 ? 0 : 1]) != NULL)
        return;

    const char *key =
        arena_printf(&w->model->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(route, "metadata.namespace")),
                     SLICE_ARGS(json_string_at(route, "metadata.name")));
    map_put(&w->model->owners.orphans, slice_str(key), (void *)(uintptr_t)route);
}

static void hold_inherited_hosts(struct gateway_work *w, const struct json *route)
{
    size_t count = 0;

    for (struct json_iterator parent = json_iterate(json_at(route, "spec.parentRefs")); json_next(&parent);) {
        const struct json *hosts = hosts_of_parent(w, parent.value, gateway_namespace_of(parent.value, route));
        const struct host_owner claimant = claimant_of(w, route, parent.value);

        note_orphan(w, route, parent.value);
        for (struct json_iterator i = json_iterate(hosts); count < GATEWAY_HELD_MAX && json_next(&i); count++)
            if (inherits(route, json_string(i.value)))
                host_owners_note(&w->model->owners, json_string(i.value), claimant);
        if (parent.position == GATEWAY_PARENTS_MAX)
            break;
    }
}

void detached_hold_hosts(struct gateway_work *w, const struct json *route)
{
    const struct host_owner claimant = claimant_of(w, route, json_element(json_at(route, "spec.parentRefs"), 0));
    ASSERT(w->model->owners.notes_claims);

    for (struct json_iterator i = json_iterate(json_at(route, "spec.hostnames")); json_next(&i);)
        host_owners_note(&w->model->owners, json_string(i.value), claimant);
    hold_inherited_hosts(w, route);
}
