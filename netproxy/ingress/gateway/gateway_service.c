/* Gives a dedicated Gateway its own address: a Service of type LoadBalancer, whose endpoints are the nodes that run the
 * controller. Each port leads to a door of HAProxy. The door's number follows from the node port, which the API server
 * has made unique in the cluster, so all nodes agree without an allocator of their own. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "common/kube/ingress_names.h"
#include "netproxy/ingress/gateway/gateway_parts.h"

#define DOOR_FIRST 61000 /* above the kernel's ephemeral ports */
#define DOOR_COUNT 4500
#define NODE_PORT_FIRST 30000
#define ENDPOINTS_MAX 1000 /* the limit for an EndpointSlice */
#define NAME_PART_BYTES 40

static const char *name_of(struct gateway_work *w, const struct json *gateway)
{
    const struct slice own = json_string_at(gateway, "metadata.name");
    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(json_string_at(gateway, "metadata.uid"), hash);
    char *name = arena_printf(&w->model->arena, "gateway-%.*s-%.8s", (int)MIN(own.size, (size_t)NAME_PART_BYTES),
                              own.data, hash);
    for (char *dot = name; (dot = strchr(dot, '.')) != NULL;)
        *dot = '-';
    return name;
}

/* The garbage collector deletes it with its owner. */
static struct json *owned_object(struct gateway_work *w, const struct json *gateway, const char *name)
{
    struct json *object = json_new_object(w->d), *metadata = json_ensure_object(w->d, object, "metadata");
    struct json *owner = rule_element(w->d, metadata, "ownerReferences");
    json_set_str(w->d, metadata, "name", name);
    rule_text(w->d, metadata, "namespace", json_string_at(gateway, "metadata.namespace"));
    json_set_str(w->d, owner, "apiVersion", GATEWAY_GROUP "/v1");
    json_set_str(w->d, owner, "kind", "Gateway");
    rule_text(w->d, owner, "name", json_string_at(gateway, "metadata.name"));
    rule_text(w->d, owner, "uid", json_string_at(gateway, "metadata.uid"));
    return object;
}

/* The API server adds members, but no elements. */
static bool is_part_of(const struct json *wanted, const struct json *stored)
{
    const bool is_array = json_type(wanted) == JSON_ARRAY;
    struct json_iterator other = json_iterate(stored);
    if (!is_array && json_type(wanted) != JSON_OBJECT)
        return stored != NULL && json_equal(wanted, stored);
    for (struct json_iterator i = json_iterate(wanted); json_next(&i);)
        if (!is_part_of(i.value, !is_array ? json_get_slice(stored, i.key) : json_next(&other) ? other.value : NULL))
            return false;
    return !is_array || json_size(wanted) == json_size(stored);
}

static void want(struct gateway_work *w, bool is_service, const struct json *wanted, const struct json *stored)
{
    struct gateways *g = w->out;
    if (is_part_of(wanted, stored))
        return;
    g->writes = model_grown(g->writes, g->write_count, sizeof *g->writes);
    g->writes[g->write_count++] = (struct gateway_write){is_service, stored != NULL, wanted};
}

static const struct json *find_port(const struct json *ports, int64_t number)
{
    for (struct json_iterator i = json_iterate(ports); json_next(&i);)
        if (json_int_at(i.value, "port", 0) == number)
            return i.value;
    return NULL;
}

static void add_port(struct gateway_work *w, struct json *object, int64_t listener_port, int64_t number)
{
    if (find_port(json_get(object, "ports"), number) != NULL)
        return;
    struct json *port = rule_element(w->d, object, "ports");
    json_set_str(w->d, port, "name", arena_printf(&w->model->arena, "tcp-%d", (int)listener_port));
    json_set_int(w->d, port, "port", number);
}

/* The policy Local keeps the clients' addresses. */
static struct json *service_for(struct gateway_work *w, const struct listeners *of, const char *name)
{
    static const char *const copied[] = {"labels", "annotations"};
    struct json *service = owned_object(w, of->gateway, name), *spec = json_ensure_object(w->d, service, "spec");
    const struct slice gateway = json_string_at(of->gateway, "metadata.name");
    for (size_t i = 0; i < ARRAY_LEN(copied); i++) {
        const struct json *given = json_get(json_at(of->gateway, "spec.infrastructure"), copied[i]);
        if (json_type(given) == JSON_OBJECT)
            json_set(w->d, json_get(service, "metadata"), copied[i], json_copy(w->d, given));
    }
    if (gateway.size <= 63)
        rule_text(w->d, json_ensure_object(w->d, service, "metadata.labels"), GATEWAY_GROUP "/gateway-name", gateway);
    json_set_str(w->d, spec, "type", "LoadBalancer");
    json_set_str(w->d, spec, "externalTrafficPolicy", "Local");
    for (const struct listener *l = of->all; l < of->all + of->count; l++)
        if (l->refusal == NULL)
            add_port(w, spec, json_int_at(l->spec, "port", 0), json_int_at(l->spec, "port", 0));
    return service;
}

static void add_endpoints(struct gateway_work *w, struct json *slice, bool is_ipv6)
{
    struct json *endpoints = rule_list(w->d, slice, "endpoints");
    for (struct json_iterator node = json_iterate(w->in->nodes);
         json_next(&node) && json_size(endpoints) < ENDPOINTS_MAX;)
        for (struct json_iterator i = json_iterate(json_get(node.value, "addresses")); json_next(&i);) {
            struct ip ip;
            if (!ip_read(json_string(i.value), &ip) || (ip_family(&ip) == IP_V6) != is_ipv6)
                continue;
            struct json *endpoint = rule_element(w->d, slice, "endpoints");
            json_append(rule_list(w->d, endpoint, "addresses"), json_copy(w->d, i.value));
            rule_text(w->d, endpoint, "nodeName", json_string_at(node.value, "nodeName"));
            rule_flag(w->d, json_ensure_object(w->d, endpoint, "conditions"), "ready", true);
            break;
        }
}

static void want_slice(struct gateway_work *w, const struct listeners *of, const char *name, struct slice key,
                       const struct json *service)
{
    const bool is_ipv6 = slice_is(json_string(json_element(json_at(service, "spec.ipFamilies"), 0)), "IPv6");
    struct json *slice = owned_object(w, of->gateway, name),
                *labels = json_ensure_object(w->d, slice, "metadata.labels");
    const struct json *stored;
    json_set_str(w->d, labels, "kubernetes.io/service-name", name);
    json_set_str(w->d, labels, "endpointslice.kubernetes.io/managed-by", INGRESS_SLICE_MANAGER);
    json_set_str(w->d, slice, "addressType", is_ipv6 ? "IPv6" : "IPv4");
    for (const struct listener *l = of->all; l < of->all + of->count; l++)
        if (l->door != 0)
            add_port(w, slice, json_int_at(l->spec, "port", 0), l->door);
    add_endpoints(w, slice, is_ipv6);
    for (size_t at = 0; (stored = w->in->view.slice_next(w->in->view.arg, key, &at)) != NULL;)
        if (slice_is(json_string_at(stored, "metadata.name"), name))
            break;
    want(w, false, slice, stored);
}

static void assign_door(struct gateway_work *w, struct listener *l, const struct json *service)
{
    const int64_t node_port =
        json_int_at(find_port(json_at(service, "spec.ports"), json_int_at(l->spec, "port", 0)), "nodePort", 0);
    const unsigned door = DOOR_FIRST + (unsigned)(node_port + 7 * DOOR_COUNT - NODE_PORT_FIRST) % DOOR_COUNT;
    const struct slice key = slice_of(&door, sizeof door);
    const struct listener *holder = map_get(&w->doors, key);
    if (node_port <= 0)
        return;
    if (holder != NULL &&
        (holder->gateway != l->gateway || json_int_at(holder->spec, "port", 0) != json_int_at(l->spec, "port", 0)))
        return; /* only with a range of more than DOOR_COUNT node ports */
    map_put(&w->doors, key, l);
    l->door = door;
}

const struct json *gateway_dedicate(struct gateway_work *w, struct listeners *of)
{
    const char *name = name_of(w, of->gateway);
    const struct slice key = slice_str(
        arena_printf(&w->model->arena, "%.*s/%s", SLICE_ARGS(json_string_at(of->gateway, "metadata.namespace")), name));
    const struct json *stored = w->in->view.service(w->in->view.arg, key), *wanted = service_for(w, of, name);
    if (json_at(wanted, "spec.ports") == NULL)
        return NULL;
    want(w, true, wanted, stored);
    if (stored == NULL)
        return NULL;
    for (struct listener *l = of->all; l < of->all + of->count; l++)
        if (l->refusal == NULL)
            assign_door(w, l, stored);
    want_slice(w, of, name, key, stored);
    return json_at(stored, "status.loadBalancer.ingress");
}
