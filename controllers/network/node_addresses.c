/* Reads nodes' addresses and the settings of the network's parts; see node_addresses.h. */
#include "common/base.h"
#include "controllers/network/node_addresses.h"

#include "common/encoding/json_scan.h"
#include "common/kube/condition.h"
#include "common/kube/network_parts.h"
#include "common/mem.h"

#define SERVICE_LABEL SLICE("kubernetes.io/service-name")
#define PARTS_KEY SLICE("kube-system/" NETWORK_PARTS_NAME)

bool object_mentions(const struct object *o, const char *text)
{
    return memmem(o->json->data, o->json->size, text, strlen(text)) != NULL;
}

/* Only keelson's agents have this suffix in their kubeletVersion. Hollow ones lack it. */
bool node_can_serve(const struct object *node)
{
    return node->ready == OBJECT_READY && !node->deleting && object_mentions(node, "+keelson\"");
}

static struct slice pick(const struct object *o, const char *path)
{
    struct slice text;
    return json_pick(bytes_slice(o->json), &path, 1, &text, NULL) == 0 ? text : SLICE("");
}

static bool is_routable(const struct ip *a)
{
    static const char *const special[] = {"0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/4",
                                          "::/127",    "fe80::/10",   "ff00::/8"};
    struct ip_range network;
    for (size_t i = 0; i < ARRAY_LEN(special); i++)
        if (ip_network_read(slice_str(special[i]), &network) && ip_range_has(&network, a))
            return false;
    return true;
}

bool node_address_find(const struct object *node, const char *type, enum ip_family family, char ret[IP_TEXT_MAX])
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    const struct slice text = pick(node, "status.addresses");
    struct ip address;
    bool found = false;
    if (text.size > 0 && json_parse(d, text, &list, NULL) == 0)
        for (struct json_iterator i = json_iterate(list); !found && json_next(&i);)
            found = slice_is(json_string_at(i.value, "type"), type) &&
                    ip_read(json_string_at(i.value, "address"), &address) && ip_family(&address) == family &&
                    is_routable(&address);
    if (found)
        ip_print(&address, ret);
    return found;
}

bool node_addresses_matter(const struct object *old, const struct object *new)
{
    return old->ready != new->ready || old->deleting != new->deleting || old->labels_hash != new->labels_hash ||
           !slice_equal(pick(old, "status.addresses"), pick(new, "status.addresses"));
}

bool network_parts_is(const struct object *o) { return slice_is(PARTS_KEY, o->key); }

bool network_parts_has(const struct view *v, const char *key)
{
    const struct object *map = view_get(v, "configmaps", PARTS_KEY);
    if (map == NULL)
        return false;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return slice_is(json_string(json_get(json_get(object_tree(map, d), "data"), key)), "true");
}

bool node_balancer_is_enabled(const struct view *v)
{
    return v->pool == NULL && network_parts_has(v, NETWORK_PARTS_NODE_BALANCER) &&
           !network_parts_has(v, NETWORK_PARTS_NO_SERVICE_PROXY);
}

/* --- Services --- */

bool service_is_balanced(const struct object *service)
{
    return slice_is(pick(service, "spec.type"), "\"LoadBalancer\"");
}

bool node_balancer_has_served(const struct object *service)
{
    if (!object_mentions(service, NODE_BALANCER_CONDITION))
        return false;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    return condition_find(json_get(object_tree(service, d), "status"), NODE_BALANCER_CONDITION) != NULL;
}

const struct object *service_of_slice(const struct view *v, const struct object *slice)
{
    const struct slice name = object_label(slice, SERVICE_LABEL);
    if (name.size == 0)
        return NULL;
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(slice->namespace), SLICE_ARGS(name));
    return view_get(v, "services", slice_str(key));
}

struct serving {
    const struct object *service;
    struct json_doc *doc;
    struct map *nodes;
};

static void take_slice(void *arg, struct object *slice)
{
    const struct serving *s = arg;
    if (!slice_equal(object_label(slice, SERVICE_LABEL), s->service->name))
        return;
    struct json_iterator i = json_iterate(json_get(object_tree(slice, s->doc), "endpoints"));
    while (json_next(&i)) {
        struct slice node = json_string_at(i.value, "nodeName");
        if (node.size > 0 && json_bool_at(i.value, "conditions.ready", true))
            (void)map_put(s->nodes, node, s->nodes); /* a node may have several endpoints */
    }
}

void service_serving_nodes(const struct view *v, const struct object *service, struct json_doc *d, struct map *ret)
{
    view_in(v, "endpointslices.discovery.k8s.io", service->namespace, take_slice, &(struct serving){service, d, ret});
}

/* --- ports --- */

struct slice port_protocol(const struct json *port)
{
    return json_get(port, "protocol") == NULL ? SLICE("TCP") : json_string_at(port, "protocol");
}

struct slice port_text(struct arena *arena, const struct json *port, const char *member)
{
    const long long number = json_int_at(port, member, 0);
    return slice_str(arena_printf(arena, "%lld/%.*s", number, SLICE_ARGS(port_protocol(port))));
}

bool port_is_usual_node_port(int64_t number) { return number >= 30000 && number <= 32767; }
