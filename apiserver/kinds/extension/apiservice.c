/* APIService, apiregistration.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/env/clock.h"

#include <stdio.h>

static void check_service(struct check *c, const struct json *v);
static void check_group_priority(struct check *c, const struct json *v);
static void check_version_priority(struct check *c, const struct json *v);
static void check_api_service_spec(struct check *c, const struct json *v);
static void check_api_service(struct check *c, const struct json *v);

static const struct field fields_service_reference[] = {
    {.name = "namespace", .type = FIELD_STRING, .proto = 1, .doc = "Namespace of the Service."},
    {.name = "name", .type = FIELD_STRING, .proto = 2, .doc = "Name of the Service."},
    {.name = "port",
     .type = FIELD_INT32,
     .proto = 3,
     .flags = FIELD_POINTER,
     .fallback = "443",
     .check = check_port_of_service,
     .doc = "Port of the Service, 443 by default."},
    {.name = NULL},
};
static const struct type type_service_reference = {
    .name = "ServiceReference",
    .doc = "A Service that serves an API.",
    .definition = "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.ServiceReference",
    .fields = fields_service_reference,
    .check = check_service,
};

static const struct field fields_api_service_spec[] = {
    {.name = "service",
     .type = FIELD_OBJECT,
     .object = &type_service_reference,
     .proto = 1,
     .doc = "Service that serves the API. If unset, this server does."},
    {.name = "group", .type = FIELD_STRING, .proto = 2, .check = check_dns_subdomain, .doc = "Name of the group."},
    {.name = "version", .type = FIELD_STRING, .proto = 3, .doc = "Name of the version."},
    {.name = "insecureSkipTLSVerify",
     .type = FIELD_BOOL,
     .proto = 4,
     .doc = "Skips verification of the Service's certificate; for tests only."},
    {.name = "caBundle",
     .type = FIELD_BYTES,
     .proto = 5,
     .doc = "CA certificates in PEM that verify the Service."},
    {.name = "groupPriorityMinimum",
     .type = FIELD_INT32,
     .proto = 7,
     .flags = FIELD_REQUIRED,
     .fallback = "0",
     .check = check_group_priority,
     .doc = "Priority of the group; clients prefer higher values."},
    {.name = "versionPriority",
     .type = FIELD_INT32,
     .proto = 8,
     .flags = FIELD_REQUIRED,
     .fallback = "0",
     .check = check_version_priority,
     .doc = "Priority of the version in its group; clients prefer higher values."},
    {.name = NULL},
};
static const struct type type_api_service_spec = {
    .name = "APIServiceSpec",
    .doc = "Server and priority of an API group version.",
    .definition = "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.APIServiceSpec",
    .fields = fields_api_service_spec,
    .check = check_api_service_spec,
};

static const struct field fields_api_service_condition[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "Type of the condition: Available."},
    {.name = "status", .type = FIELD_STRING, .proto = 2, .flags = FIELD_REQUIRED | FIELD_JUDGED,
     .one_of = WORDS("True", "False", "Unknown"), .doc = "True, False or Unknown."},
    CONDITION_CHANGE_ROWS(3, 4, 5),
    {.name = NULL},
};
static const struct type type_api_service_condition = {
    .name = "APIServiceCondition",
    .doc = "A condition of an APIService.",
    .definition = "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.APIServiceCondition",
    .fields = fields_api_service_condition,
};

static const struct field fields_api_service_status[] = {
    CONDITIONS_ROW(type_api_service_condition, 1),
    {.name = NULL},
};
static const struct type type_api_service_status = {
    .name = "APIServiceStatus",
    .doc = "Availability of an API group version.",
    .definition = "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.APIServiceStatus",
    .fields = fields_api_service_status,
};

static const struct field fields_api_service[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_api_service_spec, FIELD_ALWAYS),
    STATUS_ROW(type_api_service_status, 3),
    {.name = NULL},
};
static const struct type type_api_service = {
    .name = "APIService",
    .doc = "Registers an API group version, served locally or by a Service.",
    .definition = "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.APIService",
    .fields = fields_api_service,
    .check = check_api_service,
};

static void check_service(struct check *c, const struct json *v)
{
    static const char *const needed[] = {"namespace", "name"};
    for (size_t i = 0; i < ARRAY_LEN(needed); i++)
        if (json_string_at(v, needed[i]).size == 0)
            check_fail_at(c, needed[i], CHECK_REQUIRED, NULL, "%s", "");
}

static void check_group_priority(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) <= 0 || json_int_or(v, 0) > 20000)
        check_fail(c, CHECK_INVALID, v, "must be positive and less than 20000");
}

static void check_version_priority(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) <= 0 || json_int_or(v, 0) > 1000)
        check_fail(c, CHECK_INVALID, v, "must be positive and less than 1000");
}

static void check_local(struct check *c, const struct json *v)
{
    struct slice bundle = json_string_at(v, "caBundle");
    char shown[32];
    if (bundle.size > 0) {
        (void)snprintf(shown, sizeof shown, "%zu bytes", base64_bytes(bundle)); /* fits */
        check_fail_text_at(c, "caBundle", CHECK_INVALID, slice_str(shown), "local APIServices may not have a caBundle");
    }
    if (json_bool_at(v, "insecureSkipTLSVerify", false))
        check_fail_at(c, "insecureSkipTLSVerify", CHECK_INVALID, json_get(v, "insecureSkipTLSVerify"),
                      "local APIServices may not have insecureSkipTLSVerify");
}

static void check_api_service_spec(struct check *c, const struct json *v)
{
    struct err why;
    struct slice version = json_string_at(v, "version");
    if (json_string_at(v, "group").size == 0 && !slice_is(version, "v1"))
        check_fail_at(c, "group", CHECK_REQUIRED, NULL, "only v1 may have an empty group and it better be legacy kube");
    if (name_check_label1035(version, &why) != 0)
        check_fail_text_at(c, "version", CHECK_INVALID, version, "%s", why.message);
    if (json_get(v, "service") == NULL)
        check_local(c, v);
    else if (json_bool_at(v, "insecureSkipTLSVerify", false) && json_string_at(v, "caBundle").size > 0)
        check_fail_at(c, "insecureSkipTLSVerify", CHECK_INVALID, json_get(v, "insecureSkipTLSVerify"),
                      "may not be true if caBundle is present");
}

/* "v1.apps"; the core group's is "v1.". */
static void check_api_service(struct check *c, const struct json *v)
{
    struct buf wanted = {0};
    struct slice name = json_string_at(v, "metadata.name");
    buf_printf(&wanted, "%.*s.%.*s", SLICE_ARGS(json_string_at(v, "spec.version")),
               SLICE_ARGS(json_string_at(v, "spec.group")));
    if (name.size > 0 && !slice_is(name, wanted.data))
        check_fail_text_at(c, "metadata.name", CHECK_INVALID, name, "must be `spec.version+\".\"+spec.group`: \"%s\"",
                           wanted.data);
    buf_release(&wanted);
}

/* Nothing probes a local APIService, so it becomes available with the write that makes it local. */
static void fill_status(struct json_doc *d, struct json *o, const struct json *old, int64_t now_us)
{
    static const char *const words[][2] = {{"type", "Available"},
                                           {"status", "True"},
                                           {"reason", "Local"},
                                           {"message", "Local APIServices are always available"}};
    char now[TIME_TEXT_MAX];
    if (json_at(o, "spec.service") != NULL || (old != NULL && json_at(old, "spec.service") == NULL))
        return;
    time_format(now_us, 0, now);
    struct json *list = json_new_array(d), *condition = json_new_object(d), *status = json_new_object(d);
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        json_set_str(d, condition, words[i][0], words[i][1]);
    json_set_str(d, condition, "lastTransitionTime", now);
    json_append(list, condition);
    json_set(d, status, "conditions", list);
    json_set(d, o, "status", status);
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Version and group that it serves."},
    {.name = "Service", .type = "string", .doc = "Service that serves the API, or Local."},
    {.name = "Available", .type = "string", .doc = "Whether the API responds."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void available_cell(const struct json *o, struct cells *out)
{
    struct json_iterator i = json_iterate(json_at(o, "status.conditions"));
    while (json_next(&i)) {
        struct slice status = json_string_at(i.value, "status");
        if (!slice_is(json_string_at(i.value, "type"), "Available"))
            continue;
        if (slice_is(status, "True"))
            cells_str(out, "True");
        else
            cells_printf(out, "%.*s (%.*s)", SLICE_ARGS(status), SLICE_ARGS(json_string_at(i.value, "reason")));
        return;
    }
    cells_str(out, "Unknown");
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    const struct json *service = json_at(o, "spec.service");
    cells_add(out, json_string_at(o, "metadata.name"));
    if (service == NULL)
        cells_str(out, "Local");
    else
        cells_printf(out, "%.*s/%.*s", SLICE_ARGS(json_string_at(service, "namespace")),
                     SLICE_ARGS(json_string_at(service, "name")));
    available_cell(o, out);
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

static const struct subresource subresources[] = {
    {"status", "apiregistration.k8s.io", "v1", "APIService", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_apiservice = {
    .group = "apiregistration.k8s.io",
    .version = "v1",
    .name = "APIService",
    .plural = "apiservices",
    .singular = "apiservice",
    .categories = api_extensions,
    .storage_prefix = "apiregistration.k8s.io/apiservices",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_api_service,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .check_name = name_check_path_segment,
    .complete = fill_status,
    .update_needs_version = true,
    .no_generation = true,
    .status_keeps = KEPT_ALL,
};
