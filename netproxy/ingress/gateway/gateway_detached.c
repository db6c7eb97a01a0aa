/* Notes the hosts that a route names, whether or not it is attached. So a mistake in its parentRefs, or in a Gateway,
 * does not hand them to another namespace. Such a claim only keeps a line that the record of claim_order.h has. */
#include "common/base.h"

#include "netproxy/ingress/gateway/gateway_parts.h"

/* An empty `listener` stands for all of the Gateway's. */
static struct slice scope_of(struct gateway_work *w, struct slice namespace, struct slice gateway,
                             struct slice listener)
{
    return slice_str(arena_printf(&w->model->arena, "%.*s/%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(gateway),
                                  SLICE_ARGS(listener)));
}

void detached_add_gateway(struct gateway_work *w, const struct json *gateway)
{
    for (struct json_iterator i = json_iterate(json_at(gateway, "spec.listeners")); json_next(&i);) {
        const struct slice host = json_string_at(i.value, "hostname");
        const struct slice listeners[] = {json_string_at(i.value, "name"), SLICE("")};

        for (size_t k = 0; k < ARRAY_LEN(listeners); k++) {
            const struct slice scope = scope_of(w, json_string_at(gateway, "metadata.namespace"),
                                                json_string_at(gateway, "metadata.name"), listeners[k]);
            if (map_get(&w->listener_hosts, scope) == NULL)
                map_put(&w->listener_hosts, scope, json_new_array(w->d));
            if (host.size > 0)
                json_append(map_get(&w->listener_hosts, scope), json_new_string(w->d, host));
        }
    }
}

/* NULL: there is no such Gateway or listener. */
static const struct json *hosts_of_parent(struct gateway_work *w, const struct json *parent, struct slice namespace)
{
    return map_get(&w->listener_hosts,
                   scope_of(w, namespace, json_string_at(parent, "name"), json_string_at(parent, "sectionName")));
}

static bool may_inherit(const struct json *route)
{
    const struct json *own = json_at(route, "spec.hostnames");

    for (struct json_iterator i = json_iterate(own); i.position < GATEWAY_HOSTNAMES_MAX && json_next(&i);)
        if (slice_has_prefix(json_string(i.value), SLICE("*")))
            return true;
    return json_size(own) == 0;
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

static void hold_inherited_hosts(struct gateway_work *w, const struct json *route)
{
    size_t count = 0;

    for (struct json_iterator parent = json_iterate(json_at(route, "spec.parentRefs")); json_next(&parent);) {
        const struct json *hosts = hosts_of_parent(w, parent.value, gateway_namespace_of(parent.value, route));
        const struct host_owner claimant = claimant_of(w, route, parent.value);
        const struct slice kind = json_string_at(parent.value, "kind");

        if (hosts == NULL && (kind.size == 0 || slice_is(kind, "Gateway")) && may_inherit(route))
            host_owners_note_orphan(&w->model->owners, w->d, claimant);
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
