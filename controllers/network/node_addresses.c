/* Reads nodes' addresses and the settings of the network's parts; see node_addresses.h. */
#include "common/base.h"
#include "controllers/network/node_addresses.h"

#include "common/encoding/json_scan.h"
#include "common/kube/network_parts.h"

#define PARTS_KEY SLICE("kube-system/" NETWORK_PARTS_NAME)

struct slice node_pick(const struct object *node, const char *path)
{
    struct slice text;
    return json_pick(bytes_slice(node->json), &path, 1, &text, NULL) == 0 ? text : SLICE("");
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
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    const struct slice text = node_pick(node, "status.addresses");
    struct ip address;
    bool found = false;
    if (text.size > 0 && json_parse(d, text, &list, NULL) == 0)
        for (struct json_iterator i = json_iterate(list); !found && json_next(&i);)
            found = slice_is(json_string_at(i.value, "type"), type) &&
                    ip_read(json_string_at(i.value, "address"), &address) && ip_family(&address) == family &&
                    is_routable(&address);
    if (found)
        ip_print(&address, ret);
    json_doc_free(d);
    return found;
}

bool node_addresses_matter(const struct object *old, const struct object *new)
{
    return old->ready != new->ready || old->deleting != new->deleting || old->labels_hash != new->labels_hash ||
           !slice_equal(node_pick(old, "status.addresses"), node_pick(new, "status.addresses"));
}

bool network_parts_is(const struct object *o) { return slice_is(PARTS_KEY, o->key); }

bool network_parts_has(const struct view *v, const char *key)
{
    const struct object *map = view_get(v, "configmaps", PARTS_KEY);
    if (map == NULL)
        return false;
    struct json_doc *d = json_doc_new();
    const bool has = slice_is(json_string(json_get(json_get(object_tree(map, d), "data"), key)), "true");
    json_doc_free(d);
    return has;
}
