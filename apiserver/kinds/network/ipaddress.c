/* IPAddress, networking.k8s.io/v1, and the objects that stand for the cluster IPs of Services. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/network/network.h"
#include "apiserver/kinds/network/service_networks.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/env/clock.h"

#include <ctype.h>

static const struct field fields_parent_reference[] = {
    {.name = "group",
     .type = FIELD_STRING,
     .proto = 1,
     .check = check_dns_subdomain,
     .doc = "API group of the object. Default: the core group."},
    {.name = "resource",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_path_segment,
     .doc = "Resource of the object, such as services."},
    {.name = "namespace",
     .type = FIELD_STRING,
     .proto = 3,
     .check = check_path_segment,
     .doc = "Namespace of the object."},
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED,
     .check = check_path_segment,
     .doc = "Name of the object."},
    {.name = NULL},
};
static const struct type type_parent_reference = {
    .name = "ParentReference", .doc = "The object that uses an address.", .fields = fields_parent_reference};

static const struct field fields_ip_address_spec[] = {
    {.name = "parentRef",
     .type = FIELD_OBJECT,
     .object = &type_parent_reference,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_OMITTED,
     .doc = "The object that uses the address. Immutable."},
    {.name = NULL},
};
static const struct type type_ip_address_spec = {
    .name = "IPAddressSpec", .doc = "The use of an address.", .fields = fields_ip_address_spec};

static const struct field fields_ip_address[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_ip_address_spec, FIELD_ALWAYS | FIELD_REQUIRED | FIELD_TOLD),
    {.name = NULL},
};
static const struct type type_ip_address = {
    .name = "IPAddress", .doc = "An address that is in use. Its name is the address.", .fields = fields_ip_address};

static int check_name(struct slice name, struct err *reterr)
{
    struct ip address;
    char text[IP_TEXT_MAX];
    if (!ip_read_any(name, &address))
        return err_set(reterr, ERR_INVALID, "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)");
    if (ip_is_mapped(&address))
        return err_set(reterr, ERR_INVALID, "must not be an IPv4-mapped IPv6 address");
    ip_print(&address, text);
    return slice_is(name, text) ? 0 : err_set(reterr, ERR_INVALID, "must be in canonical form (\"%s\")", text);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *parent = json_at(object, "spec.parentRef");
    if (!json_equal(parent, json_at(old, "spec.parentRef")))
        check_fail_at(c, "spec.parentRef", CHECK_INVALID, parent, "field is immutable");
}

void ip_address_print(const struct service_address *a, const char *uid, int64_t wall_us, struct buf *out)
{
    char now[TIME_TEXT_MAX];
    time_format(wall_us, 0, now);
    buf_append_str(out, "{\"kind\":\"IPAddress\",\"apiVersion\":\"networking.k8s.io/v1\",\"metadata\":{\"name\":");
    json_print_string(a->address, out);
    if (uid != NULL)
        buf_printf(out, ",\"uid\":\"%s\",\"creationTimestamp\":\"%s\"", uid, now);
    buf_printf(out,
               ",\"labels\":{\"ipaddress.kubernetes.io/ip-family\":\"%s\",\"" IP_MANAGED_BY "\":\"" IP_ALLOCATOR "\"}},"
               "\"spec\":{\"parentRef\":{\"resource\":\"services\",\"namespace\":",
               ip_family_name(slice_find(a->address, ':') < a->address.size ? IP_V6 : IP_V4));
    json_print_string(a->namespace, out);
    buf_append_str(out, ",\"name\":");
    json_print_string(a->name, out);
    buf_append_str(out, "}}}");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "The address."},
    {.name = "ParentRef", .type = "string", .doc = "The object that uses the address."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    const struct json *parent = json_at(o, "spec.parentRef");
    const struct slice group = json_string_at(parent, "group"), namespace = json_string_at(parent, "namespace");
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "%.*s%s%.*s", SLICE_ARGS(json_string_at(parent, "resource")), group.size > 0 ? "." : "",
               SLICE_ARGS(group));
    for (size_t i = 0; i < text.size; i++)
        text.data[i] = (char)tolower((unsigned char)text.data[i]);
    buf_printf(&text, "%s%.*s/%.*s", namespace.size > 0 ? "/" : "", SLICE_ARGS(namespace),
               SLICE_ARGS(json_string_at(parent, "name")));
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, parent == NULL ? SLICE("<none>") : buf_slice(&text));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_ipaddress = {
    .group = "networking.k8s.io",
    .version = "v1",
    .name = "IPAddress",
    .plural = "ipaddresses",
    .singular = "ipaddress",
    .short_names = WORDS("ip"),
    .since = 33,
    .storage_prefix = "ipaddresses",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_ip_address,
    .columns = columns,
    .row = row,
    .check_name = check_name,
    .check_update = check_update,
    .no_generation = true,
};
