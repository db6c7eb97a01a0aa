/* NodePorts: the host ports that a pod asks for must be free on the node. */
#include "common/base.h"

#include "scheduler/cycle/framework.h"

#include <inttypes.h>

static bool anywhere(struct slice ip) { return ip.size == 0 || slice_is(ip, "0.0.0.0"); }

static bool collide(const struct host_port *a, const struct host_port *b)
{
    struct slice ip_a = slice_str(a->ip), ip_b = slice_str(b->ip);
    return a->port == b->port && strcmp(a->protocol, b->protocol) == 0 &&
           (anywhere(ip_a) || anywhere(ip_b) || slice_equal(ip_a, ip_b));
}

/* Who has it; NULL: it is free. */
static const struct placed_pod *taken(const struct host_port *wanted, const struct node_info *node)
{
    LIST_FOR_EACH(at, &node->pods) {
        const struct placed_pod *p = container_of(at, struct placed_pod, link);
        for (size_t i = 0; i < p->load->port_count && !p->lifted; i++)
            if (collide(wanted, &p->load->ports[i]))
                return p;
    }
    return NULL;
}

static enum pre_filter pre_filter(struct cycle *c, void **ret_state, const char **ret_why)
{
    (void)ret_state, (void)ret_why;
    return c->pod->port_count > 0 ? PRE_FILTER_LOOK : PRE_FILTER_SKIP;
}

static bool fits(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    for (size_t i = 0; i < c->pod->port_count; i++)
        if (taken(&c->pod->ports[i], node) != NULL)
            return false;
    return true;
}

static int64_t miss(struct cycle *c, void *state, const struct node_info *node, uint64_t *same)
{
    (void)state;
    int64_t sum = 0;
    for (size_t i = 0; i < c->pod->port_count; i++) {
        const struct placed_pod *p = taken(&c->pod->ports[i], node);
        sum += p != NULL ? MISS_ONE : 0;
        *same = *same * 31 + (p != NULL ? hash_bytes(slice_str(p->key)) : 0);
    }
    return sum;
}

static void explain(struct cycle *c, void *state, const struct node_info *node, struct refusal *ret)
{
    (void)state;
    for (size_t i = 0; i < c->pod->port_count; i++) {
        const struct host_port *port = &c->pod->ports[i];
        const struct placed_pod *p = taken(port, node);
        if (p != NULL)
            buf_printf(&ret->says, "%shost port %" PRId64 "/%s is taken by %s", ret->says.size > 0 ? ", " : "",
                       port->port, port->protocol, placed_pod_shown(p, c->pod));
    }
}

const struct plugin plugin_node_ports = {
    .name = "NodePorts",
    .pre_filter = pre_filter,
    .fits = fits,
    .reason = "node(s) didn't have free ports for the requested pod ports",
    .miss = miss,
    .explain = explain,
    .eviction_helps = true,
};
