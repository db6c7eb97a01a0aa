/* This node as an endpoint of the Service kube-dns; see dns_endpoint.h. */
#include "common/base.h"
#include "netproxy/dns/dns_endpoint.h"

#include "common/kube/network_parts.h"
#include "common/mem.h"

#define NODE_ADDRESSES_MAX 16 /* per Node */

struct dns_endpoint {
    struct map addresses; /* canonical text → the number of its uses */
    void (*changed)(void *arg, struct slice address, bool is_node);
    void *arg;
};

/* The pods of another DNS may be endpoints too, but have other ports. */
static bool has_endpoint_port(const struct json *slice)
{
    for (struct json_iterator i = json_iterate(json_get(slice, "ports")); json_next(&i);)
        if (json_int_at(i.value, "port", 0) == DNS_ENDPOINT_PORT)
            return true;
    return false;
}

bool dns_endpoint_find(const struct json *const *slices, size_t count, const char *node_name, char ret[IP_TEXT_MAX])
{
    struct ip address;
    for (size_t s = 0; s < count; s++)
        for (struct json_iterator i = json_iterate(json_get(slices[s], "endpoints")); json_next(&i);)
            if (slice_is(json_string_at(i.value, "nodeName"), node_name) && has_endpoint_port(slices[s]) &&
                ip_read(json_string(json_element(json_get(i.value, "addresses"), 0)), &address)) {
                ip_print(&address, ret);
                return true;
            }
    return false;
}

static void count_addresses(struct dns_endpoint *e, const struct object *node, bool up)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json_iterator i = json_iterate(json_at(object_tree(node, d), "status.addresses"));
    while (i.position < NODE_ADDRESSES_MAX && json_next(&i)) {
        struct ip address;
        char text[IP_TEXT_MAX];
        if (!ip_read(json_string_at(i.value, "address"), &address))
            continue;
        ip_print(&address, text);
        map_count(&e->addresses, slice_str(text), up);
        if (e->changed != NULL && map_counted(&e->addresses, slice_str(text)) == (up ? 1 : 0))
            e->changed(e->arg, slice_str(text), up);
    }
}

/* The new version first, so that an address that stays is not reported. */
void dns_endpoint_node_changed(struct dns_endpoint *e, const struct object *old, const struct object *new)
{
    if (new != NULL)
        count_addresses(e, new, true);
    if (old != NULL)
        count_addresses(e, old, false);
}

struct dns_endpoint *dns_endpoint_new(const struct map *nodes,
                                      void (*changed)(void *arg, struct slice address, bool is_node), void *arg)
{
    struct dns_endpoint *e = NEW(struct dns_endpoint);
    const struct map_entry *node;
    for (size_t at = 0; (node = map_next(nodes, &at)) != NULL;)
        count_addresses(e, node->value, true);
    e->changed = changed;
    e->arg = arg;
    return e;
}

void dns_endpoint_repeat(const struct dns_endpoint *e)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&e->addresses, &at)) != NULL;)
        e->changed(e->arg, map_key(entry), true);
}

void dns_endpoint_free(struct dns_endpoint *e)
{
    if (e == NULL)
        return;
    map_release(&e->addresses);
    mem_free(e);
}
