/* Which addresses and node ports a Service holds: what it keeps when it changes, what it lacks and is given, and the
 * keys that stand for both in the store (kind.h). */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/network/service_networks.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/reserved_ports.h"

#include <stdio.h>

/* So many addresses at the start of a network, and ports, are left to those who ask for one (10.96.0.10 for DNS): a
 * sixteenth of them within these bounds, as in Kubernetes. */
#define ADDRESSES_ASKED_MIN 16u
#define ADDRESSES_ASKED_MAX 256u
#define PORTS_ASKED_MIN 16 /* of ports it is a thirty-second */
#define PORTS_ASKED_MAX 128
#define OUTSIDE_PORTS "provided port is not in the valid range. The range of valid ports is %d-%d"
#define ALLOCATED_PORT "provided port is already allocated"
#define RESERVED_PORT "provided port is reserved for %s"

static bool may_have_node_ports(const struct json *spec)
{
    return service_spec_is_type(spec, "NodePort") || service_spec_is_type(spec, "LoadBalancer");
}

/* The ports whose node ports the Service holds. An ExternalName Service may name some, to no effect. */
static struct json *holding_ports(const struct json *spec)
{
    return service_spec_is_type(spec, "ExternalName") ? NULL : json_get(spec, "ports");
}

static bool wants_node_ports(const struct json *spec)
{
    return service_spec_is_type(spec, "NodePort") ||
           (service_spec_is_type(spec, "LoadBalancer") && json_bool_at(spec, "allocateLoadBalancerNodePorts", true));
}

static bool wants_address(const struct json *spec)
{
    return !service_spec_is_type(spec, "ExternalName") && !service_spec_is_headless(spec);
}

bool service_needs_health_port(const struct json *spec)
{
    return service_spec_is_type(spec, "LoadBalancer") &&
           slice_is(json_string_at(spec, "externalTrafficPolicy"), "Local");
}

static bool port_is_in_range(const struct service_networks *n, int64_t port)
{
    return port >= n->ports.first && port <= n->ports.last;
}

/* clusterIP and the first of clusterIPs are one thing under two names. */
static void agree_on_address(struct json_doc *d, struct json *spec)
{
    struct slice one = json_string_at(spec, "clusterIP"),
                 first = json_string(json_element(json_get(spec, "clusterIPs"), 0));
    if (one.size > 0 && first.size == 0)
        service_spec_set_list(d, spec, "clusterIPs", one);
    else if (one.size == 0 && first.size > 0)
        json_set_string(d, spec, "clusterIP", first);
}

/* Kubernetes accepts the policy of an ExternalName Service, and hides it from every reader. */
static void drop_unused_policy(struct json *spec)
{
    const struct slice policy = json_string_at(spec, "internalTrafficPolicy");
    if (service_spec_is_type(spec, "ExternalName") && (slice_is(policy, "Cluster") || slice_is(policy, "Local")))
        (void)json_remove(spec, "internalTrafficPolicy"); /* it is there */
}

void prepare_service_create(struct json_doc *d, struct json *o)
{
    struct json *spec = json_ensure_object(d, o, "spec");
    agree_on_address(d, spec);
    drop_unused_policy(spec);
}

static bool node_port_is_used(const struct json *list, int64_t port)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        if (json_int_at(i.value, "nodePort", 0) == port)
            return true;
    }
    return false;
}

/* Node ports stay with the name they were given to, unless the request gives them to another port. TCP and UDP may
 * share one, so what is filled in here does not count as given. */
static void keep_node_ports(struct json_doc *d, struct json *spec, const struct json *was)
{
    const struct json *asked = json_share(d, json_get(spec, "ports"));
    struct json_iterator i = json_iterate(json_get(spec, "ports"));
    while (json_next(&i)) {
        int64_t old = json_int_at(json_find(json_get(was, "ports"), "name", json_string_at(i.value, "name")), "nodePort", 0);
        if (json_int_at(i.value, "nodePort", 0) == 0 && old != 0 && !node_port_is_used(asked, old))
            json_set_int(d, i.value, "nodePort", old);
    }
}

static bool same_node_ports(const struct json *a, const struct json *b)
{
    struct json_iterator i = json_iterate(json_get(a, "ports"));
    while (json_next(&i)) {
        int64_t port = json_int_at(i.value, "nodePort", 0);
        if (port != 0 && !node_port_is_used(json_get(b, "ports"), port))
            return false;
    }
    return true;
}

/* `field` goes with the type that needed it, unless the client says something new in it. */
static void drop_unchanged(struct json *spec, const struct json *was, const char *field)
{
    if (json_equal(json_get(spec, field), json_get(was, field)))
        (void)json_remove(spec, field); /* absent is as good */
}

static void drop_former(struct json *spec, const struct json *was)
{
    static const char *const inside[] = {"clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"};
    static const char *const balanced[] = {"allocateLoadBalancerNodePorts", "loadBalancerClass"};
    bool outside = service_spec_is_type(spec, "NodePort") || service_spec_is_type(spec, "LoadBalancer") ||
                   (service_spec_is_type(spec, "ClusterIP") && json_size(json_get(spec, "externalIPs")) > 0);
    for (size_t i = 0; service_spec_is_type(spec, "ExternalName") && !service_spec_is_type(was, "ExternalName") &&
                       i < ARRAY_LEN(inside);
         i++)
        drop_unchanged(spec, was, inside[i]);
    for (size_t i = 0; !service_spec_is_type(spec, "LoadBalancer") && service_spec_is_type(was, "LoadBalancer") &&
                       i < ARRAY_LEN(balanced);
         i++)
        drop_unchanged(spec, was, balanced[i]);
    if (service_needs_health_port(was) && !service_needs_health_port(spec))
        drop_unchanged(spec, was, "healthCheckNodePort");
    if (!outside)
        drop_unchanged(spec, was, "externalTrafficPolicy");
    struct json_iterator i = json_iterate(json_get(spec, "ports"));
    bool release = may_have_node_ports(was) && !may_have_node_ports(spec) && same_node_ports(spec, was);
    while (release && json_next(&i))
        (void)json_remove(i.value, "nodePort"); /* absent is as good */
}

/* Who says one name only means all addresses by it; who says none wants what there was. */
static void keep_addresses(struct json_doc *d, struct json *spec, const struct json *was)
{
    const struct slice address = json_string_at(was, "clusterIP"), now = json_string_at(spec, "clusterIP");
    const struct json *list = json_get(spec, "clusterIPs"), *before = json_get(was, "clusterIPs");
    const bool says_list = json_size(list) > 0 && !json_equal(list, before);
    if (address.size == 0 || says_list)
        return;
    if (now.size > 0 && !slice_equal(now, address)) {
        service_spec_set_list(d, spec, "clusterIPs", now);
        return;
    }
    json_set_string(d, spec, "clusterIP", address);
    if (before != NULL)
        json_set(d, spec, "clusterIPs", json_copy(d, before));
}

void prepare_service_update(struct json_doc *d, struct json *o, const struct json *old)
{
    struct json *spec = json_ensure_object(d, o, "spec");
    const struct json *was = json_get(old, "spec");
    keep_addresses(d, spec, was);
    agree_on_address(d, spec);
    if (wants_node_ports(spec) && wants_node_ports(was))
        keep_node_ports(d, spec, was);
    if (service_needs_health_port(spec) && service_needs_health_port(was) &&
        json_int_at(spec, "healthCheckNodePort", 0) == 0 && json_get(was, "healthCheckNodePort") != NULL)
        json_set(d, spec, "healthCheckNodePort", json_copy(d, json_get(was, "healthCheckNodePort")));
    drop_former(spec, was);
    drop_unused_policy(spec);
    if (service_spec_is_type(was, "LoadBalancer") && !service_spec_is_type(spec, "LoadBalancer"))
        json_set(d, json_ensure_object(d, o, "status"), "loadBalancer", json_new_object(d));
}

static void address_key(const struct service_network *n, const char *address, char key[CLAIM_KEY_MAX])
{
    (void)snprintf(key, CLAIM_KEY_MAX, "%s%s", n->range.prefix, address); /* both are short */
}

static void port_key(int64_t port, char key[CLAIM_KEY_MAX])
{
    (void)snprintf(key, CLAIM_KEY_MAX, "%s%d", PORT_KEYS, (int)port); /* fits */
}

static struct claim *claim_add(struct claims *out, const struct claim_range *range, const char *key)
{
    for (size_t i = 0; i < out->count; i++) {
        if (strcmp(out->list[i].key, key) == 0)
            return NULL; /* one node port for TCP and UDP */
    }
    if (out->count == CLAIMS_MAX)
        return NULL;
    struct claim *claim = &out->list[out->count++];
    *claim = (struct claim){.range = range, .state = CLAIM_GOOD};
    (void)snprintf(claim->key, sizeof claim->key, "%s", key); /* keys are short */
    return claim;
}

static struct claim *claim_port(const struct service_networks *n, struct claims *out, int64_t port, const char *field)
{
    char key[CLAIM_KEY_MAX];
    port_key(port, key);
    struct claim *claim = port == 0 ? NULL : claim_add(out, &n->port_keys, key);
    if (claim == NULL)
        return NULL;
    if (!port_is_in_range(n, port))
        claim->state = CLAIM_OUTSIDE;
    (void)snprintf(claim->field, sizeof claim->field, "%s", field); /* short by construction */
    (void)snprintf(claim->value, sizeof claim->value, "%d", (int)port);
    (void)snprintf(claim->taken, sizeof claim->taken, ALLOCATED_PORT);
    return claim;
}

/* One of a family that the cluster does not have, or no more, is nobody's. */
static void claim_address(const struct service_networks *n, const struct json *spec, size_t at, struct claims *out)
{
    const struct json *list = json_get(spec, "clusterIPs");
    const struct slice text = at == 0 ? json_string_at(spec, "clusterIP") : json_string(json_element(list, at));
    struct ip address;
    const bool valid = ip_read(text, &address);
    const struct service_network *network = valid ? service_network_of(n, ip_family(&address)) : &n->list[0];
    char key[CLAIM_KEY_MAX], shown[IP_TEXT_MAX];
    if (text.size == 0 || network == NULL || text.size >= sizeof shown)
        return;
    if (valid)
        ip_print(&address, shown);
    else
        (void)snprintf(shown, sizeof shown, "%.*s", SLICE_ARGS(text)); /* it fits */
    address_key(network, shown, key);
    struct claim *claim = claim_add(out, &network->range, key);
    if (claim == NULL)
        return;
    struct buf value = {0};
    if (list != NULL)
        json_print(list, &value);
    claim->state = !valid ? CLAIM_NO_VALUE : service_networks_have(n, &address) ? CLAIM_GOOD : CLAIM_OUTSIDE;
    (void)snprintf(claim->field, sizeof claim->field, "spec.clusterIPs");
    (void)snprintf(claim->value, sizeof claim->value, "%s", value.size == 0 ? "" : value.data); /* two addresses fit */
    (void)snprintf(claim->taken, sizeof claim->taken, "failed to allocate IP %s: provided IP is already allocated", shown);
    buf_release(&value);
}

void claim_service(const struct service_networks *n, const struct json *o, struct claims *out)
{
    const struct json *spec = json_get(o, "spec");
    int64_t health = json_int_at(spec, "healthCheckNodePort", 0);
    char field[64];
    for (size_t at = 0; at < IP_FAMILIES && wants_address(spec); at++)
        claim_address(n, spec, at, out);
    struct json_iterator i = json_iterate(holding_ports(spec));
    while (json_next(&i)) {
        (void)snprintf(field, sizeof field, "spec.ports[%zu].nodePort", i.position - 1);
        (void)claim_port(n, out, json_int_at(i.value, "nodePort", 0), field); /* NULL: has it already */
    }
    struct claim *claim = service_needs_health_port(spec) ? claim_port(n, out, health, "") : NULL;
    if (claim != NULL)
        (void)snprintf(claim->taken, sizeof claim->taken,
                       "failed to allocate requested HealthCheck NodePort %d: " ALLOCATED_PORT,
                       (int)health);
}

static bool is_taken(const struct allocator *a, const char *key) { return a->taken != NULL && a->taken(a, key); }

/* A free one among those from `low` up to `high`, from a random one on; false: all are taken. */
static bool pick_address(const struct service_network *n, const struct allocator *a, uint32_t low, uint32_t high,
                         char text[IP_TEXT_MAX])
{
    const uint32_t size = high - low, start = size == 0 ? 0 : (uint32_t)(a->seed % size);
    for (uint32_t i = 0; i < size; i++) {
        char key[CLAIM_KEY_MAX];
        service_network_address(n, low + (start + i) % size, text);
        address_key(n, text, key);
        if (!is_taken(a, key))
            return true;
    }
    return false;
}

/* The very first one is the Service `kubernetes`', of the network that has it. */
static bool free_address_in(const struct service_network *n, const struct allocator *a, char text[IP_TEXT_MAX])
{
    const uint32_t size = service_network_size(n),
                   share = MIN(MAX((size + 1) / 16, ADDRESSES_ASKED_MIN), ADDRESSES_ASKED_MAX),
                   asked = MIN(share, size);
    const uint32_t reserved = ip_order(&n->all.first, &a->networks->list[0].all.first) == 0 ? 1 : 0;
    return pick_address(n, a, asked, size, text) || pick_address(n, a, MIN(reserved, asked), asked, text);
}

static bool free_address(enum ip_family family, const struct allocator *a, char text[IP_TEXT_MAX])
{
    const struct service_network *n;
    for (size_t i = 0; (n = service_networks_at(a->networks, i)) != NULL; i++)
        if (!n->closed && ip_family(&n->all.first) == family && free_address_in(n, a, text))
            return true;
    return false;
}

static bool in_use_here(const struct json *spec, int64_t port)
{
    return node_port_is_used(json_get(spec, "ports"), port) || json_int_at(spec, "healthCheckNodePort", 0) == port;
}

/* A Service holds a node port for all protocols. Unlike a load balancer's port, it also covers 127.0.0.1 and the
 * address of the cluster DNS, which is local on every node. */
static const char *reservation(int64_t port)
{
    if (port == 53)
        return "the cluster DNS";
    if (port == 10241 || port == 10242) /* the health of the API load balancer and of the supervisor */
        return "keelson's components";
    return reserved_port_purpose(port, SLICE(""));
}

static int64_t pick_port(const struct allocator *a, const struct json *spec, int64_t low, int64_t high)
{
    if (high < low)
        return 0;

    int64_t size = high - low + 1, start = (int64_t)(a->seed % (uint64_t)size);
    for (int64_t i = 0; i < size; i++) {
        char key[CLAIM_KEY_MAX];
        int64_t port = low + (start + i) % size;
        port_key(port, key);
        if (reservation(port) == NULL && !in_use_here(spec, port) && !is_taken(a, key))
            return port;
    }
    return 0;
}

static int64_t first_dynamic_port(struct node_ports range)
{
    const int64_t size = range.last - range.first + 1;
    return range.first + MIN(MAX(size / 32, MIN(size, (int64_t)PORTS_ASKED_MIN)), (int64_t)PORTS_ASKED_MAX);
}

/* 0: the range is full. Its overlap with the default range comes first: a random port of a wide range could be one on
 * which the hosts' own programs listen. */
static int64_t free_port(const struct allocator *a, const struct json *spec)
{
    const struct node_ports range = a->networks->ports;
    const int64_t dynamic = first_dynamic_port(range);
    struct node_ports usual;
    const bool is_valid = node_ports_read(SLICE(NODE_PORTS_DEFAULT), &usual);
    ASSERT(is_valid);

    int64_t port = pick_port(a, spec, MAX(dynamic, first_dynamic_port(usual)), MIN(range.last, usual.last));
    if (port == 0)
        port = pick_port(a, spec, dynamic, range.last);
    return port != 0 ? port : pick_port(a, spec, range.first, dynamic - 1);
}

/* What was there before may be of a network that the cluster had then. */
static void check_asked(const struct allocator *a, const struct json *spec, const struct json *was,
                        const struct json *asked, struct check *c)
{
    const struct slice text = json_string(asked);
    struct ip address;
    struct json_iterator i = json_iterate(json_get(was, "clusterIPs"));
    while (json_next(&i))
        if (json_equal(i.value, asked))
            return;
    const char *why = "the provided network does not match the current range";
    if (ip_read(text, &address) && service_networks_offer(a->networks, &address)) {
        char shown[IP_TEXT_MAX], key[CLAIM_KEY_MAX];
        ip_print(&address, shown);
        address_key(&a->networks->list[0], shown, key);
        why = is_taken(a, key) ? "provided IP is already allocated" : NULL;
    }
    if (why != NULL)
        check_fail_at(c, "spec.clusterIPs", CHECK_INVALID, json_get(spec, "clusterIPs"), "failed to allocate IP %.*s: %s",
                      SLICE_ARGS(text), why);
}

/* One of each of its families. */
static int give_addresses(struct json_doc *d, struct json *spec, const struct json *was, const struct allocator *a,
                          struct check *c, struct err *reterr)
{
    struct json_iterator i = json_iterate(json_get(spec, "ipFamilies"));
    char text[IP_TEXT_MAX];
    while (wants_address(spec) && json_next(&i)) {
        const enum ip_family family = slice_is(json_string(i.value), "IPv6") ? IP_V6 : IP_V4;
        const struct service_network *n = service_network_of(a->networks, family);
        const struct json *asked = json_element(json_get(spec, "clusterIPs"), i.position - 1);
        if (n == NULL)
            continue; /* the cluster had one when the Service was made */
        if (asked != NULL) {
            check_asked(a, spec, was, asked, c);
            continue;
        }
        if (!free_address(family, a, text))
            return err_set(reterr, ERR_INTERNAL, "failed to allocate a serviceIP: range is full");
        if (json_get(spec, "clusterIPs") == NULL)
            json_set(d, spec, "clusterIPs", json_new_array(d));
        json_append(json_get(spec, "clusterIPs"), json_new_str(d, text));
        if (i.position == 1)
            json_set_str(d, spec, "clusterIP", text);
    }
    return 0;
}

/* What another port of a new Service with the same number has: TCP and UDP of one number get one node port. */
static int64_t twin_node_port(const struct json *spec, int64_t number)
{
    struct json_iterator i = json_iterate(json_get(spec, "ports"));
    while (json_next(&i)) {
        if (json_int_at(i.value, "port", 0) == number && json_int_at(i.value, "nodePort", 0) != 0)
            return json_int_at(i.value, "nodePort", 0);
    }
    return 0;
}

/* One node port cannot lead to two ports of one protocol. */
static bool serves_protocol(const struct json *spec, int64_t node_port, struct slice protocol)
{
    for (struct json_iterator i = json_iterate(json_get(spec, "ports")); json_next(&i);)
        if (json_int_at(i.value, "nodePort", 0) == node_port && slice_equal(json_string_at(i.value, "protocol"), protocol))
            return true;
    return false;
}

static void check_new_port(const struct service_networks *n, const struct json *port, const struct json *was,
                           struct check *c)
{
    const struct json *asked = json_get(port, "nodePort");
    const int64_t number = json_int_at(port, "nodePort", 0);
    if (!port_is_in_range(n, number))
        check_fail_at(c, "nodePort", CHECK_INVALID, asked, OUTSIDE_PORTS, (int)n->ports.first, (int)n->ports.last);
    else if (reservation(number) != NULL)
        check_fail_at(c, "nodePort", CHECK_INVALID, asked, RESERVED_PORT, reservation(number));
    else if (number == json_int_at(was, "healthCheckNodePort", 0))
        check_fail_at(c, "nodePort", CHECK_INVALID, asked, ALLOCATED_PORT);
}

static int give_node_ports(struct json_doc *d, struct json *spec, const struct json *was, const struct allocator *a,
                           struct check *c, struct err *reterr)
{
    struct json_iterator i = json_iterate(holding_ports(spec));
    while (json_next(&i)) {
        int64_t asked = json_int_at(i.value, "nodePort", 0), given = 0;
        if (asked != 0 && !node_port_is_used(holding_ports(was), asked)) {
            size_t mark = check_enter(c, "spec.ports");
            (void)check_enter_index(c, i.position - 1); /* left with `mark` */
            check_new_port(a->networks, i.value, was, c);
            check_leave(c, mark);
        }
        if (asked != 0 || !wants_node_ports(spec))
            continue;
        if (was == NULL)
            given = twin_node_port(spec, json_int_at(i.value, "port", 0));
        if (given == 0 || serves_protocol(spec, given, json_string_at(i.value, "protocol")))
            given = free_port(a, spec);
        if (given == 0)
            return err_set(reterr, ERR_INTERNAL, "failed to allocate a nodePort: range is full");
        json_set_int(d, i.value, "nodePort", given);
    }
    return 0;
}

static int give_health_port(struct json_doc *d, struct json *spec, const struct json *was, const struct allocator *a,
                            struct err *reterr)
{
    int64_t asked = json_int_at(spec, "healthCheckNodePort", 0);
    if (!service_needs_health_port(spec) || (was != NULL && service_needs_health_port(was)))
        return 0;
    if (asked != 0 && !port_is_in_range(a->networks, asked))
        return err_set(reterr, ERR_INTERNAL,
                       "failed to allocate requested HealthCheck NodePort %d: " OUTSIDE_PORTS,
                       (int)asked, (int)a->networks->ports.first, (int)a->networks->ports.last);
    if (reservation(asked) != NULL)
        return err_set(reterr, ERR_INTERNAL, "failed to allocate requested HealthCheck NodePort %d: " RESERVED_PORT,
                       (int)asked, reservation(asked));
    if (asked != 0 && node_port_is_used(json_get(spec, "ports"), asked))
        return err_set(reterr, ERR_INTERNAL, "failed to allocate requested HealthCheck NodePort %d: " ALLOCATED_PORT,
                       (int)asked);
    if (asked == 0 && (asked = free_port(a, spec)) == 0)
        return err_set(reterr, ERR_INTERNAL, "failed to allocate a HealthCheck NodePort 0: range is full");
    json_set_int(d, spec, "healthCheckNodePort", asked);
    return 0;
}

int allocate_service(struct json_doc *d, struct json *o, const struct json *old, const struct allocator *a,
                     struct check *c, struct err *reterr)
{
    struct json *spec = json_ensure_object(d, o, "spec");
    const struct json *was = json_get(old, "spec");
    agree_on_address(d, spec); /* admission may have changed one of the two */
    settle_service_families(d, spec, was, a->networks, c);
    if (c->count > 0)
        return 0;
    int code = give_addresses(d, spec, was, a, c, reterr);
    if (code == 0)
        code = give_node_ports(d, spec, was, a, c, reterr);
    return code == 0 ? give_health_port(d, spec, was, a, reterr) : code;
}
