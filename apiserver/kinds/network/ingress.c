/* Ingress, networking.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"

static const char *const path_types[] = {"Exact", "ImplementationSpecific", "Prefix", NULL};

static void check_ingress_backend(struct check *c, const struct json *v);
static void check_http_path(struct check *c, const struct json *v);
static void check_ingress_host(struct check *c, const struct json *v);
static void check_ingress_spec(struct check *c, const struct json *v);
static void check_tls_hosts(struct check *c, const struct json *v);

static const struct field fields_service_backend_port[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_port_name,
     .doc = "Name of the port. Excludes `number`."},
    {.name = "number",
     .type = FIELD_INT32,
     .proto = 2,
     .check = check_port,
     .doc = "Number of the port. Excludes `name`."},
    {.name = NULL},
};
static const struct type type_service_backend_port = {
    .name = "ServiceBackendPort",
    .doc = "A port of a Service, by name or by number.",
    .atomic = true,
    .fields = fields_service_backend_port,
};

static const struct field fields_ingress_service_backend[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_dns_label,
     .doc = "Name of the Service."},
    {.name = "port",
     .type = FIELD_OBJECT,
     .object = &type_service_backend_port,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .doc = "Port of the Service."},
    {.name = NULL},
};
static const struct type type_ingress_service_backend = {
    .name = "IngressServiceBackend",
    .doc = "A Service, and its port.",
    .fields = fields_ingress_service_backend,
};

static const struct field fields_ingress_backend[] = {
    {.name = "resource",
     .type = FIELD_OBJECT,
     .object = &type_typed_local_object_reference,
     .proto = 3,
     .doc = "An object in the namespace of the Ingress. Excludes `service`."},
    {.name = "service",
     .type = FIELD_OBJECT,
     .object = &type_ingress_service_backend,
     .proto = 4,
     .doc = "A Service in the namespace of the Ingress. Excludes `resource`."},
    {.name = NULL},
};
static const struct type type_ingress_backend = {
    .name = "IngressBackend",
    .doc = "Backend of requests: a Service or another object.",
    .fields = fields_ingress_backend,
    .check = check_ingress_backend,
};

static const struct field fields_http_ingress_path[] = {
    {.name = "path", .type = FIELD_STRING, .proto = 1, .doc = "Path of the URL that is matched."},
    {.name = "backend",
     .type = FIELD_OBJECT,
     .object = &type_ingress_backend,
     .proto = 2,
     .flags = FIELD_REQUIRED | FIELD_ALWAYS,
     .doc = "Backend of the requests."},
    {.name = "pathType",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_POINTER,
     .required = "pathType must be specified",
     .one_of = path_types,
     .doc = "Exact, Prefix (by path segment) or ImplementationSpecific (defined by the class)."},
    {.name = NULL},
};
static const struct type type_http_ingress_path = {
    .name = "HTTPIngressPath",
    .doc = "A path and its backend.",
    .fields = fields_http_ingress_path,
    .check = check_http_path,
};

static const struct field fields_http_ingress_rule_value[] = {
    {.name = "paths",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_http_ingress_path,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .doc = "Paths, each with its backend."},
    {.name = NULL},
};
static const struct type type_http_ingress_rule_value = {
    .name = "HTTPIngressRuleValue",
    .doc = "Paths of a host.",
    .fields = fields_http_ingress_rule_value,
};

static const struct field fields_ingress_rule_value[] = {
    {.name = "http",
     .type = FIELD_OBJECT,
     .object = &type_http_ingress_rule_value,
     .proto = 1,
     .doc = "Paths of HTTP requests."},
    {.name = NULL},
};
static const struct type type_ingress_rule_value = {
    .name = "IngressRuleValue",
    .doc = "Routing part of a rule.",
    .fields = fields_ingress_rule_value,
};

static const struct field fields_ingress_rule[] = {
    {.name = "host",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_ingress_host,
     .doc = "Host name, which may begin with '*.'. Default: all hosts."},
    {.name = "", .type = FIELD_OBJECT, .object = &type_ingress_rule_value, .proto = 2, .flags = FIELD_INLINE},
    {.name = NULL},
};
static const struct type type_ingress_rule = {
    .name = "IngressRule",
    .doc = "Paths of one host.",
    .fields = fields_ingress_rule,
};

static const struct field fields_ingress_tls[] = {
    {.name = "hosts",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 1,
     .check = check_tls_hosts,
     .doc = "Host names that the certificate is valid for."},
    {.name = "secretName",
     .type = FIELD_STRING,
     .proto = 2,
     .check = check_dns_subdomain,
     .doc = "Secret with certificate and key."},
    {.name = NULL},
};
static const struct type type_ingress_tls = {
    .name = "IngressTLS",
    .doc = "Hosts, and their certificate.",
    .fields = fields_ingress_tls,
};

static const struct field fields_ingress_spec[] = {
    {.name = "defaultBackend",
     .type = FIELD_OBJECT,
     .object = &type_ingress_backend,
     .proto = 1,
     .doc = "Backend of requests that match no rule."},
    {.name = "tls",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_ingress_tls,
     .proto = 2,
     .doc = "Hosts that are served over TLS."},
    {.name = "rules",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_ingress_rule,
     .proto = 3,
     .doc = "Rules by host and path."},
    {.name = "ingressClassName",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_POINTER,
     .check = check_dns_subdomain,
     .doc = "Class of the Ingress."},
    {.name = NULL},
};
static const struct type type_ingress_spec = {
    .name = "IngressSpec",
    .doc = "Hosts, paths and their backends.",
    .fields = fields_ingress_spec,
    .check = check_ingress_spec,
};

static const struct field fields_ingress_port_status[] = {
    {.name = "port",
     .type = FIELD_INT32,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .fallback = "0",
     .doc = "Number of the port."},
    {.name = "protocol", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .published = WORDS("SCTP", "TCP", "UDP"),
     .doc = "TCP, UDP or SCTP."},
    {.name = "error", .type = FIELD_STRING, .proto = 3, .doc = "Machine-readable error of the port."},
    {.name = NULL},
};
static const struct type type_ingress_port_status = {
    .name = "IngressPortStatus",
    .doc = "A port of a load balancer.",
    .fields = fields_ingress_port_status,
};

static const struct field fields_ingress_load_balancer_ingress[] = {
    {.name = "ip",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_ip,
     .doc = "Address, where the load balancer has one."},
    {.name = "hostname",
     .type = FIELD_STRING,
     .proto = 2,
     .check = check_host_not_ip,
     .doc = "Name, where the load balancer has one."},
    {.name = "ports",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_ingress_port_status,
     .proto = 4,
     .doc = "Ports of the load balancer."},
    {.name = NULL},
};
static const struct type type_ingress_load_balancer_ingress = {
    .name = "IngressLoadBalancerIngress",
    .doc = "An address of an Ingress.",
    .fields = fields_ingress_load_balancer_ingress,
};

static const struct field fields_ingress_load_balancer_status[] = {
    {.name = "ingress",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_ingress_load_balancer_ingress,
     .proto = 1,
     .doc = "Addresses of the load balancer."},
    {.name = NULL},
};
static const struct type type_ingress_load_balancer_status = {
    .name = "IngressLoadBalancerStatus",
    .doc = "Addresses of an Ingress.",
    .fields = fields_ingress_load_balancer_status,
};

static const struct field fields_ingress_status[] = {
    {.name = "loadBalancer",
     .type = FIELD_OBJECT,
     .object = &type_ingress_load_balancer_status,
     .proto = 1,
     .flags = FIELD_ALWAYS,
     .doc = "Its load balancer."},
    {.name = NULL},
};
static const struct type type_ingress_status = {
    .name = "IngressStatus",
    .doc = "Observed state of an Ingress.",
    .fields = fields_ingress_status,
};

static const struct field fields_ingress[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_ingress_spec, FIELD_ALWAYS),
    STATUS_ROW(type_ingress_status, 3),
    {.name = NULL},
};
static const struct type type_ingress = {
    .name = "Ingress",
    .doc = "Routes external HTTP requests to Services by host and path.",
    .fields = fields_ingress,
};

/* One of resource and service, and of a service's port either the name or the number. */
static void check_ingress_backend(struct check *c, const struct json *v)
{
    const struct json *resource = json_get(v, "resource"), *service = json_get(v, "service");
    if (resource != NULL && service != NULL)
        check_fail_shown(c, "", CHECK_INVALID, "\"\"", "cannot set both resource and service backends");
    else if (resource == NULL && service == NULL)
        check_fail_shown(c, "", CHECK_INVALID, "\"\"", "resource or service backend is required");
    check_member(c, v, "resource.apiGroup", check_dns_subdomain);
    check_member(c, v, "resource.kind", check_path_segment);
    check_member(c, v, "resource.name", check_path_segment);
    if (service == NULL)
        return;
    if (resource != NULL) {
        check_supersede(c, "resource");
        check_supersede(c, "service");
        return;
    }
    bool named = json_string_at(service, "port.name").size > 0, numbered = json_int_at(service, "port.number", 0) != 0;
    if (named && numbered)
        check_supersede(c, "service.port");
    if (named && numbered)
        check_fail_shown(c, "", CHECK_INVALID, "\"\"", "cannot set both port name & port number");
    else if (!named && !numbered)
        check_fail(c, CHECK_REQUIRED, NULL, "port name or number is required");
}

static void check_http_path(struct check *c, const struct json *v)
{
    static const char *const inside[] = {"//", "/./", "/../", "%2f", "%2F"}, *const ends[] = {"/..", "/."};
    const struct json *path = json_get(v, "path");
    struct slice type = json_string_at(v, "pathType"), text = json_string(path);
    bool free = slice_is(type, "ImplementationSpecific"), strict = slice_is(type, "Exact") || slice_is(type, "Prefix");
    bool absolute = text.size > 0 && text.data[0] == '/';
    if (json_get(v, "pathType") == NULL)
        check_supersede(c, "backend");
    if ((strict && !absolute) || (free && text.size > 0 && !absolute))
        check_fail_text_at(c, "path", CHECK_INVALID, text, "must be an absolute path");
    if (!strict)
        return;
    for (size_t i = 0; i < ARRAY_LEN(inside); i++)
        if (text_has(text, inside[i]))
            check_fail_text_at(c, "path", CHECK_INVALID, text, "must not contain '%s'", inside[i]);
    for (size_t i = 0; i < ARRAY_LEN(ends); i++)
        if (slice_has_suffix(text, slice_str(ends[i])))
            check_fail_text_at(c, "path", CHECK_INVALID, text, "cannot end with '%s'", ends[i]);
}

/* A name, which may begin with "*."; an address is none. */
static void check_host(struct check *c, const struct json *v)
{
    struct err why;
    struct slice host = json_string(v);
    bool wild = slice_find(host, '*') < host.size;
    if (wild ? name_check_wildcard(host, &why) != 0 : name_check_subdomain(host, &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

static void check_ingress_host(struct check *c, const struct json *v)
{
    if (json_string(v).size == 0)
        return;
    unsigned char address[IP_BYTES_MAX];
    if (ip_parse(json_string(v), address) > 0)
        check_fail(c, CHECK_INVALID, v, "must be a DNS name, not an IP address");
    check_host(c, v);
}

static void check_tls_hosts(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        size_t mark = check_enter_index(c, i.position - 1);
        check_host(c, i.value);
        check_leave(c, mark);
    }
}

static void check_ingress_spec(struct check *c, const struct json *v)
{
    if (json_size(json_get(v, "rules")) == 0 && json_get(v, "defaultBackend") == NULL)
        check_fail_shown(c, "", CHECK_INVALID, "null",
                         "either `defaultBackend` or `rules` must be specified");
}

#define CLASS_ANNOTATION "kubernetes.io/ingress.class"

static void check_ingress_annotations(struct check *c, const struct json *v)
{
    const struct json *old = json_get(json_at(v, "metadata.annotations"), CLASS_ANNOTATION);
    const struct json *now = json_at(v, "spec.ingressClassName");
    if (old != NULL && now != NULL && !json_equal(old, now))
        check_fail_at(c, "annotations." CLASS_ANNOTATION, CHECK_INVALID, old,
                      "must match `ingressClassName` when both are specified");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Class", .type = "string", .doc = "The IngressClass whose controller serves it."},
    {.name = "Hosts", .type = "string", .doc = "Host names in the rules."},
    {.name = "Address", .type = "string", .doc = "External address."},
    {.name = "Ports", .type = "string", .doc = "Ports that are served."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

#define HOSTS_SHOWN_MAX 3

static void hosts_cell(const struct json *o, struct cells *out)
{
    struct buf text = {0};
    size_t count = 0;
    struct json_iterator i = json_iterate(json_at(o, "spec.rules"));
    while (json_next(&i)) {
        struct slice host = json_string_at(i.value, "host");
        if (host.size == 0)
            continue;
        if (count++ < HOSTS_SHOWN_MAX)
            buf_printf(&text, "%s%.*s", text.size == 0 ? "" : ",", SLICE_ARGS(host));
    }
    if (count > HOSTS_SHOWN_MAX)
        buf_printf(&text, " + %zu more...", count - HOSTS_SHOWN_MAX);
    cells_or(out, buf_slice(&text), "*");
    buf_release(&text);
}

static void address_cell(const struct json *o, struct cells *out)
{
    struct buf text = {0};
    struct json_iterator i = json_iterate(json_at(o, "status.loadBalancer.ingress"));
    while (json_next(&i)) {
        struct slice ip = json_string_at(i.value, "ip");
        struct slice shown = ip.size > 0 ? ip : json_string_at(i.value, "hostname");
        if (shown.size > 0)
            buf_printf(&text, "%s%.*s", text.size == 0 ? "" : ",", SLICE_ARGS(shown));
    }
    cells_add(out, buf_slice(&text));
    buf_release(&text);
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_or(out, json_string_at(o, "spec.ingressClassName"), "<none>");
    hosts_cell(o, out);
    address_cell(o, out);
    cells_str(out, json_size(json_at(o, "spec.tls")) > 0 ? "80, 443" : "80");
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const char *const short_names[] = {"ing", NULL};
static const struct subresource subresources[] = {
    {"status", "networking.k8s.io", "v1", "Ingress", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_ingress = {
    .group = "networking.k8s.io",
    .version = "v1",
    .name = "Ingress",
    .plural = "ingresses",
    .singular = "ingress",
    .short_names = short_names,
    .namespaced = true,
    .storage_prefix = "ingress",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_ingress,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_create = check_ingress_annotations,
    .status_keeps = KEPT_OWNERS, /* unlike Kubernetes: an ingress controller could delete it with a missing owner */
};
