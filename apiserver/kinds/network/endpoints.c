/* Endpoints, core/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const char *const protocols[] = {"SCTP", "TCP", "UDP", NULL};

static void check_address_ip(struct check *c, const struct json *v)
{
    unsigned char address[IP_BYTES_MAX];
    struct buf plain = {0};
    const size_t before = c->count;
    check_endpoint_ip(c, v);
    if (c->count > before && ip_parse(json_string(v), address) == 0 && !ip_has_leading_zeros(json_string(v), &plain))
        check_fail_text_at(c, "", CHECK_INVALID, json_string(v), "must be a valid IP address");
    buf_release(&plain);
}

static const struct field fields_endpoint_address[] = {
    {.name = "ip",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_JUDGED,
     .check = check_address_ip,
     .doc = "The address."},
    {.name = "targetRef",
     .type = FIELD_OBJECT,
     .object = &type_object_reference,
     .proto = 2,
     .doc = "Object behind the endpoint, usually a pod."},
    {.name = "hostname", .type = FIELD_STRING, .proto = 3, .check = check_dns_label, .doc = "Name of the host, for DNS."},
    {.name = "nodeName", .type = FIELD_STRING, .proto = 4, .flags = FIELD_POINTER, .check = check_dns_subdomain, .doc = "Node of the endpoint."},
    {.name = NULL},
};
static const struct type type_endpoint_address = {
    .name = "EndpointAddress", .doc = "Address of an endpoint.", .fields = fields_endpoint_address, .atomic = true};

static const struct field fields_endpoint_port[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .check = check_dns_label, .doc = "Name of the port in the Service."},
    {.name = "port",
     .type = FIELD_INT32,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_JUDGED,
     .check = check_port,
     .doc = "Number of the port."},
    {.name = "protocol",
     .type = FIELD_STRING,
     .proto = 3,
     .fallback = "\"TCP\"",
     .one_of = protocols,
     .doc = "TCP, UDP or SCTP."},
    {.name = "appProtocol", .type = FIELD_STRING, .proto = 4, .flags = FIELD_POINTER, .check = check_qualified, .doc = "Application protocol of the port."},
    {.name = NULL},
};
static const struct type type_endpoint_port = {
    .name = "EndpointPort", .doc = "Port of an endpoint.", .fields = fields_endpoint_port, .atomic = true};

static void check_subset(struct check *c, const struct json *v)
{
    const struct json *ports = json_get(v, "ports");
    if (json_size(json_get(v, "addresses")) == 0 && json_size(json_get(v, "notReadyAddresses")) == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "must specify `addresses` or `notReadyAddresses`");
    struct json_iterator i = json_iterate(ports);
    while (json_size(ports) > 1 && json_next(&i)) {
        size_t mark = check_enter(c, "ports");
        (void)check_enter_index(c, i.position - 1); /* left with `mark` */
        if (json_string_at(i.value, "name").size == 0)
            check_fail_at(c, "name", CHECK_REQUIRED, NULL, "%s", "");
        check_leave(c, mark);
    }
}

static const struct field fields_endpoint_subset[] = {
    {.name = "addresses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_endpoint_address,
     .proto = 1,
     .doc = "Addresses that are ready."},
    {.name = "notReadyAddresses",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_endpoint_address,
     .proto = 2,
     .doc = "Addresses that are not ready."},
    {.name = "ports",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_endpoint_port,
     .proto = 3,
     .doc = "Ports that they serve."},
    {.name = NULL},
};
static const struct type type_endpoint_subset = {
    .name = "EndpointSubset", .doc = "Addresses that serve the same ports.", .fields = fields_endpoint_subset, .check = check_subset};

static const struct field fields_endpoints[] = {
    OBJECT_ROWS,
    {.name = "subsets",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_endpoint_subset,
     .proto = 2,
     .doc = "Addresses and their ports."},
    {.name = NULL},
};
static const struct type type_endpoints = {
    .name = "Endpoints", .doc = "Addresses behind a Service, all in one object.", .fields = fields_endpoints};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Endpoints", .type = "string", .doc = "Addresses with ports that are ready."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

#define ENDPOINTS_SHOWN 3

static void append_endpoint(struct buf *out, const struct json *address, const struct json *port)
{
    const struct slice ip = json_string_at(address, "ip");
    const bool bracketed = port != NULL && slice_find(ip, ':') < ip.size;
    buf_printf(out, "%s%s%.*s%s", out->size == 0 ? "" : ",", bracketed ? "[" : "", SLICE_ARGS(ip), bracketed ? "]" : "");
    if (port != NULL)
        buf_printf(out, ":%d", (int)json_int_at(port, "port", 0));
}

/* "10.0.0.1:80,10.0.0.2:80 + 3 more..."; "<none>" */
static void endpoints_text(const struct json *o, struct buf *out)
{
    size_t all = 0;
    struct json_iterator s = json_iterate(json_get(o, "subsets"));
    while (json_next(&s)) {
        const struct json *addresses = json_get(s.value, "addresses"), *ports = json_get(s.value, "ports");
        const size_t count = json_size(addresses) * MAX(json_size(ports), (size_t)1);
        for (size_t n = 0; n < count && all + n < ENDPOINTS_SHOWN; n++)
            append_endpoint(out, json_element(addresses, n % json_size(addresses)), json_element(ports, n / json_size(addresses)));
        all += count;
    }
    if (all > ENDPOINTS_SHOWN)
        buf_printf(out, " + %zu more...", all - ENDPOINTS_SHOWN);
    if (all == 0)
        buf_append_str(out, "<none>");
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    struct buf text = {0};
    endpoints_text(o, &text);
    cells_add(out, buf_slice(&text));
    buf_release(&text);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const char *const short_names[] = {"ep", NULL};
const struct kind kind_endpoints = {
    .group = "",
    .version = "v1",
    .name = "Endpoints",
    .plural = "endpoints",
    .singular = "endpoints",
    .short_names = short_names,
    .namespaced = true,
    .deprecated = "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
    .storage_prefix = "services/endpoints",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_endpoints,
    .columns = columns,
    .row = row,
    .no_generation = true,
    .update_creates = true,
};
