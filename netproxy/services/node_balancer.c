/* The ports of LoadBalancer Services on this node's addresses; see node_balancer.h. */
#include "common/base.h"
#include "netproxy/services/node_balancer.h"

#include "common/kube/client/share.h"
#include "common/kube/condition.h"
#include "common/kube/network_parts.h"
#include "common/mem.h"
#include "common/uv/uv_host_probe.h"

#define PROBE_MS 2000 /* the longest that a program which starts after the Service lacks its port */

/* The granted ports of one Service. */
struct probes {
    size_t count;
    struct probe {
        uint16_t port;
        enum rule_protocol protocol;
        bool in_use;
    } list[];
};

static bool is_in_use(const struct node_balancer *b, const struct probe *p)
{
    for (size_t i = 0; i < b->served.address_count && p->protocol != RULE_SCTP; i++)
        if (port_is_in_use(&b->served.addresses[i], p->protocol == RULE_UDP, p->port))
            return true;
    return false;
}

/* A time slice at a time. A Service that changes meanwhile is probed by node_balancer_put. */
static void probe_again(struct timer *t)
{
    struct node_balancer *b = container_of(t, struct node_balancer, probe);
    struct share share = share_begin(b->env);
    const struct map_entry *e;
    bool changed = false;
    for (size_t at = b->next_service; !changed && (e = map_next(&b->services, &at)) != NULL; b->next_service = at) {
        const struct probes *all = e->value;
        for (; !changed && b->next_probe < all->count; b->next_probe++) {
            if (share_is_over(&share)) {
                loop_timer_start(&b->env->loop, t, 0);
                return;
            }
            changed = is_in_use(b, &all->list[b->next_probe]) != all->list[b->next_probe].in_use;
        }
        b->next_probe = 0;
    }
    b->next_service = 0;
    if (b->services.size > 0)
        loop_timer_start(&b->env->loop, t, PROBE_MS);
    if (changed)
        b->changed(b->arg);
}

void node_balancer_init(struct node_balancer *b) { timer_init(&b->probe, probe_again); }

bool node_balancer_set_node(struct node_balancer *b, const struct json *node)
{
    struct ip addresses[MODEL_NODE_ADDRESSES_MAX] = {{0}};
    size_t count = 0;
    const bool excluded = json_get(json_at(node, "metadata.labels"), NODE_BALANCER_EXCLUDED) != NULL;
    struct json_iterator i = json_iterate(json_at(node, "status.addresses"));
    while (!excluded && count < ARRAY_LEN(addresses) && json_next(&i))
        if (slice_has_suffix(json_string_at(i.value, "type"), SLICE("IP")))
            count += ip_read(json_string_at(i.value, "address"), &addresses[count]);
    const bool changed =
        count != b->served.address_count || memcmp(addresses, b->served.addresses, count * sizeof addresses[0]) != 0;
    memcpy(b->served.addresses, addresses, sizeof addresses);
    b->served.address_count = count;
    return changed;
}

/* Only the status counts: a port that is new in the spec has not been checked yet. */
static const struct json *granted_ports(const struct json *service)
{
    const struct json *first = json_element(json_at(service, "status.loadBalancer.ingress"), 0);
    const bool is_ours = condition_find(json_get(service, "status"), NODE_BALANCER_CONDITION) != NULL &&
                         slice_is(json_string_at(first, "ipMode"), "Proxy") &&
                         slice_is(json_string_at(service, "spec.type"), "LoadBalancer");
    return is_ours ? json_get(first, "ports") : NULL;
}

uint16_t node_balancer_put(struct node_balancer *b, struct slice key, const struct json *service)
{
    const struct json *ports = granted_ports(service);
    uint16_t taken = 0;
    map_release(&b->served.ports);
    mem_free(map_remove(&b->services, key));
    if (json_size(ports) == 0)
        return 0;
    struct probes *all = mem_zalloc(sizeof *all + json_size(ports) * sizeof all->list[0]);
    for (struct json_iterator i = json_iterate(ports); json_next(&i);) {
        struct probe *p = &all->list[all->count];
        if (json_get(i.value, "error") != NULL || !model_read_port(i.value, &p->port, &p->protocol))
            continue;
        all->count++;
        p->in_use = is_in_use(b, p);
        if (p->in_use)
            taken = p->port;
        else
            model_node_ports_add(&b->served, p->port, p->protocol);
    }
    map_put(&b->services, key, all);
    if (!timer_armed(&b->probe))
        loop_timer_start(&b->env->loop, &b->probe, PROBE_MS);
    return taken;
}

void node_balancer_release(struct node_balancer *b)
{
    loop_timer_stop(&b->env->loop, &b->probe);
    map_release(&b->served.ports);
    MAP_RELEASE_WITH(&b->services, mem_free);
}
