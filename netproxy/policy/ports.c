/* Matches the bridge's ports with the pods of this node; see ports.h. */
#include "common/base.h"
#include "netproxy/policy/ports.h"

#include "common/mem.h"
#include "netproxy/policy/bridge_nft.h"

#include <inttypes.h>

struct port {
    struct pod_port link;
    char *key;          /* in the indexes too; no pod has such a key */
    struct object *pod; /* NULL: not seen yet. It stays after a forced deletion, as long as the containers may */
    bool is_listed;     /* during a scan */
    bool is_bound, gets_multicast; /* in the table, or in the batch */
};

#define FOR_EACH_FAMILY(p, family)                                                                                     \
    for (enum ip_family family = 0; family < IP_FAMILIES; family++)                                                    \
        if ((p)->indexes[family] != NULL)

static struct port *next_port(const struct ports *p, size_t *at)
{
    const struct map_entry *e = map_next(&p->ports, at);
    return e == NULL ? NULL : e->value;
}

static bool is_pod_of(const struct object *pod, const struct pod_port_owner *owner)
{
    char by_uid[POD_PORT_ID_BYTES], by_name[POD_PORT_ID_BYTES];
    if (!slice_is(pod->namespace, owner->namespace))
        return false;

    pod_port_id(pod->name, slice_str(pod->uid), by_uid);
    pod_port_id(pod->name, SLICE(""), by_name);
    return strcmp(owner->id, by_uid) == 0 || strcmp(owner->id, by_name) == 0;
}

/* --- pods --- */

static void claim(struct ports *p, struct port *port, struct object *pod)
{
    struct object *before = port->pod;
    port->pod = pod == NULL ? NULL : object_ref(pod);
    object_unref(before);

    FOR_EACH_FAMILY(p, family)
    {
        const struct ip *address = &port->link.owner.addresses[family];
        if (address->size > 0)
            policy_index_claim(p->indexes[family], slice_str(port->key), slice_str(port->link.owner.namespace), pod,
                               address);
    }
}

/* The status of a pod that has a port is not needed. */
static void index_pod(struct ports *p, struct object *pod, bool is_local)
{
    bool has_port = false;
    struct port *port;
    for (size_t at = 0; is_local && (port = next_port(p, &at)) != NULL;) {
        if (!is_pod_of(pod, &port->link.owner))
            continue;
        has_port = true;
        claim(p, port, pod);
    }

    FOR_EACH_FAMILY(p, family)
    {
        if (has_port)
            policy_index_no_pod(p->indexes[family], slice_str(pod->key));
        else
            policy_index_pod(p->indexes[family], pod);
    }
}

void ports_pod(struct ports *p, struct object *pod, bool is_local)
{
    const struct slice key = slice_str(pod->key);
    object_unref(is_local && !pod->ended ? map_put(&p->pods, key, object_ref(pod)) : map_remove(&p->pods, key));
    index_pod(p, pod, is_local);
}

void ports_no_pod(struct ports *p, struct slice key)
{
    object_unref(map_remove(&p->pods, key));
    FOR_EACH_FAMILY(p, family) { policy_index_no_pod(p->indexes[family], key); }
}

/* --- ports --- */

static void port_free(struct port *port)
{
    object_unref(port->pod);
    mem_free(port->key);
    mem_free(port);
}

static bool has_port_with(const struct ports *p, const struct ip *address)
{
    const struct port *port;
    for (size_t at = 0; (port = next_port(p, &at)) != NULL;)
        if (ip_order(&port->link.owner.addresses[ip_family(address)], address) == 0)
            return true;
    return false;
}

static struct object *pod_of(const struct ports *p, const struct pod_port_owner *owner)
{
    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&p->pods, &at)) != NULL;)
        if (is_pod_of(e->value, owner))
            return e->value;
    return NULL;
}

/* The port of a former pod may outlast its address for a moment. No policy would apply to an address of a family that
 * netproxy does not serve, so the port is not bound to it. */
static void add_port(struct ports *p, const struct pod_port *link, char *key)
{
    struct port *port = NEW(struct port);
    *port = (struct port){.link = *link, .key = key};
    for (enum ip_family family = 0; family < IP_FAMILIES; family++) {
        struct ip *address = &port->link.owner.addresses[family];
        if (p->indexes[family] == NULL)
            *address = (struct ip){0};
        else if (address->size > 0 && has_port_with(p, address))
            flows_note(&p->flows, address);
    }
    map_put(&p->ports, slice_str(key), port);

    struct object *pod = pod_of(p, &link->owner);
    if (pod != NULL)
        index_pod(p, pod, true);
    else
        claim(p, port, NULL);
}

static void remove_port(struct ports *p, struct port *port)
{
    (void)map_remove(&p->ports, slice_str(port->key)); /* returns `port` */
    if (port->gets_multicast)
        bridge_nft_multicast(&p->batch, &port->link, false);
    if (port->is_bound)
        bridge_nft_port(&p->batch, &port->link, false);

    struct object *pod = pod_of(p, &port->link.owner);
    if (pod != NULL)
        index_pod(p, pod, true);
    FOR_EACH_FAMILY(p, family)
    {
        const struct ip *address = &port->link.owner.addresses[family];
        policy_index_no_pod(p->indexes[family], slice_str(port->key));
        if (address->size > 0 && !has_port_with(p, address))
            flows_forget(&p->flows, address);
    }
    port_free(port);
}

static char *key_of(const struct pod_port *link) { return mem_printf("port %" PRIu32, link->index); }

static void follow(struct ports *p, const struct pod_port *links, size_t count)
{
    struct port *port;
    for (size_t i = 0; i < count; i++) {
        SCOPED_TEXT char *key = key_of(&links[i]);
        port = map_get(&p->ports, slice_str(key));
        if (port != NULL)
            port->is_listed = strcmp(port->link.owner.id, links[i].owner.id) == 0;
    }

    for (size_t at = 0; (port = next_port(p, &at)) != NULL;)
        if (port->is_listed)
            port->is_listed = false;
        else
            remove_port(p, port);

    for (size_t i = 0; i < count; i++) {
        char *key = key_of(&links[i]);
        if (map_get(&p->ports, slice_str(key)) == NULL)
            add_port(p, &links[i], key);
        else
            mem_free(key);
    }
}

int ports_scan(struct ports *p, struct err *reterr)
{
    SCOPED(buf_release) struct buf links = {0};
    const uint32_t bridge = pod_bridge_index();
    int rv = bridge == 0 || bridge == p->bridge ? 0 : pod_bridge_filter(bridge, reterr);
    if (rv == 0) {
        p->bridge = bridge;
        rv = pod_ports_list(&links, reterr);
    }

    if (rv == 0) {
        follow(p, (const void *)links.data, links.size / sizeof(struct pod_port));
        flows_start(&p->flows);
    }
    return rv;
}

/* --- the table --- */

static bool is_isolated(const struct ports *p, const struct port *port)
{
    bool is = false;
    FOR_EACH_FAMILY(p, family)
    {
        is |= policy_index_isolates(p->indexes[family], slice_str(port->key), POLICY_INGRESS);
    }
    return is;
}

static void write_port(struct ports *p, struct port *port)
{
    if (!p->has_table)
        port->is_bound = port->gets_multicast = false;
    if (!port->is_bound)
        bridge_nft_port(&p->batch, &port->link, true);
    port->is_bound = true;

    if (port->gets_multicast == is_isolated(p, port)) {
        port->gets_multicast = !port->gets_multicast;
        bridge_nft_multicast(&p->batch, &port->link, port->gets_multicast);
    }
}

/* A node on another network needs no table, and its kernel may have none for bridges. */
int ports_send(struct ports *p, struct err *reterr)
{
    struct port *port;
    if (!p->has_table && p->ports.size == 0)
        return bridge_nft_is_damaged(p->backend) ? bridge_nft_delete(p->backend, reterr) : 0;

    if (!p->has_table)
        bridge_nft_begin(&p->batch);
    for (size_t at = 0; (port = next_port(p, &at)) != NULL;)
        write_port(p, port);

    const int rv = nft_batch_waiting(&p->batch) == 0 ? 0 : backend_send(p->backend, &p->batch, reterr);
    p->has_table = rv == 0;
    return rv;
}

int ports_clear(struct ports *p, struct err *reterr)
{
    follow(p, NULL, 0);
    flows_stop(&p->flows); /* these pods still run */
    nft_batch_release(&p->batch);
    p->has_table = false;
    return bridge_nft_delete(p->backend, reterr);
}

bool ports_repair(struct ports *p)
{
    const bool is_damaged = bridge_nft_is_damaged(p->backend);
    if (is_damaged)
        p->has_table = false;
    return is_damaged;
}

/* --- new pods --- */

static const struct port *newest_port_of(const struct ports *p, const struct pod_port_owner *pod)
{
    const struct port *port, *found = NULL;
    for (size_t at = 0; (port = next_port(p, &at)) != NULL;)
        if (strcmp(port->link.owner.id, pod->id) == 0 && strcmp(port->link.owner.namespace, pod->namespace) == 0)
            found = port;
    return found;
}

/* In a namespace without policies, it is enough that no other pod's rules apply. */
static const char *address_problem(const struct policy_index *index, const struct pod_port_owner *owner,
                                   struct slice key, const struct object *pod)
{
    const struct ip *address = &owner->addresses[index->family];
    const bool needs_rules = policy_index_count(index, slice_str(owner->namespace)) > 0;
    if (needs_rules && pod == NULL)
        return "netproxy has not received the pod from the API yet";

    const enum policy_owner holder = policy_index_owner(index, address, key);
    if (holder == POLICY_OWNER_OTHER || (holder == POLICY_OWNER_NONE && needs_rules))
        return "netproxy has not received the pod's address in its status yet";
    return NULL;
}

const char *ports_problem(struct ports *p, struct slice key, const struct pod_port_owner *owner)
{
    const struct port *port = newest_port_of(p, owner);
    const struct object *pod = port != NULL ? port->pod : map_get(&p->pods, key);
    const char *problem = NULL;
    if (pod != NULL && !is_pod_of(pod, owner))
        pod = NULL;

    FOR_EACH_FAMILY(p, family)
    {
        const struct ip *address = &owner->addresses[family];
        if (problem == NULL && address->size > 0)
            problem = address_problem(p->indexes[family], owner, port != NULL ? slice_str(port->key) : key, pod);
        if (problem == NULL && address->size > 0 && port != NULL)
            problem = flows_clear(&p->flows, address);
    }
    return problem;
}

/* --- life cycle --- */

void ports_init(struct ports *p, struct env *env, struct backend *backend, void (*changed)(void *arg), void *arg)
{
    p->backend = backend;
    flows_init(&p->flows, env, changed, arg);
}

void ports_release(struct ports *p)
{
    MAP_RELEASE_WITH(&p->ports, port_free);
    MAP_RELEASE_WITH(&p->pods, object_unref);
    flows_stop(&p->flows);
    nft_batch_release(&p->batch);
}
