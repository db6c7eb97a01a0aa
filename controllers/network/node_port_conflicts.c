/* The service-node-ports controller warns of node ports that the nodes also use for a LoadBalancer Service, the ingress
 * or a dedicated Gateway. All three avoid the default range, so only a wider range has such conflicts. It writes only
 * Events. All Services share one key. */
#include "common/base.h"

#include "common/kube/fields.h"
#include "common/kube/ingress_names.h"
#include "common/mem.h"
#include "controllers/framework/shared.h"
#include "controllers/network/network.h"
#include "controllers/network/node_addresses.h"

#include <stdlib.h>

#define KEY SLICE("ports")
#define SLICES "endpointslices.discovery.k8s.io"

/* The digits of the next nodePort or healthCheckNodePort outside the default range; empty at the end. This parses
 * nothing, because every Service can have such a port. */
static struct slice next_unusual_port(struct slice *json)
{
    const struct slice member = SLICE("odePort\":");

    for (const char *at; (at = memmem(json->data, json->size, member.data, member.size)) != NULL;) {
        *json = slice_from(*json, (size_t)(at - json->data) + member.size);

        char *end;
        const int64_t number = strtoll(json->data, &end, 10); /* the object's last brace ends any number */
        if (number > 0 && !port_is_usual_node_port(number))
            return slice_of(json->data, (size_t)(end - json->data));
    }
    return SLICE("");
}

static bool runs_ingress(const struct object *node)
{
    return object_label(node, SLICE(INGRESS_NODE_LABEL)).data != NULL;
}

static bool is_of_gateway(const struct object *slice)
{
    return slice_is(object_label(slice, SLICE("endpointslice.kubernetes.io/managed-by")), INGRESS_SLICE_MANAGER);
}

/* --- keys to reconcile --- */

static void service_keys(UNUSED const struct view *v, struct object *service, controller_add_fn *add, void *arg)
{
    struct slice json = slice_of(service->json->data, service->json->size);
    if (next_unusual_port(&json).size > 0 || node_balancer_has_served(service))
        add(arg, KEY);
}

static void node_keys(UNUSED const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    if (runs_ingress(node))
        add(arg, KEY);
}

static void slice_keys(UNUSED const struct view *v, struct object *slice, controller_add_fn *add, void *arg)
{
    if (is_of_gateway(slice))
        add(arg, KEY);
}

static bool labels_matter(const struct object *old, const struct object *new)
{
    return old->labels_hash != new->labels_hash;
}

static const struct controller_watch watches[] = {
    {.resource = "services", .keys = service_keys},
    {.resource = "nodes", .keys = node_keys, .matters = labels_matter},
    {.resource = SLICES, .keys = slice_keys},
    {0},
};

/* --- conflicts --- */

struct survey {
    const struct view *view;
    struct plan *plan;
    struct map holders; /* a node port's digits → its Service's struct object *, until that is warned */
};

static void take_node_ports(void *arg, struct object *service)
{
    struct survey *s = arg;
    struct slice json = slice_of(service->json->data, service->json->size);

    for (struct slice number; (number = next_unusual_port(&json)).size > 0;)
        map_put(&s->holders, number, service);
}

static bool has_node_port(struct survey *s, const struct object *service, struct slice port)
{
    const struct json *spec = json_get(object_tree(service, s->plan->doc), "spec");

    for (struct json_iterator i = json_iterate(json_get(spec, "ports")); json_next(&i);)
        if (slice_equal(port_text(&s->plan->arena, i.value, "nodePort"), port))
            return true;
    return slice_equal(port_text(&s->plan->arena, spec, "healthCheckNodePort"), port);
}

static void warn(struct survey *s, const struct object *service, const char *message)
{
    plan_event_once(s->plan, plan_about(s->plan, "services", service), "service-controller", "Warning", "PortConflict",
                    message, s->view->wall_us);
}

/* `rival` is the Service that needs the port too, or NULL for the ingress. */
static void check_port(struct survey *s, struct slice port, const struct object *rival)
{
    struct arena *arena = &s->plan->arena;
    struct slice rest = port;
    const struct slice number = slice_cut(&rest, '/');
    const struct object *holder = map_get(&s->holders, number);
    if (holder == NULL || holder == rival || !has_node_port(s, holder, port))
        return;

    const char *user = rival == NULL ? "built-in ingress controller" : arena_printf(arena, "Service %s", rival->key);
    const char *message = arena_printf(
        arena, "Port %.*s is a node port of the Service %s, and the %s needs it too. Change the node port.",
        SLICE_ARGS(port), holder->key, user);

    map_remove(&s->holders, number);
    warn(s, holder, message);
    if (rival != NULL)
        warn(s, rival, message);
}

static void check_ports(struct survey *s, const struct json *ports, const struct object *rival)
{
    for (struct json_iterator i = json_iterate(ports); json_next(&i);)
        if (json_int_at(i.value, "port", 0) > 0 && json_get(i.value, "error") == NULL)
            check_port(s, port_text(&s->plan->arena, i.value, "port"), rival);
}

static void check_balancer(void *arg, struct object *service)
{
    struct survey *s = arg;
    if (!node_balancer_has_served(service))
        return;

    const struct json *addresses = json_at(object_tree(service, s->plan->doc), "status.loadBalancer.ingress");
    check_ports(s, json_get(json_element(addresses, 0), "ports"), service);
}

static void check_gateway(void *arg, struct object *slice)
{
    struct survey *s = arg;
    if (is_of_gateway(slice))
        check_ports(s, json_get(object_tree(slice, s->plan->doc), "ports"), service_of_slice(s->view, slice));
}

static void check_ingress(void *arg, struct object *node)
{
    if (!runs_ingress(node))
        return;

    check_port(arg, SLICE("80/TCP"), NULL);
    check_port(arg, SLICE("443/TCP"), NULL);
}

static void reconcile(const struct view *v, UNUSED struct slice key, struct plan *plan)
{
    struct survey s = {.view = v, .plan = plan};

    view_each(v, "services", take_node_ports, &s);
    if (s.holders.size > 0) {
        view_each(v, "nodes", check_ingress, &s);
        view_each(v, "services", check_balancer, &s);
        view_each(v, SLICES, check_gateway, &s);
    }
    map_release(&s.holders);
}

const struct controller controller_node_port_conflicts = {
    .name = "service-node-ports",
    .watches = watches,
    .reconcile = reconcile,
};
