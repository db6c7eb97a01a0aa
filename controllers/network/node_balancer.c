/* The service-node-addresses controller serves LoadBalancer Services on the nodes' own addresses, if the cluster has
 * that setting and no address pool. It grants each port to one Service, and writes the result into the status. Each
 * netproxy then serves the granted ports on its own node's addresses. All Services share one key.
 *
 * The addresses have the ipMode Proxy. So no proxy binds or intercepts those of another
 * node, and no port of the spec takes effect before it is granted. Our condition marks the status as ours. */
#include "common/base.h"

#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/kube/ingress_names.h"
#include "common/kube/network_parts.h"
#include "common/kube/reserved_ports.h"
#include "common/map.h"
#include "common/mem.h"
#include "controllers/framework/shared.h"
#include "controllers/network/host_ports.h"
#include "controllers/network/network.h"
#include "controllers/network/node_addresses.h"
#include "controllers/network/service_pods.h"

#include <stdlib.h>

#define KEY SLICE("nodes")
#define COMPONENT "service-controller"
#define SLICES "endpointslices.discovery.k8s.io"
#define ADDRESSES_MAX_PER_FAMILY 16
#define PORT_ENTRIES_MAX 512 /* per family: each address repeats the ports */
#define NODES_READ_MAX 64    /* for one list of addresses */
#define CONFLICTS_NAMED_MAX 5
#define PODS_WARNED_MAX 50
/* A condition whose message lists the ports that pods had when the Service asked for them: "80/TCP 53/UDP". */
#define REFUSED_CONDITION "keelson.io/HostPortConflict"
#define REFUSED_BYTES_MAX 32000 /* the API limits a message */

/* --- keys to reconcile --- */

static void add_if_enabled(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)o;
    if (node_balancer_is_enabled(v))
        add(arg, KEY);
}

static void service_keys(const struct view *v, struct object *service, controller_add_fn *add, void *arg)
{
    if (node_balancer_has_served(service))
        add(arg, KEY);
    else if (service_is_balanced(service))
        add_if_enabled(v, service, add, arg);
}

static void slice_keys(const struct view *v, struct object *slice, controller_add_fn *add, void *arg)
{
    const struct object *service = service_of_slice(v, slice);
    if (service != NULL && node_balancer_has_served(service) &&
        object_mentions(service, "\"externalTrafficPolicy\":\"Local\""))
        add(arg, KEY);
}

static void pod_keys(const struct view *v, struct object *pod, controller_add_fn *add, void *arg)
{
    if (pod->node.size > 0 && host_ports_may_exist(pod))
        add_if_enabled(v, pod, add, arg);
}

static void setting_keys(const struct view *v, struct object *map, controller_add_fn *add, void *arg)
{
    (void)v;
    if (network_parts_is(map))
        add(arg, KEY);
}

static const struct controller_watch node_balancer_watches[] = {
    {.resource = "services", .keys = service_keys},
    {.resource = "nodes", .keys = add_if_enabled, .matters = node_addresses_matter},
    {.resource = SLICES, .keys = slice_keys},
    {.resource = "pods", .keys = pod_keys, .matters = host_ports_matter},
    {.resource = "configmaps", .keys = setting_keys},
    {0},
};

/* --- Services and nodes --- */

struct candidate {
    const struct object *object;
    struct json *service;
};

struct node {
    const struct object *object;
    bool has_external_address;
};

struct balancing {
    const struct view *view;
    struct plan *plan;
    struct candidate *services; /* the oldest first */
    struct node *nodes;         /* the eligible ones; those with an ExternalIP first, then by name */
    size_t service_count, service_capacity, node_count, node_capacity, pods_warned;
    bool has_ingress;
    struct map owners;                   /* "80/TCP" → struct candidate * */
    struct map host_ports;               /* as in host_ports.h */
    const struct json *all[IP_FAMILIES]; /* the addresses for the policy Cluster; NULL: not listed yet */
};

static void take_service(void *arg, struct object *o)
{
    struct balancing *b = arg;
    if (!node_balancer_has_served(o) && !service_is_balanced(o))
        return;
    ARRAY_GROW(b->services, b->service_count, b->service_capacity, 16);
    b->services[b->service_count++] = (struct candidate){o, object_tree(o, b->plan->doc)};
}

static void take_node(void *arg, struct object *o)
{
    struct balancing *b = arg;
    b->has_ingress = b->has_ingress || object_label(o, SLICE(INGRESS_NODE_LABEL)).data != NULL;
    if (!node_can_serve(o) || object_label(o, SLICE(NODE_BALANCER_EXCLUDED)).data != NULL)
        return;
    ARRAY_GROW(b->nodes, b->node_count, b->node_capacity, 16);
    b->nodes[b->node_count++] = (struct node){o, object_mentions(o, "\"ExternalIP\"")};
}

static int by_age(const void *a, const void *b)
{
    const struct object *x = ((const struct candidate *)a)->object, *y = ((const struct candidate *)b)->object;
    return x->created_us != y->created_us ? (x->created_us > y->created_us ? 1 : -1) : strcmp(x->key, y->key);
}

static int by_preference(const void *a, const void *b)
{
    const struct node *x = a, *y = b;
    const int order = y->has_external_address - x->has_external_address;
    return order != 0 ? order : strcmp(x->object->key, y->object->key);
}

static struct json *ingress_of(const struct candidate *s) { return json_at(s->service, "status.loadBalancer.ingress"); }

static bool has_condition(const struct candidate *s)
{
    return condition_find(json_get(s->service, "status"), NODE_BALANCER_CONDITION) != NULL;
}

/* Another load balancer may have written the addresses, also after us. */
static bool has_foreign_addresses(const struct candidate *s)
{
    const struct json *first = json_element(ingress_of(s), 0);
    return first != NULL && (!has_condition(s) || !slice_is(json_string_at(first, "ipMode"), "Proxy") ||
                             json_get(first, "ports") == NULL);
}

/* The node that the pool's annotation names would announce the first address as its own. */
static bool is_ours(const struct candidate *s)
{
    return slice_is(json_string_at(s->service, "spec.type"), "LoadBalancer") && !s->object->deleting &&
           json_string_at(s->service, "spec.loadBalancerClass").size == 0 && !has_foreign_addresses(s) &&
           json_get(json_at(s->service, "metadata.annotations"), LOAD_BALANCER_NODE_ANNOTATION) == NULL;
}

/* --- ports --- */

static struct slice port_key(const struct balancing *b, const struct json *port)
{
    return port_text(&b->plan->arena, port, "port");
}

/* What the port is reserved for, or NULL. */
static const char *reservation(const struct balancing *b, const struct json *port)
{
    const int64_t number = json_int_at(port, "port", 0);
    const char *purpose = reserved_port_purpose(number, port_protocol(port));
    if (purpose != NULL)
        return purpose;
    if (port_is_usual_node_port(number)) /* a wider range would leave no usual port to load balancers */
        return "node ports";

    const bool is_web = (number == 80 || number == 443) && slice_is(port_protocol(port), "TCP");
    return b->has_ingress && is_web ? "the built-in ingress controller" : NULL;
}

/* A pod whose host port keeps the Service from that port, or NULL. A port that the Service has yields only to an older
 * pod of another namespace. In its own namespace, a changed selector would otherwise cost it the port. */
static const struct object *rival_pod(const struct balancing *b, const struct candidate *s, struct slice key,
                                      bool is_held)
{
    const struct host_port *port = host_port_rival(map_get(&b->host_ports, key), s->service);
    while (port != NULL && is_held &&
           (port->pod->created_us >= s->object->created_us || slice_equal(port->pod->namespace, s->object->namespace)))
        port = host_port_rival(port->next, s->service);
    return port == NULL ? NULL : port->pod;
}

/* Nothing shows whether a pod that is gone will be replaced. So a refusal lasts as long as the Service has that port. */
static bool was_refused(const struct candidate *s, struct slice key)
{
    const struct json *condition = condition_find(json_get(s->service, "status"), REFUSED_CONDITION);
    for (struct slice rest = json_string_at(condition, "message"); rest.size > 0;)
        if (slice_equal(slice_cut(&rest, ' '), key))
            return true;
    return false;
}

/* With `only_held`, a Service claims just the ports that its status has. So an edit takes no port from another,
 * and neither does a newer pod. */
static void claim_ports(struct balancing *b, struct candidate *s, bool only_held)
{
    SCOPED(map_release) struct map held = {0};
    for (struct json_iterator i = json_iterate(json_get(json_element(ingress_of(s), 0), "ports")); json_next(&i);)
        if (only_held && json_get(i.value, "error") == NULL)
            map_put(&held, port_key(b, i.value), s);
    for (struct json_iterator i = json_iterate(json_at(s->service, "spec.ports")); json_next(&i);) {
        const struct slice key = port_key(b, i.value);
        if ((!only_held || map_get(&held, key) != NULL) && reservation(b, i.value) == NULL &&
            map_get(&b->owners, key) == NULL && !was_refused(s, key) && rival_pod(b, s, key, only_held) == NULL)
            map_put(&b->owners, key, s);
    }
}

struct verdict {
    struct json *ports; /* for the status */
    size_t conflicts;
    struct buf message, refused;
};

static void judge_port(const struct balancing *b, const struct candidate *s, const struct json *port, struct verdict *v)
{
    struct json_doc *d = b->plan->doc;
    struct json *entry = json_new_object(d);
    const struct slice key = port_key(b, port);
    const struct candidate *owner = map_get(&b->owners, key);
    json_set_int(d, entry, "port", json_int_at(port, "port", 0));
    json_set_string(d, entry, "protocol", port_protocol(port));
    json_append(v->ports, entry);
    if (owner == s)
        return;

    const char *purpose = reservation(b, port);
    const struct object *pod = purpose == NULL ? rival_pod(b, s, key, false) : NULL;
    if ((pod != NULL || was_refused(s, key)) && v->refused.size < REFUSED_BYTES_MAX)
        buf_printf(&v->refused, "%s%.*s", v->refused.size > 0 ? " " : "", SLICE_ARGS(key));

    json_set_str(d, entry, "error", purpose != NULL ? "keelson.io/PortReserved" : "keelson.io/PortInUse");
    if (v->conflicts++ >= CONFLICTS_NAMED_MAX)
        return;
    buf_printf(&v->message, "Port %.*s is ", SLICE_ARGS(key));
    if (purpose != NULL)
        buf_printf(&v->message, "reserved for %s. ", purpose);
    else if (owner != NULL)
        buf_printf(&v->message, "used by the Service %s. ", owner->object->key);
    else if (pod != NULL)
        buf_printf(&v->message, "a hostPort of the pod %s. ", pod->key);
    else
        buf_append_str(&v->message, "kept for a pod that had it as a hostPort, until the Service is created again. ");
}

/* --- addresses --- */

/* `serving`: the names of the nodes to choose from; NULL: all. */
static struct json *list_addresses(const struct balancing *b, const char *type, enum ip_family family,
                                   const struct map *serving)
{
    struct json *list = json_new_array(b->plan->doc);
    char text[IP_TEXT_MAX];
    for (size_t i = 0, read = 0; i < b->node_count && read < NODES_READ_MAX; i++) {
        if (json_size(list) == ADDRESSES_MAX_PER_FAMILY || (serving && !map_get(serving, b->nodes[i].object->name)))
            continue;
        read++;
        if (node_address_find(b->nodes[i].object, type, family, text) && !json_has(list, text))
            json_append(list, json_new_str(b->plan->doc, text));
    }
    return list;
}

/* As in k3s, internal addresses are listed only if no node has an external one. */
static const struct json *addresses_of(const struct balancing *b, enum ip_family family, const struct map *serving)
{
    const struct json *external = list_addresses(b, "ExternalIP", family, serving);
    return json_size(external) > 0 ? external : list_addresses(b, "InternalIP", family, serving);
}

static void add_entry(struct json_doc *d, struct json *ingress, struct slice address, const struct json *ports)
{
    struct json *entry = json_new_object(d);
    json_set_string(d, entry, "ip", address);
    json_set_str(d, entry, "ipMode", "Proxy");
    json_set(d, entry, "ports", json_copy(d, ports));
    json_append(ingress, entry);
}

static void add_family(struct balancing *b, enum ip_family family, const struct map *serving, const struct json *ports,
                       struct json *ingress)
{
    if (serving == NULL && b->all[family] == NULL)
        b->all[family] = addresses_of(b, family, NULL);
    struct json_iterator i = json_iterate(serving == NULL ? b->all[family] : addresses_of(b, family, serving));
    while (i.position < MAX(PORT_ENTRIES_MAX / json_size(ports), (size_t)1) && json_next(&i))
        add_entry(b->plan->doc, ingress, json_string(i.value), ports);
}

/* While no node qualifies, the Service keeps its first address, and with it its ports. */
static void add_entries(struct balancing *b, const struct candidate *s, const struct json *ports, struct json *ingress)
{
    const bool local = slice_is(json_string_at(s->service, "spec.externalTrafficPolicy"), "Local");
    const struct service_families families = service_families(s->service);
    const enum ip_family second = families.first == IP_V4 ? IP_V6 : IP_V4;
    SCOPED(map_release) struct map serving = {0};
    if (local)
        service_serving_nodes(b->view, s->object, b->plan->doc, &serving);
    add_family(b, families.first, local ? &serving : NULL, ports, ingress);
    if (families.has[second])
        add_family(b, second, local ? &serving : NULL, ports, ingress);
    if (json_size(ingress) == 0 && json_size(ingress_of(s)) > 0)
        add_entry(b->plan->doc, ingress, json_string_at(json_element(ingress_of(s), 0), "ip"), ports);
}

/* --- writing --- */

/* False: the Service has this status already. */
static bool write_status(struct plan *p, const struct candidate *s, struct json *status)
{
    if (json_equal(status, json_get(s->service, "status")))
        return false;
    json_set(p->doc, s->service, "status", status);
    plan_update(p, "services", s->object->namespace, s->object->name, "status", s->service);
    plan_always(p);
    return true;
}

static struct json *status_with(struct json_doc *d, const struct candidate *s, struct json *ingress)
{
    struct json *status = json_copy(d, json_ensure_object(d, s->service, "status"));
    if (json_size(ingress) > 0)
        json_set(d, json_ensure_object(d, status, "loadBalancer"), "ingress", ingress);
    else
        json_remove(json_get(status, "loadBalancer"), "ingress");
    return status;
}

static void report(const struct balancing *b, const struct candidate *s, const char *type, const char *reason,
                   const char *message)
{
    plan_event_once(b->plan, plan_about(b->plan, "services", s->object), COMPONENT, type, reason, message,
                    b->view->wall_us);
}

static void serve(struct balancing *b, const struct candidate *s)
{
    struct json_doc *d = b->plan->doc;
    struct verdict v = {.ports = json_new_array(d)};
    struct json *ingress = json_new_array(d);
    for (struct json_iterator i = json_iterate(json_at(s->service, "spec.ports")); json_next(&i);)
        judge_port(b, s, i.value, &v);
    if (v.conflicts < json_size(v.ports))
        add_entries(b, s, v.ports, ingress);
    const bool is_served = v.conflicts == 0 && json_size(ingress) > 0;
    const char *reason = v.conflicts > 0 ? "PortConflict" : is_served ? "Served" : "NoNode";
    buf_append_str(&v.message, v.conflicts > 0 ? "Choose another port."
                               : is_served     ? "The nodes serve all ports on their own addresses."
                                               : "No ready node has an address of the Service's IP family and, with "
                                                 "externalTrafficPolicy Local, a ready endpoint.");
    struct json *status = status_with(d, s, ingress);
    condition_set(d, status, NODE_BALANCER_CONDITION, is_served ? "True" : "False", reason, v.message.data,
                  b->view->wall_us);
    if (v.refused.size > 0)
        condition_set(d, status, REFUSED_CONDITION, "True", "PortsRefused", v.refused.data, b->view->wall_us);
    else
        remove_condition(status, REFUSED_CONDITION);
    const bool changes = write_status(b->plan, s, status);
    if (changes && v.conflicts > 0)
        report(b, s, "Warning", reason, v.message.data);
    if (changes && is_served)
        report(b, s, "Normal", "EnsuredLoadBalancer", "Ensured load balancer");
    if (changes && json_string_at(s->service, "spec.loadBalancerIP").size > 0)
        report(b, s, "Warning", "LoadBalancerIPIgnored", "spec.loadBalancerIP has no effect without an address pool.");
    buf_release(&v.message);
    buf_release(&v.refused);
}

/* netproxy's rules precede those of host ports. A port may have a pod on every node, so only some are told. */
static void warn_pods(struct balancing *b, const struct candidate *s, struct slice key)
{
    const struct host_port *port = host_port_rival(map_get(&b->host_ports, key), s->service);
    for (size_t i = 0; port != NULL && i < CONFLICTS_NAMED_MAX && b->pods_warned < PODS_WARNED_MAX; i++) {
        const char *message = arena_printf(&b->plan->arena,
                                           "The Service %s has port %.*s on the nodes' addresses, so this pod gets no "
                                           "traffic there. Choose another hostPort.",
                                           s->object->key, SLICE_ARGS(key));
        plan_event_once(b->plan, plan_about(b->plan, "pods", port->pod), COMPONENT, "Warning", "PortConflict", message,
                        b->view->wall_us);
        b->pods_warned++;
        port = host_port_rival(port->next, s->service);
    }
}

static void withdraw(struct plan *p, const struct candidate *s)
{
    struct json *status = status_with(p->doc, s, has_foreign_addresses(s) ? json_copy(p->doc, ingress_of(s)) : NULL);
    remove_condition(status, NODE_BALANCER_CONDITION);
    remove_condition(status, REFUSED_CONDITION);
    (void)write_status(p, s, status); /* it differs by the condition */
}

static void grant_ports(struct balancing *b)
{
    view_each(b->view, "nodes", take_node, b);
    host_ports_collect(b->view, b->plan, &b->host_ports);
    qsort(b->services, b->service_count, sizeof b->services[0], by_age);
    if (b->node_count > 0)
        qsort(b->nodes, b->node_count, sizeof b->nodes[0], by_preference);
    for (int round = 0; round < 2; round++)
        for (struct candidate *s = b->services; s < b->services + b->service_count; s++)
            if (is_ours(s))
                claim_ports(b, s, round == 0);
}

static void node_balancer_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct balancing b = {.view = v, .plan = plan};
    const bool enabled = node_balancer_is_enabled(v);
    (void)key;
    view_each(v, "services", take_service, &b);
    if (enabled && b.service_count > 0)
        grant_ports(&b);
    for (size_t i = 0; i < b.service_count && plan_has_capacity(plan, PLAN_ACTIONS_MAX); i++)
        if (enabled && is_ours(&b.services[i]))
            serve(&b, &b.services[i]);
        else if (has_condition(&b.services[i]))
            withdraw(plan, &b.services[i]);

    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&b.owners, &at)) != NULL;)
        warn_pods(&b, e->value, map_key(e));

    map_release(&b.owners);
    map_release(&b.host_ports);
    mem_free(b.services);
    mem_free(b.nodes);
}

const struct controller controller_node_balancer = {
    .name = "service-node-addresses",
    .watches = node_balancer_watches,
    .reconcile = node_balancer_reconcile,
};
