/* CustomResourceDefinition, apiextensions.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/custom/custom.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/extension/custom_status.h"
#include "apiserver/kinds/extension/extension.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/list_limits.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const scopes[] = {"Cluster", "Namespaced", NULL};
static const char *const strategies[] = {"None", "Webhook", NULL};

#define COLUMN_TYPES "boolean,date,integer,number,string"
#define COLUMN_FORMATS "byte,date,date-time,double,float,int32,int64,password"
#define DEPRECATION_WARNING_BYTES_MAX 256

static void check_column_type(struct check *c, const struct json *v);
static void check_column_format(struct check *c, const struct json *v);
static void check_accepted_names(struct check *c, const struct json *v);
static void check_simple_path(struct check *c, const struct json *v);
static void check_spec_path(struct check *c, const struct json *v);
static void check_status_path(struct check *c, const struct json *v);
static void check_selector_path(struct check *c, const struct json *v);

static void check_names(struct check *c, const struct json *v);
static void check_group(struct check *c, const struct json *v);
static void check_conversion(struct check *c, const struct json *v);
static void check_conversion_client(struct check *c, const struct json *v);
static void check_definition_version(struct check *c, const struct json *v);
static void check_versions(struct check *c, const struct json *v);
static void check_definition(struct check *c, const struct json *v);
static void fill_spec(struct json_doc *d, struct json *v);

static const struct type type_service_reference = {
    .name = "ServiceReference",
    .doc = "A Service that serves a webhook.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.ServiceReference",
    .fields = fields_webhook_service,
    .check = check_webhook_service,
};

static const struct field fields_conversion_client_config[] = {
    {.name = "service",
     .type = FIELD_OBJECT,
     .object = &type_service_reference,
     .proto = 1,
     .doc = "A Service in the cluster. Excludes `url`."},
    {.name = "caBundle",
     .type = FIELD_BYTES,
     .proto = 2,
     .doc = "CA certificates in PEM that verify the webhook."},
    {.name = "url",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_webhook_url,
     .doc = "URL, https://host[:port]/path. Excludes `service`."},
    {.name = NULL},
};
static const struct type type_conversion_client_config = {
    .name = "WebhookClientConfig",
    .doc = "How to connect to a webhook: by URL or Service.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.WebhookClientConfig",
    .fields = fields_conversion_client_config,
    .check = check_conversion_client,
};

static const struct field fields_webhook_conversion[] = {
    {.name = "clientConfig",
     .type = FIELD_OBJECT,
     .object = &type_conversion_client_config,
     .proto = 2,
     .told_at = "spec.conversion.webhookClientConfig",
     .doc = "How to connect to the webhook."},
    {.name = "conversionReviewVersions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .told_at = "spec.conversion.conversionReviewVersions",
     .check = check_review_versions,
     .doc = "Supported ConversionReview versions, in order of preference."},
    {.name = NULL},
};
static const struct type type_webhook_conversion = {
    .name = "WebhookConversion",
    .doc = "A conversion webhook.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.WebhookConversion",
    .fields = fields_webhook_conversion,
};

static const struct field fields_custom_resource_conversion[] = {
    {.name = "strategy",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .one_of = strategies,
     .doc = "None changes only the apiVersion. Webhook calls an external server."},
    {.name = "webhook",
     .type = FIELD_OBJECT,
     .object = &type_webhook_conversion,
     .proto = 2,
     .doc = "The conversion webhook. Only for strategy Webhook."},
    {.name = NULL},
};
static const struct type type_custom_resource_conversion = {
    .name = "CustomResourceConversion",
    .doc = "How objects are converted between versions.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceConversion",
    .fields = fields_custom_resource_conversion,
    .check = check_conversion,
};

static const struct field fields_custom_resource_definition_names[] = {
    {.name = "plural",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .fallback = "\"\"",
     .doc = "Lowercase plural name, used in URL paths."},
    {.name = "singular", .type = FIELD_STRING, .proto = 2, .doc = "Singular name. Default: the kind in lowercase."},
    {.name = "shortNames",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .doc = "Short names for command lines."},
    {.name = "kind",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .fallback = "\"\"",
     .doc = "Kind of one object, in camel case."},
    {.name = "listKind",
     .type = FIELD_STRING,
     .proto = 5,
     .doc = "Kind of a list. Default: the kind followed by \"List\"."},
    {.name = "categories",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 6,
     .doc = "Categories of the resource, such as \"all\"."},
    {.name = NULL},
};
static const struct type type_custom_resource_definition_names = {
    .name = "CustomResourceDefinitionNames",
    .doc = "Names of a custom resource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionNames",
    .fields = fields_custom_resource_definition_names,
};

static const struct field fields_custom_resource_column_definition[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Heading of the column."},
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .required = "must be one of " COLUMN_TYPES,
     .check = check_column_type,
     .doc = "Type of the values: string, integer, number, boolean or date."},
    {.name = "format", .type = FIELD_STRING, .proto = 3, .check = check_column_format,
     .doc = "Format of the values within their type."},
    {.name = "description", .type = FIELD_STRING, .proto = 4, .doc = "Description of the column."},
    {.name = "priority", .type = FIELD_INT32, .proto = 5, .doc = "0 is always shown; higher values only in wide output."},
    {.name = "jsonPath",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_REQUIRED,
     .check = check_simple_path, .doc = "JSON path of the value."},
    {.name = NULL},
};
static const struct type type_custom_resource_column_definition = {
    .name = "CustomResourceColumnDefinition",
    .doc = "A table column of a custom resource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceColumnDefinition",
    .fields = fields_custom_resource_column_definition,
};

static const struct field fields_custom_resource_validation[] = {
    {.name = "openAPIV3Schema",
     .type = FIELD_OBJECT,
     .object = &type_json_schema_props,
     .proto = 1,
     .doc = "Schema of the objects."},
    {.name = NULL},
};
static const struct type type_custom_resource_validation = {
    .name = "CustomResourceValidation",
    .doc = "How objects are validated.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceValidation",
    .fields = fields_custom_resource_validation,
};

static const struct field fields_selectable_field[] = {
    {.name = "jsonPath",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .doc = "Simple JSON path of the field."},
    {.name = NULL},
};
static const struct type type_selectable_field = {
    .name = "SelectableField",
    .doc = "A field that field selectors may name.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.SelectableField",
    .fields = fields_selectable_field,
};

static const struct field fields_custom_resource_subresource_scale[] = {
    {.name = "specReplicasPath",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_spec_path, .doc = "JSON path of the desired replicas, under spec."},
    {.name = "statusReplicasPath",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .check = check_status_path, .doc = "JSON path of the current replicas, under status."},
    {.name = "labelSelectorPath",
     .type = FIELD_STRING,
     .proto = 3,
     .flags = FIELD_POINTER,
     .check = check_selector_path, .doc = "JSON path of the pod selector string, under status or spec."},
    {.name = NULL},
};
static const struct type type_custom_resource_subresource_scale = {
    .name = "CustomResourceSubresourceScale",
    .doc = "Fields behind the scale subresource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceSubresourceScale",
    .fields = fields_custom_resource_subresource_scale,
};

static const struct field fields_custom_resource_subresources[] = {
    {.name = "status",
     .type = FIELD_RAW,
     .proto = 1,
     .flags = FIELD_POINTER,
     .doc = "Enables the status subresource; status is then written separately."},
    {.name = "scale",
     .type = FIELD_OBJECT,
     .object = &type_custom_resource_subresource_scale,
     .proto = 2,
     .doc = "Enables the scale subresource, for kubectl scale and autoscalers."},
    {.name = NULL},
};
static const struct type type_custom_resource_subresources = {
    .name = "CustomResourceSubresources",
    .doc = "Subresources of a custom resource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceSubresources",
    .fields = fields_custom_resource_subresources,
};

static const struct field fields_custom_resource_definition_version[] = {
    {.name = "name",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .doc = "Name of the version, such as v1 or v1beta1."},
    {.name = "served",
     .type = FIELD_BOOL,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .fallback = "false",
     .doc = "Whether the version is served."},
    {.name = "storage",
     .type = FIELD_BOOL,
     .proto = 3,
     .flags = FIELD_REQUIRED,
     .fallback = "false",
     .doc = "Whether this is the storage version; exactly one version is."},
    {.name = "schema",
     .type = FIELD_OBJECT,
     .object = &type_custom_resource_validation,
     .proto = 4,
     .doc = "Schema of the version."},
    {.name = "subresources",
     .type = FIELD_OBJECT,
     .object = &type_custom_resource_subresources,
     .proto = 5,
     .doc = "Subresources that objects of the version have."},
    {.name = "additionalPrinterColumns",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_custom_resource_column_definition,
     .proto = 6,
     .doc = "Table columns. Default: name and age."},
    {.name = "deprecated", .type = FIELD_BOOL, .proto = 7, .doc = "Whether responses carry a deprecation warning."},
    {.name = "deprecationWarning",
     .type = FIELD_STRING,
     .proto = 8,
     .flags = FIELD_POINTER,
     .doc = "Replaces the default deprecation warning."},
    {.name = "selectableFields",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_selectable_field,
     .proto = 9,
     .doc = "Fields that field selectors may name."},
    {.name = NULL},
};
static const struct type type_custom_resource_definition_version = {
    .name = "CustomResourceDefinitionVersion",
    .doc = "One version of a custom resource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionVersion",
    .fields = fields_custom_resource_definition_version,
    .check = check_definition_version,
};

static const struct field fields_custom_resource_definition_spec[] = {
    {.name = "group",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_REQUIRED,
     .check = check_group,
     .doc = "API group that it is served in."},
    {.name = "names",
     .type = FIELD_OBJECT,
     .object = &type_custom_resource_definition_names,
     .proto = 3,
     .flags = FIELD_REQUIRED | FIELD_ALWAYS,
     .check = check_names,
     .doc = "Names of the resource and its kind."},
    {.name = "scope",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_REQUIRED,
     .one_of = scopes,
     .doc = "Namespaced or Cluster."},
    {.name = "versions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_custom_resource_definition_version,
     .proto = 7,
     .flags = FIELD_REQUIRED | FIELD_ALWAYS,
     .check = check_versions,
     .doc = "All versions; one is the storage version."},
    {.name = "conversion",
     .type = FIELD_OBJECT,
     .object = &type_custom_resource_conversion,
     .proto = 9,
     .fallback = "{\"strategy\":\"None\"}",
     .doc = "How objects are converted between versions."},
    {.name = "preserveUnknownFields",
     .type = FIELD_BOOL,
     .proto = 10,
     .doc = "Must be false: fields outside the schema are pruned."},
    {.name = NULL},
};
static const struct type type_custom_resource_definition_spec = {
    .name = "CustomResourceDefinitionSpec",
    .doc = "Names and versions of a custom resource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionSpec",
    .fields = fields_custom_resource_definition_spec,
    .fill = fill_spec,
};

static const struct field fields_custom_resource_definition_condition[] = {
    {.name = "type",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO,
     .doc = "Type of the condition, such as Established or NamesAccepted."},
    {.name = "status", .type = FIELD_STRING, .proto = 2, .flags = FIELD_ZERO, .doc = "True, False or Unknown."},
    CONDITION_CHANGE_ROWS(3, 4, 5),
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 6,
     .since = 36,
     .doc = "Generation of the CRD that the condition is based on."},
    {.name = NULL},
};
static const struct type type_custom_resource_definition_condition = {
    .name = "CustomResourceDefinitionCondition",
    .doc = "A condition of a CRD.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionCondition",
    .fields = fields_custom_resource_definition_condition,
};

static const struct field fields_custom_resource_definition_status[] = {
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_custom_resource_definition_condition,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_OPTIONAL,
     .list = LIST_MAP,
     .list_keys = "type",
     .doc = "Current conditions, one per type."},
    {.name = "acceptedNames",
     .type = FIELD_OBJECT,
     .object = &type_custom_resource_definition_names,
     .proto = 2,
     .flags = FIELD_ALWAYS,
     .check = check_accepted_names,
     .doc = "The names it is served under."},
    {.name = "storedVersions",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 3,
     .flags = FIELD_ALWAYS,
     .doc = "Versions ever used for storage; they must remain in spec.versions."},
    {.name = "observedGeneration",
     .type = FIELD_INT64,
     .proto = 4,
     .since = 36,
     .doc = "Generation of the CRD that the status is based on."},
    {.name = NULL},
};
static const struct type type_custom_resource_definition_status = {
    .name = "CustomResourceDefinitionStatus",
    .doc = "Observed state of a CRD.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinitionStatus",
    .fields = fields_custom_resource_definition_status,
};

static const struct field fields_custom_resource_definition[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_custom_resource_definition_spec, FIELD_REQUIRED | FIELD_ALWAYS),
    STATUS_ROW(type_custom_resource_definition_status, 3),
    {.name = NULL},
};
static const struct type type_custom_resource_definition = {
    .name = "CustomResourceDefinition",
    .doc = "Defines a custom resource.",
    .definition = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition",
    .fields = fields_custom_resource_definition,
    .check = check_definition,
};

static void append_lower(struct buf *out, struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        buf_append_char(out, (char)tolower((unsigned char)text.data[i]));
}

/* The singular is the kind in small letters, the list's kind ends with "List". */
static void fill_spec(struct json_doc *d, struct json *v)
{
    struct json *names = json_get(v, "names");
    struct slice kind = json_string_at(names, "kind");
    struct buf text = {0};
    append_lower(&text, kind);
    if (kind.size > 0 && json_string_at(names, "singular").size == 0)
        json_set_string(d, names, "singular", buf_slice(&text));
    buf_reset(&text);
    buf_printf(&text, "%.*sList", SLICE_ARGS(kind));
    if (kind.size > 0 && json_string_at(names, "listKind").size == 0)
        json_set_string(d, names, "listKind", buf_slice(&text));
    buf_release(&text);
}

/* `words` is separated by commas. */
static void check_listed(struct check *c, const struct json *v, const char *words)
{
    bool known = json_string(v).size == 0;
    for (struct slice rest = slice_str(words); rest.data != NULL;)
        known |= slice_equal(slice_cut(&rest, ','), json_string(v));
    if (!known)
        check_fail(c, CHECK_INVALID, v, "must be one of %s", words);
}

static void check_column_type(struct check *c, const struct json *v) { check_listed(c, v, COLUMN_TYPES); }
static void check_column_format(struct check *c, const struct json *v) { check_listed(c, v, COLUMN_FORMATS); }

static void check_simple_path(struct check *c, const struct json *v)
{
    struct slice path = json_string(v);
    if (path.size > 0 && path.data[0] != '.')
        check_fail(c, CHECK_INVALID, v, "must be a simple json path starting with .");
}

static void check_path_under(struct check *c, const struct json *v, const char *text, bool spec, bool status)
{
    struct slice path = json_string(v);
    size_t before = c->count;
    check_simple_path(c, v);
    if (c->count == before && path.size > 0 && !(spec && slice_has_prefix(path, SLICE(".spec."))) &&
        !(status && slice_has_prefix(path, SLICE(".status."))))
        check_fail(c, CHECK_INVALID, v, "should be a json path under %s", text);
}

static void check_spec_path(struct check *c, const struct json *v) { check_path_under(c, v, ".spec", true, false); }
static void check_status_path(struct check *c, const struct json *v) { check_path_under(c, v, ".status", false, true); }
static void check_selector_path(struct check *c, const struct json *v)
{
    check_path_under(c, v, "either .spec or .status", true, true);
}

static void check_group(struct check *c, const struct json *v)
{
    struct slice group = json_string(v);
    const size_t before = c->count;
    check_dns_subdomain(c, v);
    if (c->count == before && slice_find(group, '.') == group.size)
        check_fail(c, CHECK_INVALID, v, "should be a domain with at least one dot");
}

static void check_lowercase_name(struct check *c, const struct json *v)
{
    if (json_string(v).size > 0)
        check_label1035(c, v);
}

static void check_accepted_names(struct check *c, const struct json *v)
{
    static const char *const lists[] = {"shortNames", "categories"};
    struct slice kind = json_string_at(v, "kind");
    check_member(c, v, "plural", check_lowercase_name);
    check_member(c, v, "singular", check_lowercase_name);
    check_member(c, v, "kind", check_kind_name);
    check_member(c, v, "listKind", check_kind_name);
    if (kind.size > 0 && slice_equal(kind, json_string_at(v, "listKind")))
        check_fail_at(c, "listKind", CHECK_INVALID, json_get(v, "listKind"), "kind and listKind may not be the same");
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        size_t mark = check_enter(c, lists[l]);
        struct json_iterator i = json_iterate(json_get(v, lists[l]));
        while (json_next(&i)) {
            size_t at = check_enter_index(c, i.position - 1);
            check_label1035(c, i.value);
            check_leave(c, at);
        }
        check_leave(c, mark);
    }
}

static void check_names(struct check *c, const struct json *v)
{
    static const char *const needed[] = {"plural", "singular", "kind", "listKind"};
    for (size_t i = 0; i < ARRAY_LEN(needed); i++)
        check_required(c, v, needed[i]);
    check_accepted_names(c, v);
}

/* The paths are those of Kubernetes' internal type. */
static void check_conversion(struct check *c, const struct json *v)
{
    const bool calls = slice_is(json_string_at(v, "strategy"), "Webhook"), client = json_at(v, "webhook.clientConfig") != NULL;
    const bool versions = json_size(json_at(v, "webhook.conversionReviewVersions")) > 0;
    if (calls && !client)
        check_fail_at(c, "webhookClientConfig", CHECK_REQUIRED, NULL, "required when strategy is set to Webhook");
    if (calls && !versions)
        check_fail_at(c, "conversionReviewVersions", CHECK_REQUIRED, NULL, "%s", "");
    if (!calls && client)
        check_forbid(c, "webhookClientConfig", "should not be set when strategy is not set to Webhook");
    if (!calls && versions)
        check_fail_at(c, "conversionReviewVersions", CHECK_FORBIDDEN, NULL, "should not be set when strategy is not set to Webhook");
}

static void check_conversion_client(struct check *c, const struct json *v)
{
    if ((json_get(v, "url") != NULL) != (json_get(v, "service") != NULL))
        return;
    check_supersede(c, "");
    check_fail(c, CHECK_REQUIRED, NULL, "exactly one of url or service is required");
}

/* Every object has the same: a schema may only ask for its name. */
static void check_own_metadata(struct check *c, const struct json *schema)
{
    static const char *const allowed[] = {"type", "default", "properties", "example", "externalDocs", NULL};
    static const char *const names[] = {"name", "generateName", NULL};
    const struct json *metadata = json_get(json_get(schema, "properties"), "metadata");
    bool plain = true;
    struct json_iterator i = json_iterate(metadata);
    while (json_next(&i))
        plain &= is_one_of(i.key, allowed);
    i = json_iterate(json_get(metadata, "properties"));
    while (json_next(&i))
        plain &= is_one_of(i.key, names);
    if (!plain)
        check_fail_at(c, "properties[metadata]", CHECK_FORBIDDEN, NULL,
                      "must not specify anything other than name and generateName, but metadata is implicitly specified");
}

/* It becomes a header. */
static void check_deprecation_warning(struct check *c, const struct json *v)
{
    const struct slice text = json_string(v);
    size_t at = 0;
    while (at < text.size && !iscntrl((unsigned char)text.data[at]))
        at++;
    if (text.size > DEPRECATION_WARNING_BYTES_MAX)
        check_fail(c, CHECK_INVALID, v, "must be <= %d characters long", DEPRECATION_WARNING_BYTES_MAX);
    if (text.size == 0)
        check_fail(c, CHECK_INVALID, v, "must not be an empty string");
    if (at < text.size)
        check_fail(c, CHECK_INVALID, v,
                   "must only contain printable UTF-8 characters; non-printable character found at index %zu", at);
}

/* With a status subresource, the status is validated by its own schema alone. So the root may not constrain it. */
static void check_root_beside_status(struct check *c, const struct json *schema)
{
    static const char *const refused[] = {"default", "enum", "maxProperties", "minProperties", "allOf", "oneOf", "anyOf",
                                          "not", "x-kubernetes-embedded-resource", "x-kubernetes-int-or-string",
                                          "x-kubernetes-map-type", NULL};
    for (struct json_iterator i = json_iterate(schema); json_next(&i);)
        if (is_one_of(i.key, refused))
            check_fail_text(c, CHECK_INVALID, i.key,
                            "is not allowed at the root of the schema if the status subresource is enabled");
}

static void check_definition_version(struct check *c, const struct json *v)
{
    const struct json *schema = json_at(v, "schema.openAPIV3Schema"), *warning = json_get(v, "deprecationWarning");
    struct err why;
    if (name_check_label1035(json_string_at(v, "name"), &why) != 0)
        check_fail_text_at(c, "name", CHECK_INVALID, json_string_at(v, "name"), "%s", why.message);
    if (warning != NULL && !json_bool_at(v, "deprecated", false))
        check_fail_at(c, "deprecationWarning", CHECK_INVALID, warning, "can only be set for deprecated versions");
    else
        check_member(c, v, "deprecationWarning", check_deprecation_warning);
    custom_selectable_check(c, json_get(v, "selectableFields"), schema);
    size_t mark = check_enter(c, "schema.openAPIV3Schema");
    struct slice type = json_string_at(schema, "type");
    if (schema == NULL)
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
    else if (type.size > 0 && !slice_is(type, "object"))
        check_fail_text_at(c, "type", CHECK_INVALID, type, "must be object at the root");
    if (json_at(v, "subresources.status") != NULL)
        check_root_beside_status(c, schema);
    check_own_metadata(c, schema);
    size_t before = c->count;
    if (schema != NULL)
        check_structural(c, schema, "at the root");
    if (schema != NULL && c->count == before)
        custom_schema_check(c, schema);
    check_leave(c, mark);
}

/* Kubernetes shows the schemas too. The names are what people look for. */
static void show_versions(const struct json *v, struct buf *out)
{
    buf_append_char(out, '[');
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        buf_printf(out, "%s{\"Name\":\"%.*s\",\"Served\":%s,\"Storage\":%s}", i.position > 1 ? "," : "",
                   SLICE_ARGS(json_string_at(i.value, "name")),
                   json_bool_at(i.value, "served", false) ? "true" : "false",
                   json_bool_at(i.value, "storage", false) ? "true" : "false");
    buf_append_char(out, ']');
}

static void check_versions(struct check *c, const struct json *v)
{
    size_t stored = 0;
    bool unique = true;
    struct buf shown = {0};
    struct json_iterator i = json_iterate(v);
    struct seen seen = {0};
    while (json_next(&i)) {
        stored += json_bool_at(i.value, "storage", false) ? 1 : 0;
        unique &= !seen_text_before(&seen, json_string_at(i.value, "name"));
    }
    seen_release(&seen);
    check_at_most(c, v, CRD_VERSIONS_MAX);
    show_versions(v, &shown);
    if (!unique)
        check_fail_shown(c, "", CHECK_INVALID, shown.data, "must contain unique version names");
    if (stored != 1 && json_size(v) > 0)
        check_fail_shown(c, "", CHECK_INVALID, shown.data, "must have exactly one version marked as storage version");
    buf_release(&shown);
}

/* "widgets.example.com"; and no version may go that objects may still be stored as. */
#define SEE ", see https://github.com/kubernetes/enhancements/pull/1111"

/* Groups of the project itself: who takes their names says who allowed it. */
static void check_approval(struct check *c, const struct json *v)
{
    struct slice reason;
    if (custom_approval(v, &reason) != APPROVAL_LACKING)
        return;
    size_t mark = check_enter(c, "metadata.annotations");
    (void)check_enter_key(c, SLICE(APPROVAL_ANNOTATION)); /* left with `mark` */
    if (reason.size == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "protected groups must have approval annotation \"" APPROVAL_ANNOTATION "\"" SEE);
    else
        check_fail_text(c, CHECK_INVALID, reason,
                        "protected groups must have approval annotation \"" APPROVAL_ANNOTATION
                        "\" with either a URL or a reason starting with \"unapproved\"" SEE);
    check_leave(c, mark);
}

/* What all versions have alike Kubernetes keeps once, and tells mistakes in it there. */
static void tell_common_parts(struct check *c, const struct json *versions)
{
    static const struct {
        const char *member, *place;
    } parts[] = {{"schema", "spec.validation"},
                 {"subresources", "spec.subresources"},
                 {"additionalPrinterColumns", "spec.additionalPrinterColumns"},
                 {"selectableFields", "spec.selectableFields"}};
    for (size_t p = 0; p < ARRAY_LEN(parts); p++) {
        const struct json *first = json_get(json_element(versions, 0), parts[p].member);
        struct json_iterator i = json_iterate(versions);
        bool common = json_size(first) > 0;
        while (common && json_next(&i))
            common = json_get(i.value, parts[p].member) != NULL && json_equal(json_get(i.value, parts[p].member), first);
        for (size_t n = 0; common && n < json_size(versions); n++) {
            char path[64];
            (void)snprintf(path, sizeof path, "spec.versions[%zu].%s", n, parts[p].member); /* fits */
            check_move(c, path, n == 0 ? parts[p].place : NULL);
        }
    }
    for (size_t n = 0; n < c->count; n++) { /* the name in Kubernetes' internal type */
        char *last = strrchr(c->errors[n].path, '.');
        if (strstr(c->errors[n].path, ".additionalPrinterColumns[") != NULL && strcmp(last, ".jsonPath") == 0)
            memcpy(last, ".JSONPath", sizeof ".JSONPath");
    }
}

static void check_definition(struct check *c, const struct json *v)
{
    if (c->count > 0)
        tell_common_parts(c, json_at(v, "spec.versions"));
    check_approval(c, v);
    struct buf wanted = {0};
    struct slice name = json_string_at(v, "metadata.name");
    buf_printf(&wanted, "%.*s.%.*s", SLICE_ARGS(json_string_at(v, "spec.names.plural")),
               SLICE_ARGS(json_string_at(v, "spec.group")));
    if (name.size > 0 && !slice_is(name, wanted.data))
        check_fail_text_at(c, "metadata.name", CHECK_INVALID, name, "must be spec.names.plural+\".\"+spec.group");
    buf_release(&wanted);
    if (json_bool_at(v, "spec.preserveUnknownFields", false))
        check_fail_at(c, "spec.preserveUnknownFields", CHECK_INVALID, json_at(v, "spec.preserveUnknownFields"),
                      "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead");
    struct json_iterator i = json_iterate(json_at(v, "status.storedVersions"));
    struct elements versions;
    elements_init(&versions, json_at(v, "spec.versions"), "name");
    size_t mark = check_enter(c, "status.storedVersions");
    while (json_next(&i)) {
        size_t at = check_enter_index(c, i.position - 1);
        if (elements_get(&versions, json_string(i.value)) == NULL)
            check_fail(
                c, CHECK_INVALID, i.value,
                "missing from spec.versions; %.*s was previously a storage version, and must remain in spec.versions "
                "until a storage migration ensures no data remains persisted in %.*s and removes %.*s from "
                "status.storedVersions",
                SLICE_ARGS(json_string(i.value)), SLICE_ARGS(json_string(i.value)), SLICE_ARGS(json_string(i.value)));
        check_leave(c, at);
    }
    check_leave(c, mark);
    elements_release(&versions);
}

static void store_version(struct json_doc *d, struct json *o)
{
    struct json_iterator i = json_iterate(json_at(o, "spec.versions"));
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name");
        struct json *status = json_ensure_object(d, o, "status"), *list = json_get(status, "storedVersions");
        if (!json_bool_at(i.value, "storage", false))
            continue;
        if (json_has(list, name.data))
            return; /* a second storage version is refused */
        if (json_type(list) != JSON_ARRAY) {
            json_set(d, status, "storedVersions", json_new_array(d));
            list = json_get(status, "storedVersions");
        }
        json_append(list, json_new_string(d, name));
        return;
    }
}

/* Whoever waits for a condition looks into a list, though it is empty for a moment. */
static void prepare_create(struct json_doc *d, struct json *o)
{
    store_version(d, o);
    json_set(d, json_ensure_object(d, o, "status"), "conditions", json_new_array(d));
}

static void prepare_update(struct json_doc *d, struct json *o, const struct json *old)
{
    (void)old;
    store_version(d, o);
}

static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    static const struct {
        const char *field;
        bool always; /* else once it is served */
    } fixed[] = {{"spec.group", true}, {"spec.names.plural", true}, {"spec.scope", false}, {"spec.names.kind", false}};
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++) {
        const struct json *now = json_at(object, fixed[i].field);
        if ((fixed[i].always || custom_condition(old, "Established")) && !json_equal(now, json_at(old, fixed[i].field)))
            check_fail_at(c, fixed[i].field, CHECK_INVALID, now, "field is immutable");
    }
    /* A new CRD may have a placeholder, which an injector replaces. To apply that again would break the conversion. */
    if (custom_condition(old, "Established") && custom_has_invalid_ca_bundle(object) && !custom_has_invalid_ca_bundle(old))
        check_fail_shown(c, "spec.conversion.webhookClientConfig.caBundle", CHECK_INVALID, "[]byte",
                         "unable to load root certificates: unable to parse bytes as PEM block");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Scope", .type = "string", .doc = "Cluster or Namespaced."},
    {.name = "Versions", .type = "string", .doc = "The served versions."},
    {.name = "Created At", .type = "date", .doc = "Time at which the object was created."},
    {.name = "Group", .type = "string", .priority = 1, .doc = "API group."},
    {.name = "Kind", .type = "string", .priority = 1, .doc = "Kind of its objects."},
    {.name = "ShortNames", .type = "string", .priority = 1, .doc = "Short names of the resource."},
    {.name = "Established", .type = "boolean", .priority = 1, .doc = "Whether the resource is served."},
    {.name = NULL},
};

static int by_text(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

static void versions_cell(const struct json *versions, struct cells *out)
{
    SCOPED(arena_clear) struct arena memory = {0};
    SCOPED(buf_release) struct buf text = {0};
    const char **served = arena_alloc(&memory, (json_size(versions) + 1) * sizeof *served);
    size_t count = 0;
    for (struct json_iterator i = json_iterate(versions); json_next(&i);)
        if (json_bool_at(i.value, "served", false))
            served[count++] = arena_printf(&memory, "%.*s%s", SLICE_ARGS(json_string_at(i.value, "name")),
                                           json_bool_at(i.value, "storage", false) ? "(storage)" : "");
    qsort((void *)served, count, sizeof *served, by_text);

    for (size_t i = 0; i < count; i++)
        buf_printf(&text, "%s%s", i == 0 ? "" : ",", served[i]);
    cells_add(out, buf_slice(&text));
}

static void row(const struct json *o, UNUSED const struct column_now *now, struct cells *out)
{
    SCOPED(buf_release) struct buf names = {0};
    for (struct json_iterator i = json_iterate(json_at(o, "spec.names.shortNames")); json_next(&i);)
        buf_printf(&names, "%s%.*s", i.position == 1 ? "" : ",", SLICE_ARGS(json_string(i.value)));

    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "spec.scope"));
    versions_cell(json_at(o, "spec.versions"), out);
    cells_add(out, json_string_at(o, "metadata.creationTimestamp"));
    cells_add(out, json_string_at(o, "spec.group"));
    cells_add(out, json_string_at(o, "spec.names.kind"));
    cells_add(out, buf_slice(&names));
    cells_bool(out, custom_condition(o, "Established"));
}

static const char *const short_names[] = {"crd", "crds", NULL};
static const struct subresource subresources[] = {
    {"status", "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_customresourcedefinition = {
    .group = "apiextensions.k8s.io",
    .version = "v1",
    .name = "CustomResourceDefinition",
    .plural = "customresourcedefinitions",
    .singular = "customresourcedefinition",
    .short_names = short_names,
    .categories = api_extensions,
    .storage_prefix = "apiextensions.k8s.io/customresourcedefinitions",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_custom_resource_definition,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .prepare_create = prepare_create,
    .prepare_update = prepare_update,
    .check_update = check_update,
    .cleanup = "customresourcecleanup.apiextensions.k8s.io",
    .update_needs_version = true,
};
