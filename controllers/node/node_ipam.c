/* The node-ipam controller gives a Node without pod CIDRs the lowest free subnet of each cluster CIDR. The Node
 * keeps them until it is deleted. A Node may request the subnets that its host has used before. All nodes share one key, because subnets must be unique. It runs only with
 * --allocate-node-cidrs. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/host_names.h"
#include "common/mem.h"
#include "controllers/framework/pod_networks.h"
#include "controllers/framework/shared.h"

#define COMPONENT "cidrAllocator"

static void ipam_keys(const struct view *v, struct object *node, controller_add_fn *add, void *arg)
{
    (void)node;
    if (v->pod_networks != NULL)
        add(arg, SLICE("nodes"));
}

/* A node's pod CIDRs are immutable. */
static const struct controller_watch ipam_watches[] = {
    {.resource = "nodes", .keys = ipam_keys, .matters = controller_never}, {0}};

/* The subnets of one cluster CIDR. */
struct parts {
    const struct ip_range *all;
    unsigned bits;
    size_t count, next;
    bool *taken;
};

struct networks {
    struct parts list[IP_FAMILIES];
    size_t count;
};

/* The JSON text of spec.podCIDRs; empty if unset. Older nodes may have only spec.podCIDR. */
static struct slice cidrs_of(const struct object *node)
{
    static const char *const paths[] = {"spec.podCIDRs", "spec.podCIDR"};
    struct slice v[ARRAY_LEN(paths)];
    if (json_pick(bytes_slice(node->json), paths, ARRAY_LEN(paths), v, NULL) != 0)
        return (struct slice){0};
    return v[0].size > strlen("[]") ? v[0] : v[1].size > strlen("\"\"") ? v[1] : (struct slice){0};
}

static void take_part(struct networks *n, struct slice cidr)
{
    struct ip_range has;
    if (!ip_network_read(cidr, &has))
        return;
    for (size_t i = 0; i < n->count; i++) {
        struct parts *p = &n->list[i];
        if (!ip_range_has(p->all, &has.first))
            continue;
        const size_t last = ip_range_has(p->all, &has.last) ? ip_part_number(p->all, p->bits, &has.last) : p->count - 1;
        for (size_t k = ip_part_number(p->all, p->bits, &has.first); k <= last; k++)
            p->taken[k] = true;
    }
}

static void take(void *arg, struct object *node)
{
    struct slice list = cidrs_of(node), one;
    if (list.size > 0 && list.data[0] != '[')
        take_part(arg, json_unquoted(list));
    for (size_t at = 0; list.size > 0 && list.data[0] == '[' && json_pick_element(list, &at, &one);)
        take_part(arg, json_unquoted(one));
}

static const char *next_free(struct parts *p, struct arena *arena)
{
    char text[IP_NETWORK_TEXT_MAX];
    while (p->next < p->count && p->taken[p->next])
        p->next++;
    if (p->next == p->count)
        return NULL;
    const struct ip_range part = ip_part(p->all, p->bits, (uint32_t)p->next);
    ip_network_print(&part, text);
    return arena_strdup(arena, slice_str(text));
}

static void patch_node(struct plan *plan, const struct object *node, struct json *cidrs)
{
    struct json *body = json_new_object(plan->doc), *spec = json_ensure_object(plan->doc, body, "spec");
    json_set_str(plan->doc, json_ensure_object(plan->doc, body, "metadata"), "resourceVersion", node->resource_version);
    json_set_string(plan->doc, spec, "podCIDR", json_string(json_element(cidrs, 0)));
    json_set(plan->doc, spec, "podCIDRs", cidrs);
    plan_patch(plan, "nodes", node->namespace, node->name, body);
    plan_always(plan);
}

/* Allocates a subnet of every cluster CIDR or of none, because the field is immutable. */
static void give(const struct view *v, struct plan *plan, const struct object *node, struct networks *n)
{
    struct json *list = json_new_array(plan->doc);
    for (size_t i = 0; i < n->count; i++) {
        const char *cidr = next_free(&n->list[i], &plan->arena);
        if (cidr == NULL) {
            plan_event_once(plan, plan_about(plan, "nodes", node), COMPONENT, "Warning", "CIDRNotAvailable",
                            "The pod network has no addresses left for this node's pods.", v->wall_us);
            return;
        }
        json_append(list, json_new_str(plan->doc, cidr));
    }
    for (size_t i = 0; i < n->count; i++)
        n->list[i].next++;
    patch_node(plan, node, list);
}

/* True if `cidr` is exactly one subnet of `p`, and no Node has it. */
static bool is_free(const struct parts *p, struct slice cidr)
{
    struct ip_range wanted;
    char text[IP_NETWORK_TEXT_MAX];
    if (!ip_network_read(cidr, &wanted) || !ip_range_has(p->all, &wanted.first))
        return false;
    const size_t number = ip_part_number(p->all, p->bits, &wanted.first);
    const struct ip_range part = ip_part(p->all, p->bits, (uint32_t)number);
    ip_network_print(&part, text);
    return slice_is(cidr, text) && !p->taken[number];
}

static bool give_requested(struct plan *plan, const struct object *node, struct networks *n)
{
    const struct json *annotations = json_at(object_tree(node, plan->doc), "metadata.annotations");
    struct slice rest = json_string(json_get(annotations, HOST_POD_CIDRS_ANNOTATION));
    struct json *list = json_new_array(plan->doc);
    for (size_t i = 0; i < n->count; i++) {
        const struct slice cidr = slice_cut(&rest, ',');
        if (cidr.size == 0 || !is_free(&n->list[i], cidr))
            return false;
        json_append(list, json_new_string(plan->doc, cidr));
    }
    for (size_t i = 0; i < n->count; i++)
        take_part(n, json_string(json_element(list, i)));
    patch_node(plan, node, list);
    return true;
}

struct giving {
    const struct view *view;
    struct plan *plan;
    struct networks *networks;
    struct map served; /* the names of the Nodes that got what they requested */
};

static bool needs_cidrs(const struct object *node) { return !node->deleting && cidrs_of(node).size == 0; }

static void give_if_requested(void *arg, struct object *node)
{
    struct giving *g = arg;
    if (needs_cidrs(node) && give_requested(g->plan, node, g->networks))
        (void)map_put(&g->served, node->name, node); /* names are unique */
}

static void give_if_none(void *arg, struct object *node)
{
    const struct giving *g = arg;
    if (needs_cidrs(node) && map_get(&g->served, node->name) == NULL)
        give(g->view, g->plan, node, g->networks);
}

static void ipam_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct networks n = {.count = 0};
    (void)key;
    if (v->pod_networks == NULL)
        return;
    for (; n.count < v->pod_networks->count; n.count++) {
        const struct ip_range *all = &v->pod_networks->list[n.count].all;
        const unsigned bits = v->pod_networks->list[n.count].node_bits;
        struct parts *p = &n.list[n.count];
        *p = (struct parts){.all = all, .bits = bits, .count = (size_t)1 << (bits - ip_network_bits(all))};
        p->taken = arena_alloc(&plan->arena, p->count * sizeof p->taken[0]);
        memset(p->taken, 0, p->count * sizeof p->taken[0]);
    }
    for (struct slice rest = slice_str(v->pod_networks->excluded); rest.size > 0;)
        take_part(&n, slice_trim(slice_cut(&rest, ',')));
    view_each(v, "nodes", take, &n);
    struct giving g = {.view = v, .plan = plan, .networks = &n};
    view_each(v, "nodes", give_if_requested, &g);
    view_each(v, "nodes", give_if_none, &g);
    map_release(&g.served);
}

const struct controller controller_node_ipam = {
    .name = "node-ipam",
    .watches = ipam_watches,
    .reconcile = ipam_reconcile,
};
