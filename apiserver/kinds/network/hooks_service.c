/* Rules of Services: what is filled in and what is refused. Which families they have: hooks_service_families.c. Which
 * addresses and node ports they hold: hooks_service_ranges.c. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/shared/types.h"
#include "common/ip.h"
#include "common/kube/service_limits.h"


#define SERVICE_PORTS_MAX 100
#define AFFINITY_SECONDS 10800
#define AFFINITY_SECONDS_MAX 86400

bool service_spec_is_type(const struct json *spec, const char *type)
{
    return slice_is(json_string_at(spec, "type"), type);
}

bool service_spec_is_headless(const struct json *spec) { return slice_is(json_string_at(spec, "clusterIP"), "None"); }

void check_endpoint_ip(struct check *c, const struct json *v)
{
    static const struct {
        const char *networks[IP_FAMILIES], *text;
    } ranges[] = {{{"0.0.0.0/32", "::/128"}, "unspecified (0.0.0.0 or ::)"},
                  {{"127.0.0.0/8", "::1/128"}, "in the loopback range (127.0.0.0/8, ::1/128)"},
                  {{"169.254.0.0/16", "fe80::/10"}, "in the link-local range (169.254.0.0/16, fe80::/10)"},
                  {{"224.0.0.0/24", "ff02::/16"}, "in the link-local multicast range (224.0.0.0/24, ff02::/10)"}};
    struct ip address;
    struct ip_range range;
    if (!ip_read_any(json_string(v), &address)) {
        check_ip(c, v);
        return;
    }
    if (ip_is_mapped(&address))
        check_ip(c, v);
    if (ip_is_mapped(&address))
        address = (struct ip){4, {address.bytes[12], address.bytes[13], address.bytes[14], address.bytes[15]}};
    const uint8_t first = address.bytes[0]; /* spares most addresses of a large slice the parsing of the table */
    if (first != 0 && first != 127 && first != 169 && first != 224 && first < 0xfe)
        return;
    for (size_t i = 0; i < ARRAY_LEN(ranges); i++)
        if (ip_network_read(slice_str(ranges[i].networks[ip_family(&address)]), &range) && ip_range_has(&range, &address))
            check_fail(c, CHECK_INVALID, v, "may not be %s", ranges[i].text);
}

void check_affinity_timeout(struct check *c, const struct json *v)
{
    int64_t seconds = json_int_or(v, 0);
    if (seconds <= 0 || seconds > AFFINITY_SECONDS_MAX)
        check_fail(c, CHECK_INVALID, v, "must be greater than 0 and less than or equal to %d", AFFINITY_SECONDS_MAX);
}

static void set_missing(struct json_doc *d, struct json *v, const char *key, const char *value)
{
    if (json_string_at(v, key).size == 0)
        json_set_str(d, v, key, value);
}

void service_spec_set_list(struct json_doc *d, struct json *v, const char *key, struct slice value)
{
    struct json *list = json_new_array(d);
    json_append(list, json_new_string(d, value));
    json_set(d, v, key, list);
}

static void fill_ports(struct json_doc *d, struct json *v)
{
    struct json_iterator i = json_iterate(json_get(v, "ports"));
    while (json_next(&i)) {
        const struct json *target = json_get(i.value, "targetPort"), *port = json_get(i.value, "port");
        bool unset = target == NULL || (json_type(target) == JSON_STRING && json_string(target).size == 0) ||
                     (json_type(target) == JSON_NUMBER && json_int_or(target, 0) == 0);
        if (unset && port != NULL)
            json_set(d, i.value, "targetPort", json_copy(d, port));
    }
}

void fill_service_spec(struct json_doc *d, struct json *v)
{
    bool outside = service_spec_is_type(v, "NodePort") || service_spec_is_type(v, "LoadBalancer") ||
                   json_size(json_get(v, "externalIPs")) > 0;
    fill_ports(d, v);
    if (!slice_is(json_string_at(v, "sessionAffinity"), "ClientIP"))
        (void)json_remove(v, "sessionAffinityConfig"); /* absent is as good */
    else if (json_at(v, "sessionAffinityConfig.clientIP.timeoutSeconds") == NULL)
        json_set_int(d, json_ensure_object(d, v, "sessionAffinityConfig.clientIP"), "timeoutSeconds", AFFINITY_SECONDS);
    if (service_spec_is_type(v, "ExternalName"))
        return;
    if (json_get(v, "internalTrafficPolicy") == NULL) /* "" is refused: Go has a pointer there */
        json_set_str(d, v, "internalTrafficPolicy", "Cluster");
    if (outside)
        set_missing(d, v, "externalTrafficPolicy", "Cluster");
    if (service_spec_is_type(v, "LoadBalancer") && json_get(v, "allocateLoadBalancerNodePorts") == NULL)
        json_set_bool(d, v, "allocateLoadBalancerNodePorts", true);
}

static void check_node_port(struct check *c, const struct json *spec, const struct json *port)
{
    if (json_int_at(port, "nodePort", 0) != 0 && service_spec_is_type(spec, "ClusterIP"))
        check_fail_at(c, "nodePort", CHECK_FORBIDDEN, NULL, "may not be used when `type` is 'ClusterIP'");
}

static void check_target(struct check *c, const struct json *target)
{
    size_t mark = check_enter(c, "targetPort");
    struct err why;
    if (json_type(target) == JSON_NUMBER)
        check_port(c, target);
    else if (json_type(target) == JSON_STRING && name_check_port(json_string(target), &why) != 0)
        check_fail(c, CHECK_INVALID, target, "%s", why.message);
    check_leave(c, mark);
}

/* A port against those before it. */
static void check_port_twins(struct check *c, const struct json *ports, const struct json *port, size_t index)
{
    for (size_t k = 0; k < index; k++) {
        const struct json *other = json_element(ports, k), *name = json_get(port, "name");
        bool same_protocol = slice_equal(json_string_at(port, "protocol"), json_string_at(other, "protocol"));
        int64_t node = json_int_at(port, "nodePort", 0);
        if (json_string(name).size > 0 && slice_equal(json_string(name), json_string_at(other, "name")))
            check_fail_at(c, "name", CHECK_DUPLICATE, name, "%s", "");
        if (same_protocol && json_int_at(port, "port", 0) == json_int_at(other, "port", 0))
            check_fail(c, CHECK_DUPLICATE, port, "%s", "");
        if (same_protocol && node != 0 && node == json_int_at(other, "nodePort", 0))
            check_fail_at(c, "nodePort", CHECK_DUPLICATE, json_get(port, "nodePort"), "%s", "");
    }
}

static void check_ports(struct check *c, const struct json *spec)
{
    const struct json *ports = json_get(spec, "ports");
    size_t n = json_size(ports), mark = check_enter(c, "ports");
    if (n == 0 && !service_spec_is_headless(spec) && !service_spec_is_type(spec, "ExternalName"))
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    if (n > SERVICE_PORTS_MAX)
        check_fail(c, CHECK_TOO_MANY, NULL, "must have at most %d items", SERVICE_PORTS_MAX);
    for (size_t i = 0; i < n && n <= SERVICE_PORTS_MAX; i++) {
        const struct json *port = json_element(ports, i);
        size_t item = check_enter_index(c, i);
        if (n > 1 && json_string_at(port, "name").size == 0)
            check_fail_at(c, "name", CHECK_REQUIRED, NULL, "%s", "");
        check_target(c, json_get(port, "targetPort"));
        check_node_port(c, spec, port);
        check_port_twins(c, ports, port, i);
        check_leave(c, item);
    }
    check_leave(c, mark);
}

/* Addresses and families of one list match those of the other. */
static void check_address(struct check *c, const struct json *spec, size_t i)
{
    const struct json *list = json_get(spec, "clusterIPs"), *one = json_element(list, i);
    const struct slice text = json_string(one), family = json_string(json_element(json_get(spec, "ipFamilies"), i));
    struct ip address;
    if (i == 0 && slice_is(text, "None")) {
        if (!service_spec_is_type(spec, "ClusterIP"))
            check_fail(c, CHECK_INVALID, one, "may not be set to 'None' for %.*s services",
                       SLICE_ARGS(json_string_at(spec, "type")));
    } else if (!ip_read(text, &address)) {
        check_fail(c, CHECK_INVALID, one,
                   ip_read_any(text, &address) ? "must not be an IPv4-mapped IPv6 address"
                                               : "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)");
    } else if (family.size > 0 && !slice_is(family, ip_family_name(ip_family(&address)))) {
        check_fail(c, CHECK_INVALID, one, "expected an %.*s value as indicated by `ipFamilies[%zu]`", SLICE_ARGS(family), i);
    }
}

static bool are_of_one_family(const struct json *addresses)
{
    struct ip a, b;
    return ip_read(json_string(json_element(addresses, 0)), &a) && ip_read(json_string(json_element(addresses, 1)), &b) &&
           a.size == b.size;
}

static void check_addresses(struct check *c, const struct json *spec)
{
    const struct json *list = json_get(spec, "clusterIPs");
    if (json_size(list) > 0 && !slice_equal(json_string_at(spec, "clusterIP"), json_string(json_element(list, 0))))
        check_fail_at(c, "clusterIPs", CHECK_INVALID, list, "first value must match `clusterIP`");
    if (json_size(list) > 1 && service_spec_is_headless(spec)) {
        check_fail_at(c, "clusterIPs", CHECK_INVALID, list, "'None' must be the first and only value");
        return;
    }
    for (size_t i = 0; i < json_size(list) && i < IP_FAMILIES; i++) {
        const size_t mark = check_enter(c, "clusterIPs");
        (void)check_enter_index(c, i); /* left with `mark` */
        check_address(c, spec, i);
        check_leave(c, mark);
    }
    if (json_size(list) > IP_FAMILIES)
        check_fail_at(c, "clusterIPs", CHECK_INVALID, list, "may only hold up to %d values", IP_FAMILIES);
    else if (are_of_one_family(list))
        check_fail_at(c, "clusterIPs", CHECK_INVALID, list, "may specify no more than one IP for each IP family");
}

/* Whether the cluster has them: hooks_service_families.c. */
static void check_families(struct check *c, const struct json *spec)
{
    static const char *const known[] = {"IPv4", "IPv6", NULL};
    const struct json *list = json_get(spec, "ipFamilies");
    const size_t mark = check_enter(c, "ipFamilies");
    for (size_t i = 0; i < json_size(list) && i <= IP_FAMILIES; i++) {
        const struct json *family = json_element(list, i);
        const size_t item = check_enter_index(c, i);
        if (!slice_is(json_string(family), known[0]) && !slice_is(json_string(family), known[1]))
            check_fail_one_of(c, family, known);
        else if ((i > 0 && json_equal(family, json_element(list, 0))) || (i > 1 && json_equal(family, json_element(list, 1))))
            check_fail(c, CHECK_DUPLICATE, family, "%s", "");
        check_leave(c, item);
    }
    check_leave(c, mark);
}

/* A name for something outside has nothing inside. */
static void check_external_name(struct check *c, const struct json *spec)
{
    static const char *const none[] = {"clusterIPs", "ipFamilies"};
    const struct json *name = json_get(spec, "externalName");
    struct err why;
    struct slice bare = json_string(name);
    if (bare.size > 0 && bare.data[bare.size - 1] == '.')
        bare.size--; /* the name is whole */
    if (bare.size == 0)
        check_fail_at(c, "externalName", CHECK_REQUIRED, NULL, "%s", "");
    else if (name_check_subdomain(bare, &why) != 0)
        check_fail_text_at(c, "externalName", CHECK_INVALID, bare, "%s", why.message);
    for (size_t i = 0; i < ARRAY_LEN(none); i++) {
        size_t mark = check_enter(c, none[i]);
        (void)check_enter_index(c, 0); /* left with `mark` */
        if (json_size(json_get(spec, none[i])) > 0)
            check_fail(c, CHECK_FORBIDDEN, NULL, "may not be set when `type` is 'ExternalName'");
        check_leave(c, mark);
    }
    if (json_string_at(spec, "ipFamilyPolicy").size > 0)
        check_fail_at(c, "ipFamilyPolicy", CHECK_FORBIDDEN, NULL, "may not be set when `type` is 'ExternalName'");
}

/* What only services that are reached from outside have. */
static void check_outside(struct check *c, const struct json *spec)
{
    static const char *const balanced[] = {"allocateLoadBalancerNodePorts", "loadBalancerClass"};
    const struct json *policy = json_get(spec, "externalTrafficPolicy"),
                      *health = json_get(spec, "healthCheckNodePort");
    bool balancer = service_spec_is_type(spec, "LoadBalancer");
    bool outside = balancer || service_spec_is_type(spec, "NodePort") ||
                   (service_spec_is_type(spec, "ClusterIP") && json_size(json_get(spec, "externalIPs")) > 0);
    if (!outside)
        check_supersede(c, "externalTrafficPolicy");
    if (!outside && json_string(policy).size > 0)
        check_fail_at(c, "externalTrafficPolicy", CHECK_INVALID, policy,
                      "may only be set for externally-accessible services");
    if (json_int_or(health, 0) != 0 && !(balancer && slice_is(json_string(policy), "Local")))
        check_fail_at(c, "healthCheckNodePort", CHECK_INVALID, health,
                      "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'");
    if (!balancer && json_size(json_get(spec, "loadBalancerSourceRanges")) > 0)
        check_fail_at(c, "LoadBalancerSourceRanges", CHECK_FORBIDDEN, NULL, "may only be used when `type` is 'LoadBalancer'");
    for (size_t i = 0; i < ARRAY_LEN(balanced); i++)
        if (!balancer && json_get(spec, balanced[i]) != NULL)
            check_forbid(c, balanced[i], "may only be used when `type` is 'LoadBalancer'");
}

static void check_rule_count(struct check *c, const struct json *spec, const char *field, size_t most)
{
    if (json_size(json_get(spec, field)) > most)
        check_fail_at(c, field, CHECK_TOO_MANY, NULL, "must have at most %zu items with this number of ports", most);
}

void check_service_spec(struct check *c, const struct json *v)
{
    check_ports(c, v);
    check_rule_count(c, v, "externalIPs", service_addresses_max(json_size(json_get(v, "ports"))));
    check_rule_count(c, v, "loadBalancerSourceRanges", service_ranges_max(json_size(json_get(v, "ports"))));
    if (service_spec_is_type(v, "ExternalName")) {
        check_external_name(c, v);
    } else {
        check_addresses(c, v);
        check_families(c, v);
    }
    check_outside(c, v);
}

/* What both lists have stays. */
static void check_stays(struct check *c, const struct json *spec, const struct json *was, const char *field)
{
    const struct json *now = json_get(spec, field), *then = json_get(was, field);
    for (size_t i = 0; i < MIN(json_size(now), json_size(then)); i++) {
        if (json_equal(json_element(now, i), json_element(then, i)))
            continue;
        const size_t mark = check_enter(c, "spec");
        (void)check_enter(c, field); /* both left with `mark` */
        (void)check_enter_index(c, i);
        check_fail(c, CHECK_INVALID, now, "may not change once set");
        check_leave(c, mark);
    }
}

void check_service_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *spec = json_get(object, "spec"), *was = json_get(old, "spec");
    const struct json *health = json_get(spec, "healthCheckNodePort");
    if (service_spec_is_type(spec, "ExternalName") || service_spec_is_type(was, "ExternalName"))
        return;
    check_stays(c, spec, was, "clusterIPs");
    if (!service_spec_is_headless(spec) && !service_spec_is_headless(was)) /* without addresses families may change */
        check_stays(c, spec, was, "ipFamilies");
    if (service_needs_health_port(spec) && service_needs_health_port(was) &&
        json_int_at(was, "healthCheckNodePort", 0) != json_int_or(health, 0))
        check_fail_at(c, "spec.healthCheckNodePort", CHECK_INVALID, health, "field is immutable");
    if (service_spec_is_type(spec, "LoadBalancer") && service_spec_is_type(was, "LoadBalancer") &&
        !json_equal(json_get(spec, "loadBalancerClass"), json_get(was, "loadBalancerClass")))
        check_fail_at(c, "spec.loadBalancerClass", CHECK_INVALID, json_get(spec, "loadBalancerClass"),
                      "may not change once set");
}

/* --- annotations and status --- */

#define TOPOLOGY_MODE "service.kubernetes.io/topology-mode"
#define TOPOLOGY_HINTS "service.kubernetes.io/topology-aware-hints"
#define SOURCE_RANGES "service.beta.kubernetes.io/load-balancer-source-ranges"

void check_service_annotations(struct check *c, const struct json *v)
{
    const struct json *all = json_at(v, "metadata.annotations"), *spec = json_get(v, "spec");
    const struct json *mode = json_get(all, TOPOLOGY_MODE), *hints = json_get(all, TOPOLOGY_HINTS), *ranges = json_get(all, SOURCE_RANGES);
    if (mode != NULL && hints != NULL && !json_equal(mode, hints))
        check_fail_at(c, "metadata.annotations[" TOPOLOGY_MODE "]", CHECK_INVALID, mode,
                      "must match annotations[" TOPOLOGY_HINTS "] when both are specified");
    if (ranges == NULL || json_size(json_get(spec, "loadBalancerSourceRanges")) > 0)
        return;
    const size_t mark = check_enter(c, "metadata.annotations[" SOURCE_RANGES "]");
    struct json_doc *d = json_doc_new();
    if (!service_spec_is_type(spec, "LoadBalancer"))
        check_fail(c, CHECK_FORBIDDEN, NULL, "may only be used when `type` is 'LoadBalancer'");
    for (struct slice rest = is_blank(json_string(ranges)) ? (struct slice){0} : json_string(ranges); rest.data != NULL;)
        check_cidr(c, json_new_string(d, slice_trim(slice_cut(&rest, ','))));
    json_doc_free(d);
    check_leave(c, mark);
}

static void check_balancer(struct check *c, const struct json *v)
{
    static const char *const modes[] = {"Proxy", "VIP", NULL};
    const struct json *mode = json_get(v, "ipMode");
    check_member(c, v, "ip", check_ip);
    check_member(c, v, "hostname", check_host_not_ip);
    if (mode != NULL && json_get(v, "ip") == NULL)
        check_fail_at(c, "ipMode", CHECK_FORBIDDEN, NULL, "may not be specified when `ip` is not set");
    else if (mode != NULL && !is_one_of(json_string(mode), modes))
        check_fail_one_of_at(c, "ipMode", mode, modes);
}

void check_service_status(struct check *c, const struct json *object, const struct json *old)
{
    static const char path[] = "status.loadBalancer.ingress";
    (void)old;
    if (json_size(json_at(object, path)) > 0 && !service_spec_is_type(json_get(object, "spec"), "LoadBalancer"))
        check_fail_at(c, path, CHECK_FORBIDDEN, NULL, "may only be used when `spec.type` is 'LoadBalancer'");
    for (struct json_iterator i = json_iterate(json_at(object, path)); json_next(&i);) {
        const size_t mark = check_enter_item(c, path, i.position - 1);
        check_balancer(c, i.value);
        check_leave(c, mark);
    }
}

void fill_service(struct json_doc *d, struct json *v)
{
    struct json_iterator i = json_iterate(json_at(v, "status.loadBalancer.ingress"));
    while (service_spec_is_type(json_get(v, "spec"), "LoadBalancer") && json_next(&i))
        if (json_get(i.value, "ip") != NULL && json_get(i.value, "ipMode") == NULL)
            json_set_str(d, i.value, "ipMode", "VIP");
}
