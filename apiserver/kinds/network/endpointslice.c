/* EndpointSlice, discovery.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/ip.h"
#include "common/kube/names.h"

static const char *const protocols[] = {"SCTP", "TCP", "UDP", NULL};
static const char *const address_types[] = {"FQDN", "IPv4", "IPv6", NULL};

static void check_slice_port_name(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_dns_label(c, v);
}

static const struct field fields_for_zone[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO | FIELD_ALWAYS, .check = check_label_value, .doc = "Name of the zone."},
    {.name = NULL},
};
static const struct type type_for_zone = {
    .name = "ForZone", .doc = "A zone that should use an endpoint.", .fields = fields_for_zone};

#define HINTS_MAX 8

static void check_hints(struct check *c, const struct json *v)
{
    struct names seen = {.count = 0};
    check_at_most(c, v, HINTS_MAX);
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const size_t mark = check_enter_index(c, i.position - 1);
        if (!names_add(&seen, json_string_at(i.value, "name")))
            check_fail_at(c, "name", CHECK_DUPLICATE, json_get(i.value, "name"), "%s", "");
        check_leave(c, mark);
    }
    names_release(&seen);
}

static const struct field fields_for_node[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_ZERO | FIELD_ALWAYS, .check = check_dns_subdomain, .doc = "Name of the Node."},
    {.name = NULL},
};
static const struct type type_for_node = {
    .name = "ForNode",
    .doc = "A node that should use an endpoint.",
    .fields = fields_for_node};

static const struct field fields_endpoint_hints[] = {
    {.name = "forZones",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_for_zone,
     .proto = 1,
     .check = check_hints, .doc = "Zones whose traffic should go to it."},
    {.name = "forNodes",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_for_node,
     .proto = 2,
     .since = 34,
     .check = check_hints,
     .doc = "Nodes that should use this endpoint."},
    {.name = NULL},
};
static const struct type type_endpoint_hints = {
    .name = "EndpointHints", .doc = "Topology hints for routing.", .fields = fields_endpoint_hints};

static const struct field fields_endpoint_conditions[] = {
    {.name = "ready",
     .type = FIELD_BOOL,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Whether it accepts new connections."},
    {.name = "serving",
     .type = FIELD_BOOL,
     .proto = 2,
     .flags = FIELD_POINTER,
     .doc = "Whether it is serving, even while terminating."},
    {.name = "terminating",
     .type = FIELD_BOOL,
     .proto = 3,
     .flags = FIELD_POINTER,
     .doc = "Whether it is terminating."},
    {.name = NULL},
};
static const struct type type_endpoint_conditions = {
    .name = "EndpointConditions", .doc = "State of an endpoint.", .fields = fields_endpoint_conditions};

static const struct field fields_endpoint[] = {
    {.name = "addresses",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .list = LIST_SET,
     .doc = "Its addresses; clients use the first."},
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .object = &type_endpoint_conditions,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "State of the endpoint."},
    {.name = "hostname", .type = FIELD_STRING, .proto = 3, .flags = FIELD_POINTER, .check = check_dns_label, .doc = "Name of the host, for DNS."},
    {.name = "targetRef",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 4,
     .doc = "Object behind the endpoint, usually a pod."},
    {.name = "deprecatedTopology",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 5,
     .doc = "Topology from older versions."},
    {.name = "nodeName", .type = FIELD_STRING, .proto = 6, .flags = FIELD_POINTER, .check = check_dns_subdomain, .doc = "Node of the endpoint."},
    {.name = "zone", .type = FIELD_STRING, .proto = 7, .flags = FIELD_POINTER, .doc = "Zone of the endpoint."},
    {.name = "hints", .type = FIELD_OBJECT, .object = &type_endpoint_hints, .proto = 8, .doc = "Topology hints for routing."},
    {.name = NULL},
};
static const struct type type_endpoint = {
    .name = "Endpoint", .doc = "One instance behind a Service.", .fields = fields_endpoint};

static const struct field fields_endpoint_port[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_POINTER,
     .fallback = "\"\"",
     .check = check_slice_port_name,
     .doc = "Name of the port in the Service."},
    {.name = "protocol",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_POINTER,
     .fallback = "\"TCP\"",
     .one_of = protocols,
     .doc = "TCP, UDP or SCTP."},
    {.name = "port", .type = FIELD_INT32, .proto = 3, .flags = FIELD_POINTER, .doc = "Number of the port."},
    {.name = "appProtocol", .type = FIELD_STRING, .proto = 4, .flags = FIELD_POINTER, .check = check_qualified, .doc = "Application protocol of the port."},
    {.name = NULL},
};
static const struct type type_endpoint_port = {
    .name = "EndpointPort", .doc = "Port of an endpoint.", .fields = fields_endpoint_port, .atomic = true};

static const struct field fields_endpoint_slice[] = {
    OBJECT_ROWS,
    {.name = "endpoints",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_endpoint,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS | FIELD_OPTIONAL,
     .doc = "The endpoints."},
    {.name = "ports",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_endpoint_port,
     .proto = 3,
     .flags = FIELD_ZERO | FIELD_OPTIONAL | FIELD_ALWAYS,
     .doc = "Ports that all of them serve."},
    {.name = "addressType",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED,
     .one_of = address_types,
     .doc = "Address type: IPv4, IPv6 or FQDN."},
    {.name = NULL},
};
#define ENDPOINTS_MAX 1000
#define ENDPOINT_ADDRESSES_MAX 100
#define SLICE_PORTS_MAX 20000

/* Of a port's name there is one in a slice, and of ports without a name, too. */
static void check_port_names(struct check *c, const struct json *ports)
{
    struct json_iterator i = json_iterate(ports);
    struct seen seen = {0};
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name");
        size_t mark = check_enter(c, "ports");
        (void)check_enter_index(c, i.position - 1); /* left with `mark` */
        if (seen_text_before(&seen, name.data == NULL ? SLICE("") : name))
            check_fail_text_at(c, "name", CHECK_DUPLICATE, name, "%s", "");
        check_leave(c, mark);
    }
    seen_release(&seen);
}

static void check_domain(struct check *c, struct slice name)
{
    struct err why;
    if (slice_has_suffix(name, SLICE(".")))
        name.size--;
    if (name.size == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    else if (name_check_subdomain(name, &why) != 0)
        check_fail_text(c, CHECK_INVALID, name, "%s", why.message);
    else if (!text_has(name, "."))
        check_fail_text(c, CHECK_INVALID, name, "should be a domain with at least two segments separated by dots");
}

static void check_canonical(struct check *c, const struct json *v)
{
    struct ip address;
    char text[IP_TEXT_MAX];
    if (!ip_read(json_string(v), &address)) {
        check_fail(c, CHECK_INVALID, v, "must not be an IPv4-mapped IPv6 address");
        return;
    }
    ip_print(&address, text);
    if (!slice_is(json_string(v), text))
        check_fail(c, CHECK_INVALID, v, "must be in canonical form (\"%s\")", text);
}

static void check_address(struct check *c, const struct json *v, struct slice type)
{
    unsigned char bytes[IP_BYTES_MAX];
    size_t size = ip_parse(json_string(v), bytes);
    if (slice_is(type, "FQDN")) {
        check_domain(c, json_string(v));
        return;
    }
    if (size == 16 && slice_is(type, "IPv6"))
        check_canonical(c, v);
    if (size == 0)
        check_ip(c, v);
    else if (size != (slice_is(type, "IPv6") ? 16 : 4))
        check_fail(c, CHECK_INVALID, v, "must be a valid %.*s address", SLICE_ARGS(type));
    else
        check_endpoint_ip(c, v);
}

static void check_slice(struct check *c, const struct json *v)
{
    const struct json *endpoints = json_get(v, "endpoints");
    if (json_size(endpoints) > ENDPOINTS_MAX)
        check_fail_at(c, "endpoints", CHECK_TOO_MANY, NULL, "must have at most %d items", ENDPOINTS_MAX);
    if (json_size(json_get(v, "ports")) > SLICE_PORTS_MAX)
        check_fail_at(c, "ports", CHECK_TOO_MANY, NULL, "must have at most %d items", SLICE_PORTS_MAX);
    check_port_names(c, json_get(v, "ports"));
    struct json_iterator i = json_iterate(endpoints);
    while (json_next(&i)) {
        size_t mark = check_enter(c, "endpoints"), item = check_enter_index(c, i.position - 1);
        struct json_iterator a = json_iterate(json_get(i.value, "addresses"));
        if (json_size(json_get(i.value, "addresses")) > ENDPOINT_ADDRESSES_MAX)
            check_fail_at(c, "addresses", CHECK_TOO_MANY, NULL, "must have at most %d items", ENDPOINT_ADDRESSES_MAX);
        while (json_next(&a)) {
            size_t inner = check_enter(c, "addresses");
            (void)check_enter_index(c, a.position - 1); /* check_leave(inner) comes back from both */
            check_address(c, a.value, json_string_at(v, "addressType"));
            check_leave(c, inner);
        }
        check_leave(c, item);
        check_leave(c, mark);
    }
}

static const struct type type_endpoint_slice = {.name = "EndpointSlice",
                                                .doc = "Some of the endpoints behind a Service.",
                                                .fields = fields_endpoint_slice,
                                                .check = check_slice};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "AddressType", .type = "string", .doc = "Family of the addresses."},
    {.name = "Ports", .type = "string", .doc = "Ports of the endpoints."},
    {.name = "Endpoints", .type = "string", .doc = "Addresses."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

#define SHOWN 3

static void ports_text(const struct json *o, struct buf *out)
{
    size_t all = 0;
    struct json_iterator i = json_iterate(json_get(o, "ports"));
    while (json_next(&i)) {
        int64_t port = json_int_at(i.value, "port", 0);
        if (all++ >= SHOWN)
            continue;
        if (out->size > 0)
            buf_append_char(out, ',');
        if (port > 0)
            buf_printf(out, "%d", (int)port);
        else
            buf_append_char(out, '*');
    }
    if (all > SHOWN)
        buf_printf(out, " + %zu more...", all - SHOWN);
    if (all == 0)
        buf_append_str(out, "<unset>");
}

static void addresses_text(const struct json *o, struct buf *out)
{
    size_t all = 0;
    struct json_iterator i = json_iterate(json_get(o, "endpoints"));
    while (json_next(&i)) {
        struct json_iterator a = json_iterate(json_get(i.value, "addresses"));
        while (json_next(&a)) {
            if (all++ < SHOWN)
                buf_printf(out, "%s%.*s", out->size == 0 ? "" : ",", SLICE_ARGS(json_string(a.value)));
        }
    }
    if (all > SHOWN)
        buf_printf(out, " + %zu more...", all - SHOWN);
    if (all == 0)
        buf_append_str(out, "<unset>");
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    struct buf text = {0};
    cells_add(out, json_string_at(o, "addressType"));
    ports_text(o, &text);
    cells_add(out, buf_slice(&text));
    buf_reset(&text);
    addresses_text(o, &text);
    cells_add(out, buf_slice(&text));
    buf_release(&text);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

/* Of an earlier version, which nobody can write any more. */
static void prepare_create(struct json_doc *d, struct json *o)
{
    struct json_iterator i = json_iterate(json_get(o, "endpoints"));
    (void)d;
    while (json_next(&i))
        (void)json_remove(i.value, "deprecatedTopology"); /* mostly it is not there */
}

static void prepare_update(struct json_doc *d, struct json *o, const struct json *old)
{
    if (!json_same(json_get(o, "endpoints"), json_get(old, "endpoints")))
        prepare_create(d, o);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_get(object, "addressType");
    if (now != NULL && !json_equal(now, json_get(old, "addressType")))
        check_fail_at(c, "addressType", CHECK_INVALID, now, "field is immutable");
}

const struct kind kind_endpoint_slice = {
    .group = "discovery.k8s.io",
    .version = "v1",
    .name = "EndpointSlice",
    .plural = "endpointslices",
    .singular = "endpointslice",
    .namespaced = true,
    .storage_prefix = "endpointslices",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_endpoint_slice,
    .columns = columns,
    .row = row,
    .prepare_create = prepare_create,
    .check_update = check_update,
    .prepare_update = prepare_update,
    .generation_path = "metadata.labels",
};
