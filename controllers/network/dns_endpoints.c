/* The dns-endpoints controller makes ready nodes the Endpoints of the Service kube-dns while the DNS is built in. Other
 * Service proxies and Prometheus need them. The endpointslice-mirror controller copies them into slices. A Service
 * with a selector, such as CoreDNS', and Endpoints of another writer are left alone. */
#include "common/base.h"

#include "common/kube/network_parts.h"
#include "controllers/framework/shared.h"
#include "controllers/network/network.h"
#include "controllers/network/node_addresses.h"
#include "controllers/network/service_pods.h"

#define KEY SLICE("kube-system/kube-dns")
#define SLICES "endpointslices.discovery.k8s.io"
#define MANAGER "keelson-dns"
#define ENDPOINTS_MAX 32 /* every node watches them, and each of them watches every Node */

/* --- keys to reconcile --- */

static void own_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)v;
    if (slice_is(KEY, o->key) || network_parts_is(o))
        add(arg, KEY);
}

static void node_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    (void)node;
    if (view_get(v, "services", KEY) != NULL)
        add(arg, KEY);
}

static void slice_keys(const struct view *v, struct object *slice, controller_add_fn *add, void *arg)
{
    (void)v;
    if (slice_has_prefix(slice_str(slice->key), KEY))
        add(arg, KEY);
}

static const struct controller_watch dns_watches[] = {
    {.resource = "services", .keys = own_keys},
    {.resource = "endpoints", .keys = own_keys},
    {.resource = SLICES, .keys = slice_keys, .matters = controller_never},
    {.resource = "configmaps", .keys = own_keys},
    {.resource = "nodes", .keys = node_keys, .matters = node_addresses_matter},
    {0},
};

/* --- choosing nodes --- */

struct choice {
    struct json_doc *doc;
    enum ip_family family;
    struct json *addresses; /* those of the Endpoints */
    struct map nodes;       /* their names */
};

static void consider(void *arg, struct object *node)
{
    struct choice *c = arg;
    char text[IP_TEXT_MAX];
    if (node == NULL || c->nodes.size == ENDPOINTS_MAX || !node_can_serve(node) ||
        map_get(&c->nodes, node->name) != NULL || !node_address_find(node, "InternalIP", c->family, text))
        return;
    struct json *address = json_new_object(c->doc);
    json_set_str(c->doc, address, "ip", text);
    json_set_string(c->doc, address, "nodeName", node->name);
    json_append(c->addresses, address);
    map_put(&c->nodes, node->name, node);
}

/* Nodes that are endpoints stay so while they are ready. */
static struct json *choose(const struct view *v, struct json_doc *d, enum ip_family family, const struct json *before)
{
    struct choice c = {.doc = d, .family = family, .addresses = json_new_array(d)};
    for (struct json_iterator i = json_iterate(before); json_next(&i);)
        consider(&c, view_get(v, "nodes", json_string_at(i.value, "nodeName")));
    view_each(v, "nodes", consider, &c);
    map_release(&c.nodes);
    return c.addresses;
}

/* --- writing --- */

static void add_port(struct json_doc *d, struct json *ports, const char *name, int number, const char *protocol)
{
    struct json *port = json_new_object(d);
    json_set_str(d, port, "name", name);
    json_set_int(d, port, "port", number);
    json_set_str(d, port, "protocol", protocol);
    json_append(ports, port);
}

static struct json *subsets_of(struct json_doc *d, struct json *addresses)
{
    struct json *subsets = json_new_array(d), *subset = json_new_object(d), *ports = json_new_array(d);
    add_port(d, ports, "dns", DNS_ENDPOINT_PORT, "UDP");
    add_port(d, ports, "dns-tcp", DNS_ENDPOINT_PORT, "TCP");
    add_port(d, ports, "metrics", DNS_ENDPOINT_METRICS_PORT, "TCP");
    json_set(d, subset, "addresses", addresses);
    json_set(d, subset, "ports", ports);
    if (json_size(addresses) > 0)
        json_append(subsets, subset);
    return subsets;
}

static void create(struct plan *p, const struct object *o, const struct json *service, struct json *subsets)
{
    struct json_doc *d = p->doc;
    struct json *body = json_new_object(d), *metadata = json_ensure_object(d, body, "metadata");
    json_set_str(d, body, "apiVersion", "v1");
    json_set_str(d, body, "kind", "Endpoints");
    json_set_string(d, metadata, "name", o->name);
    json_set_string(d, metadata, "namespace", o->namespace);
    json_set(d, metadata, "ownerReferences", controller_reference(d, service));
    json_set_str(d, json_ensure_object(d, metadata, "labels"), "k8s-app", "kube-dns");
    json_set_str(d, json_get(metadata, "labels"), ENDPOINTS_MANAGER_LABEL, MANAGER);
    json_set(d, body, "subsets", subsets);
    plan_create(p, "endpoints", o->namespace, body);
}

static void write_endpoints(const struct view *v, struct plan *p, const struct object *o, const struct json *service,
                            const struct object *old)
{
    struct json *body = old == NULL ? NULL : object_tree(old, p->doc);
    const struct json *before = json_get(json_element(json_get(body, "subsets"), 0), "addresses");
    struct json *subsets = subsets_of(p->doc, choose(v, p->doc, service_families(service).first, before));
    if (json_size(subsets) + json_size(json_get(body, "subsets")) == 0 ||
        json_equal(subsets, json_get(body, "subsets")))
        return;
    if (old == NULL) {
        create(p, o, service, subsets);
        return;
    }
    json_set(p->doc, body, "subsets", subsets);
    plan_update(p, "endpoints", old->namespace, old->name, NULL, body);
}

/* As in Kubernetes, the slices of a selector outlive it. They would send queries to pods that are gone. */
static void delete_selected(void *plan, struct object *slice)
{
    const struct slice manager = object_label(slice, SLICE("endpointslice.kubernetes.io/managed-by"));
    if (!slice->deleting && slice_is(manager, "endpointslice-controller.k8s.io"))
        plan_delete(plan, SLICES, slice, "metadata.labels");
}

static void dns_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    const struct object *o = view_get(v, "services", key), *old = view_get(v, "endpoints", key);
    const struct json *service = o == NULL ? NULL : object_tree(o, plan->doc);
    if (o == NULL || o->deleting || service_selects(service) || (old != NULL && old->deleting))
        return;
    const struct slice manager = old == NULL ? SLICE(MANAGER) : object_label(old, SLICE(ENDPOINTS_MANAGER_LABEL));
    const bool is_ours = slice_is(manager, MANAGER), is_built_in = !network_parts_has(v, NETWORK_PARTS_NO_DNS);
    const bool is_stale = slice_is(manager, "endpoint-controller"); /* from a selector that was removed */
    if (is_built_in)
        view_owned(v, SLICES, slice_str(o->uid), delete_selected, plan);
    if (is_built_in && is_ours) {
        write_endpoints(v, plan, o, service, old);
    } else if (old != NULL && (is_built_in ? is_stale : is_ours)) {
        plan_delete(plan, "endpoints", old, "metadata.labels");
    }
}

const struct controller controller_dns_endpoints = {
    .name = "dns-endpoints",
    .watches = dns_watches,
    .reconcile = dns_reconcile,
};
