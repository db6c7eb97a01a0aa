/* Lists the pods' host ports; see host_ports.h. */
#include "common/base.h"

#include "common/mem.h"
#include "controllers/network/host_ports.h"
#include "controllers/network/node_addresses.h"

bool host_ports_may_exist(const struct object *pod) { return object_mentions(pod, "\"hostPort\""); }

bool host_ports_matter(const struct object *old, const struct object *new)
{
    return old->ended != new->ended || old->labels_hash != new->labels_hash || !slice_equal(old->node, new->node) ||
           strcmp(old->uid, new->uid) != 0;
}

struct collection {
    struct plan *plan;
    struct map *ports;
};

static bool is_loopback(struct slice address)
{
    return slice_has_prefix(address, SLICE("127.")) || slice_is(address, "::1");
}

static void take_container(const struct collection *c, const struct object *pod, const struct json *container)
{
    for (struct json_iterator i = json_iterate(json_get(container, "ports")); json_next(&i);) {
        if (json_int_at(i.value, "hostPort", 0) <= 0 || is_loopback(json_string_at(i.value, "hostIP")))
            continue;
        struct host_port *port = arena_alloc(&c->plan->arena, sizeof *port);
        port->pod = pod;
        port->next = map_put(c->ports, port_text(&c->plan->arena, i.value, "hostPort"), port);
    }
}

/* A pod in the host's network has no rule for its port. It is a program of the host, which netproxy finds. */
static void take_pod(void *arg, struct object *pod)
{
    if (pod->node.size == 0 || pod->ended || !host_ports_may_exist(pod) || object_mentions(pod, "\"hostNetwork\":true"))
        return;

    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *spec = json_get(object_tree(pod, d), "spec");
    for (struct json_iterator i = json_iterate(json_get(spec, "containers")); json_next(&i);)
        take_container(arg, pod, i.value);
    for (struct json_iterator i = json_iterate(json_get(spec, "initContainers")); json_next(&i);)
        if (slice_is(json_string_at(i.value, "restartPolicy"), "Always"))
            take_container(arg, pod, i.value);
}

void host_ports_collect(const struct view *v, struct plan *plan, struct map *ret)
{
    view_each(v, "pods", take_pod, &(struct collection){plan, ret});
}

static bool is_selected(const struct object *pod, const struct json *service)
{
    const struct json *selector = json_at(service, "spec.selector");
    bool is = json_size(selector) > 0 && slice_equal(pod->namespace, json_string_at(service, "metadata.namespace"));
    for (struct json_iterator i = json_iterate(selector); is && json_next(&i);) {
        const struct slice label = object_label(pod, i.key);
        is = label.data != NULL && slice_equal(label, json_string(i.value));
    }
    return is;
}

const struct host_port *host_port_rival(const struct host_port *port, const struct json *service)
{
    while (port != NULL && is_selected(port->pod, service))
        port = port->next;
    return port;
}
